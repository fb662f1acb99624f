//! Observes what a management UI such as Portainer needs besides its connections: the Docker socket, and a volume for its data.

use super::workload::observe_workload;
use crate::conditions::{Observation, State};
use crate::paths::RunningWorkload;
use crate::{CheckContext, Condition};
use swarm_facts::panel::Panel;
use swarm_facts::service::Service;

/// Observes whether the panel has a working socket of a manager. Returns `None` if it may use agents instead.
pub fn socket_access(
    service: &Service,
    panel: &Panel,
    ctx: &CheckContext<'_>,
) -> Option<Observation> {
    let socket = service
        .mounts
        .iter()
        .find(|mount| mount.source.ends_with("docker.sock"));
    let (state, evidence) = match socket {
        Some(socket) => assess_socket(service, &socket.target, ctx),
        None if panel.needs_socket => (
            State::Unknown,
            "it does not mount /var/run/docker.sock".to_owned(),
        ),
        None => return None,
    };
    Some(observe_workload(
        Condition::Working,
        &service.name,
        state,
        evidence,
        ctx,
    ))
}

fn assess_socket(service: &Service, socket_path: &str, ctx: &CheckContext<'_>) -> (State, String) {
    let container = RunningWorkload::called(&service.name, ctx).and_then(|panel| panel.container);
    let Some((container, node)) = container else {
        return (
            State::Unknown,
            "none of its containers was examined".to_owned(),
        );
    };

    let is_manager = ctx
        .snapshot
        .hosts
        .iter()
        .any(|host| host.name == *node && host.is_manager() == Ok(true));
    // Only the ends are compared, because `/var/run` is usually a link, so `/var/run/docker.sock` is mounted at `/run/docker.sock`.
    let is_socket_stale = container
        .replaced_mounts
        .iter()
        .any(|path| socket_path.ends_with(path));

    if is_socket_stale {
        (
            State::Broken,
            format!(
                "dockerd on {node} has made a new socket since the task started; restart the service"
            ),
        )
    } else if is_manager {
        (
            State::Holds,
            format!("it mounts the present socket of the manager {node}"),
        )
    } else {
        (
            State::Broken,
            format!("it runs on the worker {node}; add the constraint node.role==manager"),
        )
    }
}

/// Observes whether the panel's database file survives the end of its task.
pub fn data_persistence(
    service: &Service,
    panel: &Panel,
    ctx: &CheckContext<'_>,
) -> Option<Observation> {
    let folder = panel.data_folder?;
    let mount = service
        .mounts
        .iter()
        .find(|mount| mount.target.trim_end_matches('/') == folder);

    let (state, evidence) = match mount {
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
    Some(observe_workload(
        Condition::Data,
        &service.name,
        state,
        evidence,
        ctx,
    ))
}
