//! The laws of `docs/dev/design/model.md`. Each changes the facts or the question of every fixture, and compares the two answers.

mod asked_trouble;
mod failed_look;
mod narrow_view;
mod newer_engine;
mod same_text;
mod unrelated_finding;

use std::path::{Path, PathBuf};
use std::sync::LazyLock;
use swarm_doctor::judge::{Diagnosis, ExaminedHost};
use swarm_doctor::policy::Policy;
use swarm_facts::Snapshot;
use swarm_facts::bundle::Bundle;
use swarm_harness::sweep;
use swarm_model::{Finding, Severity};
use swarm_support::{Scenario, fixtures, recordings, scenarios};

/// A scenario or a recording, with its answer.
struct Case {
    /// Its path below `fixtures/`.
    name: String,
    /// The nodes that were examined.
    bundles: Vec<Bundle>,
    members: Vec<ExaminedHost>,
    policy: Policy,
    diagnosis: Diagnosis,
}

impl Case {
    /// All scenarios, recordings and [`Self::with_all_nodes`], or the part of them that this sweep takes.
    fn swept() -> impl Iterator<Item = &'static Self> {
        static ALL: LazyLock<Vec<Case>> = LazyLock::new(|| {
            let of_scenarios = sweep::select(scenarios())
                .into_iter()
                .map(Case::of_scenario);
            let of_recordings = sweep::select(recordings()).into_iter();
            let of_recordings =
                of_recordings.map(|path| Case::of_files(&path, std::slice::from_ref(&path)));
            of_scenarios.chain(of_recordings).collect()
        });
        ALL.iter().chain(sweep::select(Self::with_all_nodes()))
    }

    /// The moments at which a story has saved each node of its swarm. They are named `all-nodes/TROUBLE/STORY`.
    fn with_all_nodes() -> &'static [Self] {
        static ALL: LazyLock<Vec<Case>> = LazyLock::new(|| {
            let root = fixtures().join("all-nodes");
            let mut paths = recordings();
            paths.retain(|path| path.starts_with(&root));
            let moments = paths.chunk_by(|left, right| left.parent() == right.parent());
            moments
                .map(|paths| Case::of_files(paths[0].parent().unwrap(), paths))
                .collect()
        });
        &ALL
    }

    fn of_scenario(scenario: &Scenario) -> Self {
        let member = ExaminedHost {
            snapshot: scenario.snapshot().clone(),
            manifest: scenario.bundle.manifest.clone(),
        };
        Self {
            name: format!("{}/{}", scenario.check, scenario.kind),
            bundles: vec![scenario.bundle.clone()],
            members: vec![member],
            policy: scenario.policy(),
            diagnosis: scenario.diagnosis().clone(),
        }
    }

    fn of_files(name: &Path, paths: &[PathBuf]) -> Self {
        let mut bundles = Vec::new();
        for path in paths {
            swarm_bundle::each(path, &mut |bundle| bundles.push(bundle)).unwrap();
        }
        let members = Vec::from_iter(bundles.iter().cloned().map(ExaminedHost::of));
        let policy = Policy::default();
        Self {
            name: name.strip_prefix(fixtures()).unwrap().display().to_string(),
            diagnosis: judge(members.clone(), &policy),
            bundles,
            members,
            policy,
        }
    }

    /// The answer after the same change to the facts of each node.
    fn judge_with(&self, change: impl Fn(&mut Snapshot)) -> Diagnosis {
        let mut members = self.members.clone();
        for member in &mut members {
            change(&mut member.snapshot);
        }
        judge(members, &self.policy)
    }

    /// The first root cause, if it is an error.
    fn first_error(&self) -> Option<&Finding> {
        let first = &self.diagnosis.findings.first()?.finding;
        (first.severity == Severity::Error).then_some(first)
    }
}

fn judge(members: Vec<ExaminedHost>, policy: &Policy) -> Diagnosis {
    let (_, diagnosis) = swarm_diagnosis::diagnose_hosts(members, policy).unwrap();
    diagnosis
}

/// Prints how many cases a law has judged, and fails with those that break it.
#[track_caller]
#[expect(clippy::print_stdout, reason = "the manual quotes these counts")]
fn assert_holds(judged: usize, violations: &[String]) {
    println!("{judged} cases, {} violations", violations.len());
    assert!(judged > 0, "the law judged no case");
    assert!(violations.is_empty(), "{}", violations.join("\n"));
}
