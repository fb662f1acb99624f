//! Decides for one service of a deployment whether it works, has failed, or needs more time.
//!
//! The first of these decides:
//!
//! 1. its update was rolled back, or its tasks are starting or broken;
//! 2. a connection crosses a broken link between nodes, or leads to a server that is down;
//! 3. another error keeps it from answering;
//! 4. one of its [`Vital`]s, the measurements of its ports and connections, has no result yet.
//!
//! A failure is not final while it may pass by itself, for example because the service's database is still starting.

use super::Deployment;
use super::dependencies::{
    find_cut_connection, find_lost_server, is_recovering, may_await_peers, reason_for_doubt,
};
use crate::judge::Diagnosis;
use crate::why::State;
use crate::why::way_in::WayIn;
use swarm_facts::service::Service;
use swarm_facts::{SignedDuration, TaskState, Vantage};
use swarm_model::conditions::observe::workload::{rolled_back, unknown_condition};
use swarm_model::conditions::{Model, Observation};
use swarm_model::tasks::state::{Failure, Phase};
use swarm_model::vitals::{Health, Part, Vital};
use swarm_model::{CheckContext, Condition, Finding, Severity, Subject};

/// How long proxies may take to move to new tasks. Traefik reads them every 15 s.
const SWITCH_GRACE: SignedDuration = SignedDuration::from_secs(20);

/// The conditions that a service needs in order to answer requests.
const NEEDED_TO_ANSWER: &[Condition] = &[
    Condition::AppCluster,
    Condition::Entrance,
    Condition::Listening,
    Condition::Loaded,
    Condition::Name,
    Condition::Proxy,
    Condition::Published,
    Condition::Reach,
    Condition::Request,
    Condition::Serving,
    Condition::Working,
];

/// The state of one service.
pub(super) struct ServiceStatus<'d> {
    pub(super) seen: Observation,
    /// Whether waiting would change nothing.
    pub(super) is_final: bool,
    /// The error that explains a failure, if the service's own tasks run.
    pub(super) error: Option<&'d Finding>,
}

impl ServiceStatus<'_> {
    fn settled(seen: Observation) -> Self {
        Self {
            seen,
            is_final: true,
            error: None,
        }
    }

    pub(super) fn pending(seen: Observation) -> Self {
        Self {
            seen,
            is_final: false,
            error: None,
        }
    }
}

impl Deployment {
    /// Looks at the service's own tasks first, then at its connections, then at any other error.
    pub(super) fn status<'a, 'd>(
        &self,
        service: &'a Service,
        diagnosis: &'d Diagnosis,
        ctx: &CheckContext<'a>,
    ) -> Option<ServiceStatus<'d>> {
        let name = service.name.as_str();
        let tasks = diagnosis.vitals.of_service(name)?;
        if let Some(rollback) = rolled_back(service, ctx) {
            return Some(ServiceStatus::settled(rollback));
        }
        let is_starting_or_broken = matches!(tasks.health, Health::Starting | Health::Broken);
        if is_starting_or_broken {
            let is_final =
                tasks.health == Health::Broken && !may_still_start(service, diagnosis, ctx);
            return Some(ServiceStatus {
                seen: tasks.observation(),
                is_final,
                error: None,
            });
        }

        let vitals: Vec<&Vital> = diagnosis
            .vitals
            .iter()
            .filter(|vital| vital.belongs_to(name))
            .collect();
        let problem = vitals
            .iter()
            .find_map(|vital| find_cut_connection(vital, diagnosis, ctx))
            .or_else(|| {
                vitals
                    .iter()
                    .find_map(|vital| find_lost_server(vital, name, diagnosis, ctx))
            })
            .or_else(|| self.find_error(service, &vitals, diagnosis, ctx))
            .or_else(|| find_open_question(service, &vitals, diagnosis, ctx));
        if problem.is_some() {
            return problem;
        }

        // There is nothing to wait for if the tasks are healthy, or if the program has ended by itself, as a migration does.
        let is_final = ctx.state_of(service).phase == Phase::Ended || tasks.health == Health::Holds;
        Some(ServiceStatus {
            seen: tasks.observation(),
            is_final,
            error: None,
        })
    }

    /// Finds an error that keeps the service from answering, although its tasks run.
    fn find_error<'d>(
        &self,
        service: &Service,
        vitals: &[&Vital],
        diagnosis: &'d Diagnosis,
        ctx: &CheckContext<'_>,
    ) -> Option<ServiceStatus<'d>> {
        let ways_in: Vec<WayIn<'_>> = service
            .ports
            .iter()
            .map(|port| WayIn::new(port.published, Some(&service.name), None, ctx))
            .collect();
        let error = diagnosis
            .all_findings()
            .filter(|finding| finding.severity == Severity::Error)
            .find(|error| {
                self.breaks_service(error, service, ctx)
                    || ways_in.iter().any(|way| way.is_blocked_by(error))
                    || vitals.iter().any(|vital| breaks_vital(error, vital))
            })?;

        let may_recover = vitals
            .iter()
            .any(|vital| vital.may_recover && vital.is_explained_by(error));
        // The error may be left from crashes that are over, or come from another deployed service that still starts.
        let is_early = is_about_past_crashes(error, ctx)
            || self
                .deployed_services(ctx)
                .any(|other| other.id != service.id && is_starting(other, diagnosis));
        let may_go_away = may_recover || is_early || self.may_be_transient(error, ctx);

        // The model only turns the error into an observation here, so it needs no data of the run.
        let model = Model {
            ctx,
            observed: &[],
            found: &[],
        };
        Some(ServiceStatus {
            seen: model.reported_by(error, Condition::Progress, service.into()),
            is_final: !may_go_away,
            error: Some(error),
        })
    }

    /// Whether the error keeps this service from answering: its name does not resolve, a proxy's route to it fails, or the
    /// fault is its own.
    fn breaks_service(&self, error: &Finding, service: &Service, ctx: &CheckContext<'_>) -> bool {
        let subject = Subject::from(service);
        let cannot_be_found =
            error.role.explains.contains(&Condition::Name) && blames(error, &subject);
        let is_backend = error.leads_to.contains(&subject);
        let is_own_fault =
            error.subject == subject && !self.blames_only_other_deployments(error, ctx);

        (cannot_be_found || is_backend || is_own_fault) && error.breaks_any(NEEDED_TO_ANSWER)
    }

    /// Whether a proxy's error is only about backends of other deployments, for which the proxy is not responsible.
    /// It is not enough that the routes lead there, because a missing network or a wrong port may be the proxy's own mistake.
    fn blames_only_other_deployments(&self, error: &Finding, ctx: &CheckContext<'_>) -> bool {
        !error.leads_to.is_empty()
            && error
                .leads_to
                .iter()
                .all(|backend| self.is_of_other_deployment(backend, ctx) && blames(error, backend))
    }

    fn is_of_other_deployment(&self, backend: &Subject, ctx: &CheckContext<'_>) -> bool {
        let Subject::Service(name) = backend else {
            return false;
        };
        ctx.services_called(name)
            .any(|service| service.name == *name && !self.services.contains(&service.id))
    }

    fn may_be_transient(&self, error: &Finding, ctx: &CheckContext<'_>) -> bool {
        // A server may still be opening its port.
        let needs_other_service = error
            .needs
            .as_ref()
            .is_some_and(|needed| *needed != error.subject);
        if error.shows(Condition::Reach) && needs_other_service {
            return true;
        }

        // A proxy may still have the addresses of the old tasks.
        let newest_start = self
            .deployed_services(ctx)
            .flat_map(|service| ctx.tasks_of(service))
            .filter(|task| task.state == TaskState::Running)
            .filter_map(|task| task.since)
            .max();
        let has_new_task = newest_start.is_some() && ctx.age_of(newest_start) < SWITCH_GRACE;
        let is_connection_error = error.shows(Condition::Reach)
            || error.shows(Condition::Request)
            || error.shows(Condition::Serving);
        // Waiting does not help a program that listens on another port or address.
        let listens_elsewhere = error.rests_on.contains(&Condition::Published);
        has_new_task && is_connection_error && !listens_elsewhere
    }

    fn deployed_services<'a>(&self, ctx: &CheckContext<'a>) -> impl Iterator<Item = &'a Service> {
        self.services.iter().filter_map(|id| ctx.service(id))
    }
}

fn blames(error: &Finding, subject: &Subject) -> bool {
    error
        .places()
        .chain(&error.needs)
        .any(|place| place == subject)
}

/// Routes of a proxy are left out here. [`Deployment::breaks_service`] decides whose failure a broken route is.
fn breaks_vital(error: &Finding, vital: &Vital) -> bool {
    vital.state() == State::Broken
        && !matches!(vital.part, Part::Route(_))
        && vital.is_explained_by(error)
}

fn is_about_past_crashes(error: &Finding, ctx: &CheckContext<'_>) -> bool {
    error.breaks_any(&[Condition::Running])
        && ctx
            .known_services()
            .iter()
            .any(|service| error.subject == service.into() && is_recovering(service, ctx))
}

/// Finds a reason why a service without an error is not yet known to work.
fn find_open_question<'d>(
    service: &Service,
    vitals: &[&Vital],
    diagnosis: &Diagnosis,
    ctx: &CheckContext<'_>,
) -> Option<ServiceStatus<'d>> {
    let unknown = |reason: &str| unknown_condition(Condition::Progress, &service.name, reason, ctx);
    if let Some(awaited) = vitals.iter().find(|vital| vital.is_awaited()) {
        return Some(ServiceStatus::pending(unknown(&awaited.evidence)));
    }
    if let Some(gap) = diagnosis.start_of(&service.into()) {
        return Some(ServiceStatus::pending(unknown(&gap.why.to_string())));
    }

    let cannot_probe =
        diagnosis.header.vantage == Vantage::Container || diagnosis.header.unprivileged;
    if cannot_probe && vitals.iter().any(|vital| is_untried_dependency(vital)) {
        let reason = "its connections cannot be probed with these rights; run this as root on the node, or add --api-only";
        return Some(ServiceStatus::settled(unknown(reason)));
    }

    // The port of a new task may still open, and gossip may come back, so keep waiting.
    let doubt = vitals
        .iter()
        .find_map(|vital| reason_for_doubt(vital, diagnosis, ctx))?;
    Some(ServiceStatus::pending(unknown(&doubt)))
}

fn is_untried_dependency(vital: &Vital) -> bool {
    matches!(vital.part, Part::Dependency(_))
        && vital.health == Health::NotTried
        && !vital.is_unused
}

fn may_still_start<'a>(
    service: &'a Service,
    diagnosis: &Diagnosis,
    ctx: &CheckContext<'a>,
) -> bool {
    // Tasks may keep exiting only until another service has started.
    let is_exiting = matches!(
        ctx.state_of(service).phase,
        Phase::Failed(Failure::Exiting(_)) | Phase::AfterCrash | Phase::Starting
    );
    (is_exiting && may_await_peers(service, diagnosis, ctx))
        || is_recovering(service, ctx)
        || is_only_slow(service, ctx)
}

pub(super) fn is_starting(service: &Service, diagnosis: &Diagnosis) -> bool {
    diagnosis
        .vitals
        .of_service(&service.name)
        .is_some_and(|vital: &Vital| vital.health == Health::Starting)
}

/// Whether its tasks still pull their image or wait for their health check. The user says how long that may take.
pub(super) fn is_only_slow<'a>(service: &'a Service, ctx: &CheckContext<'a>) -> bool {
    let state = ctx.state_of(service);
    let mut stuck = state.stuck().iter().filter_map(|id| ctx.task(id));
    !state.stuck().is_empty()
        && stuck.all(|task| matches!(task.state, TaskState::Preparing | TaskState::Starting))
}
