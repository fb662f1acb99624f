//! The hops of a request that was sent.

use super::{AnswerBuilder, Hop, State, state_of};
use swarm_facts::connection::request::{Backend, Exchange, Reply, Url};
use swarm_model::paths::{ClientService, Server, Trace};
use swarm_model::requests::{self, PublicOutcome, Visit, describe};
use swarm_model::{CheckContext, Condition, Confidence, Subject};

impl<'a> AnswerBuilder<'a, '_> {
    pub(super) fn requested(&mut self, url: &Url, visit: &Visit<'a>) {
        let (request, server) = (visit.sent.request, visit.server());
        self.port(visit.port());
        if visit.has_arrived() {
            // The request has passed these hops, so it says more about them than any doubt does.
            self.answer.hops.retain(|hop| hop.state == State::Holds);
            self.answer.elsewhere.clear();
            self.answer.related.clear();
        }
        self.answer.reply = Some(request.front.reply);
        self.relate(|finding| finding.urls.contains(&request.digest));

        let mut what = match request.front.reply {
            Reply::Status(status @ 400..) => {
                statement!("the request succeeds", "the request fails with {status}")
            }
            _ => statement!("the request succeeds", "the request fails"),
        };
        if let Some((state, detail)) = visit.certificate() {
            let seen = visit.observation(Condition::Certificate, state, format!("it {detail}"));
            self.answer
                .hops
                .push(Hop::new(statement!("the certificate is valid", "the certificate is not valid"), seen));
            if state == State::Broken {
                what.holds = "the server answers anyway".to_owned();
            }
        }
        let answer = visit.answer(self.ctx);
        let has_failed = answer.state == State::Broken;
        self.answer.hops.push(Hop::new(what, answer));
        self.public_addresses(url, visit);
        self.way_from_outside(
            visit.port(),
            visit.workload,
            visit.has_crossed_firewall().then_some(&visit.node),
        );
        if let Some(proxy) = self.caller(&server).filter(|_| visit.has_arrived()) {
            if has_failed { self.failed_route(proxy, visit) } else { self.rest_of_route(proxy, visit) }
        }
        if request.front.succeeded() {
            self.unread_firewall(visit);
            self.intermittent_failures(url, &server);
        }
        self.leads_for(visit);
    }

    fn public_addresses(&mut self, url: &Url, visit: &Visit<'a>) {
        for (exchange, outcome) in visit.public() {
            let remark = match outcome {
                PublicOutcome::FallsBack => ", so clients use IPv4",
                PublicOutcome::NotFromInside => "; a router may treat only requests from inside that way",
                PublicOutcome::OtherPage => ", with another page",
                PublicOutcome::Serves | PublicOutcome::Inconclusive | PublicOutcome::Fails => "",
            };
            let what = match outcome {
                PublicOutcome::FallsBack => "IPv6 does not hold clients up".into(),
                _ => statement!("{} leads to the site", "{} does not lead to the site", exchange.addr.ip()),
            };
            let evidence = format!("there the request {}{remark}", describe(exchange));
            self.answer
                .hops
                .push(Hop::new(what, visit.observation(Condition::PublicAddress, outcome.state(), evidence)));
        }
        if let Ok(addr) = url.host.parse::<std::net::IpAddr>()
            && visit.public().next().is_none()
            && visit.all.iter().all(|other| other.request.front.addr.ip() != addr)
        {
            let evidence = format!(
                "it is no known address of a node and was not asked; the request went to {}",
                visit.node
            );
            let seen = visit.observation(Condition::PublicAddress, State::Unknown, evidence);
            self.answer.hops.push(Hop::new(format!("{addr} leads to this swarm"), seen));
        }
    }

    /// What the backend answers to a request that has failed, and the hops to it if it does not.
    fn failed_route(&mut self, proxy: &ClientService<'a>, visit: &Visit<'a>) {
        let backends = &visit.sent.request.backends;
        let Some(failed) = visit.failed_backend(proxy, self.ctx) else {
            let working = backends.iter().find(|backend| backend.tasks.iter().any(Exchange::succeeded));
            return self
                .answer
                .hops
                .extend(working.and_then(|backend| backend_hop(backend, State::Holds, visit)));
        };
        self.answer.hops.extend(backend_hop(failed.backend, State::Broken, visit));
        if failed.answer.is_none_or(|answer| matches!(answer.reply, Reply::Refused | Reply::Unreachable)) {
            self.follow(proxy, &failed.backend.host, Some(failed.backend.port));
        }
    }

    /// A login page or one good task can hide a broken backend, so what the run has found on the route counts too.
    fn rest_of_route(&mut self, proxy: &ClientService<'a>, visit: &Visit<'a>) {
        let request = visit.sent.request;
        for backends in [&request.first_backends, &request.backends] {
            for dependency in
                backends.iter().filter_map(|backend| proxy.dependency(&backend.host, Some(backend.port)))
            {
                let trace = Trace::of(proxy, dependency, self.ctx);
                let ends = trace.ends();
                let what = statement!("{} reaches {dependency}", "{} cannot reach {dependency}", proxy.name);
                if trace.is_clear(self.ctx) || self.answer.hops.iter().any(|hop| hop.what == what.holds) {
                    continue;
                }
                let is_served = request.front.succeeded()
                    && !request.front.is_redirect()
                    && request.first_backends.is_empty();
                let found = if is_served {
                    self.relate(|finding| finding.connections.contains(&ends))
                } else {
                    self.relate_to_path(&trace)
                };
                match found {
                    // Of several backends, another one may be that of this URL.
                    Some((severity, summary)) if backends.len() == 1 => {
                        self.hop(Condition::Reach, proxy.name, state_of(severity), what, summary)
                    }
                    Some((_, summary)) => {
                        self.hop(Condition::Reach, proxy.name, State::Unknown, what, summary)
                    }
                    None if !is_served => self.hop(
                        Condition::Reach,
                        proxy.name,
                        State::Unknown,
                        what,
                        if trace.fault.is_some() {
                            "a probe does not connect"
                        } else {
                            "its tasks were not seen"
                        },
                    ),
                    None => {}
                }
            }
        }
        let is_refused = request.first_backends.is_empty() && !request.front.succeeded();
        self.behind_login(proxy, if is_refused { &request.backends } else { &request.first_backends });
    }

    /// The page that was asked for was never served, so an error of its application still stands.
    fn behind_login(&mut self, proxy: &ClientService<'a>, backends: &[Backend]) {
        let [backend] = backends else { return };
        let Some(server) = Server::behind(&backend.host, proxy, self.ctx) else { return };
        let application = Subject::workload(server.name);
        let found = self.relate(|finding| finding.leads_to.is_empty() && finding.cuts_off(&application));
        if let Some((severity, summary)) = found {
            self.hop(
                Condition::Response,
                server.name,
                state_of(severity),
                statement!("{} works", "{} fails", server.name),
                summary,
            );
        }
    }

    /// A request from the node itself passes none of the rules for clients, so only reading them can clear it.
    fn unread_firewall(&mut self, visit: &Visit<'a>) {
        if let (false, Err(gap)) = (visit.has_crossed_firewall(), visit.sent.from.firewall.get())
            && gap.why.is_inconclusive()
        {
            let seen = visit.observation(
                Condition::Entrance,
                State::Unknown,
                format!("the firewall of {}: {}", visit.node, gap.why),
            );
            self.answer.hops.push(Hop::new(format!("clients reach port {}", visit.port()), seen));
        }
    }

    /// Where the run has only a hint at the reason, says where to look next.
    fn leads_for(&mut self, visit: &Visit<'a>) {
        for cause in &self.diagnosis.findings {
            let Some(own) =
                cause.findings().find(|finding| finding.urls.contains(&visit.sent.request.digest))
            else {
                continue;
            };
            let is_hint = cause.finding.confidence == Confidence::Low;
            if is_hint || own.shows(Condition::Delivery) || own.shows(Condition::Entrance) {
                self.answer
                    .elsewhere
                    .extend(own.on_nodes.iter().filter(|node| !self.ctx.is_examined(node)).cloned());
            }
            if let (true, Subject::Service(name)) = (is_hint, &cause.finding.subject) {
                self.suspect(name);
                self.answer
                    .leads
                    .retain(|lead| !cause.finding.summary.contains(lead.rsplit(": ").next().unwrap_or(lead)));
            }
        }
    }
}

fn backend_hop(backend: &Backend, state: State, visit: &Visit<'_>) -> Option<Hop> {
    let telling =
        backend.tasks.iter().max_by_key(|task| (requests::state_of(task) == state, task.took_ms))?;
    let alike = backend.tasks.iter().filter(|task| task.reply == telling.reply).count();
    let evidence = format!(
        "from inside the proxy it {}, at {alike} of {} tasks",
        describe(telling),
        backend.tasks.len()
    );
    let seen = visit.observation(Condition::Response, state, evidence);
    Some(Hop::new(statement!("{}:{} serves it", "{}:{} does not serve it", backend.host, backend.port), seen))
}

/// Says how many requests went where, unless the hops show the only one, and what they leave untried.
pub(super) fn account(visit: &Visit<'_>, ctx: &CheckContext<'_>) -> Option<String> {
    let all = &visit.all;
    let mut counts = std::collections::BTreeMap::<String, usize>::new();
    for sent in all {
        *counts.entry(sent.node(ctx).to_string()).or_default() +=
            1 + sent.request.redirects.followed.len() + sent.request.discarded.len();
        for public in &sent.request.public {
            *counts.entry(public.exchange.addr.ip().to_string()).or_default() +=
                1 + public.redirects.followed.len();
        }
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
    if all.iter().all(|sent| sent.request.resolved.as_ref().is_some_and(Vec::is_empty)) {
        sentences.push(format!(
            "{} cannot resolve {}, so its public address was not tried.",
            visit.sent.from.name,
            visit.host()
        ));
    }
    if visit.sent.request.front.succeeded() && !visit.has_crossed_firewall() {
        sentences.push(format!(
            "The request did not pass a firewall, because it came from {} itself.",
            visit.node
        ));
    }
    (!sentences.is_empty()).then(|| sentences.join(" "))
}
