//! The plain containers that served the swarm and no longer run.

use super::Directory;
use super::inspected::Inspected;
use super::listed::RunningContainer;
use crate::engine_api::filters;
use crate::{Artifact, ArtifactLocation, Session, join_all};
use swarm_facts::connection::{Line, StoppedContainer, errors, traefik_rule};
use swarm_facts::{GapReason, Timestamp, artifact};

/// The most containers that are read. The engine lists the newest first.
const MAX_CONTAINERS: usize = 32;
const LAST_LINES: u32 = 30;

pub(crate) async fn stopped(session: &Session) -> Vec<Artifact> {
    let place = ArtifactLocation::of::<artifact::Stopped>("the containers that have stopped");
    let networks = Directory::of(session).await.attachable_overlays();
    if networks.is_empty() {
        return Vec::new();
    }
    vec![match on_networks(session, &networks).await {
        Ok(stopped) => place.collected_as_json(&stopped),
        Err(why) => place.unavailable(why),
    }]
}

async fn on_networks(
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
    Ok(
        join_all(listed.iter().map(|container| read(session, container)))
            .await
            .into_iter()
            .flatten()
            .collect(),
    )
}

/// Returns `None` for a container that was removed meanwhile.
async fn read(session: &Session, listed: &RunningContainer) -> Option<StoppedContainer> {
    let id = listed.id.as_str();
    let Inspected {
        state,
        config,
        host_config,
        network_settings,
        ..
    } = session.inspect_as(id).await.ok()?;
    let bindings = host_config
        .port_bindings
        .iter()
        .flatten()
        .filter(|(inside, _)| inside.ends_with("/tcp"));
    let rules = listed
        .labels
        .iter()
        .flatten()
        .filter(|(label, _)| label.starts_with("traefik.http.routers."));
    let mut stopped = StoppedContainer {
        name: listed.name().to_owned(),
        image: config.image,
        networks: network_settings
            .networks
            .unwrap_or_default()
            .into_keys()
            .collect(),
        ports: bindings
            .flat_map(|(_, all)| all.iter().flatten())
            .filter_map(|bound| bound.host_port.parse().ok())
            .collect(),
        hosts: rules
            .flat_map(|(_, rule)| traefik_rule::values(rule, "Host"))
            .map(str::to_owned)
            .collect(),
        ended: state
            .finished_at
            .filter(|at| *at > Timestamp::UNIX_EPOCH)
            .or(listed.created()),
        exit_code: state.exit_code,
        is_out_of_memory: state.oom_killed,
        is_restarting: state.restarting,
        restarts: !["", "no"].contains(&host_config.restart_policy.name.as_str()),
        start_error: state.error,
        errors: Vec::new(),
    };
    stopped.ports.sort_unstable();
    stopped.ports.dedup();
    if stopped.has_failed()
        && host_config.log_config.ensure_readable().is_ok()
        && let Ok(output) = session
            .engine()
            .await
            .ok()?
            .timed_log(id, LAST_LINES, session.options.request_deadline)
            .await
    {
        // From the end of time, no error counts as repeated.
        (_, stopped.errors) = errors(
            Line::all(&session.secrets.mask(id, &output)),
            Timestamp::MAX,
        );
    }
    Some(stopped)
}
