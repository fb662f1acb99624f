//! What the running containers connect to, and whether they get there.
//!
//! A host is probed if it is a service or container on a shared network, if a route leads there, if the container is seen to fail at it, or if the user
//! asks. Each probe is half-open: no server sees a connection.

mod directory;
mod elsewhere;
mod files;
mod inside;
mod inspected;
pub(super) mod inventory;
mod listed;
mod output;
mod proxy;
pub(super) mod published;
pub(super) mod request;
pub(super) mod stopped;

use super::{Artifact, ArtifactLocation, Session, spawn_detached};
use crate::engine_api::running;
use crate::join_at_most;
use crate::log_driver::is_removed;
pub(crate) use directory::Directory;
use inspected::{Inspected, existing_tag, inspected};
use listed::RunningContainer;
use output::{failures, output};
use proxy::Configuration;
use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::{Duration, Instant};
use swarm_facts::connection::{
    Client, Dependency, Line, Origin, Proxy, add_failures, errors, has_any_error, long_messages,
    loopback_line, of_files, of_settings, quoted_setting, sockets,
};
use swarm_facts::host::{Listener, Protocol};
use swarm_facts::panel::Panel;
use swarm_facts::swarm::LocalState;
use swarm_facts::{GapReason, Timestamp, artifact};

/// The most containers that are examined: one for each service, and each plain one.
const MAX_CLIENTS: usize = 64;
/// The most replicas on this node whose output is read, of a proxy or after a failed request.
const MAX_REPLICAS: usize = 3;
/// How many are examined at once, each on a separate thread.
const PARALLEL: usize = 16;
/// How long lost probes are followed at most.
const FOLLOWED_WITHIN: Duration = Duration::from_secs(1);

pub(super) async fn clients(session: &Session) -> Vec<Artifact> {
    let place = ArtifactLocation::of::<artifact::Clients>("what the containers connect to");
    match examine_all(session).await {
        Ok(clients) => {
            let kept = place.collected_as_json(&clients);
            let losses = tokio::time::timeout(
                session.patience(FOLLOWED_WITHIN),
                crate::trace::losses(session, &clients),
            );
            let (losses, volumes) =
                tokio::join!(losses, crate::engine_api::volumes(session, &clients));
            [kept]
                .into_iter()
                .chain(losses.ok().flatten())
                .chain(volumes)
                .collect()
        }
        Err(why) => vec![place.unavailable(why)],
    }
}

async fn examine_all(session: &Session) -> Result<Vec<Client>, GapReason> {
    if let Some(why) = session.elsewhere() {
        return Err(why);
    }
    // The output of the containers then has what they wrote about that request.
    let may_have_failed = request::may_have_failed(session).await;
    let until = Instant::now() + session.options.deadline / 2;
    if session
        .fact::<artifact::Info>()
        .await
        .get()
        .map_err(|gap| gap.why)?
        .swarm
        .state
        != LocalState::Active
    {
        return Err(GapReason::NotApplicable {
            reason: "this node is not an active member of a swarm".into(),
        });
    }
    // A request that fails may take seconds, in which tasks are replaced.
    let listed: Vec<RunningContainer> = if may_have_failed {
        session.engine().await?.read("/containers/json").await?
    } else {
        running::all(session).await?
    };
    let clients = in_order(session, listed, may_have_failed);
    let labels: BTreeSet<String> = clients
        .iter()
        .map(|client| client.label().to_owned())
        .collect();
    let directory = Directory::of(session).await;
    let one = async |(at, client): (usize, Client)| {
        let unseen = match () {
            () if at >= MAX_CLIENTS => GapReason::NotAsked {
                reason: format!("a run examines {MAX_CLIENTS} services and containers"),
            },
            () if Instant::now() > until => GapReason::TimedOut {
                after_ms: super::millis(session.options.deadline / 2),
            },
            () => match examine(session, client.clone(), Arc::clone(directory)).await {
                Ok(client) => return client,
                Err(why) => why,
            },
        };
        Client {
            unseen: Some(unseen),
            ..client
        }
    };
    let here = join_at_most(PARALLEL, clients.into_iter().enumerate().map(one));
    let (mut clients, mut others) = tokio::join!(
        here,
        elsewhere::clients(session, directory, &labels, may_have_failed)
    );
    elsewhere::probe_routes(session, &mut others, &clients, directory).await;
    clients.extend(others);
    crate::join_all(
        clients
            .iter_mut()
            .map(|client| elsewhere::note_server_setting(session, client, directory)),
    )
    .await;
    Ok(clients)
}

/// The containers to examine, the most telling first.
fn in_order(
    session: &Session,
    mut listed: Vec<RunningContainer>,
    may_have_failed: bool,
) -> Vec<Client> {
    listed.sort_by(|one, other| one.name().cmp(other.name()));
    let mut replicas: BTreeMap<&str, usize> = BTreeMap::new();
    let mut ranked = Vec::new();
    for container in &listed {
        let client = container.client();
        let replica = *replicas
            .entry(container.workload())
            .and_modify(|count| *count += 1)
            .or_default();
        let is_proxy = Proxy::in_image(&container.image).is_some();
        if replica == 0 || replica < MAX_REPLICAS && (is_proxy || may_have_failed) {
            let is_asked =
                asked(session, &client).next().is_some() || session.is_in_focus(client.label());
            let is_entrance = !container.public_ports().is_empty();
            ranked.push((
                (
                    replica,
                    !is_asked,
                    !is_entrance,
                    !is_proxy,
                    client.service.is_empty(),
                ),
                client,
            ));
        }
    }
    ranked.sort_by_key(|(rank, _)| *rank);
    ranked.truncate(replicas.len().max(MAX_CLIENTS));
    ranked.into_iter().map(|(_, client)| client).collect()
}

fn asked<'a>(session: &'a Session, client: &'a Client) -> impl Iterator<Item = Dependency> + 'a {
    let services = session
        .directory
        .get()
        .map_or(&[][..], |directory| directory.services());
    let is_meant = move |typed: &String| {
        let is_short_name = client.service.ends_with(&format!("_{typed}"))
            && services.iter().all(|service| service.name != *typed);
        is_short_name || [&client.name, &client.service].contains(&typed)
    };
    let of_it = session
        .options
        .connections
        .iter()
        .filter(move |it| is_meant(&it.client));
    of_it.map(|it| Dependency::new(&it.host, it.port, Origin::Asked))
}

async fn examine(
    session: &Session,
    mut client: Client,
    directory: Arc<Directory>,
) -> Result<Client, GapReason> {
    let inspected = inspected(session, &client.container)
        .await
        .map_err(|why| if is_removed(&why) { ended() } else { why })?;
    if client.replaced_image.take().is_some() && !client.service.is_empty() {
        client.replaced_image = existing_tag(session, &inspected.config.image).await;
    }
    note_identity(&mut client, &inspected, session, &directory);
    note_dependencies(&mut client, &inspected, session, &directory);
    let (start, output) = match output(session, &client, &inspected).await {
        Ok(texts) => texts,
        Err(why) if is_removed(&why) => return Err(ended()),
        Err(why) => {
            client.unread_output = Some(why);
            Default::default()
        }
    };
    let [start, output] =
        [start, output].map(|text| session.secrets.mask(client.container.as_str(), &text));
    output::note_requests(&mut client, &output, session);
    let taken = session.taken;
    spawn_detached(move || {
        if !client.service.is_empty() || client.image.is_some() {
            note_errors(&mut client, &start, &output, taken);
        }
        examine_inside(client, &inspected, [&start, &output], taken, &directory)
    })
    .await
}

/// Notes its networks and its start, and of a plain container the image and health that no task states.
fn note_identity(
    client: &mut Client,
    inspected: &Inspected,
    session: &Session,
    directory: &Directory,
) {
    client.attachments = inspected.attachments();
    client.started = inspected.state.started_at;
    let overlays = directory.attachable_overlays();
    let is_on_overlay = client
        .attachments
        .iter()
        .any(|attachment| overlays.contains(&attachment.name.as_str()));
    let is_entrance =
        Proxy::in_image(&inspected.config.image).is_some() && !client.published.is_empty();
    if client.service.is_empty() && (is_on_overlay || is_entrance) {
        client.image = Some(inspected.config.image.clone());
    }
    if client.service.is_empty()
        && let Some(written) = inspected.state.failed_health_check()
    {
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
    client.dependencies = asked(session, client).collect();
    client
        .dependencies
        .extend(of_settings(env, inspected.args.iter().flatten()));
    let panel = if session.is_in_focus(client.label()) {
        Panel::in_image(&inspected.config.image)
    } else {
        None
    };
    for (host, port) in panel.iter().flat_map(|panel| panel.servers) {
        if directory.service(host).is_some()
            && client
                .dependencies
                .iter()
                .all(|named| named.port != Some(*port))
        {
            client
                .dependencies
                .push(Dependency::new(host, Some(*port), Origin::Asked));
        }
    }
    client
        .dependencies
        .extend(directory.routes_of(&inspected.config.image, &client.service));
}

/// Notes the errors in its output, and whether it has written them since its start.
fn note_errors(client: &mut Client, start: &str, output: &str, taken: Timestamp) {
    let lines = Line::all(start).chain(Line::all(output));
    (client.repeated, client.errors) = errors(lines.clone(), taken);
    let is_early = |line: &Line<'_>| match (line.at, client.started) {
        (Some(at), Some(started)) => {
            at.duration_since(started).as_secs() <= output::START_GRACE.as_secs()
        }
        _ => false,
    };
    client.fails_since_start = has_any_error(lines.filter(is_early), &client.repeated);
}

/// Reads its files and sockets, and probes its dependencies. The calling thread ends up in the container's namespace.
fn examine_inside(
    mut client: Client,
    inspected: &Inspected,
    [start, output]: [&str; 2],
    taken: Timestamp,
    directory: &Directory,
) -> Result<Client, GapReason> {
    let process =
        super::netns::Process::new(inspected.state.pid, &client.container).map_err(stopped)?;
    let mounts = inspected.mounts.as_deref().unwrap_or_default();
    let settings = || {
        files::settings(
            &process,
            inspected.args.as_deref().unwrap_or_default(),
            &inspected.config.working_dir,
        )
    };
    let deleted = process
        .local_mounts()
        .into_iter()
        .filter(|(_, is_deleted)| *is_deleted);
    client.replaced_mounts = deleted.map(|(point, _)| point).collect();
    client.anonymous_volume = files::anonymous_volume(&process, inspected);

    let hosts = swarm_facts::parse::hosts_file(&inside::text(&process, "etc/hosts"));
    let listeners = inside::listeners(&process);
    let mut proxy = Configuration::read(
        &process,
        inspected,
        listeners.as_deref().unwrap_or_default(),
        directory,
    );
    proxy.add_upstreams(&mut client.dependencies);
    swarm_facts::connection::access::note_log_filter(&mut client.requests, |path| proxy.text(path));
    client.traefik = proxy.static_file.take();
    if let Some(mut table) = proxy.table.take()
        && (!client.service.is_empty() || client.image.is_some())
    {
        proxy::note_rejections(&mut table, output, taken);
        client.routing = Some(table);
    }
    if client.image.is_some() && listeners.is_ok() && is_public(&client, directory) {
        client.outer_address = inside::outer_address();
    }

    // The files that are read after this only add detail to an error that the output shows.
    client.unread_inside = process
        .failure()
        .or_else(|| listeners.as_ref().err().cloned())
        .or(proxy.doubt.take());
    if client.unread_inside.is_some() && process.has_ended() {
        return Err(ended());
    }
    if client.present_errors().next().is_some() {
        client.quoted_setting = quoted_setting(client.present_errors(), &settings());
        client.long_messages = long_messages(client.present_errors(), output);
        client.edited_file = files::last_edited(mounts);
        client.with_line_break = files::with_line_break(&process);
    }

    let is_closed = listeners
        .as_ref()
        .is_ok_and(|all| sockets(all).next().is_none());
    client.listeners = listeners.unwrap_or_default();
    client.silent_since = if is_closed {
        output::ended(output, taken)
    } else {
        None
    };
    // For a program that has come to a halt, time has stood still since its last line.
    let now = client.silent_since.unwrap_or(taken);
    let failed =
        || failures(output, now).chain(Line::all(start).rev().filter(|line| line.is_failure()));
    if failed().next().is_some() {
        add_named_in_files(&mut client.dependencies, &settings());
    }
    let attachments = client.attachments.clone();
    add_failures(&mut client.dependencies, failed(), |host| {
        inside::addresses(host, &hosts, directory, &attachments)
    });
    proxy.remove_unused(&mut client.dependencies);

    inside::probe(&process, &mut client, &hosts, directory)
        .map_err(|why| if process.has_ended() { ended() } else { why })?;
    let local = loopback_ports(&client.listeners);
    client.loopback = if local.is_empty() {
        None
    } else {
        loopback_line(&settings(), &local)
    };
    files::add_sources(&mut client, mounts, |path| process.real_path(path));
    Ok(client)
}

fn is_public(client: &Client, directory: &Directory) -> bool {
    directory
        .containers()
        .iter()
        .any(|own| own.id == client.container && !own.public_ports().is_empty())
}

/// Adds the servers that these files name, unless another file has named them already.
fn add_named_in_files(dependencies: &mut Vec<Dependency>, files: &[(String, String)]) {
    let mut named = of_files(files);
    for known in dependencies
        .iter()
        .filter(|known| matches!(known.origin, Origin::File { .. }))
    {
        named.retain(|new| new.host != known.host || new.port != known.port);
    }
    dependencies.extend(named);
}

/// The TCP ports at the usual loopback address. The engine's DNS server has another one.
fn loopback_ports(listeners: &[Listener]) -> Vec<u16> {
    let local = listeners.iter().filter(|listener| {
        listener.protocol == Protocol::Tcp && listener.addr == Ipv4Addr::LOCALHOST
    });
    local.map(|it| it.port).collect()
}

/// A process that is gone leaves no question open.
fn stopped(why: GapReason) -> GapReason {
    match why {
        GapReason::Unreachable { .. } => ended(),
        why => why,
    }
}

fn ended() -> GapReason {
    GapReason::NotApplicable {
        reason: "the container stopped while it was examined".into(),
    }
}
