//! Narrows a diagnosis to a question, such as one of `why`, so that every output format of `run` can show its answer.
//!
//! An answer is a list of *hops*: steps that have to work, such as "db resolves".

use crate::judge::{Cause, Diagnosis, Extent, Status, Verdict};
use crate::policy::Policy;
use crate::why::{Explanation, Hop, State};
use std::collections::BTreeMap;
use std::time::Duration;
use swarm_checks::service::UNEXPLAINED_FAILURE;
use swarm_facts::{FactGroup, Gap, GapReason, Source};
use swarm_model::{Evidence, Findings, Severity, Subject};

impl Explanation {
    /// Narrows a diagnosis to this question: the findings behind the broken hops, and a verdict for each other hop.
    pub fn narrow(&self, diagnosis: Diagnosis, policy: &Policy) -> Diagnosis {
        let source = Source {
            need: FactGroup::Services,
            artifact: String::new(),
            origin: format!("why {}", self.question),
        };
        let broken = self.hops.iter().find(|hop| hop.state == State::Broken);
        let findings = broken.map_or_default(|_| self.failing_causes());

        let of_checks = verdicts_of(&findings, &diagnosis.verdicts).into_iter();
        let other_hops = self.hops.iter().filter(|hop| hop.state != State::Broken);
        let of_hops = other_hops.map(|hop| self.verdict_for(hop, &source));
        let narrowed = Diagnosis {
            extent: Extent::Narrowed(vec![self.question.clone()]),
            verdicts: of_checks.chain(of_hops).collect(),
            findings,
            ignored: Vec::new(),
            ..diagnosis
        };

        // A broken hop must fail the run, even if no check explains it.
        if let Some(hop) = broken
            && narrowed.findings.is_empty()
        {
            let mut out = Findings::new(UNEXPLAINED_FAILURE);
            out.report(
                Subject::Cluster,
                format!("{}: {}", hop.what, hop.detail),
                Evidence::Value {
                    source,
                    shown: hop.detail.clone(),
                },
            );
            return narrowed.with_first(out, policy);
        }
        narrowed
    }

    /// A mere warning for the swarm, such as a rollback, is an error for the question that it breaks.
    fn failing_causes(&self) -> Vec<Cause> {
        let mut causes = self.causes.clone();
        if let Some(first) = causes.first_mut() {
            first.finding.severity(Severity::Error);
        }
        causes
    }

    /// An unknown hop makes the run incomplete only if no other hop is broken.
    fn verdict_for(&self, hop: &Hop, source: &Source) -> Verdict {
        let status = match hop.state {
            State::Holds => Status::Healthy,
            State::Unknown if self.state() == State::Unknown => Status::Unknown,
            State::Unknown | State::Broken => Status::Skipped,
        };
        let mut unknown = Vec::new();
        if status == Status::Unknown {
            let gap = Gap {
                source: source.clone(),
                why: GapReason::Undecidable {
                    what: hop.detail.clone(),
                },
            };
            unknown.push((Subject::Cluster, gap));
        }

        Verdict {
            check: format!("why/{}", hop.what).into(),
            title: hop.what.to_string().into(),
            healthy: hop.detail.clone().into(),
            status,
            unknown,
            took: Duration::ZERO,
        }
    }
}

impl Diagnosis {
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
