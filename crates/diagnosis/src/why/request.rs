//! The hops of a request that was sent. Its answer decides whether the site works; the first place where the answers of the proxy
//! and of its backends differ is where it breaks.

use super::{AnswerBuilder, State};
use swarm_checks::service::serving::{self, Symptom, unrouted};
use swarm_facts::connection::request::{Backend, Exchange, Reply, Request, Served, Url};
use swarm_facts::connection::router::Router;
use swarm_facts::{Host, NodeName, Sourced, Timestamp};
use swarm_model::paths::ClientService;
use swarm_model::{CheckContext, Condition, Subject};

/// A request, with the node that sent it.
#[derive(Clone, Copy)]
pub struct SentRequest<'a> {
    /// That node.
    pub from: &'a Host,
    /// What came back.
    pub request: &'a Sourced<Request>,
}

impl SentRequest<'_> {
    /// The node that it went to. A worker knows only the addresses of the others.
    pub(super) fn node(&self, ctx: &CheckContext<'_>) -> NodeName {
        match self.request.other_node {
            Some(_) => ctx.name_of(self.request.front.addr.ip()),
            None => self.from.name.clone(),
        }
    }

    pub(super) fn symptom(&self) -> Symptom {
        let front = &self.request.front;
        if front.is_slow() || front.reply == Reply::Status(504) { Symptom::Delay } else { Symptom::Error }
    }

    pub(super) fn has_unreached_backend(&self) -> bool {
        self.request
            .backends
            .iter()
            .flat_map(|backend| &backend.tasks)
            .any(|task| task.reply == Reply::Unreachable)
    }

    /// Whether it got as far as a server that speaks HTTP, or that hangs.
    pub(super) fn has_arrived(&self) -> bool {
        !matches!(
            self.request.front.reply,
            Reply::Refused | Reply::Unreachable | Reply::NoHandshake | Reply::NotHttp
        )
    }
}

impl<'a> AnswerBuilder<'a, '_> {
    /// Answers from the requests that the examined nodes sent, of which there is at least one.
    pub(super) fn requested(&mut self, url: &Url, all: &[SentRequest<'a>]) {
        // A failure says more than a success, the view from inside the proxy more than none, and another node more than the own.
        let rank = |sent: &&SentRequest<'_>| {
            let request = &sent.request.value;
            (
                request.service.is_some() || request.other_node.is_some(),
                state(&request.front),
                !request.backends.is_empty() || request.routing.is_some(),
                request.other_node.is_some(),
            )
        };
        let Some(&sent) = all.iter().max_by_key(rank) else { return };
        let (request, front) = (&sent.request.value, &sent.request.front);
        let known_service = all.iter().find_map(|other| other.request.service.as_deref());
        let node = &sent.node(self.ctx);
        let server = known_service.map_or_else(|| format!("port {} of {node}", url.port), str::to_owned);

        self.port(url.port);
        if sent.has_arrived() {
            self.passed_so_far();
        }
        if let Ok(addr) = url.host.parse::<std::net::IpAddr>()
            && all.iter().all(|other| other.request.front.addr.ip() != addr)
        {
            let detail =
                format!("it is no known address of a node and was not asked; the request went to {node}");
            self.hop(State::Unknown, format!("{addr} leads to this swarm"), detail);
        }
        self.answer.reply = Some(front.reply);
        let mut what = "the request succeeds";
        if let Some(mut certificate) = front.certificate {
            // Only the node on which the user asks may have been given the private authority.
            certificate.is_trusted = all
                .iter()
                .flat_map(|other| other.request.front.certificate)
                .any(|seen| seen == Served { is_trusted: true, ..certificate });
            let (state, detail) = judge_certificate(certificate, &url.host, sent.from.taken);
            self.hop(state, "the certificate is valid", format!("it {detail}"));
            if state == State::Broken {
                what = "the server answers anyway";
                self.wrong_certificate(
                    sent,
                    &server,
                    format!("the certificate that {server} serves {detail}"),
                );
            }
        }
        let way = match &request.other_node {
            Some(_) => format!("from {} to {node}", sent.from.name),
            None => format!("from {node} itself"),
        };
        let outcome = format!("it {}, {way}", describe(front));
        if url.tls && self.hangs_at_small_mtu(sent, &server) {
            self.hop(State::Unknown, what, format!("{outcome}; clients that discover the MTU may get one"));
        } else {
            self.hop(state(front), what, outcome);
        }
        let is_way_proven = request.other_node.is_some() && matches!(front.reply, Reply::Status(_));
        if !is_way_proven && self.way_from_outside(sent, &server) {
            return;
        }
        if state(front) == State::Broken {
            self.locate(url, sent, &server);
        } else if front.succeeded() && front.is_slow() {
            self.locate_delay(sent, &server);
        }
        if front.succeeded() {
            self.untried_entrances(all);
            self.intermittent_failures(url, &server);
        }
    }

    /// Finds the service that makes a request slow.
    fn locate_delay(&mut self, sent: SentRequest<'a>, server: &str) {
        let slow = sent
            .request
            .backends
            .iter()
            .find_map(|backend| Some((backend, backend.tasks.iter().find(|task| task.is_slow())?)));
        // Only a bundle of an earlier release has the answers of backends to a slow request.
        let mut name = self.likely_slow(sent, server).unwrap_or(server);
        if let Some(((backend, _), proxy)) = slow.zip(self.caller(server)) {
            self.backend_hop(backend, State::Unknown);
            name = swarm_model::paths::Server::behind(&backend.host, proxy, self.ctx)
                .map_or(server, |behind| behind.name);
        }
        let Some(first) = self.caller(name) else { return };
        let last =
            serving::chain(first, Symptom::Delay, self.callers, &|_| false, self.ctx).pop().unwrap_or(first);
        let symptom = format!("the request to {name} is slow: it {}", describe(&sent.request.front));
        self.report(sent, last.name, symptom, serving::lead(last, Symptom::Delay, self.ctx));
    }

    /// The service on the route with a reason to be slow, or else its only backend.
    fn likely_slow(&self, sent: SentRequest<'a>, server: &str) -> Option<&'a str> {
        let proxy = self.caller(server)?;
        let service = |backend: &Backend| {
            self.caller(swarm_model::paths::Server::behind(&backend.host, proxy, self.ctx)?.name)
        };
        let unasked = sent.request.backends.iter().filter(|backend| backend.tasks.is_empty());
        let backends: Vec<_> = unasked.filter_map(service).collect();
        let has_reason =
            |caller: &&ClientService<'a>| serving::lead(caller, Symptom::Delay, self.ctx).is_reason;
        let only = backends.first().copied().filter(|_| backends.len() == 1);
        backends.iter().copied().chain([proxy]).find(has_reason).or(only).map(|caller| caller.name)
    }

    /// The request got through, so the hops before it need no further look. One that seems broken did not stop it, and may still
    /// stop others.
    fn passed_so_far(&mut self) {
        self.answer.hops.retain(|hop| hop.state != State::Unknown);
        self.answer.hops.iter_mut().for_each(|hop| hop.state = hop.state.min(State::Unknown));
        self.answer.elsewhere.clear();
        self.answer.related.clear();
    }

    /// Finds the service at which a failed request breaks.
    fn locate(&mut self, url: &Url, sent: SentRequest<'a>, server: &str) {
        let Request { front, backends, .. } = &sent.request.value;
        let symptom = format!("the request to {server} {}", describe(front));
        if !sent.has_arrived() {
            return self.blame(sent, server, symptom);
        }
        let proxy = self.caller(server);
        // A router that Traefik has dropped leaves a 404, and a server without the host in nginx any answer.
        if let Some(proxy) =
            proxy.filter(|_| front.reply == Reply::Status(404) || sent.request.routing.is_some())
            && let Some((name, lead)) = unrouted(proxy, url, sent.request.routing.as_ref(), self.ctx)
        {
            let known = self.relate(|finding| {
                super::is_about(finding, name)
                    && finding.broken().any(|condition| condition == Condition::Proxy)
            });
            if known.is_none() {
                self.report(sent, name, symptom, lead);
            }
            return;
        }
        if proxy.is_none() {
            self.relate(|finding| {
                finding.broken().any(|condition| condition == Condition::Proxy)
                    && finding.affected_by(&Subject::Node(sent.from.name.clone()))
            });
        }
        let suspect = proxy.and_then(|proxy| Some((proxy, suspect(front, backends, proxy)?)));
        if let Some((proxy, (backend, failure))) = suspect {
            self.backend_hop(backend, State::Broken);
            return self.blame_backend(sent, proxy, backend, failure);
        }
        let Some(working) = backends.iter().find(|backend| backend.tasks.iter().any(Exchange::succeeded))
        else {
            if let Some(service) =
                proxy.filter(|proxy| proxy.container.is_none()).and_then(|proxy| proxy.service)
            {
                let tasks = swarm_model::paths::Server::of(service, &[], self.ctx).instances;
                self.not_examined(format!("{server} works inside"), &tasks);
            }
            // Without a backend to ask, the labels of those with this host may say why there is none.
            let routed =
                Router::taking(url, self.ctx.snapshot.services.items()).map(|router| &router.service.name);
            self.relate(|finding| {
                routed.is_some_and(|name| super::is_about(finding, name))
                    && !finding.role.shows.contains(&Condition::Serving)
            });
            // The request from the proxy's own node got through, so this 500 comes and goes; a proxy only passes those on.
            let is_passed_on = front.reply == Reply::Status(500)
                && sent.request.other_node.is_some()
                && proxy.is_some_and(|proxy| proxy.container.is_some());
            let may_be_passed_on = sent.request.is_held_back && !matches!(front.reply, Reply::Status(..500));
            return if proxy.is_some_and(ClientService::is_proxy) && !is_passed_on && !may_be_passed_on {
                self.blame(sent, server, symptom)
            } else {
                self.blame_last(sent, server, symptom)
            };
        };
        let behind = proxy.and_then(|proxy| {
            self.caller(swarm_model::paths::Server::behind(&working.host, proxy, self.ctx)?.name)
        });
        // A proxy only passes a 500 on, so a backend that logs errors fails some of its requests.
        if let Some(backend) = behind.filter(|backend| {
            front.reply == Reply::Status(500)
                && backend.read.is_some_and(|(client, _)| {
                    client.present_errors().next().is_some()
                        || client.dependencies.iter().any(|known| known.failure.is_some())
                })
        }) {
            self.backend_hop(working, State::Unknown);
            return self.blame_last(
                sent,
                backend.name,
                format!("some requests to {} get HTTP 500", backend.name),
            );
        }
        self.backend_hop(working, State::Holds);
        // The labels of a backend are settings of the proxy.
        self.relate(|finding| {
            super::is_about(finding, &working.host)
                && finding.role.broken().any(|condition| condition == Condition::Proxy)
        });
        self.blame(sent, server, format!("{symptom}, although its backend {} serves it", working.host));
    }

    fn backend_hop(&mut self, backend: &Backend, state: State) {
        let telling = backend.tasks.iter().max_by_key(|task| (self::state(task) == state, task.took_ms));
        let Some(telling) = telling else { return };
        let alike = backend.tasks.iter().filter(|task| task.reply == telling.reply).count();
        let detail = format!(
            "from inside the proxy it {}, at {alike} of {} tasks",
            describe(telling),
            backend.tasks.len()
        );
        self.hop(state, format!("{}:{} serves it", backend.host, backend.port), detail);
    }
}

/// Says how many requests went where, unless the hops show the only one.
pub(super) fn account(all: &[SentRequest<'_>], ctx: &CheckContext<'_>) -> Option<String> {
    let mut counts = std::collections::BTreeMap::<String, usize>::new();
    for sent in all {
        *counts.entry(sent.node(ctx).to_string()).or_default() += 1;
        for Backend { host, port, tasks } in
            sent.request.backends.iter().filter(|backend| !backend.tasks.is_empty())
        {
            *counts.entry(format!("{host}:{port}")).or_default() += tasks.len();
        }
    }
    let total: usize = counts.values().sum();
    let mut sentences = Vec::new();
    if total > 1 {
        let places: Vec<String> = counts.iter().map(|(place, count)| format!("{count} to {place}")).collect();
        sentences.push(format!("{total} GET requests were sent: {}.", places.join(", ")));
    }
    if all.iter().any(|sent| sent.request.is_held_back) {
        sentences.push(
            "No backend was asked, because the proxy may have refused the request on purpose.".to_owned(),
        );
    }
    (!sentences.is_empty()).then(|| sentences.join(" "))
}

/// The backend whose own answer accounts for that of the proxy, with that answer; it has none if no task was found.
fn suspect<'r>(
    front: &Exchange,
    backends: &'r [Backend],
    proxy: &ClientService<'_>,
) -> Option<(&'r Backend, Option<&'r Exchange>)> {
    let is_served = |backend: &Backend| backend.tasks.iter().any(Exchange::succeeded);
    // Each backend answers 404 for the pages of the others, so that alone singles none out.
    if front.reply == Reply::Status(404) && (backends.len() > 1 || backends.iter().any(is_served)) {
        return None;
    }

    for backend in backends {
        if let Some(same) = backend.tasks.iter().find(|task| task.reply == front.reply) {
            return Some((backend, Some(same)));
        }
    }
    // These are what a proxy makes of a backend that it does not reach.
    let is_gateway_error = matches!(front.reply, Reply::Status(502..=504) | Reply::Silent);
    // Traefik answers 500 when its backend dies in the middle of a request.
    let may_have_died =
        front.reply == Reply::Status(500) && matches!(backends, [only] if !only.tasks.is_empty());
    if !is_gateway_error && !may_have_died {
        return None;
    }
    let mut unreached = Vec::new();
    for backend in backends {
        // A backend that speaks FastCGI or gRPC closes the connection, too, so that singles out none among several.
        let failure = backend.tasks.iter().find(|task| {
            matches!(task.reply, Reply::Refused | Reply::Unreachable | Reply::Silent | Reply::Cut(_))
                || task.reply == Reply::NotHttp && backends.len() == 1
        });
        let is_logged =
            proxy.dependencies.iter().any(|known| known.host == backend.host && known.failure.is_some());
        // A host outside the swarm has no tasks either.
        let is_missing = backend.tasks.is_empty() && (is_logged || !backend.host.contains('.'));
        if failure.is_some() || is_missing {
            unreached.push((is_logged, backend, failure));
        }
    }
    unreached
        .into_iter()
        .max_by_key(|(is_logged, ..)| *is_logged)
        .map(|(_, backend, failure)| (backend, failure))
}

fn state(exchange: &Exchange) -> State {
    match exchange.reply {
        _ if exchange.succeeded() => State::Holds,
        // A client with a login, another method or more patience may get its page.
        reply if reply.is_denial() => State::Unknown,
        Reply::Unfinished(_) => State::Unknown,
        _ => State::Broken,
    }
}

/// What happened to a request, as it follows "the request".
pub(super) fn describe(exchange: &Exchange) -> String {
    let took = match exchange.took_ms {
        ms @ ..1000 => format!("{ms} ms"),
        ms => format!("{}.{} s", ms / 1000, ms % 1000 / 100),
    };
    match exchange.reply {
        Reply::Status(status @ 300..400) => format!("gets the redirect {status} in {took} (not followed)"),
        Reply::Status(status @ (401 | 403 | 407)) => format!("gets HTTP {status} (no login was sent)"),
        Reply::Status(status @ 400..) if !exchange.is_slow() => format!("gets HTTP {status}"),
        Reply::Status(status) => format!("gets HTTP {status} in {took}"),
        Reply::Cut(status) => format!("gets HTTP {status} with only a part of the body"),
        Reply::Unfinished(status) => {
            format!("gets HTTP {status} with a body that has not ended after {took}")
        }
        Reply::Refused => "is refused".to_owned(),
        Reply::Unreachable => "gets no connection".to_owned(),
        Reply::NoHandshake => "fails in the TLS handshake".to_owned(),
        Reply::Silent => format!("gets no answer within {took}"),
        Reply::NotHttp => "gets no HTTP answer".to_owned(),
    }
}

/// The state of a certificate, and what to say after "it".
fn judge_certificate(certificate: Served, host: &str, now: Timestamp) -> (State, String) {
    let day = |time: Timestamp| time.strftime("%Y-%m-%d");
    match certificate {
        Served { not_after, .. } if not_after < now => {
            (State::Broken, format!("expired on {}", day(not_after)))
        }
        Served { not_before, .. } if not_before > now => {
            (State::Broken, format!("is not valid before {}", day(not_before)))
        }
        Served { has_name: false, .. } => (State::Broken, format!("is not valid for {host}")),
        // Clients may have a private authority that the node lacks.
        Served { is_trusted: false, .. } => {
            (State::Unknown, "is not trusted on this node; for a private CA, set SSL_CERT_FILE".to_owned())
        }
        Served { not_after, .. } => (State::Holds, format!("is for {host}, until {}", day(not_after))),
    }
}
