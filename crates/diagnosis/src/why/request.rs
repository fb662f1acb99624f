//! The hops of a request that was sent.

use super::{AnswerBuilder, State, words};
use swarm_checks::service::serving::servers;
use swarm_facts::connection::request::{Backend, Reply, Url};
use swarm_model::conditions::observe::workload;
use swarm_model::paths::ClientService;
use swarm_model::requests::Visit;
use swarm_model::vitals::{Part, Vital};
use swarm_model::{CheckContext, Condition, Confidence, Finding, Subject};

impl<'a> AnswerBuilder<'a, '_> {
    pub(super) fn requested(&mut self, url: &Url, visit: &Visit<'a>) {
        let (request, server) = (visit.sent.request, visit.server());
        let site = self.vitals.iter().find_map(|vital| match &vital.part {
            Part::Site(site) if site.digest == request.digest => Some((vital, site)),
            _ => None,
        });
        let Some((vital, site)) = site else {
            return self.url(url);
        };
        self.port(visit.port());
        if visit.has_arrived() {
            self.keep_what_the_request_leaves_open(visit);
        }
        self.answer.reply = Some(request.front.reply);
        self.relate(|finding| finding.urls.contains(&request.digest));
        self.answers(vital, request.front.reply);
        self.way_from_outside(
            visit.port(),
            visit.workload,
            visit.has_crossed_firewall().then_some(&visit.node),
        );

        let has_failed = vital
            .failed_hops()
            .any(|hop| hop.condition == Condition::Request);
        match &site.unreached {
            Some((host, port)) => self.follow(&server, host, Some(*port)),
            None if visit.has_arrived() && !has_failed => self.rest_of_route(&server, visit),
            None => {}
        }
        if request.front.succeeded() {
            self.intermittent_failures(url, &server);
        }
        self.nodes_to_examine(visit);
    }

    /// The request says more than any doubt about the hops that it has passed. It has entered at one node only, though.
    fn keep_what_the_request_leaves_open(&mut self, visit: &Visit<'a>) {
        let port = self
            .vitals
            .ports()
            .find(|(_, name, port)| Some(*name) == visit.workload && port.port == visit.port());
        let port = port
            .map(|(vital, ..)| vital)
            .filter(|vital| vital.state() == State::Broken || vital.gap().is_some());
        self.answer.hops.retain(|hop| {
            let is_of_port = matches!(
                hop.observations[0].condition,
                Condition::Entrance | Condition::Mesh
            );
            hop.state == State::Holds || is_of_port && port.is_some()
        });
        self.answer.elsewhere = port
            .iter()
            .flat_map(|vital| vital.elsewhere.clone())
            .collect();
        self.answer
            .related
            .retain(|finding| port.is_some_and(|vital| vital.is_explained_by(finding)));
    }

    /// The certificate, the answer, and those at the public addresses and at the backend.
    fn answers(&mut self, site: &Vital, reply: Reply) {
        let has_bad_certificate = site
            .failed_hops()
            .any(|hop| hop.condition == Condition::Certificate);
        for hop in site.hops() {
            let mut what = words::of_hop(&site.part, &hop);
            if hop.condition == Condition::Request {
                if let Reply::Status(status @ 400..) = reply {
                    what.fails = format!("the request fails with {status}");
                }
                if has_bad_certificate {
                    what.holds = "the server answers anyway".to_owned();
                }
            }
            self.show(what, hop);
        }
    }

    /// A login page or one good task can hide a broken backend, so what the run has found on the route counts too.
    fn rest_of_route(&mut self, proxy: &str, visit: &Visit<'a>) {
        let request = visit.sent.request;
        let is_served = request.front.succeeded()
            && !request.front.is_redirect()
            && request.first_backends.is_empty();
        let mut shown = Vec::new();
        for backends in [&request.first_backends, &request.backends] {
            for backend in backends {
                let Some((vital, to)) =
                    self.connection_to(proxy, &backend.host, Some(backend.port))
                else {
                    continue;
                };
                let is_clear = vital.state() != State::Broken
                    && vital.failed_hops().next().is_none()
                    && vital.hops().all(|hop| {
                        hop.condition != Condition::Replicas || hop.state == State::Holds
                    });
                if is_clear || shown.contains(&to) {
                    continue;
                }
                shown.push(to);
                let ends = (to.client.clone(), to.target.clone());
                let finding = if is_served {
                    self.relate(|finding| finding.connections.contains(&ends))
                } else {
                    self.relate_to_path(vital, to)
                };
                let seen = match finding {
                    Some(finding) => {
                        self.model
                            .reported_by(finding, Condition::Reach, vital.part.subject())
                    }
                    None if is_served => continue,
                    None => vital.observation(),
                };
                // Of several backends, another one may be that of this URL.
                self.show(
                    words::of_vital(&vital.part),
                    if backends.len() == 1 {
                        seen
                    } else {
                        seen.in_doubt()
                    },
                );
            }
        }
        let is_refused = request.first_backends.is_empty() && !request.front.succeeded();
        self.behind_login(
            proxy,
            if is_refused {
                &request.backends
            } else {
                &request.first_backends
            },
        );
    }

    /// The page that was asked for was never served, so an error of its application still stands.
    fn behind_login(&mut self, proxy: &str, backends: &[Backend]) {
        let [backend] = backends else { return };
        let Some((_, to)) = self.connection_to(proxy, &backend.host, Some(backend.port)) else {
            return;
        };
        let (name, application) = (&to.server, Subject::workload(&to.server));
        let is_its_own =
            |finding: &Finding| finding.leads_to.is_empty() && finding.cuts_off(&application);
        if let Some(finding) = self.relate(is_its_own) {
            self.show_finding(
                statement!("{name} works", "{name} fails"),
                Condition::Response,
                name,
                finding,
            );
        } else {
            if ClientService::failing_replica(name, self.ctx).is_some() {
                let reason =
                    "it has just logged an error, and the request did not get past the login";
                self.show(
                    format!("{name} works"),
                    workload::unseen(Condition::Response, name, reason, self.ctx),
                );
            }
            self.suspect(name);
        }
    }

    /// The request may have been lucky, and the access log shows the others.
    fn intermittent_failures(&mut self, url: &Url, server: &str) {
        let Some(proxy) = self.client_service(server) else {
            return;
        };
        let Some(seen) = workload::intermittent_failures(proxy, url, self.ctx) else {
            return;
        };
        self.show("other requests succeed", seen);
        self.suspect(server);
        let nodes = servers(proxy, self.ctx)
            .into_iter()
            .flat_map(|behind| behind.instances)
            .filter_map(|task| task.node);
        self.answer
            .elsewhere
            .extend(nodes.filter(|node| !self.ctx.is_examined(node)));
    }

    /// Where the run has only a hint at the reason, says on which nodes more can be seen.
    fn nodes_to_examine(&mut self, visit: &Visit<'a>) {
        for cause in &self.diagnosis.findings {
            let Some(own) = cause
                .findings()
                .find(|finding| finding.urls.contains(&visit.sent.request.digest))
            else {
                continue;
            };
            let is_hint = cause.finding.confidence == Confidence::Low;
            if is_hint || own.shows(Condition::Delivery) || own.shows(Condition::Entrance) {
                self.answer.elsewhere.extend(
                    own.on_nodes
                        .iter()
                        .filter(|node| !self.ctx.is_examined(node))
                        .cloned(),
                );
            }
        }
    }
}

/// Says how many requests went where, unless the hops show the only one, and what they leave untried.
pub(super) fn account(visit: &Visit<'_>, ctx: &CheckContext<'_>) -> Option<String> {
    let all = &visit.all;
    let mut counts = std::collections::BTreeMap::<String, usize>::new();
    for sent in all {
        *counts.entry(sent.node(ctx).to_string()).or_default() += 1
            + sent.request.redirects.followed.len()
            + sent.request.discarded.len()
            + sent.request.repeats.len();
        for public in &sent.request.public {
            *counts
                .entry(public.exchange.addr.ip().to_string())
                .or_default() += 1 + public.redirects.followed.len();
        }
        for Backend { host, port, tasks } in sent
            .request
            .backends
            .iter()
            .filter(|backend| !backend.tasks.is_empty())
        {
            *counts.entry(format!("{host}:{port}")).or_default() += tasks.len();
        }
    }
    let total: usize = counts.values().sum();
    let mut sentences = Vec::new();
    if total > 1 {
        let places: Vec<String> = counts
            .iter()
            .map(|(place, count)| format!("{count} to {place}"))
            .collect();
        sentences.push(format!(
            "{total} GET requests were sent: {}.",
            places.join(", ")
        ));
    }
    if all.iter().any(|sent| sent.request.is_held_back) {
        sentences.push(
            "No backend was asked, because the proxy may have refused the request on purpose."
                .to_owned(),
        );
    }
    if all
        .iter()
        .all(|sent| sent.request.resolved.as_ref().is_some_and(Vec::is_empty))
    {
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
