//! The state inside the containers of tasks: network namespace, DNS answers, hosts file and resolv.conf.

mod dns;
mod inside;
mod vip_probe;

pub(super) use vip_probe::connect_all;

use super::{Artifact, ArtifactLocation, Session, spawn_detached};
use futures_util::future::join;
use futures_util::stream::{self, StreamExt};
use inside::Inside;
use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};
use swarm_facts::container::Container;
use swarm_facts::{Fact, FactGroup, GapReason, artifact};

pub(super) use dns::{ask, probe_server};
pub(super) use inside::{Process, is_own_id, knows_services};

/// The maximum number of containers that are examined.
const MAX_CONTAINERS: usize = 64;
/// How many containers are examined at once, each on a separate thread.
const PARALLEL: usize = 8;
/// The maximum number of containers that probe the VIP of their service, one for each service. They come first, so
/// that their timeouts run in parallel.
const MAX_VIP_PROBES: usize = PARALLEL;
/// How many containers ask the upstream DNS servers: all take the same way out of the node.
const ASK_UPSTREAM: usize = 4;

pub(super) async fn task_namespaces(session: &Session) -> Vec<Artifact> {
    let whole = ArtifactLocation::new(
        FactGroup::TaskNetns,
        "tasks",
        "/proc/PID/ns/net of each task's container",
    );
    if let Some(why) = session.elsewhere() {
        return vec![whole.unavailable(why)];
    }
    let until = Instant::now() + session.options.deadline * 3 / 4;
    let containers = match session.fact::<artifact::Containers>().await {
        Fact::Seen(containers) => &containers.value,
        Fact::Unseen(gap) => return vec![whole.unavailable(gap.why.clone())],
    };
    let running: Vec<_> = containers
        .iter()
        .filter(|container| container.pid != 0)
        .cloned()
        .collect();
    let running = vip_probes_first(running);
    let upstream = Arc::new(upstream_servers(session).await);
    let reason = format!(
        "{MAX_CONTAINERS} of {} task containers were examined",
        running.len()
    );
    let examine = |(at, (container, probe_vips)): (usize, (Container, bool))| {
        let skipped = match () {
            () if at >= MAX_CONTAINERS => Some(GapReason::NotAsked {
                reason: reason.clone(),
            }),
            () if Instant::now() > until => Some(GapReason::TimedOut {
                after_ms: super::millis(session.options.deadline),
            }),
            () => None,
        };
        let upstream = if at < ASK_UPSTREAM {
            Arc::clone(&upstream)
        } else {
            Arc::default()
        };
        async move {
            match skipped {
                Some(why) => Places::new(&container).unavailable(&why),
                None => examine_container(session, container, probe_vips, upstream).await,
            }
        }
    };
    let artifacts = stream::iter(running.into_iter().enumerate())
        .map(examine)
        .buffered(PARALLEL);
    artifacts
        .collect::<Vec<_>>()
        .await
        .into_iter()
        .flatten()
        .collect()
}

/// The DNS servers to which the embedded one forwards questions, where the service configures none. Those on a loopback address of
/// the node are asked from there, and not from inside the container.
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

/// The containers, each with whether it probes the VIP of its service: the first one of each service, up to the
/// maximum.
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
    let rules = super::firewall::Reader::of(session).await;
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
    let hosts = file(session, places.hosts, id.as_str(), "/etc/hosts", hosts);
    let resolv_conf = file(
        session,
        places.resolv_conf,
        id.as_str(),
        "/etc/resolv.conf",
        resolv_conf,
    );
    let (hosts, resolv_conf) = join(hosts, resolv_conf).await;
    vec![netns, hosts, resolv_conf]
}

/// A file as it was read, else from the archive API of the engine, which needs only access to the socket.
async fn file(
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
