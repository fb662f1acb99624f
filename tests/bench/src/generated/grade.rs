//! Compares what the doctor says of all nodes with what was broken.

use anyhow::Result;
use serde::Serialize;
use serde_json::Value;
use swarm_lab::Lab;

use super::parts::{Break, Layer};
use crate::report::{Report, line};

/// The programs in a node.
pub(super) const DOCTOR: &str = "swarm-doctor";
pub(super) const BASELINE: &str = "/usr/local/bin/baseline";

/// The layers of faults that the findings of a check are about.
pub type LayersOf = fn(&str) -> Vec<Layer>;

/// How the doctor did.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Grade {
    /// The oracle is red, and the errors that are root causes name each fault by its place and layer, and nothing else.
    Named,
    /// The only root cause names one of two faults, and the other one alone breaks nothing that the oracle sees.
    NamedHarmful,
    /// The first root cause names a fault, and another fault is missing or another error stands beside it.
    NamedFirst,
    /// The oracle is red, and so is the doctor, for another reason.
    Wrong,
    /// The oracle is red, and the doctor has no error.
    Green,
    /// Neither is red.
    Harmless,
    /// The oracle sees nothing yet, and the doctor names the fault as an error.
    Early,
    /// The oracle sees nothing, and the doctor has another error.
    FalseAlarm,
    /// The fault went away by itself before it was judged.
    Healed,
}

impl Grade {
    /// Whether there is nothing better to wait for.
    #[must_use]
    pub fn is_right(self) -> bool {
        matches!(
            self,
            Self::Named | Self::NamedHarmful | Self::Harmless | Self::Early | Self::Healed
        )
    }
}

/// The root causes of all nodes as one swarm, as `run --all-nodes` judges them, and also where ssh no longer gets through.
fn causes(lab: &Lab, program: &str) -> Result<Vec<Value>> {
    let first = lab.node("node1");
    let collect = |node: &swarm_lab::Node| {
        let file = format!("/run/lab/{}.tar.zst", node.name());
        node.shell(r#"rm -f "$2"; "$1" collect -f "$2""#, &[program, &file])?;
        first
            .write_file(&file, node.read_file(&file)?)
            .map(|()| file)
    };
    let files = std::thread::scope(|scope| {
        let all: Vec<_> = lab
            .nodes()
            .iter()
            .map(|node| scope.spawn(|| collect(node)))
            .collect();
        all.into_iter()
            .map(|it| {
                it.join()
                    .unwrap_or_else(|panic| std::panic::resume_unwind(panic))
            })
            .collect::<Result<Vec<_>>>()
    })?;
    let words = [program, "merge", "-o", "json"]
        .into_iter()
        .chain(files.iter().map(String::as_str));
    let report = Report {
        exit: 0,
        json: serde_json::from_str(&first.exec(&words.collect::<Vec<_>>())?.stdout)?,
    };
    let is_red = |finding: &&Value| {
        let consequences = finding["consequences"].as_array().into_iter().flatten();
        consequences
            .chain([*finding])
            .any(|it| it["severity"] == "error")
    };
    Ok(report.findings().filter(is_red).cloned().collect())
}

/// The errors of the doctor.
pub(super) fn errors(lab: &Lab) -> Result<Vec<String>> {
    Ok(causes(lab, DOCTOR)?.iter().map(line).collect())
}

pub(super) fn grade(
    lab: &Lab,
    program: &str,
    breaks: &[Break],
    is_red: bool,
    layers_of: LayersOf,
) -> Result<(Grade, Vec<String>)> {
    let causes = causes(lab, program)?;
    let names = |cause: &Value, fault: &Break| {
        layers_of(cause["check"].as_str().unwrap_or_default()).contains(&fault.layer)
            && fault.is_named_in(&line(cause))
    };
    let is_first = causes
        .first()
        .is_some_and(|cause| breaks.iter().any(|fault| names(cause, fault)));
    let is_exact = causes.len() == breaks.len()
        && breaks
            .iter()
            .all(|fault| causes.iter().any(|cause| names(cause, fault)));
    let grade = match (is_red, causes.is_empty()) {
        (false, true) => Grade::Harmless,
        (false, false) if is_first => Grade::Early,
        (false, false) => Grade::FalseAlarm,
        (true, true) => Grade::Green,
        (true, false) if is_exact => Grade::Named,
        (true, false) if is_first => Grade::NamedFirst,
        (true, false) => Grade::Wrong,
    };
    Ok((grade, causes.iter().map(line).collect()))
}
