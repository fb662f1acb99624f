//! Rules that ignore findings, each with the reason.

use super::IgnoreReason;
use jiff::civil::Date;
use swarm_model::{Finding, Subject};
use swarm_rules::Catalogue;
use swarm_rules::check_id;

/// A rule: what is ignored, and why.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Ignore {
    check: String,
    /// The subject as reports show it. `None` matches any subject.
    subject: Option<String>,
    why: IgnoreReason,
    /// The notice to show if the rule names the check by an old id.
    pub(super) notice: Option<String>,
}

impl Ignore {
    /// Ignores the findings of this check, on this subject or on any.
    pub(super) fn new(
        check: String,
        subject: Option<String>,
        why: IgnoreReason,
        catalogue: &Catalogue,
    ) -> Result<Self, String> {
        let found = check_id::exact(&check, catalogue)?;
        if why.reason.trim().is_empty() {
            return Err(format!(
                "a reason is expected, such as {check}=\"until the new disks are here\""
            ));
        }
        Ok(Self {
            check: found.id().to_owned(),
            subject,
            why,
            notice: found.notice(),
        })
    }

    /// Parses `CHECK[@SUBJECT]=REASON`, where the reason may end with `until YYYY-MM-DD`.
    pub fn parse(text: &str, catalogue: &Catalogue) -> Result<Self, String> {
        let (target, reason) = text
            .split_once('=')
            .ok_or("CHECK[@SUBJECT]=REASON is expected; a reason is required")?;
        let (check, subject) = match target.split_once('@') {
            Some((check, subject)) => (check, Some(subject.to_owned())),
            None => (target, None),
        };
        let (reason, until) = match reason.rsplit_once("until ") {
            Some((before, date)) => match date.trim().parse() {
                Ok(date) => (before.trim_end_matches([' ', ',', ';']), Some(date)),
                // No date follows, as in "wait until the end", so the word is part of the reason.
                Err(_) => (reason, None),
            },
            None => (reason, None),
        };

        let why = IgnoreReason {
            reason: reason.to_owned(),
            until,
            by: "--ignore".into(),
        };
        Self::new(check.to_owned(), subject, why, catalogue)
    }

    /// Whether the rule applies to this finding.
    pub(super) fn covers(&self, finding: &Finding) -> bool {
        finding.check == self.check
            && self
                .subject
                .as_deref()
                .is_none_or(|subject| is_named(&finding.subject, subject))
    }

    /// Whether the rule is still in force on this day.
    pub(super) fn holds(&self, today: Date) -> bool {
        self.why.until.is_none_or(|until| today <= until)
    }

    pub(super) fn why(&self) -> IgnoreReason {
        self.why.clone()
    }

    /// A note for a rule that covers nothing although its subject seems to mean one of the findings.
    pub(super) fn near_miss(&self, found: &[Finding]) -> Option<String> {
        let written = self.subject.as_ref()?;
        if found.iter().any(|finding| self.covers(finding)) {
            return None;
        }

        // Patterns and lists are not supported, and the name must have the exact case and no spaces around it.
        let may_be_meant = |finding: &&Finding| {
            written.contains(['*', ','])
                || is_named(&finding.subject, written.trim().to_lowercase().as_str())
        };
        let meant = &found
            .iter()
            .filter(|finding| finding.check == self.check)
            .find(may_be_meant)?
            .subject;
        Some(format!(
            "{}: the subject {written:?} matches no finding; write one exact name, such as \"{meant}\"",
            self.why.by
        ))
    }

    /// The note for a finding whose rule has expired.
    pub(super) fn expired(&self, finding: &Finding) -> String {
        let IgnoreReason { reason, until, by } = &self.why;
        let until = until.map(|until| until.to_string()).unwrap_or_default();
        format!(
            "{} on {} is active again: it was ignored until {until} ({by}): {reason}",
            finding.check, finding.subject
        )
    }
}

/// Whether a subject goes by this name, as reports show it or by its bare name.
fn is_named(subject: &Subject, name: &str) -> bool {
    let bare = match subject {
        Subject::Service(bare) | Subject::Network(bare) => bare.as_str(),
        _ => "",
    };
    subject.to_string() == name || bare == name
}
