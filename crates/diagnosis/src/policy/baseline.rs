//! The baseline: a saved JSON report. Findings in it are ignored.

use super::IgnoreReason;
use serde::Deserialize;
use std::path::Path;
use swarm_facts::Timestamp;
use swarm_model::{Finding, Severity, Subject};
use swarm_os::input;
use swarm_terminal::error::ExpectedError;

/// How many resolved findings are named.
const MAX_LISTED: usize = 5;

/// The findings of the saved report.
#[derive(Clone, Debug)]
pub struct Baseline {
    file: String,
    taken: Timestamp,
    entries: Vec<Entry>,
}

#[derive(Clone, Debug)]
struct Entry {
    check: String,
    subject: Subject,
    severity: Severity,
    summary: String,
}

/// The fields of a report that are needed.
#[derive(Deserialize)]
struct Report {
    schema: String,
    taken: Timestamp,
    findings: Vec<SavedFinding>,
    #[serde(default)]
    ignored: Vec<SavedFinding>,
}

#[derive(Deserialize)]
struct SavedFinding {
    check: String,
    severity: String,
    subject: SavedSubject,
    summary: String,
    #[serde(default)]
    consequences: Vec<Self>,
    /// The rule that ignored it.
    #[serde(default)]
    by: String,
}

#[derive(Deserialize)]
#[serde(tag = "kind", rename_all = "kebab-case")]
enum SavedSubject {
    Cluster,
    Node { name: String },
    Link { from: String, to: String },
    Service { name: String },
    Network { name: String },
}

impl Baseline {
    /// Reads a report that `-o json` wrote.
    pub fn read(path: &Path) -> Result<Self, ExpectedError> {
        let text = input::BASELINE
            .text(path)
            .map_err(|error| ExpectedError::file("read the baseline", path, &error))?;
        let refused = |why: String| {
            let file = path.display();
            ExpectedError::usage(format!(
                "cannot read the baseline {file}: {why}; `swarm-doctor run -o json > {file}` writes one"
            ))
        };
        let report: Report = serde_json::from_str(&text)
            .map_err(|error| refused(format!("not a report: {error}")))?;
        if report.schema != "swarm-doctor.report/v1" {
            return Err(refused(format!("unknown schema {:?}", report.schema)));
        }

        // Findings that an earlier baseline ignored belong to the next one. Those that a rule ignores do not.
        let ignored_by_baseline = report
            .ignored
            .into_iter()
            .filter(|found| found.by.starts_with(BASELINE_PREFIX));
        let mut pending: Vec<SavedFinding> = report
            .findings
            .into_iter()
            .chain(ignored_by_baseline)
            .collect();
        let mut entries = Vec::new();
        while let Some(saved) = pending.pop() {
            pending.extend(saved.consequences);
            entries.push(Entry {
                check: swarm_checks::renamed(&saved.check).map_or(saved.check, str::to_owned),
                subject: saved.subject.into(),
                severity: super::severity_named(&saved.severity).map_err(refused)?,
                summary: saved.summary,
            });
        }
        Ok(Self {
            file: path.display().to_string(),
            taken: report.taken,
            entries,
        })
    }

    /// Returns a reason to ignore each finding that is in the baseline and has not become worse, and a note on resolved entries.
    /// Each entry of the baseline covers only one finding. `is_complete` says whether the check with that id saw everything.
    pub(super) fn ignore_known_findings(
        &self,
        found: &[Finding],
        is_complete: impl Fn(&str) -> bool,
    ) -> (Vec<Option<IgnoreReason>>, Option<String>) {
        let mut unmatched: Vec<&Entry> = self.entries.iter().collect();

        // Numbers in a summary change, so the summary need not match. Entries with an equal summary are paired first, though.
        let mut matches = Vec::new();
        for finding in found {
            matches.push(take_first(&mut unmatched, |entry| {
                entry.is_same_problem(finding) && entry.summary == finding.draft()
            }));
        }
        for (finding, matched) in found.iter().zip(&mut matches) {
            if matched.is_none() {
                *matched = take_first(&mut unmatched, |entry| entry.is_same_problem(finding));
            }
        }

        let why = IgnoreReason {
            reason: format!("known since {}", self.taken),
            until: None,
            by: format!("{BASELINE_PREFIX}{}", self.file),
        };
        let mut reasons = Vec::new();
        for (finding, matched) in found.iter().zip(matches) {
            let is_known = matched.is_some_and(|entry| entry.severity >= finding.severity);
            reasons.push(is_known.then(|| why.clone()));
        }

        // An incomplete check may have missed the problem, so its entries do not count as resolved.
        unmatched.retain(|entry| is_complete(&entry.check));
        (reasons, self.note_resolved(&unmatched))
    }

    fn note_resolved(&self, resolved: &[&Entry]) -> Option<String> {
        if resolved.is_empty() {
            return None;
        }

        let mut names: Vec<String> = resolved
            .iter()
            .take(MAX_LISTED)
            .map(|entry| format!("{} on {}", entry.check, entry.subject))
            .collect();
        if resolved.len() > MAX_LISTED {
            names.push(format!("{} more", resolved.len() - MAX_LISTED));
        }
        Some(format!(
            "resolved, and still in the baseline {}: {}",
            self.file,
            names.join(", ")
        ))
    }
}

impl Entry {
    fn is_same_problem(&self, finding: &Finding) -> bool {
        self.check == finding.check && self.subject == finding.subject
    }
}

fn take_first<'a>(
    entries: &mut Vec<&'a Entry>,
    matches: impl Fn(&Entry) -> bool,
) -> Option<&'a Entry> {
    let index = entries.iter().position(|entry| matches(entry))?;
    Some(entries.remove(index))
}

/// The start of [`IgnoreReason::by`] for a finding that a baseline ignores.
const BASELINE_PREFIX: &str = "the baseline ";

impl From<SavedSubject> for Subject {
    fn from(saved: SavedSubject) -> Self {
        match saved {
            SavedSubject::Cluster => Self::Cluster,
            SavedSubject::Node { name } => Self::Node(name.as_str().into()),
            SavedSubject::Link { from, to } => Self::Link {
                from: from.as_str().into(),
                to: to.as_str().into(),
            },
            SavedSubject::Service { name } => Self::Service(name),
            SavedSubject::Network { name } => Self::Network(name),
        }
    }
}
