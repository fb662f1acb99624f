//! Finds absences in the nodes' gossip logs.
//!
//! When gossip breaks, both sides lose each other. The node that more of the others have lost counts as the absent one.
//! A node that loses all its peers at once counts as isolated itself.

use super::absences::{Absence, Seen};
use super::period::{Period, group_overlapping};
use super::records::{NodeHistory, Records};
use super::signs::{Sign, SignKind};
use std::collections::{BTreeMap, BTreeSet};
use swarm_facts::SignedDuration;

/// How long gossip may suspect a member before it gives the member up.
const MAX_SUSPICION: SignedDuration = SignedDuration::from_secs(45);
/// Two nodes that lose each other may log that this many seconds apart.
const MUTUAL_LOSS_SECS: i64 = 5;
/// A node that loses a single peer cannot tell which of the two is cut off.
const MIN_PEERS_FOR_ISOLATION: usize = 2;

/// Overlapping losses of one node, and the period that covers them.
type Incident = (Period, Vec<Absence>);

pub(super) fn find_absences(records: &Records<'_>) -> Vec<Absence> {
    let mut absences = Vec::new();
    let mut losses_by_node: BTreeMap<String, Vec<Absence>> = BTreeMap::new();
    for history in &records.histories {
        let (losses, peer_count) = lost_members(history, records);
        for (period, mut losses) in group_overlapping(losses, |loss| loss.period) {
            if has_lost_all_peers(&losses, peer_count) {
                absences.push(Absence {
                    node: history.name.clone(),
                    period,
                    seen: Seen::Isolated,
                    proof: losses.swap_remove(0).proof,
                });
            } else {
                for loss in losses {
                    losses_by_node
                        .entry(loss.node.clone())
                        .or_default()
                        .push(loss);
                }
            }
        }
    }

    let incidents: BTreeMap<String, Vec<Incident>> = losses_by_node
        .into_iter()
        .map(|(node, losses)| (node, group_overlapping(losses, |loss| loss.period)))
        .collect();
    for (node, node_incidents) in &incidents {
        for (period, losses) in node_incidents {
            if has_credible_witness(node, *period, losses, &incidents) {
                absences.extend(losses.iter().cloned());
            }
        }
    }
    absences
}

/// Whether all peers were lost at once, and none of them left or restarted.
fn has_lost_all_peers(losses: &[Absence], peer_count: usize) -> bool {
    let nodes: BTreeSet<_> = losses.iter().map(|loss| &loss.node).collect();
    let last_start = losses.iter().map(|loss| loss.period.start).max();
    let first_end = losses.iter().map(|loss| loss.period.last()).min();
    let all_failed = losses.iter().all(|loss| {
        matches!(
            loss.seen,
            Seen::Gossip {
                left: false,
                restarted: false,
                ..
            }
        )
    });

    let are_simultaneous = last_start <= first_end;
    nodes.len() >= peer_count.max(MIN_PEERS_FOR_ISOLATION) && are_simultaneous && all_failed
}

/// Whether any node that logged the loss of `node` is credible. It is not if it was itself lost by more nodes at that time.
/// If both were lost by equally many, the node with the greater name counts as the absent one.
fn has_credible_witness(
    node: &str,
    period: Period,
    losses: &[Absence],
    incidents: &BTreeMap<String, Vec<Incident>>,
) -> bool {
    let witnesses = witnesses_of(losses);
    for &witness in &witnesses {
        let was_away_itself = incidents
            .get(witness)
            .into_iter()
            .flatten()
            .filter(|(their_period, _)| their_period.widened(0, MUTUAL_LOSS_SECS).overlaps(period))
            .any(|(_, their_losses)| {
                (witnesses_of(their_losses).len(), witness) > (witnesses.len(), node)
            });
        if !was_away_itself {
            return true;
        }
    }
    false
}

/// The nodes that logged these losses.
fn witnesses_of(losses: &[Absence]) -> BTreeSet<&str> {
    losses
        .iter()
        .filter_map(|loss| match &loss.seen {
            Seen::Gossip { witness, .. } => Some(witness.as_str()),
            _ => None,
        })
        .collect()
}

/// Returns the members that one node lost, and the number of its peers.
fn lost_members(history: &NodeHistory<'_>, records: &Records<'_>) -> (Vec<Absence>, usize) {
    let mut losses = Vec::new();
    // The members that have not returned yet, by address, each with its gossip ID.
    let mut missing: BTreeMap<&str, (&str, Absence)> = BTreeMap::new();
    let mut peers = BTreeSet::new();

    for sign in membership_changes(history) {
        let (id, addr) = id_and_address(sign).unwrap_or_default();
        let node = records.name(addr);
        // A node also logs its own membership.
        if node == history.name {
            continue;
        }
        peers.insert(node.clone());

        if sign.kind == SignKind::MemberGone {
            let loss = describe_loss(node, sign, history);
            let is_already_back = loss.period.end.is_some();
            if is_already_back {
                losses.push(loss);
            } else {
                missing.entry(addr).or_insert((id, loss));
            }
        } else if let Some((old_id, mut loss)) = missing.remove(addr) {
            if let Seen::Gossip { restarted, .. } = &mut loss.seen {
                *restarted = old_id != id;
            }
            loss.period.end = Some(sign.at);
            losses.push(loss);
        }
    }

    losses.extend(missing.into_values().map(|(_, loss)| loss));
    // The log may not name every peer. The managers' list does, but includes this node.
    let listed_peers = records.nodes.len().saturating_sub(1);
    (losses, peers.len().max(listed_peers))
}

/// The joins and losses in a log, except during a shutdown, when the node logs the end of its own membership.
fn membership_changes<'h>(history: &'h NodeHistory<'_>) -> Vec<&'h Sign<'h>> {
    let mut changes = Vec::new();
    let mut is_stopping = false;
    for sign in &history.signs {
        match sign.kind {
            SignKind::StopSignal => is_stopping = true,
            SignKind::Starting => is_stopping = false,
            SignKind::MemberJoined | SignKind::MemberGone if !is_stopping => changes.push(sign),
            _ => {}
        }
    }
    changes
}

/// Gossip names a member `ID/ADDRESS`. The ID changes when dockerd restarts.
fn id_and_address<'a>(sign: &Sign<'a>) -> Option<(&'a str, &'a str)> {
    sign.value.split_once('/')
}

/// Dates the loss of a member by the lines around it. The period has an end only if the member is already back.
fn describe_loss(node: String, gone: &Sign<'_>, history: &NodeHistory<'_>) -> Absence {
    let (id, addr) = id_and_address(gone).unwrap_or_default();
    let nearby = history.signs_within(Period::at(gone.at).widened(MAX_SUSPICION.as_secs(), 1));
    let left = nearby
        .iter()
        .any(|sign| sign.kind == SignKind::MemberLeaves && sign.value == gone.value);
    let last_join = nearby
        .iter()
        .filter(|sign| sign.kind == SignKind::MemberJoined && sign.at <= gone.at)
        .rfind(|sign| id_and_address(sign).is_some_and(|(_, joined)| joined == addr));
    // After a quick restart, gossip gives up the old member only after the new one has joined.
    let successor = last_join.filter(|join| join.value != gone.value);

    let period = if let Some(successor) = successor {
        Period::at(successor.at)
    } else if left {
        Period {
            start: gone.at,
            end: None,
        }
    } else {
        // The member failed, so its absence began with the first missed probe since it last joined.
        // Such a line names the member either by its ID or by its address.
        let first_silence = nearby
            .iter()
            .filter(|sign| sign.kind == SignKind::MemberSilent && [id, addr].contains(&sign.value))
            .find(|sign| last_join.is_none_or(|join| sign.at > join.at));
        Period {
            start: first_silence.unwrap_or(gone).at,
            end: None,
        }
    };

    Absence {
        node,
        period,
        seen: Seen::Gossip {
            witness: history.name.clone(),
            left,
            restarted: successor.is_some(),
        },
        proof: history.proof(gone),
    }
}
