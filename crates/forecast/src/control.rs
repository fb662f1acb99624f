//! Predicts whether the managers keep their quorum, and whether each node comes back as a working member.

use super::{
    Forecast, Impact, Loss, LossKind, Prevention, SimulatedState, Site, membership,
    pending_settings,
};
use swarm_facts::swarm::{LocalState, Node, NodeState};
use swarm_facts::{Gap, GapReason, NodeId};

/// How many managers a swarm has, and how many of them can vote.
pub struct Votes {
    pub all: usize,
    pub reachable: usize,
}

impl Votes {
    pub fn among<'a>(nodes: impl IntoIterator<Item = &'a Node>) -> Self {
        let mut votes = Self {
            all: 0,
            reachable: 0,
        };
        for node in nodes {
            votes.all += usize::from(node.manager.is_some());
            votes.reachable += usize::from(Self::can_vote(node));
        }
        votes
    }

    /// Whether the node is a manager that takes part in elections.
    pub fn can_vote(node: &Node) -> bool {
        node.manager
            .as_ref()
            .is_some_and(|manager| manager.leader || manager.reachable)
    }

    fn needed(&self) -> usize {
        self.all / 2 + 1
    }
}

pub(crate) fn add_losses(simulated: &SimulatedState<'_>, forecast: &mut Forecast) {
    let mut losses = Vec::new();
    for site in simulated.restarted_sites() {
        losses.extend(quorum_lost_during_restart(site, simulated));
        losses.extend(lock_after_restart(site, simulated));
    }

    for (site, impact) in simulated.plan {
        match impact {
            Impact::Demote(node) => losses.extend(quorum_lost_by_demoting(node, simulated)),
            Impact::Promote(node) => losses.extend(promoted_node_not_ready(node, simulated)),
            Impact::Leave => losses.extend(membership::lost_by_leaving(site, simulated)),
            Impact::RemoveNode(node) => losses.extend(membership::lost_with_entry(node, simulated)),
            Impact::Move => forecast
                .notes
                .extend(membership::pins_to_rewrite(simulated)),
            _ => {}
        }
    }

    for loss in losses {
        forecast.add(loss);
    }
    pending_settings::add_losses(simulated, forecast);
}

fn quorum_lost_during_restart(site: &Site<'_>, simulated: &SimulatedState<'_>) -> Option<Loss> {
    let name = &site.name;
    let nodes = match simulated.ctx.snapshot.nodes.get() {
        Ok(nodes) => nodes,
        Err(gap) => return unknown_quorum(site, &gap, simulated),
    };

    let votes = Votes::among(&nodes.value);
    // A worker or a manager that is unreachable already takes no vote away.
    let is_voter = Votes::can_vote(site.node?);
    // A swarm with one manager has no quorum during any restart of that manager, so this does not count as a loss.
    let is_only_manager = votes.all == 1;
    let has_vote_to_spare = votes.reachable > votes.needed();
    if !is_voter || is_only_manager || has_vote_to_spare {
        return None;
    }

    let summary = format!(
        "without {name}, {} of {} managers would be left, and {} are needed for the quorum",
        votes.reachable - 1,
        votes.all,
        votes.needed()
    );
    Some(Loss::new(LossKind::QuorumGap, name, summary))
}

/// Without the node list, a manager that remembers other managers may be needed for their quorum.
fn unknown_quorum(site: &Site<'_>, gap: &Gap, simulated: &SimulatedState<'_>) -> Option<Loss> {
    let got_no_answer = matches!(
        gap.why,
        GapReason::TimedOut { .. } | GapReason::Unreachable { .. }
    );
    let remembered = site.host?.remembered_managers.listed();
    let is_only_manager = remembered.is_ok_and(|managers| managers.len() <= 1);
    // A plan that forces a new cluster or replaces the state does not need the old quorum.
    let abandons_other_managers = simulated
        .has_impact(|impact| matches!(impact, Impact::ForceCluster(_) | Impact::ReplaceState));
    let may_be_needed_for_quorum = site.is_manager() && got_no_answer && !is_only_manager;
    if !may_be_needed_for_quorum || abandons_other_managers {
        return None;
    }

    let name = &site.name;
    let summary =
        format!("the other managers may need {name} for their quorum, and could not be listed");
    Some(Loss::unknown(LossKind::QuorumGap, name, summary))
}

fn quorum_lost_by_demoting(id: &NodeId, simulated: &SimulatedState<'_>) -> Option<Loss> {
    let demoted = simulated
        .ctx
        .node(id)
        .ok()?
        .filter(|node| node.manager.is_some())?;
    let votes = Votes::among(simulated.nodes.iter().filter(|node| node.id != *id));
    let promotes_replacement = simulated.has_impact(|impact| matches!(impact, Impact::Promote(_)));
    if votes.reachable >= votes.needed() || promotes_replacement {
        return None;
    }

    let summary = format!(
        "the swarm would lose its quorum without {}, because only {} of the {} other managers answer",
        demoted.name, votes.reachable, votes.all
    );
    Some(Loss::new(LossKind::Quorum, &demoted.name, summary))
}

fn promoted_node_not_ready(id: &NodeId, simulated: &SimulatedState<'_>) -> Option<Loss> {
    let node = simulated.node_after(id)?;
    if node.state == NodeState::Ready {
        return None;
    }

    let name = &node.name;
    Some(Loss::unknown(
        LossKind::Membership,
        name,
        format!("{name} is not ready, so it may be unable to work as a manager"),
    ))
}

fn lock_after_restart(site: &Site<'_>, simulated: &SimulatedState<'_>) -> Option<Loss> {
    let has_autolock = simulated
        .ctx
        .snapshot
        .cluster
        .peek()
        .is_some_and(|cluster| cluster.autolock);
    let starts_locked =
        (has_autolock && site.is_manager()) || simulated.has_impact_on(site, &Impact::Lock);
    let info = site.host.and_then(|host| host.info.peek());
    let is_locked_already = info.is_some_and(|info| info.swarm.state == LocalState::Locked);
    let plan_unlocks_or_leaves = simulated.has_impact_on(site, &Impact::Unlock)
        || simulated.has_impact_on(site, &Impact::Leave);
    if !starts_locked || is_locked_already || plan_unlocks_or_leaves {
        return None;
    }

    let summary = format!(
        "{} would start locked, and wait for the unlock key",
        site.name
    );
    Some(Loss::new(LossKind::Locked, &site.name, summary).prevented_by(Prevention::Unlock))
}
