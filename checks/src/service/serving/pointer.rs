//! Adds to the finding of another check which setting of its service is behind it.

use super::{answering, setting};
use swarm_facts::connection::sockets;
use swarm_model::paths::ClientService;
use swarm_model::remedies::roll_back::{has_way_back, or_roll_back, roll_back, rollback_in};
use swarm_model::tasks::exit_output::is_error;
use swarm_model::tasks::last_update::main_edits;
use swarm_model::{CheckContext, Finding, Risk};

/// Names the setting or the server that the error of the service points to, and the values that its last update changed.
/// `is_refused` says that it refused the connection.
pub fn point<'a>(
    finding: &mut Finding,
    caller: &ClientService<'a>,
    is_refused: bool,
    ctx: &CheckContext<'a>,
) {
    let port_setting = is_refused.then(|| port_setting(caller)).flatten();
    if let Some((name, text)) = port_setting.or_else(|| of_error(caller, ctx))
        && !finding.summary.contains(&name)
    {
        finding.summary += &format!(" ({text})");
    }

    let Some(service) = caller.service.filter(|service| service.was_just_updated(ctx.snapshot.taken)) else {
        return;
    };
    // `why` asks again about a finding that its check has completed.
    if finding.named_update.as_ref() == Some(&service.name) {
        return;
    }
    let Some(edits) = main_edits(service, ctx) else { return };
    let Some(remedy) = finding.remedy.take() else { return };
    // The error quotes a value that the update brought in.
    let is_tied =
        caller.read.and_then(|(client, _)| client.present_errors().find(|line| is_error(line))).is_some_and(
            |error| setting::was_edited(error, setting::quoted_by(error, caller).as_ref(), service, ctx),
        );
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

/// The variable whose value is a port that the program listens on.
fn port_setting(caller: &ClientService<'_>) -> Option<(String, String)> {
    let (client, _) = caller.container?;
    let is_open = |value: &str| sockets(&client.listeners).any(|socket| socket.port.to_string() == value);
    let (name, value) = caller.service?.env.iter().find(|(_, value)| is_open(value))?;
    Some((name.clone(), format!("it has {name}={value}")))
}

fn of_error<'a>(caller: &ClientService<'a>, ctx: &CheckContext<'a>) -> Option<(String, String)> {
    let (client, _) = caller.read?;
    let Some(error) = client.present_errors().find(|line| is_error(line)) else {
        // Of a task that has exited, only the place of the value in its last error is kept.
        return client.quoted_setting.as_ref().map(|at| (at.written.clone(), setting::source(at)));
    };
    if let Some(suspect) = setting::quoted_by(error, caller) {
        return Some((suspect.name, suspect.text));
    }
    let server = &answering(error, caller, ctx)?.name;
    Some((server.clone(), format!("the server is {server}")))
}
