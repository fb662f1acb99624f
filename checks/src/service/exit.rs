//! Why the program of a task exited, and what to do about it: by its last lines, and by the specifications.

use super::inquiry::is_due_to_override;
use super::reasons::{Needed, Reason, correct_file, needed, reason, refusing, with_reason};
use swarm_catalogue::claim::Writer;
use swarm_facts::Sourced;
use swarm_facts::app::{Apps, Exited};
use swarm_facts::service::{Changed, Service, Task};
use swarm_model::remedies::roll_back::roll_back;
use swarm_model::tasks::exit_output::{
    Explained, exit_output, exited, explained, is_killed, last_lines,
};
use swarm_model::tasks::last_update::SuspectUpdate;
use swarm_model::{CheckContext, Depth, Finding, Remedy, Target};

/// The end of a task. Without its container, which is on a node that was not examined, no cause is known.
pub(super) struct Exit<'a> {
    service: &'a Service,
    pub(super) container: Option<(&'a Sourced<Apps>, &'a Exited)>,
    is_killed: bool,
    pub(super) cause: Option<Explained<'a>>,
    /// The service that the cause names.
    pub(super) needed: Option<Needed<'a>>,
    reason: Option<Reason>,
    update: Option<SuspectUpdate>,
}

impl<'a> Exit<'a> {
    /// `tasks` have ended alike, the newest first. The last lines of a program that was killed count only where `also` accepts them.
    pub(super) fn new(
        service: &'a Service,
        tasks: &[&Task],
        also: impl Fn(&Explained<'_>) -> bool,
        ctx: &CheckContext<'a>,
    ) -> Self {
        let container = container(tasks, ctx);
        let is_killed = tasks.first().is_some_and(|task| is_killed(task));
        let cause =
            container.and_then(|(_, exited)| explained(&exited.lines, Writer::Exited, ctx.errors));
        let cause = cause.filter(|cause| !is_killed || also(cause));
        let cause =
            cause.filter(|cause| !(cause.is_general() && is_due_to_override(cause.line, service)));
        let needed = cause.as_ref().and_then(|cause| needed(cause, service, ctx));
        let reason = cause.as_ref().and_then(|cause| reason(cause, service, ctx));
        Self {
            service,
            container,
            is_killed,
            cause,
            needed,
            reason,
            update: SuspectUpdate::of(service, ctx),
        }
    }

    /// The known cause, with its reason.
    pub(super) fn known(&self) -> Option<String> {
        let reason = self.reason.as_ref().map(|reason| reason.clause.clone());
        let reason = reason.or_else(|| self.needed.as_ref()?.state());
        let cause = self.cause.as_ref()?;
        // A general row leaves out the details, such as the file or the value.
        let quote = if cause.is_general() {
            format!("; its last error: {}", cause.line)
        } else {
            String::new()
        };
        Some(with_reason(cause, reason.as_deref()) + &quote)
    }

    /// Whether the specifications confirm what the program wrote, so that its next task will end the same way.
    pub(super) fn will_repeat(&self) -> bool {
        self.reason.is_some()
    }

    /// The known cause, else what the program wrote last, as it follows the exit code.
    pub(super) fn why(&self) -> String {
        let quoted = || {
            if self.is_killed {
                None
            } else {
                self.container.map(|(_, exited)| exit_output(exited))
            }
        };
        self.known()
            .map(|known| format!(": {known}"))
            .or_else(quoted)
            .unwrap_or_default()
    }

    /// Whether the exits began with an update that changed only this.
    pub(super) fn began_with(&self, change: &Changed) -> bool {
        self.update.as_ref().is_some_and(|update| update.is_cause)
            && self.service.changed.iter().eq([change])
    }

    /// Adds the last lines to the evidence, and names the service whose fault it may be.
    pub(super) fn show(&self, finding: &mut Finding, ctx: &CheckContext<'a>) {
        last_lines(self.container, self.cause.as_ref())
            .into_iter()
            .fold(&mut *finding, Finding::with);
        finding.known_error(self.cause.as_ref().map(|cause| &cause.error));
        if self.reason.is_none() {
            let ended_cleanly = self
                .container
                .is_some_and(|(_, exited)| exited.exit_code == 0);
            finding.depth = if self.cause.is_some() || self.is_killed || ended_cleanly {
                Depth::Meaning
            } else {
                Depth::Symptom
            };
        }
        if let Some(needed) = &self.needed {
            finding
                .needs_service(&needed.service.name)
                .with(needed.evidence());
        } else if let Some(server) = self
            .cause
            .as_ref()
            .and_then(|cause| refusing(cause, self.service, ctx))
        {
            finding.needs_service(server);
        }
    }

    /// The remedy for the cause, else for the file that the error names, else for the update that came before. `node` ran the task.
    pub(super) fn remedy(self, node: Target, ctx: &CheckContext<'_>) -> Option<Remedy> {
        let Self {
            service,
            container,
            is_killed,
            cause,
            needed,
            reason,
            update,
        } = self;
        let name = &service.name;
        // The place in a file says more than a row without a command.
        let is_vague = cause.as_ref().is_some_and(|cause| {
            cause.is_general()
                || cause.error.row.kind.is_none() && cause.error.row.commands.is_empty()
        });
        let way_back = update
            .as_ref()
            .filter(|update| is_vague && update.is_cause)
            .map(|_| roll_back(service).steps);
        let of_cause = || {
            let remedy = cause?.remedy(
                format!("Stop {name} from crashing"),
                name,
                Some(service),
                node.clone(),
                ctx,
            );
            Some(remedy.then(way_back.into_iter().flatten()))
        };
        let of_file = || {
            if is_killed {
                None
            } else {
                correct_file(&container?.1.lines, service, &node)
            }
        };
        let of_update = || {
            update
                .filter(|update| !is_killed && (update.is_cause || update.is_paused))
                .map(|_| roll_back(service))
        };
        reason
            .map(|reason| reason.remedy)
            .or_else(|| needed?.remedy())
            .or_else(|| if is_vague { of_file() } else { None })
            .or_else(of_cause)
            .or_else(of_file)
            .or_else(of_update)
    }
}

/// The newest container of these tasks, where its node was examined.
pub(super) fn container<'a>(
    tasks: &[&Task],
    ctx: &CheckContext<'a>,
) -> Option<(&'a Sourced<Apps>, &'a Exited)> {
    exited(ctx, |exited| {
        tasks.iter().any(|task| task.id == exited.task)
    })
}
