//! Makes sure that no other manager has a newer raft log, as far as this host can tell.

use crate::api::{items, swarm_state};
use crate::context::FixContext;
use crate::error::{FixError, Result};
use serde_json::Value;
use std::path::Path;
use swarm_diagnosis::read_hosts;
use swarm_facts::Host;
use swarm_facts::log::{Line, Log};
use swarm_facts::swarm::{Certificate, RaftLog};

/// Compares the raft log here with those in the bundles of `--compare` and in vote requests. Returns a note for the plan.
///
/// # Errors
/// If another manager's log is newer, or the log here cannot be read.
pub(super) async fn ensure_newest(info: &Value, context: &FixContext<'_>) -> Result<String> {
    let state = swarm_state(info);
    let own_id = info["Swarm"]["NodeID"].as_str().unwrap_or_default();
    let local_end = context.system.raft_log(&state)?;
    let local_end = local_end
        .ok_or_else(|| FixError::Refused(format!("there is no raft log in {}", state.display())))?;
    let cluster_id = read_cluster_id(&state, context)?;

    let mut compared_ids = vec![own_id.to_owned()];
    let bundles = read_hosts(&context.bundles_to_compare)
        .map_err(|error| FixError::Refused(error.to_string()))?;
    for bundle in bundles {
        for host in &bundle.snapshot.hosts {
            let (certificate, other_end) = read_manager_bundle(host, &cluster_id)?;
            ensure_not_newer(&format!("the manager {}", host.name), other_end, local_end)?;
            compared_ids.push(certificate.common_name.clone());
        }
    }
    if let Some(log) = context.system.engine_log().await {
        for other_end in vote_requests(&log, own_id) {
            ensure_not_newer(
                "a manager that asked this one for its vote",
                other_end,
                local_end,
            )?;
        }
    }

    let unseen_note = describe_unseen_managers(info, &compared_ids);
    Ok(format!(
        "The raft log here ends with {local_end}.{unseen_note}"
    ))
}

fn ensure_not_newer(manager: &str, other_end: RaftLog, local_end: RaftLog) -> Result<()> {
    if other_end > local_end {
        return Err(FixError::Refused(format!(
            "{manager} has a newer raft log: it ends with {other_end}, the one here with {local_end}; re-create the cluster there"
        )));
    }
    Ok(())
}

/// The organisation in a node's certificate is the ID of its swarm.
fn read_cluster_id(state: &Path, context: &FixContext<'_>) -> Result<String> {
    let path = state.join("certificates/swarm-node.crt");
    let pem = context.system.read(&path)?.unwrap_or_default();
    match swarm_facts::parse::certificate_of_pem(&pem) {
        Ok(certificate) => Ok(certificate.organisation),
        Err(why) => Err(FixError::Refused(format!(
            "the certificate of this node cannot be read: {why}"
        ))),
    }
}

/// A sentence on the managers whose raft logs were not compared. Empty if `compared_ids` has the node IDs of all of them.
fn describe_unseen_managers(info: &Value, compared_ids: &[String]) -> String {
    let unseen: Vec<&str> = items(&info["Swarm"]["RemoteManagers"])
        .filter(|manager| {
            !compared_ids
                .iter()
                .any(|id| manager["NodeID"] == id.as_str())
        })
        .filter_map(|manager| manager["Addr"].as_str())
        .collect();
    if unseen.is_empty() {
        String::new()
    } else {
        format!(
            " The raft log of the manager at {} cannot be seen from here: if its disk is available, pass its bundle with \
             --compare.",
            unseen.join(" and at ")
        )
    }
}

/// The certificate and the end of the raft log in the bundle of another manager of this swarm.
fn read_manager_bundle<'a>(host: &'a Host, cluster_id: &str) -> Result<(&'a Certificate, RaftLog)> {
    let name = &host.name;
    let refused = FixError::Refused;
    let Some(Some(certificate)) = host.certificate.peek() else {
        return Err(refused(format!(
            "the bundle of {name} has no node certificate, so its swarm is unknown; collect it again as root"
        )));
    };
    if certificate.organisation != cluster_id {
        return Err(refused(format!(
            "the bundle of {name} belongs to another swarm"
        )));
    }

    match host.raft_log.get() {
        Ok(log) => match log.value {
            Some(end) => Ok((certificate, end)),
            None => Err(refused(format!(
                "the bundle of {name} has no raft log: it is not a manager"
            ))),
        },
        Err(gap) => Err(refused(format!(
            "the bundle of {name} does not show its raft log: {}",
            gap.why
        ))),
    }
}

/// The ends of the raft logs of candidates, as this manager logged them.
fn vote_requests(log: &Log, own_id: &str) -> Vec<RaftLog> {
    log.lines
        .iter()
        .filter(|line| has_field(line, "module", "raft") && has_field(line, "node.id", own_id))
        .filter_map(|line| parse_vote_request(&line.message))
        .collect()
}

fn has_field(line: &Line, name: &str, value: &str) -> bool {
    line.fields.get(name).is_some_and(|field| field == value)
}

/// Parses the end of the candidate's log from a line such as
/// `1a [logterm: 2, index: 41, vote: 0] rejected MsgVote from 2b [logterm: 3, index: 57] at term 4` (etcd `raft/raft.go`).
fn parse_vote_request(message: &str) -> Option<RaftLog> {
    let (_, answer) = message.split_once("] ")?;
    // Only this manager's answers to a vote request count. Its own requests say `sent`, and describe its own log.
    if !["cast ", "rejected ", "ignored "]
        .iter()
        .any(|word| answer.starts_with(word))
    {
        return None;
    }

    let (_, log) = answer.split_once("[logterm: ")?;
    let (term, log) = log.split_once(", index: ")?;
    let (index, _) = log.split_once(']')?;
    Some(RaftLog {
        term: term.parse().ok()?,
        index: index.parse().ok()?,
    })
}

#[cfg(test)]
mod tests {
    use super::{parse_vote_request, read_manager_bundle};
    use swarm_facts::swarm::RaftLog;
    use swarm_facts::{FactGroup, Snapshot};

    #[test]
    fn only_a_certificate_shows_that_a_bundle_is_from_another_swarm() {
        let refusal = |bundle: &_| {
            let snapshot = Snapshot::from_bundle(bundle);
            read_manager_bundle(&snapshot.hosts[0], "other")
                .unwrap_err()
                .to_string()
        };
        let mut bundle = swarm_diagnosis::demo::without_leader().unwrap();
        assert!(refusal(&bundle).contains("belongs to another swarm"));

        bundle
            .manifest
            .entries
            .retain(|entry| entry.need != FactGroup::Certificates);
        assert!(refusal(&bundle).contains("its swarm is unknown"));
    }

    #[test]
    fn only_the_log_of_another_candidate_counts() {
        let line = "1a [logterm: 2, index: 41, vote: 0] rejected MsgVote from 2b [logterm: 3, index: 57] at term 4";
        assert_eq!(
            parse_vote_request(line),
            Some(RaftLog { term: 3, index: 57 })
        );
        assert_eq!(
            parse_vote_request("1a [logterm: 2, index: 41] sent MsgVote request to 2b at term 4"),
            None
        );
        assert_eq!(parse_vote_request("1a became follower at term 2"), None);
    }
}
