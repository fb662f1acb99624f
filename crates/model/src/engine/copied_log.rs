//! What the log of a copy shows: of a host whose disk was mounted elsewhere, or of a log that was sent. Its engine cannot be asked.

use swarm_catalogue::{Kind, shows};
use swarm_facts::join_progress::since_start;
use swarm_facts::log::{Line, Log, Program};
use swarm_facts::{Gap, GapReason, Host};

/// Whether an answer of the engine is missing because the host is a copy.
pub fn is_copy(host: &Host, gap: &Gap) -> bool {
    matches!(gap.why, GapReason::NotApplicable { .. })
        || host.log.get().is_ok_and(|log| log.ends.is_some())
}

/// Whether the host may be a manager: its engine says so, or it is a copy, of which only the log is known.
pub fn may_be_manager(host: &Host) -> Result<bool, Gap> {
    match host.info.get() {
        Ok(info) => Ok(info.swarm.control_available),
        Err(gap) if is_copy(host, &gap) => Ok(true),
        Err(gap) => Err(gap),
    }
}

/// The line with which the swarm component ended last, and its error, unless the node has begun a session since.
pub fn component_error(log: &Log) -> Option<(&Line, &str)> {
    let lines = since_start(log)
        .iter()
        .rev()
        .filter(|line| line.program == Program::Engine);
    let mut ended = lines.take_while(|line| !shows(Kind::SessionBegins, &line.message));
    ended.find_map(|line| {
        Some((
            line,
            line.message.strip_prefix("cluster exited with error: ")?,
        ))
    })
}

/// Whether the swarm component waits for the unlock key (moby `daemon/cluster/errors.go`).
pub fn is_locked(error: &str) -> bool {
    error.starts_with("Swarm is encrypted and needs to be unlocked")
}

/// The ID with which the agent of a node last connected to the managers, since the engine started. Engines before 17.06 do not
/// log it.
pub fn agent_id(log: &Log) -> Option<&str> {
    let of_agent = |line: &&Line| {
        line.fields
            .get("module")
            .is_some_and(|module| module == "node/agent")
    };
    let mut lines = since_start(log).iter().rev().filter(of_agent);
    lines
        .find_map(|line| line.fields.get("node.id"))
        .map(String::as_str)
}

/// Whether the engine served its API since its last start.
pub fn has_served(log: &Log) -> bool {
    since_start(log)
        .iter()
        .any(|line| line.program == Program::Engine && line.message.starts_with("API listen on"))
}
