//! The file format of a fault.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use serde::{Deserialize, Serialize};

use crate::variables::Variables;

/// One fault: how to inject and undo it, and what the doctor must report.
#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct Fault {
    /// Path below the folder of all faults without extension, followed by the varied values.
    #[serde(skip)]
    pub name: String,
    /// The fault in one sentence.
    pub say: String,
    /// Size of the swarm.
    #[serde(default)]
    pub swarm: Swarm,
    /// The nodes are servers with systemd. The doctor comes from its Debian package, and a user runs it with sudo.
    #[serde(default)]
    pub systemd: bool,
    /// Part of the subset that CI runs.
    #[serde(default)]
    pub ci: bool,
    /// The swarm is not usable for other faults afterwards.
    #[serde(default)]
    pub fresh: bool,
    /// It needs a swarm in which no other fault was injected.
    #[serde(default)]
    pub new_lab: bool,
    /// Engines with which the fault exists, such as `26.1.5`, `29.6+` for that release and all later ones, or `29..29.10` for those
    /// before 29.10; all if empty.
    #[serde(default)]
    pub engines: Vec<String>,
    /// It needs a kernel that encrypts overlays (ESP).
    #[serde(default)]
    pub esp: bool,
    /// It needs a kernel with IPVS, such as that of `--guest`.
    #[serde(default)]
    pub ipvs: bool,
    /// Known not to be reported yet, with the reason.
    pub owed: Option<String>,
    /// Why no printed command can fix it, so that `--as-printed` does not try.
    pub person: Option<String>,
    /// A node that has left on purpose, and stays outside after the remedy.
    pub gone: Option<String>,
    /// Variables with their values; each combination is a separate fault.
    #[serde(default)]
    pub vary: BTreeMap<String, Vec<String>>,
    /// Steps that inject it.
    #[serde(default)]
    pub make: Vec<Step>,
    /// Steps that undo it.
    #[serde(default)]
    pub undo: Vec<Step>,
    /// Steps that must succeed after its remedy was typed as printed.
    #[serde(default)]
    pub healed: Vec<Step>,
    /// Expected reports.
    pub expect: Vec<Expect>,
    /// The varied values, by upper-case name.
    #[serde(skip)]
    pub values: Variables,
}

/// The size of a swarm.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct Swarm {
    /// Number of managers.
    pub managers: usize,
    /// Number of workers.
    #[serde(default)]
    pub workers: usize,
    /// Number of nodes outside the swarm; numbered after its members.
    #[serde(default)]
    pub nodes: usize,
}

impl Default for Swarm {
    fn default() -> Self {
        Self {
            managers: 1,
            workers: 2,
            nodes: 0,
        }
    }
}

/// One step on one node.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Step {
    /// Node that runs the step. A script can also run on the `switch` between the nodes.
    pub on: String,
    /// Run a script as root.
    pub sh: Option<String>,
    /// The script must fail.
    #[serde(default)]
    pub fails: bool,
    /// Store the output of the script in this variable.
    #[serde(rename = "let")]
    pub variable: Option<String>,
    /// Start, stop or pause the engine.
    pub engine: Option<EngineStep>,
    /// Flags of dockerd for a start.
    #[serde(default)]
    pub flags: Vec<String>,
    /// Switch the node on or off, or reboot it.
    pub power: Option<Power>,
    /// Write this file.
    pub file: Option<String>,
    /// Content of the file.
    pub text: Option<String>,
    /// Import Debian packages as the image `image`.
    pub packages: Option<String>,
    /// The name of that image.
    pub image: Option<String>,
    /// Import real NiFi of this version; `tests/lab/src/nifi/lab-nifi` then deploys it.
    pub nifi: Option<String>,
    /// Start a script that runs until the fault is undone.
    pub spawn: Option<String>,
    /// Repeat a script until it succeeds.
    pub wait: Option<String>,
    /// Time limit of `sh` or `wait`, in seconds.
    pub within: Option<u64>,
}

impl Step {
    pub(crate) fn check(&self) -> Result<()> {
        let kinds = [
            self.sh.is_some(),
            self.engine.is_some(),
            self.power.is_some(),
            self.file.is_some(),
            self.packages.is_some(),
            self.nifi.is_some(),
            self.spawn.is_some(),
            self.wait.is_some(),
        ];
        let count = kinds.iter().filter(|given| **given).count();
        ensure!(
            count == 1,
            "a step on {} has {count} actions instead of one",
            self.on
        );
        ensure!(
            self.file.is_some() == self.text.is_some(),
            "a file needs its text"
        );
        ensure!(
            self.packages.is_some() == self.image.is_some(),
            "packages need the name of an image"
        );
        Ok(())
    }
}

/// An action on dockerd.
#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum EngineStep {
    /// SIGTERM, and wait for its exit.
    Stop,
    /// Start, and wait until the API answers.
    Start,
    /// Stop and start.
    Restart,
    /// SIGKILL.
    Kill,
    /// SIGSTOP.
    Freeze,
    /// SIGCONT.
    Thaw,
    /// Start, and expect an immediate exit.
    FailsToStart,
}

/// The power of a node.
#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Power {
    /// Boot the node.
    On,
    /// Kill all processes of the node.
    Off,
    /// Shut a server down in order, and boot it.
    Reboot,
}

/// An expected report.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct Expect {
    /// Node where the doctor runs.
    pub from: String,
    /// Command with arguments; `run` if empty.
    #[serde(default)]
    pub run: Vec<String>,
    /// Check of the first finding.
    pub check: Option<String>,
    /// Subject of the finding, as displayed.
    pub subject: Option<String>,
    /// Texts that the summary must contain.
    #[serde(default)]
    pub words: Vec<String>,
    /// Texts that the evidence must contain.
    #[serde(default)]
    pub proof: Vec<String>,
    /// Texts that the remedy must contain.
    #[serde(default)]
    pub remedy: Vec<String>,
    /// Texts that the report must not contain.
    #[serde(default)]
    pub never: Vec<String>,
    /// Checks with further correct findings.
    #[serde(default)]
    pub also: Vec<String>,
    /// No finding is expected.
    #[serde(default)]
    pub silent: bool,
    /// Time limit in seconds.
    pub within: Option<u64>,
    /// Its fix, if the doctor has one.
    #[serde(skip_serializing)]
    pub fix: Option<Fix>,
}

impl Expect {
    /// The same with the values of the variables in its arguments and texts.
    pub(crate) fn with(&self, variables: &Variables) -> Self {
        let all = |texts: &[String]| {
            texts
                .iter()
                .map(|text| variables.substitute(text))
                .collect()
        };
        Self {
            run: all(&self.run),
            subject: self
                .subject
                .as_ref()
                .map(|subject| variables.substitute(subject)),
            words: all(&self.words),
            proof: all(&self.proof),
            remedy: all(&self.remedy),
            never: all(&self.never),
            ..self.clone()
        }
    }
}

/// The fix of a fault: `run --fix` on the node of the expectation.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Fix {
    /// Required level (`--fix=LEVEL`).
    pub level: String,
    /// The first run must change nothing, and print the `--confirm` with which a second one applies the fix.
    #[serde(default)]
    pub decision: bool,
    /// Further options.
    #[serde(default)]
    pub flags: Vec<String>,
    /// Standard input.
    pub stdin: Option<String>,
    /// The plan must declare it irreversible.
    #[serde(default, rename = "final")]
    pub last: bool,
    /// The undo restores all settings, but must fail with this text, because something else does not come back.
    pub partly_undone: Option<String>,
    /// The fix must be refused with this text.
    pub refused: Option<String>,
    /// Check that still has a finding, because another node has to act.
    pub leaves: Option<String>,
    /// Script that must succeed on the node after the fix.
    pub then: Option<String>,
}

impl Fault {
    /// Downloads what its steps import, for a guest that cannot.
    pub fn fetch_images(&self) -> Result<()> {
        for step in &self.make {
            if let Some(packages) = &step.packages {
                swarm_lab::fetch_packages(packages)?;
            }
            if let Some(version) = &step.nifi {
                swarm_lab::fetch_nifi(&self.values.substitute(version))?;
            }
        }
        Ok(())
    }

    /// Whether its last step proves that requests to a VIP or a published port fail. A warning is then too little.
    pub(crate) fn shows_a_failure(&self) -> bool {
        self.ipvs && self.make.last().is_some_and(|step| step.fails)
    }

    /// The faults of one file, one for each combination of varied values.
    fn of_file(path: &Path, name: &str) -> Result<Vec<Self>> {
        let text = fs::read_to_string(path)?;
        let plan: Self = toml::from_str(&text)?;
        plan.check()?;
        let mut combinations = vec![(name.to_owned(), Variables::default())];
        for (key, values) in &plan.vary {
            let extend = |(name, variables): &(String, Variables)| {
                let one = |value: &String| {
                    (
                        format!("{name} {value}"),
                        variables.clone().with(&key.to_uppercase(), value),
                    )
                };
                values.iter().map(one).collect::<Vec<_>>()
            };
            combinations = combinations.iter().flat_map(extend).collect();
        }
        let named = |(name, values): (String, Variables)| {
            let say = values.substitute(&plan.say);
            let mut expect = plan.expect.clone();
            for check in expect.iter_mut().filter_map(|expect| expect.check.as_mut()) {
                *check = values.substitute(check);
            }
            Self {
                name,
                say,
                expect,
                values,
                ..plan.clone()
            }
        };
        Ok(combinations.into_iter().map(named).collect())
    }

    /// The same fault, examined with `run --all-nodes` on a node without it; `None` if no such node can tell.
    #[must_use]
    pub fn from_another_node(&self) -> Option<Self> {
        let sick: Vec<&str> = self.make.iter().map(|step| step.on.as_str()).collect();
        let members: Vec<String> = (1..=self.swarm.managers + self.swarm.workers)
            .map(|number| format!("node{number}"))
            .collect();
        let is_from_sick = |expect: &&Expect| {
            sick.contains(&expect.from.as_str())
                && members.contains(&expect.from)
                && expect.check.is_some()
                && expect.run.is_empty()
        };
        let candidates = || self.expect.iter().filter(is_from_sick);
        // What a node with the fault reports of itself, where it reports of others, too.
        let of_itself = |expect: &&Expect| expect.subject.as_ref() == Some(&expect.from);
        let expect = candidates()
            .find(of_itself)
            .or_else(|| candidates().next())?;
        // A script that names another node may cut the way between the two.
        let is_named = |name: &str| {
            let variable = format!("${}", name.to_uppercase());
            self.make
                .iter()
                .filter_map(|step| step.sh.as_ref())
                .any(|script| script.contains(&variable))
        };
        let healthy = || members.iter().filter(|name| !sick.contains(&name.as_str()));
        // In a swarm of two, a fault of the worker has its services deployed on the manager.
        let manager_of_two = members
            .first()
            .filter(|first| members.len() == 2 && **first != expect.from);
        let from = healthy()
            .find(|name| !is_named(name))
            .or_else(|| healthy().next())
            .or(manager_of_two)?
            .clone();
        let run = ["run", "--all-nodes", "--via", "ssh"]
            .map(str::to_owned)
            .to_vec();
        Some(Self {
            expect: vec![Expect {
                from,
                run,
                fix: None,
                ..expect.clone()
            }],
            ..self.clone()
        })
    }

    /// The same fault with the one expectation whose remedy an operator would type: that of the node with the fault. `None`
    /// if `run` has nothing to report.
    #[must_use]
    pub fn with_remedy(&self) -> Option<Self> {
        let reports = || {
            self.expect
                .iter()
                .filter(|it| it.check.is_some() && it.run.is_empty())
        };
        let is_sick =
            |expect: &&Expect| self.make.last().is_some_and(|step| step.on == expect.from);
        let expect = reports()
            .find(|it| it.fix.is_some())
            .or_else(|| reports().find(is_sick))
            .or_else(|| reports().next())?;
        self.owed.is_none().then(|| Self {
            expect: vec![expect.clone()],
            ..self.clone()
        })
    }

    /// Whether the fault exists with an engine of this version.
    pub(crate) fn exists_with(&self, version: &str) -> bool {
        let numbers = |text: &str| {
            text.split('.')
                .map_while(|part| part.parse().ok())
                .collect::<Vec<u32>>()
        };
        let names = |engine: &String| match (engine.strip_suffix('+'), engine.split_once("..")) {
            (Some(first), _) => numbers(version) >= numbers(first),
            (_, Some((first, end))) => (numbers(first)..numbers(end)).contains(&numbers(version)),
            _ => engine == version,
        };
        self.engines.is_empty() || self.engines.iter().any(names)
    }

    /// Its name as the name of a folder.
    pub(crate) fn folder(&self) -> String {
        self.name
            .replace(|char: char| !char.is_ascii_alphanumeric(), "-")
    }

    fn check(&self) -> Result<()> {
        ensure!(!self.expect.is_empty(), "nothing is expected");
        self.make
            .iter()
            .chain(&self.undo)
            .chain(&self.healed)
            .try_for_each(Step::check)?;
        for expect in &self.expect {
            ensure!(
                expect.silent != expect.check.is_some(),
                "either a check or silence is expected"
            );
        }
        Ok(())
    }
}

/// All faults below a folder, sorted by name.
///
/// # Errors
/// If a file cannot be read or is invalid.
pub fn faults(folder: &Path) -> Result<Vec<Fault>> {
    let mut faults = Vec::new();
    for path in files(folder)? {
        let name = path
            .strip_prefix(folder)
            .unwrap_or(&path)
            .with_extension("");
        let read = Fault::of_file(&path, &name.to_string_lossy());
        faults.append(&mut read.with_context(|| format!("failed to read {}", path.display()))?);
    }
    Ok(faults)
}

/// The TOML files below a folder, sorted by path.
pub(crate) fn files(folder: &Path) -> Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    let entries =
        fs::read_dir(folder).with_context(|| format!("failed to list {}", folder.display()))?;
    for entry in entries {
        let path = entry?.path();
        if path.is_dir() {
            found.append(&mut files(&path)?);
        } else if path.extension().is_some_and(|end| end == "toml") {
            found.push(path);
        }
    }
    found.sort();
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::{Fault, faults};
    use std::path::Path;

    #[test]
    fn every_fault_file_is_valid() {
        let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../live/faults");
        assert!(!faults(&folder).unwrap().is_empty());
    }

    #[test]
    fn an_engine_may_stand_for_a_range_of_releases() {
        let fault: Fault =
            toml::from_str("say = 'x'\nexpect = []\nengines = ['26.1.5', '29.6+']").unwrap();
        let versions = ["26.1.5", "28.5.2", "29.5.3", "29.6.0", "29.10.1", "30.0.0"];
        assert_eq!(
            versions.map(|version| fault.exists_with(version)),
            [true, false, false, true, true, true]
        );

        let engines = vec!["29..29.10".into()];
        let fault = Fault { engines, ..fault };
        assert_eq!(
            versions.map(|version| fault.exists_with(version)),
            [false, false, true, true, false, false]
        );
    }

    #[test]
    fn a_step_with_two_actions_or_no_expectation_is_rejected() {
        let read = |text: &str| toml::from_str::<Fault>(text).unwrap().check();
        let expect = "[[expect]]\nfrom = \"node1\"\nsilent = true\n";
        assert!(read(&format!("say = 'x'\n{expect}")).is_ok());
        assert!(read("say = 'x'\nexpect = []").is_err());
        assert!(read(&format!("say = 'x'\n[[make]]\non = 'node1'\n{expect}")).is_err());
        assert!(
            read(&format!(
                "say = 'x'\n[[make]]\non = 'node1'\nsh = 'a'\npower = 'off'\n{expect}"
            ))
            .is_err()
        );
    }
}
