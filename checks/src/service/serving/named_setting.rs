//! Lets a check name the setting behind its finding.

use super::{answering, setting};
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
    if let Some((name, text)) = of_error(client_service, ctx)
        && !finding.summary.contains(&name)
    {
        finding.summary += &format!(" ({text})");
    }

    let Some(service) = client_service
        .service
        .filter(|service| service.was_just_updated(ctx.snapshot.taken))
    else {
        return;
    };
    if finding.named_update.as_ref() == Some(&service.name) {
        return;
    }
    let Some(edits) = main_edits(service, ctx) else {
        return;
    };
    let Some(remedy) = finding.remedy.take() else {
        return;
    };
    // The error quotes a value that the update brought in.
    let is_tied = client_service
        .log_source
        .and_then(|(client, _)| client.present_errors().find(|line| is_error(line)))
        .is_some_and(|error| {
            setting::was_edited(
                error,
                setting::quoted_by(error, client_service).as_ref(),
                service,
                ctx,
            )
        });
    let is_only_advice = remedy.risk() == Risk::Manual;
    let remedy = if is_tied && is_only_advice && has_way_back(service, ctx) {
        roll_back(service)
    } else {
        or_roll_back(remedy, service, ctx)
    };
    let remedy = finding.remedy.insert(remedy);
    if let Some(rollback) = rollback_in(remedy, service) {
        rollback.text += &format!(". The update {edits}");
        finding.named_update = Some(service.name.clone());
    }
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

fn of_error<'a>(
    client_service: &ClientService<'a>,
    ctx: &CheckContext<'a>,
) -> Option<(String, String)> {
    let (client, _) = client_service.log_source?;
    let error = client.present_errors().find(|line| is_error(line))?;
    if let Some(suspect) = setting::quoted_by(error, client_service) {
        return Some((suspect.name, suspect.text));
    }
    let server = &answering(error, client_service, ctx)?.name;
    Some((server.clone(), format!("the server is {server}")))
}
