//! Answers `why URL` after a request was sent, as a list of *hops*: the steps that the request depends on.
//!
//! The hops are the published port, the replies, any firewall on the way in, and the backends behind a proxy. A [`UrlProbes`] holds the
//! requests for the URL, and `request.front` is the exchange with the published port.

use super::{AnswerBuilder, State, words};
use std::collections::BTreeMap;
use swarm_checks::service::cause::servers_of;
use swarm_facts::connection::request::{Backend, Reply, Url};
use swarm_model::conditions::Observation;
use swarm_model::conditions::observe::workload;
use swarm_model::paths::RunningWorkload;
use swarm_model::requests::UrlProbes;
use swarm_model::vitals::{Component, Connection, Vital};
use swarm_model::{CheckContext, Condition, Confidence, Finding, Subject};

impl<'a> AnswerBuilder<'a, '_> {
    pub(super) fn show_request(&mut self, url: &Url, visit: &UrlProbes<'a>) {
        let request = visit.sent.request;
        let server = visit.server();
        let site = self.vitals.iter().find_map(|vital| match &vital.component {
            Component::Site(site) if site.digest == request.digest => Some((vital, site)),
            _ => None,
        });
        // Without a measurement of this URL, only the settings can answer.
        let Some((vital, site)) = site else {
            return self.show_declared_route(url);
        };

        self.show_port(visit.port());
        if visit.has_arrived() {
            self.drop_settled_doubts(visit);
        }

        self.answer.reply = Some(request.front.reply);
        self.attach_findings(|finding| finding.urls.contains(&request.digest));
        self.show_replies(vital, request.front.reply);
        self.show_way_in(
            visit.port(),
            visit.workload,
            visit.has_crossed_firewall().then_some(&visit.node),
        );

        let has_failed = vital
            .failed_hops()
            .any(|hop| hop.condition == Condition::Request);
        // If a backend took no connection, show the way to it. If the request did not fail, check the backends anyway.
        match &site.unreached {
            Some((host, port)) => self.show_path(&server, host, Some(*port)),
            None if visit.has_arrived() && !has_failed => self.show_backends(&server, visit),
            None => {}
        }
        if request.front.succeeded() {
            self.show_intermittent_failures(url, &server);
        }
        self.add_nodes_to_examine(visit);
    }

    /// A request that arrived settles the doubts about the hops that it passed.
    /// It entered at one node only, so problems of the port on other nodes remain.
    fn drop_settled_doubts(&mut self, visit: &UrlProbes<'a>) {
        let port = self
            .vitals
            .ports()
            .find(|(_, name, port)| Some(*name) == visit.workload && port.port == visit.port());
        let troubled_port = port
            .map(|(vital, ..)| vital)
            .filter(|vital| vital.state() == State::Broken || vital.gap().is_some());
        self.answer.hops.retain(|hop| {
            let is_of_port = matches!(
                hop.observations[0].condition,
                Condition::Entrance | Condition::Mesh
            );
            hop.state == State::Holds || (is_of_port && troubled_port.is_some())
        });

        self.answer.elsewhere = troubled_port
            .iter()
            .flat_map(|vital| vital.elsewhere.clone())
            .collect();
        self.answer
            .related
            .retain(|finding| troubled_port.is_some_and(|vital| vital.is_explained_by(finding)));
    }

    /// Shows the certificate and the replies: from the port, from the public addresses and from the backend.
    fn show_replies(&mut self, site: &Vital, reply: Reply) {
        let has_bad_certificate = site
            .failed_hops()
            .any(|hop| hop.condition == Condition::Certificate);
        for hop in site.hops() {
            let mut statement = words::describe_hop(&site.component, &hop);
            if hop.condition == Condition::Request {
                if let Reply::Status(status @ 400..) = reply {
                    statement.fails = format!("the request fails with {status}");
                }
                if has_bad_certificate {
                    statement.holds = "the server answers anyway".to_owned();
                }
            }
            self.show(statement, hop);
        }
    }

    /// A login page or one good task can hide a broken backend, so what the run has found on the route counts too.
    ///
    /// After a redirect, `first_backends` are those of the URL that was asked for, and `backends` those of the last one.
    fn show_backends(&mut self, proxy: &str, visit: &UrlProbes<'a>) {
        let request = visit.sent.request;
        let mut shown = Vec::new();
        for backends in [&request.first_backends, &request.backends] {
            for backend in backends {
                let Some((vital, connection)) =
                    self.connection_to(proxy, &backend.host, Some(backend.port))
                else {
                    continue;
                };
                if shows_no_fault(vital) || shown.contains(&connection) {
                    continue;
                }
                shown.push(connection);
                let Some(seen) = self.observe_backend(vital, connection, visit) else {
                    continue;
                };

                // With several backends, this one may not be the one that serves the URL.
                let seen = if backends.len() == 1 {
                    seen
                } else {
                    seen.in_doubt()
                };
                self.show(words::describe_vital(&vital.component), seen);
            }
        }

        // The asked page was not served if the request was refused, or was redirected to another route.
        // If it was served, `first_backends` is empty and nothing more is shown.
        let has_changed_route = !request.first_backends.is_empty();
        let is_refused = !has_changed_route && !request.front.succeeded();
        let unserved = if is_refused {
            &request.backends
        } else {
            &request.first_backends
        };
        self.show_app_behind_login(proxy, unserved);
    }

    fn observe_backend(
        &mut self,
        vital: &Vital,
        connection: &Connection,
        visit: &UrlProbes<'a>,
    ) -> Option<Observation> {
        let request = visit.sent.request;
        let has_changed_route = !request.first_backends.is_empty();
        let is_served =
            request.front.succeeded() && !request.front.is_redirect() && !has_changed_route;

        // If the page was served, only a finding about this very connection counts against it.
        let ends = (connection.client.clone(), connection.target.clone());
        let finding = if is_served {
            self.attach_findings(|finding| finding.connections.contains(&ends))
        } else {
            self.attach_path_findings(vital, connection)
        };
        match finding {
            Some(finding) => Some(self.model.reported_by(
                finding,
                Condition::Reach,
                vital.component.subject(),
            )),
            None if is_served => None,
            None => Some(vital.observation()),
        }
    }

    /// The page that was asked for was never served, so an error of its application still stands.
    fn show_app_behind_login(&mut self, proxy: &str, backends: &[Backend]) {
        // With several backends, the application behind the URL is not known.
        let [backend] = backends else { return };
        let Some((_, connection)) = self.connection_to(proxy, &backend.host, Some(backend.port))
        else {
            return;
        };

        let name = &connection.server;
        let application = Subject::workload(name);
        // A finding with `leads_to` is about the routes of a proxy, and not about the application itself.
        let is_app_fault =
            |finding: &Finding| finding.leads_to.is_empty() && finding.cuts_off(&application);
        if let Some(finding) = self.attach_findings(is_app_fault) {
            self.show_finding(
                statement!("{name} works", "{name} fails"),
                Condition::Response,
                name,
                finding,
            );
        } else {
            if RunningWorkload::failing_replica(name, self.ctx).is_some() {
                let reason =
                    "it has just logged an error, and the request did not get past the login";
                self.show(
                    format!("{name} works"),
                    workload::unknown_condition(Condition::Response, name, reason, self.ctx),
                );
            }
            self.set_suspect(name);
        }
    }

    /// Our one request may have been lucky, so check the access log for others that failed.
    fn show_intermittent_failures(&mut self, url: &Url, server: &str) {
        let Some(proxy) = self.workload(server) else {
            return;
        };
        let Some(seen) = workload::intermittent_failures(proxy, url, self.ctx) else {
            return;
        };

        self.show("other requests succeed", seen);
        self.set_suspect(server);
        let nodes = servers_of(proxy, self.ctx)
            .into_iter()
            .flat_map(|behind| behind.instances)
            .filter_map(|task| task.node);
        self.answer
            .elsewhere
            .extend(nodes.filter(|node| !self.ctx.is_examined(node)));
    }

    /// Lists the unexamined nodes on which the URL's failure shows, if the cause is only a guess, or if packets are lost or
    /// stopped on the way in.
    fn add_nodes_to_examine(&mut self, visit: &UrlProbes<'a>) {
        for cause in &self.diagnosis.findings {
            let Some(url_finding) = cause
                .findings()
                .find(|finding| finding.urls.contains(&visit.sent.request.digest))
            else {
                continue;
            };
            let is_hint = cause.finding.confidence == Confidence::Low;
            if is_hint
                || url_finding.shows(Condition::Delivery)
                || url_finding.shows(Condition::Entrance)
            {
                self.answer.elsewhere.extend(
                    url_finding
                        .on_nodes
                        .iter()
                        .filter(|node| !self.ctx.is_examined(node))
                        .cloned(),
                );
            }
        }
    }
}

fn shows_no_fault(connection: &Vital) -> bool {
    let has_all_replicas = connection
        .hops()
        .filter(|hop| hop.condition == Condition::Replicas)
        .all(|hop| hop.state == State::Holds);
    connection.state() != State::Broken
        && connection.failed_hops().next().is_none()
        && has_all_replicas
}

fn count_requests_by_target(
    visit: &UrlProbes<'_>,
    ctx: &CheckContext<'_>,
) -> BTreeMap<String, usize> {
    let mut counts = BTreeMap::new();
    for sent in &visit.all {
        let request = sent.request;
        let follow_ups =
            request.redirects.followed.len() + request.discarded.len() + request.repeats.len();
        *counts.entry(sent.node(ctx).to_string()).or_default() += 1 + follow_ups;

        for public in &request.public {
            let address = public.exchange.addr.ip().to_string();
            *counts.entry(address).or_default() += 1 + public.redirects.followed.len();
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
    counts
}

/// Says how many requests went where, if there were several, and what they did not test.
pub(super) fn describe_requests(visit: &UrlProbes<'_>, ctx: &CheckContext<'_>) -> Option<String> {
    let counts = count_requests_by_target(visit, ctx);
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
    if visit.all.iter().any(|sent| sent.request.is_held_back) {
        sentences.push(
            "No backend was asked, because the proxy may have refused the request on purpose."
                .to_owned(),
        );
    }
    let has_every_lookup_failed = visit
        .all
        .iter()
        .all(|sent| sent.request.resolved.as_ref().is_some_and(Vec::is_empty));
    if has_every_lookup_failed {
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
