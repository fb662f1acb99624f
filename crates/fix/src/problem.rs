//! What makes findings of two examinations the same problem.

use crate::journal::Record;
use std::fmt;
use swarm_diagnosis::judge::Diagnosis;
use swarm_model::{Finding, Subject};

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Problem {
    pub(crate) check: String,
    pub(crate) subject: Subject,
    /// Two entries of the node list can have one hostname.
    pub(crate) object: Option<String>,
}

impl Problem {
    pub(crate) fn of(finding: &Finding) -> Self {
        Self {
            check: finding.check.to_string(),
            subject: finding.subject.clone(),
            object: finding.object.clone(),
        }
    }

    pub(crate) fn of_receipt(Record { begun, .. }: &Record) -> Self {
        Self {
            check: begun.check.clone(),
            subject: parsed(&begun.subject),
            object: begun.shown.object.clone(),
        }
    }

    pub(crate) fn find<'d>(&self, diagnosis: &'d Diagnosis) -> Option<&'d Finding> {
        diagnosis
            .all_findings()
            .find(|finding| Self::of(finding) == *self)
    }

    /// Why its check could not look for it, if that is so.
    pub(crate) fn why_unseen(&self, diagnosis: &Diagnosis) -> Option<String> {
        let check = &self.check;
        let Some(verdict) = diagnosis
            .verdicts
            .iter()
            .find(|verdict| verdict.check == *check)
        else {
            return Some(format!("{check} did not run"));
        };
        let (_, gap) = verdict
            .open()
            .find(|(subject, _)| subject.overlaps(&self.subject))?;
        Some(format!("{check} could not decide afterwards: {}", gap.why))
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} on {}", self.check, self.subject)
    }
}

/// The subject of a receipt.
fn parsed(text: &str) -> Subject {
    if text == Subject::Cluster.to_string() {
        return Subject::Cluster;
    }
    if let Some((from, to)) = text.split_once(" -> ") {
        return Subject::Link {
            from: from.into(),
            to: to.into(),
        };
    }
    match text.split_once(' ') {
        Some(("service", name)) => Subject::Service(name.to_owned()),
        Some(("network", name)) => Subject::Network(name.to_owned()),
        _ => Subject::Node(text.into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_subject_of_a_receipt_is_read_as_it_was_written() {
        for subject in [
            Subject::Cluster,
            Subject::Node("node1".into()),
            Subject::Link {
                from: "a".into(),
                to: "b".into(),
            },
            Subject::Service("web".into()),
            Subject::Network("ingress".into()),
        ] {
            assert_eq!(parsed(&subject.to_string()), subject);
        }
    }
}
