//! Where to look next when no difference alone is the cause.

use super::super::{
    Failure, describe_gauge, known_cause, overrides, remedy_for, servers_of, without_time,
};
use super::{Reach, Twin, compare, predecessor, stack_file};
use swarm_model::paths::RunningWorkload;
use swarm_model::tasks::exit_output::is_error;
use swarm_model::tasks::usage::usage_of;
use swarm_model::{CheckContext, Clause, ExplanationDepth, Finding};

const MAX_LEADS: usize = 3;

/// Lists the differences of a workload and of its servers, and what else is unusual about them, the best lead first. Leaves out
/// what `finding` already says. Without a finding, nothing has failed.
pub fn find_leads(name: &str, finding: Option<&Finding>, ctx: &CheckContext<'_>) -> Vec<String> {
    let said = finding.map_or(&[][..], Finding::clauses);
    let Some(workload) = find_workload(name, ctx) else {
        return Vec::new();
    };
    let behind = finding.and_then(|finding| Failure::behind(finding, name, ctx));
    let failure = behind.unwrap_or_else(|| Failure::of_workload(workload.clone()));

    let is_change_named = |name: &str| {
        said.iter()
            .any(|clause| matches!(clause, Clause::Change { of, .. } if of == name))
    };
    // Once the meaning of an error is known, only the near twins add to it.
    let is_meaning_known = finding.is_some_and(|it| it.depth > ExplanationDepth::Symptom);
    let mut differences = compare(&failure, ctx);
    differences.retain(|it| match it.twin {
        Twin::Predecessor => !is_meaning_known && !is_change_named(name),
        Twin::Sibling if is_meaning_known => it.reach > Reach::Unknown,
        // Healthy services differ too, so a difference matters only if something has failed.
        _ => finding.is_some(),
    });
    let (near, far): (Vec<_>, Vec<_>) = differences
        .into_iter()
        .partition(|it| it.twin < Twin::Sibling || it.reach > Reach::Unknown);
    let mut leads = Vec::from_iter(near.into_iter().map(|it| it.text));
    if is_meaning_known {
        leads.truncate(MAX_LEADS);
        return leads;
    }

    // The finding of a repeated error quotes it.
    let is_quoted = |lead: &String| {
        finding.is_some_and(|it| {
            it.is_searched
                && failure.errors.iter().any(|error| {
                    let error = without_time(error).trim();
                    lead.contains(error) && it.draft().contains(error)
                })
        })
    };
    leads.extend(
        recent_events(&workload, said, ctx)
            .into_iter()
            .filter(|lead| !is_quoted(lead)),
    );
    let servers = servers_of(&workload, ctx).into_iter();
    let servers = Vec::from_iter(servers.filter_map(|server| find_workload(server.name, ctx)));
    for server in &servers {
        if !is_change_named(server.name) {
            let changes = predecessor::differences(&Failure::of_workload(server.clone()), ctx);
            leads.extend(changes.into_iter().map(|it| it.text));
        }
        leads.extend(recent_events(server, said, ctx));
    }
    leads.extend(far.into_iter().map(|it| it.text));
    if finding.is_some() {
        let services = servers.iter().filter_map(|server| server.service);
        leads.extend(services.filter_map(|it| overrides::describe_unique_overrides(it, ctx)));
        leads.extend(predecessor::recent_boot(&workload, ctx));
    }

    leads.truncate(MAX_LEADS);
    leads.extend(
        workload
            .service
            .filter(|_| finding.is_some() && !failure.has_working_replica(ctx))
            .and_then(|it| stack_file::missing_file(it, ctx)),
    );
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
