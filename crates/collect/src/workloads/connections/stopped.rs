//! The plain containers that served the swarm and no longer run.

use super::Directory;
use super::inspected::{HostConfig, Inspected};
use super::listed::RunningContainer;
use crate::engine::api::filters;
use crate::{Artifact, ArtifactLocation, Session, join_all};
use swarm_facts::connection::{Line, StoppedContainer, group_errors, traefik_rule};
use swarm_facts::{GapReason, Timestamp, artifact};

/// The most containers that are read. The engine lists the newest first.
const MAX_CONTAINERS: usize = 32;
const LAST_LINES: u32 = 30;

pub(crate) async fn collect_stopped(session: &Session) -> Vec<Artifact> {
    let place = ArtifactLocation::of::<artifact::Stopped>("the containers that have stopped");
    let networks = Directory::of(session).await.attachable_overlays();
    // A plain container can join the services of the swarm only on an attachable overlay.
    if networks.is_empty() {
        return Vec::new();
    }

    vec![match find_stopped_containers(session, &networks).await {
        Ok(stopped) => place.collected_as_json(&stopped),
        Err(why) => place.unavailable(why),
    }]
}

async fn find_stopped_containers(
    session: &Session,
    networks: &[&str],
) -> Result<Vec<StoppedContainer>, GapReason> {
    let states = ["created", "dead", "exited", "restarting"];
    let query = filters(&[
        ("is-task", &["false"]),
        ("status", &states),
        ("network", networks),
    ]);
    let path = format!("/containers/json?all=1&limit={MAX_CONTAINERS}&{query}");
    let listed: Vec<RunningContainer> = session.engine().await?.read(&path).await?;

    let reads = listed
        .iter()
        .map(|container| read_container(session, container));
    Ok(join_all(reads).await.into_iter().flatten().collect())
}

/// Returns `None` for a container that was removed meanwhile.
async fn read_container(session: &Session, listed: &RunningContainer) -> Option<StoppedContainer> {
    let id = listed.id.as_str();
    let Inspected {
        state,
        config,
        host_config,
        network_settings,
        ..
    } = session.inspect_as(id).await.ok()?;

    let mut stopped = StoppedContainer {
        name: listed.name().to_owned(),
        image: config.image,
        networks: network_settings
            .networks
            .unwrap_or_default()
            .into_keys()
            .collect(),
        ports: published_tcp_ports(&host_config),
        hosts: traefik_hosts(listed),
        // For a container that never ran, the engine gives the year 1 as the time of its end.
        ended: state
            .finished_at
            .filter(|finished| *finished > Timestamp::UNIX_EPOCH)
            .or(listed.created()),
        exit_code: state.exit_code,
        is_out_of_memory: state.oom_killed,
        is_restarting: state.restarting,
        restarts: !["", "no"].contains(&host_config.restart_policy.name.as_str()),
        start_error: state.error,
        errors: Vec::new(),
    };

    if stopped.has_failed() && host_config.log_config.ensure_readable().is_ok() {
        let engine = session.engine().await.ok()?;
        if let Ok(output) = engine
            .timed_log(id, LAST_LINES, session.options.request_deadline)
            .await
        {
            let output = session.secrets.mask(id, &output);
            // With `Timestamp::MAX` as the current time, no error is recent enough to be set apart as repeated.
            let (_repeated, logged) = group_errors(Line::all(&output), Timestamp::MAX);
            stopped.errors = logged;
        }
    }
    Some(stopped)
}

fn published_tcp_ports(host_config: &HostConfig) -> Vec<u16> {
    let mut ports: Vec<u16> = host_config
        .port_bindings
        .iter()
        .flatten()
        .filter(|(target, _)| target.ends_with("/tcp"))
        .flat_map(|(_, bindings)| bindings.iter().flatten())
        .filter_map(|binding| binding.host_port.parse().ok())
        .collect();
    ports.sort_unstable();
    ports.dedup();
    ports
}

fn traefik_hosts(container: &RunningContainer) -> Vec<String> {
    container
        .labels
        .iter()
        .flatten()
        .filter(|(label, _)| label.starts_with("traefik.http.routers."))
        .flat_map(|(_, rule)| traefik_rule::values(rule, "Host"))
        .map(str::to_owned)
        .collect()
}
