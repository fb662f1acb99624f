//! Sends one request, and follows it through the redirects of its site.

use super::behind::{BACKEND_LIMIT, FrontProxy};
use super::entrance::{Entrance, Surroundings};
use super::get::{Answered, Trail, get};
use super::{public, sites};
use crate::connections::directory::Directory;
use crate::{Session, join_all};
use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::time::{Duration, Instant};
use swarm_facts::connection::request::{PublicExchange, Redirects, Reply, Request, Url};
use swarm_facts::connection::router::Router;
use swarm_facts::connection::traefik_rule;
use swarm_facts::host::Protocol;
use swarm_facts::{FactGroup, GapReason, Snapshot};
use tokio::sync::OnceCell;

/// How long the published port may take to answer, with all redirects.
const FRONT_LIMIT: Duration = Duration::from_secs(10);
/// How long port 80 may take after that, behind a load balancer.
const SECOND_PORT_LIMIT: Duration = Duration::from_secs(4);
/// How long a repeat may take. Only a request that took less than a quarter of that is repeated.
const REPEAT_LIMIT: Duration = Duration::from_secs(4);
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
    Typed,
    RunningContainer,
    Discovered,
}

pub(super) struct Sender<'s> {
    pub(super) around: Surroundings<'s>,
    session: &'s Session,
    directory: &'s Directory,
    /// By the name of the service or container.
    publishers: BTreeMap<String, Publisher>,
}

#[derive(Default)]
struct Publisher {
    /// Its published ports, each with the port inside.
    ports: BTreeMap<u16, u16>,
    /// It is read once, however many sites it has.
    proxy: OnceCell<Option<FrontProxy>>,
}

/// The end of a request's way through the redirects.
struct Arrival<'s> {
    url: Url,
    entrance: Entrance<'s>,
    answered: Answered,
    redirects: Redirects,
}

impl Arrival<'_> {
    /// Whether a public address gave the same answer.
    fn is_like(&self, (public, signature): &(PublicExchange, String)) -> bool {
        public.exchange.reply == self.answered.exchange.reply
            && *signature == self.answered.signature
    }

    /// Whether a public address may have got its answer at another port. A 404 looks the same at both, so there it takes a
    /// certificate of its own to show a load balancer.
    fn may_be_bypassed_by(&self, outer: &(PublicExchange, String)) -> bool {
        let (own, theirs) = (&self.answered.exchange, &outer.0.exchange);
        let is_ambiguous = own.reply == Reply::Status(404) && theirs.certificate != own.certificate;
        theirs.certificate.is_some() && (!self.is_like(outer) || is_ambiguous)
    }
}

impl<'s> Sender<'s> {
    pub(super) async fn new(session: &'s Session) -> Result<Self, GapReason> {
        use FactGroup::{Info, Interfaces, Networks, Nodes, Services, Sockets, Tasks};
        if let Some(why) = session.elsewhere() {
            return Err(why);
        }
        let snapshot = Snapshot::from_bundle(
            &session
                .partial(&[Info, Nodes, Services, Tasks, Networks, Interfaces, Sockets])
                .await,
        );
        let directory = &**Directory::of(session).await;
        let mut publishers: BTreeMap<String, Publisher> = BTreeMap::new();
        let mut add = |name: &str, published, inside| {
            publishers
                .entry(name.to_owned())
                .or_default()
                .ports
                .insert(published, inside)
        };
        for service in directory.services() {
            for port in service
                .ports
                .iter()
                .filter(|port| port.protocol == Some(Protocol::Tcp))
            {
                add(&service.name, port.published, port.target);
            }
        }
        for port in snapshot
            .hosts
            .iter()
            .flat_map(|host| host.networks.items())
            .flat_map(|network| &network.ports)
        {
            add(&port.service, port.published, port.target);
        }
        for container in directory.containers() {
            for (published, inside) in container.public_ports() {
                add(container.workload(), published, inside);
            }
        }
        let (peers, containers) = (session.peers().await, directory.containers());
        let around = Surroundings {
            snapshot,
            peers,
            containers,
            serving: session.options.request_at,
        };
        Ok(Self {
            around,
            session,
            directory,
            publishers,
        })
    }

    async fn proxy(&self, name: &str) -> Option<&FrontProxy> {
        let read = async || match self
            .around
            .containers
            .iter()
            .find(|container| container.workload() == name)
        {
            // Without root the proxy cannot be entered, and the answer of the published port still counts.
            Some(container) => FrontProxy::on_this_node(self.session, container).await.ok(),
            None => FrontProxy::elsewhere(self.session, name).await,
        };
        self.publishers
            .get(name)?
            .proxy
            .get_or_init(read)
            .await
            .as_ref()
    }

    /// The sites of all proxies that publish a port.
    pub(super) async fn start_pages(&self) -> Vec<(Url, Option<&'static str>)> {
        let mut pages = Vec::new();
        for (name, publisher) in &self.publishers {
            if let Some(proxy) = self.proxy(name).await {
                pages.extend(sites::start_pages(
                    proxy.routes(),
                    &publisher.ports,
                    self.directory,
                ));
            }
        }
        pages
    }

    pub(super) async fn send(&self, asked: &Url, occasion: Occasion) -> Result<Request, GapReason> {
        let swarm_only = self.session.options.swarm_only;
        let resolved = match public::literal(&asked.host) {
            Some(_) if occasion == Occasion::Discovered => None,
            None if !swarm_only => Some(public::resolve(&asked.host).await),
            literal => literal,
        };
        let named = resolved.as_deref().unwrap_or_default();
        let (mut url, mut entrance) = (
            asked.clone(),
            Entrance::find(asked.port, named, &self.around),
        );
        // TLS may end in front of the swarm.
        if !entrance
            .as_ref()
            .is_ok_and(|entrance| entrance.is_taken || named.contains(&entrance.addr))
            && let Some((plain, there)) = self.without_tls(asked, named)
        {
            (url, entrance) = (plain, Ok(there));
        }
        let entrance = entrance?;
        if swarm_only && !entrance.is_public(url.port, &self.around) {
            let reason = format!("port {} of {} is not published", url.port, entrance.addr);
            return Err(GapReason::NotApplicable { reason });
        }

        let until = Instant::now() + FRONT_LIMIT;
        let may_leave = occasion == Occasion::Typed && !swarm_only;
        let outside = if may_leave {
            public::untried(named, entrance.addr)
        } else {
            Vec::new()
        };
        let mut first = (
            entrance.service.clone(),
            Url {
                port: entrance.target,
                ..url.clone()
            },
        );
        let (arrival, public) = tokio::join!(
            self.follow(url.clone(), entrance, named, until),
            join_all(
                outside
                    .into_iter()
                    .map(|addr| public::request_at(addr, asked, until))
            )
        );
        let (mut arrival, mut discarded) = (arrival?, Vec::new());
        // A load balancer may use port 80 although the proxy has port 443 too. Its answer shows which one.
        if url.tls
            && let Some(outer) = public
                .iter()
                .flatten()
                .find(|outer| arrival.may_be_bypassed_by(outer))
            && let Some((plain, entrance)) = self.without_tls(asked, named)
        {
            let inside = Url {
                port: entrance.target,
                ..plain.clone()
            };
            let mut other = self
                .follow(
                    plain.clone(),
                    entrance,
                    named,
                    Instant::now() + SECOND_PORT_LIMIT,
                )
                .await?;
            // An answer that neither port gives is the balancer's own, so the port that has the page counts.
            let lacks_page = |at: &Arrival| at.answered.exchange.reply == Reply::Status(404);
            let has_page =
                other.answered.exchange.succeeded() || lacks_page(&arrival) && !lacks_page(&other);
            let is_better = other.is_like(outer) || !arrival.is_like(outer) && has_page;
            if !other.url.tls && is_better {
                std::mem::swap(&mut arrival, &mut other);
                (url, first) = (plain, (arrival.entrance.service.clone(), inside));
            }
            discarded.extend(
                other
                    .redirects
                    .followed
                    .into_iter()
                    .chain([other.answered.exchange]),
            );
        }
        let Arrival {
            url: last,
            entrance,
            answered,
            redirects,
        } = arrival;
        let compared = |(public, signature)| PublicExchange {
            is_same_page: signature == answered.signature,
            ..public
        };
        let mut request = Request {
            digest: swarm_os::sha256::of(asked.to_string()),
            url: Some(self.without_secrets(&last, None)),
            other_node: entrance.other_node,
            service: entrance.service,
            front: answered.exchange.clone(),
            redirects,
            public: public.into_iter().flatten().map(compared).collect(),
            resolved,
            skips_tls: url != *asked,
            discarded,
            repeats: Vec::new(),
            is_discovered: occasion == Occasion::Discovered,
            backends: Vec::new(),
            first_backends: Vec::new(),
            routing: None,
            is_held_back: false,
            is_default_site: false,
            expects_balancer: false,
        };
        let Some(proxy) = self
            .proxy(request.service.as_deref().unwrap_or_default())
            .await
        else {
            self.repeat(&mut request, &last).await;
            return Ok(request);
        };
        let inside = Url {
            port: entrance.target,
            ..last.clone()
        };
        request.url = Some(self.without_secrets(&last, Some(proxy)));
        (request.backends, request.routing) = proxy.backends(&inside);
        if last.path != url.path && first.0 == request.service {
            (request.first_backends, _) = proxy.backends(&first.1);
            // The first redirect may only have led to https.
            if request.first_backends.is_empty() {
                (request.first_backends, _) = proxy.backends(&Url {
                    path: url.path,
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
        let answered = if is_guarded {
            answered
        } else {
            self.repeat(&mut request, &last).await.unwrap_or(answered)
        };
        // Only a request that has failed is taken around the proxy.
        if request.front.reply.may_be_of_backend() && !request.backends.is_empty() {
            request.is_held_back = proxy.may_have_refused(&inside, &answered);
            if !request.is_held_back {
                proxy.ask(&mut request.backends, &last).await;
            }
        }
        Ok(request)
    }

    /// Repeats a request that succeeded until each replica on its way has had one, because load balancers take them in turn. If one of
    /// these fails, it takes the place of the first, and is returned.
    async fn repeat(&self, request: &mut Request, url: &Url) -> Option<Answered> {
        if !request.front.succeeded()
            || request.front.is_redirect()
            || request.front.took_ms > MAX_REPEATED_MS
        {
            return None;
        }
        let backends = request
            .backends
            .iter()
            .map(|backend| self.replicas(&backend.host))
            .sum::<usize>()
            .max(1);
        let ways = (self.replicas(request.service.as_deref()?) * backends).min(MAX_REQUESTS);
        let repeats = (1..ways).map(|_| get(url, request.front.addr, url.tls, REPEAT_LIMIT));
        let mut answers: Vec<Answered> = join_all(repeats).await.into_iter().flatten().collect();
        // A link that works only once gets a client error the second time.
        let has_failed = |answered: &Answered| {
            !matches!(
                answered.exchange.reply,
                Reply::Status(..500) | Reply::Unfinished(_)
            )
        };
        let failed = answers
            .iter()
            .position(has_failed)
            .map(|at| answers.remove(at));
        request.repeats = answers
            .into_iter()
            .map(|answered| answered.exchange)
            .collect();
        let failed = failed?;
        request.repeats.push(std::mem::replace(
            &mut request.front,
            failed.exchange.clone(),
        ));
        Some(failed)
    }

    /// The number of tasks behind a name, by the records of service discovery. At least 1.
    fn replicas(&self, host: &str) -> usize {
        let name = host.trim_start_matches("tasks.");
        let networks = self
            .around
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

    /// Where a load balancer that ends TLS would send the request.
    fn without_tls(&self, asked: &Url, named: &[IpAddr]) -> Option<(Url, Entrance<'s>)> {
        let entrance = Entrance::find(80, named, &self.around)
            .ok()
            .filter(|entrance| entrance.is_taken)?;
        (asked.tls && asked.port == 443).then(|| {
            (
                Url {
                    tls: false,
                    port: 80,
                    ..asked.clone()
                },
                entrance,
            )
        })
    }

    async fn follow(
        &self,
        mut url: Url,
        mut entrance: Entrance<'s>,
        named: &[IpAddr],
        until: Instant,
    ) -> Result<Arrival<'s>, GapReason> {
        let mut trail = Trail::default();
        loop {
            let limit = until.saturating_duration_since(Instant::now());
            let answered = get(
                &url,
                SocketAddr::new(entrance.addr, url.port),
                url.tls,
                limit,
            )
            .await?;
            let next = trail.next(&url, &answered).and_then(|next| {
                let there = Entrance::find(next.port, named, &self.around).ok()?;
                // An application must not steer the doctor to a port that only this node may talk to.
                let is_allowed = next.port == url.port || there.is_public(next.port, &self.around);
                let is_closed = next.port == 443 && !there.is_taken && named.contains(&there.addr);
                (is_allowed || is_closed && !self.session.options.swarm_only)
                    .then_some((next, there))
            });
            let Some(next) = next else {
                return Ok(Arrival {
                    url,
                    entrance,
                    answered,
                    redirects: trail.redirects,
                });
            };
            trail.redirects.followed.push(answered.exchange);
            (url, entrance) = next;
        }
    }

    /// The URL with only that part of its path which a route names, and an asterisk for the rest.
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
