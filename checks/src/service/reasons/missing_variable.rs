//! Why a program lacks a variable: it has another name, it is in a file, or another service of the stack has it.

use super::Reason;
use swarm_facts::service::Service;
use swarm_model::remedies::roll_back::has_way_back;
use swarm_model::remedies::spec_value;
use swarm_model::tasks::exit_output::Explained;
use swarm_model::{CheckContext, Repair, Step, Target};

/// `None` where the service sets it, or where its value is empty, which `service/value-lost` reports.
pub(super) fn reason(
    cause: &Explained<'_>,
    service: &Service,
    ctx: &CheckContext<'_>,
) -> Option<Reason> {
    let (claim, required) = (cause.claim(), cause.error.cause());
    let variable = claim.unconfirmed();
    if let Some(mut removed) = super::last_update::removed(variable, service)
        && has_way_back(service, ctx)
    {
        // The earlier value may have been wrong, and the history of the tasks is too short to show that.
        let ask = step!(
            "service/type-variable",
            Target::AnyManager,
            service = service.name,
            variable
        );
        removed.remedy.asked_way = Some(Box::new(ask));
        return Some(Reason {
            clause: format!("{required}, but {}", removed.clause),
            ..removed
        });
    }
    if variable.is_empty() || service.env.contains_key(variable) {
        return None;
    }
    let name = &service.name;
    let set = remedy!("service/set-variable", Target::AnyManager, variable, name);
    let copied = |old: &str| spec_value(service, false, &format!("s/^{old}=//p"));
    let is_plain = |own: &&String| {
        own.chars()
            .all(|char| char.is_ascii_alphanumeric() || char == '_')
    };
    let is_near = |own: &&String| {
        strsim::osa_distance(&own.to_ascii_uppercase(), variable) <= variable.len() / 8
    };
    let is_file = |own: &&String| own.eq_ignore_ascii_case(&format!("{variable}_FILE"));
    let secret = service
        .secrets
        .iter()
        .find(|(_, file)| file.to_ascii_uppercase().ends_with(variable));
    let all = ctx.snapshot.services.get().ok()?;
    let mut of_stack = all
        .iter()
        .filter(|it| it.stack().is_some() && it.stack() == service.stack());
    let mut question = None;
    let (clause, text, value) = if let Some(own) = service.env.keys().filter(is_plain).find(is_near)
    {
        (
            format!("{required}, but the service calls it {own}"),
            "correct the name".to_owned(),
            Some(copied(own)),
        )
    } else if let Some(given) = service
        .env
        .keys()
        .find(is_file)
        .or(secret.map(|(secret, _)| secret))
    {
        let text = format!(
            "let the command of the service read it: sh -c 'export {variable}=\"$(cat FILE)\"; exec PROGRAM'"
        );
        (
            format!("{required}, but it does not read the file of {given}"),
            text,
            None,
        )
    } else if let Some(other) =
        of_stack.find(|it| it.env.get(variable).is_some_and(|value| !value.is_empty()))
    {
        let clause = format!("{required}, but only {} has it", other.name);
        // The value may be a secret of the neighbour.
        let step = step!(
            "service/share-variable",
            Target::AnyManager,
            name,
            other = other.name
        );
        return Some(Reason {
            clause,
            remedy: set.then([step]).on_claim(),
        });
    } else {
        question = Some(Repair::SetVariable {
            service: name.clone(),
            name: variable.to_owned(),
        });
        let text = "replace VALUE with the right value; see the image's documentation".to_owned();
        (
            format!("{variable} is not set"),
            text,
            Some("VALUE".to_owned()),
        )
    };
    let confirmed = claim.at_exit(cause.writer).zip(value);
    let option = confirmed
        .as_ref()
        .map(|(variable, value)| format!("--env-add \"{}={value}\"", variable.as_str()));
    let step = Step::update_by_hand(
        name,
        format!("{text}, and update the stack file too"),
        option,
    );
    let step = step
        .using(confirmed.map(|(variable, _)| variable))
        .offering(question);
    Some(Reason {
        clause,
        remedy: set.then([step]),
    })
}
