//! Finds the servers that the running containers connect to, and probes whether they can reach them.
//!
//! A host is probed if it is a service or container on a shared network, if a proxy's route leads to it, if the container
//! fails to reach it, or if the user asks. Each probe is half-open, so no server sees a connection.

mod before_update;
mod directory;
mod files;
mod host_ports;
mod inside;
mod inspected;
pub(crate) mod inventory;
mod listed;
mod newer_file;
mod output;
mod own_files;
mod processes;
mod proxy;
pub(crate) mod published;
mod remote;
pub(crate) mod request;
mod shared_storage;
pub(crate) mod stopped;

use crate::engine::api::running;
use crate::engine::log_driver::is_removed;
use crate::network::trace;
use crate::workloads::netns::Process;
use crate::{Artifact, ArtifactLocation, Session, join_all, join_at_most, millis, spawn_detached};
pub(crate) use directory::Directory;
use inspected::{Inspected, existing_tag, inspect_container};
use listed::RunningContainer;
use output::{Output, read_output};
use proxy::Configuration;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::{Duration, Instant};
use swarm_facts::connection::{
    Client, Dependency, Line, Origin, Proxy, add_failures, dependencies_in_files,
    dependencies_in_settings, group_errors_since, has_any_error, long_messages, loopback_line,
    quoted_setting, sockets,
};
use swarm_facts::host::{Listener, Protocol};
use swarm_facts::panel::Panel;
use swarm_facts::swarm::LocalState;
use swarm_facts::{GapReason, Timestamp, artifact};

/// The most containers that are examined: one for each service, and each plain one.
const MAX_CLIENTS: usize = 64;
/// How many local replicas of a service are read. One may fail beside the others.
const MAX_REPLICAS: usize = 3;
/// How many are examined at once, each on a separate thread.
const PARALLEL: usize = 16;
/// The time limit for tracing lost probes.
const TRACE_TIMEOUT: Duration = Duration::from_secs(1);

pub(crate) async fn collect_clients(session: &Session) -> Vec<Artifact> {
    let place = ArtifactLocation::of::<artifact::Clients>("what the containers connect to");
    let clients = match examine_all(session).await {
        Ok(clients) => clients,
        Err(why) => return vec![place.unavailable(why)],
    };
    let mut artifacts = vec![place.collected_as_json(&clients)];

    let losses = tokio::time::timeout(
        session.detail_timeout(TRACE_TIMEOUT),
        trace::collect_losses(session, &clients),
    );
    let (losses, volumes) = tokio::join!(
        losses,
        crate::engine::api::collect_volumes(session, &clients)
    );
    artifacts.extend(losses.ok().flatten());
    artifacts.extend(volumes);
    artifacts
}

async fn examine_all(session: &Session) -> Result<Vec<Client>, GapReason> {
    if let Some(why) = session.no_workloads_gap() {
        return Err(why);
    }

    // Wait for the user's requests first, so that the containers' logs already mention them.
    let may_have_failed = request::may_have_failed(session).await;
    let deadline = Instant::now() + session.options.deadline / 2;
    let info = session.fact::<artifact::Info>().await;
    if info.get().map_err(|gap| gap.why)?.swarm.state != LocalState::Active {
        return Err(GapReason::NotApplicable {
            reason: "this node is not an active member of a swarm".into(),
        });
    }

    // A failing request may take seconds, in which tasks are replaced, so the cached list may be stale.
    let listed: Vec<RunningContainer> = if session.is_api_only() {
        // No container can be entered, so each service is read like one on another node.
        Vec::new()
    } else if may_have_failed {
        session.engine().await?.read("/containers/json").await?
    } else {
        running::list_containers(session).await?
    };
    let clients = choose_clients(session, listed);
    let local_names: BTreeSet<String> = clients
        .iter()
        .map(|client| client.label().to_owned())
        .collect();
    let directory = Directory::of(session).await;

    let examinations = clients
        .into_iter()
        .enumerate()
        .map(|(index, client)| examine_within_limits(session, client, index, deadline, directory));
    let here = join_at_most(PARALLEL, examinations);
    let (mut clients, mut remote_clients) =
        tokio::join!(here, remote::read_clients(session, directory, &local_names));
    remote::probe_servers(session, &mut remote_clients, &clients, directory).await;
    clients.extend(remote_clients);

    let further_looks = clients.iter_mut().map(async |client| {
        remote::note_server_setting(session, client, directory).await;
        client.new_failure = before_update::find_new_failure(session, client, directory).await;
    });
    join_all(further_looks).await;
    Ok(clients)
}

async fn examine_within_limits(
    session: &Session,
    mut client: Client,
    index: usize,
    deadline: Instant,
    directory: &Arc<Directory>,
) -> Client {
    let why = if index >= MAX_CLIENTS {
        GapReason::NotAsked {
            reason: format!("a run examines {MAX_CLIENTS} services and containers"),
        }
    } else if Instant::now() > deadline {
        GapReason::TimedOut {
            after_ms: millis(session.options.deadline / 2),
        }
    } else {
        match examine(session, client.clone(), Arc::clone(directory)).await {
            Ok(examined) => return examined,
            Err(why) => why,
        }
    };
    client.unseen = Some(why);
    client
}

/// Orders the first replicas of all workloads among each other, and likewise the second ones. Earlier fields weigh more.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Priority {
    is_asked_about: bool,
    publishes_ports: bool,
    is_proxy: bool,
    is_task: bool,
}

/// Chooses the containers to examine, most important first. Each workload's first replica comes before any second one.
fn choose_clients(session: &Session, mut listed: Vec<RunningContainer>) -> Vec<Client> {
    listed.sort_by(|a, b| a.name().cmp(b.name()));

    let mut replicas: BTreeMap<&str, usize> = BTreeMap::new();
    let mut ranked = Vec::new();
    for container in &listed {
        let client = container.to_client();
        let replica = *replicas
            .entry(container.workload())
            .and_modify(|count| *count += 1)
            .or_default();
        let is_proxy = Proxy::in_image(&container.image).is_some();
        if replica < MAX_REPLICAS {
            let priority = Priority {
                is_asked_about: requested_dependencies(session, &client).next().is_some()
                    || session.is_in_focus(client.label()),
                publishes_ports: !container.public_ports().is_empty(),
                is_proxy,
                is_task: !client.service.is_empty(),
            };
            ranked.push((replica, priority, client));
        }
    }

    ranked.sort_by_key(|(replica, priority, _)| (*replica, Reverse(*priority)));
    // Keep the first replica of every workload even beyond the limit, so that it is reported as not examined.
    let workload_count = replicas.len();
    ranked.truncate(workload_count.max(MAX_CLIENTS));
    ranked.into_iter().map(|(.., client)| client).collect()
}

/// The connections of this client that the user has asked about.
fn requested_dependencies<'a>(
    session: &'a Session,
    client: &'a Client,
) -> impl Iterator<Item = Dependency> + 'a {
    session
        .options
        .connections
        .iter()
        .filter(|connection| is_named_by(&connection.client, client, session))
        .map(|connection| Dependency::new(&connection.host, connection.port, Origin::Asked))
}

/// The user may leave out the stack's prefix, unless another service has exactly that name.
fn is_named_by(typed: &str, client: &Client, session: &Session) -> bool {
    let is_full_name = session
        .directory
        .get()
        .is_some_and(|directory| directory.service(typed).is_some());
    let is_short_name = !is_full_name && client.service.ends_with(&format!("_{typed}"));
    is_short_name || client.name == typed || client.service == typed
}

async fn examine(
    session: &Session,
    mut client: Client,
    directory: Arc<Directory>,
) -> Result<Client, GapReason> {
    let inspected = inspect_container(session, &client.container)
        .await
        .map_err(|why| {
            if is_removed(&why) {
                container_stopped()
            } else {
                why
            }
        })?;
    // The engine lists an image by its ID once the tag has moved or was removed. If the tag still exists, it has moved.
    let is_listed_by_image_id = client.replaced_image.take().is_some();
    let is_task = !client.service.is_empty();
    if is_listed_by_image_id && is_task {
        client.replaced_image = existing_tag(session, &inspected.config.image).await;
    }
    note_identity(&mut client, &inspected, session, &directory);
    note_dependencies(&mut client, &inspected, session, &directory);

    let mut output = match read_output(session, &client, &inspected).await {
        Ok(texts) => texts,
        Err(why) if is_removed(&why) => return Err(container_stopped()),
        Err(why) => {
            client.unread_output = Some(why);
            Output::default()
        }
    };
    output.start = session
        .secrets
        .mask(client.container.as_str(), &output.start);
    output.tail = session
        .secrets
        .mask(client.container.as_str(), &output.tail);
    output::note_requests(&mut client, &output.tail, session);

    let taken = session.taken;
    spawn_detached(move || {
        if serves_swarm(&client) {
            note_errors(&mut client, &output, taken, &directory);
        }
        examine_inside(client, &inspected, &output, taken, &directory)
    })
    .await
}

/// Whether the client is a task, or a plain container that [`note_identity`] found on an overlay or in front of the swarm.
fn serves_swarm(client: &Client) -> bool {
    !client.service.is_empty() || client.image.is_some()
}

/// Records the networks and the start time. A plain container has no task that shows its image and health, so those are recorded too.
fn note_identity(
    client: &mut Client,
    inspected: &Inspected,
    session: &Session,
    directory: &Directory,
) {
    client.attachments = inspected.attachments();
    client.started = inspected.state.started_at;
    client.image_id =
        Some(inspected.image.clone()).filter(|id| !id.is_empty() && !client.service.is_empty());

    let overlays = directory.attachable_overlays();
    let is_on_overlay = client
        .attachments
        .iter()
        .any(|attachment| overlays.contains(&attachment.name.as_str()));
    let is_entrance =
        Proxy::in_image(&inspected.config.image).is_some() && !client.published.is_empty();
    let is_plain = client.service.is_empty();
    if is_plain && (is_on_overlay || is_entrance) {
        client.image = Some(inspected.config.image.clone());
    }

    if is_plain && let Some(written) = inspected.state.failed_health_check() {
        client.health =
            output::last_line(&session.secrets.mask(client.container.as_str(), written));
    }
}

/// Notes the servers that the user, the container's settings, its panel or the labels of other services name.
fn note_dependencies(
    client: &mut Client,
    inspected: &Inspected,
    session: &Session,
    directory: &Directory,
) {
    let env = inspected
        .config
        .env
        .iter()
        .flatten()
        .filter_map(|variable| variable.split_once('='));
    client.dependencies = requested_dependencies(session, client).collect();
    client.dependencies.extend(dependencies_in_settings(
        env,
        inspected.args.iter().flatten(),
    ));

    // A panel such as Dokploy has the names of its servers built into its image. A setting with the same port replaces one.
    if session.is_in_focus(client.label())
        && let Some(panel) = Panel::in_image(&inspected.config.image)
    {
        for (host, port) in panel.servers {
            let is_configured = client
                .dependencies
                .iter()
                .any(|dependency| dependency.port == Some(*port));
            if directory.service(host).is_some() && !is_configured {
                client
                    .dependencies
                    .push(Dependency::new(host, Some(*port), Origin::Asked));
            }
        }
    }

    client
        .dependencies
        .extend(directory.routes_of(&inspected.config.image, &client.service));
}

/// Records the errors in the output, and whether they began with the container's start.
fn note_errors(client: &mut Client, output: &Output, taken: Timestamp, directory: &Directory) {
    let lines = Line::all(&output.start).chain(Line::all(&output.tail));
    let changed = directory.last_change_of(&client.dependencies);
    (client.repeated, client.errors) = group_errors_since(changed, lines.clone(), taken);
    let startup_lines = lines.filter(|line| output::is_from_startup(line, client.started));
    client.fails_since_start = has_any_error(startup_lines, &client.repeated);
}

/// Reads the container's files and sockets, and probes its dependencies. The calling thread stays in the container's namespace.
fn examine_inside(
    mut client: Client,
    inspected: &Inspected,
    output: &Output,
    taken: Timestamp,
    directory: &Directory,
) -> Result<Client, GapReason> {
    let process =
        Process::new(inspected.state.pid, &client.container).map_err(unreachable_as_stopped)?;
    client.replaced_mounts = replaced_mounts(&process);
    client.anonymous_volume = files::find_anonymous_volume(&process, inspected);

    let hosts = swarm_facts::parse::hosts_file(&inside::read_or_empty(&process, "etc/hosts"));
    let listeners = inside::list_listeners(&process);
    let mut proxy = Configuration::read(
        &process,
        inspected,
        listeners.as_deref().unwrap_or_default(),
        directory,
    );
    note_proxy(&mut client, &mut proxy, &output.tail, taken);
    // `note_identity` sets the image only for a plain container that serves the swarm. `list_listeners` has entered the
    // container's namespace if it succeeded.
    let is_plain_serving_swarm = client.image.is_some();
    let is_in_namespace = listeners.is_ok();
    if is_plain_serving_swarm && is_in_namespace && has_public_ports(&client, directory) {
        client.outer_address = inside::outer_address();
    }

    // Record a read failure now, because the files that are read later only add detail.
    client.unread_inside = process
        .failure()
        .or_else(|| listeners.as_ref().err().cloned())
        .or(proxy.doubt.take());
    if client.unread_inside.is_some() && process.has_ended() {
        return Err(container_stopped());
    }
    if client.present_errors().next().is_some() {
        note_error_details(&mut client, &process, inspected, &output.tail);
    }

    let listens_nowhere = listeners
        .as_ref()
        .is_ok_and(|listeners| sockets(listeners).next().is_none());
    client.listeners = listeners.unwrap_or_default();
    if listens_nowhere {
        client.silent_since = output::silent_since(&output.tail, taken);
    }

    // A stalled program logs nothing new, so the age of its failures counts from its last line.
    let now = client.silent_since.unwrap_or(taken);
    if output.failures(now).next().is_some() {
        add_named_in_files(
            &mut client.dependencies,
            &read_settings(&process, inspected),
        );
    }
    add_failures(&mut client.dependencies, output.failures(now), |host| {
        inside::possible_addresses(host, &hosts, directory, &client.attachments)
    });
    note_failures_at_start(&mut client, output);
    proxy.remove_unused(&mut client.dependencies);

    inside::probe_dependencies(&process, &mut client, &hosts, directory).map_err(|why| {
        if process.has_ended() {
            container_stopped()
        } else {
            why
        }
    })?;

    // Other containers cannot reach a port on 127.0.0.1, so find the setting that binds it there.
    let local_ports = loopback_ports(&client.listeners);
    if !local_ports.is_empty() {
        client.loopback = loopback_line(&read_settings(&process, inspected), &local_ports);
    }
    files::add_sources(&mut client, inspected.mounts(), |path| {
        process.real_path(path)
    });
    Ok(client)
}

fn note_failures_at_start(client: &mut Client, output: &Output) {
    if client.dependencies.iter().all(|own| own.failure.is_none()) {
        return;
    }
    let lines = Line::all(&output.start).chain(Line::all(&output.tail));
    let startup_lines = lines.filter(|line| output::is_from_startup(line, client.started));
    let mut at_start = client.dependencies.clone();
    for dependency in &mut at_start {
        dependency.failure = None;
    }
    add_failures(&mut at_start, startup_lines, |_| Vec::new());

    for (dependency, early) in client.dependencies.iter_mut().zip(at_start) {
        dependency.fails_since_start = dependency.failure.is_some() && early.failure.is_some();
    }
}

/// Lists the mount points whose source was deleted on the node.
fn replaced_mounts(process: &Process) -> Vec<String> {
    process
        .local_mounts()
        .into_iter()
        .filter(|mount| mount.is_source_deleted)
        .map(|mount| mount.point)
        .collect()
}

/// Looks for the causes of the logged errors in the container's settings and secrets.
fn note_error_details(client: &mut Client, process: &Process, inspected: &Inspected, output: &str) {
    client.quoted_setting =
        quoted_setting(client.present_errors(), &read_settings(process, inspected));
    client.long_messages = long_messages(client.present_errors(), output);
    client.edited_file = files::last_edited(inspected.mounts());
    client.with_line_break = files::secrets_with_line_break(process);
}

fn read_settings(process: &Process, inspected: &Inspected) -> proxy::Files {
    let args = inspected.args.as_deref().unwrap_or_default();
    files::read_settings_files(process, args, &inspected.config.working_dir)
}

/// Moves the proxy's backends, options and routes to the client.
fn note_proxy(client: &mut Client, proxy: &mut Configuration, output: &str, taken: Timestamp) {
    proxy.add_upstreams(&mut client.dependencies);
    swarm_facts::connection::access::note_log_filter(&mut client.requests, |path| proxy.text(path));
    client.traefik = proxy.static_file.take();
    if let Some(mut table) = proxy.table.take()
        && serves_swarm(client)
    {
        proxy::note_rejections(&mut table, output, taken);
        client.routing = Some(table);
    }
}

fn has_public_ports(client: &Client, directory: &Directory) -> bool {
    directory
        .containers()
        .iter()
        .any(|container| container.id == client.container && !container.public_ports().is_empty())
}

/// Adds the servers that these files name, unless another file has named them already.
fn add_named_in_files(dependencies: &mut Vec<Dependency>, files: &[(String, String)]) {
    let mut named = dependencies_in_files(files);
    for known in dependencies
        .iter()
        .filter(|known| matches!(known.origin, Origin::File { .. }))
    {
        named.retain(|new| new.host != known.host || new.port != known.port);
    }
    dependencies.extend(named);
}

/// The TCP ports on 127.0.0.1. This leaves out the engine's DNS server, which listens on 127.0.0.11.
fn loopback_ports(listeners: &[Listener]) -> Vec<u16> {
    let local = listeners.iter().filter(|listener| {
        listener.protocol == Protocol::Tcp && listener.addr == Ipv4Addr::LOCALHOST
    });
    local.map(|listener| listener.port).collect()
}

/// An unreachable process has exited, which is not a failure of the examination.
fn unreachable_as_stopped(why: GapReason) -> GapReason {
    match why {
        GapReason::Unreachable { .. } => container_stopped(),
        why => why,
    }
}

fn container_stopped() -> GapReason {
    GapReason::NotApplicable {
        reason: "the container stopped while it was examined".into(),
    }
}
