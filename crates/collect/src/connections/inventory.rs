//! Lists the running containers of this node, with what a stop would cost each of them.

use super::inspected::{Inspected, Mount};
use super::listed::RunningContainer;
use crate::concurrency::{join_at_most, spawn_detached};
use crate::engine_api::running;
use crate::{Artifact, ArtifactLocation, Session, millis};
use std::path::Path;
use swarm_facts::inventory::{
    Inventory, MountKind, PlainContainer, TaskContainer, WritableMount, forbids_auto_fix,
};
use swarm_facts::{GapReason, artifact};

const PARALLEL_REQUESTS: usize = 8;

/// The engine names an anonymous volume with so many hexadecimal digits.
const ANONYMOUS_NAME_LENGTH: usize = 64;

pub(crate) async fn inventory(session: &Session) -> Vec<Artifact> {
    let place = ArtifactLocation::of::<artifact::Inventory>("the running containers");
    let limit = session.options.request_deadline;

    vec![
        match tokio::time::timeout(limit, take_inventory(session)).await {
            Ok(Ok(inventory)) => place.collected_as_json(&inventory),
            Ok(Err(why)) => place.unavailable(why),
            Err(_) => place.unavailable(GapReason::TimedOut {
                after_ms: millis(limit),
            }),
        },
    ]
}

async fn take_inventory(session: &Session) -> Result<Inventory, GapReason> {
    let mut running: Vec<RunningContainer> = running::all(session).await?;
    running.sort_by(|one, other| one.name().cmp(other.name()));

    let mut inventory = Inventory::default();
    let mut inspections = Vec::new();
    for container in &running {
        match container.service() {
            Some(service) => inventory
                .tasks
                .push(read_task(session, container, service).await),
            None => inspections.push(read_plain(session, container)),
        }
    }

    for inspection in join_at_most(PARALLEL_REQUESTS, inspections).await {
        match inspection {
            // The container was removed after it had been listed.
            Err(GapReason::Refused { status: 404, .. }) => {}
            inspection => inventory.plain.push(inspection?),
        }
    }
    Ok(inventory)
}

async fn read_plain(
    session: &Session,
    container: &RunningContainer,
) -> Result<PlainContainer, GapReason> {
    let path = format!("/containers/{}/json", container.id);
    let Inspected {
        state, host_config, ..
    } = session.engine().await?.read(&path).await?;

    Ok(PlainContainer {
        name: container.name().to_owned(),
        starts_with_engine: matches!(
            host_config.restart_policy.name.as_str(),
            "always" | "unless-stopped"
        ),
        is_auto_removed: host_config.auto_remove,
        is_paused: state.paused,
        forbids_auto_fix: container.labels.as_ref().is_some_and(forbids_auto_fix),
    })
}

async fn read_task(
    session: &Session,
    container: &RunningContainer,
    service: &str,
) -> TaskContainer {
    let mut mounts = Vec::new();
    for mount in container
        .mounts
        .iter()
        .flatten()
        .filter(|mount| mount.is_writable)
    {
        let (kind, source) = match mount.r#type.as_str() {
            "bind" => (MountKind::Bind, &mount.source),
            "volume" if is_anonymous(mount) => (MountKind::Anonymous, &mount.name),
            "volume" if mount.driver == "local" => (MountKind::Volume, &mount.name),
            _ => continue,
        };
        if kind != MountKind::Anonymous || !is_seen_empty(session, mount).await {
            mounts.push(WritableMount {
                kind,
                source: source.clone(),
                target: mount.destination.clone(),
            });
        }
    }
    mounts.sort_by(|one, other| one.target.cmp(&other.target));

    // The name is SERVICE.SLOT.TASK. A global service has the ID of the node in place of the slot.
    let slot = container.name().rsplit('.').nth(1);
    TaskContainer {
        id: container.id.clone(),
        service: service.to_owned(),
        is_global: slot.is_some_and(|slot| slot.parse::<u64>().is_err()),
        forbids_auto_fix: container.labels.as_ref().is_some_and(forbids_auto_fix),
        mounts,
    }
}

fn is_anonymous(volume: &Mount) -> bool {
    volume.name.len() == ANONYMOUS_NAME_LENGTH
        && volume.name.bytes().all(|byte| byte.is_ascii_hexdigit())
}

async fn is_seen_empty(session: &Session, volume: &Mount) -> bool {
    let info = session.fact::<artifact::Info>().await.peek();
    let Some(info) = info.filter(|_| session.elsewhere().is_none()) else {
        return false;
    };

    let folder = Path::new(&info.data_root)
        .join("volumes")
        .join(&volume.name)
        .join("_data");
    let is_empty = move || {
        Ok(folder
            .read_dir()
            .is_ok_and(|mut entries| entries.next().is_none()))
    };
    spawn_detached(is_empty).await.unwrap_or(false)
}
