//! A manager that left its swarm while other nodes depended on it.

use std::collections::BTreeSet;
use swarm_catalogue::{Kind, match_signature, shows};
use swarm_facts::SignedDuration;
use swarm_facts::log::{Line, Log};

/// A manager drops its sessions at the moment at which it stops.
const SESSIONS_END_WITHIN: SignedDuration = SignedDuration::from_secs(1);

/// What the log of a host in no swarm says about its end as a manager.
pub struct Departure<'a> {
    /// The line with which its swarm component ended.
    pub line: &'a Line,
    /// How many other nodes had a session with it.
    pub abandoned: usize,
    /// How many managers the swarm had, if the log reaches back that far.
    pub managers: Option<usize>,
}

impl<'a> Departure<'a> {
    /// `None` if it was a worker, if its engine only stopped, or if it was alone.
    pub fn find(log: &'a Log) -> Option<Self> {
        let end = log
            .lines
            .iter()
            .rposition(|line| shows(Kind::AgentEnds, &line.message))?;
        let line = &log.lines[end];
        let (own_id, left) = (line.fields.get("node.id")?, line.at?);
        let mut life = log.lines[..end]
            .iter()
            .rev()
            .take_while(|line| !line.is_engine_start());
        if line.fields.get("node.role")? != "swarm-manager"
            || life.clone().any(Line::is_stop_signal)
        {
            return None;
        }
        let mut abandoned = BTreeSet::new();
        for other in &log.lines {
            if other
                .at
                .is_some_and(|at| at.duration_since(left).abs() <= SESSIONS_END_WITHIN)
                && let Some(dropped) = match_signature(Kind::SessionDropped, &other.message)
            {
                abandoned.extend(
                    dropped
                        .value("node")
                        .filter(|id| id != own_id)
                        .map(str::to_owned),
                );
            }
        }
        let raft = life.find_map(|line| match_signature(Kind::Voters, &line.message));
        let managers = raft.and_then(|raft| Some(raft.value("voters")?.split(' ').count()));
        (!abandoned.is_empty()).then_some(Self {
            line,
            abandoned: abandoned.len(),
            managers,
        })
    }
}
