//! The numbers of a report. Every format takes them from here, so that no two places of a report disagree.

use swarm_diagnosis::judge::{Diagnosis, Status};
use swarm_model::Severity;
use swarm_terminal::text::count;

/// Findings by severity, and checks by how they ended. A check that found something may be incomplete, too.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Tally {
    pub(crate) errors: usize,
    pub(crate) warnings: usize,
    pub(crate) infos: usize,
    pub(crate) ignored: usize,
    pub(crate) passed: usize,
    pub(crate) incomplete: usize,
    pub(crate) skipped: usize,
}

impl Tally {
    pub(crate) fn new(diagnosis: &Diagnosis) -> Self {
        let count_findings = |severity| {
            diagnosis
                .all_findings()
                .filter(|finding| finding.severity == severity)
                .count()
        };
        Self {
            errors: count_findings(Severity::Error),
            warnings: count_findings(Severity::Warning),
            infos: count_findings(Severity::Info),
            ignored: diagnosis.ignored.len(),
            passed: diagnosis.count(Status::Healthy),
            incomplete: diagnosis.open().count(),
            skipped: diagnosis.count(Status::Skipped),
        }
    }

    /// The findings, such as `3 errors, 1 warning`. Empty if there are none.
    pub(crate) fn findings(&self) -> String {
        let parts = [
            (self.errors, count(self.errors, "error")),
            (self.warnings, count(self.warnings, "warning")),
            (self.infos, format!("{} info", self.infos)),
            (self.ignored, format!("{} ignored", self.ignored)),
        ];
        join_nonzero(&parts)
    }

    /// The checks, such as `76 checks passed, 2 skipped`.
    pub(crate) fn checks(&self) -> String {
        let others = join_nonzero(&[
            (self.incomplete, format!("{} incomplete", self.incomplete)),
            (self.skipped, format!("{} skipped", self.skipped)),
        ]);
        let passed = format!("{} passed", count(self.passed, "check"));
        if others.is_empty() {
            passed
        } else {
            format!("{passed}, {others}")
        }
    }

    /// The findings and the checks on one line.
    pub(crate) fn line(&self) -> String {
        let findings = self.findings();
        if findings.is_empty() {
            self.checks()
        } else {
            format!("{findings} · {}", self.checks())
        }
    }
}

fn join_nonzero(parts: &[(usize, String)]) -> String {
    let texts: Vec<&str> = parts
        .iter()
        .filter(|(number, _)| *number > 0)
        .map(|(_, text)| text.as_str())
        .collect();
    texts.join(", ")
}
