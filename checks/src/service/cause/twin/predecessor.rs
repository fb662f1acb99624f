//! The workload before its last change as the twin: before an update, an edit of a mounted file, or a reboot of its node.

use super::super::failure::{Failure, Manner};
use super::super::{Cause, quoted_setting, servers_of};
use super::{Difference, Reach, Twin};
use swarm_facts::SignedDuration;
use swarm_facts::connection::{EditedFile, access, is_same_error};
use swarm_facts::service::Service;
use swarm_model::paths::RunningWorkload;
use swarm_model::phrase::format_minute;
use swarm_model::remedies::roll_back::{
    describe_rollback, has_way_back, roll_back, roll_back_or, rolls_back,
};
use swarm_model::tasks::last_update::{Predecessor, describe_edits, main_edits};
use swarm_model::vitals::Vitals;
use swarm_model::{CheckContext, Clause, Finding, Target};

/// The age up to which a boot or an edit is worth naming.
const MAX_AGE: SignedDuration = SignedDuration::from_hours(1);

/// If the version before has worked and the update made one change, that change is the cause of the exits.
pub(super) fn differences<'a>(failure: &Failure<'a>, ctx: &CheckContext<'a>) -> Vec<Difference> {
    let workload = &failure.workload;
    let edit = edited_file(workload, ctx);
    let update = workload.service.and_then(|service| {
        let has_worked = match failure.manner {
            Manner::Exit(_) => Predecessor::of(service, ctx).is_some_and(|it| it.has_worked),
            Manner::Errors | Manner::Requests(_) => failure.is_new(),
        };
        let edits = main_edits(service, ctx)
            .filter(|_| has_worked || service.was_just_updated(ctx.snapshot.taken))?;
        let is_only_change =
            failure.ended().is_some() && service.changed.len() <= 1 && edit.is_none();
        Some(Difference {
            twin: Twin::Predecessor,
            reach: if has_worked {
                Reach::Possible
            } else {
                Reach::Unknown
            },
            text: format!("the last update of {} {edits}", service.name),
            remedy: is_only_change.then(|| failure.advice.clone()),
        })
    });
    let edit = edit.map(|text| Difference::lead(Twin::Predecessor, text));
    update.into_iter().chain(edit).collect()
}

impl<'a> Failure<'a> {
    /// Names the last change before the failure, and offers to take it back.
    pub(in crate::service::cause) fn with_last_change(
        &self,
        cause: Cause,
        ctx: &CheckContext<'a>,
    ) -> Cause {
        if self.has_working_replica(ctx) {
            return cause;
        }
        match (self.manner, self.errors.is_empty()) {
            (Manner::Exit(_), _) => self.with_change_before_exit(cause, ctx),
            (Manner::Requests(_), true) => {
                cause.mentioning_update(last_updated_service(&self.workload, ctx), ctx)
            }
            (Manner::Errors, true) => cause,
            (_, false) => {
                cause.with_update(self.workload.service, self.began_with_update(ctx), ctx)
            }
        }
    }

    fn with_change_before_exit(&self, mut cause: Cause, ctx: &CheckContext<'a>) -> Cause {
        let Some(service) = self.workload.service else {
            return cause;
        };
        let update = Predecessor::of(service, ctx).zip(main_edits(service, ctx));
        let text = match (edited_file(&self.workload, ctx), update) {
            (Some(edit), _) => edit,
            (None, Some((update, edits))) if update.has_worked => {
                // Any other update would overwrite the previous specification, so the rollback comes first.
                if !self.is_repaired_by(&cause.remedy) && has_way_back(service, ctx) {
                    cause.remedy = roll_back_or(&cause.remedy, service);
                }
                format!("this began with the update that {edits}")
            }
            (None, Some((update, edits))) if update.is_paused => {
                format!("swarm has paused the update that {edits}")
            }
            (None, _) => return cause,
        };
        cause.clauses.push(Clause::Change {
            of: service.name.clone(),
            text,
        });
        cause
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

    /// Whether the error is new, or names something that the last update changed. A program that fails requests does so at once,
    /// so then it is enough that it has logged the error since it started.
    fn began_with_update(&self, ctx: &CheckContext<'a>) -> bool {
        let workload = &self.workload;
        let names_edit = |error: &&str| {
            let setting = quoted_setting::find_quoted_setting(error, workload);
            workload.service.is_some_and(|service| {
                quoted_setting::was_edited(error, setting.as_ref(), service, ctx)
            })
        };
        let fails_requests_since_start = matches!(self.manner, Manner::Requests(_))
            && workload
                .log_source
                .is_some_and(|(client, _)| client.fails_since_start);
        self.is_new() || fails_requests_since_start || self.errors.first().is_some_and(names_edit)
    }
}

impl Cause {
    /// Names a recent update of the service, and offers a rollback as the last step.
    pub fn mentioning_update(self, service: Option<&Service>, ctx: &CheckContext<'_>) -> Self {
        let is_update_the_cause = false;
        self.with_update(service, is_update_the_cause, ctx)
    }

    /// Names a recent update of the service. The rollback replaces the remedy only if the update is known to be the cause,
    /// because an update may just as well have repaired something else.
    pub fn with_update(
        mut self,
        service: Option<&Service>,
        is_update_the_cause: bool,
        ctx: &CheckContext<'_>,
    ) -> Self {
        let Some(service) = service.filter(|service| service.was_just_updated(ctx.snapshot.taken))
        else {
            return self;
        };
        // An update that changed only labels has replaced no task.
        let changed_only_labels = service.changed.is_empty() && !service.edits.is_empty();
        let can_roll_back = has_way_back(service, ctx) || changed_only_labels;
        if !can_roll_back {
            return self;
        }

        let name = &service.name;
        if let Some(edits) = main_edits(service, ctx) {
            let text = format!("the last update of {name} {edits}");
            self.clauses.push(Clause::Change {
                of: name.clone(),
                text,
            });
        }
        if is_update_the_cause {
            return Self::reason(self.clauses, roll_back(service));
        }
        if rolls_back(&self.remedy, service) {
            return self;
        }
        self.remedy.steps.push(step!(
            "paths/roll-back-if-it-worked",
            Target::AnyManager,
            name,
            reverts = describe_rollback(service)
        ));
        self
    }
}

/// Of a service and its servers, the one with the latest update.
fn last_updated_service<'a>(
    workload: &RunningWorkload<'a>,
    ctx: &CheckContext<'a>,
) -> Option<&'a Service> {
    let on_path = servers_of(workload, ctx)
        .into_iter()
        .filter_map(|server| server.service)
        .chain(workload.service);
    // A deployment also touches the services that it does not change.
    let changed = on_path.filter(|service| {
        service.was_just_updated(ctx.snapshot.taken) && main_edits(service, ctx).is_some()
    });
    changed.max_by_key(|service| service.updated)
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
