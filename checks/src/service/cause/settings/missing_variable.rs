//! Why a program lacks a variable: it has another name, it is in a file, or another service of the stack has it.

use super::Reason;
use swarm_facts::service::Service;
use swarm_model::remedies::spec_value;
use swarm_model::service_change::{update_command, variable_from_shell};
use swarm_model::tasks::exit_output::Explained;
use swarm_model::{Change, CheckContext, Remedy, Step, Target};

/// Returns `None` if the service sets the variable. `service/value-lost` reports an empty value.
pub(super) fn explain(
    cause: &Explained<'_>,
    service: &Service,
    ctx: &CheckContext<'_>,
) -> Option<Reason> {
    let variable = cause.claim().unconfirmed();
    let cause_text = cause.error.cause();
    if variable.is_empty() || service.env.contains_key(variable) {
        return None;
    }
    let services = ctx.snapshot.services.get().ok()?;

    let name = &service.name;
    let remedy = remedy!("service/set-variable", Target::AnyManager, variable, name);
    if let Some(misspelled) = find_misspelled_name(variable, service) {
        // The command reads the value from the misspelled variable, so that the report need not print it.
        let from_labels = false;
        let lookup = spec_value(service, from_labels, &format!("s/^{misspelled}=//p"));
        let step = set_variable(
            "correct the name",
            NewValue::FromShell(&lookup),
            cause,
            service,
        );
        return Some(Reason {
            clause: format!("{cause_text}, but the service calls it {misspelled}"),
            remedy: remedy.then([step]),
        });
    }

    if let Some(file_source) = find_file_with_value(variable, service) {
        let text = format!(
            "let the command of the service read it: sh -c 'export {variable}=\"$(cat FILE)\"; exec PROGRAM'"
        );
        let step = set_variable(&text, NewValue::Unknown, cause, service);
        return Some(Reason {
            clause: format!("{cause_text}, but it does not read the file of {file_source}"),
            remedy: remedy.then([step]),
        });
    }

    if let Some(other) = find_in_same_stack(variable, service, services) {
        // The value may be a secret of the other service, so no command copies it.
        let step = step!(
            "service/share-variable",
            Target::AnyManager,
            name,
            other = other.name
        );
        return Some(Reason {
            clause: format!("{cause_text}, but only {} has it", other.name),
            remedy: remedy.then([step]).on_claim(),
        });
    }

    Some(ask_for_value(remedy, cause, service))
}

fn ask_for_value(remedy: Remedy, cause: &Explained<'_>, service: &Service) -> Reason {
    let variable = cause.claim().unconfirmed();
    let text = "replace VALUE with the right value; see the image's documentation";
    let step = set_variable(text, NewValue::FromUser, cause, service);
    Reason {
        clause: format!("{variable} is not set"),
        remedy: remedy.then([step]),
    }
}

/// Finds a variable whose name differs only in case or by a few typos. The name goes into a sed script, so names with other
/// characters than letters, digits and `_` are skipped.
fn find_misspelled_name<'a>(variable: &str, service: &'a Service) -> Option<&'a String> {
    const LETTERS_PER_TYPO: usize = 8;

    let max_typos = variable.len() / LETTERS_PER_TYPO;
    service
        .env
        .keys()
        .filter(|name| {
            name.chars()
                .all(|char| char.is_ascii_alphanumeric() || char == '_')
        })
        .find(|name| strsim::osa_distance(&name.to_ascii_uppercase(), variable) <= max_typos)
}

/// Returns the name of the `_FILE` variable or of the secret that holds the value.
fn find_file_with_value<'a>(variable: &str, service: &'a Service) -> Option<&'a String> {
    let file_variable = format!("{variable}_FILE");
    if let Some(name) = service
        .env
        .keys()
        .find(|name| name.eq_ignore_ascii_case(&file_variable))
    {
        return Some(name);
    }

    let (secret, _) = service
        .secrets
        .iter()
        .find(|(_, file)| file.to_ascii_uppercase().ends_with(variable))?;
    Some(secret)
}

fn find_in_same_stack<'a>(
    variable: &str,
    service: &Service,
    services: &'a [Service],
) -> Option<&'a Service> {
    let stack = service.stack()?;
    services
        .iter()
        .filter(|other| other.stack() == Some(stack))
        .find(|other| {
            other
                .env
                .get(variable)
                .is_some_and(|value| !value.is_empty())
        })
}

enum NewValue<'a> {
    /// A shell expression that gives the value.
    FromShell(&'a str),
    FromUser,
    Unknown,
}

/// The step has a command only if there is a value, and the program named the variable when it exited.
fn set_variable(text: &str, value: NewValue<'_>, cause: &Explained<'_>, service: &Service) -> Step {
    let text = format!("{text}, and update the stack file too");
    let step = Step::update_by_hand(&service.name, text, None);
    let Some(variable) = cause.claim().at_exit(cause.writer) else {
        return step;
    };
    let name = variable.as_str().to_owned();
    let step = match value {
        NewValue::FromShell(expression) => step.with_commands([update_command(
            [variable_from_shell(&name, expression)],
            &service.name,
        )]),
        NewValue::FromUser => step.deciding([Change::SetVariable {
            service: service.name.clone(),
            name,
        }]),
        NewValue::Unknown => return step,
    };
    step.using([variable])
}
