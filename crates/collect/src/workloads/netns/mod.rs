//! The state inside the containers of tasks: network namespace, DNS answers, hosts file and resolv.conf.

mod dns;
mod inside;
mod process;
mod vip_probe;

pub(crate) use vip_probe::connect_all;

use crate::kernel::firewall;
use crate::{Artifact, ArtifactLocation, Session, millis, spawn_detached};
use futures_util::future::join;
use futures_util::stream::{self, StreamExt};
use inside::Inside;
use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Instant;
use swarm_facts::container::Container;
use swarm_facts::{Fact, FactGroup, GapReason, artifact};

pub(crate) use dns::{probe_server, resolve_names};
pub(crate) use inside::{is_own_id, knows_services};
pub(crate) use process::Process;

/// The maximum number of containers that are examined.
const MAX_CONTAINERS: usize = 64;
/// How many containers are examined at once, each on a separate thread.
const PARALLEL: usize = 8;
/// The maximum number of containers that probe the VIP of their service, one for each service. They come first, so
/// that their timeouts run in parallel.
const MAX_VIP_PROBES: usize = PARALLEL;
/// Only a few containers probe the upstream DNS servers, because all leave the node by the same path.
const MAX_UPSTREAM_PROBES: usize = 4;

pub(crate) async fn collect_task_namespaces(session: &Session) -> Vec<Artifact> {
    let all_tasks = ArtifactLocation::new(
        FactGroup::TaskNetns,
        "tasks",
        "/proc/PID/ns/net of each task's container",
    );
    if let Some(why) = session.off_node_gap() {
        return vec![all_tasks.unavailable(why)];
    }

    // No container is begun in the last quarter of the time, which is left for those under way.
    let deadline = Instant::now() + session.options.deadline * 3 / 4;
    let containers = match session.fact::<artifact::Containers>().await {
        Fact::Seen(containers) => &containers.value,
        Fact::Unseen(gap) => return vec![all_tasks.unavailable(gap.why.clone())],
    };
    let running: Vec<_> = containers
        .iter()
        .filter(|container| container.pid != 0)
        .cloned()
        .collect();
    let running = vip_probes_first(running);
    let upstream = Arc::new(upstream_servers(session).await);
    let over_limit_reason = format!(
        "{MAX_CONTAINERS} of {} task containers were examined",
        running.len()
    );

    let examinations = stream::iter(running.into_iter().enumerate()).map(
        async |(index, (container, probe_vips))| {
            if index >= MAX_CONTAINERS {
                let reason = over_limit_reason.clone();
                return Places::new(&container).unavailable(&GapReason::NotAsked { reason });
            }
            if Instant::now() > deadline {
                let after_ms = millis(session.options.deadline);
                return Places::new(&container).unavailable(&GapReason::TimedOut { after_ms });
            }
            let upstream = if index < MAX_UPSTREAM_PROBES {
                Arc::clone(&upstream)
            } else {
                Arc::default()
            };
            examine_container(session, container, probe_vips, upstream).await
        },
    );
    examinations.buffered(PARALLEL).concat().await
}

/// Lists the DNS servers to which the embedded server forwards queries, unless a service configures its own.
///
/// The list is empty if one is on a loopback address, because the engine asks that one from the node and not from the container.
pub(crate) async fn upstream_servers(session: &Session) -> Vec<IpAddr> {
    let daemon_json = session.fact::<artifact::DaemonJson>().await;
    let configured = daemon_json
        .get()
        .ok()
        .and_then(|file| file.value.as_ref()?.key("dns")?.as_array().cloned());
    let configured = configured
        .iter()
        .flatten()
        .filter_map(|server| server.as_str()?.parse().ok());
    let mut servers: Vec<IpAddr> = configured.collect();
    if servers.is_empty()
        && let Ok(file) = session.fact::<artifact::ResolvConf>().await.get()
    {
        servers = file
            .servers
            .iter()
            .filter_map(|server| server.parse().ok())
            .collect();
    }

    if servers.iter().any(IpAddr::is_loopback) {
        Vec::new()
    } else {
        servers
    }
}

/// Chooses one container of each service to probe its VIP, and moves those to the front. The flag marks them.
fn vip_probes_first(containers: Vec<Container>) -> Vec<(Container, bool)> {
    let mut services = BTreeSet::new();
    let mut ordered: Vec<_> = containers
        .into_iter()
        .map(|container| {
            let probe_vips =
                services.len() < MAX_VIP_PROBES && services.insert(container.service.clone());
            (container, probe_vips)
        })
        .collect();
    ordered.sort_by_key(|(_, probe_vips)| !probe_vips);
    ordered
}

/// The three artifacts of one container.
struct Places {
    netns: ArtifactLocation,
    hosts: ArtifactLocation,
    resolv_conf: ArtifactLocation,
}

impl Places {
    fn new(container: &Container) -> Self {
        let short: String = container.id.as_str().chars().take(12).collect();
        let place = |file: &str, origin: &str| {
            let origin = format!("{origin} in container {short}");
            ArtifactLocation::new(
                FactGroup::TaskNetns,
                artifact::in_task(&container.id, file),
                origin,
            )
        };
        Self {
            netns: place("netns.json", "the network namespace"),
            hosts: place("hosts", "/etc/hosts"),
            resolv_conf: place("resolv.conf", "/etc/resolv.conf"),
        }
    }

    fn unavailable(self, why: &GapReason) -> Vec<Artifact> {
        [self.netns, self.hosts, self.resolv_conf]
            .map(|place| place.unavailable(why.clone()))
            .into()
    }
}

async fn examine_container(
    session: &Session,
    container: Container,
    probe_vips: bool,
    upstream: Arc<Vec<IpAddr>>,
) -> Vec<Artifact> {
    let places = Places::new(&container);
    let id = container.id.clone();
    let rules = firewall::Reader::of(session).await;
    let inside =
        match spawn_detached(move || Ok(inside::examine(&container, probe_vips, &upstream, rules)))
            .await
        {
            Ok(inside) => inside,
            Err(why) => return places.unavailable(&why),
        };

    let Inside {
        netns,
        hosts,
        resolv_conf,
    } = inside;
    let netns = match netns {
        Ok(netns) => places.netns.collected_as_json(&netns),
        Err(why) => places.netns.unavailable(why),
    };
    let hosts = collect_file(session, places.hosts, id.as_str(), "/etc/hosts", hosts);
    let resolv_conf = collect_file(
        session,
        places.resolv_conf,
        id.as_str(),
        "/etc/resolv.conf",
        resolv_conf,
    );
    let (hosts, resolv_conf) = join(hosts, resolv_conf).await;
    vec![netns, hosts, resolv_conf]
}

/// Stores a file. If reading it was denied, this falls back to the engine's archive API, which needs only access to the socket.
async fn collect_file(
    session: &Session,
    place: ArtifactLocation,
    id: &str,
    path: &str,
    read: Result<Option<Vec<u8>>, GapReason>,
) -> Artifact {
    let read = match read {
        Err(GapReason::Denied { .. }) => match session.engine().await {
            Ok(engine) => engine.archive(id, path).await.map(Some),
            Err(why) => Err(why),
        },
        read => read,
    };
    match read {
        Ok(Some(content)) => place.collected(content),
        Ok(None) | Err(GapReason::Refused { status: 404, .. }) => place.absent(),
        Err(why) => place.unavailable(why),
    }
}
