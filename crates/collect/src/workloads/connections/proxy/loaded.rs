//! Finds out which routes a proxy has loaded. Traefik and Caddy report them. For nginx, the age of its workers shows when it read its files.

use super::Processes;
use crate::network::tls;
use crate::workloads::connections::directory::Directory;
use crate::workloads::connections::inspected::Inspected;
use crate::workloads::netns::Process;
use serde_json::Value;
use std::collections::BTreeMap;
use std::error::Error;
use std::time::Duration;
use swarm_facts::connection::routes::{RouteTable, caddy, traefik, traefik_obstacles};
use swarm_facts::connection::{Proxy, sockets};
use swarm_facts::host::Listener;
use swarm_facts::service::base_name;
use swarm_facts::{GapReason, SignedDuration, Timestamp};
use tracing::debug;

const API_TIMEOUT: Duration = Duration::from_secs(2);
const MAX_ANSWER_BYTES: usize = 4 << 20;
const CADDY_API_PORT: u16 = 2019;
/// The precision of a process's start time.
const CLOCK_TOLERANCE: SignedDuration = SignedDuration::from_secs(1);

/// Caches the modification times of a container's files, because many routes share a file.
struct ModificationTimes<'p> {
    process: &'p Process,
    by_path: BTreeMap<String, Option<Timestamp>>,
}

impl ModificationTimes<'_> {
    fn get(&mut self, path: &str) -> Option<Timestamp> {
        *self
            .by_path
            .entry(path.to_owned())
            .or_insert_with(|| self.process.modified(path))
    }
}

/// Notes for each route when it was declared, and whether the proxy has it.
pub(super) fn note_loaded_routes(
    table: &mut RouteTable,
    process: &Process,
    processes: &Processes,
    inspected: &Inspected,
    listeners: &[Listener],
    directory: &Directory,
) {
    let mut modified = ModificationTimes {
        process,
        by_path: BTreeMap::new(),
    };
    for route in &mut table.routes {
        if let Some(file) = &route.file {
            route.changed = modified.get(&file.path);
        }
    }

    match table.proxy {
        Proxy::Traefik => compare_traefik(table, inspected, listeners, directory),
        Proxy::Caddy => {
            if let Some(loaded) = read_caddy_config(process, inspected, listeners) {
                caddy::compare(table, &loaded);
            }
        }
        Proxy::Nginx => compare_nginx(table, processes, &mut modified),
        Proxy::Haproxy | Proxy::Prometheus => {}
    }

    // This proxy cannot have loaded a route before it started, so no route counts as older than the container.
    for route in &mut table.routes {
        route.changed = route.changed.max(inspected.state.started_at);
    }
}

fn is_open_on_loopback(port: u16, listeners: &[Listener]) -> bool {
    sockets(listeners).any(|socket| {
        socket.port == port && (socket.addr.is_unspecified() || socket.addr.is_loopback())
    })
}

fn compare_traefik(
    table: &mut RouteTable,
    inspected: &Inspected,
    listeners: &[Listener],
    directory: &Directory,
) {
    let api_port =
        traefik::api_port(&table.options).filter(|port| is_open_on_loopback(*port, listeners));
    match api_port.map(|port| query_api(port, "/api/rawdata")) {
        Some(Ok(Some(answer))) => {
            let networks = inspected.attachments();
            traefik::compare(table, &answer, |workload| {
                directory.reached_at(workload, &networks)
            });
        }
        Some(Err(why)) => table.unread = Some(why),
        // The API refuses or is not open, so it stays unknown which routes are loaded.
        Some(Ok(None)) | None => {}
    }
    traefik_obstacles::note_wildcards(table, || traefik_version(api_port, inspected));
}

fn read_caddy_config(
    process: &Process,
    inspected: &Inspected,
    listeners: &[Listener],
) -> Option<Value> {
    // Caddy logs each request to its API, so prefer the copy that it saves.
    if let Some(saved) = read_caddy_autosave(process, inspected) {
        return Some(saved);
    }
    if !is_open_on_loopback(CADDY_API_PORT, listeners) {
        return None;
    }
    query_api(CADDY_API_PORT, "/config/").ok()?
}

fn compare_nginx(
    table: &mut RouteTable,
    processes: &Processes,
    modified: &mut ModificationTimes<'_>,
) {
    table.loaded_at = processes.newest_nginx_worker();
    for route in &mut table.routes {
        // One file that changed after the reload makes the whole route stale, so the route should point to that file.
        let newer = route
            .other_files
            .iter()
            .find(|file| is_loaded(modified.get(&file.path), table.loaded_at) == Some(false));
        if let Some(file) = newer {
            route.changed = modified.get(&file.path);
            route.file = Some(file.clone());
        }
        route.is_loaded = is_loaded(route.changed, table.loaded_at);
    }
}

/// Whether a file last changed before nginx read its files. `None` if a time is unknown, or if the file is dated in the future.
fn is_loaded(changed: Option<Timestamp>, loaded_at: Option<Timestamp>) -> Option<bool> {
    let changed = changed.filter(|changed| *changed <= Timestamp::now())?;
    Some(changed.duration_since(loaded_at?) < CLOCK_TOLERANCE)
}

/// Gets a document from the loopback address of this thread's namespace. `None` if the API refuses.
fn query_api(port: u16, path: &str) -> Result<Option<Value>, GapReason> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build();
    let answer = match runtime {
        Ok(runtime) => runtime.block_on(fetch_json(port, path)),
        Err(error) => Err(error.into()),
    };
    answer.map_err(|error| GapReason::Undecidable {
        what: format!("the proxy did not list its routes: {error}"),
    })
}

async fn fetch_json(port: u16, path: &str) -> Result<Option<Value>, Box<dyn Error>> {
    let client = tls::probe_client(tls::accepting_config()?)
        .timeout(API_TIMEOUT)
        .build()?;

    let mut response = client
        .get(format!("http://127.0.0.1:{port}{path}"))
        .send()
        .await?;
    debug!("probe the API of a proxy at {path}: {}", response.status());
    if !response.status().is_success() {
        return Ok(None);
    }

    let mut body = Vec::new();
    while let Some(chunk) = response.chunk().await? {
        body.extend(chunk);
        if body.len() > MAX_ANSWER_BYTES {
            return Err("its answer is larger than the 4 MiB that swarm-doctor reads".into());
        }
    }
    Ok(Some(serde_json::from_slice(&body)?))
}

fn read_caddy_autosave(process: &Process, inspected: &Inspected) -> Option<Value> {
    let home = inspected
        .config
        .variable("HOME")
        .unwrap_or_else(|| "/root".to_owned());
    let folder = inspected
        .config
        .variable("XDG_CONFIG_HOME")
        .unwrap_or_else(|| format!("{home}/.config"));
    let path = format!("{folder}/caddy/autosave.json");

    // A volume may hold the copy of an earlier container.
    if process.modified(&path)? < inspected.state.started_at? {
        return None;
    }
    serde_json::from_slice(&process.file(path.trim_start_matches('/')).ok()??).ok()
}

fn traefik_version(api_port: Option<u16>, inspected: &Inspected) -> Option<(u32, u32)> {
    api_port
        .and_then(traefik_version_from_api)
        .or_else(|| traefik_version_in_labels(inspected))
        .or_else(|| traefik_version_in_tag(&inspected.config.image))
}

fn traefik_version_from_api(port: u16) -> Option<(u32, u32)> {
    let answer = query_api(port, "/api/version").ok()??;
    traefik_obstacles::version_in(answer["Version"].as_str()?)
}

fn traefik_version_in_labels(inspected: &Inspected) -> Option<(u32, u32)> {
    let labels = inspected.config.labels.as_ref()?;
    // An image that is built on the official one may put its own version in the label.
    if labels.get("org.opencontainers.image.title")? != "Traefik" {
        return None;
    }
    traefik_obstacles::version_in(labels.get("org.opencontainers.image.version")?)
}

/// Reads the version from a name such as `traefik:v3.1@sha256:…`. The tag of any other image is not Traefik's version.
pub(super) fn traefik_version_in_tag(image: &str) -> Option<(u32, u32)> {
    let (_, tag) = image.split('@').next()?.rsplit_once(':')?;
    if base_name(image) == "traefik" {
        traefik_obstacles::version_in(tag)
    } else {
        None
    }
}
