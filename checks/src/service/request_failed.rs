mod backends;
mod entrance;
mod public;

use super::cause::{Cause, explain_missing_route};
use swarm_facts::connection::request::{Exchange, Reply};
use swarm_facts::{Gap, GapReason};
use swarm_model::conditions::State;
use swarm_model::links::detour::Detour;
use swarm_model::paths::{RunningWorkload, running_workloads};
use swarm_model::requests::{Outcome, UrlProbes, describe_exchange, unsent_requests, visits};
use swarm_model::vitals::{Component, Health, fails_while_starting};
use swarm_model::{
    CheckContext, CheckResult, Condition, Confidence, Finding, Findings, Flow, Look, Severity,
    Subject, Target,
};

check! {
    /// A request fails: that for the start page of a site, for one of the configured `urls`, or that of `why URL`.
    ///
    /// ## Why it matters
    /// Only a request shows that a site works. The check compares the answers at the public address, at the published port
    /// and at each backend, and reports where they differ. If another check has found an error at that hop, that error is
    /// the cause. Otherwise the finding names a limit, the error in the log, and what the last update changed. A site
    /// that the run has found by itself fails only if a second request agrees, and not with a 4xx of its backend.
    ///
    /// ## How to fix it
    /// Fix the problem shown in the finding. `swarm-doctor why URL` shows each hop.
    ///
    /// ## When it is wrong
    /// The page needs a cookie or a header that the doctor does not send, or the site is in maintenance.
    ///
    /// Source: RFC 9110, "Status Codes"; the manuals of nginx, Traefik, Caddy and HAProxy.
    "service/request-failed": Error, "a request to a published port fails";
    healthy "the requests succeed";
    needs Connections, Services, Tasks, Nodes, Containers, TaskNetns, Apps, Interfaces, Firewall;
    shows Request, PublicAddress, Entrance, Mesh, Certificate, Loaded, Delivery, Response;
    it measures;
    for each Cluster: run
}

/// One URL, with all that is needed to report on it.
struct UrlCheck<'a, 'c> {
    /// The answers to the request: at the public address, at the published port (the "front"), and at each backend.
    visit: &'c UrlProbes<'a>,
    /// The services and plain containers.
    workloads: &'c [RunningWorkload<'a>],
    ctx: &'c CheckContext<'a>,
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    report_unsent(ctx, out);

    let visits = visits(ctx);
    // Without a request, the check counts as skipped and not as passed.
    if visits.is_empty()
        && let Some(host) = ctx.snapshot.hosts.first()
    {
        return Err(host.clients.get()?.not_asked("no request was sent"));
    }

    let ignore_unread_facts = |_, _| ();
    let workloads = running_workloads(ctx, ignore_unread_facts);
    for visit in &visits {
        let case = UrlCheck {
            visit,
            workloads: &workloads,
            ctx,
        };
        public::report(&case, out);
        case.report_certificate(out);
        case.report_answer(out);
    }
    Ok(())
}

/// Marks the result as unknown for each request that was wanted and could not be sent.
fn report_unsent(ctx: &CheckContext<'_>, out: &mut Findings<'_>) {
    for (url, source) in unsent_requests(ctx) {
        if !matches!(url.why, GapReason::NotAsked { .. }) {
            let what = format!("no request was sent for {}: {}", url.site, url.why);
            let gap = Gap {
                source: source.clone(),
                why: GapReason::Undecidable { what },
            };
            out.inconclusive(Subject::Cluster, gap);
        }
    }
}

impl<'a, 'c> UrlCheck<'a, 'c> {
    fn report_answer(&self, out: &mut Findings<'_>) {
        let visit = self.visit;
        if let Some(detour) = self.find_detour() {
            let summary = format!(
                "{} does not reach its task because {}",
                self.request_to(&visit.server()),
                detour.cause
            );
            self.report(
                visit.subject(),
                summary,
                &[Condition::Request, Condition::Entrance],
                out,
            )
            .remedy(detour.remedy);
            return;
        }

        match visit.outcome(self.ctx) {
            Outcome::Failed if fails_while_starting(visit, self.ctx) => {
                let what = format!(
                    "the request for {} fails while its service starts",
                    visit.name()
                );
                let gap = Gap {
                    source: visit.sent.source.clone(),
                    why: GapReason::Starting { what },
                };
                return out.inconclusive(visit.subject(), gap);
            }
            Outcome::Failed if visit.has_arrived() => backends::report_failure(self, out),
            Outcome::Failed if visit.sent.request.is_default_site => {
                self.report_default_site(Severity::Error, out)
            }
            // The request did not get past the published port, so skip the reports about logins and obstacles after this match.
            Outcome::Failed => return entrance::report_failure(self, out),
            Outcome::Served if visit.sent.request.front.is_slow() => {
                backends::report_delay(self, out)
            }
            Outcome::Served | Outcome::ServedInFront => {}
            Outcome::Undecided(_) if visit.sent.request.is_cut_short => {
                if !self.is_way_broken() {
                    out.wants(Look::SlowSites);
                }
                return;
            }
            Outcome::Undecided(_) => self.mark_inconclusive(&visit.answer(self.ctx).evidence, out),
            Outcome::DefaultSite { is_placeholder } => {
                let severity = if is_placeholder {
                    Severity::Error
                } else {
                    Severity::Warning
                };
                self.report_default_site(severity, out);
            }
            Outcome::RedirectLoop => self.report_redirect_loop(out),
            Outcome::OtherProgram => self.report_other_program(out),
        }
        backends::report_behind_login(self, out);
        entrance::report_obstacles(self, out);
    }

    /// Whether a probe has shown why the site is silent, so that a longer wait would only delay the answer.
    fn is_way_broken(&self) -> bool {
        let is_entrance = |name: &str| Some(name) == self.visit.workload;
        let mut vitals = self.ctx.port_vitals().iter().map(|port| &port.vital).chain(
            self.ctx
                .connection_vitals()
                .iter()
                .map(|connection| &connection.vital),
        );
        vitals.any(|vital| {
            let is_on_way = match &vital.component {
                Component::Port { workload, .. } => is_entrance(workload),
                Component::Route(to) | Component::Dependency(to) => is_entrance(&to.client),
                _ => false,
            };
            is_on_way && vital.health == Health::Broken
        })
    }

    /// dockerd holds each port of the routing mesh itself, so without its rules a connection is accepted and never answered.
    fn may_have_missed_mesh(&self) -> bool {
        let request = self.visit.sent.request;
        let mut answers = request.backends.iter().flat_map(|backend| &backend.tasks);
        request.front.reply == Reply::Silent
            && entrance::is_in_mesh(self)
            && answers.all(Exchange::succeeded)
    }

    fn report_redirect_loop(&self, out: &mut Findings<'_>) {
        let visit = self.visit;
        let last_updated = backends::backend_workloads(self)
            .into_iter()
            .chain(self.proxy())
            .filter_map(|workload| workload.service)
            .max_by_key(|service| service.updated);
        let remedy = remedy!(
            "paths/end-redirect-loop",
            Target::AnyManager,
            host = visit.host()
        );
        let lead = Cause::reason([], remedy)
            .placed_in(last_updated, [])
            .beside_predecessor(self.ctx);

        let summary = format!(
            "{} is redirected in a circle",
            self.request_to(&visit.server())
        );
        lead.complete(self.report(visit.subject(), summary, &[Condition::Request], out));
    }

    fn report_other_program(&self, out: &mut Findings<'_>) {
        let visit = self.visit;
        let server = visit.server();
        let port = visit.port();
        let summary = format!(
            "another program answers on port {} of {}, because no task of {server} runs",
            port, visit.node
        );
        self.report(visit.subject(), summary, &[Condition::Request], out)
            .needs_service(&server)
            .remedy(remedy!("paths/examine-port", &visit.node, port));
    }

    /// If the request got no answer, finds a route of the node that leads it away from the task.
    fn find_detour(&self) -> Option<Detour> {
        if matches!(self.visit.sent.request.front.reply, Reply::Status(_)) {
            return None;
        }
        let host = self
            .ctx
            .snapshot
            .hosts
            .iter()
            .find(|host| host.name == self.visit.node)?;
        Detour::to_tasks(self.visit.workload?, host)
    }

    fn report_certificate(&self, out: &mut Findings<'_>) {
        match self.visit.certificate() {
            Some((State::Broken, flaw)) => self.report_bad_certificate(&flaw, out),
            Some((State::Unknown, doubt)) => {
                self.mark_inconclusive(&format!("its certificate {doubt}"), out)
            }
            Some((State::Holds, _)) | None => {}
        }
    }

    /// Names the public address if it serves a different certificate, and otherwise the server in the swarm.
    fn certificate_server(&self) -> String {
        let front = &self.visit.sent.request.front;
        let public = self
            .visit
            .public()
            .find(|(exchange, _)| exchange.certificate.is_some() && exchange.addr.is_ipv4());
        match public {
            Some((exchange, _)) if exchange.certificate != front.certificate => {
                exchange.addr.ip().to_string()
            }
            _ => self.visit.server(),
        }
    }

    fn report_bad_certificate(&self, flaw: &str, out: &mut Findings<'_>) {
        let name = self.certificate_server();
        let remedy = remedy!("paths/replace-certificate", Target::AnyManager, name);
        let service = self.workload(&name).and_then(|workload| workload.service);
        let Cause { remedy, .. } = Cause::reason([], remedy)
            .placed_in(service, [])
            .beside_predecessor(self.ctx);

        // The user knows the site if the URL was on the command line.
        let site = if self.visit.sent.is_typed {
            String::new()
        } else {
            format!(" for {}", self.visit.host())
        };
        let summary = format!("the certificate that {name} serves{site} {flaw}");
        self.report(
            self.visit.subject(),
            summary,
            &[Condition::Request, Condition::Certificate],
            out,
        )
        .remedy(remedy);
    }

    fn report_default_site(&self, severity: Severity, out: &mut Findings<'_>) {
        let summary = format!(
            "{} does not serve {}",
            self.visit.server(),
            self.visit.host()
        );
        let finding = self
            .report(self.visit.subject(), summary, &[Condition::Request], out)
            .severity(severity);
        if let Some((name, lead)) = self.missing_route() {
            complete_with_lead(finding.needs_service(name), lead);
        }
    }

    /// The workload whose settings lack the route, and what they lack.
    fn missing_route(&self) -> Option<(&'a str, Cause)> {
        let request = self.visit.sent.request;
        // `routing` is the line of nginx's files that handles the request. If the default site answered, the route is missing
        // for the host as a whole, so that line is left out.
        let routing = if request.is_default_site {
            None
        } else {
            request.routing.as_ref()
        };
        explain_missing_route(self.proxy()?, self.visit.url.as_ref()?, routing, self.ctx)
    }

    /// Marks the result as unknown, unless the site was only discovered: the start page of such a site may well require a login.
    fn mark_inconclusive(&self, reason: &str, out: &mut Findings<'_>) {
        if !self.visit.sent.request.is_discovered {
            let why = GapReason::Undecidable {
                what: format!("{}: {reason}", self.visit.host()),
            };
            out.inconclusive(
                Subject::Cluster,
                Gap {
                    source: self.visit.sent.source.clone(),
                    why,
                },
            );
        }
    }

    fn workload(&self, name: &str) -> Option<&'c RunningWorkload<'a>> {
        self.workloads.iter().find(|workload| workload.name == name)
    }

    /// The workload that has the published port. It is called the proxy even if it serves the site itself.
    fn proxy(&self) -> Option<&'c RunningWorkload<'a>> {
        self.workload(self.visit.workload?)
    }

    /// The start of a summary. It names the site unless the user has just typed it.
    fn request_to(&self, server: &str) -> String {
        match &self.visit.url {
            Some(url) if self.visit.is_nameless() => format!(
                "the request for {} to port {} of {server}",
                url.path,
                self.visit.port()
            ),
            Some(url) if !self.visit.sent.is_typed && url.path != "/" => {
                format!(
                    "the request for {}{} to {server}",
                    url.authority(),
                    url.path
                )
            }
            Some(url) if !self.visit.sent.is_typed => {
                format!("the request for {} to {server}", url.authority())
            }
            _ => format!("the request to {server}"),
        }
    }

    /// Adds a finding. `shows` lists the conditions that the request has shown to be broken.
    fn report<'f>(
        &self,
        subject: Subject,
        summary: String,
        shows: &'static [Condition],
        out: &'f mut Findings<'_>,
    ) -> &'f mut Finding {
        let request = self.visit.sent.request;
        let to_evidence = |exchange: &Exchange| {
            self.visit.evidence(format!(
                "GET at {} {}",
                exchange.addr,
                describe_exchange(exchange)
            ))
        };

        let finding = out.report(subject, summary, to_evidence(&request.front));
        finding.links.shows = shows;
        if self.may_have_missed_mesh() {
            finding
                .about(Flow::tcp(self.visit.port()))
                .on_nodes([self.visit.node.clone()]);
        }
        finding.urls = vec![request.digest.clone()];
        finding.with_all(
            request
                .public
                .iter()
                .map(|public| to_evidence(&public.exchange)),
        );
        finding.with_all(
            request
                .backends
                .iter()
                .flat_map(|backend| &backend.tasks)
                .map(to_evidence),
        )
    }
}

/// Adds a possible cause to a finding. The confidence is low if that is only a hint, and not a confirmed reason.
fn complete_with_lead(finding: &mut Finding, lead: Cause) {
    let confidence = if lead.is_reason {
        Confidence::Medium
    } else {
        Confidence::Low
    };
    lead.complete(finding);
    finding.confidence(confidence);
}
