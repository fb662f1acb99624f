//! Identifies a problem across examinations, by the check, the subject and the object of its finding.

use crate::journal::Record;
use std::fmt;
use swarm_diagnosis::judge::Diagnosis;
use swarm_model::{Finding, Subject};

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Problem {
    pub(crate) check: String,
    pub(crate) subject: Subject,
    /// Tells apart subjects of the same name, such as two entries of the node list with one hostname.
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
            subject: parse_subject(&begun.subject),
            object: begun.shown.object.clone(),
        }
    }

    pub(crate) fn find<'d>(&self, diagnosis: &'d Diagnosis) -> Option<&'d Finding> {
        diagnosis
            .all_findings()
            .find(|finding| Self::of(finding) == *self)
    }

    /// Why the check could not look for this problem. `None` if it could.
    pub(crate) fn why_unchecked(&self, diagnosis: &Diagnosis) -> Option<String> {
        let check = &self.check;
        let Some(verdict) = diagnosis
            .verdicts
            .iter()
            .find(|verdict| verdict.check == *check)
        else {
            return Some(format!("{check} did not run"));
        };
        let mut unjudged_subjects = verdict.open();
        let (_, gap) = unjudged_subjects.find(|(subject, _)| subject.overlaps(&self.subject))?;
        Some(format!("{check} could not decide afterwards: {}", gap.why))
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} on {}", self.check, self.subject)
    }
}

/// Parses a subject as a receipt records it, such as `node1`, `node1 -> node2`, `service web` or `network ingress`.
fn parse_subject(text: &str) -> Subject {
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
            assert_eq!(parse_subject(&subject.to_string()), subject);
        }
    }
}
