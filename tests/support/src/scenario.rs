//! A scenario is a recorded bundle with a few changes, which make one check fire or nearly fire.

use crate::bundles::{fixtures, folder_bundle, folders, read_files};
use serde::Deserialize;
use serde_json::Value;
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::{LazyLock, OnceLock};
use swarm_diagnosis::Examination;
use swarm_diagnosis::judge::Diagnosis;
use swarm_diagnosis::policy::{Policy, Selection};
use swarm_facts::bundle::{ArtifactStatus, Bundle, Entry};
use swarm_facts::{FactGroup, GapReason, Snapshot, Timestamp};
use swarm_harness::sweep::{self, Breadth};
use swarm_model::{BuiltIn, Check as _, CheckContext, Findings};
use swarm_rules::Catalogue;

/// One scenario of one check.
pub struct Scenario {
    /// The id of the check it is for.
    pub check: String,
    /// `fires...` or `near-miss...`.
    pub kind: String,
    /// Its folder.
    pub folder: PathBuf,
    /// What it is in one sentence.
    pub say: String,
    /// The bundle it makes.
    pub bundle: Bundle,
    examination: OnceLock<Examination>,
    own_findings: OnceLock<Findings<'static>>,
}

/// Many tests go through all scenarios, so each one is parsed and judged only once.
impl Scenario {
    /// The scenario with this path below `fixtures/`, such as `swarm/lost-quorum/fires`.
    pub fn named(path: &str) -> &'static Self {
        let folder = fixtures().join(path);
        let found = scenarios()
            .iter()
            .find(|scenario| scenario.folder == folder);
        found.unwrap_or_else(|| panic!("there is no scenario {path}"))
    }

    /// The check that the scenario tests.
    pub fn own_check(&self) -> &'static BuiltIn {
        swarm_checks::built_in()
            .find(|check| check.meta.id == self.check)
            .unwrap()
    }

    /// The default policy, unless the scenario's check runs only on request.
    pub fn policy(&self) -> Policy {
        if !self.check.starts_with("posture/") {
            return Policy::default();
        }
        let names = std::slice::from_ref(&self.check);
        Policy::from(Selection::of(names, "a test", &Catalogue::default()).unwrap())
    }

    /// The facts, and what the checks of the scenario's policy make of them.
    pub fn examination(&self) -> &Examination {
        self.examination.get_or_init(|| {
            Examination::with_policy(vec![self.bundle.clone().into()], &self.policy()).unwrap()
        })
    }

    /// The parsed facts.
    pub fn snapshot(&self) -> &Snapshot {
        &self.examination().snapshot
    }

    /// The ranked findings and the vitals.
    pub fn diagnosis(&self) -> &Diagnosis {
        &self.examination().diagnosis
    }

    /// What the scenario's own check finds, before that is ranked among the other findings.
    pub fn own_findings(&self) -> &Findings<'static> {
        self.own_findings.get_or_init(|| {
            let check = self.own_check();
            let mut findings = Findings::new(&check.meta);
            check.judge(&CheckContext::new(self.snapshot()), &mut findings);
            findings
                .found
                .iter_mut()
                .for_each(swarm_model::Finding::write_summary);
            findings
        })
    }
}

/// `scenario.toml`.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Plan {
    /// What it is in one sentence.
    say: String,
    /// The healthy bundle it starts from, as a folder below `fixtures/`.
    base: String,
    /// When the facts were taken, where that matters.
    taken: Option<Timestamp>,
    /// Artifacts of the overlay that the base did not ask for, with the kind of each.
    #[serde(default)]
    collected: BTreeMap<String, FactGroup>,
    /// Artifacts that are known not to exist.
    #[serde(default)]
    absent: Vec<String>,
    /// Artifacts that could not be seen.
    #[serde(default)]
    failed: BTreeMap<String, GapReason>,
    /// Values inside JSON artifacts, by JSON pointer; a pointer ending in `/-` adds to a list.
    #[serde(default)]
    set: BTreeMap<String, BTreeMap<String, Value>>,
    /// Values inside JSON artifacts that become null, which TOML cannot say.
    #[serde(default)]
    unset: BTreeMap<String, Vec<String>>,
    /// Text that is put in the place of other text, in all artifacts whose path begins so.
    #[serde(default)]
    replace: BTreeMap<String, BTreeMap<String, String>>,
}

/// Every scenario, in the order of its path.
pub fn scenarios() -> &'static [Scenario] {
    static ALL: LazyLock<Vec<Scenario>> = LazyLock::new(read_scenarios);
    &ALL
}

/// The first scenario of each check, which fires.
pub fn first_scenarios() -> Vec<&'static Scenario> {
    let mut first: Vec<&Scenario> = scenarios().iter().collect();
    first.dedup_by_key(|scenario| &scenario.check);
    first
}

/// The scenarios for a sweep that changes them, and so cannot use [`Scenario::diagnosis`] alone.
pub fn swept_scenarios() -> Vec<&'static Scenario> {
    match Breadth::current() {
        Breadth::Sample | Breadth::Full => sweep::select(first_scenarios()),
        Breadth::All => scenarios().iter().collect(),
    }
}

fn read_scenarios() -> Vec<Scenario> {
    let mut scenarios = Vec::new();
    for check in swarm_checks::built_in() {
        let folder = fixtures().join(check.meta.id.as_ref());
        for kind in folders(&folder) {
            scenarios.push(scenario(&check.meta.id, &folder.join(kind)));
        }
    }
    scenarios
}

/// Reads the scenario in a folder.
pub fn scenario(check: &str, folder: &Path) -> Scenario {
    let file = folder.join("scenario.toml");
    let text =
        fs::read_to_string(&file).unwrap_or_else(|error| panic!("{}: {error}", file.display()));
    let plan: Plan =
        toml::from_str(&text).unwrap_or_else(|error| panic!("{}: {error}", file.display()));
    let mut bundle = folder_bundle(&fixtures().join(&plan.base));
    let at = file.display();
    if let Some(taken) = plan.taken {
        bundle.manifest.taken = taken;
    }
    for (prefix, words) in &plan.replace {
        let matching: Vec<_> = bundle
            .artifacts
            .keys()
            .filter(|name| name.starts_with(prefix))
            .cloned()
            .collect();
        assert!(
            !matching.is_empty(),
            "{at}: no artifact begins with {prefix}"
        );
        for name in matching {
            let mut text = String::from_utf8(bundle.artifacts[&name].clone()).unwrap();
            for (old, new) in words {
                text = text.replace(old, new);
            }
            bundle.artifacts.insert(name, text.into_bytes());
        }
    }
    let nulls = plan.unset.iter().map(|(artifact, pointers)| {
        (
            artifact,
            pointers
                .iter()
                .map(|pointer| (pointer.clone(), Value::Null))
                .collect::<BTreeMap<_, _>>(),
        )
    });
    for (artifact, values) in plan
        .set
        .iter()
        .map(|(artifact, values)| (artifact, values.clone()))
        .chain(nulls)
    {
        let content = bundle
            .artifacts
            .get(artifact)
            .unwrap_or_else(|| panic!("{at}: {artifact} is not in the base"));
        let mut json: Value = serde_json::from_slice(content).unwrap();
        for (pointer, value) in values {
            set(&mut json, &pointer, value)
                .unwrap_or_else(|| panic!("{at}: {artifact} has no {pointer}"));
        }
        bundle
            .artifacts
            .insert(artifact.clone(), serde_json::to_vec_pretty(&json).unwrap());
    }
    for (artifact, need) in &plan.collected {
        bundle
            .manifest
            .entries
            .retain(|entry| entry.artifact != *artifact);
        bundle.manifest.entries.push(Entry {
            need: *need,
            artifact: artifact.clone(),
            origin: need.name().into(),
            status: ArtifactStatus::Collected,
            written: None,
            took_us: 0,
        });
    }
    for (artifact, content) in read_files(&folder.join("overlay")) {
        look(
            &mut bundle,
            &artifact,
            ArtifactStatus::Collected,
            &at.to_string(),
        );
        bundle.artifacts.insert(artifact, content);
    }
    for artifact in &plan.absent {
        look(
            &mut bundle,
            artifact,
            ArtifactStatus::Absent,
            &at.to_string(),
        );
        bundle.artifacts.remove(artifact);
    }
    for (artifact, why) in &plan.failed {
        look(
            &mut bundle,
            artifact,
            ArtifactStatus::Failed { why: why.clone() },
            &at.to_string(),
        );
        bundle.artifacts.remove(artifact);
    }
    Scenario {
        check: check.to_owned(),
        kind: folder.file_name().unwrap().to_string_lossy().into_owned(),
        folder: folder.to_owned(),
        examination: OnceLock::new(),
        own_findings: OnceLock::new(),
        say: plan.say,
        bundle,
    }
}

fn look(bundle: &mut Bundle, artifact: &str, status: ArtifactStatus, at: &str) {
    let entry = bundle
        .manifest
        .entries
        .iter_mut()
        .find(|entry| entry.artifact == artifact);
    entry
        .unwrap_or_else(|| panic!("{at}: the base never looked for {artifact}"))
        .status = status;
}

fn set(json: &mut Value, pointer: &str, value: Value) -> Option<()> {
    let (parent, key) = pointer.rsplit_once('/')?;
    match json.pointer_mut(parent)? {
        Value::Array(list) if key == "-" => list.push(value),
        Value::Array(list) => *list.get_mut(key.parse::<usize>().ok()?)? = value,
        Value::Object(map) => drop(map.insert(key.replace("~1", "/"), value)),
        _ => return None,
    }
    Some(())
}
