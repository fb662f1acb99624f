//! Lists the running containers of this node, with what a stop would cost each of them.

use super::host_ports::list_host_ports;
use super::inspected::{Inspected, Mount, existing_tag, inspect_container, is_image_id};
use super::listed::RunningContainer;
use super::newer_file::find_newer_file;
use super::own_files::find_own_files;
use crate::concurrency::{join_at_most, spawn_detached};
use crate::engine::api::running;
use crate::{Artifact, ArtifactLocation, Session, millis};
use std::path::Path;
use swarm_facts::inventory::{
    DataMount, ImageState, Inventory, MountKind, PlainContainer, TaskContainer, forbids_auto_fix,
};
use swarm_facts::{GapReason, SignedDuration, Timestamp, artifact};

const PARALLEL_REQUESTS: usize = 8;

/// dockerd counts a container that has run for this long as started successfully.
const STEADY_AFTER: SignedDuration = SignedDuration::from_secs(10);

/// The name of an anonymous volume consists of this many hexadecimal digits.
const ANONYMOUS_NAME_LENGTH: usize = 64;

pub(crate) async fn collect_inventory(session: &Session) -> Vec<Artifact> {
    let place = ArtifactLocation::of::<artifact::Inventory>("the running containers");
    let limit = session.options.request_deadline;

    let artifact = match tokio::time::timeout(limit, take_inventory(session)).await {
        Ok(Ok(inventory)) => place.collected_as_json(&inventory),
        Ok(Err(why)) => place.unavailable(why),
        Err(_) => place.unavailable(GapReason::TimedOut {
            after_ms: millis(limit),
        }),
    };
    vec![artifact]
}

async fn take_inventory(session: &Session) -> Result<Inventory, GapReason> {
    let mut running: Vec<RunningContainer> = running::list_containers(session).await?;
    running.sort_by(|a, b| a.name().cmp(b.name()));

    let mut inventory = Inventory {
        ports: Some(list_host_ports(session, &running).await),
        ..Inventory::default()
    };
    let (mut tasks, mut inspections) = (Vec::new(), Vec::new());
    for container in &running {
        match container.service() {
            Some(service) => tasks.push(read_task(session, container, service)),
            None => inspections.push(read_plain(session, container)),
        }
    }

    inventory.tasks = join_at_most(PARALLEL_REQUESTS, tasks).await;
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
        state,
        config,
        host_config,
        restart_count,
        ..
    } = session.engine().await?.read(&path).await?;

    // Compose sets `AttachStdout` even on containers that it runs in the background.
    let is_from_compose = config
        .labels
        .is_some_and(|labels| labels.contains_key("com.docker.compose.service"));
    let mut bindings = host_config
        .port_bindings
        .iter()
        .flatten()
        .flat_map(|(_, bindings)| bindings)
        .flatten();
    let names_host_address = bindings.clone().any(|binding| !binding.host_ip.is_empty());
    // The engine chooses a new port at each start if a binding has no number or 0, and for `--publish-all`.
    let has_chosen_port = bindings.any(|binding| matches!(binding.host_port.as_str(), "" | "0"))
        || (host_config.publish_all_ports && !container.public_ports().is_empty());

    let is_young = state
        .started_at
        .is_some_and(|started| Timestamp::now().duration_since(started) < STEADY_AFTER);

    let mut anonymous_volumes = data_mounts(session, container).await;
    anonymous_volumes.retain(|mount| mount.kind == MountKind::Anonymous);

    Ok(PlainContainer {
        name: container.name().to_owned(),
        starts_with_engine: matches!(
            host_config.restart_policy.name.as_str(),
            "always" | "unless-stopped"
        ),
        is_auto_removed: host_config.auto_remove,
        is_attached: config.attach_stdout && !is_from_compose,
        has_chosen_port,
        names_host_address,
        anonymous_volumes,
        is_paused: state.paused,
        is_crashing: state.restarting || (restart_count > 0 && is_young),
        missing_sources: missing_sources(session, container).await,
        newer_file: find_newer_file(session, container).await,
        forbids_auto_fix: container.labels.as_ref().is_some_and(forbids_auto_fix),
    })
}

async fn data_mounts(session: &Session, container: &RunningContainer) -> Vec<DataMount> {
    let mut mounts = Vec::new();
    for mount in container.mounts.iter().flatten() {
        let (kind, source) = match mount.r#type.as_str() {
            "bind" if mount.is_writable => (MountKind::Bind, &mount.source),
            "volume" if is_anonymous(mount) => (MountKind::Anonymous, &mount.name),
            "volume" if mount.driver == "local" => (MountKind::Volume, &mount.name),
            // Other mounts, such as a read-only bind or a tmpfs, keep no data of the container on this node.
            _ => continue,
        };
        let is_disposable =
            kind == MountKind::Anonymous && is_known_to_be_empty(session, mount).await;
        if !is_disposable {
            mounts.push(DataMount {
                kind,
                source: source.clone(),
                target: mount.destination.clone(),
                is_shared: super::shared_storage::is_shared(session, &mount.source).await,
            });
        }
    }
    mounts.sort_by(|a, b| a.target.cmp(&b.target));
    mounts
}

async fn read_task(
    session: &Session,
    container: &RunningContainer,
    service: &str,
) -> TaskContainer {
    // The name is SERVICE.SLOT.TASK. A global service has the ID of the node in place of the slot.
    let slot = container.name().rsplit('.').nth(1);
    TaskContainer {
        id: container.id.clone(),
        service: service.to_owned(),
        image_id: container.image_id.clone(),
        image: image_state(session, container).await,
        missing_sources: missing_sources(session, container).await,
        is_global: slot.is_some_and(|slot| slot.parse::<u64>().is_err()),
        newer_file: find_newer_file(session, container).await,
        forbids_auto_fix: container.labels.as_ref().is_some_and(forbids_auto_fix),
        own_files: find_own_files(session, container).await,
        mounts: data_mounts(session, container).await,
    }
}

/// The engine lists an image's ID instead of its tag once the tag has moved or was removed.
async fn image_state(session: &Session, container: &RunningContainer) -> ImageState {
    if !is_image_id(&container.image) {
        return ImageState::Same;
    }

    let name = inspect_container(session, &container.id)
        .await
        .unwrap_or_default()
        .config
        .image;
    // An empty name means that the inspection failed. A digest or an ID always stands for the same image.
    if name.is_empty() || name.contains('@') || is_image_id(&name) {
        ImageState::Same
    } else if existing_tag(session, &name).await.is_some() {
        ImageState::Replaced
    } else {
        ImageState::Removed
    }
}

/// A running container keeps a folder that was renamed or deleted, but cannot mount it again.
async fn missing_sources(session: &Session, container: &RunningContainer) -> Vec<String> {
    let binds = container
        .mounts
        .iter()
        .flatten()
        .filter(|mount| mount.r#type == "bind");
    let mut sources: Vec<String> = binds.map(|mount| mount.source.clone()).collect();
    if sources.is_empty() || session.off_node_gap().is_some() {
        return Vec::new();
    }

    let engine = session.fact::<artifact::EngineProcess>().await.peek();
    let Some(dockerd) = engine.and_then(|engine| engine.running()) else {
        return Vec::new();
    };
    let root = format!("/proc/{}/root", dockerd.pid);
    sources.sort();
    spawn_detached(move || {
        sources.retain(|source| is_missing(source, &root));
        Ok(sources)
    })
    .await
    .unwrap_or_default()
}

/// This process may have a private /tmp or /home, so the path must be missing for dockerd too.
fn is_missing(source: &str, dockerd_root: &str) -> bool {
    [source, &format!("{dockerd_root}{source}")]
        .iter()
        .all(|path| matches!(Path::new(path).try_exists(), Ok(false)))
}

fn is_anonymous(volume: &Mount) -> bool {
    volume.name.len() == ANONYMOUS_NAME_LENGTH
        && volume.name.bytes().all(|byte| byte.is_ascii_hexdigit())
}

async fn is_known_to_be_empty(session: &Session, volume: &Mount) -> bool {
    let Some(info) = session.fact::<artifact::Info>().await.peek() else {
        return false;
    };
    let is_on_node = session.off_node_gap().is_none();
    if !is_on_node {
        return false;
    }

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
