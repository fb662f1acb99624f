//! Adds the name of the setting behind a failure to its finding.

use super::{server_named_in, setting};
use swarm_facts::service::Service;
use swarm_model::paths::ClientService;
use swarm_model::remedies::roll_back::{has_way_back, or_roll_back, roll_back, rollback_in};
use swarm_model::tasks::exit_output::is_error;
use swarm_model::tasks::last_update::main_edits;
use swarm_model::{CheckContext, Finding, Risk};

/// Names the setting or the server that the error of the service points to, and the values that its last update changed.
pub(in crate::service) fn name_quoted_setting<'a>(
    finding: &mut Finding,
    client_service: &ClientService<'a>,
    ctx: &CheckContext<'a>,
) {
    // The summary may already have the name, in a quote from the log or in the catalogue's text.
    if let Some((name, text)) = find_source_of_error(client_service, ctx)
        && !finding.summary.contains(&name)
    {
        finding.summary += &format!(" ({text})");
    }

    offer_rollback(finding, client_service, ctx);
}

/// After a recent update, adds a rollback to the remedy. The rollback replaces mere advice if the error quotes an edited value.
fn offer_rollback<'a>(
    finding: &mut Finding,
    client_service: &ClientService<'a>,
    ctx: &CheckContext<'a>,
) {
    let Some(service) = client_service
        .service
        .filter(|service| service.was_just_updated(ctx.snapshot.taken))
    else {
        return;
    };
    let is_already_offered = finding.named_update.as_ref() == Some(&service.name);
    if is_already_offered {
        return;
    }
    let Some(edits) = main_edits(service, ctx) else {
        return;
    };
    let Some(remedy) = finding.remedy.take() else {
        return;
    };

    let error_quotes_edit = present_error(client_service).is_some_and(|error| {
        let suspect = setting::find_quoted_setting(error, client_service);
        setting::was_edited(error, suspect.as_ref(), service, ctx)
    });
    let is_only_advice = remedy.risk() == Risk::Manual;
    let mut remedy = if error_quotes_edit && is_only_advice && has_way_back(service, ctx) {
        roll_back(service)
    } else {
        or_roll_back(remedy, service, ctx)
    };

    if let Some(rollback) = rollback_in(&mut remedy, service) {
        rollback.text += &format!(". The update {edits}");
        finding.named_update = Some(service.name.clone());
    }
    finding.remedy(remedy);
}

/// Names the variable whose value is one of the ports that a server listens on.
pub(in crate::service) fn name_port_setting(
    finding: &mut Finding,
    server: &Service,
    ports: &[u16],
) {
    let is_open = |value: &str| value.parse().is_ok_and(|port| ports.contains(&port));
    if let Some((name, value)) = server.env.iter().find(|(_, value)| is_open(value)) {
        finding.summary += &format!(" (it has {name}={value})");
    }
}

fn present_error<'a>(client_service: &ClientService<'a>) -> Option<&'a String> {
    let (client, _) = client_service.log_source?;
    client.present_errors().find(|line| is_error(line))
}

/// Returns the name of the setting or server that the error points to, and a phrase about it.
fn find_source_of_error<'a>(
    client_service: &ClientService<'a>,
    ctx: &CheckContext<'a>,
) -> Option<(String, String)> {
    let error = present_error(client_service)?;
    if let Some(suspect) = setting::find_quoted_setting(error, client_service) {
        return Some((suspect.name, suspect.text));
    }
    let server = &server_named_in(error, client_service, ctx)?.name;
    Some((server.clone(), format!("the server is {server}")))
}
