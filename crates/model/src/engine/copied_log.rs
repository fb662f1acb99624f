//! Reads the state of an engine from its log alone.
//!
//! This is needed for a "copy": a host whose disk is mounted elsewhere, or a log file that someone sent. A copy has no engine to ask.

use swarm_catalogue::{ErrorClass, has_error};
use swarm_facts::join_progress::since_start;
use swarm_facts::log::{Line, Log, Program};
use swarm_facts::{Gap, GapReason, Host};

/// Whether an answer of the engine is missing because the host is a copy.
pub fn is_copy(host: &Host, gap: &Gap) -> bool {
    // Only a copied log records when it ends. The log of a live host is complete up to the examination.
    matches!(gap.why, GapReason::NotApplicable { .. })
        || host.log.get().is_ok_and(|log| log.ends.is_some())
}

/// Whether the host may be a manager. The role of a copy is unknown, so it counts as one.
pub fn may_be_manager(host: &Host) -> Result<bool, Gap> {
    match host.info.get() {
        Ok(info) => Ok(info.swarm.control_available),
        Err(gap) if is_copy(host, &gap) => Ok(true),
        Err(gap) => Err(gap),
    }
}

/// Finds the swarm component's last exit and its error, unless the node has begun a session since.
pub fn component_error(log: &Log) -> Option<(&Line, &str)> {
    since_start(log)
        .iter()
        .rev()
        .filter(|line| line.program == Program::Engine)
        .take_while(|line| !has_error(ErrorClass::SessionBegins, &line.message))
        .find_map(|line| {
            let error = line.message.strip_prefix("cluster exited with error: ")?;
            Some((line, error))
        })
}

/// Whether the swarm component waits for the unlock key (moby `daemon/cluster/errors.go`).
pub fn is_locked(error: &str) -> bool {
    error.starts_with("Swarm is encrypted and needs to be unlocked")
}

/// The ID with which the agent of a node last connected to the managers, since the engine started. Engines before 17.06 do not
/// log it.
pub fn agent_id(log: &Log) -> Option<&str> {
    since_start(log)
        .iter()
        .rev()
        .filter(|line| {
            line.fields
                .get("module")
                .is_some_and(|module| module == "node/agent")
        })
        .find_map(|line| line.fields.get("node.id"))
        .map(String::as_str)
}

/// Whether the engine served its API since its last start.
pub fn has_served(log: &Log) -> bool {
    since_start(log)
        .iter()
        .any(|line| line.program == Program::Engine && line.message.starts_with("API listen on"))
}
