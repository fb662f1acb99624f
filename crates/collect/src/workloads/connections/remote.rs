//! Services without a running container on this node, or all of them if only the API is asked.
//! A manager gets their output and their configs through the swarm.

use super::directory::Directory;
use super::files::{self, MAX_BYTES};
use super::inside::{connect_to, is_inner_backend};
use super::inspected::{Mount, inspect_container};
use super::loopback_ports;
use super::output::{LAST_LINES, is_from_startup, note_requests, recent_failures};
use super::proxy::Files;
use super::proxy::{Configuration, note_rejections};
use crate::engine::api::is_container_gone;
use crate::engine::log_driver::{ensure_readable, is_removed};
use crate::engine::swarm_config::read_config;
use crate::workloads::netns::Process;
use crate::{Session, join_all, spawn_detached};
use std::cmp::Reverse;
use std::collections::{BTreeSet, HashMap};
use std::net::IpAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use swarm_facts::connection::{
    self, Client, Dependency, Line, Probe, Proxy, ServerSetting, add_failures,
    dependencies_in_files, find_announced_listeners, group_errors_since, loopback_line,
};
use swarm_facts::container::{Attachment, HostsFile};
use swarm_facts::service::{Service, Task};
use swarm_facts::swarm::{Node, NodeState};
use swarm_facts::{GapReason, NodeId, SignedDuration, TaskState, Timestamp, artifact};

/// The most services that are read, unless more have just been deployed or were asked about. The newest tasks come first.
const MAX_SERVICES: usize = 32;
/// A younger task may be a part of a release that is being judged.
const MAX_RELEASE_AGE: SignedDuration = SignedDuration::from_mins(15);

/// The most configs of a service that are read.
const MAX_CONFIGS: usize = 8;

/// How many of a failed task's last errors are used. The very last may only say that the program gives up, and not why.
const MAX_LAST_ERRORS: usize = 3;

/// If a node takes longer, the output of its task is unknown. A longer `--timeout` raises this.
const LOG_TIMEOUT: Duration = Duration::from_millis(1500);

/// A task that has run for this long says more about its service than the task that failed before it.
const MIN_STABLE_UPTIME: SignedDuration = SignedDuration::from_mins(1);

/// How well a task's output shows the state of its service, from worst to best.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Relevance {
    JustStarted,
    JustFailed,
    Stable,
}

/// Reads one task of each service that is not among `local_names`. A worker cannot list tasks, so it finds none.
///
/// This reads further replicas too, because one may fail beside the others.
pub(super) async fn read_clients(
    session: &Session,
    directory: &Directory,
    local_names: &BTreeSet<String>,
) -> Vec<Client> {
    let services: HashMap<_, _> = directory
        .services()
        .iter()
        .filter(|service| !service.job)
        .map(|service| (&service.id, service))
        .collect();
    if services.is_empty() {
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

    let mut candidates = relevant_tasks(tasks, nodes, session.taken);
    candidates.retain(|task| services.contains_key(&task.service));
    // A crash from before the last update says nothing about the version that has replaced it.
    candidates.sort_by_key(|task| {
        let service = services[&task.service];
        let began = service.update.as_ref().and_then(|update| update.started);
        let is_replaced = task.template != service.template && task.created < began;
        (&service.id, task.state == TaskState::Failed && is_replaced)
    });

    let this_node = (!session.is_api_only()).then_some(&info.swarm.node_id);
    let mut best_tasks = Vec::new();
    let mut extra_replicas = Vec::new();
    for mut replicas in candidates.chunk_by(|task, next| task.service == next.service) {
        let best = replicas[0];
        let runs_locally = local_names.contains(&services[&best.service].name);
        // In a crash loop, the local container has not written its error yet, so read the failed task as well.
        if !runs_locally || best.state == TaskState::Failed {
            best_tasks.push(best);
            replicas = &replicas[1..];
        }
        let remote = replicas
            .iter()
            .copied()
            .filter(|task| task.state == TaskState::Running && task.node.as_ref() != this_node);
        extra_replicas.extend(remote.take(super::MAX_REPLICAS - 1));
    }

    let is_wanted = |task: &&Task| {
        let is_new = task
            .since
            .is_some_and(|since| session.taken.duration_since(since) < MAX_RELEASE_AGE);
        is_new || session.is_in_focus(&services[&task.service].name)
    };
    best_tasks.sort_by_cached_key(|task| {
        let service = services[&task.service];
        let publishes_ports = !service.ports.is_empty();
        Reverse((is_wanted(task), publishes_ports, task.since))
    });

    let wanted = best_tasks.partition_point(is_wanted);
    let mut reads = Vec::new();
    for task in best_tasks
        .into_iter()
        .chain(extra_replicas)
        .take(MAX_SERVICES.max(wanted))
    {
        let is_here = task.node.as_ref() == this_node;
        reads.push(read_client(
            session,
            directory,
            tasks,
            services[&task.service],
            task,
            is_here,
        ));
    }
    crate::join_at_most(MAX_SERVICES, reads)
        .await
        .into_iter()
        .flatten()
        .collect()
}

/// Lists the tasks on ready nodes whose output is worth reading. They are grouped by service, with the most relevant task first.
fn relevant_tasks<'a>(tasks: &'a [Task], nodes: &[Node], now: Timestamp) -> Vec<&'a Task> {
    let ready_nodes: BTreeSet<&NodeId> = nodes
        .iter()
        .filter(|node| node.state == NodeState::Ready)
        .map(|node| &node.id)
        .collect();

    let mut relevant = Vec::new();
    for task in tasks {
        if let Some(node) = &task.node
            && ready_nodes.contains(node)
            && relevance(task, now).is_some()
        {
            relevant.push(task);
        }
    }
    relevant
        .sort_by_cached_key(|task| (&task.service, Reverse((relevance(task, now), task.since))));
    relevant
}

/// Tries the backends and servers of the tasks on other nodes, each from a container of this node that shares its networks.
pub(super) async fn probe_servers(
    session: &Session,
    remote_clients: &mut [Client],
    local_clients: &[Client],
    directory: &Arc<Directory>,
) {
    let probes = remote_clients
        .iter_mut()
        .map(|client| probe_for(session, client, local_clients, directory));
    crate::join_at_most(super::PARALLEL, probes).await;
}

/// Returns `None` if the client needs no server, or if no local container can stand in for it.
async fn probe_for(
    session: &Session,
    client: &mut Client,
    local_clients: &[Client],
    directory: &Arc<Directory>,
) -> Option<()> {
    client.dependencies.first()?;
    let table = client.routing.clone();
    let is_proxy = table.is_some();
    let service = directory.service(&client.service)?;
    // Of the containers that could be examined, take the one that shares the most networks with the client.
    let stand_in = local_clients
        .iter()
        .filter(|local| local.unseen.is_none())
        .max_by_key(|local| shared_attachments(local, service).len())?;
    let attachments = shared_attachments(stand_in, service);
    // Whether a server outside the swarm is reached from here tells its outage from a fault of the client.
    let taken = session.taken;
    let is_failing_outside = move |server: &Dependency, directory: &Directory| {
        !directory.knows(&server.host, &[])
            && !server.is_loopback()
            && server.is_configured()
            && server.failure.as_ref().is_some_and(|it| it.goes_on(taken))
    };
    let mut servers = client.dependencies.iter();
    if attachments.is_empty() && !servers.any(|server| is_failing_outside(server, directory)) {
        return None;
    }
    let id = stand_in.container.clone();
    let pid = inspect_container(session, &id).await.ok()?.state.pid;

    let mut dependencies = client.dependencies.clone();
    let shared_directory = Arc::clone(directory);
    let probed = spawn_detached(move || {
        let directory = shared_directory;
        let backends = dependencies.iter_mut().filter(|backend| {
            // The stand-in can only try a backend that has tasks on the networks that it shares with the client.
            let is_used = table
                .as_ref()
                .is_none_or(|table| table.leading_to(backend).next().is_some());
            is_used
                && (!directory.tasks(&backend.host, &attachments).is_empty()
                    || is_failing_outside(backend, &directory))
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
    client.dependencies = probed.await.ok()?;

    for dependency in &mut client.dependencies {
        // An open port does not prove the path of a client on another node. Its /etc/hosts may even lead elsewhere.
        let is_compared = is_failing_outside(dependency, directory);
        let says_nothing = |probe: &Probe| {
            !is_proxy && (!(is_refused(probe) || is_compared) || !service.hosts.is_empty())
        };
        dependency
            .probe
            .take_if(|probe| !reached_server(probe) || says_nothing(probe));
    }
    Some(())
}

fn shared_attachments(client: &Client, service: &Service) -> Vec<Attachment> {
    let mut attachments = client.attachments.clone();
    attachments.retain(|attachment| {
        service
            .networks
            .iter()
            .any(|id| id == attachment.network.as_str())
    });
    attachments
}

/// A refusal comes from the server. Any other failure may be a problem of the container that stood in for the proxy.
fn reached_server(probe: &Probe) -> bool {
    probe.resolved.is_ok()
        && probe
            .connects
            .iter()
            .all(|connect| connect.outcome.is_answered())
}

fn is_refused(probe: &Probe) -> bool {
    let mut outcomes = probe
        .connects
        .iter()
        .map(|connect| &connect.outcome)
        .peekable();
    outcomes.peek().is_some()
        && outcomes.all(|outcome| matches!(outcome, swarm_facts::link::Outcome::Refused { .. }))
}

/// Looks for the setting that an error of the client names, in the configs of its servers.
pub(super) async fn note_server_setting(
    session: &Session,
    client: &mut Client,
    directory: &Directory,
) {
    if client.present_errors().next().is_none() {
        return;
    }
    let Some(service) = directory.service(&client.service) else {
        return;
    };

    let files: Vec<_> = directory
        .services()
        .iter()
        .filter(|server| depends_on(client, service, server))
        .flat_map(|server| server.configs.iter().map(move |file| (server, file)))
        .take(MAX_CONFIGS)
        .collect();
    for (server, file) in files {
        let text = read_config(session, file).await;
        if let Some(at) = connection::named_setting(client.present_errors(), text.as_slice()) {
            client.server_setting = Some(ServerSetting {
                service: server.name.clone(),
                at,
            });
            return;
        }
    }
}

fn depends_on(client: &Client, workload: &Service, server: &Service) -> bool {
    client.dependencies.iter().any(|dependency| {
        workload
            .networks
            .iter()
            .any(|network| server.goes_by(&dependency.host, network))
    })
}

/// Returns `None` for a task whose output is not worth reading: it is being stopped, failed long ago, or never had a container.
fn relevance(task: &Task, now: Timestamp) -> Option<Relevance> {
    let is_recent = now.duration_since(task.since?).as_secs() <= MIN_STABLE_UPTIME.as_secs();
    match task.state {
        TaskState::Running if task.desired != TaskState::Running => None,
        TaskState::Running if is_recent => Some(Relevance::JustStarted),
        TaskState::Running => Some(Relevance::Stable),
        TaskState::Failed if is_recent && task.container.is_some() => Some(Relevance::JustFailed),
        _ => None,
    }
}

async fn read_output(
    session: &Session,
    service: &Service,
    task: &Task,
) -> Result<String, GapReason> {
    ensure_readable(service)?;
    let engine = session.engine().await?;
    engine
        .timed_task_log(
            task.id.as_str(),
            LAST_LINES,
            session.detail_timeout(LOG_TIMEOUT.max(session.options.request_deadline * 3 / 4)),
        )
        .await
}

async fn read_client(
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

    let (output, unread_output) = match read_output(session, service, task).await {
        // A node that cannot read the log ends it without a line, and without an error.
        Ok(output) if output.is_empty() => {
            let reason = "it is empty, or its node cannot read it".to_owned();
            (output, Some(GapReason::NotApplicable { reason }))
        }
        Ok(output) => (output, None),
        // The task list already shows a failed task, so its missing output is not a gap.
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
        announced: find_announced_listeners(Line::all(&output)),
        unread_output,
        started: task.since,
        ..Client::default()
    };
    let last_errors = note_errors(&mut client, task, &output, directory, session);

    // Files matter only if they may explain an error or a loopback listener, or if they configure a proxy.
    let local_ports = loopback_ports(&client.announced);
    let has_errors = recent_failures(&output, session.taken).next().is_some()
        || client.present_errors().chain(&last_errors).next().is_some();
    let wants_all_files =
        has_errors || !local_ports.is_empty() || Proxy::in_image(&service.image).is_some();
    let is_wanted = |path: &str| wants_all_files || Proxy::of_path(path).is_some();
    let mut texts = read_configs(session, service, is_wanted).await;
    // The source of a bind mount can be read only on the task's own node.
    let binds = if is_here {
        bind_mounts(service, is_wanted)
    } else {
        Vec::new()
    };
    if !binds.is_empty() {
        let (mounted, edited) = read_bound_files(binds.clone()).await.ok()?;
        texts.extend(mounted);
        client.edited_file = edited;
    }

    note_quoted_setting(&mut client, &last_errors, &output, &texts);

    let mut proxy = Configuration::of_service(service, &texts, &directory.labelled_services());
    proxy.add_upstreams(&mut client.dependencies);
    // The servers of a proxy are known from its routes. For any other program, search all files.
    if proxy.files.is_empty() {
        client.dependencies.extend(dependencies_in_files(&texts));
    }
    client.traefik = proxy.static_file.take();
    // A task that has failed serves no routes.
    if let Some(mut table) = proxy.table.take()
        && task.state == TaskState::Running
    {
        note_rejections(&mut table, &output, session.taken);
        client.routing = Some(table);
    }
    connection::access::note_log_filter(&mut client.requests, |path| proxy.text(path));

    if !local_ports.is_empty() {
        client.loopback = loopback_line(&texts, &local_ports);
    }
    files::add_sources(&mut client, &binds, |path| Some(path.into()));
    add_failures(
        &mut client.dependencies,
        recent_failures(&output, session.taken),
        |host| service_addresses(host, directory, tasks),
    );
    proxy.remove_unused(&mut client.dependencies);
    remove_unconfirmed_hosts(&mut client, directory);
    Some(client)
}

/// Records the errors of a running task. The last errors of a failed task are returned instead, because they only serve to find a setting.
fn note_errors(
    client: &mut Client,
    task: &Task,
    output: &str,
    directory: &Directory,
    session: &Session,
) -> Vec<String> {
    let changed = directory.last_change_of(&client.dependencies);
    let (repeated, logged) = group_errors_since(changed, Line::all(output), session.taken);
    if task.state != TaskState::Running {
        return logged
            .into_iter()
            .chain(repeated)
            .rev()
            .take(MAX_LAST_ERRORS)
            .collect();
    }

    let startup_lines = Line::all(output).filter(|line| is_from_startup(line, client.started));
    client.fails_since_start = connection::has_any_error(startup_lines, &repeated);
    client.repeated = repeated;
    client.errors = logged;
    note_requests(client, output, session);
    client.long_messages = connection::long_messages(client.present_errors(), output);
    Vec::new()
}

/// Finds the setting that an error quotes. Failing that, for a failed task, it finds one that its last lines repeat.
fn note_quoted_setting(client: &mut Client, last_errors: &[String], output: &str, files: &Files) {
    client.quoted_setting =
        connection::quoted_setting(client.present_errors().chain(last_errors), files);
    if client.quoted_setting.is_none() && !last_errors.is_empty() {
        client.quoted_setting = connection::echoed_setting(output, files);
    }
}

/// Reads the bind-mounted files, and finds the one that was edited last.
async fn read_bound_files(
    mounts: Vec<Mount>,
) -> Result<(Files, Option<connection::EditedFile>), GapReason> {
    spawn_detached(move || {
        let texts = mounts.iter().filter_map(read_bound_file).collect();
        Ok((texts, files::last_edited(&mounts)))
    })
    .await
}

/// A setting that only looks like a host may be a secret, so it must not be recorded.
fn remove_unconfirmed_hosts(client: &mut Client, directory: &Directory) {
    client.dependencies.retain(|dependency| {
        dependency.failure.is_some()
            || dependency.is_polled()
            || dependency.is_inner_database()
            || directory.knows(&dependency.host, &[])
            || is_inner_backend(dependency, client.routing.as_ref())
    });
}

/// Lists the task addresses and VIPs of the services that are called `host`.
fn service_addresses(host: &str, directory: &Directory, tasks: &[Task]) -> Vec<IpAddr> {
    let name = host.trim_start_matches("tasks.");
    let mut addresses = Vec::new();
    for service in directory
        .services()
        .iter()
        .filter(|service| service.is_called(name))
    {
        for task in tasks.iter().filter(|task| task.service == service.id) {
            addresses.extend(task.addresses.iter().copied());
        }
        addresses.extend(service.vips.iter().map(|(_, vip)| *vip));
    }
    addresses
}

/// Reads the service's configs whose path in the container is wanted.
pub(super) async fn read_configs(
    session: &Session,
    service: &Service,
    is_wanted: impl Fn(&str) -> bool,
) -> Files {
    let reads = service
        .configs
        .iter()
        .filter(|file| is_wanted(&file.path))
        .take(MAX_CONFIGS)
        .map(|file| read_config(session, file));
    join_all(reads).await.into_iter().flatten().collect()
}

fn bind_mounts(service: &Service, is_wanted: impl Fn(&str) -> bool) -> Vec<Mount> {
    service
        .mounts
        .iter()
        .filter(|mount| mount.kind == "bind" && is_wanted(&mount.target))
        .map(|mount| Mount {
            r#type: mount.kind.clone(),
            source: mount.source.clone(),
            destination: mount.target.clone(),
            ..Mount::default()
        })
        .collect()
}

/// Reads a bind-mounted file from the node. Returns its path in the container, and its text.
fn read_bound_file(mount: &Mount) -> Option<(String, String)> {
    let metadata = Path::new(&mount.source).metadata().ok()?;
    if !metadata.is_file() || metadata.len() > MAX_BYTES as u64 {
        return None;
    }
    let text = std::fs::read_to_string(&mount.source).ok()?;
    Some((mount.destination.clone(), text))
}
