//! Applications that form their own cluster: their settings and their state.
//!
//! Only containers that are known to run such a program are examined, and only NiFi gets requests.

mod configs;
mod http;
mod inspected;
mod log;
mod remote_crashes;

use crate::engine::log_driver::is_removed;
use crate::workloads::netns;
use crate::{Artifact, ArtifactLocation, Session, io_gap, join_at_most, spawn_detached};
use futures_util::stream::{self, StreamExt};
use inspected::Inspected;
use std::collections::BTreeMap;
use std::net::IpAddr;
use swarm_facts::app::{App, Apps, Config, HttpProbe, Program, Resolved, version};
use swarm_facts::artifact::{self, Artifact as _};
use swarm_facts::container::{Container, HostsFile};
use swarm_facts::{FactGroup, GapReason, SignedDuration};

/// The most containers that are examined.
const MAX_CONTAINERS: usize = 32;
/// The most exited containers of which the last lines are read.
const MAX_EXITED: usize = 8;
/// How many files of one container are read.
const MAX_FILES: usize = 32;
/// How long a start script may take to write the settings, on a busy host.
const START_SCRIPT_GRACE: SignedDuration = SignedDuration::from_secs(20);
/// Number of concurrent applications, each on a separate thread.
const AT_ONCE: usize = 8;

pub(crate) async fn collect_apps(session: &Session) -> Vec<Artifact> {
    let place = ArtifactLocation::of::<artifact::Apps>("the containers of tasks");
    if let Some(why) = session.no_workloads_gap() {
        return vec![place.unavailable(why)];
    }

    match examine_apps(session).await {
        Ok(apps) => vec![place.collected_as_json(&apps)],
        Err(why) => vec![place.unavailable(why)],
    }
}

async fn examine_apps(session: &Session) -> Result<Apps, GapReason> {
    let exited = inspected::inspect_recent_exits(session).await?;
    let mut crashed: Vec<_> = stream::iter(exited.iter().take(MAX_EXITED))
        .map(|container| async move {
            container.to_exited(log::read_last_lines(session, container).await)
        })
        .buffered(AT_ONCE)
        .collect()
        .await;
    crashed.extend(remote_crashes::read_remote_crashes(session, &crashed).await);

    let named = session.options.apps.clone();
    if session.is_api_only() {
        return Ok(Apps {
            named,
            apps: Vec::new(),
            exited: crashed,
            configured: BTreeMap::new(),
        });
    }

    let known = inspected::find_known_programs(session, &named, exited).await?;
    let containers = running_containers(session).await;
    let mut examinations = Vec::new();
    for (program, inspected) in known.into_iter().take(MAX_CONTAINERS) {
        let container = containers
            .iter()
            .find(|container| container.id == inspected.id);
        examinations.push(examine(session, program, inspected, container.cloned()));
    }
    let apps: Vec<App> = join_at_most(AT_ONCE, examinations).await;

    let configured = configs::read_remote_settings(session, &apps).await;
    Ok(Apps {
        named,
        apps,
        exited: crashed,
        configured,
    })
}

async fn running_containers(session: &Session) -> Vec<Container> {
    let bundle = session
        .partial(&[FactGroup::Containers, FactGroup::TaskNetns])
        .await;
    artifact::Containers::read(&bundle)
        .get()
        .map(|containers| containers.value.clone())
        .unwrap_or_default()
}

async fn examine(
    session: &Session,
    program: &'static Program,
    inspected: Inspected,
    container: Option<Container>,
) -> App {
    let mut app = inspected.to_app(program);
    app.running_seconds = inspected.running_seconds(session.taken);
    // A container without a process has the pid 0, and cannot be entered.
    let container = container.filter(|container| container.pid != 0);

    add_file_settings(session, &mut app, program, &inspected, container.clone()).await;

    match log::read_cluster_lines(session, &inspected, program).await {
        Ok(lines) => app.log = lines,
        // Only the missing log of a container that still runs is a gap.
        Err(why) if !app.running || is_removed(&why) => {}
        Err(why) => app.unseen = Some(why.for_log_of(&app.service_name)),
    }

    if app.running
        && let Some(container) = container
    {
        add_network_state(session, &mut app, program, container).await;
    }
    app
}

async fn add_file_settings(
    session: &Session,
    app: &mut App,
    program: &Program,
    inspected: &Inspected,
    container: Option<Container>,
) {
    let mut paths = inspected.config_paths(program);

    // NiFi's start script writes its variables into the image's file one by one, so the file may be incomplete.
    // A mounted file is still read, because the script cannot replace it.
    let is_starting = app
        .running_seconds
        .is_some_and(|seconds| seconds < START_SCRIPT_GRACE.as_secs());
    if program.name == "nifi" && is_starting {
        let unwritten = paths.extract_if(.., |path| !inspected.is_mounted(path));
        app.unread
            .extend(unwritten.map(|path| format!("{path}: the start script may still change it")));
    }

    let files = match container {
        Some(container) => read_files_of_running(session, inspected, container, paths).await,
        None => read_files_from_engine(session, inspected, paths).await,
    };
    for (path, mut read) in files {
        // A config is unmounted when its container exits, which leaves an empty file.
        if !app.running && matches!(&read, Ok(Some(text)) if text.is_empty()) {
            read = configs::read_unmounted_config(session, app, &path).await;
        }
        match read {
            Ok(Some(text)) => app
                .settings
                .add_file(&path, &text, &|name| program.wants(name)),
            Ok(None) => {}
            Err(why) => note_unread(app, &path, why),
        }
    }
}

async fn add_network_state(
    session: &Session,
    app: &mut App,
    program: &'static Program,
    container: Container,
) {
    if let Ok(netns) = container.netns.get() {
        app.addresses = netns
            .interfaces
            .iter()
            .flat_map(|interface| interface.addresses.iter().copied())
            .collect();
    }

    let config = program.config(&app.settings, version(&app.image), &app.service_name);
    let published = published_ports(session, app).await;
    let seen =
        spawn_detached(move || probe_from_inside(&container, program, &config, &published)).await;
    match seen {
        Ok((names, probes)) => {
            app.names = names;
            app.http_probes = probes;
        }
        Err(why) => note_unread(app, "its network namespace", why),
    }
}

fn note_unread(app: &mut App, part: &str, why: GapReason) {
    app.unread.push(format!("{part}: {why}"));
    // Only a denied read is a gap. Other failures mean that the container has just stopped, or that a mount is not a settings file.
    if app.running && matches!(why, GapReason::Denied { .. }) {
        app.unseen = Some(why);
    }
}

/// A path in a container and its text, which is `None` if the file does not exist.
type FileRead = (String, Result<Option<String>, GapReason>);

/// A program that crashes may end between the list of containers and this read. The engine then still has its files.
async fn read_files_of_running(
    session: &Session,
    inspected: &Inspected,
    container: Container,
    paths: Vec<String>,
) -> Vec<FileRead> {
    let wanted = paths.clone();
    let read = spawn_detached(move || {
        let files = read_files_from_root(&container, wanted)?;
        // A process that has ended meanwhile seems to have no files.
        netns::Process::open(&container).map(|_| files)
    });
    match read.await {
        Ok(files) => files,
        Err(GapReason::Unreachable { .. }) => {
            read_files_from_engine(session, inspected, paths).await
        }
        Err(why) => vec![("its files".to_owned(), Err(why))],
    }
}

/// An exited container has no process, so only the engine can read its files.
async fn read_files_from_engine(
    session: &Session,
    inspected: &Inspected,
    paths: Vec<String>,
) -> Vec<FileRead> {
    let mut files = Vec::new();
    for path in paths {
        let read = match session.engine().await {
            Ok(engine) => engine.archive(inspected.id.as_str(), &path).await,
            Err(why) => Err(why),
        };
        let read = match read {
            Err(GapReason::Refused { status: 404, .. }) => Ok(None),
            read => read.map(|content| Some(decode_lossily(content))),
        };
        files.push((path, read));
    }
    files
}

/// Reads `paths`, and any other mounted settings files, from the root directory of a running container.
fn read_files_from_root(
    container: &Container,
    mut paths: Vec<String>,
) -> Result<Vec<FileRead>, GapReason> {
    let process = netns::Process::open(container)?;
    for mounted in process.mounted_settings() {
        if !paths.contains(&mounted) && paths.len() < MAX_FILES {
            paths.push(mounted);
        }
    }

    let mut files = Vec::new();
    for path in paths {
        let read = process.file(path.trim_start_matches('/'));
        files.push((path, read.map(|content| content.map(decode_lossily))));
    }
    Ok(files)
}

fn decode_lossily(content: Vec<u8>) -> String {
    String::from_utf8_lossy(&content).into_owned()
}

/// External clients send this node's address and one of these ports in the `Host` header.
async fn published_ports(session: &Session, app: &App) -> Vec<http::Published> {
    let (info, services) = tokio::join!(
        session.fact::<artifact::Info>(),
        session.fact::<artifact::Services>()
    );
    let node = info.get().ok().and_then(|info| info.swarm.node_addr);
    let service = services
        .get()
        .ok()
        .and_then(|services| services.iter().find(|service| service.id == app.service));
    let Some((node, service)) = node.zip(service) else {
        return Vec::new();
    };

    service
        .ports
        .iter()
        .map(|port| http::Published {
            node,
            published: port.published,
            target: port.target,
        })
        .collect()
}

/// Resolves the names in the settings as the container does, and sends NiFi its requests.
fn probe_from_inside(
    container: &Container,
    program: &Program,
    config: &Config,
    published: &[http::Published],
) -> Result<(Vec<Resolved>, Vec<HttpProbe>), GapReason> {
    let process = netns::Process::open(container)?;
    process.enter()?;

    let names = resolve_names(container, config)?;
    let probes = match program.name {
        "nifi" => http::probe_nifi(container, config, &names, published)?,
        _ => Vec::new(),
    };
    Ok((names, probes))
}

/// Lists the container's own names, and the host names in its settings.
fn names_to_resolve(container: &Container, config: &Config) -> Vec<String> {
    let mut names = vec![container.service_name.clone(), container.hostname.clone()];
    // The engine would forward the query to other DNS servers, and log an error if that times out.
    if !netns::knows_services(container) {
        names.retain(|name| *name != container.service_name);
    }
    for endpoint in &config.endpoints {
        let settings = endpoint.bind.iter().chain(&endpoint.advertise);
        names.extend(settings.map(|setting| setting.host.clone()));
    }

    let is_address = |name: &str| name.parse::<IpAddr>().is_ok();
    names.retain(|name| !name.is_empty() && name != "localhost" && !is_address(name));
    names.sort();
    names.dedup();
    names
}

/// Looks each name up in the container's hosts file and in the engine's DNS server.
fn resolve_names(container: &Container, config: &Config) -> Result<Vec<Resolved>, GapReason> {
    let names = names_to_resolve(container, config);
    let mut questions = Vec::new();
    for name in &names {
        // The hosts file resolves the container's ID, and no service has that name.
        if !netns::is_own_id(name, container) {
            questions.push(name.clone());
            if netns::knows_services(container) {
                questions.push(format!("tasks.{name}"));
            }
        }
    }

    let answers: BTreeMap<_, _> = netns::resolve_names(&questions)
        .map_err(|error| io_gap(&error, "ask the engine's DNS server"))?
        .into_iter()
        .map(|answer| (answer.name, answer.result))
        .collect();
    let hosts = container
        .hosts
        .get()
        .map(|hosts| hosts.value.clone())
        .unwrap_or_default();

    let resolved = names.into_iter().map(|name| Resolved {
        hosts: pinned_addresses(&hosts, &name),
        dns: answers
            .get(&name)
            .cloned()
            .unwrap_or_else(|| Err("not asked".into())),
        tasks: answers
            .get(&format!("tasks.{name}"))
            .cloned()
            .and_then(Result::ok)
            .unwrap_or_default(),
        name,
    });
    Ok(resolved.collect())
}

fn pinned_addresses(hosts: &HostsFile, name: &str) -> Vec<IpAddr> {
    hosts.lines_for(name).map(|line| line.addr).collect()
}
