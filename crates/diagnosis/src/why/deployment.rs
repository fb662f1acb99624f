//! The verdict on a deployment, with one hop for each service: that of its vital which is worst off.

mod dependencies;

use super::way_in::WayIn;
use super::{Explanation, Hop, State, is_about};
use crate::Examination;
use crate::judge::{Cause, Diagnosis};
use dependencies::{
    cut_connection, failed_connections, is_recovering, lost_server, may_await_peers,
    reason_for_doubt,
};
use std::collections::BTreeSet;
use swarm_facts::TaskState;
use swarm_facts::Vantage;
use swarm_facts::service::Service;
use swarm_facts::{ServiceId, SignedDuration};
use swarm_model::conditions::observe::workload::{rolled_back, unseen};
use swarm_model::conditions::{Model, Observation};
use swarm_model::tasks::state::{Failure, Phase, changed_at};
use swarm_model::vitals::{Health, Part, Vital};
use swarm_model::{CheckContext, Condition, Finding, Severity, Subject};
use swarm_terminal::error::ExpectedError;
use swarm_terminal::spelling::hint;

/// A service that was last changed so long before the others is no longer in the stack file.
const LEFT_OVER: SignedDuration = SignedDuration::from_mins(15);

/// How long proxies may take to move to new tasks. Traefik reads them every 15 s.
const SWITCH_GRACE: SignedDuration = SignedDuration::from_secs(20);

/// The services that were just deployed.
pub struct Deployment {
    name: String,
    services: BTreeSet<ServiceId>,
    left_over: Vec<String>,
}

/// How far a deployment has come.
#[derive(Debug)]
pub struct Progress {
    /// One hop for each service.
    pub answer: Explanation,
    /// Whether waiting would change nothing.
    pub is_final: bool,
}

/// What decides about one service.
struct Standing<'d> {
    seen: Observation,
    is_final: bool,
    error: Option<&'d Finding>,
}

impl Deployment {
    /// Whether a manager was asked and has not listed the services, as happens while there is no leader.
    pub fn awaits_managers(seen: &Examination) -> bool {
        let mut engines = seen
            .snapshot
            .hosts
            .iter()
            .filter_map(|host| host.info.peek());
        seen.snapshot.services.peek().is_none() && engines.any(|info| info.swarm.control_available)
    }

    /// The stack or the service with this name.
    ///
    /// # Errors
    /// If there is none, or no manager answers.
    pub fn find(name: &str, seen: &Examination) -> Result<Self, ExpectedError> {
        let all = seen.snapshot.services.get().map_err(|gap| {
            ExpectedError::usage(format!(
                "--wait needs a manager's list of services: {}",
                gap.why
            ))
        })?;
        let mut own: Vec<&Service> = all
            .iter()
            .filter(|service| service.stack() == Some(name))
            .collect();
        if own.is_empty() {
            own.extend(CheckContext::new(&seen.snapshot).service_meant(name));
        }
        let Some(newest) = own.iter().map(|service| changed_at(service)).max() else {
            let hint = hint(
                name,
                all.iter()
                    .flat_map(|service| service.stack().into_iter().chain([service.name.as_str()])),
            );
            return Err(ExpectedError::usage(format!(
                "there is no stack or service {name:?}{hint}"
            )));
        };
        let is_old = |service: &&Service| {
            newest
                .zip(service.updated)
                .is_some_and(|(newest, own)| newest.duration_since(own) > LEFT_OVER)
        };
        let (old, new): (Vec<&Service>, Vec<&Service>) = own.into_iter().partition(is_old);
        Ok(Self {
            name: name.to_owned(),
            services: new.into_iter().map(|service| service.id.clone()).collect(),
            left_over: old
                .into_iter()
                .map(|service| service.name.clone())
                .collect(),
        })
    }

    /// Whether a finding keeps one of the services from answering. A proxy is not to blame for the backends of other deployments.
    fn is_failed_by(&self, finding: &Finding, service: &Service, ctx: &CheckContext<'_>) -> bool {
        use Condition::{
            AppCluster, Entrance, Listening, Loaded, Name, Proxy, Published, Reach, Request,
            Serving, Working,
        };
        let is_foreign = |backend: &Subject| match backend {
            Subject::Service(name) => ctx
                .services_called(name)
                .any(|other| other.name == *name && !self.services.contains(&other.id)),
            _ => false,
        };
        // A missing network or a wrong port may just as well be the proxy's own mistake.
        let is_at_fault = |backend: &Subject| {
            finding
                .places()
                .chain(&finding.needs)
                .any(|place| place == backend)
        };
        let is_of_others = !finding.leads_to.is_empty()
            && finding
                .leads_to
                .iter()
                .all(|backend| is_foreign(backend) && is_at_fault(backend));
        let subject = Subject::from(service);
        let cannot_be_found = finding.role.explains.contains(&Name) && is_at_fault(&subject);
        finding.severity == Severity::Error
            && (cannot_be_found
                || finding.leads_to.contains(&subject)
                || finding.subject == subject && !is_of_others)
            && finding.breaks_any(&[
                AppCluster, Entrance, Listening, Loaded, Name, Proxy, Published, Reach, Request,
                Serving, Working,
            ])
    }

    /// Whether an error may end by itself: a server still opens its port, or a proxy still has the addresses of the old tasks.
    fn may_pass(&self, finding: &Finding, ctx: &CheckContext<'_>) -> bool {
        let services = self.services.iter().filter_map(|id| ctx.service(id));
        let newest = services
            .flat_map(|service| ctx.tasks_of(service))
            .filter(|task| task.state == TaskState::Running)
            .filter_map(|task| task.since)
            .max();
        let is_of_connection = [Condition::Reach, Condition::Request, Condition::Serving]
            .into_iter()
            .any(|shown| finding.shows(shown));
        let listens_elsewhere = finding.rests_on.contains(&Condition::Published);
        finding.shows(Condition::Reach)
            && finding
                .needs
                .as_ref()
                .is_some_and(|needed| *needed != finding.subject)
            || is_of_connection
                && !listens_elsewhere
                && newest.is_some()
                && ctx.age_of(newest) < SWITCH_GRACE
    }

    /// What decides about one service now.
    fn standing<'a, 'd>(
        &self,
        service: &'a Service,
        diagnosis: &'d Diagnosis,
        ctx: &CheckContext<'a>,
    ) -> Option<Standing<'d>> {
        let (name, model) = (
            service.name.as_str(),
            Model {
                ctx,
                observed: &[],
                found: &[],
            },
        );
        let own = diagnosis.vitals.of_service(name)?;
        let standing = |seen, is_final| {
            Some(Standing {
                seen,
                is_final,
                error: None,
            })
        };
        if let Some(rollback) = rolled_back(service, ctx) {
            return standing(rollback, true);
        }
        if own.health > Health::NotTried {
            // Its tasks may exit only until another service has started.
            let is_exiting = matches!(
                ctx.state_of(service).phase,
                Phase::Failed(Failure::Exiting(_)) | Phase::AfterCrash | Phase::Starting
            );
            let waits = is_exiting && may_await_peers(service, diagnosis, ctx)
                || is_recovering(service, ctx);
            let is_final = own.health == Health::Broken && !waits && !is_only_slow(service, ctx);
            return standing(own.observation(), is_final);
        }
        let relied_on = || {
            diagnosis
                .vitals
                .iter()
                .filter(|vital| vital.belongs_to(name))
        };
        if let Some(cut) = relied_on().find_map(|vital| cut_connection(vital, diagnosis, ctx)) {
            return Some(cut);
        }
        if let Some(lost) = relied_on().find_map(|vital| lost_server(vital, name, diagnosis, ctx)) {
            return Some(lost);
        }

        let ways: Vec<WayIn<'_>> = service
            .ports
            .iter()
            .map(|port| WayIn::new(port.published, Some(name), None, ctx))
            .collect();
        let is_fatal = |finding: &&Finding| {
            let is_on_way = || {
                ways.iter().any(|way| way.is_blocked_by(finding))
                    || relied_on().any(|vital| {
                        vital.state() == State::Broken
                            && !matches!(vital.part, Part::Route(_))
                            && vital.is_explained_by(finding)
                    })
            };
            self.is_failed_by(finding, service, ctx)
                || finding.severity == Severity::Error && is_on_way()
        };
        if let Some(error) = diagnosis.all_findings().find(is_fatal) {
            let may_recover =
                relied_on().any(|vital| vital.may_recover && vital.is_explained_by(error));
            let is_about_crashes = error.breaks_any(&[Condition::Running])
                && ctx
                    .known_services()
                    .iter()
                    .any(|crashed| error.subject == crashed.into() && is_recovering(crashed, ctx));
            let is_early = is_about_crashes
                || self
                    .others(service, ctx)
                    .any(|other| is_starting(other, diagnosis));
            let seen = model.reported_by(error, Condition::Progress, service.into());
            return Some(Standing {
                seen,
                is_final: !(may_recover || is_early || self.may_pass(error, ctx)),
                error: Some(error),
            });
        }
        let is_blind =
            diagnosis.header.vantage == Vantage::Container || diagnosis.header.unprivileged;
        let is_untried = |vital: &Vital| {
            matches!(vital.part, Part::Dependency(_))
                && vital.health == Health::NotTried
                && !vital.is_unused
        };
        let doubt = relied_on().find_map(|vital| reason_for_doubt(vital, diagnosis, ctx));
        let awaited = relied_on().find(|vital| vital.is_awaited());
        match awaited
            .map(|vital| vital.evidence.clone())
            .or_else(|| Some(diagnosis.start_of(&service.into())?.why.to_string()))
        {
            Some(reason) => standing(unseen(Condition::Progress, name, reason, ctx), false),
            None if is_blind && relied_on().any(is_untried) => {
                let reason = "its connections cannot be probed with these rights; run this as root on the node, or add --api-only";
                standing(unseen(Condition::Progress, name, reason, ctx), true)
            }
            None if doubt.is_some() => {
                // The port of a new task may open yet, and gossip may come back.
                standing(unseen(Condition::Progress, name, doubt?, ctx), false)
            }
            // A program that has ended by itself may be a migration.
            None if ctx.state_of(service).phase == Phase::Ended => {
                standing(own.observation(), true)
            }
            None => standing(own.observation(), own.health == Health::Holds),
        }
    }

    fn others<'a>(
        &self,
        service: &Service,
        ctx: &CheckContext<'a>,
    ) -> impl Iterator<Item = &'a Service> {
        self.services
            .iter()
            .filter(|id| **id != service.id)
            .filter_map(|id| ctx.service(id))
    }

    /// Where it stands now, and whether waiting could change that.
    pub fn verdict(&self, seen: &Examination) -> Progress {
        let (ctx, diagnosis) = (CheckContext::new(&seen.snapshot), &seen.diagnosis);
        let listed = seen
            .snapshot
            .services
            .items()
            .iter()
            .filter(|service| self.services.contains(&service.id));
        let standings: Vec<(&Service, Standing<'_>)> = listed
            .filter_map(|service| Some((service, self.standing(service, diagnosis, &ctx)?)))
            .collect();
        let withheld = swarm_facts::hidden::withheld_on(&[&seen.snapshot]);
        let hop = |name: &str, seen: &Observation| {
            Hop::new(
                name,
                Observation {
                    evidence: withheld.mask(&seen.evidence),
                    ..seen.clone()
                },
            )
        };
        let mut hops: Vec<Hop> = standings
            .iter()
            .map(|(service, standing)| hop(&service.name, &standing.seen))
            .collect();
        let reason = if hops.len() < self.services.len() {
            Some("the managers do not list all of its services".to_owned())
        } else {
            diagnosis.start_of_swarm().map(|gap| gap.why.to_string())
        };
        hops.extend(reason.map(|reason| {
            hop(
                &self.name,
                &unseen(Condition::Progress, &self.name, reason, &ctx),
            )
        }));

        let worst = hops
            .iter()
            .map(|hop| hop.state)
            .max()
            .filter(|worst| *worst != State::Holds);
        let has_failed = standings
            .iter()
            .any(|(_, standing)| standing.is_final && standing.seen.state == State::Broken);
        let is_final = has_failed
            || hops.len() == standings.len()
                && standings.iter().all(|(_, standing)| standing.is_final);
        let is_about_worst = |finding: &Finding| {
            let mut worst_off = standings
                .iter()
                .filter(|(_, standing)| Some(standing.seen.state) == worst);
            worst_off.any(|(service, standing)| {
                is_about(finding, &service.name) || standing.error == Some(finding)
            })
        };
        let causes: Vec<Cause> = seen
            .diagnosis
            .findings
            .iter()
            .filter(|cause| cause.findings().any(is_about_worst))
            .cloned()
            .collect();
        let mut notes = Vec::from_iter((!self.left_over.is_empty()).then(|| {
            format!(
                "Not part of this deployment: {}.",
                self.left_over.join(", ")
            )
        }));
        if worst.is_none()
            && seen.diagnosis.header.other_task_nodes > 0
            && seen.diagnosis.not_examined().next().is_none()
        {
            notes.push(
                "The tasks on other nodes were not examined from inside; --all-nodes does that."
                    .to_owned(),
            );
        }
        if worst.is_none() {
            notes.extend(failed_connections(&standings, diagnosis));
        }
        let warning = seen
            .diagnosis
            .secrets
            .warning_for(causes.iter().flat_map(Cause::findings));
        notes.extend(warning.map(|warning| format!("The {warning}.")));
        let note = notes
            .into_iter()
            .reduce(|all, next| format!("{all} {next}"));
        let answer = Explanation {
            question: self.name.clone(),
            is_masked: false,
            reply: None,
            hops,
            causes,
            elsewhere: Vec::new(),
            suspect: None,
            leads: Vec::new(),
            note,
        };
        Progress { answer, is_final }
    }
}

fn is_starting(service: &Service, diagnosis: &Diagnosis) -> bool {
    diagnosis
        .vitals
        .of_service(&service.name)
        .is_some_and(|vital: &Vital| vital.health == Health::Starting)
}

/// Whether its tasks still pull their image or wait for their health check. The user says how long that may take.
fn is_only_slow<'a>(service: &'a Service, ctx: &CheckContext<'a>) -> bool {
    let state = ctx.state_of(service);
    let mut stuck = state.stuck().iter().filter_map(|id| ctx.task(id));
    !state.stuck().is_empty()
        && stuck.all(|task| matches!(task.state, TaskState::Preparing | TaskState::Starting))
}
