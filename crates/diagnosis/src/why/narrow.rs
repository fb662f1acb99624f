//! Turns an answer of `why` into a diagnosis, so that every output format of `run` can show it.
//!
//! An answer is a list of *hops*: steps that have to work, such as "db resolves".

use super::{Explanation, Hop, State};
use crate::judge::{Diagnosis, Status, Verdict};
use crate::policy::Policy;
use std::time::Duration;
use swarm_checks::service::UNEXPLAINED_FAILURE;
use swarm_facts::{FactGroup, Gap, GapReason, Source};
use swarm_model::{Evidence, Findings, Subject};

impl Explanation {
    /// Narrows a diagnosis to this question: the findings behind the broken hops, and a verdict for each other hop.
    pub fn narrow(&self, diagnosis: Diagnosis, policy: &Policy) -> Diagnosis {
        let source = Source {
            need: FactGroup::Services,
            artifact: String::new(),
            origin: format!("why {}", self.question),
        };
        let broken = self.hops.iter().find(|hop| hop.state == State::Broken);
        let causes = broken.map_or_default(|_| self.causes.clone());
        let other_hops = self.hops.iter().filter(|hop| hop.state != State::Broken);
        let of_hops = other_hops.map(|hop| self.verdict_for(hop, &source));
        let narrowed = diagnosis.answering(&self.question, causes, of_hops);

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
