//! Narrows a diagnosis to a question, such as one of `why`.

use crate::judge::{Cause, Diagnosis, Extent, Verdict};
use std::collections::BTreeMap;
use swarm_model::Severity;

impl Diagnosis {
    /// The answer to a question: the causes of what it has found broken, and the verdicts on the rest of it.
    pub(crate) fn answering(
        self,
        question: &str,
        mut causes: Vec<Cause>,
        others: impl Iterator<Item = Verdict>,
    ) -> Self {
        // A mere warning for the swarm, such as a rollback, is an error for the question that it breaks.
        if let Some(first) = causes.first_mut() {
            first.finding.severity(Severity::Error);
        }
        Self {
            extent: Extent::Narrowed(vec![question.to_owned()]),
            verdicts: verdicts_of(&causes, &self.verdicts)
                .into_iter()
                .chain(others)
                .collect(),
            findings: causes,
            ignored: Vec::new(),
            ..self
        }
    }

    /// What is left of it if only these causes count. `None` if it has no such cause.
    #[doc(hidden)]
    pub fn only_causes(self, counts: impl Fn(&Cause) -> bool) -> Option<Self> {
        let findings = Vec::from_iter(self.findings.into_iter().filter(counts));
        findings.first()?;
        Some(Self {
            verdicts: verdicts_of(&findings, &self.verdicts),
            notes: Vec::from_iter(
                self.secrets
                    .warning_for(findings.iter().flat_map(Cause::findings)),
            ),
            findings,
            ignored: Vec::new(),
            collected: BTreeMap::new(),
            ..self
        })
    }
}

/// Only the checks with a remaining finding keep their verdict.
fn verdicts_of(causes: &[Cause], verdicts: &[Verdict]) -> Vec<Verdict> {
    let remaining = verdicts.iter().filter_map(|verdict| {
        let all = causes.iter().flat_map(Cause::findings);
        let own = all.filter(|finding| finding.check == verdict.check);
        Some(Verdict {
            status: own.map(|finding| finding.severity).max()?.into(),
            unknown: Vec::new(),
            ..verdict.clone()
        })
    });
    remaining.collect()
}
