//! From the results of the checks to a diagnosis. Each stage takes the value of the one before, and returns a new one.
//!
//! A *gap* is the reason why a check could not judge a subject. A *vital* is a direct measurement of something that users rely
//! on, such as a service or a link. A finding *counts* unless the user ignores it.
//!
//! | stage | decides |
//! | --- | --- |
//! | [`assess`] | which findings stand beside the vitals, and how severe they are |
//! | [`explain`] | what is known about the cause of each |
//! | [`rank`] | which count for the question, and which follow from others |
//! | [`advise`] | how the remedies of the root causes apply to this swarm |
//! | [`present`] | what a report shows, without secrets, and which further looks the run wants |
//! | [`answer`] | for a question only: what is left of the diagnosis |

mod advise;
mod answer;
mod assess;
mod explain;
mod present;
mod rank;

pub(crate) use present::LIMITS_OF_API;
pub use present::open_questions::{NO_SWARM, NOT_SEEN};
pub(super) use present::verdicts::verdict;

use super::map::HostMeasurements;
use super::runner::TimedFindings;
use super::{Diagnosis, Header, Map};
use crate::policy::Policy;
use swarm_facts::bundle::Manifest;
use swarm_facts::other_nodes::{Missing, OtherNodes};
use swarm_model::CheckContext;

/// What every stage may read.
#[derive(Clone, Copy)]
pub(super) struct Case<'a, 's> {
    pub(super) ctx: &'a CheckContext<'s>,
    pub(super) header: &'a Header,
    pub(super) manifest: &'a Manifest,
    pub(super) policy: &'a Policy,
}

impl Case<'_, '_> {
    /// Builds the diagnosis from the results of all checks.
    pub(super) fn conclude(
        self,
        results: Vec<TimedFindings<'_>>,
        measured: HostMeasurements,
        map: Map,
    ) -> Diagnosis {
        let assessed = assess::assess(results, measured, self);
        let explained = explain::explain(assessed, self.ctx);
        let ranked = rank::rank(explained, self);
        let advised = advise::advise(ranked, self);
        present::present(advised, map, self)
    }

    /// What the run has tried on other nodes, if anything. A node is not missing if its bundle was added later.
    fn other_nodes(self) -> Option<OtherNodes> {
        let mut hosts = self.ctx.snapshot.hosts.iter();
        let mut tried = hosts.find_map(|host| host.other_nodes.peek())?.clone();
        let is_added = |missing: &Missing| {
            missing
                .node
                .as_ref()
                .is_some_and(|node| self.ctx.is_examined(node))
        };
        if self.header.members.len() > tried.examined {
            tried.missing.retain(|missing| !is_added(missing));
        }
        Some(tried)
    }
}
