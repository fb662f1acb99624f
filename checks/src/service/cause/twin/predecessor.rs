//! The workload before its last change as the twin: before an update, an edit of a mounted file, or a reboot of its node.
//!
//! No other module decides whether an update is to blame. An explainer only says in which [`Setting`]s it has placed the fault.

use super::super::failure::{Failure, Manner};
use super::super::{Cause, quoted_setting, servers_of};
use super::edits::{Place, Setting, find_edit_behind_error};
use super::{Difference, Reach, Twin};
use swarm_catalogue::{ErrorClass, has_error};
use swarm_facts::connection::{EditedFile, access, is_same_error};
use swarm_facts::service::{Changed, Service, SpecPart};
use swarm_facts::{SignedDuration, TaskState, UpdateState};
use swarm_model::paths::RunningWorkload;
use swarm_model::phrase::format_minute;
use swarm_model::remedies::roll_back::{has_way_back, or_roll_back, roll_back_or};
use swarm_model::tasks::last_update::{Predecessor, describe_edits, main_edits};
use swarm_model::vitals::Vitals;
use swarm_model::{CheckContext, Clause, Condition, Effect, Finding, Remedy, Step};

/// The age up to which a boot or an edit is worth naming.
const MAX_AGE: SignedDuration = SignedDuration::from_hours(1);

/// The last update of a service, weighed against a failure.
struct Update<'a> {
    service: &'a Service,
    reach: Reach,
    /// Whether the failure came with it, although the version before was not seen to work.
    has_failed_at_once: bool,
    /// Whether it counts as the reason if it is a cause. Exits after several changes get leads too.
    is_reason: bool,
    /// Whether it is worth a word in the summary even if it is not the cause.
    is_notable: bool,
    text: String,
}

impl<'a> Update<'a> {
    /// An update that nothing links to the failure.
    fn recent(service: &'a Service, ctx: &CheckContext<'_>) -> Option<Self> {
        Self::of(service, ctx).filter(|_| service.was_just_updated(ctx.snapshot.taken))
    }

    fn of(service: &'a Service, ctx: &CheckContext<'_>) -> Option<Self> {
        let edits = main_edits(service, ctx)?;
        Some(Self {
            service,
            reach: Reach::Unknown,
            has_failed_at_once: false,
            is_reason: true,
            is_notable: false,
            text: format!("the last update of {} {edits}", service.name),
        })
    }

    /// That of the failing service itself.
    fn behind(failure: &Failure<'a>, ctx: &CheckContext<'a>) -> Option<Self> {
        let workload = &failure.workload;
        let service = workload.service?;
        if failure.ended().is_some() {
            return Self::before_exits(service, ctx);
        }

        let mut update = Self::recent(service, ctx)?;
        let names_edit = failure.errors.first().is_some_and(|error| {
            let quoted = quoted_setting::find_quoted_setting(error, workload);
            let quoted = quoted.map(|it| Setting::Named(it.name));
            let mut settings = quoted
                .into_iter()
                .chain([Setting::InError((*error).into())]);
            settings.any(|setting| setting.was_edited(service, ctx))
        });
        if names_edit {
            update.reach = Reach::Confirmed;
        } else if failure.is_new() {
            update.reach = Reach::Possible;
        }
        update.has_failed_at_once = matches!(failure.manner, Manner::Requests(_))
            && !failure.errors.is_empty()
            && workload
                .log_source
                .is_some_and(|(client, _)| client.fails_since_start);
        Some(update)
    }

    /// That of a service whose tasks end, or never come to work.
    fn before_exits(service: &'a Service, ctx: &CheckContext<'_>) -> Option<Self> {
        let Some(before) = Predecessor::of(service, ctx) else {
            return Self::recent(service, ctx);
        };
        let edits = main_edits(service, ctx)?;
        let mut update = Self::of(service, ctx)?;
        update.is_reason = false;
        if before.has_worked {
            update.reach = Reach::Possible;
            update.text = format!("this began with the update that {edits}");
        } else if before.is_paused {
            update.is_notable = true;
            update.text = format!("swarm has paused the update that {edits}");
        }
        Some(update)
    }

    /// That of the service in which an explainer has placed the fault.
    fn at(place: &Place, ctx: &CheckContext<'a>) -> Option<Self> {
        let service = ctx.service_named(&place.service)?;
        let is_edited = place.settings.iter().any(|it| it.was_edited(service, ctx));
        Some(Self {
            reach: Reach::confirmed_if(is_edited, Reach::Unknown),
            is_notable: true,
            ..Self::recent(service, ctx)?
        })
    }

    fn is_cause(&self) -> bool {
        self.reach > Reach::Unknown || self.has_failed_at_once
    }

    fn can_be_undone(&self, ctx: &CheckContext<'_>) -> bool {
        // An update that changed only labels has replaced no task.
        let changed_only_labels = self.service.changed.is_empty() && !self.service.edits.is_empty();
        has_way_back(self.service, ctx) || changed_only_labels
    }

    fn clause(&self) -> Clause {
        Clause::Change {
            of: self.service.name.clone(),
            text: self.text.clone(),
        }
    }

    /// Names it, and offers to take it back. Any other update would overwrite the previous specification, so the rollback of a
    /// cause comes first, unless the remedy `is_exact` and changes less.
    fn add_to(&self, cause: &mut Cause, is_exact: bool, ctx: &CheckContext<'_>) {
        if !cause.clauses.contains(&self.clause()) {
            cause.clauses.push(self.clause());
        }
        if !self.can_be_undone(ctx) {
            return;
        }
        let is_only_step = self.service.update_state() == UpdateState::Paused
            && cause.remedy.effect() == Effect::Reads;
        let comes_first = self.reach == Reach::Confirmed || (self.is_cause() && !is_exact);
        cause.remedy = if comes_first || is_only_step {
            roll_back_or(&cause.remedy, self.service)
        } else {
            or_roll_back(&cause.remedy, self.service)
        };
    }
}

/// If the version before has worked and the update made one change, that change is the cause of the exits.
pub(super) fn differences<'a>(failure: &Failure<'a>, ctx: &CheckContext<'a>) -> Vec<Difference> {
    let edit = edited_file(&failure.workload, ctx);
    let update = Update::behind(failure, ctx).map(|update| {
        let is_only_change =
            failure.ended().is_some() && update.service.changed.len() <= 1 && edit.is_none();
        let remedy = is_only_change.then(|| {
            let mut cause = Cause::hint([], failure.advice.clone());
            update.add_to(&mut cause, failure.is_repaired_by(&failure.advice), ctx);
            cause.remedy
        });
        Difference {
            twin: Twin::Predecessor,
            reach: update.reach,
            text: update.text,
            remedy,
        }
    });
    let edit = edit.map(|text| Difference::lead(Twin::Predecessor, text));
    let known = find_edit_behind_error(failure, ctx);
    known.or(update).into_iter().chain(edit).collect()
}

impl Cause {
    /// Says in which settings of a service the fault is. Without any, it is somewhere in that service.
    pub(in crate::service) fn placed_in(
        self,
        service: Option<&Service>,
        settings: impl IntoIterator<Item = Setting>,
    ) -> Self {
        let place = service.map(|service| Place {
            service: service.name.clone(),
            settings: settings.into_iter().collect(),
        });
        Self { place, ..self }
    }

    /// Compares the place of the fault with its predecessor.
    pub(in crate::service) fn beside_predecessor(self, ctx: &CheckContext<'_>) -> Self {
        let update = self.place.as_ref().and_then(|place| Update::at(place, ctx));
        self.with_updates(Vec::from_iter(update), false, ctx)
    }

    /// Takes the latest update that is a cause. Without one, names those that are worth it.
    fn with_updates(
        mut self,
        mut updates: Vec<Update<'_>>,
        is_exact: bool,
        ctx: &CheckContext<'_>,
    ) -> Self {
        updates.retain(|update| update.is_notable || update.is_cause());
        let causes = updates
            .iter()
            .filter(|it| it.is_cause() && it.can_be_undone(ctx));
        match causes.max_by_key(|update| update.service.updated) {
            Some(update) => {
                update.add_to(&mut self, is_exact, ctx);
                self.is_reason |= update.is_reason;
            }
            None => updates
                .iter()
                .for_each(|it| it.add_to(&mut self, true, ctx)),
        }
        self
    }
}

impl<'a> Failure<'a> {
    /// Compares the workload and the place of the fault with their predecessors, unless a nearer twin works.
    pub(in crate::service::cause) fn beside_predecessor(
        &self,
        mut cause: Cause,
        ctx: &CheckContext<'a>,
    ) -> Cause {
        if cause.twin.is_some() {
            return cause;
        }
        let mut own = match (self.manner, self.errors.is_empty()) {
            _ if self.has_working_replica(ctx) => None,
            (Manner::Exit(_), _) if let Some(text) = edited_file(&self.workload, ctx) => {
                let of = self.workload.name.to_owned();
                cause.clauses.push(Clause::Change { of, text });
                None
            }
            (Manner::Requests(_), true) => latest_on_path(&self.workload, ctx),
            (Manner::Errors, true) => None,
            _ => Update::behind(self, ctx),
        };
        if let Some(update) = &mut own {
            update.is_notable |= !cause.is_reason && self.ended().is_none();
        }

        let placed = cause
            .place
            .as_ref()
            .and_then(|place| Update::at(place, ctx));
        let is_exact = self.is_repaired_by(&cause.remedy);
        cause.with_updates(own.into_iter().chain(placed).collect(), is_exact, ctx)
    }

    /// Whether the log of the version before was read and lacks this failure, and the present version has not worked first.
    pub(in crate::service) fn is_new(&self) -> bool {
        let Some((client, _)) = self.workload.log_source else {
            return false;
        };
        let has_served = client
            .requests
            .iter()
            .any(|it| it.streak > 0 && it.failed > 0 && it.failed < it.total);
        // Of the lines that one failed request leaves, the new one may be that of the access log.
        let is_it = |line: &str| {
            access::status(line).is_some()
                || self.errors.iter().any(|error| is_same_error(error, line))
        };
        let new = client.new_failure.as_ref();
        new.is_some_and(|new| !new.may_be_old && is_it(&new.line))
            && (client.fails_since_start || !has_served)
    }

    /// Whether its tasks end since an update that changed nothing but this.
    pub(in crate::service) fn differs_only_in(
        &self,
        what: Changed,
        ctx: &CheckContext<'a>,
    ) -> bool {
        Update::behind(self, ctx).is_some_and(|it| it.is_cause() && it.service.changed == [what])
    }
}

/// Of a service and its servers, the one with the latest update.
fn latest_on_path<'a>(
    workload: &RunningWorkload<'a>,
    ctx: &CheckContext<'a>,
) -> Option<Update<'a>> {
    let servers = servers_of(workload, ctx).into_iter();
    let on_path = servers.filter_map(|it| it.service).chain(workload.service);
    let updates = on_path.filter_map(|service| Update::recent(service, ctx));
    updates.max_by_key(|update| update.service.updated)
}

/// Offers the way back in the finding of a service that fails itself, whichever check has written its remedy. An exact repair that
/// `--fix` can apply and undo keeps its place.
pub(in crate::service::cause) fn offer_way_back(
    finding: &mut Finding,
    service: &Service,
    ctx: &CheckContext<'_>,
) {
    use Condition::{Healthy, Listening, Running, Scheduled};
    if finding.breaks_any(&[Scheduled])
        && needs_more_room(service, ctx)
        && has_way_back(service, ctx)
    {
        finding.remedy = finding.remedy.as_ref().map(|it| roll_back_or(it, service));
        return;
    }

    let before = Predecessor::of(service, ctx);
    let is_paused = service.update_state() == UpdateState::Paused;
    if !finding.breaks_any(&[Healthy, Running, Listening])
        || (before.is_none() && !is_paused)
        || !has_way_back(service, ctx)
    {
        return;
    }

    // A rollback would not help against a fault of another service, or one that a nearer twin shows.
    let is_cause = before.is_some_and(|it| it.has_worked)
        && (is_paused || service.was_just_updated(ctx.snapshot.taken))
        && finding.needs.is_none()
        && finding.twin.is_none_or(|twin| twin == Twin::Predecessor);
    finding.remedy = finding.remedy.as_ref().map(|remedy| {
        if is_cause && !remedy.steps.iter().any(Step::is_automatic) {
            warning_of_parallelism(roll_back_or(remedy, service), service)
        } else {
            or_roll_back(remedy, service)
        }
    });
}

/// Whether a task lacks resources since a recent update changed them, while the version before did get a node.
fn needs_more_room(service: &Service, ctx: &CheckContext<'_>) -> bool {
    let tasks = || ctx.tasks_of(service);
    service.changed_parts.contains(&SpecPart::Resources)
        && service.was_just_updated(ctx.snapshot.taken)
        && tasks().any(|it| it.template == service.previous_template && it.node.is_some())
        && tasks().any(|it| {
            it.state == TaskState::Pending && has_error(ErrorClass::NoResources, &it.error)
        })
}

fn warning_of_parallelism(mut remedy: Remedy, service: &Service) -> Remedy {
    let config = &service.update_config;
    let replicas = service.replicas.unwrap_or(0);
    let is_unlimited = config.parallelism == 0;
    let stops_all = !config.start_first && (is_unlimited || config.parallelism >= replicas);

    if replicas > 1 && stops_all {
        remedy.warn(&format!(
            "The update stopped all {replicas} tasks at once; with a parallelism of 1, the others would have kept running."
        ));
    }
    remedy
}

/// Describes a recent update of the server that mentions the port of the finding's failed connection.
pub(in crate::service::cause) fn describe_server_update(
    finding: &Finding,
    vitals: &Vitals,
    ctx: &CheckContext<'_>,
) -> Option<Clause> {
    let (client, target) = finding.connections.first()?;
    let (_, connection) = vitals
        .connections()
        .find(|(_, connection)| connection.client == *client && connection.target == *target)?;
    let server = ctx.resolve_service(&connection.server)?;
    if !server.was_just_updated(ctx.snapshot.taken) {
        return None;
    }

    let port = connection.port?.to_string();
    let edit = describe_edits(server, ctx)
        .into_iter()
        .find(|edit| contains_number(edit, &port))?;
    Some(Clause::Change {
        of: server.name.clone(),
        text: format!("the last update of {} {edit}", server.name),
    })
}

fn contains_number(text: &str, number: &str) -> bool {
    text.split(|char: char| !char.is_ascii_digit())
        .any(|digits| digits == number)
}

/// Describes a recent edit of a mounted file, if it came after the last deployment.
fn edited_file(workload: &RunningWorkload<'_>, ctx: &CheckContext<'_>) -> Option<String> {
    let (client, node) = workload.log_source?;
    let EditedFile { source, at } = client.edited_file.as_ref()?;

    let is_latest_change = ctx.age_of(Some(*at)) <= MAX_AGE
        && workload
            .service
            .is_none_or(|service| service.updated < Some(*at));
    is_latest_change.then(|| format!("{source} on {node} was edited at {}", format_minute(*at)))
}

/// Describes a recent boot of the workload's node, if it came after the last deployment.
pub(super) fn recent_boot(
    workload: &RunningWorkload<'_>,
    ctx: &CheckContext<'_>,
) -> Option<String> {
    let (_, node) = workload.log_source?;
    let host = ctx.snapshot.hosts.iter().find(|host| host.name == *node)?;
    let booted = host.engine.peek()?.booted?;

    let is_latest_change =
        ctx.age_of(Some(booted)) <= MAX_AGE && workload.service?.updated < Some(booted);
    is_latest_change.then(|| format!("{node} booted at {}", format_minute(booted)))
}
