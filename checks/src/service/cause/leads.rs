//! Where to look next when no cause is known.

use super::{
    changes, describe_gauge, known_cause, overrides, peers, remedy_for, servers_of, without_time,
};
use swarm_model::paths::RunningWorkload;
use swarm_model::tasks::exit_output::is_error;
use swarm_model::tasks::usage::usage_of;
use swarm_model::{CheckContext, Clause, Finding};

const MAX_LEADS: usize = 3;

/// Lists what is unusual about a workload and its servers, the best lead first. Leaves out what `finding` already says.
/// Without a finding, nothing has failed.
pub fn find_leads(name: &str, finding: Option<&Finding>, ctx: &CheckContext<'_>) -> Vec<String> {
    let said = finding.map_or(&[][..], Finding::clauses);
    let Some(workload) = find_workload(name, ctx) else {
        return Vec::new();
    };
    let its_servers: Vec<_> = servers_of(&workload, ctx)
        .into_iter()
        .filter_map(|server| find_workload(server.name, ctx))
        .collect();

    let mut leads = recent_events(&workload, said, ctx);
    leads.extend(peers::node_differences(name, ctx));
    for server in &its_servers {
        leads.extend(recent_events(server, said, ctx));
    }

    // Healthy services differ too, so a difference matters only if something has failed.
    if finding.is_some() {
        leads.extend(peers::client_differences(&workload, ctx));
        let involved = std::iter::once(&workload).chain(&its_servers);
        for service in involved.filter_map(|involved| involved.service) {
            leads.extend(overrides::describe_unique_overrides(service, ctx));
        }
        leads.extend(changes::recent_boot(&workload, ctx));
    }

    leads.truncate(MAX_LEADS);
    leads
}

/// Prefers a replica that fails, then any examined container of that name, and last the bare specification of the service.
fn find_workload<'a>(name: &str, ctx: &CheckContext<'a>) -> Option<RunningWorkload<'a>> {
    RunningWorkload::failing_replica(name, ctx)
        .or_else(|| RunningWorkload::called(name, ctx))
        .or_else(|| RunningWorkload::of_service(ctx.resolve_service(name)?, ctx))
}

fn recent_events(
    workload: &RunningWorkload<'_>,
    said: &[Clause],
    ctx: &CheckContext<'_>,
) -> Vec<String> {
    let name = workload.name;
    let is_change_named = said
        .iter()
        .any(|clause| matches!(clause, Clause::Change { of, .. } if of == name));
    let is_quoted = |error: &str| {
        said.iter()
            .any(|clause| matches!(clause, Clause::Quote { line, .. } if line.contains(error)))
    };
    let mut events = Vec::new();

    if let Some(gauge) = usage_of(name, ctx)
        .flat_map(|(_, usage)| &usage.gauges)
        .find(|gauge| gauge.was_reached())
    {
        events.push(format!("{name} has hit a limit: {}", describe_gauge(gauge)));
    }

    if let Some(edits) = workload
        .service
        .and_then(|service| changes::recent_update(service, ctx))
        && !is_change_named
    {
        events.push(format!("the last update of {name} {edits}"));
    }
    events.extend(changes::edited_file(workload, ctx).filter(|_| !is_change_named));

    let Some((container, _node)) = workload.log_source else {
        return events;
    };
    // Current errors come first, then those that were not repeated, newest first.
    let mut logged_lines = container
        .present_errors()
        .chain(container.errors.iter().rev());
    // `is_error` passes over stack frames and lines below the error level.
    if let Some(error) = logged_lines.find(|line| is_error(line))
        && !is_quoted(without_time(error).trim())
    {
        events.push(format!(
            "{name} has logged: {}{}",
            container.whole_message(error),
            explain_line(error, workload, ctx).unwrap_or_default()
        ));
    }
    events
}

/// The catalogue's explanation of a line, as sentences to append to it.
fn explain_line(
    line: &String,
    workload: &RunningWorkload<'_>,
    ctx: &CheckContext<'_>,
) -> Option<String> {
    // An ambiguous line has several possible causes, so it gets no explanation.
    let known = known_cause(std::slice::from_ref(line), workload, ctx)
        .filter(|known| !known.error.row.ambiguous)?;
    let advice = remedy_for(&known, workload, ctx)
        .steps
        .first()?
        .text
        .clone();
    Some(format!(
        ". This means that {}. To fix it, {advice}",
        known.error.cause()
    ))
}
