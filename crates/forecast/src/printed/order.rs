//! Follows the steps of a remedy in their order, and finds the first one that cannot run when its turn comes.

use super::impacts_of_steps;
use crate::Impact;
use std::collections::BTreeSet;
use std::net::IpAddr;
use swarm_facts::swarm::NodeState;
use swarm_model::members::managers::lacks_leader;
use swarm_model::{Change, CheckContext, Effect, Step, Target};

/// Why a step cannot run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Blocker {
    /// The swarm has no leader, and no earlier step can bring one.
    NoLeader,
    /// The step would end a membership, and its address leads to more than one host.
    SharedAddress(IpAddr),
}

impl Blocker {
    pub(crate) fn warning(self) -> String {
        match self {
            Self::NoLeader => {
                "Some commands are left out, because the swarm first needs a leader.".to_owned()
            }
            Self::SharedAddress(addr) => format!(
                "Some commands are left out, because more than one host has the address {addr}."
            ),
        }
    }
}

/// The position of the first step that cannot run, with the reason.
pub fn first_blocked_step(steps: &[&Step], ctx: &CheckContext<'_>) -> Option<(usize, Blocker)> {
    let mut is_leaderless = lacks_leader(ctx);
    for (position, step) in steps.iter().enumerate() {
        if step.effect == Effect::ResetsMembership
            && let Some(addr) = shared_address(&step.on, ctx)
        {
            return Some((position, Blocker::SharedAddress(addr)));
        }
        if !is_leaderless {
            continue;
        }

        let impacts = impacts_of_steps([*step], ctx);
        let is_demotion = matches!(step.change, Change::Demote { .. });
        if is_demotion || impacts.iter().any(|(_, impact)| needs_leader(impact)) {
            return Some((position, Blocker::NoLeader));
        }
        // Almost any change of a host may bring a leader back, but leaving only takes a vote away.
        let only_leaves = matches!(impacts.as_slice(), [(_, Impact::Leave)]);
        is_leaderless = only_leaves || step.effect == Effect::Reads;
    }
    None
}

fn needs_leader(impact: &Impact) -> bool {
    matches!(
        impact,
        Impact::UpdateService(_)
            | Impact::SetAvailability { .. }
            | Impact::LabelNode { .. }
            | Impact::Demote(_)
            | Impact::Promote(_)
            | Impact::RemoveNode(_)
            | Impact::Join { .. }
    )
}

/// The address by which a target is named, if every host has it, or several nodes claim it.
fn shared_address(target: &Target, ctx: &CheckContext<'_>) -> Option<IpAddr> {
    let addr: IpAddr = target.to_string().parse().ok()?;
    let mut claimants = BTreeSet::new();
    for swarm in ctx
        .snapshot
        .hosts
        .iter()
        .filter_map(|host| Some(&host.info.peek()?.swarm))
    {
        let managers = swarm
            .managers
            .iter()
            .filter(|manager| manager.addr.ip() == addr);
        claimants.extend(managers.map(|manager| &manager.node_id));
        claimants.extend((swarm.node_addr == Some(addr)).then_some(&swarm.node_id));
    }
    let nodes = ctx.snapshot.nodes.peek().into_iter().flatten();
    let ready = nodes.filter(|node| node.state == NodeState::Ready && node.addr == Some(addr));
    claimants.extend(ready.map(|node| &node.id));
    claimants.retain(|id| !id.as_str().is_empty());

    (addr.is_loopback() || claimants.len() > 1).then_some(addr)
}
