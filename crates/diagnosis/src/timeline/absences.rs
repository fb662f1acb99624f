//! Finds the periods in which a node was away, according to each single source: its own log, its peers' gossip, the managers.
//!
//! A [`Sign`] is a log line with a known meaning, such as the start of dockerd. A period without an end still lasts.

use super::EpisodeRecord;
use super::period::{Period, after, group_by_time};
use super::records::{NodeHistory, Records};
use super::signs::{Sign, SignKind};
use std::collections::BTreeMap;
use swarm_facts::swarm::NodeState;
use swarm_facts::{SignedDuration, Timestamp};

/// The longest time between two tries of a session.
const MAX_RETRY_INTERVAL: SignedDuration = SignedDuration::from_secs(20);
/// If dockerd still logs this long after a crash in its log, the crash was that of containerd or a plugin.
const CRASH_OUTPUT_SECS: i64 = 10;
/// Lines this shortly before dockerd announces its start already belong to the new process.
const STARTUP_OUTPUT_SECS: i64 = 2;

/// One source's record that a node was away.
#[derive(Clone, Debug)]
pub(super) struct Absence {
    pub(super) node: String,
    pub(super) period: Period,
    pub(super) seen: Seen,
    pub(super) proof: EpisodeRecord,
}

/// How the absence showed.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Seen {
    /// The node's own log shows that dockerd did not run.
    Engine(Ending),
    /// Gossip on another node lost this node.
    Gossip {
        /// The node that logged the loss.
        witness: String,
        /// The lost node announced that it was leaving.
        left: bool,
        /// The lost node came back with a new gossip ID.
        restarted: bool,
    },
    /// The node's gossip lost all other nodes.
    Isolated,
    /// The managers marked it Down.
    Down,
    /// The node had no session with a manager. Holds the first error.
    Session(String),
}

/// How dockerd ended.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Ending {
    /// `None` if dockerd logged nothing.
    pub(super) how: Option<ExitKind>,
    /// The time of dockerd's last line, if nothing else dates its end.
    pub(super) last_line: Option<Timestamp>,
    pub(super) rebooted: bool,
    /// The error of the last start that failed.
    pub(super) start_error: Option<String>,
}

#[derive(Clone, Debug, PartialEq)]
pub(super) enum ExitKind {
    Stopped,
    Crashed(String),
    OutOfMemory,
    Killed(String),
}

pub(super) fn find(records: &Records<'_>) -> Vec<Absence> {
    let mut absences = Vec::new();
    for history in &records.histories {
        absences.extend(engine_downtimes(history));
        absences.extend(lost_sessions(history));
    }
    absences.extend(super::gossip::find_absences(records));
    absences.extend(marked_down(records));
    absences
}

/// Finds the periods from each end of dockerd until it serves its API again.
fn engine_downtimes(history: &NodeHistory<'_>) -> Vec<Absence> {
    let mut absences = Vec::new();
    // The sign that began the current downtime, and what is known about it so far.
    let mut ongoing: Option<(&Sign<'_>, Ending)> = None;

    for sign in &history.signs {
        if sign.kind == SignKind::Ready {
            if let Some((first, ending)) = ongoing.take() {
                absences.push(downtime(history, first, ending, Some(sign.at)));
            }
            continue;
        }

        let how = classify_exit(sign, history);
        let shows_downtime = match sign.kind {
            SignKind::Boot | SignKind::StartFailed => true,
            // The first start in a log does not follow any known exit.
            SignKind::Starting => last_line_before(sign, history).is_some(),
            _ => how.is_some(),
        };
        if shows_downtime {
            let (_, ending) =
                ongoing.get_or_insert_with(|| (sign, Ending::new(how.clone(), sign, history)));
            ending.update(how, sign);
        }
    }

    if let Some((first, ending)) = ongoing {
        // If the engine answers and the log shows no exit or reboot, the failed start was that of a second dockerd,
        // started by hand.
        let is_running = history.host.ping.get().is_ok();
        let is_second_dockerd = is_running && ending.how.is_none() && !ending.rebooted;
        if !is_second_dockerd {
            // A running engine is back, but no line says since when, so the period gets no length.
            let end = is_running.then_some(first.at);
            absences.push(downtime(history, first, ending, end));
        }
    }
    absences
}

impl Ending {
    fn new(how: Option<ExitKind>, sign: &Sign<'_>, history: &NodeHistory<'_>) -> Self {
        let last_line = match how {
            Some(_) => None,
            None => last_line_before(sign, history),
        };
        Self {
            how,
            last_line,
            ..Self::default()
        }
    }

    fn update(&mut self, how: Option<ExitKind>, sign: &Sign<'_>) {
        // The kernel and systemd log whole seconds, so the OOM line may be sorted after the kill that it caused.
        if how == Some(ExitKind::OutOfMemory) && matches!(self.how, Some(ExitKind::Killed(_))) {
            self.how = how;
        }
        self.rebooted |= sign.kind == SignKind::Boot;
        if sign.kind == SignKind::StartFailed {
            self.start_error = Some(sign.line.message.clone());
        }
    }
}

fn downtime(
    history: &NodeHistory<'_>,
    first: &Sign<'_>,
    ending: Ending,
    end: Option<Timestamp>,
) -> Absence {
    Absence {
        node: history.name.clone(),
        period: Period {
            start: first.at,
            end,
        },
        seen: Seen::Engine(ending),
        proof: history.proof(first),
    }
}

fn classify_exit(sign: &Sign<'_>, history: &NodeHistory<'_>) -> Option<ExitKind> {
    match sign.kind {
        // SIGHUP reloads, and SIGPIPE is ignored.
        SignKind::StopSignal if matches!(sign.value, "terminated" | "interrupt" | "quit") => {
            Some(ExitKind::Stopped)
        }
        // containerd and plugins write their crashes to the same log, while dockerd keeps running.
        SignKind::Crash if !keeps_running_after(history, sign) => {
            Some(ExitKind::Crashed(sign.line.message.clone()))
        }
        SignKind::OutOfMemory | SignKind::MemoryLimit if sign.value == "dockerd" => {
            Some(ExitKind::OutOfMemory)
        }
        SignKind::Killed => Some(ExitKind::Killed(sign.value.to_owned())),
        _ => None,
    }
}

/// When dockerd last logged before this sign. The last second is skipped, because containerd dates some lines of the
/// same start in whole seconds.
fn last_line_before(sign: &Sign<'_>, history: &NodeHistory<'_>) -> Option<Timestamp> {
    let earlier = history
        .line_times
        .partition_point(|at| *at < after(sign.at, -1));
    history.line_times[..earlier].last().copied()
}

/// Whether dockerd wrote more lines, well after this one and before its next start.
fn keeps_running_after(history: &NodeHistory<'_>, sign: &Sign<'_>) -> bool {
    let later = history.signs_within(Period {
        start: sign.at,
        end: None,
    });
    let end = later
        .iter()
        .find(|next| next.kind == SignKind::Starting)
        .map(|next| after(next.at, -STARTUP_OUTPUT_SECS));
    history.has_logged_in(Period {
        start: after(sign.at, CRASH_OUTPUT_SECS),
        end,
    })
}

/// Finds the periods in which the agent failed repeatedly to get a session.
fn lost_sessions(history: &NodeHistory<'_>) -> Vec<Absence> {
    let failures = history
        .signs
        .iter()
        .filter(|sign| sign.kind == SignKind::SessionFailed)
        .collect();
    group_by_time(failures, MAX_RETRY_INTERVAL.as_secs(), |sign| {
        Period::at(sign.at)
    })
    .into_iter()
    .filter_map(|(period, signs)| lost_session(history, period, &signs))
    .collect()
}

fn lost_session(
    history: &NodeHistory<'_>,
    mut period: Period,
    signs: &[&Sign<'_>],
) -> Option<Absence> {
    // Every change of leader cancels the sessions, so a cancellation alone is no absence.
    let first = signs
        .iter()
        .find(|sign| !sign.line.error().contains("context canceled"))?;

    // If the next retry is not due yet, the session may still be lost.
    period.end = period
        .end
        .filter(|end| after(*end, MAX_RETRY_INTERVAL.as_secs()) < history.host.taken);

    // Keep only the message of `rpc error: code = Unavailable desc = MESSAGE`.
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
}

/// A node became Down or Ready in the managers' list.
struct StateChange<'a> {
    node_id: &'a str,
    is_down: bool,
    proof: EpisodeRecord,
}

/// Finds the periods from when the managers marked a node Down until its next session.
fn marked_down(records: &Records<'_>) -> Vec<Absence> {
    let mut absences = Vec::new();
    let mut ongoing: BTreeMap<&str, EpisodeRecord> = BTreeMap::new();
    for change in state_changes(records) {
        if change.is_down {
            ongoing.entry(change.node_id).or_insert(change.proof);
        } else if let Some(first) = ongoing.remove(change.node_id) {
            absences.push(down_until(
                records.name(change.node_id),
                first,
                Some(change.proof.at),
            ));
        }
    }

    for (id, proof) in ongoing {
        // Another leader may have seen the node return, so the node list decides.
        let is_still_down = records
            .nodes
            .iter()
            .any(|node| node.id.as_str() == id && node.state != NodeState::Ready);
        // The time of a return that nobody logged is unknown, so the period gets no length.
        let end = if is_still_down { None } else { Some(proof.at) };
        absences.push(down_until(records.name(id), proof, end));
    }
    absences
}

fn down_until(node: String, proof: EpisodeRecord, end: Option<Timestamp>) -> Absence {
    Absence {
        node,
        period: Period {
            start: proof.at,
            end,
        },
        seen: Seen::Down,
        proof,
    }
}

/// Merges the changes in the events with those in the managers' logs, in order of time.
fn state_changes<'r>(records: &'r Records<'_>) -> Vec<StateChange<'r>> {
    let mut changes = Vec::new();
    for (event, state) in records.changes("state") {
        if matches!(state, "down" | "ready") {
            changes.push(StateChange {
                node_id: &event.id,
                is_down: state == "down",
                proof: records.proof(event),
            });
        }
    }
    for history in &records.histories {
        for sign in &history.signs {
            // The leader logs that a node's heartbeat has expired, and that the node has registered again.
            if matches!(sign.kind, SignKind::Expired | SignKind::Registered) {
                changes.push(StateChange {
                    node_id: sign.value,
                    is_down: sign.kind == SignKind::Expired,
                    proof: history.proof(sign),
                });
            }
        }
    }
    changes.sort_by_key(|change| change.proof.at);
    changes
}
