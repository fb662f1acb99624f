//! How far a join got, as text and evidence.

use crate::{Evidence, Finding};
use swarm_facts::Sourced;
use swarm_facts::join_progress::{JoinProgress, Step};
use swarm_facts::log::{Line, Log};

/// Adds the log lines that show the progress, and the line that is missing.
pub fn add_evidence(join: &JoinProgress<'_>, log: &Sourced<Log>, finding: &mut Finding) {
    // The finding already quotes the error, or else the last step. So that step has to be added only if there is an error.
    if join.error.is_some()
        && let Some((_, line)) = join.reached
    {
        finding.with(Evidence::log(log, line));
    }
    if let Some(line) = join.response {
        finding.with(Evidence::log(log, line));
    }
    if let Some((_, words)) = join.missing {
        finding.with(Evidence::absent(
            log,
            format!("no line \"{words}\" after that"),
        ));
    }
}

/// How far the join got, in one sentence.
pub fn describe_join_progress(join: &JoinProgress<'_>) -> &'static str {
    use Step::{
        AgentStarted, CertificateReceived, CertificateRequested, GossipStarted, ManagerSelected,
        Started, VxlanConfigured,
    };

    let reached = join.reached.map(|(step, _)| step);
    let missing = join.missing.map(|(step, _)| step);
    // `reached` is the last step in the log, and `missing` the step that should have followed, if any.
    match (reached, missing) {
        (None | Some(Started), Some(_)) => "the node started to join but received no certificate",
        (Some(CertificateRequested), Some(_)) => {
            "the node requested its certificate and no manager answered"
        }
        (Some(CertificateReceived | ManagerSelected | VxlanConfigured), Some(AgentStarted)) => {
            "the node received its certificate but gossip did not start"
        }
        (_, Some(GossipStarted)) => {
            "the node received the gossip keys and does not listen for gossip"
        }
        (_, Some(_)) => "the node found a manager and received no assignment",
        (_, None) => "the node joined and could not create its ingress network",
    }
}

/// A log line with its error field.
pub fn message_with_error(line: &Line) -> String {
    match line.fields.get("error") {
        Some(error) => format!("{}: {error}", line.message.trim_end()),
        None => line.message.trim_end().to_owned(),
    }
}
