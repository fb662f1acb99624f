//! Applications that form their own cluster: their settings and their state.
//!
//! Only containers that are known to run such a program are examined, and only NiFi gets requests.

mod configs;
mod elsewhere;
mod http;
mod inspected;
mod log;

use super::{Artifact, ArtifactLocation, Session, netns, spawn_detached};
use crate::join_at_most;
use crate::log_driver::is_removed;
use futures_util::stream::{self, StreamExt};
use inspected::Inspected;
use std::collections::BTreeMap;
use std::net::IpAddr;
use swarm_facts::app::{App, Apps, Config, Program, Resolved, version};
use swarm_facts::artifact::{self, Artifact as _};
use swarm_facts::container::{Container, HostsFile};
use swarm_facts::{FactGroup, GapReason, SignedDuration};

/// The most containers that are examined.
const MAX_CONTAINERS: usize = 32;
/// The most exited containers of which the last lines are read.
const MAX_EXITED: usize = 8;
/// How many files of one are read.
const MAX_FILES: usize = 32;
/// How long a start script may take to write the settings, on a busy host.
const START_SCRIPT_GRACE: SignedDuration = SignedDuration::from_secs(20);
/// Number of concurrent applications, each on a separate thread.
const AT_ONCE: usize = 8;

pub(super) async fn apps(session: &Session) -> Vec<Artifact> {
    let place = ArtifactLocation::of::<artifact::Apps>("the containers of tasks");
    if let Some(why) = session.elsewhere() {
        return vec![place.unavailable(why)];
    }
    let named = session.options.apps.clone();
    let exited = match inspected::exited(session).await {
        Ok(exited) => exited,
        Err(why) => return vec![place.unavailable(why)],
    };
    let crashed = stream::iter(exited.iter().take(MAX_EXITED))
        .map(|it| async move { it.exited(log::last(session, it).await) });
    let mut crashed: Vec<_> = crashed.buffered(AT_ONCE).collect().await;
    crashed.extend(elsewhere::exited(session, &crashed).await);
    let inspected = match inspected::inspected(session, &named, exited).await {
        Ok(inspected) => inspected,
        Err(why) => return vec![place.unavailable(why)],
    };
    let containers = containers(session).await;
    let known = inspected
        .into_iter()
        .take(MAX_CONTAINERS)
        .map(|(program, it)| {
            let container = containers
                .iter()
                .find(|container| container.id == it.id)
                .cloned();
            examine(session, program, it, container)
        });
    let apps: Vec<App> = join_at_most(AT_ONCE, known).await;
    let configured = configs::elsewhere(session, &apps).await;
    vec![place.collected_as_json(&Apps {
        named,
        apps,
        exited: crashed,
        configured,
    })]
}

/// The containers that run, as the checks see them.
async fn containers(session: &Session) -> Vec<Container> {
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
    let mut app = inspected.app(program);
    app.running_seconds = inspected.running_seconds(session.taken);
    let mut paths = inspected.paths(program);
    // The start script of NiFi writes the variables into the file of the image, line by line.
    if program.name == "nifi"
        && app
            .running_seconds
            .is_some_and(|it| it < START_SCRIPT_GRACE.as_secs())
    {
        let unwritten = paths.extract_if(.., |path| !inspected.is_mounted(path));
        app.unread
            .extend(unwritten.map(|path| format!("{path}: the start script may still change it")));
    }
    let (files, container) = files(session, &inspected, container, paths).await;
    for (path, mut read) in files {
        if !app.running && matches!(&read, Ok(Some(text)) if text.is_empty()) {
            read = configs::unmounted(session, &app, &path).await;
        }
        match read {
            Ok(Some(text)) => app
                .settings
                .add_file(&path, &text, &|name| program.wants(name)),
            Ok(None) => {}
            Err(why) => note_unread(&mut app, &path, why),
        }
    }
    match log::lines(session, &inspected, program).await {
        Ok(lines) => app.log = lines,
        Err(why) if !app.running || is_removed(&why) => {}
        Err(why) => app.unseen = Some(why.for_log_of(&app.service_name)),
    }
    if !app.running {
        return app;
    }
    let Some(container) = container else {
        return app;
    };
    if let Ok(netns) = container.netns.get() {
        app.addresses = netns
            .interfaces
            .iter()
            .flat_map(|interface| interface.addresses.iter().copied())
            .collect();
    }
    let config = program.config(&app.settings, version(&app.image), &app.service_name);
    let published = published(session, &app).await;
    let seen = spawn_detached(move || inside(&container, program, &config, &published)).await;
    match seen {
        Ok((names, asked)) => (app.names, app.http_probes) = (names, asked),
        Err(why) => note_unread(&mut app, "its network namespace", why),
    }
    app
}

fn note_unread(app: &mut App, part: &str, why: GapReason) {
    app.unread.push(format!("{part}: {why}"));
    // The other reasons are a container that has just stopped, and a mount that is no file of settings.
    if app.running && matches!(why, GapReason::Denied { .. }) {
        app.unseen = Some(why);
    }
}

/// A file of a container: `None` where there is none.
type Read = (String, Result<Option<String>, GapReason>);

/// The files of a container: of one that runs from its own root, of one that ended from the engine.
async fn files(
    session: &Session,
    inspected: &Inspected,
    container: Option<Container>,
    paths: Vec<String>,
) -> (Vec<Read>, Option<Container>) {
    let text = |content: Vec<u8>| String::from_utf8_lossy(&content).into_owned();
    let Some(container) = container.filter(|container| container.pid != 0) else {
        let mut files = Vec::new();
        for path in paths {
            let read = match session.engine().await {
                Ok(engine) => engine.archive(inspected.id.as_str(), &path).await,
                Err(why) => Err(why),
            };
            let read = match read {
                Err(GapReason::Refused { status: 404, .. }) => Ok(None),
                read => read.map(|content| Some(text(content))),
            };
            files.push((path, read));
        }
        return (files, None);
    };
    let kept = container.clone();
    let read = spawn_detached(move || {
        let process = netns::Process::open(&container)?;
        let read = |path: String| {
            let content = process.file(path.trim_start_matches('/'));
            (path, content.map(|content| content.map(text)))
        };
        let mut paths = paths;
        for mounted in process.mounted_settings() {
            if !paths.contains(&mounted) && paths.len() < MAX_FILES {
                paths.push(mounted);
            }
        }
        Ok(paths.into_iter().map(read).collect::<Vec<_>>())
    });
    match read.await {
        Ok(files) => (files, Some(kept)),
        Err(why) => (vec![("its files".to_owned(), Err(why))], Some(kept)),
    }
}

/// What callers from outside send in the `Host` header: this node's address and the published ports.
async fn published(session: &Session, app: &App) -> Vec<http::Published> {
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
    let port = |port: &swarm_facts::service::PublishedPort| http::Published {
        node,
        published: port.published,
        target: port.target,
    };
    service.ports.iter().map(port).collect()
}

/// Resolves the names in the settings as the container does, and sends NiFi its requests.
fn inside(
    container: &Container,
    program: &Program,
    config: &Config,
    published: &[http::Published],
) -> Result<(Vec<Resolved>, Vec<swarm_facts::app::HttpProbe>), GapReason> {
    let process = netns::Process::open(container)?;
    process.enter()?;
    let names = resolved(container, config)?;
    let asked = match program.name {
        "nifi" => http::ask(container, config, &names, published)?,
        _ => Vec::new(),
    };
    Ok((names, asked))
}

/// The names in the settings and the container's own, resolved from the hosts file and by the engine.
fn resolved(container: &Container, config: &Config) -> Result<Vec<Resolved>, GapReason> {
    let host_settings = config
        .endpoints
        .iter()
        .flat_map(|endpoint| endpoint.bind.iter().chain(&endpoint.advertise))
        .map(|it| it.host.clone());
    let own = [container.service_name.clone(), container.hostname.clone()];
    let mut names: Vec<String> = own
        .into_iter()
        .filter(|name| *name != container.service_name || netns::knows_services(container))
        .chain(host_settings)
        .filter(|name| !name.is_empty() && name != "localhost" && name.parse::<IpAddr>().is_err())
        .collect();
    names.sort();
    names.dedup();
    let mut questions = Vec::new();
    for name in &names {
        // The hosts file answers for the id, and no service is behind it.
        if !netns::is_own_id(name, container) {
            questions.push(name.clone());
            questions.extend(netns::knows_services(container).then(|| format!("tasks.{name}")));
        }
    }
    let doing = |error: std::io::Error| super::why(&error, "ask the engine's DNS server");
    let answers: BTreeMap<_, _> = netns::ask(&questions)
        .map_err(doing)?
        .into_iter()
        .map(|answer| (answer.name, answer.result))
        .collect();
    let hosts = container
        .hosts
        .get()
        .map(|hosts| hosts.value.clone())
        .unwrap_or_default();
    let one = |name: String| Resolved {
        hosts: pinned(&hosts, &name),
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
    };
    Ok(names.into_iter().map(one).collect())
}

fn pinned(hosts: &HostsFile, name: &str) -> Vec<IpAddr> {
    hosts.lines_for(name).map(|line| line.addr).collect()
}
