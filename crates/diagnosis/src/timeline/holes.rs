//! What a timeline cannot show: the times and nodes without a record, and the clocks that are not known.

use super::clocks::corrected;
use super::period::after;
use super::records::{NodeHistory, Records};
use super::{Hole, Window};
use swarm_facts::{SignedDuration, Timestamp};
use swarm_model::phrase::and_more;
use swarm_terminal::text::{count, duration};

/// A running member of a swarm logs the statistics of its gossip every five minutes.
const MAX_SILENCE: SignedDuration = SignedDuration::from_mins(10);

pub(super) fn of(records: &Records<'_>, window: Window) -> Vec<Hole> {
    let mut holes: Vec<Hole> = records
        .histories
        .iter()
        .flat_map(|history| of_node(history, window))
        .collect();
    let mut add = |what: String| {
        holes.push(Hole {
            node: None,
            at: None,
            what,
        })
    };
    if records.nodes.is_empty() {
        add(
            "no manager answered, so the history of tasks and the names of other nodes are missing"
                .into(),
        );
    }
    if let others @ 1.. = records
        .nodes
        .iter()
        .filter(|node| records.history(node.name.as_str()).is_none())
        .count()
    {
        add(format!(
            "the logs of {} were not read; --all-nodes reads them",
            count(others, "other node")
        ));
    }
    holes
}

fn of_node(history: &NodeHistory<'_>, window: Window) -> Vec<Hole> {
    let mut holes = Vec::new();
    let mut add = |at: Option<Timestamp>, what: String| {
        holes.push(Hole {
            node: Some(history.name.clone()),
            at,
            what,
        })
    };
    let own = |at| corrected(at, history.ahead_ms);
    match history.host.log.get() {
        Ok(log) => {
            if let Some(first) = history
                .written
                .first()
                .filter(|first| **first > after(window.since, MAX_SILENCE.as_secs()))
            {
                add(Some(*first), "lines of dockerd are missing before".into());
            }
            let lost: Vec<_> = log
                .lost
                .iter()
                .filter(|it| it.at.is_none_or(|at| own(at) >= window.since))
                .collect();
            if let Some(first) = lost.first() {
                let more = and_more(lost.len().saturating_sub(1));
                add(
                    first.at.map(own),
                    format!(
                        "the log is incomplete ({}{more}){}",
                        first.text,
                        first.at.map_or("", |_| " at")
                    ),
                );
            }
            let folded = history
                .signs
                .iter()
                .filter(|sign| sign.line.repeated > 1 && sign.at >= window.since);
            if let Some(last) = folded.map(|sign| sign.at).max() {
                add(
                    Some(last),
                    "repeated lines were counted without their times, last at".into(),
                );
            }
            let end = own(log.now(history.host.taken));
            if after(end, 60) < window.until {
                add(Some(end), "the log ends at".into());
            }
        }
        Err(gap) => add(None, format!("the log was not read: {}", gap.why)),
    }
    match history.host.events.get() {
        Ok(events) => {
            let started = history
                .signs
                .iter()
                .rfind(|sign| sign.kind == super::signs::SignKind::Starting)
                .map(|sign| sign.at);
            let from = events
                .from
                .map(own)
                .or(started)
                .filter(|from| *from > window.since);
            from.into_iter()
                .for_each(|from| add(Some(from), "events are missing before".into()));
        }
        Err(_) => add(None, "events were not read".into()),
    }
    match history.ahead_ms {
        Some(0) => {}
        Some(ahead) => {
            let side = if ahead > 0 { "ahead" } else { "behind" };
            add(
                None,
                format!(
                    "the clock is {} {side} now; times are corrected by that",
                    duration(ahead.unsigned_abs())
                ),
            );
        }
        None => add(None, "the clock was not compared with the others".into()),
    }
    holes
}
