//! What a panel needs besides its connections.

use super::workload::reads;
use crate::conditions::{Observation, State};
use crate::paths::ClientService;
use crate::{CheckContext, Condition};
use swarm_facts::panel::Panel;
use swarm_facts::service::Service;

/// Whether its container has the socket of a manager that answers. `None` if it may use agents instead.
pub fn engine(service: &Service, panel: &Panel, ctx: &CheckContext<'_>) -> Option<Observation> {
    let observed = |state, evidence: String| {
        Some(reads(
            Condition::Working,
            &service.name,
            state,
            evidence,
            ctx,
        ))
    };
    let Some(socket) = service
        .mounts
        .iter()
        .find(|mount| mount.source.ends_with("docker.sock"))
    else {
        return if panel.needs_socket {
            observed(
                State::Unknown,
                "it does not mount /var/run/docker.sock".to_owned(),
            )
        } else {
            None
        };
    };
    let Some((client, node)) =
        ClientService::called(&service.name, ctx).and_then(|panel| panel.container)
    else {
        return observed(
            State::Unknown,
            "none of its containers was examined".to_owned(),
        );
    };
    let is_manager = ctx
        .snapshot
        .hosts
        .iter()
        .any(|host| host.name == *node && host.is_manager() == Ok(true));
    if client
        .replaced_mounts
        .iter()
        .any(|path| socket.target.ends_with(path))
    {
        observed(
            State::Broken,
            format!(
                "dockerd on {node} has made a new socket since the task started; restart the service"
            ),
        )
    } else if is_manager {
        observed(
            State::Holds,
            format!("it mounts the present socket of the manager {node}"),
        )
    } else {
        observed(
            State::Broken,
            format!("it runs on the worker {node}; add the constraint node.role==manager"),
        )
    }
}

/// Whether a database that is a file outlasts the task.
pub fn data(service: &Service, panel: &Panel, ctx: &CheckContext<'_>) -> Option<Observation> {
    let folder = panel.data_folder?;
    let (state, evidence) = match service
        .mounts
        .iter()
        .find(|mount| mount.target.trim_end_matches('/') == folder)
    {
        Some(mount) if mount.read_only => (State::Broken, format!("{folder} is mounted read-only")),
        Some(mount) => (
            State::Holds,
            format!("{} is mounted at {folder}", mount.source),
        ),
        None => (
            State::Unknown,
            format!("nothing is mounted at {folder}, so a new task starts without its data"),
        ),
    };
    Some(reads(Condition::Data, &service.name, state, evidence, ctx))
}
