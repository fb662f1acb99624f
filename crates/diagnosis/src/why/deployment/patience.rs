//! Whether waiting could change what `why` says about a service that was just deployed.
//!
//! A service's *peers* are the other services of its stack and the servers that it names. A [`Vital`] is the measured health of a
//! service, a port or a connection.

use super::release;
use crate::judge::Diagnosis;
use crate::why::State;
use crate::why::connection::server_out_of_service;
use swarm_facts::connection::request::Reply;
use swarm_facts::service::{RestartCondition, Service, Task};
use swarm_facts::{SignedDuration, TaskState, UpdateState};
use swarm_model::paths::RunningWorkload;
use swarm_model::requests::sent_requests;
use swarm_model::tasks::state::Phase;
use swarm_model::tasks::{Purpose, purpose};
use swarm_model::vitals::{Component, Health, Vital};
use swarm_model::{CheckContext, Condition, Finding};

/// How long clients may take to move to new tasks. Traefik reads them every 15 s.
pub(super) const SWITCH_GRACE: SignedDuration = SignedDuration::from_secs(20);
/// Replaces [`SWITCH_GRACE`] until the program itself has answered a request, because it may not have opened its port yet.
pub(super) const START_GRACE: SignedDuration = SignedDuration::from_secs(60);
/// Replaces [`SWITCH_GRACE`] while a site answers with 503, by which a program says that it is not ready yet.
const WARM_UP_GRACE: SignedDuration = SignedDuration::from_mins(2);

pub(super) struct Patience<'a, 'd> {
    ctx: &'d CheckContext<'a>,
    diagnosis: &'d Diagnosis,
    /// The services of the release.
    pub(super) deployed: &'d [&'a Service],
    /// How long the user wants a new task to run. Zero leaves that to what has changed.
    survival: SignedDuration,
    /// Whether a deployed service is still starting.
    pub(super) is_unfinished: bool,
    /// Whether a deployed service has a task that is so young that requests may still fail.
    pub(super) is_switching: bool,
}

impl<'a, 'd> Patience<'a, 'd> {
    pub(super) fn new(
        deployed: &'d [&'a Service],
        survival: SignedDuration,
        diagnosis: &'d Diagnosis,
        ctx: &'d CheckContext<'a>,
    ) -> Self {
        let sent = sent_requests(ctx).into_iter();
        let graces = sent.map(|sent| match sent.request.front.reply {
            Reply::Status(503) => WARM_UP_GRACE,
            // A proxy answers so for a backend that does not listen.
            Reply::Status(502 | 504) => START_GRACE,
            Reply::Status(_) => SWITCH_GRACE,
            _ => START_GRACE,
        });
        let grace = graces.max().unwrap_or(START_GRACE);

        Self {
            ctx,
            diagnosis,
            deployed,
            survival,
            is_unfinished: deployed
                .iter()
                .any(|service| is_starting(service, diagnosis)),
            is_switching: deployed.iter().any(|service| {
                has_task_younger_than(grace, service, ctx) || release::awaits_proxy(service, ctx)
            }),
        }
    }

    /// Whether a service whose tasks fail may still get tasks that run.
    pub(super) fn may_still_start(&self, service: &'a Service) -> bool {
        let state = self.ctx.state_of(service);
        let is_exiting = state.is_crashing() || state.phase == Phase::Starting;
        (is_exiting && self.may_await_peers(service))
            || self.is_recovering(service)
            || self.is_only_slow(service)
    }

    /// Whether an error is about crashes, and none of them is of the version that was deployed.
    pub(super) fn is_of_old_version(&self, error: &Finding, service: &'a Service) -> bool {
        let has_ended = |task: &&Task| {
            matches!(
                task.state,
                TaskState::Failed | TaskState::Rejected | TaskState::Complete
            )
        };
        let mut ended = self.ctx.tasks_of(service).filter(has_ended).peekable();
        error.breaks_any(&[Condition::Running])
            && ended.peek().is_some()
            && ended.all(|task| task.template != service.template)
            && service.update_state() != UpdateState::Paused
    }

    /// Whether an error may pass by itself, although the tasks of the service run.
    pub(super) fn may_pass(&self, error: &Finding, vitals: &[&Vital]) -> bool {
        let may_open_port = vitals
            .iter()
            .any(|vital| vital.may_recover && vital.is_explained_by(error));
        let mut services = self.ctx.known_services().iter();
        if error.breaks_any(&[Condition::Running, Condition::Replicas])
            && let Some(failing) = services.find(|service| error.subject == (*service).into())
        {
            return self.is_of_old_version(error, failing) || self.may_still_start(failing);
        }

        // A server may still be opening its port.
        let needs_other_service = error
            .needs
            .as_ref()
            .is_some_and(|needed| *needed != error.subject);
        let awaits_server = error.shows(Condition::Reach) && needs_other_service;
        // A proxy may still have the addresses of the old tasks. Waiting does not help a program that listens elsewhere.
        let is_of_connection = [Condition::Reach, Condition::Request, Condition::Serving]
            .into_iter()
            .any(|condition| error.shows(condition));
        let awaits_switch = self.is_switching
            && is_of_connection
            && !error.rests_on.contains(&Condition::Published);

        self.is_unfinished || may_open_port || awaits_server || awaits_switch
    }

    /// What has to happen before a service without an error is known to work. `vitals` are those that belong to it.
    pub(super) fn reason_to_wait(
        &self,
        service: &'a Service,
        workload: Option<&RunningWorkload<'a>>,
        vitals: &[&Vital],
    ) -> Option<String> {
        let Self { ctx, diagnosis, .. } = *self;
        let name = &service.name;
        let as_client = vitals.iter().filter(
            |vital| matches!(&vital.component, Component::Dependency(dependency) if dependency.client == *name),
        );
        if let Some(server) = as_client
            .filter_map(|vital| server_out_of_service(vital, &diagnosis.vitals, ctx))
            .next()
        {
            return Some(format!("its server {} is not up yet", server.name));
        }
        if let Some(awaited) = vitals.iter().find(|vital| vital.is_awaited()) {
            return Some(awaited.evidence.clone());
        }
        if let Some(gap) = diagnosis.start_of(&service.into()) {
            return Some(gap.why.to_string());
        }
        // The port of a new task may still open, and gossip may come back.
        if let Some(doubt) = vitals.iter().find_map(|vital| self.reason_for_doubt(vital)) {
            return Some(doubt);
        }

        let has_logged_errors = workload
            .and_then(|workload| workload.log_source)
            .is_some_and(|(client, _)| !client.errors.is_empty());
        let is_new = |server: &&Service| has_task_younger_than(SWITCH_GRACE, server, ctx);
        if has_logged_errors && let Some(server) = self.servers(service).find(is_new) {
            let server = &server.name;
            return Some(format!(
                "its errors may come again, because {server} has only just changed"
            ));
        }
        if release::awaits_proxy(service, ctx) {
            return Some("the proxy may not have loaded its new route yet".to_owned());
        }

        let survival = match self.survival {
            SignedDuration::ZERO => release::watch_time(service, ctx),
            chosen => chosen,
        };
        let is_too_young =
            purpose(service, ctx) == Purpose::Run && has_task_younger_than(survival, service, ctx);
        is_too_young.then(|| format!("its tasks have to run for {} s", survival.as_secs()))
    }

    /// Why a port or a connection may not work, if a probe on its way has failed and only another node can tell more.
    fn reason_for_doubt(&self, vital: &Vital) -> Option<String> {
        let advice = self.diagnosis.hint_for_other_nodes();
        if vital.health == Health::NotTried && vital.fails_on_unexamined_node() {
            return Some(format!("{}; {advice}", vital.evidence));
        }

        let links = self.diagnosis.vitals.links_under(vital, self.ctx);
        let broken = links.iter().find(|link| link.state() == State::Broken)?;
        Some(format!(
            "{}, and the connection from {} was not probed; {advice}",
            broken.component.failure(),
            vital.component
        ))
    }

    /// Whether the service's tasks may have exited only because a peer was not ready: either a peer has come up since the
    /// last failure, or one may still come up.
    fn may_await_peers(&self, service: &'a Service) -> bool {
        let may_become_ready = |peer: &'a Service| {
            is_starting(peer, self.diagnosis)
                || self.is_migrating(peer)
                || (self.ctx.state_of(peer).is_crashing()
                    && self.has_peer_come_up_since_failure(peer))
        };
        self.has_peer_come_up_since_failure(service) || self.peers(service).any(may_become_ready)
    }

    /// Whether the service runs again after crashes. The error about the crashes takes a little longer to disappear.
    fn is_recovering(&self, service: &'a Service) -> bool {
        let state = self.ctx.state_of(service);
        self.has_crashed_in_this_version(service)
            && matches!(state.phase, Phase::Running | Phase::JustStarted)
    }

    fn has_crashed_in_this_version(&self, service: &'a Service) -> bool {
        let mut tasks = self.ctx.tasks_of(service);
        tasks.any(|task| task.state == TaskState::Failed && task.template == service.template)
    }

    /// Whether its tasks still pull their image or wait for their health check. The user says how long that may take.
    fn is_only_slow(&self, service: &'a Service) -> bool {
        let state = self.ctx.state_of(service);
        let mut stuck = state.stuck().iter().filter_map(|id| self.ctx.task(id));
        !state.stuck().is_empty()
            && stuck.all(|task| matches!(task.state, TaskState::Preparing | TaskState::Starting))
    }

    /// Whether a peer has come up or finished since the last failed task of the service was created.
    fn has_peer_come_up_since_failure(&self, service: &'a Service) -> bool {
        let ctx = self.ctx;
        let failed = ctx
            .tasks_of(service)
            .filter(|task| task.state == TaskState::Failed);
        let Some(last_try) = failed.filter_map(|task| task.created).max() else {
            return false;
        };

        let steady = self
            .peers(service)
            .filter(|peer| !ctx.state_of(peer).is_crashing());
        steady.flat_map(|peer| ctx.tasks_of(peer)).any(|task| {
            matches!(task.state, TaskState::Running | TaskState::Complete)
                && task.since > Some(last_try)
        })
    }

    /// Whether the service is running a one-off task, which is how migrations are deployed.
    fn is_migrating(&self, service: &'a Service) -> bool {
        let runs_once = service.job || service.restart == RestartCondition::None;
        runs_once && !self.ctx.state_of(service).running.is_empty()
    }

    fn peers(&self, service: &'a Service) -> impl Iterator<Item = &'a Service> {
        let of_stack = self.ctx.known_services().iter().filter(|other| {
            other.id != service.id && other.stack().is_some() && other.stack() == service.stack()
        });
        of_stack.chain(self.servers(service))
    }

    /// The other services that this one names.
    fn servers(&self, service: &'a Service) -> impl Iterator<Item = &'a Service> {
        let vitals = self.diagnosis.vitals.iter();
        let names = vitals.filter_map(|vital| match &vital.component {
            Component::Dependency(to) if to.client == service.name && to.server != service.name => {
                Some(&to.server)
            }
            _ => None,
        });
        let services = self.ctx.known_services();
        names.filter_map(|name| services.iter().find(|server| server.name == *name))
    }
}

fn is_starting(service: &Service, diagnosis: &Diagnosis) -> bool {
    let tasks = diagnosis.vitals.of_service(&service.name);
    tasks.is_some_and(|vital| vital.health == Health::Starting)
}

fn has_task_younger_than(age: SignedDuration, service: &Service, ctx: &CheckContext<'_>) -> bool {
    // The time comes from the node of the task, whose clock may be far ahead, hence `abs`.
    ctx.tasks_of(service)
        .any(|task| task.state == TaskState::Running && ctx.age_of(task.since).abs() < age)
}
