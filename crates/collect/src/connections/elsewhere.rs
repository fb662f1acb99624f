//! Services without a running container on this node. A manager gets their output and their configs through the swarm.

use super::directory::Directory;
use super::files::{self, MAX_BYTES};
use super::inside::{connect_to, is_inner_backend};
use super::inspected::{Mount, inspected};
use super::loopback_ports;
use super::output::{LAST_LINES, failures, note_requests};
use super::proxy::{Configuration, note_rejections};
use crate::engine_api::is_container_gone;
use crate::log_driver::{ensure_readable, is_removed};
use crate::netns::Process;
use crate::swarm_config::config;
use crate::{Session, join_all, spawn_detached};
use std::cmp::Reverse;
use std::collections::{BTreeSet, HashMap};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use swarm_facts::connection::{
    self, Client, Line, Proxy, ServerSetting, add_failures, announced, errors, loopback_line,
    of_files,
};
use swarm_facts::container::{Connect, HostsFile};
use swarm_facts::link::Outcome;
use swarm_facts::service::{Service, Task};
use swarm_facts::swarm::NodeState;
use swarm_facts::{NodeId, SignedDuration, TaskState, Timestamp, artifact};

/// The most services that are read; those whose task is the newest come first.
const MAX_SERVICES: usize = 32;

/// The most configs of a service that are read.
pub(super) const MAX_CONFIGS: usize = 8;

/// A program may report that it gives up after it has named the reason.
const MAX_LAST_ERRORS: usize = 3;

/// If a node takes longer, the output of its task is unknown.
const LOG_TIMEOUT: Duration = Duration::from_millis(1500);

/// The time after which a running task stands for its service, and not the one that failed before it.
const MIN_STABLE_UPTIME: SignedDuration = SignedDuration::from_mins(1);

/// One task of each service that `here` does not name; none on a worker. After a request that may have failed, also further
/// replicas, because any of them may have got it.
pub(super) async fn clients(
    session: &Session,
    directory: &Directory,
    here: &BTreeSet<String>,
    may_have_failed: bool,
) -> Vec<Client> {
    let others = directory.services().iter().filter(|service| !service.job);
    let others: HashMap<_, _> = others.map(|service| (&service.id, service)).collect();
    if others.is_empty() {
        return Vec::new();
    }
    let (tasks, nodes, info) = tokio::join!(
        session.fact::<artifact::Tasks>(),
        session.fact::<artifact::Nodes>(),
        session.fact::<artifact::Info>()
    );
    let (Ok(tasks), Ok(nodes), Ok(info)) = (tasks.get(), nodes.get(), info.get()) else {
        return Vec::new();
    };
    let ready: BTreeSet<&NodeId> = nodes
        .iter()
        .filter(|node| node.state == NodeState::Ready)
        .map(|node| &node.id)
        .collect();
    let mut chosen: Vec<&Task> = tasks
        .iter()
        .filter(|task| task.node.as_ref().is_some_and(|node| ready.contains(node)))
        .collect();
    chosen.retain(|task| others.contains_key(&task.service) && rank(task, session.taken).is_some());
    chosen.sort_by_cached_key(|task| {
        (
            &task.service,
            Reverse((rank(task, session.taken), task.since)),
        )
    });
    let (mut first, mut further) = (Vec::new(), Vec::new());
    for same in chosen.chunk_by(|one, next| one.service == next.service) {
        let mut replicas = same.iter().copied();
        // In a crash loop, the container that runs here has not written its error yet.
        if !here.contains(&others[&same[0].service].name) || same[0].state == TaskState::Failed {
            first.extend(replicas.next());
        }
        if may_have_failed {
            let runs_elsewhere = |task: &&Task| {
                task.state == TaskState::Running && task.node.as_ref() != Some(&info.swarm.node_id)
            };
            further.extend(
                replicas
                    .filter(runs_elsewhere)
                    .take(super::MAX_REPLICAS - 1),
            );
        }
    }
    first.sort_by_cached_key(|task| {
        Reverse((
            others
                .get(&task.service)
                .is_some_and(|service| session.is_in_focus(&service.name)),
            others
                .get(&task.service)
                .is_some_and(|service| !service.ports.is_empty()),
            task.since,
        ))
    });
    let read = first
        .into_iter()
        .chain(further)
        .take(MAX_SERVICES)
        .filter_map(|task| {
            let is_here = task.node.as_ref() == Some(&info.swarm.node_id);
            Some(client(
                session,
                directory,
                tasks,
                others.get(&task.service)?,
                task,
                is_here,
            ))
        });
    join_all(read).await.into_iter().flatten().collect()
}

/// Tries the backends of the proxies on other nodes, each from a container of this node that shares its networks.
pub(super) async fn probe_routes(
    session: &Session,
    others: &mut [Client],
    here: &[Client],
    directory: &Arc<Directory>,
) {
    let probe = async |proxy: &mut Client| {
        let table = proxy.routing.clone()?;
        let networks = &directory.service(&proxy.service)?.networks;
        let shared = |client: &Client| {
            let mut attachments = client.attachments.clone();
            attachments
                .retain(|attachment| networks.iter().any(|id| id == attachment.network.as_str()));
            attachments
        };
        let neighbour = here
            .iter()
            .filter(|client| client.unseen.is_none())
            .max_by_key(|client| shared(client).len())?;
        let (id, attachments) = (neighbour.container.clone(), shared(neighbour));
        let pid = inspected(session, &id).await.ok()?.state.pid;
        let (mut dependencies, directory) = (proxy.dependencies.clone(), Arc::clone(directory));
        let probed = spawn_detached(move || {
            let backends = dependencies.iter_mut().filter(|backend| {
                table.leading_to(backend).next().is_some()
                    && !directory.tasks(&backend.host, &attachments).is_empty()
            });
            connect_to(
                backends.collect(),
                &Process::new(pid, &id)?,
                &HostsFile::default(),
                &directory,
                &attachments,
            )?;
            Ok(dependencies)
        });
        proxy.dependencies = probed.await.ok()?;
        // A refusal comes from the server. Any other failure may be the neighbour's own.
        for dependency in &mut proxy.dependencies {
            let is_answered = |connect: &Connect| {
                matches!(connect.outcome, Outcome::Open | Outcome::Refused { .. })
            };
            dependency.probe.take_if(|probe| {
                probe.resolved.is_err() || !probe.connects.iter().all(is_answered)
            });
        }
        Some(())
    };
    join_all(others.iter_mut().map(probe)).await;
}

/// Looks for the setting that an error of the client names, in the configs of its servers.
pub(super) async fn note_server_setting(
    session: &Session,
    client: &mut Client,
    directory: &Directory,
) {
    let Some(own) = client
        .present_errors()
        .next()
        .and_then(|_| directory.service(&client.service))
    else {
        return;
    };
    let is_used = |server: &&Service| {
        client.dependencies.iter().any(|known| {
            own.networks
                .iter()
                .any(|network| server.goes_by(&known.host, network))
        })
    };
    let files = directory
        .services()
        .iter()
        .filter(is_used)
        .flat_map(|server| server.configs.iter().map(move |file| (server, file)));
    for (server, file) in Vec::from_iter(files.take(MAX_CONFIGS)) {
        let text = config(session, file).await;
        if let Some(at) = connection::named_setting(client.present_errors(), text.as_slice()) {
            client.server_setting = Some(ServerSetting {
                service: server.name.clone(),
                at,
            });
            return;
        }
    }
}

/// How well the output of a task shows the state of its service; `None` where it does not.
fn rank(task: &Task, now: Timestamp) -> Option<u8> {
    let age = now.duration_since(task.since?).as_secs();
    match task.state {
        TaskState::Running if task.desired == TaskState::Running => {
            Some(if age > MIN_STABLE_UPTIME.as_secs() {
                2
            } else {
                0
            })
        }
        TaskState::Failed if age <= MIN_STABLE_UPTIME.as_secs() && task.container.is_some() => {
            Some(1)
        }
        _ => None,
    }
}

async fn client(
    session: &Session,
    directory: &Directory,
    tasks: &[Task],
    service: &Service,
    task: &Task,
    is_here: bool,
) -> Option<Client> {
    if is_container_gone(session, task).await {
        return None;
    }
    let read = async {
        ensure_readable(service)?;
        session
            .engine()
            .await?
            .timed_task_log(task.id.as_str(), LAST_LINES, session.patience(LOG_TIMEOUT))
            .await
    };
    let (output, unread_output) = match read.await {
        Ok(output) => (output, None),
        // The task list shows a failure without its output.
        Err(why) if is_removed(&why) || task.state != TaskState::Running => return None,
        Err(why) => (String::new(), Some(why)),
    };
    let output = session.mask_output_of(task, &output).await?;
    let mut client = Client {
        container: task.container.clone()?,
        name: format!("task {}", task.id),
        service: service.name.clone(),
        elsewhere: Some(task.id.clone()),
        dependencies: service.named_servers(),
        announced: announced(Line::all(&output)),
        unread_output,
        started: task.since,
        ..Client::default()
    };
    let (repeated, logged) = errors(Line::all(&output), session.taken);
    let mut last_errors = Vec::new();
    if task.state == TaskState::Running {
        (client.repeated, client.errors) = (repeated, logged);
        note_requests(&mut client, &output, session);
        client.long_messages = connection::long_messages(client.present_errors(), &output);
    } else {
        last_errors.extend(
            logged
                .into_iter()
                .chain(repeated)
                .rev()
                .take(MAX_LAST_ERRORS),
        );
    }
    let local = loopback_ports(&client.announced);
    let fails = failures(&output, session.taken).next().is_some()
        || client.present_errors().chain(&last_errors).next().is_some();
    let is_wanted = |path: &str| {
        fails
            || !local.is_empty()
            || Proxy::of_path(path).is_some()
            || Proxy::in_image(&service.image).is_some()
    };
    let configs = service
        .configs
        .iter()
        .filter(|config| is_wanted(&config.path))
        .take(MAX_CONFIGS);
    let mut texts: Vec<_> = join_all(configs.map(|it| config(session, it)))
        .await
        .into_iter()
        .flatten()
        .collect();
    let binds = service
        .mounts
        .iter()
        .filter(|mount| is_here && mount.kind == "bind" && is_wanted(&mount.target));
    let binds: Vec<_> = binds
        .map(|it| Mount {
            r#type: it.kind.clone(),
            source: it.source.clone(),
            destination: it.target.clone(),
            ..Mount::default()
        })
        .collect();
    let paths: Vec<_> = binds
        .iter()
        .map(|it| (it.source.clone(), it.destination.clone()))
        .collect();
    if !paths.is_empty() {
        let mounts = binds.clone();
        let read = move || {
            Ok((
                Vec::from_iter(paths.into_iter().filter_map(bound)),
                files::last_edited(&mounts),
            ))
        };
        let (mounted, edited) = spawn_detached(read).await.ok()?;
        texts.extend(mounted);
        client.edited_file = edited;
    }
    client.quoted_setting =
        connection::quoted_setting(client.present_errors().chain(&last_errors), &texts).or_else(
            || {
                last_errors
                    .first()
                    .and_then(|_| connection::echoed_setting(&output, &texts))
            },
        );
    let mut proxy = Configuration::of_service(service, &texts, &directory.labelled_services());
    proxy.add_upstreams(&mut client.dependencies);
    if proxy.files.is_empty() {
        client.dependencies.extend(of_files(&texts));
    }
    client.traefik = proxy.static_file.take();
    if let (Some(mut table), TaskState::Running) = (proxy.table.take(), &task.state) {
        note_rejections(&mut table, &output, session.taken);
        client.routing = Some(table);
    }
    connection::access::note_log_filter(&mut client.requests, |path| proxy.text(path));
    client.loopback = if local.is_empty() {
        None
    } else {
        loopback_line(&texts, &local)
    };
    files::add_sources(&mut client, &binds, |path| Some(path.into()));
    add_failures(
        &mut client.dependencies,
        failures(&output, session.taken),
        |host| {
            let called = directory
                .services()
                .iter()
                .filter(|service| service.is_called(host.trim_start_matches("tasks.")));
            let of_tasks = |service: &Service| {
                let own = tasks
                    .iter()
                    .filter(|task| task.service == service.id)
                    .flat_map(|task| task.addresses.iter().copied());
                own.chain(service.vips.iter().map(|(_, vip)| *vip))
                    .collect::<Vec<_>>()
            };
            called.flat_map(of_tasks).collect()
        },
    );
    proxy.remove_unused(&mut client.dependencies);
    // What only looks like a host may be a secret.
    client.dependencies.retain(|dependency| {
        dependency.failure.is_some()
            || dependency.is_polled()
            || dependency.is_inner_database()
            || directory.knows(&dependency.host, &[])
            || is_inner_backend(dependency, client.routing.as_ref())
    });
    Some(client)
}

/// The path and the text of a file of this node that a container had mounted.
fn bound((source, target): (String, String)) -> Option<(String, String)> {
    let is_small =
        |metadata: &std::fs::Metadata| metadata.is_file() && metadata.len() <= MAX_BYTES as u64;
    Path::new(&source).metadata().ok().filter(is_small)?;
    Some((target, std::fs::read_to_string(source).ok()?))
}
