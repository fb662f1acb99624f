//! Old method names, kept for programs that were written against earlier releases.

use crate::members::identity::{Identity, Roster};
use crate::remedy::StatedLoss;
use crate::{CheckContext, Command, Condition, Findings, Meta, Remedy, Repair, Step};
use std::net::IpAddr;
use swarm_facts::Snapshot;
use swarm_facts::service::Service;

impl<'a> CheckContext<'a> {
    #[doc(hidden)]
    pub fn of(snapshot: &'a Snapshot) -> Self {
        Self::new(snapshot)
    }

    #[doc(hidden)]
    pub fn service_meant(&self, typed: &str) -> Option<&'a Service> {
        self.resolve_service(typed)
    }
}

impl<'a> Findings<'a> {
    #[doc(hidden)]
    pub fn of(meta: &'a Meta) -> Self {
        Self::new(meta)
    }
}

impl crate::Finding {
    #[doc(hidden)]
    pub fn predicts(&mut self, outage: crate::vitals::InferredFailure) -> &mut Self {
        self.infers(outage)
    }

    #[doc(hidden)]
    pub fn places(&self) -> impl Iterator<Item = &crate::Subject> {
        self.affected_subjects()
    }

    #[doc(hidden)]
    pub fn rests_on(&mut self, condition: Condition) -> &mut Self {
        self.may_be_caused_by(condition)
    }

    #[doc(hidden)]
    pub fn reveal_suspicion(&mut self) {
        self.state_suspicion();
        self.write_summary();
    }

    #[doc(hidden)]
    pub fn withhold(
        &mut self,
        withheld: &swarm_facts::hidden::Withheld,
        snapshot: &swarm_facts::Snapshot,
    ) {
        self.mask_secrets(withheld, snapshot);
        self.write_summary();
    }
}

#[doc(hidden)]
impl Remedy {
    pub fn losses_of_main_way(&self) -> impl Iterator<Item = &StatedLoss> {
        self.losses_of_main_steps()
    }

    pub fn running(self, more: impl IntoIterator<Item: Into<Command>>) -> Self {
        self.with_commands(more)
    }

    pub fn offering(self, repairs: impl IntoIterator<Item = Repair>) -> Self {
        self.with_offered_repairs(repairs)
    }
}

#[doc(hidden)]
impl Step {
    pub fn running(self, more: impl IntoIterator<Item: Into<Command>>) -> Self {
        self.with_commands(more)
    }

    pub fn offering(self, repairs: impl IntoIterator<Item = Repair>) -> Self {
        self.with_offered_repairs(repairs)
    }
}

impl Roster {
    /// The host at this address, if it was examined and is in no swarm.
    #[doc(hidden)]
    pub fn outsider_at(&self, addr: IpAddr) -> Option<&Identity> {
        self.non_member_at(addr, None)
    }
}
