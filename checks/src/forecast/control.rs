//! Does the swarm stay in control?

use super::{
    Forecast, Impact, Loss, LossKind, Outlook, Prevention, Site, membership, pending_settings,
};
use swarm_facts::GapReason;
use swarm_facts::NodeId;
use swarm_facts::swarm::{LocalState, Node, NodeState};

/// The managers of a swarm, counted.
pub(crate) struct Votes {
    pub(crate) all: usize,
    pub(crate) reachable: usize,
}

impl Votes {
    pub(crate) fn among<'a>(nodes: impl IntoIterator<Item = &'a Node>) -> Self {
        let mut votes = Self {
            all: 0,
            reachable: 0,
        };
        for node in nodes {
            votes.all += usize::from(node.manager.is_some());
            votes.reachable += usize::from(Self::counts(node));
        }
        votes
    }

    /// Whether the node is a manager that takes part in elections.
    pub(crate) fn counts(node: &Node) -> bool {
        node.manager
            .as_ref()
            .is_some_and(|manager| manager.leader || manager.reachable)
    }

    fn needed(&self) -> usize {
        self.all / 2 + 1
    }
}

pub(super) fn whether_the_swarm_stays_in_control(outlook: &Outlook<'_>, forecast: &mut Forecast) {
    let mut losses = Vec::new();
    for site in outlook.restarted() {
        losses.extend(quorum_during_restart(site, outlook));
        losses.extend(lock_after_restart(site, outlook));
    }

    for (site, impact) in outlook.plan {
        match impact {
            Impact::Demote(node) => losses.extend(quorum_without(node, outlook)),
            Impact::Promote(node) => losses.extend(absent_new_manager(node, outlook)),
            Impact::Leave => losses.extend(membership::lost_by_leaving(site, outlook)),
            Impact::RemoveNode(node) => losses.extend(membership::lost_with_entry(node, outlook)),
            Impact::Move => forecast.notes.extend(membership::pins_to_rewrite(outlook)),
            _ => {}
        }
    }

    for loss in losses {
        forecast.add(loss);
    }
    pending_settings::add_losses(outlook, forecast);
}

/// The only manager is always away during its restart, so that is no loss.
fn quorum_during_restart(site: &Site<'_>, outlook: &Outlook<'_>) -> Option<Loss> {
    let name = &site.name;
    let nodes = match outlook.ctx.snapshot.nodes.get() {
        Ok(nodes) => nodes,
        Err(gap) => {
            let is_silent = matches!(
                gap.why,
                GapReason::TimedOut { .. } | GapReason::Unreachable { .. }
            );
            let remembered = site.host?.remembered_managers.listed();
            let is_alone = remembered.is_ok_and(|managers| managers.len() <= 1);
            let gives_them_up = outlook
                .has(|impact| matches!(impact, Impact::ForceCluster(_) | Impact::ReplaceState));
            let summary = format!(
                "the other managers may need {name} for their quorum, and could not be listed"
            );
            return (site.is_manager() && is_silent && !is_alone && !gives_them_up)
                .then(|| Loss::unknown(LossKind::QuorumGap, name, summary));
        }
    };

    let votes = Votes::among(&nodes.value);
    if !Votes::counts(site.node?) || votes.all == 1 || votes.reachable > votes.needed() {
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

fn quorum_without(id: &NodeId, outlook: &Outlook<'_>) -> Option<Loss> {
    let demoted = outlook
        .ctx
        .node(id)
        .ok()?
        .filter(|node| node.manager.is_some())?;
    let votes = Votes::among(outlook.nodes.iter().filter(|node| node.id != *id));
    if votes.reachable >= votes.needed()
        || outlook.has(|impact| matches!(impact, Impact::Promote(_)))
    {
        return None;
    }

    let summary = format!(
        "the swarm would lose its quorum without {}, because only {} of the {} other managers answer",
        demoted.name, votes.reachable, votes.all
    );
    Some(Loss::new(LossKind::Quorum, &demoted.name, summary))
}

fn absent_new_manager(id: &NodeId, outlook: &Outlook<'_>) -> Option<Loss> {
    let name = &outlook
        .node_after(id)
        .filter(|node| node.state != NodeState::Ready)?
        .name;
    Some(Loss::unknown(
        LossKind::Membership,
        name,
        format!("{name} is not ready, so it may be unable to work as a manager"),
    ))
}

fn lock_after_restart(site: &Site<'_>, outlook: &Outlook<'_>) -> Option<Loss> {
    let has_autolock = outlook
        .ctx
        .snapshot
        .cluster
        .peek()
        .is_some_and(|cluster| cluster.autolock);
    let locks = has_autolock && site.is_manager() || outlook.does(site, &Impact::Lock);
    let info = site.host.and_then(|host| host.info.peek());
    let is_locked_already = info.is_some_and(|info| info.swarm.state == LocalState::Locked);
    if !locks
        || is_locked_already
        || outlook.does(site, &Impact::Unlock)
        || outlook.does(site, &Impact::Leave)
    {
        return None;
    }

    let summary = format!(
        "{} would start locked, and wait for the unlock key",
        site.name
    );
    Some(Loss::new(LossKind::Locked, &site.name, summary).prevented_by(Prevention::Unlock))
}
