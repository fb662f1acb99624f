//! Decides when the only manager is moved to another address.

use super::{ReachableNode, Session, Swarm};
use crate::context::FixContext;
use crate::decision::ConsentTerms;
use crate::ops::is_held_by_other_host;
use swarm_model::Finding;
use swarm_model::remedy::Relocation;
use swarm_options::Level;
use swarm_terminal::MessageKind;

/// A move of a manager that a remedy offers.
#[derive(Clone)]
pub(crate) struct Move {
    pub(crate) check: String,
    pub(crate) relocation: Relocation,
    pub(crate) manager: ReachableNode,
    /// Whether the remedy has no gentler way.
    is_only_way: bool,
}

impl Move {
    fn offered_by(finding: &Finding, swarm: &Swarm) -> Option<Self> {
        let remedy = finding.remedy.as_ref()?;
        let relocation = remedy.relocation.as_ref()?;
        Some(Self {
            manager: swarm.find(&(&relocation.manager).into())?.clone(),
            check: finding.check.to_string(),
            relocation: relocation.clone(),
            is_only_way: !remedy.steps.iter().any(|step| step.is_alternative),
        })
    }
}

impl Session<'_> {
    /// The move that `--advertise-addr` asks for.
    pub(crate) fn requested_move<'f>(
        &self,
        findings: impl Iterator<Item = &'f Finding>,
        swarm: &Swarm,
    ) -> Option<Move> {
        // A run with `--emit-script` only writes a script, so it starts no move.
        if self.fix_options.emit_script.is_some() {
            return None;
        }
        let asked: std::net::IpAddr = self.fix_options.advertise_addr.as_ref()?.parse().ok()?;
        let mut offers = findings.filter_map(|finding| Move::offered_by(finding, swarm));
        offers.find(|offer| offer.relocation.new == asked)
    }

    /// The move that these findings need, because no gentler way can work. Somebody has to be there to agree to it.
    pub(crate) async fn needed_move<'f>(
        &self,
        mut findings: impl Iterator<Item = &'f Finding>,
        swarm: &Swarm,
        context: &FixContext<'_>,
    ) -> Option<Move> {
        let offer = findings.find_map(|finding| Move::offered_by(finding, swarm))?;
        if !self.may_move(&offer, context) || self.fix_options.emit_script.is_some() {
            return None;
        }
        if offer.is_only_way {
            return Some(offer);
        }

        // `--confirm` with this check may mean to add the old address, so a script has to ask with `--advertise-addr`.
        let old = offer.relocation.old;
        let is_here = offer.relocation.manager == context.here;
        if self.permission.yes || !is_here || !is_held_by_other_host(old, context).await {
            return None;
        }
        let reason =
            format!("Another host has {old} now, so this manager cannot get its old address back.");
        self.console.say(MessageKind::Plain, &reason);
        Some(offer)
    }

    /// A forced cluster leaves the old address in raft, so one on a new address is complete only after a move.
    pub(crate) fn move_after_forced_cluster(
        &self,
        swarm: &Swarm,
        context: &FixContext<'_>,
    ) -> Option<Move> {
        let offer = self.requested_move(swarm.diagnosis.all_findings(), swarm)?;
        if !self.may_move(&offer, context) {
            return None;
        }
        let reason = format!(
            "The swarm has a leader, but still sends its nodes to the old address {}.",
            offer.relocation.old
        );
        self.console.say(MessageKind::Plain, &reason);
        Some(offer)
    }

    fn may_move(&self, offer: &Move, context: &FixContext<'_>) -> bool {
        let terms = self.terms_of_move(offer, context);
        terms.ensure_level(Level::Destructive).is_ok()
    }

    pub(super) fn terms_of_move<'t>(
        &'t self,
        offer: &'t Move,
        context: &'t FixContext<'_>,
    ) -> ConsentTerms<'t> {
        ConsentTerms {
            node: &offer.relocation.manager,
            ..ConsentTerms::new(self.permission, &offer.check, context)
        }
    }
}
