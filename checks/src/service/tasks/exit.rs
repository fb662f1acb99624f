//! Works out why the program of a task exited, and what to do about it, from its last lines and the service specifications.

use crate::service::inquiry::is_due_to_override;
use crate::service::reasons::{
    Needed, Reason, correct_file, find_needed_service, find_reason, find_refusing_server,
    with_reason,
};
use swarm_catalogue::claim::Writer;
use swarm_facts::Sourced;
use swarm_facts::app::{Apps, Exited};
use swarm_facts::service::{Changed, Service, Task};
use swarm_model::remedies::roll_back::roll_back;
use swarm_model::tasks::exit_output::{
    Explained, exit_output, explain_last_lines, find_exited_container, is_killed, last_lines,
};
use swarm_model::tasks::last_update::SuspectUpdate;
use swarm_model::{CheckContext, Depth, Finding, Remedy, Target};

/// The end of a task. No cause is known if its container is on a node that was not examined.
pub(in crate::service) struct Exit<'a> {
    service: &'a Service,
    pub(in crate::service) container: Option<(&'a Sourced<Apps>, &'a Exited)>,
    is_killed: bool,
    /// The meaning of the last lines, according to the catalogue of known errors.
    pub(in crate::service) cause: Option<Explained<'a>>,
    /// The service that the cause names.
    pub(in crate::service) needed: Option<Needed<'a>>,
    /// The setting that leads to the cause.
    reason: Option<Reason>,
    update: Option<SuspectUpdate>,
}

impl<'a> Exit<'a> {
    /// `tasks` have ended in the same way, the newest first.
    ///
    /// The last lines of a killed program count as its cause only if `explains_kill` accepts them.
    pub(in crate::service) fn new(
        service: &'a Service,
        tasks: &[&Task],
        explains_kill: impl Fn(&Explained<'_>) -> bool,
        ctx: &CheckContext<'a>,
    ) -> Self {
        let container = find_container_of_tasks(tasks, ctx);
        let is_killed = tasks.first().is_some_and(|task| is_killed(task));

        let cause = container
            .and_then(|(_, exited)| explain_last_lines(&exited.lines, Writer::Exited, ctx.errors))
            .filter(|cause| !is_killed || explains_kill(cause))
            // An overridden default explains the error better than a general entry of the catalogue does.
            .filter(|cause| !(cause.is_general() && is_due_to_override(cause.line, service)));
        let needed = cause
            .as_ref()
            .and_then(|cause| find_needed_service(cause, service, ctx));
        let reason = cause
            .as_ref()
            .and_then(|cause| find_reason(cause, service, ctx));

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
    pub(in crate::service) fn known_cause(&self) -> Option<String> {
        let cause = self.cause.as_ref()?;
        let reason = match &self.reason {
            Some(reason) => Some(reason.clause.clone()),
            None => self.needed.as_ref().and_then(Needed::describe_outage),
        };

        let mut text = with_reason(cause, reason.as_deref());
        // A general catalogue entry leaves out details such as the file or the value, so quote the line.
        if cause.is_general() {
            text += &format!("; its last error: {}", cause.line);
        }
        Some(text)
    }

    /// Whether the specifications confirm what the program wrote, so that its next task will end the same way.
    pub(in crate::service) fn will_repeat(&self) -> bool {
        self.reason.is_some()
    }

    /// The text after the exit code: the known cause, or else the program's last output.
    pub(in crate::service) fn summary_suffix(&self) -> String {
        if let Some(known) = self.known_cause() {
            return format!(": {known}");
        }
        match self.container {
            Some((_, exited)) if !self.is_killed => exit_output(exited),
            _ => String::new(),
        }
    }

    /// Whether the exits began with an update that made only this change.
    pub(in crate::service) fn began_with(&self, change: &Changed) -> bool {
        self.update.as_ref().is_some_and(|update| update.is_cause)
            && self.service.changed.iter().eq([change])
    }

    /// Adds the last lines to the evidence, and names the service whose fault it may be.
    pub(in crate::service) fn add_evidence(&self, finding: &mut Finding, ctx: &CheckContext<'a>) {
        finding.with_all(last_lines(self.container, self.cause.as_ref()));
        finding.known_error(self.cause.as_ref().map(|cause| &cause.error));

        // Without a reason, record how little is known, so that the search for the setting goes on.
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
        } else if let Some(cause) = &self.cause
            && let Some(server) = find_refusing_server(cause, self.service, ctx)
        {
            finding.needs_service(server);
        }
    }

    /// Picks the most specific remedy. `node` is the node that ran the task.
    pub(in crate::service) fn remedy(self, node: Target, ctx: &CheckContext<'_>) -> Option<Remedy> {
        if let Some(reason) = self.reason {
            return Some(reason.remedy);
        }
        if let Some(remedy) = self.needed.as_ref().and_then(Needed::remedy) {
            return Some(remedy);
        }

        // The place of the error in a file helps more than vague advice.
        if self.cause.as_ref().is_none_or(has_vague_advice)
            && !self.is_killed
            && let Some((_, exited)) = self.container
            && let Some(remedy) = correct_file(&exited.lines, self.service, &node)
        {
            return Some(remedy);
        }

        if let Some(cause) = &self.cause {
            return Some(self.remedy_for_cause(cause, node, ctx));
        }

        let update = self.update?;
        let is_update_to_blame = !self.is_killed && (update.is_cause || update.is_paused);
        is_update_to_blame.then(|| roll_back(self.service))
    }

    fn remedy_for_cause(
        &self,
        cause: &Explained<'_>,
        node: Target,
        ctx: &CheckContext<'_>,
    ) -> Remedy {
        let name = &self.service.name;
        let title = format!("Stop {name} from crashing");
        let remedy = cause.remedy(title, name, Some(self.service), node, ctx);

        let began_with_update = self.update.as_ref().is_some_and(|update| update.is_cause);
        let way_back = if began_with_update && has_vague_advice(cause) {
            roll_back(self.service).steps
        } else {
            Vec::new()
        };
        remedy.then(way_back)
    }
}

/// Whether the catalogue's entry is a general one, or has neither a kind that the doctor looks into nor a command.
fn has_vague_advice(cause: &Explained<'_>) -> bool {
    let row = &cause.error.row;
    cause.is_general() || (row.kind.is_none() && row.commands.is_empty())
}

/// Finds the newest container of these tasks on an examined node.
pub(in crate::service) fn find_container_of_tasks<'a>(
    tasks: &[&Task],
    ctx: &CheckContext<'a>,
) -> Option<(&'a Sourced<Apps>, &'a Exited)> {
    find_exited_container(ctx, |exited| {
        tasks.iter().any(|task| task.id == exited.task)
    })
}

/// For [`Exit::new`], if the output of a killed program should never count as the cause of its end.
pub(in crate::service) fn nothing_explains_kill(_: &Explained<'_>) -> bool {
    false
}
