//! What the running containers connect to, and whether they get there.
//!
//! A host is probed if it is a service or container on a shared network, if the container is seen to fail at it, or if the user
//! asks. Each probe is half-open: no server sees a connection.

mod directory;
mod inside;

use super::{Artifact, Place, Session, apart};
use directory::Directory;
use facts::connection::{Client, Dependency, Origin, add_failures, of_settings, repeated_errors};
use facts::container::Attachment;
use facts::swarm::LocalState;
use facts::{ContainerId, Need, Why, artifact};
use futures_util::stream::{self, StreamExt};
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// The most containers that are examined: one for each service, and each plain one.
const MAX_CLIENTS: usize = 64;
/// How many are examined at once, each on a separate thread.
const PARALLEL: usize = 16;
/// How much of the output of a container is read: the last lines of the last seconds.
const OUTPUT: (u32, i64) = (60, 600);
/// The last seconds in which an error has to be repeated.
const REPEATED_WITHIN: i64 = 60;

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Listed {
    id: ContainerId,
    #[serde(default)]
    names: Option<Vec<String>>,
    #[serde(default)]
    labels: Option<BTreeMap<String, String>>,
}

/// A container as the engine inspects it.
#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct Inspected {
    args: Option<Vec<String>>,
    state: State,
    config: Config,
    host_config: HostConfig,
    mounts: Option<Vec<Mount>>,
    network_settings: NetworkSettings,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct State {
    pid: u32,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct Config {
    image: String,
    env: Option<Vec<String>>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct HostConfig {
    log_config: LogConfig,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct LogConfig {
    r#type: String,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct Mount {
    r#type: String,
    source: String,
    destination: String,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct NetworkSettings {
    networks: Option<BTreeMap<String, Endpoint>>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Endpoint {
    #[serde(rename = "NetworkID")]
    network: String,
    #[serde(rename = "IPAddress")]
    addr: String,
}

pub(super) async fn clients(session: &Session) -> Vec<Artifact> {
    let place = Place::of::<artifact::Clients>("what the containers connect to");
    vec![match examine_all(session).await {
        Ok(clients) => place.kept_as_json(&clients),
        Err(why) => place.missed(why),
    }]
}

async fn examine_all(session: &Session) -> Result<Vec<Client>, Why> {
    if let Some(why) = session.elsewhere() {
        return Err(why);
    }
    let until = Instant::now() + session.options.deadline / 2;
    if session.fact::<artifact::Info>().await.get().map_err(|gap| gap.why)?.swarm.state != LocalState::Active
    {
        return Err(Why::NotApplicable { reason: "this node is not an active member of a swarm".into() });
    }
    let listed: Vec<Listed> = session.engine().await?.read("/containers/json").await?;
    let mut clients: Vec<Client> = listed.into_iter().map(Client::from).collect();
    let is_asked = |client: &Client| asked(session, client).next().is_some();
    clients.sort_by_key(|client| (!is_asked(client), client.service.is_empty(), client.name.clone()));
    let mut labels = BTreeSet::new();
    clients.retain(|client| labels.insert(client.label().to_owned()));
    if clients.is_empty() {
        return Ok(clients);
    }
    let directory = Arc::new(Directory::of(session).await);
    let one = async |(at, client): (usize, Client)| {
        let unseen = match () {
            () if at >= MAX_CLIENTS => {
                Why::NotAsked { reason: format!("a run examines {MAX_CLIENTS} services and containers") }
            }
            () if Instant::now() > until => {
                Why::TimedOut { after_ms: super::millis(session.options.deadline / 2) }
            }
            () => match examine(session, client.clone(), Arc::clone(&directory)).await {
                Ok(client) => return client,
                Err(why) => why,
            },
        };
        Client { unseen: Some(unseen), ..client }
    };
    Ok(stream::iter(clients.into_iter().enumerate()).map(one).buffered(PARALLEL).collect().await)
}

impl From<Listed> for Client {
    fn from(listed: Listed) -> Self {
        let name = listed.names.into_iter().flatten().next().unwrap_or_default();
        let service = listed.labels.and_then(|mut labels| labels.remove("com.docker.swarm.service.name"));
        let name = name.trim_start_matches('/').to_owned();
        Self { container: listed.id, name, service: service.unwrap_or_default(), ..Self::default() }
    }
}

fn asked<'a>(session: &'a Session, client: &'a Client) -> impl Iterator<Item = Dependency> + 'a {
    let of_it =
        session.options.connections.iter().filter(|it| [&client.name, &client.service].contains(&&it.client));
    of_it.map(|it| Dependency::new(&it.host, it.port, Origin::Asked))
}

async fn examine(session: &Session, mut client: Client, directory: Arc<Directory>) -> Result<Client, Why> {
    let inspected = inspected(session, &client).await.map_err(stopped)?;
    let attachment = |(name, endpoint): (&String, &Endpoint)| Attachment {
        network: endpoint.network.as_str().into(),
        name: name.clone(),
        addr: endpoint.addr.parse().ok(),
        aliases: Vec::new(),
    };
    client.attachments = inspected.network_settings.networks.iter().flatten().map(attachment).collect();
    let env = inspected.config.env.iter().flatten().filter_map(|variable| variable.split_once('='));
    client.dependencies = asked(session, &client).collect();
    client.dependencies.extend(of_settings(env, inspected.args.iter().flatten()));
    client.dependencies.extend(directory.routes_of(&inspected.config.image, &client));
    // A request to a driver that cannot read would leave an error in the engine's log.
    let output = match inspected.host_config.log_config.r#type.as_str() {
        "json-file" | "local" | "journald" => {
            let (engine, since) = (session.engine().await?, session.taken.as_second() - OUTPUT.1);
            engine
                .recent_log(client.container.as_str(), OUTPUT.0, since, Duration::from_secs(1))
                .await
                .unwrap_or_default()
        }
        _ => String::new(),
    };
    let taken = session.taken;
    apart(move || {
        let lines = || output.lines().filter_map(|line| line.split_once(' '));
        let is_new =
            |at: &str| at.parse().is_ok_and(|at| taken.duration_since(at).as_secs() <= REPEATED_WITHIN);
        if !client.service.is_empty() {
            client.repeated = repeated_errors(lines().filter(|(at, _)| is_new(at)).map(|(_, line)| line));
        }
        let process = super::netns::Process::of(inspected.state.pid, &client.container).map_err(stopped)?;
        client
            .dependencies
            .extend(inside::upstreams(&process, inspected.mounts.as_deref().unwrap_or_default()));
        let attachments = client.attachments.clone();
        let hosts = facts::parse::hosts_file(&inside::text(&process, "etc/hosts"));
        add_failures(&mut client.dependencies, lines().rev().map(|(_, line)| line), |host| {
            inside::addresses(host, &hosts, &directory, &attachments)
        });
        inside::probe(&process, &mut client, &hosts, &directory)
            .map_err(|why| if process.has_ended() { ended() } else { why })?;
        Ok(client)
    })
    .await
}

/// What the run knows of a task's container already, else the engine's answer. That of a plain container is not stored.
async fn inspected(session: &Session, client: &Client) -> Result<Inspected, Why> {
    use artifact::Artifact as _;
    let path = artifact::member(artifact::Containers::PATH, client.container.as_str());
    let known = session.artifacts(Need::Containers).await.iter().find(|it| it.entry.artifact == path);
    match known.and_then(|it| serde_json::from_slice(it.content.as_deref()?).ok()) {
        Some(inspected) => Ok(inspected),
        None => session.engine().await?.read(&format!("/containers/{}/json", client.container)).await,
    }
}

/// A container that is gone leaves no question open.
fn stopped(why: Why) -> Why {
    match why {
        Why::Refused { status: 404, .. } | Why::Unreachable { .. } => ended(),
        why => why,
    }
}

fn ended() -> Why {
    Why::NotApplicable { reason: "the container stopped while it was examined".into() }
}
