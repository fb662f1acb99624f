//! What a proxy has loaded. Traefik and Caddy say so; for nginx, the age of its workers tells when it read its files.

use crate::connections::inspected::Inspected;
use crate::netns::Process;
use crate::tls;
use serde_json::Value;
use std::collections::BTreeMap;
use std::fs;
use std::time::Duration;
use swarm_facts::connection::routes::{RouteTable, caddy, traefik};
use swarm_facts::connection::{Proxy, sockets};
use swarm_facts::host::Listener;
use swarm_facts::{GapReason, SignedDuration, Timestamp};
use tracing::debug;

const API_TIMEOUT: Duration = Duration::from_secs(2);
const MAX_ANSWER_BYTES: usize = 4 << 20;
const CADDY_API_PORT: u16 = 2019;
const MAX_PROCESSES: usize = 256;
/// The start of a process is known only this exactly.
const CLOCK_TOLERANCE: SignedDuration = SignedDuration::from_secs(1);

/// Notes for each route when it was declared, and whether the proxy has it.
pub(super) fn compare(
    table: &mut RouteTable,
    process: &Process,
    inspected: &Inspected,
    listeners: &[Listener],
) {
    let is_open = |port: &u16| {
        sockets(listeners)
            .any(|socket| socket.port == *port && (socket.addr.is_unspecified() || socket.addr.is_loopback()))
    };
    let mut modified = BTreeMap::new();
    for route in &mut table.routes {
        if let Some(file) = &route.file {
            route.changed =
                *modified.entry(file.path.clone()).or_insert_with(|| process.modified(&file.path));
        }
    }
    match table.proxy {
        Proxy::Traefik => {
            match traefik::api_port(&table.options).filter(is_open).map(|port| ask(port, "/api/rawdata")) {
                Some(Ok(Some(answer))) => traefik::compare(table, &answer),
                Some(Err(why)) => table.unread = Some(why),
                Some(Ok(None)) | None => {}
            }
        }
        Proxy::Caddy => {
            // Caddy logs each request to its API, so the copy that it saves comes first.
            let asked = || ask(Some(CADDY_API_PORT).filter(is_open)?, "/config/").ok()?;
            if let Some(loaded) = saved_by_caddy(process, inspected).or_else(asked) {
                caddy::compare(table, &loaded);
            }
        }
        Proxy::Nginx => {
            table.loaded_at = newest_worker(process.pid());
            for route in &mut table.routes {
                let times =
                    route.changed.zip(table.loaded_at).filter(|(changed, _)| *changed <= Timestamp::now());
                route.is_loaded =
                    times.map(|(changed, loaded)| changed.duration_since(loaded) < CLOCK_TOLERANCE);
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
        let mut response = client.get(format!("http://127.0.0.1:{port}{path}")).send().await?;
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
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let answer = runtime.map_err(Box::from).and_then(|runtime| runtime.block_on(exchange));
    answer.map_err(|error| GapReason::Undecidable {
        what: format!("the proxy did not list its routes: {error}"),
    })
}

fn saved_by_caddy(process: &Process, inspected: &Inspected) -> Option<Value> {
    let home = inspected.config.variable("HOME").unwrap_or_else(|| "/root".to_owned());
    let folder = inspected.config.variable("XDG_CONFIG_HOME").unwrap_or_else(|| format!("{home}/.config"));
    let path = format!("{folder}/caddy/autosave.json");
    // A volume may hold the copy of an earlier container.
    if process.modified(&path)? < inspected.state.started_at? {
        return None;
    }
    serde_json::from_slice(&process.file(path.trim_start_matches('/')).ok()??).ok()
}

/// When the youngest worker of nginx below this process started. Each reload replaces the workers.
fn newest_worker(first: u32) -> Option<Timestamp> {
    /// Linux reports the start of a process in hundredths of a second since the boot.
    const TICKS_PER_SECOND: f64 = 100.0;
    const START_AFTER_NAME: usize = 19;
    let (mut waiting, mut newest) = (vec![first], None);
    for _ in 0..MAX_PROCESSES {
        let Some(pid) = waiting.pop() else { break };
        let read = |name: &str| fs::read_to_string(format!("/proc/{pid}/{name}")).unwrap_or_default();
        waiting.extend(
            read(&format!("task/{pid}/children"))
                .split_whitespace()
                .filter_map(|pid| pid.parse::<u32>().ok()),
        );
        if read("cmdline").starts_with("nginx: worker") {
            let stat = read("stat");
            let start =
                stat.rsplit(')').next().and_then(|rest| rest.split_whitespace().nth(START_AFTER_NAME));
            newest = newest.max(start.and_then(|ticks| ticks.parse::<u64>().ok()));
        }
    }
    let uptime: f64 = fs::read_to_string("/proc/uptime").ok()?.split(' ').next()?.parse().ok()?;
    let age = Duration::try_from_secs_f64(uptime - newest? as f64 / TICKS_PER_SECOND).ok()?;
    Timestamp::now().checked_sub(age).ok()
}
