//! What a proxy has loaded. Traefik and Caddy say so; for nginx, the age of its workers tells when it read its files.

use super::processes::Processes;
use crate::connections::directory::Directory;
use crate::connections::inspected::Inspected;
use crate::netns::Process;
use crate::tls;
use serde_json::Value;
use std::collections::BTreeMap;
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
/// The start of a process is known only this exactly.
const CLOCK_TOLERANCE: SignedDuration = SignedDuration::from_secs(1);

/// Notes for each route when it was declared, and whether the proxy has it.
pub(super) fn compare(
    table: &mut RouteTable,
    process: &Process,
    processes: &Processes,
    inspected: &Inspected,
    listeners: &[Listener],
    directory: &Directory,
) {
    let is_open = |port: &u16| {
        sockets(listeners).any(|socket| {
            socket.port == *port && (socket.addr.is_unspecified() || socket.addr.is_loopback())
        })
    };
    let mut modified = BTreeMap::new();
    let mut changed = |path: &String| {
        *modified
            .entry(path.clone())
            .or_insert_with(|| process.modified(path))
    };
    for route in &mut table.routes {
        if let Some(file) = &route.file {
            route.changed = changed(&file.path);
        }
    }
    match table.proxy {
        Proxy::Traefik => {
            let api_port = traefik::api_port(&table.options).filter(is_open);
            match api_port.map(|port| ask(port, "/api/rawdata")) {
                Some(Ok(Some(answer))) => {
                    let networks = inspected.attachments();
                    traefik::compare(table, &answer, |workload| {
                        directory.reached_at(workload, &networks)
                    });
                }
                Some(Err(why)) => table.unread = Some(why),
                Some(Ok(None)) | None => {}
            }
            traefik_obstacles::note_wildcards(table, || traefik_version(api_port, inspected));
        }
        Proxy::Caddy => {
            // Caddy logs each request to its API, so the copy that it saves comes first.
            let asked = || ask(Some(CADDY_API_PORT).filter(is_open)?, "/config/").ok()?;
            if let Some(loaded) = saved_by_caddy(process, inspected).or_else(asked) {
                caddy::compare(table, &loaded);
            }
        }
        Proxy::Nginx => {
            table.loaded_at = processes.newest_nginx_worker();
            let is_loaded = |changed: Option<Timestamp>| {
                let times = changed
                    .zip(table.loaded_at)
                    .filter(|(changed, _)| *changed <= Timestamp::now());
                times.map(|(changed, loaded)| changed.duration_since(loaded) < CLOCK_TOLERANCE)
            };
            for route in &mut table.routes {
                // A route is not loaded if any of its files is not, and that file is the one to name.
                let newer = route
                    .other_files
                    .iter()
                    .find(|file| is_loaded(changed(&file.path)) == Some(false));
                if let Some(file) = newer {
                    route.changed = changed(&file.path);
                    route.file = Some(file.clone());
                }
                route.is_loaded = is_loaded(route.changed);
            }
        }
        Proxy::Haproxy | Proxy::Prometheus => {}
    }
    for route in &mut table.routes {
        route.changed = route.changed.max(inspected.state.started_at);
    }
}

/// Gets a document from the loopback address of this thread's namespace. `None` if the API refuses.
fn ask(port: u16, path: &str) -> Result<Option<Value>, GapReason> {
    let exchange = async {
        let client = reqwest::Client::builder()
            .tls_backend_preconfigured(tls::accepting()?)
            .no_proxy()
            .redirect(reqwest::redirect::Policy::none())
            .user_agent(concat!("swarm-doctor/", env!("CARGO_PKG_VERSION")))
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
        Ok::<_, Box<dyn std::error::Error>>(Some(serde_json::from_slice(&body)?))
    };
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build();
    let answer = runtime
        .map_err(Box::from)
        .and_then(|runtime| runtime.block_on(exchange));
    answer.map_err(|error| GapReason::Undecidable {
        what: format!("the proxy did not list its routes: {error}"),
    })
}

fn saved_by_caddy(process: &Process, inspected: &Inspected) -> Option<Value> {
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

/// The version of a Traefik by its API, by the labels of its official image, or by its tag.
fn traefik_version(api_port: Option<u16>, inspected: &Inspected) -> Option<(u32, u32)> {
    let of_api = || {
        traefik_obstacles::version_in(ask(api_port?, "/api/version").ok()??["Version"].as_str()?)
    };
    let label = |name: &str| {
        inspected
            .config
            .labels
            .as_ref()?
            .get(&format!("org.opencontainers.image.{name}"))
    };
    // An image that is built on the official one may have its own version there.
    let of_label = || {
        if label("title")? == "Traefik" {
            traefik_obstacles::version_in(label("version")?)
        } else {
            None
        }
    };
    of_api()
        .or_else(of_label)
        .or_else(|| traefik_version_in_tag(&inspected.config.image))
}

pub(super) fn traefik_version_in_tag(image: &str) -> Option<(u32, u32)> {
    let (_, tag) = image.split('@').next()?.rsplit_once(':')?;
    if base_name(image) == "traefik" {
        traefik_obstacles::version_in(tag)
    } else {
        None
    }
}
