//! Sums up the answer of `why SERVICE` in one line, and gives a requested URL its line.

use super::patience::Patience;
use super::release::{self, NewError};
use crate::why::{AnswerBuilder, Hop, State, WhyAnswer};
use swarm_checks::service::VOLUME_LEFT_BEHIND;
use swarm_facts::GapReason;
use swarm_facts::service::Service;
use swarm_model::apps::workload::is_stateful;
use swarm_model::conditions::Basis;
use swarm_model::conditions::observe::workload::{harmful_update, rolled_back, unknown_condition};
use swarm_model::requests::{sent_requests, visits};
use swarm_model::tasks::disposable::{DISPOSABLE_LABEL, holds_data};
use swarm_model::vitals::{Component, Connection, Health, Vital};
use swarm_model::{Condition, Finding, Severity};

/// What is said about one service or site.
pub(super) struct Line {
    pub(super) hop: Hop,
    /// Whether waiting would change nothing.
    pub(super) is_final: bool,
    /// The findings that may explain it.
    pub(super) related: Vec<Finding>,
}

impl<'a> AnswerBuilder<'a, '_> {
    /// The service's own tasks decide first, then its first broken hop, and then anything that is still open.
    pub(super) fn line_of(
        &mut self,
        service: &'a Service,
        patience: &Patience<'a, '_>,
    ) -> Option<Line> {
        let name = service.name.as_str();
        let tasks = self.vitals.of_service(name)?;
        self.show_service(service);
        self.show_broken_clients(name);
        let WhyAnswer { hops, related, .. } = std::mem::take(&mut self.answer);

        let vitals = Vec::from_iter(self.vitals.iter().filter(|vital| vital.belongs_to(name)));
        let errors = Vec::from_iter(related.iter().filter(|finding| is_error(finding)));
        // A hop may be broken by a fault of another deployment, whose error is not among the related ones.
        let broken = hops
            .into_iter()
            .find(|hop| hop.state == State::Broken && !errors.is_empty());
        let workload = self.workload(name);
        let harmful = |what: String| Hop::new(name, harmful_update(name, what, self.ctx));
        let new_error = release::new_error(service, patience.deployed, self.ctx);

        let (hop, is_final) = if let Some(rollback) = rolled_back(service, self.ctx) {
            (Hop::new(name, rollback), true)
        } else if let Some(loss) = self.certain_loss(service) {
            (harmful(loss), true)
        } else if matches!(tasks.health, Health::Starting | Health::Broken) {
            let is_old = |error: &&Finding| patience.is_of_old_version(error, service);
            let has_only_old_errors = !errors.is_empty() && errors.iter().all(is_old);
            let has_failed = tasks.health == Health::Broken
                && !has_only_old_errors
                && !patience.may_still_start(service);
            (Hop::new(name, tasks.observation()), has_failed)
        } else if let Some(hop) = broken {
            let may_pass = errors.iter().all(|error| patience.may_pass(error, &vitals));
            (sum_up(name, hop), !may_pass)
        } else if let Some(reason) = patience.reason_to_wait(service, workload, &vitals) {
            (self.open_hop(name, reason), false)
        } else if let Some(error) = new_error {
            match error {
                NewError::Lasting(line) => {
                    let what =
                        format!("it keeps logging what it did not before this release: {line}");
                    (harmful(what), !patience.is_unfinished)
                }
                NewError::MayBeOld(line) => {
                    let what = format!(
                        "no log of a working version is left to show whether this error is new: {line}"
                    );
                    (self.open_hop(name, what), !patience.is_unfinished)
                }
                NewError::Recent(line) => (
                    self.open_hop(name, format!("a new error may go on: {line}")),
                    false,
                ),
            }
        } else if let Some(vital) = vitals
            .iter()
            .find(|vital| self.misses_database(name, vital))
        {
            let hop = self.open_hop(name, vital.evidence.clone());
            (hop, !patience.is_switching)
        } else {
            (Hop::new(name, tasks.observation()), true)
        };
        Some(Line {
            hop,
            is_final,
            related,
        })
    }

    /// What the release has cost the service, whatever its tasks go on to do.
    fn certain_loss(&self, service: &'a Service) -> Option<String> {
        let label = service.labels.get(DISPOSABLE_LABEL).map(String::as_str);
        let has_data = service.mounts.iter().any(|mount| holds_data(mount, label));
        let is_move = |finding: &&Finding| {
            finding.check == VOLUME_LEFT_BEHIND.id && finding.subject == service.into()
        };
        let moved = || {
            let is_by_release = has_data && release::has_moved_task(service, self.ctx);
            Some(
                self.diagnosis
                    .all_findings()
                    .find(is_move)
                    .filter(|_| is_by_release)?
                    .summary
                    .to_string(),
            )
        };
        release::lost_volume(service, self.ctx)
            .or_else(moved)
            .filter(|_| !release::is_return(service, self.ctx))
            .or_else(|| release::job_without_node(service, self.ctx))
    }

    /// Whether this is a connection from the client to a database, which fails although no error confirms that it is needed.
    fn misses_database(&self, client: &str, vital: &Vital) -> bool {
        let Component::Dependency(connection) = &vital.component else {
            return false;
        };
        let ends = (connection.client.clone(), connection.target.clone());
        let mut ignored = self.diagnosis.ignored.iter();
        connection.client == client
            && is_failed_dependency(vital)
            && self.leads_to_database(connection)
            && !ignored.any(|ignored| ignored.finding.connections.contains(&ends))
    }

    fn leads_to_database(&self, connection: &Connection) -> bool {
        let server = self.workload(&connection.server);
        let client = self.workload(&connection.client);
        let mut settings = client.iter().flat_map(|client| client.dependencies.iter());
        server.is_some_and(|server| server.service.is_some_and(|it| is_stateful(&it.image)))
            || settings.any(|named| named.host == connection.host && named.is_inner_database())
    }

    /// A line for the URL that the user has named, unless it fails at a backend of another deployment.
    pub(super) fn lines_of_urls(&self, patience: &Patience<'a, '_>) -> Vec<Line> {
        let sent = sent_requests(self.ctx);
        let visits = visits(self.ctx);
        let mut lines = Vec::new();
        for vital in self.vitals.iter() {
            let Component::Site(site) = &vital.component else {
                continue;
            };
            let is_discovered = sent
                .iter()
                .any(|sent| sent.request.digest == site.digest && sent.request.is_discovered);
            let findings = self.diagnosis.all_findings();
            let related = Vec::from_iter(findings.filter(|finding| vital.is_explained_by(finding)));
            let is_elsewhere = |finding: &&Finding| {
                !finding.leads_to.is_empty() && !self.model.found.contains(finding)
            };
            if !is_discovered && !related.iter().any(is_elsewhere) {
                let visit = visits
                    .iter()
                    .find(|it| it.sent.request.digest == site.digest);
                let url = visit.and_then(|it| it.url.as_ref());
                let path = url.map_or("", |it| it.path_alone().trim_end_matches('/'));
                lines.push(Line {
                    hop: Hop::new(format!("{}{path}", site.host), vital.observation()),
                    is_final: vital.state() == State::Holds || !patience.is_switching,
                    related: related.into_iter().cloned().collect(),
                });
            }
        }
        lines
    }

    /// A line for each site of the release that may be dead, although no probe can confirm that.
    pub(super) fn lines_of_refused_sites(&self, patience: &Patience<'a, '_>) -> Vec<Line> {
        let unsent = release::unsent_sites(patience.deployed, self.ctx);
        let refused = unsent.filter(|it| matches!(it.why, GapReason::Undecidable { .. }));
        Vec::from_iter(refused.map(|it| Line {
            is_final: !patience.is_switching,
            ..self.open_line(&it.site, it.why.to_string())
        }))
    }

    /// Says why no node has sent the request. With `--all-nodes`, one that has is enough.
    pub(super) fn line_of_unsent_request(&self) -> Option<Line> {
        if sent_requests(self.ctx).iter().any(|sent| sent.is_typed) {
            return None;
        }
        let gap = self.ctx.snapshot.hosts.first()?.request.get().err()?;
        Some(Line {
            is_final: !matches!(gap.why, GapReason::TimedOut { .. }),
            ..self.open_line("the site", format!("no request was sent: {}", gap.why))
        })
    }

    /// A line that says what is awaited.
    pub(super) fn open_line(&self, name: &str, reason: String) -> Line {
        Line {
            hop: self.open_hop(name, reason),
            is_final: false,
            related: Vec::new(),
        }
    }

    fn open_hop(&self, name: &str, reason: String) -> Hop {
        let seen = unknown_condition(Condition::Progress, name, reason, self.ctx);
        Hop::new(name, seen)
    }
}

fn is_error(finding: &Finding) -> bool {
    finding.severity == Severity::Error
}

/// Whether a setting names a server that does not answer, and something suggests that it is in use.
pub(super) fn is_failed_dependency(vital: &Vital) -> bool {
    matches!(vital.component, Component::Dependency(_))
        && !vital.is_unused
        && vital.failed_hops().next().is_some()
}

/// Puts a broken hop under the name of its service. The summary of a finding needs no introduction.
fn sum_up(name: &str, mut hop: Hop) -> Hop {
    if hop
        .observations
        .iter()
        .all(|seen| seen.basis != Basis::Finding)
    {
        hop.detail = format!("{}: {}", hop.failure, hop.detail);
    }
    (hop.what, hop.failure) = (name.to_owned(), name.to_owned());
    hop
}
