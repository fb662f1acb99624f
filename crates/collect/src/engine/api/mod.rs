//! Answers of the Docker Engine API, saved unchanged.

pub(super) mod dial;
mod engine;
mod events;
pub(crate) mod running;
mod stored;
mod transport;
mod volumes;

#[cfg(test)]
mod tests;

use crate::{Artifact, ArtifactLocation, Session, join_at_most};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use std::collections::{BTreeMap, BTreeSet};
use std::future::Future;
use std::time::Duration;
use swarm_facts::bundle::ArtifactStatus;
use swarm_facts::engine::Ping;
use swarm_facts::network::Network;
use swarm_facts::service::{Service, Task};
use swarm_facts::{Fact, FactGroup, GapReason, artifact};

pub use engine::Engine;
pub(crate) use events::collect_events;
pub use stored::StoredObjects;
pub(crate) use volumes::collect_volumes;

/// Maximum number of inspected networks.
const MAX_NETWORKS: usize = 64;
/// Maximum number of inspected containers.
const MAX_CONTAINERS: usize = 200;
/// Number of concurrent inspections.
const AT_ONCE: usize = 16;

/// Status and headers of the answer to `GET /_ping`.
pub(crate) async fn collect_ping(session: &Session) -> Vec<Artifact> {
    let place = ArtifactLocation::of::<artifact::Ping>("GET /_ping");
    let answer = session.engine().await.and_then(Engine::ping);
    vec![match answer {
        Ok(answer) => {
            let api_version = answer.header("Api-Version");
            let swarm = answer.header("Swarm");
            place.collected_as_json(&Ping { api_version, swarm })
        }
        Err(why) => place.unavailable(why),
    }]
}

/// `docker info`.
pub(crate) async fn collect_info(session: &Session) -> Vec<Artifact> {
    vec![get::<artifact::Info>(session, "/info").await]
}

/// The versions of the engine and of its API.
///
/// For `GET /version` the engine starts runc and docker-init, which takes a quarter of a run, so the ping's headers are preferred.
/// They lack only the oldest supported API version, which matters only to services that use the API.
pub(crate) async fn collect_version(session: &Session) -> Vec<Artifact> {
    if let Ok(engine) = session.engine().await
        && let Some(version) = version_from_ping(engine)
        && !may_refuse_a_service(session).await
    {
        return vec![
            ArtifactLocation::of::<artifact::Version>("GET /_ping").collected_as_json(&version),
        ];
    }
    vec![get::<artifact::Version>(session, "/version").await]
}

/// Builds an answer like that to `GET /version` from headers such as `Server: Docker/29.2.1 (linux)`.
fn version_from_ping(engine: &Engine) -> Option<serde_json::Value> {
    let ping = engine.ping().ok()?;
    let server = ping.header("Server")?;
    let version = server.strip_prefix("Docker/")?.split(' ').next()?;
    Some(serde_json::json!({ "Version": version, "ApiVersion": ping.header("Api-Version")? }))
}

/// Whether a service may use an API version that the engine refuses. Engines before 25 (API 1.44) accept all.
async fn may_refuse_a_service(session: &Session) -> bool {
    if !session
        .engine()
        .await
        .is_ok_and(|engine| engine.supports((1, 44)))
    {
        return false;
    }

    // Most of the deadline has to remain for `GET /version`, which may follow.
    let services = tokio::time::timeout(
        session.options.deadline / 4,
        session.fact::<artifact::Services>(),
    );
    match services.await {
        Ok(Fact::Seen(services)) => services.iter().any(Service::mounts_engine_socket),
        // If the list failed or is late, it may hold such a service. A gap that is no failure, as on a worker, does not count.
        Ok(Fact::Unseen(gap)) => gap.why.is_inconclusive(),
        Err(_timed_out) => true,
    }
}

/// `GET /swarm`: the specification of the swarm.
pub(crate) async fn collect_swarm(session: &Session) -> Vec<Artifact> {
    vec![get_from_manager::<artifact::Swarm>(session, "/swarm", "managers know its settings").await]
}

/// `docker node ls`.
pub(crate) async fn collect_nodes(session: &Session) -> Vec<Artifact> {
    vec![get_from_manager::<artifact::Nodes>(session, "/nodes", "managers list nodes").await]
}

/// The services, with the number of their tasks if the engine reports it.
pub(crate) async fn collect_services(session: &Session) -> Vec<Artifact> {
    let can_count_tasks = session
        .engine()
        .await
        .is_ok_and(|engine| engine.supports((1, 41)));
    let list =
        |path| get_from_manager::<artifact::Services>(session, path, "managers list services");
    if !can_count_tasks {
        return vec![list("/services").await];
    }

    let listed = list("/services?status=true").await;
    // A leader older than 20.10 cannot count tasks for a newer manager, so ask again without the counts.
    let has_old_leader = matches!(
        &listed.entry.status,
        ArtifactStatus::Failed { why: GapReason::Refused { what, .. } } if what.contains("ListServiceStatuses")
    );
    vec![if has_old_leader {
        list("/services").await
    } else {
        listed
    }]
}

/// All tasks, including those that ended. The answer may take a further millisecond for each replica.
pub(crate) async fn collect_tasks(session: &Session) -> Vec<Artifact> {
    // A manager that has listed a large swarm does not hang, and needs time for its tasks.
    let extra_time = async {
        let services = session.fact::<artifact::Services>().await.items().iter();
        let replicas: u64 = services
            .map(|service| service.replicas.unwrap_or(1).min(1 << 20))
            .sum();
        let left =
            (session.options.deadline * 5 / 6).saturating_sub(session.options.request_deadline);
        left.min(Duration::from_millis(replicas))
    };
    let answer = async {
        ensure_manager(session, "managers list tasks").await?;
        session
            .engine()
            .await?
            .long_json("/tasks", extra_time)
            .await
    };

    let place = ArtifactLocation::of::<artifact::Tasks>("GET /tasks");
    vec![match answer.await {
        Ok(body) => place.collected(body),
        Err(why) => place.unavailable(why),
    }]
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct ListedNetwork {
    id: String,
    #[serde(default)]
    driver: String,
    #[serde(default)]
    name: String,
    ingress: Option<bool>,
}

impl ListedNetwork {
    fn is_ingress(&self) -> bool {
        swarm_facts::parse::is_ingress(self.ingress, &self.name, &self.driver)
    }

    /// Besides overlays, macvlan and ipvlan networks need it for their address range on this node. A manager's list lacks that
    /// range, and in engine 29 so does the entry of the config-only network that defines it.
    fn needs_inspection(&self) -> bool {
        matches!(self.driver.as_str(), "overlay" | "macvlan" | "ipvlan")
    }
}

/// All networks, and details of the ingress network and of the swarm networks to which a local container is attached.
pub(crate) async fn collect_networks(session: &Session) -> Vec<Artifact> {
    let (list, attached) = tokio::join!(
        get::<artifact::Networks>(session, "/networks"),
        attached_network_ids(session)
    );

    let mut listed: Vec<ListedNetwork> = parse_content(&list).unwrap_or_default();
    listed.retain(|network| {
        let is_attached = attached.as_ref().is_ok_and(|ids| ids.contains(&network.id));
        network.needs_inspection() && (network.is_ingress() || is_attached)
    });
    // The engine's order is arbitrary. Put the ingress network first, so that the limit never cuts it off.
    listed.sort_by_cached_key(|network| (!network.is_ingress(), network.id.clone()));

    let ids = listed.into_iter().map(|network| network.id);
    let rest =
        ArtifactLocation::member::<artifact::Networks>("rest", "GET /networks/ID?verbose=true");
    let mut artifacts = vec![list];
    artifacts.extend(
        inspect_each(ids, MAX_NETWORKS, rest.clone(), |id| {
            inspect_network(session, id)
        })
        .await,
    );

    // Without the containers it is unknown which networks to inspect, which is a gap. If the list of networks failed as well,
    // its artifact already has the reason.
    if let (Err(why), ArtifactStatus::Collected) = (attached, &artifacts[0].entry.status) {
        artifacts.push(rest.unavailable(why));
    }
    artifacts
}

/// What the engine says about a network now. Returns `None` if it is gone, or the answer would come too late.
pub(crate) async fn inspect_network_again(session: &Session, network: &Network) -> Option<Network> {
    let path = format!("/networks/{}?verbose=true", network.id);
    let answer = session.engine().await.ok()?.json(&path);
    let answer = tokio::time::timeout(session.options.deadline / 4, answer)
        .await
        .ok()?
        .ok()?;
    swarm_facts::parse::inspected_network(&answer)
}

async fn inspect_network(session: &Session, id: String) -> Artifact {
    let path = format!("/networks/{id}?verbose=true");
    let place = ArtifactLocation::member::<artifact::Networks>(&id, format!("GET {path}"));
    fetch_artifact(session, place, &path).await
}

/// The containers of tasks, with details of each.
pub(crate) async fn collect_containers(session: &Session) -> Vec<Artifact> {
    #[derive(Deserialize)]
    #[serde(rename_all = "PascalCase")]
    struct ListedContainer {
        id: String,
    }

    let place = ArtifactLocation::of::<artifact::Containers>("GET /containers/json");
    let list = match running::list_task_containers(session).await {
        Ok(body) => place.collected(body),
        Err(why) => place.unavailable(why),
    };
    let mut listed: Vec<ListedContainer> = parse_content(&list).unwrap_or_default();
    listed.sort_by(|a, b| a.id.cmp(&b.id));

    let ids = listed.into_iter().map(|container| container.id);
    let rest = ArtifactLocation::member::<artifact::Containers>("rest", "GET /containers/ID/json");
    let mut artifacts = vec![list];
    artifacts.extend(
        inspect_each(ids, MAX_CONTAINERS, rest, |id| {
            inspect_container(session, id)
        })
        .await,
    );
    artifacts
}

async fn inspect_container(session: &Session, id: String) -> Artifact {
    let place =
        ArtifactLocation::member::<artifact::Containers>(&id, format!("GET /containers/{id}/json"));
    match session.inspect(&id).await {
        Ok(body) => place.collected(body),
        Err(why) => place.unavailable(why),
    }
}

/// Whether a task ran on this node and its container was removed. A request for its output would leave an error in the engine's log.
pub(crate) async fn is_container_gone(session: &Session, task: &Task) -> bool {
    let info = session.fact::<artifact::Info>().await;
    let is_here = info
        .get()
        .is_ok_and(|info| task.node.as_ref() == Some(&info.swarm.node_id));
    if !is_here {
        return false;
    }
    let Some(container) = task.container.as_ref() else {
        return false;
    };

    matches!(
        session.inspect(container.as_str()).await,
        Err(GapReason::Refused { status: 404, .. })
    )
}

/// The ids of the networks to which local running containers are attached.
async fn attached_network_ids(session: &Session) -> Result<BTreeSet<String>, GapReason> {
    #[derive(Deserialize)]
    #[serde(rename_all = "PascalCase")]
    struct Running {
        network_settings: Option<Settings>,
    }
    #[derive(Deserialize)]
    #[serde(rename_all = "PascalCase")]
    struct Settings {
        networks: Option<BTreeMap<String, Option<Attachment>>>,
    }
    #[derive(Deserialize)]
    struct Attachment {
        #[serde(rename = "NetworkID", default)]
        network: String,
    }

    let running: Vec<Running> = running::list_containers(session).await?;
    let networks = running
        .into_iter()
        .filter_map(|container| container.network_settings?.networks)
        .flatten();
    Ok(networks
        .filter_map(|(_, attachment)| Some(attachment?.network))
        .collect())
}

/// Inspects up to `most` objects; the rest becomes one gap.
async fn inspect_each<F: Future<Output = Artifact>>(
    ids: impl Iterator<Item = String>,
    most: usize,
    rest: ArtifactLocation,
    inspect: impl Fn(String) -> F,
) -> Vec<Artifact> {
    // An id becomes part of a path in the bundle and must not traverse directories.
    let ids: Vec<_> = ids
        .filter(|id| !id.is_empty() && id.bytes().all(|b| b.is_ascii_alphanumeric()))
        .collect();

    let left = ids.len().saturating_sub(most);
    let mut artifacts: Vec<_> =
        join_at_most(AT_ONCE, ids.into_iter().take(most).map(inspect)).await;
    if left > 0 {
        let reason = format!(
            "{left} of {} are left out; this run inspects no more than {most}",
            left + most
        );
        artifacts.push(rest.unavailable(GapReason::NotAsked { reason }));
    }
    artifacts
}

/// Sends a request that only a manager can answer.
///
/// `managers_do`, such as "managers list nodes", completes the reason "this node is a worker; only ...".
async fn get_from_manager<A: artifact::Artifact>(
    session: &Session,
    path: &str,
    managers_do: &str,
) -> Artifact {
    match ensure_manager(session, managers_do).await {
        Ok(()) => get::<A>(session, path).await,
        Err(why) => ArtifactLocation::of::<A>(format!("GET {path}")).unavailable(why),
    }
}

/// Fails unless the engine is a working manager.
async fn ensure_manager(session: &Session, managers_do: &str) -> Result<(), GapReason> {
    #[derive(Deserialize)]
    #[serde(rename_all = "PascalCase")]
    struct Info {
        #[serde(default)]
        swarm: Swarm,
    }
    #[derive(Default, Deserialize)]
    #[serde(rename_all = "PascalCase", default)]
    struct Swarm {
        local_node_state: String,
        control_available: bool,
        error: Option<String>,
    }

    let artifacts = session.artifacts(FactGroup::Info).await;
    if let Some(ArtifactStatus::Failed { why }) =
        artifacts.first().map(|artifact| &artifact.entry.status)
    {
        return Err(why.clone());
    }
    let info: Option<Info> = artifacts.first().and_then(parse_content);
    let Some(Info { swarm }) = info else {
        return Err(GapReason::Malformed {
            line: 0,
            what: "GET /info: it does not tell of a swarm".into(),
        });
    };
    let is_manager = swarm.control_available;
    if is_manager {
        return Ok(());
    }

    let not_applicable = |reason: String| GapReason::NotApplicable { reason };
    let unreachable = |what: String| GapReason::Unreachable { what };
    Err(match swarm.local_node_state.as_str() {
        "" | "inactive" => not_applicable("this node is in no swarm".into()),
        "active" => not_applicable(format!("this node is a worker; only {managers_do}")),
        "locked" => unreachable("the swarm component is locked".into()),
        "pending" => unreachable("this node is still joining the swarm".into()),
        "error" => unreachable(format!(
            "the swarm component has stopped: {}",
            swarm.error.unwrap_or_default()
        )),
        state => unreachable(format!("the swarm component is in the state {state}")),
    })
}

async fn get<A: artifact::Artifact>(session: &Session, path: &str) -> Artifact {
    fetch_artifact(
        session,
        ArtifactLocation::of::<A>(format!("GET {path}")),
        path,
    )
    .await
}

async fn fetch_artifact(session: &Session, place: ArtifactLocation, path: &str) -> Artifact {
    let answer = match session.engine().await {
        Ok(engine) => engine.json(path).await,
        Err(why) => Err(why),
    };
    match answer {
        // The secrets of services are learned from the difference between the answer and its redacted form.
        Ok(body) if place.need == FactGroup::Services => {
            let redacted = place.collected(body.clone());
            session
                .secrets
                .learn_services(&body, redacted.content.as_deref().unwrap_or_default());
            redacted
        }
        Ok(body) => place.collected(body),
        Err(why) => place.unavailable(why),
    }
}

/// Encodes the `filters` parameter of a list request.
pub fn filters(filters: &[(&str, &[&str])]) -> String {
    let filters: BTreeMap<_, _> = filters.iter().copied().collect();
    let filters = serde_json::json!(filters).to_string();
    serde_urlencoded::to_string([("filters", filters)]).unwrap_or_default()
}

/// The parsed content of an artifact; `None` if it is absent or malformed.
fn parse_content<T: DeserializeOwned>(artifact: &Artifact) -> Option<T> {
    serde_json::from_slice(artifact.content.as_deref()?).ok()
}
