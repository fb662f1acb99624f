//! Sends one request, and follows it through the redirects of its site.

use super::entrance::{Entrance, Surroundings};
use super::front_proxy::{BACKEND_LIMIT, FrontProxy};
use super::get::{HttpAnswer, Trail, http_get};
use super::http_ports;
use super::public::{self, PublicAnswer};
use super::sites::{self, StartPage};
use super::slow::{self, BRIEF_LIMIT, FRONT_LIMIT};
use crate::workloads::connections::directory::Directory;
use crate::{Session, join_all, join_at_most};
use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::time::{Duration, Instant};
use swarm_facts::connection::request::{PublicExchange, Redirects, Reply, Request, Sites, Url};
use swarm_facts::connection::router::Router;
use swarm_facts::connection::routes::Route;
use swarm_facts::connection::{Proxy, traefik_rule};
use swarm_facts::host::Protocol;
use swarm_facts::network::Network;
use swarm_facts::swarm::LocalState;
use swarm_facts::{FactGroup, GapReason, Snapshot, artifact};
use tokio::sync::OnceCell;

/// How long port 80 may take after that, behind a load balancer.
const SECOND_PORT_LIMIT: Duration = Duration::from_secs(4);
/// How long a repeat may take.
const REPEAT_LIMIT: Duration = Duration::from_secs(4);
/// A slower request is not repeated, because its repeats could come close to `REPEAT_LIMIT`.
const MAX_REPEATED_MS: u64 = 1_000;
/// The most requests for one URL at a published port.
const MAX_REQUESTS: usize = 8;
pub(super) const REQUEST_LIMIT: Duration = public::RESOLVE_LIMIT
    .saturating_add(FRONT_LIMIT)
    .saturating_add(SECOND_PORT_LIMIT)
    .saturating_add(REPEAT_LIMIT)
    .saturating_add(BACKEND_LIMIT);

/// Where a URL comes from.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Occasion {
    /// The command line.
    Typed,
    Configured,
    /// A proxy's routes, or a published port that speaks HTTP.
    Discovered(Sites),
}

impl Occasion {
    fn is_discovered(self) -> bool {
        matches!(self, Self::Discovered(_))
    }

    fn front_limit(self) -> Duration {
        match self {
            Self::Discovered(Sites::Brief) => BRIEF_LIMIT,
            _ => FRONT_LIMIT,
        }
    }
}

pub(super) struct Sender<'s> {
    pub(super) surroundings: Surroundings<'s>,
    session: &'s Session,
    directory: &'s Directory,
    /// By the name of the service or container.
    publishers: BTreeMap<String, Publisher>,
}

/// A service or a plain container that publishes ports.
#[derive(Default)]
struct Publisher {
    /// Maps each published port to the port inside the container.
    ports: BTreeMap<u16, u16>,
    /// The proxy is read only once, however many sites it has.
    proxy: OnceCell<Option<FrontProxy>>,
}

/// The first request of a chain of redirects.
struct Departure {
    url: Url,
    service: Option<String>,
    /// The port inside the container.
    target: u16,
}

/// The last request of a chain of redirects, and its answer.
struct Arrival<'s> {
    departure: Departure,
    url: Url,
    entrance: Entrance<'s>,
    answered: HttpAnswer,
    redirects: Redirects,
}

impl Arrival<'_> {
    fn has_same_answer_as(&self, public_answer: &PublicAnswer) -> bool {
        public_answer.public.exchange.reply == self.answered.exchange.reply
            && public_answer.signature == self.answered.signature
    }

    fn has_connected(&self) -> bool {
        !matches!(
            self.answered.exchange.reply,
            Reply::Refused | Reply::Unreachable
        )
    }

    /// Whether a brief request may have failed only for lack of time. Its connection gets half of that.
    fn has_timed_out(&self, began: Instant) -> bool {
        let has_ended = matches!(
            self.answered.exchange.reply,
            Reply::Status(_) | Reply::Refused
        );
        !has_ended && began.elapsed() >= BRIEF_LIMIT / 2
    }

    fn is_not_found(&self) -> bool {
        self.answered.exchange.reply == Reply::Status(404)
    }

    /// Whether a load balancer at the public address may have fetched its answer from another port. A 404 looks the same on both
    /// ports, so then only a different certificate reveals the balancer.
    fn may_be_bypassed_by(&self, public_answer: &PublicAnswer) -> bool {
        let public_certificate = &public_answer.public.exchange.certificate;
        let is_404_with_other_certificate =
            self.is_not_found() && *public_certificate != self.answered.exchange.certificate;
        let public_address_has_tls = public_certificate.is_some();
        public_address_has_tls
            && (!self.has_same_answer_as(public_answer) || is_404_with_other_certificate)
    }

    /// Whether the load balancer is more likely to use this request's port than the port of `other`.
    fn explains_better(&self, other: &Self, public_answer: &PublicAnswer) -> bool {
        if self.has_same_answer_as(public_answer) {
            return true;
        }
        // If neither port gives the public answer, the balancer wrote it itself. Then prefer the port that has the page.
        let has_page =
            self.answered.exchange.succeeded() || (other.is_not_found() && !self.is_not_found());
        !other.has_same_answer_as(public_answer) && has_page
    }
}

impl<'s> Sender<'s> {
    pub(super) async fn new(session: &'s Session) -> Result<Self, GapReason> {
        use FactGroup::{Info, Interfaces, Networks, Nodes, Services, Sockets, Tasks};
        // A client that may reach only the swarm cannot be held to that from another machine.
        let is_off_node = session.is_api_only() && !session.options.swarm_only;
        if let Some(why) = session.off_node_gap().filter(|_| !is_off_node) {
            return Err(why);
        }

        let snapshot = Snapshot::from_bundle(
            &session
                .partial(&[Info, Nodes, Services, Tasks, Networks, Interfaces, Sockets])
                .await,
        );
        let directory = &**Directory::of(session).await;
        let publishers = find_publishers(
            directory,
            session.fact::<artifact::Networks>().await.items(),
        );
        let surroundings = Surroundings {
            snapshot,
            peers: session.peers().await,
            containers: directory.containers(),
            serving: session.options.request_at,
            is_off_node,
        };
        Ok(Self {
            surroundings,
            session,
            directory,
            publishers,
        })
    }

    async fn proxy(&self, name: &str) -> Option<&FrontProxy> {
        let publisher = self.publishers.get(name)?;
        publisher
            .proxy
            .get_or_init(|| self.read_proxy(name))
            .await
            .as_ref()
    }

    async fn read_proxy(&self, name: &str) -> Option<FrontProxy> {
        match self
            .surroundings
            .containers
            .iter()
            .find(|container| container.workload() == name && !self.surroundings.is_off_node)
        {
            Some(container) => match FrontProxy::on_this_node(self.session, container).await {
                Ok(proxy) => Some(proxy),
                // Without root the proxy cannot be entered. Its labels and configs still name its sites.
                Err(_) => FrontProxy::on_other_node(self.session, name).await,
            },
            None => FrontProxy::on_other_node(self.session, name).await,
        }
    }

    /// The sites of all proxies that publish a port, and the other published ports that speak HTTP.
    pub(super) async fn start_pages(&self) -> Vec<StartPage> {
        let of_publishers = self.publishers.iter().map(async |(name, publisher)| {
            match self.proxy(name).await.map(FrontProxy::routes) {
                Some(routes) if !routes.is_empty() => {
                    sites::start_pages(routes, &publisher.ports, self.directory)
                }
                _ => {
                    http_ports::start_pages(name, &publisher.ports, self.directory, self.session)
                        .await
                }
            }
        });
        let pages = join_at_most(super::PARALLEL, of_publishers).await;
        pages.into_iter().flatten().collect()
    }

    pub(super) async fn send(&self, asked: &Url, occasion: Occasion) -> Result<Request, GapReason> {
        let resolved = self.resolve(&asked.host, occasion).await;
        // A route may name a host that leads to another swarm, so its request goes to a node of this one.
        let is_only_for_nodes = self.surroundings.is_off_node && occasion.is_discovered();
        let host_addrs = resolved.as_deref().filter(|_| !is_only_for_nodes);
        let host_addrs = host_addrs.unwrap_or_default();
        let (url, entrance) = self.choose_entrance(asked, host_addrs)?;

        let began = Instant::now();
        let deadline = began + occasion.front_limit();
        let may_leave_swarm = !occasion.is_discovered() && !self.session.options.swarm_only;
        let outside = if may_leave_swarm {
            public::untried_addresses(host_addrs, entrance.addr)
        } else {
            Vec::new()
        };
        let public_requests = outside
            .into_iter()
            .map(|addr| public::request_at(addr, asked, deadline));
        let (arrival, public) = tokio::join!(
            self.follow_redirects(url, entrance, host_addrs, deadline, occasion),
            join_all(public_requests)
        );
        let mut arrival = arrival?;
        let mut public: Vec<PublicAnswer> = public.into_iter().flatten().collect();
        let addr = arrival.entrance.addr;
        if self.surroundings.is_off_node && !arrival.has_connected() {
            if host_addrs.contains(&addr) {
                // If a node answers, the fault lies in front of the swarm.
                if let Some(at_node) = self.ask_node_instead(asked, addr).await {
                    let failed = std::mem::replace(&mut arrival, at_node);
                    public.push(PublicAnswer::of(failed.answered, failed.redirects));
                }
            } else if arrival.answered.exchange.reply == Reply::Unreachable {
                let what = format!("this machine does not reach {addr}, the address of a node");
                return Err(GapReason::Unreachable { what });
            }
        }

        if let Occasion::Discovered(Sites::Brief | Sites::Patient) = occasion {
            match arrival.answered.exchange.reply {
                // The probes of the port judge that. A firewall may well keep out the other nodes, and let clients in.
                Reply::Unreachable if arrival.entrance.other_node.is_some() => {
                    let what = format!("{addr} takes no connection to its port from here");
                    return Err(GapReason::Unreachable { what });
                }
                // Through the API alone there are no such probes.
                Reply::Refused if self.surroundings.is_off_node => {
                    let what = format!(
                        "{addr} refuses the connection, so nothing listens there, or a firewall rejects this machine"
                    );
                    return Err(GapReason::Undecidable { what });
                }
                _ => {}
            }
        }

        if occasion.is_discovered() && self.may_be_turned_away(&arrival).await {
            let reason = "its proxy turns such a request away, which may be on purpose".to_owned();
            return Err(GapReason::NotApplicable { reason });
        }

        // A load balancer may use port 80 although the proxy has port 443 too. Its answer shows which one.
        let mut discarded = Vec::new();
        if arrival.departure.url.tls
            && let Some(public_answer) = public
                .iter()
                .find(|public_answer| arrival.may_be_bypassed_by(public_answer))
            && let Some((plain, entrance)) = self.without_tls(asked, host_addrs)
        {
            let deadline = Instant::now() + SECOND_PORT_LIMIT;
            let mut other = self
                .follow_redirects(plain, entrance, host_addrs, deadline, occasion)
                .await?;
            let is_redirected_to_https = other.url.tls;
            if !is_redirected_to_https && other.explains_better(&arrival, public_answer) {
                std::mem::swap(&mut arrival, &mut other);
                arrival.departure.service = arrival.entrance.service.clone();
            }
            discarded.extend(other.redirects.followed);
            discarded.push(other.answered.exchange);
        }

        let public = public.into_iter().map(|public_answer| PublicExchange {
            is_same_page: public_answer.signature == arrival.answered.signature,
            ..public_answer.public
        });
        let mut request = Request {
            digest: swarm_os::sha256::of(asked.to_string()),
            url: Some(self.without_secrets(&arrival.url, None)),
            other_node: arrival.entrance.other_node.clone(),
            service: arrival.entrance.service.clone(),
            front: arrival.answered.exchange.clone(),
            redirects: arrival.redirects.clone(),
            public: public.collect(),
            resolved,
            skips_tls: arrival.departure.url != *asked,
            discarded,
            repeats: Vec::new(),
            is_discovered: occasion.is_discovered(),
            backends: Vec::new(),
            first_backends: Vec::new(),
            ends_at_login: asked.is_diverted_to_login(&arrival.url),
            routing: None,
            is_held_back: false,
            is_default_site: false,
            expects_balancer: false,
            is_cut_short: occasion.front_limit() == BRIEF_LIMIT && arrival.has_timed_out(began),
        };
        if request.is_cut_short {
            return Ok(request);
        }

        if let Some(proxy) = self
            .proxy(request.service.as_deref().unwrap_or_default())
            .await
        {
            self.examine_proxy(&mut request, proxy, arrival).await;
        } else {
            self.repeat(&mut request, &arrival.url).await;
        }
        Ok(request)
    }

    /// Whether a rule of nginx may have given this answer to our request, and not to those of visitors.
    async fn may_be_turned_away(&self, arrival: &Arrival<'_>) -> bool {
        let status = match arrival.answered.exchange.reply {
            Reply::Status(status @ 500..) => status,
            // nginx's code for a connection that it closes without an answer.
            Reply::NotHttp => 444,
            _ => return false,
        };
        let name = arrival.entrance.service.as_deref().unwrap_or_default();
        let routes = self.proxy(name).await.map_or_default(FrontProxy::routes);
        if routes.is_empty() {
            // Without its routes we know no name of a site, and generated files answer other names so.
            let mut tasks = self.directory.containers().iter();
            let task = tasks.find(|task| task.workload() == name);
            let service = self.directory.service(name);
            let image = service
                .map(|service| &service.image)
                .or(task.map(|task| &task.image));
            return status == 503 && image.is_some_and(|image| Proxy::in_image(image).is_some());
        }
        let is_meant = |route: &&Route| route.hosts.is_empty() || route.names_host(&arrival.url);
        let mut meant = routes.iter().filter(is_meant);
        meant.any(|route| route.conditional_statuses.contains(&status))
    }

    /// The answer of a node that serves the port. `None` if it takes no connection either, or if it is the one that has `failed`.
    async fn ask_node_instead(&self, asked: &Url, failed: IpAddr) -> Option<Arrival<'s>> {
        if self.surroundings.is_node(failed) {
            return None;
        }
        let (url, entrance) = self.choose_entrance(asked, &[]).ok()?;
        let deadline = Instant::now() + SECOND_PORT_LIMIT;
        let arrival = self
            .follow_redirects(url, entrance, &[], deadline, Occasion::Configured)
            .await;
        arrival.ok().filter(Arrival::has_connected)
    }

    /// Returns `None` if the host's addresses play no part in the request: `swarm_only` forbids asking DNS, or a proxy's route
    /// names `localhost` or an IP address, which the user did not ask to dial.
    async fn resolve(&self, host: &str, occasion: Occasion) -> Option<Vec<IpAddr>> {
        match public::resolve_without_dns(host) {
            Some(_) if occasion.is_discovered() => None,
            Some(addrs) => Some(addrs),
            None if self.session.options.swarm_only => None,
            None => Some(public::resolve(host).await),
        }
    }

    /// Returns the URL to request, and where to send it.
    fn choose_entrance(
        &self,
        asked: &Url,
        host_addrs: &[IpAddr],
    ) -> Result<(Url, Entrance<'s>), GapReason> {
        let direct = Entrance::find(asked.port, host_addrs, &self.surroundings);
        // The URL's own port is used if something serves it, or if the host resolves to the node, so that clients dial it too.
        let is_direct = direct
            .as_ref()
            .is_ok_and(|entrance| entrance.is_taken || host_addrs.contains(&entrance.addr));
        // A load balancer may terminate TLS in front of the swarm, so fall back to port 80.
        let (url, entrance) = if !is_direct && let Some(plain) = self.without_tls(asked, host_addrs)
        {
            plain
        } else {
            (asked.clone(), direct?)
        };

        if self.session.options.swarm_only && !entrance.is_public(url.port, &self.surroundings) {
            let reason = format!("port {} of {} is not published", url.port, entrance.addr);
            return Err(GapReason::NotApplicable { reason });
        }
        Ok((url, entrance))
    }

    /// Records how the proxy routes the request, repeats the request, and asks the backends if it has failed.
    async fn examine_proxy(&self, request: &mut Request, proxy: &FrontProxy, arrival: Arrival<'s>) {
        let Arrival {
            departure,
            url: last,
            entrance,
            mut answered,
            ..
        } = arrival;
        let inside = Url {
            port: entrance.target,
            ..last.clone()
        };
        request.url = Some(self.without_secrets(&last, Some(proxy)));
        (request.backends, request.routing) = proxy.backends(&inside);

        // After a redirect to another path of the same proxy, also record the backends of the path that was asked for.
        if last.path != departure.url.path && departure.service == request.service {
            (request.first_backends, _) = proxy.backends(&Url {
                port: departure.target,
                ..departure.url.clone()
            });
            // The first port may have no backends because it only redirects to https. Then look the path up at the last port.
            if request.first_backends.is_empty() {
                (request.first_backends, _) = proxy.backends(&Url {
                    path: departure.url.path,
                    ..inside.clone()
                });
            }
        }
        request.is_default_site = proxy.lacks_site(&inside, &answered);
        request.expects_balancer = proxy.expects_balancer();

        // A rate limit would turn the repeats away.
        let is_guarded = proxy
            .routes()
            .iter()
            .any(|route| route.is_guarded && (route.hosts.is_empty() || route.names_host(&last)));
        if !is_guarded && let Some(failed) = self.repeat(request, &last).await {
            answered = failed;
        }

        // Bypass the proxy only for a request that has failed.
        if request.front.reply.may_be_of_backend() && !request.backends.is_empty() {
            request.is_held_back = proxy.may_have_refused(&inside, &answered);
            if !request.is_held_back {
                proxy.ask_backends(&mut request.backends, &last).await;
            }
        }
        request.is_default_site |= request.is_discovered
            && proxy.has_answered_without_route(&inside, &answered, &request.backends);
    }

    /// Repeats a successful request once for each replica on its path, because load balancers take the replicas in turn.
    /// If a repeat fails, it replaces `request.front` and is returned.
    async fn repeat(&self, request: &mut Request, url: &Url) -> Option<HttpAnswer> {
        let has_page = request.front.succeeded() && !request.front.is_redirect();
        if !has_page || request.front.took_ms > MAX_REPEATED_MS {
            return None;
        }

        let backend_replicas = request
            .backends
            .iter()
            .map(|backend| self.replicas(&backend.host))
            .sum::<usize>()
            .max(1);
        let front_replicas = self.replicas(request.service.as_deref()?);
        let total_requests = (front_replicas * backend_replicas).min(MAX_REQUESTS);
        // The first of these requests has been sent already.
        let repeats =
            (1..total_requests).map(|_| http_get(url, request.front.addr, url.tls, REPEAT_LIMIT));
        let mut answers: Vec<HttpAnswer> = join_all(repeats).await.into_iter().flatten().collect();

        let failed = answers
            .iter()
            .position(is_failed_repeat)
            .map(|index| answers.remove(index));
        request.repeats = answers
            .into_iter()
            .map(|answered| answered.exchange)
            .collect();
        let failed = failed?;
        let first = std::mem::replace(&mut request.front, failed.exchange.clone());
        request.repeats.push(first);
        Some(failed)
    }

    /// The number of tasks behind a name, by the records of service discovery or the service's spec, whichever has more. At least 1.
    fn replicas(&self, host: &str) -> usize {
        let name = host.trim_start_matches("tasks.");
        let networks = self
            .surroundings
            .snapshot
            .hosts
            .iter()
            .flat_map(|host| host.networks.items());
        let recorded = networks.map(|network| {
            network
                .records
                .iter()
                .flatten()
                .filter(|record| record.may_go_by(name))
                .count()
        });
        let listed = self
            .directory
            .services()
            .iter()
            .filter(|service| service.is_called(name));
        let wanted = listed.filter_map(|service| usize::try_from(service.replicas?).ok());
        recorded.chain(wanted).fold(1, usize::max)
    }

    /// Returns the plain HTTP request that a load balancer would send after terminating TLS.
    fn without_tls(&self, asked: &Url, host_addrs: &[IpAddr]) -> Option<(Url, Entrance<'s>)> {
        let entrance = Entrance::find(80, host_addrs, &self.surroundings)
            .ok()
            .filter(|entrance| entrance.is_taken)?;
        if !asked.tls || asked.port != 443 {
            return None;
        }
        let plain = Url {
            tls: false,
            port: 80,
            ..asked.clone()
        };
        Some((plain, entrance))
    }

    async fn follow_redirects(
        &self,
        mut url: Url,
        mut entrance: Entrance<'s>,
        host_addrs: &[IpAddr],
        deadline: Instant,
        occasion: Occasion,
    ) -> Result<Arrival<'s>, GapReason> {
        let departure = Departure {
            url: url.clone(),
            service: entrance.service.clone(),
            target: entrance.target,
        };
        let mut trail = Trail::default();
        loop {
            let limit = deadline.saturating_duration_since(Instant::now());
            let addr = SocketAddr::new(entrance.addr, url.port);
            let answered = match occasion {
                Occasion::Discovered(Sites::Brief) => slow::get_briefly(&url, addr, limit).await?,
                Occasion::Discovered(_) => slow::get_patiently(&url, addr, limit).await?,
                _ => http_get(&url, addr, url.tls, limit).await?,
            };

            if let Some(next) = trail.next(&url, &answered)
                && let Some(next_entrance) = self.entrance_for_redirect(&url, &next, host_addrs)
            {
                trail.redirects.followed.push(answered.exchange);
                url = next;
                entrance = next_entrance;
            } else {
                return Ok(Arrival {
                    departure,
                    url,
                    entrance,
                    answered,
                    redirects: trail.redirects,
                });
            }
        }
    }

    /// Returns `None` if the redirect must not be followed. An application must not steer the doctor to a port that only this node may use.
    fn entrance_for_redirect(
        &self,
        from: &Url,
        to: &Url,
        host_addrs: &[IpAddr],
    ) -> Option<Entrance<'s>> {
        let entrance = Entrance::find(to.port, host_addrs, &self.surroundings).ok()?;
        let is_allowed = to.port == from.port || entrance.is_public(to.port, &self.surroundings);
        // A browser would be redirected to port 443 of this node and find it closed, which the report should show.
        let is_closed_https =
            to.port == 443 && !entrance.is_taken && host_addrs.contains(&entrance.addr);
        let may_follow = is_allowed || (is_closed_https && !self.session.options.swarm_only);
        may_follow.then_some(entrance)
    }

    /// Keeps only the part of the path that a route names, and replaces the rest with an asterisk.
    fn without_secrets(&self, url: &Url, proxy: Option<&FrontProxy>) -> Url {
        let mut prefixes: Vec<&str> = proxy
            .iter()
            .flat_map(|proxy| proxy.routes())
            .map(|route| route.path.as_str())
            .collect();
        for router in Router::all(self.directory.services()) {
            prefixes.extend(
                ["Path", "PathPrefix"]
                    .into_iter()
                    .flat_map(|matcher| traefik_rule::values(router.rule, matcher)),
            );
        }

        let matching = prefixes
            .into_iter()
            .chain(["/"])
            .filter(|prefix| url.path_alone().starts_with(prefix));
        let known = matching
            .max_by_key(|prefix| prefix.len())
            .unwrap_or_default();
        let rest = if known == url.path_alone() { "" } else { "*" };
        Url {
            path: format!("{known}{rest}"),
            ..url.clone()
        }
        .masked()
    }
}

/// Whether anything publishes a port on a member of a swarm. That is cheap to tell, and spares most of [`Sender::new`].
pub(super) async fn may_serve_sites(session: &Session) -> bool {
    let (info, directory) = tokio::join!(session.fact::<artifact::Info>(), Directory::of(session));
    let networks = session.fact::<artifact::Networks>().await.items();
    let is_member = info
        .peek()
        .is_some_and(|info| info.swarm.state == LocalState::Active);
    is_member && !find_publishers(directory, networks).is_empty()
}

fn find_publishers(directory: &Directory, networks: &[Network]) -> BTreeMap<String, Publisher> {
    let mut publishers: BTreeMap<String, Publisher> = BTreeMap::new();
    let mut add = |name: &str, published, target| {
        let publisher = publishers.entry(name.to_owned()).or_default();
        publisher.ports.insert(published, target);
    };

    for service in directory.services() {
        for port in &service.ports {
            if port.protocol == Some(Protocol::Tcp) {
                add(&service.name, port.published, port.target);
            }
        }
    }
    for network in networks {
        for port in &network.ports {
            add(&port.service, port.published, port.target);
        }
    }
    for container in directory.containers() {
        for (published, target) in container.public_ports() {
            add(container.workload(), published, target);
        }
    }
    publishers
}

/// A client error does not count, because a link that works only once gives one on the second request.
fn is_failed_repeat(answered: &HttpAnswer) -> bool {
    !matches!(
        answered.exchange.reply,
        Reply::Status(..500) | Reply::Unfinished(_)
    )
}
