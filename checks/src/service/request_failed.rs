mod backends;
mod entrance;
mod public;

use super::serving::{Hypothesis, unrouted};
use swarm_facts::connection::request::{Exchange, Reply};
use swarm_facts::{Gap, GapReason};
use swarm_model::conditions::State;
use swarm_model::links::detour::Detour;
use swarm_model::paths::{ClientService, client_services};
use swarm_model::remedies::roll_back::or_roll_back;
use swarm_model::requests::{Outcome, Visit, describe, unsent, visits};
use swarm_model::{
    CheckContext, CheckResult, Condition, Confidence, Finding, Findings, Role, Severity, Subject,
    Target,
};

check! {
    /// A request that you asked for fails: that of `why URL`, one of the configured `urls`, or one of `--sites`.
    ///
    /// ## Why it matters
    /// Only a request shows that a site works. The check compares the answers at the public address, at the published port and at each
    /// backend, and reports where they differ. If another check has found an error there, that is the cause. Otherwise the finding
    /// names a limit, the error in the log, and what the last update changed. A plain `run` sends no request, and skips this check.
    ///
    /// ## How to fix it
    /// Correct what the finding names. `swarm-doctor why URL` shows each hop.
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
struct Case<'a, 'c> {
    visit: &'c Visit<'a>,
    client_services: &'c [ClientService<'a>],
    ctx: &'c CheckContext<'a>,
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    for (url, source) in unsent(ctx)
        .into_iter()
        .filter(|(url, _)| !matches!(url.why, GapReason::NotAsked { .. }))
    {
        let what = format!("no request was sent for {}: {}", url.site, url.why);
        out.inconclusive(
            Subject::Cluster,
            Gap {
                source: source.clone(),
                why: GapReason::Undecidable { what },
            },
        );
    }
    let visits = visits(ctx);
    if visits.is_empty()
        && let Some(host) = ctx.snapshot.hosts.first()
    {
        return Err(host
            .clients
            .get()?
            .not_asked("no request was sent; add --sites or configure urls"));
    }
    let client_services = client_services(ctx, |_, _| ());
    for visit in &visits {
        let case = Case {
            visit,
            client_services: &client_services,
            ctx,
        };
        public::report(&case, out);
        case.report_certificate(out);
        case.report_answer(out);
    }
    Ok(())
}

impl<'a, 'c> Case<'a, 'c> {
    fn report_answer(&self, out: &mut Findings<'_>) {
        let (visit, server) = (self.visit, self.visit.server());
        if let Some(detour) = self.detour() {
            let summary = format!(
                "{} does not reach its task because {}",
                self.request_to(&server),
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
            Outcome::Failed if visit.has_arrived() => backends::report_failure(self, out),
            Outcome::Failed if visit.sent.request.is_default_site => {
                self.report_default_site(Severity::Error, out)
            }
            Outcome::Failed => return entrance::report_failure(self, out),
            Outcome::Served if visit.sent.request.front.is_slow() => {
                backends::report_delay(self, out)
            }
            Outcome::Served | Outcome::ServedInFront => {}
            Outcome::Undecided(_) => self.leave_open(&visit.answer(self.ctx).evidence, out),
            Outcome::DefaultSite { is_placeholder } => {
                self.report_default_site(
                    if is_placeholder {
                        Severity::Error
                    } else {
                        Severity::Warning
                    },
                    out,
                );
            }
            Outcome::RedirectLoop => {
                let summary = format!("{} is redirected in a circle", self.request_to(&server));
                let remedy = remedy!(
                    "paths/end-redirect-loop",
                    Target::AnyManager,
                    host = visit.host()
                );
                let lead = Hypothesis {
                    clause: String::new(),
                    remedy,
                    is_reason: true,
                };
                let suspects = backends::named(self)
                    .into_iter()
                    .chain(self.proxy())
                    .filter_map(|client_service| client_service.service);
                let lead = lead.with_update(
                    suspects.max_by_key(|service| service.updated),
                    false,
                    self.ctx,
                );
                lead.complete(self.report(visit.subject(), summary, &[Condition::Request], out));
            }
            Outcome::OtherProgram => {
                let summary = format!(
                    "another program answers on port {} of {}, because no task of {server} runs",
                    visit.port(),
                    visit.node
                );
                self.report(visit.subject(), summary, &[Condition::Request], out)
                    .needs_service(&server)
                    .remedy(remedy!(
                        "paths/examine-port",
                        &visit.node,
                        port = visit.port()
                    ));
            }
        }
        backends::report_behind_login(self, out);
        entrance::report_obstacles(self, out);
    }

    /// What keeps a request without an answer from the task behind the port.
    fn detour(&self) -> Option<Detour> {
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
            Some((State::Broken, flaw)) => {
                let in_front = self.visit.public().find(|(exchange, _)| {
                    exchange.certificate.is_some() && exchange.addr.is_ipv4()
                });
                let in_front = in_front.filter(|(exchange, _)| {
                    exchange.certificate != self.visit.sent.request.front.certificate
                });
                let name = in_front.map_or_else(
                    || self.visit.server(),
                    |(exchange, _)| exchange.addr.ip().to_string(),
                );
                let mut remedy = remedy!("paths/replace-certificate", Target::AnyManager, name);
                if let Some(service) = self
                    .client_service(&name)
                    .and_then(|client_service| client_service.service)
                {
                    remedy = or_roll_back(remedy, service, self.ctx);
                }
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
            Some((State::Unknown, doubt)) => {
                self.leave_open(&format!("its certificate {doubt}"), out)
            }
            Some((State::Holds, _)) | None => {}
        }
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
            complete(finding.needs_service(name), lead);
        }
    }

    /// The workload whose settings lack the route, and what they lack.
    fn missing_route(&self) -> Option<(&'a str, Hypothesis)> {
        let request = self.visit.sent.request;
        let routing = if request.is_default_site {
            None
        } else {
            request.routing.as_ref()
        };
        unrouted(self.proxy()?, self.visit.url.as_ref()?, routing, self.ctx)
    }

    /// No one has promised that the start page of a discovered site answers without a login.
    fn leave_open(&self, reason: &str, out: &mut Findings<'_>) {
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

    fn client_service(&self, name: &str) -> Option<&'c ClientService<'a>> {
        self.client_services
            .iter()
            .find(|client_service| client_service.name == name)
    }

    /// The workload that has the published port.
    fn proxy(&self) -> Option<&'c ClientService<'a>> {
        self.client_service(self.visit.workload?)
    }

    /// The start of a summary. It names the site unless the user has just typed it.
    fn request_to(&self, server: &str) -> String {
        match &self.visit.url {
            Some(url) if !self.visit.sent.is_typed => {
                format!("the request for {} to {server}", url.authority())
            }
            _ => format!("the request to {server}"),
        }
    }

    /// Adds a finding that shows these conditions to be broken. The request has passed the others.
    fn report<'f>(
        &self,
        subject: Subject,
        summary: String,
        shows: &'static [Condition],
        out: &'f mut Findings<'_>,
    ) -> &'f mut Finding {
        let request = self.visit.sent.request;
        let shown = |exchange: &Exchange| {
            self.visit
                .evidence(format!("GET at {} {}", exchange.addr, describe(exchange)))
        };
        let finding = out.report(subject, summary, shown(&request.front));
        finding.role = Role::showing(shows);
        finding.urls = vec![request.digest.clone()];
        finding.with_all(request.public.iter().map(|public| shown(&public.exchange)));
        finding.with_all(
            request
                .backends
                .iter()
                .flat_map(|backend| &backend.tasks)
                .map(shown),
        )
    }
}

/// Completes a finding with a lead. One that is only a hint leaves the confidence low.
fn complete(finding: &mut Finding, lead: Hypothesis) {
    let confidence = if lead.is_reason {
        Confidence::Medium
    } else {
        Confidence::Low
    };
    lead.complete(finding);
    finding.confidence(confidence);
}
