//! What a timeline cannot show: the times and nodes without a record, and the clocks that are not known.

use super::clocks::corrected;
use super::period::after;
use super::records::{NodeHistory, Records};
use super::signs::SignKind;
use super::{TimelineGap, Window};
use swarm_facts::log::Log;
use swarm_facts::{SignedDuration, Timestamp};
use swarm_model::phrase::and_more;
use swarm_terminal::text::{count, duration};

/// A longer silence means that lines are missing, because dockerd logs the statistics of its gossip every five minutes.
const MAX_SILENCE: SignedDuration = SignedDuration::from_mins(10);
/// A log may end this long before the end of the timeline without a remark.
const MAX_MISSING_END_SECS: i64 = 60;

pub(super) fn find(records: &Records<'_>, window: Window) -> Vec<TimelineGap> {
    let mut holes = Vec::new();
    for history in &records.histories {
        match history.host.log.get() {
            Ok(log) => holes.extend(holes_in_log(log, history, window)),
            Err(gap) => holes.push(node_hole(
                history,
                format!("the log was not read: {}", gap.why),
                None,
            )),
        }
        holes.extend(hole_in_events(history, window));
        holes.extend(clock_caveat(history));
    }

    let has_manager_answered = !records.nodes.is_empty();
    if !has_manager_answered {
        holes.push(swarm_hole(
            "no manager answered, so the history of tasks and the names of other nodes are missing",
        ));
    }
    let unread = records
        .nodes
        .iter()
        .filter(|node| records.history(node.name.as_str()).is_none())
        .count();
    if unread > 0 {
        holes.push(swarm_hole(format!(
            "the logs of {} were not read; {}",
            count(unread, "other node"),
            swarm_model::Look::AllNodes.advice()
        )));
    }
    holes
}

fn swarm_hole(text: impl Into<String>) -> TimelineGap {
    TimelineGap {
        node: None,
        what: text.into(),
        at: None,
    }
}

/// A report prints the time after the text, so the text may end in "at" or "before".
fn node_hole(
    history: &NodeHistory<'_>,
    text: impl Into<String>,
    at: Option<Timestamp>,
) -> TimelineGap {
    TimelineGap {
        node: Some(history.name.clone()),
        what: text.into(),
        at,
    }
}

fn holes_in_log(log: &Log, history: &NodeHistory<'_>, window: Window) -> Vec<TimelineGap> {
    let on_common_clock = |at| corrected(at, history.ahead_ms);
    let mut holes = Vec::new();

    if let Some(&first) = history.line_times.first()
        && first > after(window.since, MAX_SILENCE.as_secs())
    {
        holes.push(node_hole(
            history,
            "lines of dockerd are missing before",
            Some(first),
        ));
    }

    let losses: Vec<_> = log
        .lost
        .iter()
        .filter(|loss| loss.at.is_none_or(|at| on_common_clock(at) >= window.since))
        .collect();
    if let [first, others @ ..] = losses.as_slice() {
        let more = and_more(others.len());
        let suffix = if first.at.is_some() { " at" } else { "" };
        let text = format!("the log is incomplete ({}{more}){suffix}", first.text);
        holes.push(node_hole(history, text, first.at.map(on_common_clock)));
    }

    let repeated = history
        .signs
        .iter()
        .filter(|sign| sign.line.repeated > 1 && sign.at >= window.since);
    if let Some(last) = repeated.map(|sign| sign.at).max() {
        holes.push(node_hole(
            history,
            "repeated lines were counted without their times, last at",
            Some(last),
        ));
    }

    let end = on_common_clock(log.now(history.host.taken));
    if after(end, MAX_MISSING_END_SECS) < window.until {
        holes.push(node_hole(history, "the log ends at", Some(end)));
    }
    holes
}

fn hole_in_events(history: &NodeHistory<'_>, window: Window) -> Option<TimelineGap> {
    let Ok(events) = history.host.events.get() else {
        return Some(node_hole(history, "events were not read", None));
    };

    // dockerd keeps its events in memory, so it has none from before its last start.
    // `events.from` is set if it has also dropped some since then.
    let last_start = history
        .signs
        .iter()
        .rfind(|sign| sign.kind == SignKind::Starting);
    let recorded_from = match events.from {
        Some(from) => corrected(from, history.ahead_ms),
        None => last_start?.at,
    };
    (recorded_from > window.since)
        .then(|| node_hole(history, "events are missing before", Some(recorded_from)))
}

fn clock_caveat(history: &NodeHistory<'_>) -> Option<TimelineGap> {
    let text = match history.ahead_ms {
        Some(0) => return None,
        Some(ahead) => {
            let side = if ahead > 0 { "ahead" } else { "behind" };
            format!(
                "the clock is {} {side} now; times are corrected by that",
                duration(ahead.unsigned_abs())
            )
        }
        None => "the clock was not compared with the others".to_owned(),
    };
    Some(node_hole(history, text, None))
}
