//! A recorded swarm on which the tables of the conditions are tested.

use super::{ConditionFacts, UnattendedRule};
use std::fmt::Debug;
use swarm_facts::inventory::Inventory;
use swarm_facts::service::Service;
use swarm_facts::{Fact, Snapshot};
use swarm_model::CheckContext;
use swarm_support::{fixtures, folder_bundle};

pub(super) const SERVICE: &str = "shop_db";

/// Two nodes and one service of a stack, which has a problem.
pub(super) struct Sample {
    pub(super) snapshot: Snapshot,
    pub(super) is_broken: bool,
}

pub(super) type Change = fn(&mut Sample);

impl Sample {
    pub(super) fn new() -> Self {
        let bundle = folder_bundle(&fixtures().join("healthy/stack-on-29/node1"));
        let mut snapshot = Snapshot::from_bundle(&bundle);
        seen(&mut snapshot.services).retain(|service| service.name == SERVICE);
        let host = &mut snapshot.hosts[0];
        host.inventory = host.info.clone().map(|_| Inventory::default());
        Self {
            snapshot,
            is_broken: true,
        }
    }

    pub(super) fn service(&mut self) -> &mut Service {
        &mut seen(&mut self.snapshot.services)[0]
    }
}

pub(super) fn seen<T>(fact: &mut Fact<T>) -> &mut T {
    match fact {
        Fact::Seen(fact) => &mut fact.value,
        Fact::Unseen(gap) => panic!("the recording lacks a fact: {}", gap.why),
    }
}

/// Each case has a condition, a change of the sample, and words of the expected doubt.
pub(super) fn assert_doubts<T: Debug>(
    cases: impl IntoIterator<Item = (T, Change, Option<&'static str>)>,
    kind: fn(T) -> UnattendedRule,
) {
    for (row, (condition, change, words)) in (1..).zip(cases) {
        let mut sample = Sample::new();
        change(&mut sample);
        let doubt = kind(condition).doubt(&ConditionFacts {
            ctx: &CheckContext::new(&sample.snapshot),
            node: &"node1".into(),
            is_broken: sample.is_broken,
        });
        let is_expected = match (&doubt, words) {
            (Some(doubt), Some(words)) => doubt.summary.contains(words),
            (doubt, words) => doubt.is_none() && words.is_none(),
        };
        assert!(is_expected, "row {row}: {doubt:?}");
    }
}
