//! What single sources say about a node that was away: its own log, the gossip of the others, the managers.

use super::Proof;
use super::period::{Period, after, grouped};
use super::records::{NodeHistory, Records};
use super::signs::{Sign, SignKind};
use std::collections::{BTreeMap, BTreeSet};
use swarm_facts::{SignedDuration, Timestamp};

/// How long gossip may suspect a member before it gives the member up.
const MAX_SUSPICION: SignedDuration = SignedDuration::from_secs(45);
/// The longest time between two tries of a session.
const MAX_RETRY_INTERVAL: SignedDuration = SignedDuration::from_secs(20);

/// One source about one node.
#[derive(Clone, Debug)]
pub(super) struct Absence {
    pub(super) node: String,
    pub(super) period: Period,
    pub(super) seen: Seen,
    pub(super) proof: Proof,
}

/// How the absence showed.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Seen {
    /// Its own log shows that dockerd did not run.
    Engine(Ending),
    /// Gossip on another node lost it.
    Gossip {
        by: String,
        left: bool,
        restarted: bool,
    },
    /// Its gossip lost the other nodes.
    Isolated,
    /// The managers marked it Down.
    Down,
    /// It had no session with a manager, with the first error.
    Session(String),
}

/// How dockerd ended.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Ending {
    /// `None` where it logged nothing.
    pub(super) how: Option<How>,
    /// Its last line, where that is all that is known of the time.
    pub(super) last_line: Option<Timestamp>,
    pub(super) rebooted: bool,
    /// The error of the last start that failed.
    pub(super) start_error: Option<String>,
}

#[derive(Clone, Debug, PartialEq)]
pub(super) enum How {
    Stopped,
    Crashed(String),
    OutOfMemory,
    Killed(String),
}

pub(super) fn of(records: &Records<'_>) -> Vec<Absence> {
    let mut all: Vec<Absence> = records
        .histories
        .iter()
        .flat_map(|history| engine(history).into_iter().chain(sessions(history)))
        .collect();
    all.extend(gossip(records));
    all.extend(down(records));
    all
}

/// From each end of dockerd to the moment when it serves its API again.
fn engine(history: &NodeHistory<'_>) -> Vec<Absence> {
    let mut all = Vec::new();
    let mut open: Option<(&Sign<'_>, Ending)> = None;
    let mut close = |(first, ending): (&Sign<'_>, Ending), end| {
        let (period, proof) = (
            Period {
                start: first.at,
                end,
            },
            history.proof(first),
        );
        all.push(Absence {
            node: history.name.clone(),
            period,
            seen: Seen::Engine(ending),
            proof,
        });
    };
    for sign in &history.signs {
        // containerd dates some lines of the same start in whole seconds.
        let last_line = || {
            history.written[..history
                .written
                .partition_point(|at| *at < after(sign.at, -1))]
                .last()
                .copied()
        };
        let how = match sign.kind {
            // SIGHUP reloads, and SIGPIPE is ignored.
            SignKind::StopSignal if matches!(sign.value, "terminated" | "interrupt" | "quit") => {
                Some(How::Stopped)
            }
            // containerd and plugins write their crashes to the same log, and dockerd goes on.
            SignKind::Crash if goes_on(history, sign) => continue,
            SignKind::Crash => Some(How::Crashed(sign.line.message.clone())),
            SignKind::OutOfMemory | SignKind::MemoryLimit if sign.value == "dockerd" => {
                Some(How::OutOfMemory)
            }
            SignKind::Killed => Some(How::Killed(sign.value.to_owned())),
            // The first start in a log ends nothing.
            SignKind::Starting if open.is_none() && last_line().is_none() => continue,
            SignKind::Starting | SignKind::Boot | SignKind::StartFailed => None,
            SignKind::Ready => {
                open.take()
                    .into_iter()
                    .for_each(|down| close(down, Some(sign.at)));
                continue;
            }
            _ => continue,
        };
        let (_, ending) = open.get_or_insert_with(|| {
            (
                sign,
                Ending {
                    last_line: how.is_none().then(last_line).flatten(),
                    how: how.clone(),
                    ..Ending::default()
                },
            )
        });
        // The stamps of the kernel and of systemd have whole seconds only.
        if how == Some(How::OutOfMemory) && matches!(ending.how, Some(How::Killed(_))) {
            ending.how = how;
        }
        ending.rebooted |= sign.kind == SignKind::Boot;
        if sign.kind == SignKind::StartFailed {
            ending.start_error = Some(sign.line.message.clone());
        }
    }
    // A second dockerd that is started by hand fails beside the one that runs.
    let runs = history.host.ping.get().is_ok();
    open.into_iter().for_each(|down| {
        let end = runs.then_some(down.0.at);
        if !runs || down.1.how.is_some() || down.1.rebooted {
            close(down, end);
        }
    });
    all
}

/// Whether dockerd wrote more lines, well after this one and before its next start.
fn goes_on(history: &NodeHistory<'_>, sign: &Sign<'_>) -> bool {
    let later = history.within(Period {
        start: sign.at,
        end: None,
    });
    let end = later
        .iter()
        .find(|it| it.kind == SignKind::Starting)
        .map(|it| after(it.at, -2));
    history.wrote(Period {
        start: after(sign.at, 10),
        end,
    })
}

/// The times in which the agent tried in a row to get a session.
fn sessions(history: &NodeHistory<'_>) -> Vec<Absence> {
    let failures = history
        .signs
        .iter()
        .filter(|sign| sign.kind == SignKind::SessionFailed)
        .collect();
    let rows = grouped(failures, MAX_RETRY_INTERVAL.as_secs(), |sign| {
        Period::at(sign.at)
    })
    .into_iter();
    let absence = |(mut period, signs): (Period, Vec<&Sign<'_>>)| {
        // Each change of the leader cancels the sessions.
        let first = signs
            .iter()
            .find(|sign| !sign.line.error().contains("context canceled"))?;
        period.end = period
            .end
            .filter(|end| after(*end, MAX_RETRY_INTERVAL.as_secs()) < history.host.taken);
        let error = first
            .line
            .error()
            .rsplit("desc = ")
            .next()
            .unwrap_or_default()
            .trim_matches('"')
            .to_owned();
        Some(Absence {
            node: history.name.clone(),
            period,
            seen: Seen::Session(error),
            proof: history.proof(first),
        })
    };
    rows.filter_map(absence).collect()
}

/// The members that gossip lost. A node that is cut off loses the others, so it is the one that more nodes have lost.
fn gossip(records: &Records<'_>) -> Vec<Absence> {
    let mut by_node: BTreeMap<String, Vec<Absence>> = BTreeMap::new();
    let mut all = Vec::new();
    for history in &records.histories {
        let (lost, peers) = lost_members(history, records);
        for (period, mut lost) in grouped(lost, 0, |it| it.period) {
            let nodes: BTreeSet<_> = lost.iter().map(|it| &it.node).collect();
            let together = lost.iter().map(|it| it.period.start).max()
                <= lost.iter().map(|it| it.period.last()).min();
            let failed = lost.iter().all(|it| {
                matches!(
                    it.seen,
                    Seen::Gossip {
                        left: false,
                        restarted: false,
                        ..
                    }
                )
            });
            if nodes.len() >= peers.max(2) && together && failed {
                all.push(Absence {
                    node: history.name.clone(),
                    period,
                    seen: Seen::Isolated,
                    ..lost.swap_remove(0)
                });
                continue;
            }
            lost.into_iter()
                .for_each(|it| by_node.entry(it.node.clone()).or_default().push(it));
        }
    }
    let by = |absence: &Absence| {
        if let Seen::Gossip { by, .. } = &absence.seen {
            by.clone()
        } else {
            String::new()
        }
    };
    let groups: BTreeMap<_, _> = by_node
        .into_iter()
        .map(|(node, lost)| (node, grouped(lost, 0, |it| it.period)))
        .collect();
    for (node, (period, lost)) in groups
        .iter()
        .flat_map(|(node, all)| all.iter().map(move |group| (node, group)))
    {
        let lost_by = |lost: &[Absence]| lost.iter().map(by).collect::<BTreeSet<_>>();
        let is_away = |history: &String| {
            let mut own = groups
                .get(history)
                .into_iter()
                .flatten()
                .filter(|(other, _)| other.widened(0, 5).overlaps(*period));
            own.any(|(_, other)| (lost_by(other).len(), history) > (lost_by(lost).len(), node))
        };
        if !lost_by(lost).iter().all(is_away) {
            all.extend(lost.iter().cloned());
        }
    }
    all
}

/// The members that one node lost, and the number of its peers.
fn lost_members(history: &NodeHistory<'_>, records: &Records<'_>) -> (Vec<Absence>, usize) {
    let mut all = Vec::new();
    let mut open: BTreeMap<&str, (&str, Absence)> = BTreeMap::new();
    let mut peers = BTreeSet::new();
    // While it shuts down, a node logs the end of its own membership.
    let mut is_stopping = false;
    for sign in &history.signs {
        let (id, addr) = sign.value.split_once('/').unwrap_or_default();
        let node = || records.name(addr);
        match sign.kind {
            SignKind::StopSignal | SignKind::Starting => {
                is_stopping = sign.kind == SignKind::StopSignal
            }
            SignKind::MemberJoined | SignKind::MemberGone
                if is_stopping || node() == history.name => {}
            SignKind::MemberJoined => {
                peers.insert(node());
                if let Some((old, mut absence)) = open.remove(addr) {
                    if let Seen::Gossip { restarted, .. } = &mut absence.seen {
                        *restarted = old != id;
                    }
                    absence.period.end = Some(sign.at);
                    all.push(absence);
                }
            }
            SignKind::MemberGone => {
                let near = history.within(Period::at(sign.at).widened(MAX_SUSPICION.as_secs(), 1));
                // After a quick restart the old member fails when the new one has joined.
                let mut joins = near
                    .iter()
                    .filter(|it| it.kind == SignKind::MemberJoined && it.at <= sign.at);
                let joined = joins.rfind(|it| {
                    it.value
                        .split_once('/')
                        .is_some_and(|(_, other)| other == addr)
                });
                let successor = joined.filter(|it| it.value != sign.value);
                let since = if successor.is_none() {
                    joined.map(|it| it.at)
                } else {
                    None
                };
                let is_silent = |sign: &&Sign<'_>| {
                    sign.kind == SignKind::MemberSilent && [id, addr].contains(&sign.value)
                };
                let first = near
                    .iter()
                    .filter(is_silent)
                    .find(|it| Some(it.at) > since)
                    .unwrap_or(sign);
                let left = near
                    .iter()
                    .any(|it| it.kind == SignKind::MemberLeaves && it.value == sign.value);
                let first = if left { sign } else { first };
                let seen = Seen::Gossip {
                    by: history.name.clone(),
                    left,
                    restarted: successor.is_some(),
                };
                let period = successor.map_or(
                    Period {
                        start: first.at,
                        end: None,
                    },
                    |it| Period::at(it.at),
                );
                let absence = Absence {
                    node: node(),
                    period,
                    seen,
                    proof: history.proof(sign),
                };
                peers.insert(node());
                match successor {
                    Some(_) => all.push(absence),
                    None => drop(open.entry(addr).or_insert((id, absence))),
                }
            }
            _ => {}
        }
    }
    all.extend(open.into_iter().map(|(_, (_, absence))| absence));
    (all, peers.len().max(records.nodes.len().saturating_sub(1)))
}

/// From when the managers marked a node Down to its next session.
fn down(records: &Records<'_>) -> Vec<Absence> {
    let of_events = records
        .changes("state")
        .filter(|(_, state)| matches!(*state, "down" | "ready"));
    let mut changes: Vec<_> = of_events
        .map(|(event, state)| (event.id.as_str(), state == "down", records.proof(event)))
        .collect();
    for history in &records.histories {
        let signs = history
            .signs
            .iter()
            .filter(|sign| matches!(sign.kind, SignKind::Expired | SignKind::Registered));
        changes.extend(signs.map(|sign| {
            (
                sign.value,
                sign.kind == SignKind::Expired,
                history.proof(sign),
            )
        }));
    }
    changes.sort_by_key(|(.., proof)| proof.at);
    let mut all = Vec::new();
    let mut open: BTreeMap<&str, Proof> = BTreeMap::new();
    let mut add = |id: &str, proof: Proof, end| {
        all.push(Absence {
            node: records.name(id),
            period: Period {
                start: proof.at,
                end,
            },
            seen: Seen::Down,
            proof,
        });
    };
    for (id, is_down, proof) in changes {
        if is_down {
            open.entry(id).or_insert(proof);
        } else if let Some(first) = open.remove(id) {
            add(id, first, Some(proof.at));
        }
    }
    for (id, proof) in open {
        // Another leader may have seen it return.
        let lasts = records.nodes.iter().any(|node| {
            node.id.as_str() == id && node.state != swarm_facts::swarm::NodeState::Ready
        });
        let end = (!lasts).then_some(proof.at);
        add(id, proof, end);
    }
    all
}
