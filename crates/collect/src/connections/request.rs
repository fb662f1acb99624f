//! Sends the request of `why URL` to the published port. If the proxy forwards it and it fails, each backend gets it from inside the proxy.
//!
//! Each address is that of a node or a task of this swarm. The host in the URL is never resolved.

use super::directory::Directory;
use super::files;
use super::get::{Answered, get};
use super::inspected::inspected;
use crate::netns::Process;
use crate::{Artifact, ArtifactLocation, Session, join_all, spawn_detached, why};
use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;
use swarm_facts::connection::refusal::Failed;
use swarm_facts::connection::request::{Backend, Request, Routing, Url};
use swarm_facts::connection::router::Router;
use swarm_facts::connection::{Client, Dependency, Origin, Proxy, nginx_route};
use swarm_facts::container::Container;
use swarm_facts::host::Protocol;
use swarm_facts::service::PublishedPort;
use swarm_facts::swarm::{Node, NodeState};
use swarm_facts::{FactGroup, GapReason, NodeName, Snapshot, TaskState, artifact};

/// How long the published port may take to answer.
const FRONT_LIMIT: Duration = Duration::from_secs(10);
/// How long a backend may take.
const BACKEND_LIMIT: Duration = Duration::from_secs(4);
/// How much longer the collection takes at most because of a request.
pub(crate) const MAX_EXTRA_TIME: Duration = FRONT_LIMIT.saturating_add(BACKEND_LIMIT);
const MAX_BACKENDS: usize = 8;
const MAX_TASKS: usize = 4;
/// In a larger swarm, a worker sends the request only if it runs the service. Otherwise `--all-nodes` would flood the site.
const MAX_SENDING_PEERS: usize = 4;
/// A proxy may pass plain TCP to these ports of databases and brokers, which log a GET as an attack.
const NOT_HTTP_PORTS: [u16; 8] = [22, 1883, 3306, 5432, 5672, 6379, 11211, 27017];
const TLS_PORTS: [u16; 3] = [443, 8443, 9443];

pub(crate) async fn request(session: &Session) -> Vec<Artifact> {
    let place = ArtifactLocation::of::<artifact::Request>("the request that was sent");
    match sent(session).await {
        None => Vec::new(),
        Some(Ok(request)) => vec![place.collected_as_json(request)],
        Some(Err(why)) => vec![place.unavailable(why.clone())],
    }
}

/// The request, which is sent at the first call; `None` where the user asks for none.
pub(crate) async fn sent(session: &Session) -> Option<&Result<Request, GapReason>> {
    let url = session.options.request.as_ref()?;
    Some(session.request.get_or_init(|| send(session, url)).await)
}

/// Whether a request was asked for, and this node has not seen it succeed quickly.
pub(crate) async fn may_have_failed(session: &Session) -> bool {
    sent(session).await.is_some_and(|sent| {
        !sent.as_ref().is_ok_and(|request| request.front.succeeded() && !request.front.is_slow())
    })
}

/// The address of a node that serves the port of the request, for the other nodes to try. Nothing is sent.
pub async fn entrance(session: &Session) -> Option<IpAddr> {
    let (url, snapshot) = (session.options.request.as_ref()?, surroundings(session).await.ok()?);
    // This node tries another entrance of the routing mesh, so the others try this one.
    let host = snapshot.hosts.first()?;
    if host.networks.items().iter().flat_map(|network| &network.ports).any(|port| port.published == url.port)
    {
        return host.info.peek()?.swarm.node_addr;
    }
    Some(Entrance::find(url, &snapshot, session.peers().await, None).ok()?.addr)
}

async fn surroundings(session: &Session) -> Result<Snapshot, GapReason> {
    if let Some(why) = session.elsewhere() {
        return Err(why);
    }
    let needs = [
        FactGroup::Info,
        FactGroup::Nodes,
        FactGroup::Services,
        FactGroup::Tasks,
        FactGroup::Networks,
        FactGroup::Containers,
        FactGroup::Interfaces,
        FactGroup::Sockets,
    ];
    Ok(Snapshot::from_bundle(&session.partial(&needs).await))
}

async fn send(session: &Session, url: &Url) -> Result<Request, GapReason> {
    let snapshot = surroundings(session).await?;
    let entrance = Entrance::find(url, &snapshot, session.peers().await, session.options.request_at)?;
    if session.options.swarm_only && !entrance.is_public(url.port, &snapshot, session.options.request_at) {
        let reason = format!("port {} of {} is not published", url.port, entrance.addr);
        return Err(GapReason::NotApplicable { reason });
    }
    let answered = get(url, SocketAddr::new(entrance.addr, url.port), url.tls, FRONT_LIMIT).await?;
    let front = &answered.exchange;
    let mut behind = BehindProxy::default();
    if let Some(proxy) =
        entrance.container.filter(|_| front.reply.may_be_of_backend() || front.succeeded() && front.is_slow())
    {
        // Without root the proxy cannot be entered, and the answer of the published port still counts.
        behind = look_behind(session, url, proxy, &answered).await.unwrap_or_default();
    }
    let Entrance { other_node, service, .. } = entrance;
    let BehindProxy { backends, routing, is_held_back } = behind;
    let digest = swarm_os::sha256::of(url.to_string());
    Ok(Request { digest, other_node, service, front: answered.exchange, backends, routing, is_held_back })
}

/// Where the request enters the swarm.
struct Entrance<'a> {
    addr: IpAddr,
    other_node: Option<NodeName>,
    service: Option<String>,
    /// A container of that service on this node.
    container: Option<&'a Container>,
}

impl<'a> Entrance<'a> {
    /// Whether clients reach the same program there, and not one that only this node may talk to.
    fn is_public(&self, port: u16, snapshot: &Snapshot, serving: Option<IpAddr>) -> bool {
        let Some(host) = snapshot.hosts.first() else { return false };
        let mut of_mesh = host.networks.items().iter().flat_map(|network| &network.ports);
        if of_mesh.any(|published| published.published == port) {
            return true;
        }
        if self.other_node.is_some() {
            let service =
                snapshot.services.items().iter().find(|service| Some(&service.name) == self.service.as_ref());
            let node = snapshot.nodes.items().iter().find(|node| node.addr == Some(self.addr));
            let Some((service, node)) = service.zip(node) else { return serving == Some(self.addr) };
            let mut tasks = snapshot.tasks.items().iter().filter(|task| task.state == TaskState::Running);
            return service.ports.iter().any(|own| own.published == port && own.ingress)
                || tasks.any(|task| task.service == service.id && task.node.as_ref() == Some(&node.id));
        }
        // A web server in front of the swarm may trust requests from the loopback address.
        let is_web_server = [80, 443].contains(&port)
            && !self.addr.is_loopback()
            && swarm_facts::connection::sockets(host.listeners.items())
                .any(|socket| socket.port == port && socket.addr.is_unspecified());
        self.container.is_some() || is_web_server
    }

    fn find(
        url: &Url,
        snapshot: &'a Snapshot,
        peers: &[swarm_facts::link::Peer],
        serving: Option<IpAddr>,
    ) -> Result<Self, GapReason> {
        let not_here = |reason: &str| GapReason::NotApplicable { reason: reason.to_owned() };
        let host = snapshot.hosts.first().ok_or_else(|| not_here("no node was examined"))?;
        let own = &host.info.get().map_err(|gap| gap.why)?.swarm;
        let is_asked =
            |port: &&PublishedPort| port.published == url.port && port.protocol == Some(Protocol::Tcp);
        let mut services = snapshot.services.items().iter();
        let listed = services.find_map(|service| Some((service, service.ports.iter().find(is_asked)?)));
        // A worker knows the ports of the routing mesh, and those of its own tasks.
        let containers = host.containers.items();
        let mut of_mesh = host.networks.items().iter().flat_map(|network| &network.ports);
        let in_mesh = of_mesh.find(|port| port.published == url.port).map(|port| &port.service);
        let of_task = containers.iter().find(|container| container.ports.iter().any(|port| is_asked(&port)));
        let service =
            listed.map(|(service, _)| &service.name).or(in_mesh).or(of_task.map(|task| &task.service_name));
        let container = containers.iter().find(|container| Some(&container.service_name) == service);
        if !own.control_available && container.is_none() && peers.len() > MAX_SENDING_PEERS {
            return Err(not_here("this worker runs no task behind that port"));
        }
        let at = |addr, other_node| Ok(Self { addr, other_node, service: service.cloned(), container });

        // The user may ask about one node.
        let named = if url.host == "localhost" {
            Some([127, 0, 0, 1].into())
        } else {
            url.host.parse::<IpAddr>().ok()
        };
        if let Some(addr) = named {
            if addr.is_loopback() || host.interfaces.items().iter().any(|interface| interface.holds(addr)) {
                return at(addr, None);
            }
            let listed = snapshot
                .nodes
                .items()
                .iter()
                .find(|node| node.addr == Some(addr))
                .map(|node| node.name.clone());
            let known = || peers.iter().find(|peer| peer.addr == addr).map(|peer| NodeName(peer.label()));
            if let Some(name) = listed.or_else(known) {
                return at(addr, Some(name));
            }
        }
        // Only a request to another node passes a firewall and the address translation, as that of a client does.
        if let Some((service, port)) = listed {
            let running = snapshot
                .tasks
                .items()
                .iter()
                .filter(|task| task.service == service.id && task.state == TaskState::Running);
            let with_task: BTreeSet<_> = running.filter_map(|task| task.node.as_ref()).collect();
            let serves = |node: &&Node| {
                node.id != own.node_id
                    && node.state == NodeState::Ready
                    && (port.ingress || with_task.contains(&node.id))
            };
            for node in snapshot.nodes.items().iter().filter(serves) {
                if let Some(addr) = node.addr.filter(|addr| !addr.is_unspecified() && !addr.is_loopback()) {
                    return at(addr, Some(node.name.clone()));
                }
            }
        }
        if let Some(peer) = peers.iter().find(|peer| Some(peer.addr) == serving && of_task.is_none()) {
            return at(peer.addr, Some(NodeName(peer.label())));
        }
        let is_held = host
            .listeners
            .items()
            .iter()
            .any(|socket| socket.port == url.port && socket.protocol == Protocol::Tcp);
        match own.node_addr.filter(|_| service.is_some() || is_held) {
            Some(addr) => at(addr, None),
            None => Err(not_here("this node knows of nothing that has that port")),
        }
    }
}

/// The parts of a [`Request`] that are seen from inside the proxy.
#[derive(Default)]
struct BehindProxy {
    backends: Vec<Backend>,
    routing: Option<Routing>,
    is_held_back: bool,
}

async fn look_behind(
    session: &Session,
    url: &Url,
    proxy: &Container,
    front: &Answered,
) -> Result<BehindProxy, GapReason> {
    let (reply, length) = (front.exchange.reply, front.length);
    let client =
        Client { container: proxy.id.clone(), service: proxy.service_name.clone(), ..Client::default() };
    let inspected = inspected(session, &client).await?;
    let (directory, url, proxy) = (Arc::clone(Directory::of(session).await), url.clone(), proxy.clone());
    spawn_detached(move || {
        let process = Process::open(&proxy)?;
        let mut upstreams = directory.routes_of(&inspected.config.image, &client);
        if let Some(router) = Router::taking(&url, directory.services()) {
            upstreams.retain(|upstream| upstream.host == router.service.name);
        }
        let own = directory.services().iter().filter(|service| service.name == proxy.service_name);
        let published = own
            .flat_map(|service| &service.ports)
            .chain(&proxy.ports)
            .find(|port| port.published == url.port);
        let inside = Url { port: published.map_or(url.port, |port| port.target), ..url.clone() };
        let failed = Failed { url: &inside, reply, length };
        let (mut routing, mut may_be_refused) = (None, false);
        for (proxy, files) in files::of_proxies(&process) {
            upstreams.extend(swarm_facts::connection::upstreams(proxy, &files));
            may_be_refused |= failed.may_be_refused_by(proxy, &files);
            if proxy == Proxy::Nginx {
                routing = routing.or_else(|| nginx_route(&files, &inside, &mut upstreams));
            }
        }
        let (args, variable) =
            (inspected.args.as_deref().unwrap_or_default(), |name: &str| inspected.config.variable(name));
        let traefik =
            files::traefik(&inspected.config.image, args, variable, |path| files::text(&process, path));
        let options = traefik.as_ref().map_or(args, |(_, options)| options);
        let route_files = files::of_traefik_routes(&process, options);
        upstreams.extend(swarm_facts::connection::upstreams(Proxy::Traefik, &route_files));
        if swarm_facts::service::base_name(&inspected.config.image) == "traefik" || !route_files.is_empty() {
            let settings = [options, inspected.config.env.as_deref().unwrap_or_default()].concat();
            may_be_refused |= failed.may_be_refused_by_traefik(&settings, directory.services(), &route_files);
        }
        let candidates = candidates(&upstreams, &url, &directory).into_iter().take(MAX_BACKENDS);
        // A request that succeeded has been carried out, and a slow one is costly.
        if !reply.may_be_of_backend() {
            let unasked =
                candidates.map(|(host, port)| Backend { host: host.to_owned(), port, tasks: Vec::new() });
            return Ok(BehindProxy { backends: unasked.collect(), routing, is_held_back: false });
        }
        if may_be_refused {
            return Ok(BehindProxy { backends: Vec::new(), routing, is_held_back: candidates.len() > 0 });
        }
        process.enter()?;
        let ask = async |(host, port): (&str, u16)| {
            let addrs = directory.tasks(host, &proxy.attachments).into_iter().take(MAX_TASKS);
            let asked = addrs
                .map(|addr| get(&url, SocketAddr::new(addr, port), TLS_PORTS.contains(&port), BACKEND_LIMIT));
            Backend {
                host: host.to_owned(),
                port,
                tasks: join_all(asked)
                    .await
                    .into_iter()
                    .flatten()
                    .map(|answered| answered.exchange)
                    .collect(),
            }
        };
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        let runtime = runtime.map_err(|error| why(&error, "ask the backends"))?;
        let backends = runtime.block_on(join_all(candidates.map(ask)));
        Ok(BehindProxy { backends, routing, is_held_back: false })
    })
    .await
}

/// The upstream servers that may serve the host: those whose settings name it, or else those that name no host.
fn candidates<'a>(upstreams: &'a [Dependency], url: &Url, directory: &Directory) -> BTreeSet<(&'a str, u16)> {
    let (mut of_host, mut of_any) = (BTreeSet::new(), BTreeSet::new());
    for upstream in upstreams {
        let Some(port) = upstream.port.filter(|port| !NOT_HTTP_PORTS.contains(port)) else { continue };
        let sites: Vec<&str> = match &upstream.origin {
            Origin::File { proxy: Some(Proxy::Prometheus), .. } => continue,
            Origin::File { sites, .. } => sites.iter().map(String::as_str).collect(),
            // The words of its rules for Traefik, in whatever quotes: a wrong quote may be the very fault.
            _ => {
                let routed = directory.services().iter().filter(|service| service.name == upstream.host);
                let rules =
                    routed.flat_map(|service| service.labels.values()).filter(|rule| rule.contains("Host("));
                rules.flat_map(|rule| rule.split(['`', '\'', '"', '(', ')'])).collect()
            }
        };
        if sites.iter().any(|site| url.is_for(site)) {
            of_host.insert((upstream.host.as_str(), port));
        } else if sites.is_empty() {
            of_any.insert((upstream.host.as_str(), port));
        }
    }
    if of_host.is_empty() { of_any } else { of_host }
}
