//! A manager that left its swarm while other nodes depended on it.

use std::collections::BTreeSet;
use swarm_catalogue::{ErrorClass, has_error, match_signature};
use swarm_facts::SignedDuration;
use swarm_facts::Timestamp;
use swarm_facts::log::{Line, Log};

/// A manager drops its sessions at the moment at which it stops.
const SESSIONS_END_WITHIN: SignedDuration = SignedDuration::from_secs(1);

/// How a former manager left its swarm, according to its log.
pub struct Departure<'a> {
    /// The line with which its swarm component ended.
    pub line: &'a Line,
    /// How many other nodes had a session with it.
    pub abandoned: usize,
    /// How many managers the swarm had, if the log reaches back that far.
    pub managers: Option<usize>,
}

impl<'a> Departure<'a> {
    /// Returns `None` if the host was a worker, if its engine only stopped, or if no other node depended on it.
    pub fn find(log: &'a Log) -> Option<Self> {
        let end = log
            .lines
            .iter()
            .rposition(|line| has_error(ErrorClass::AgentEnds, &line.message))?;
        let line = &log.lines[end];
        let own_id = line.fields.get("node.id")?;
        let left_at = line.at?;

        // The lines from the departure back to the start of that engine.
        let mut earlier = log.lines[..end]
            .iter()
            .rev()
            .take_while(|line| !line.is_engine_start());
        let was_manager = line.fields.get("node.role")? == "swarm-manager";
        // The swarm component also ends when the engine stops, which is no departure.
        let was_engine_stopped = earlier.clone().any(Line::is_stop_signal);
        if !was_manager || was_engine_stopped {
            return None;
        }

        let abandoned = count_dropped_sessions(log, own_id, left_at);
        if abandoned == 0 {
            return None;
        }

        // Raft logs the IDs of all managers, which it calls voters, separated by spaces.
        let voters_line =
            earlier.find_map(|line| match_signature(ErrorClass::Voters, &line.message));
        let managers =
            voters_line.and_then(|found| Some(found.value("voters")?.split(' ').count()));
        Some(Self {
            line,
            abandoned,
            managers,
        })
    }
}

/// Counts the other nodes whose session ended when the manager left.
fn count_dropped_sessions(log: &Log, own_id: &str, left_at: Timestamp) -> usize {
    let mut nodes = BTreeSet::new();
    for line in &log.lines {
        let is_simultaneous = line
            .at
            .is_some_and(|at| at.duration_since(left_at).abs() <= SESSIONS_END_WITHIN);
        if is_simultaneous
            && let Some(dropped) = match_signature(ErrorClass::SessionDropped, &line.message)
            && let Some(id) = dropped.value("node")
            && id != own_id
        {
            nodes.insert(id.to_owned());
        }
    }
    nodes.len()
}
