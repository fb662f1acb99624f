//! An answer as a diagnosis, so that each format of `run` can hold it.

use super::{Explanation, State};
use crate::judge::{Diagnosis, Status, Verdict};
use crate::policy::Policy;
use std::time::Duration;
use swarm_checks::service::UNEXPLAINED_FAILURE;
use swarm_facts::{FactGroup, Gap, GapReason, Source};
use swarm_model::{Evidence, Findings, Severity, Subject};

impl Explanation {
    /// What is left of a diagnosis for this question: a verdict for each hop that does not fail, and the findings behind those that do.
    pub fn narrow(&self, mut diagnosis: Diagnosis, policy: &Policy) -> Diagnosis {
        let source = Source {
            need: FactGroup::Services,
            artifact: String::new(),
            origin: format!("why {}", self.question),
        };
        diagnosis.extent = crate::judge::Extent::Narrowed(vec![self.question.clone()]);
        let broken = self.hops.iter().find(|hop| hop.state == State::Broken);
        diagnosis.findings = if broken.is_some() {
            self.causes.clone()
        } else {
            Vec::new()
        };
        // What is only a warning for the swarm, such as a rollback, is an error for the question that it fails.
        if let Some(first) = diagnosis.findings.first_mut() {
            first.finding.severity = Severity::Error;
        }
        let mut verdicts = std::mem::take(&mut diagnosis.verdicts);
        verdicts.retain_mut(|verdict| {
            let own = diagnosis
                .all_findings()
                .filter(|finding| finding.check == verdict.check);
            let worst = own.map(|finding| finding.severity).max();
            verdict.unknown.clear();
            worst.map(|worst| verdict.status = worst.into()).is_some()
        });
        for hop in self.hops.iter().filter(|hop| hop.state != State::Broken) {
            let why = GapReason::Undecidable {
                what: hop.detail.clone(),
            };
            let is_open = hop.state == State::Unknown && self.state() == State::Unknown;
            verdicts.push(Verdict {
                check: format!("why/{}", hop.what).into(),
                title: hop.what.to_string().into(),
                healthy: hop.detail.clone().into(),
                status: match hop.state {
                    State::Holds => Status::Healthy,
                    _ if is_open => Status::Unknown,
                    _ => Status::Skipped,
                },
                unknown: Vec::from_iter(is_open.then(|| {
                    (
                        Subject::Cluster,
                        Gap {
                            source: source.clone(),
                            why,
                        },
                    )
                })),
                took: Duration::ZERO,
            });
        }
        (diagnosis.verdicts, diagnosis.ignored) = (verdicts, Vec::new());
        if let Some(hop) = broken
            && diagnosis.findings.is_empty()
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
            diagnosis.add_first(out, policy);
        }
        diagnosis
    }
}
