//! The steps and commands that change the specification of a service.

use crate::{Change, CheckContext, Consent, Effect, Step, Target};
pub use swarm_catalogue::{ServiceChange, UpdateOption};

/// These changes in one update.
pub fn update_command(changes: impl IntoIterator<Item = ServiceChange>, service: &str) -> Change {
    Change::UpdateService {
        service: service.to_owned(),
        changes: changes.into_iter().collect(),
    }
}

/// Sets a variable to what a shell expression gives.
pub fn variable_from_shell(name: &str, expression: &str) -> ServiceChange {
    let change = UpdateOption::EnvAdd.with(name);
    change.printed_as(format!("--env-add \"{name}={expression}\""))
}

impl Step {
    /// Changes of a service that `--fix` can apply. With a redacted value, or without a change, only the text remains.
    pub fn update(
        service: &str,
        text: impl Into<String>,
        changes: impl Into<Vec<ServiceChange>>,
    ) -> Self {
        let text = text.into();
        let changes = changes.into();
        let is_redacted = changes
            .iter()
            .filter_map(ServiceChange::text)
            .any(|value| value.contains("***"));
        if changes.is_empty() || is_redacted {
            return Self::manual(Target::AnyManager, Effect::RestartsTasks, text, None);
        }

        Self::saying(Target::AnyManager, text, update_command(changes, service))
    }

    /// Changes of a service that only a person makes. Without a change only the text remains.
    pub fn update_by_hand(
        service: &str,
        text: impl Into<String>,
        changes: impl IntoIterator<Item = ServiceChange>,
    ) -> Self {
        let changes = Vec::from_iter(changes);
        let command = (!changes.is_empty()).then(|| update_command(changes, service));
        Self::manual(Target::AnyManager, Effect::RestartsTasks, text, None).with_commands(command)
    }

    /// Moves a service update to the examined manager, and adds a reminder that the next deploy would undo it.
    pub(crate) fn fit_update(&mut self, ctx: &CheckContext<'_>) {
        let Self {
            on: node,
            text,
            change: Change::UpdateService { service, changes },
            consent: Consent::ByFacts,
            ..
        } = self
        else {
            return;
        };

        let changes_spec = *changes != [ServiceChange::Force];
        // If the service is not listed, it is unknown whether it belongs to a stack.
        let Some(listed) = ctx.service_named(service) else {
            if changes_spec {
                text.push_str(", and update the stack file too");
            }
            return;
        };

        *node = Target::manager(ctx.manager());
        if let Some(stack) = listed.stack()
            && changes_spec
        {
            *text = format!(
                "{text}. Change the stack file of {stack} too, or the next deploy will undo it"
            );
        }
    }
}
