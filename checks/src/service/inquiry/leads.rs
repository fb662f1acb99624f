//! Where to look next when no cause is known.

use super::{changes, overrides, peers};
use crate::service::serving::{describe_gauge, known_cause, remedy_for, servers, without_time};
use swarm_model::CheckContext;
use swarm_model::paths::ClientService;
use swarm_model::tasks::exit_output::is_error;
use swarm_model::tasks::usage::usage_of;

const MAX_LEADS: usize = 3;

/// What is unusual about a workload and about its servers, the best first. What the `headline` quotes is left out.
pub fn leads(name: &str, headline: &str, ctx: &CheckContext<'_>) -> Vec<String> {
    let find = |name: &str| {
        ClientService::failing_replica(name, ctx)
            .or_else(|| ClientService::called(name, ctx))
            .or_else(|| ClientService::of_service(ctx.service_meant(name)?, ctx))
    };
    let Some(first) = find(name) else {
        return Vec::new();
    };
    let behind = Vec::from_iter(
        servers(&first, ctx)
            .into_iter()
            .filter_map(|server| find(server.name)),
    );

    let mut leads = events(&first, headline, ctx);
    leads.extend(peers::node_differences(name, ctx));
    leads.extend(
        behind
            .iter()
            .flat_map(|server| events(server, headline, ctx)),
    );
    // Healthy services differ too, so a difference matters only beside a failure.
    if !headline.is_empty() {
        leads.extend(peers::client_differences(&first, ctx));
        leads.extend(
            [&first]
                .into_iter()
                .chain(&behind)
                .filter_map(|client_service| overrides::unusual(client_service.service?, ctx)),
        );
        leads.extend(changes::boot(&first, ctx));
    }
    leads.truncate(MAX_LEADS);
    leads
}

/// What has happened to one workload.
fn events(
    client_service: &ClientService<'_>,
    headline: &str,
    ctx: &CheckContext<'_>,
) -> Vec<String> {
    let (name, is_new) = (client_service.name, |text: &str| !headline.contains(text));
    let mut events = Vec::new();
    if let Some(gauge) = usage_of(name, ctx)
        .flat_map(|(_, usage)| &usage.gauges)
        .find(|gauge| gauge.was_reached())
    {
        events.push(format!("{name} has hit a limit: {}", describe_gauge(gauge)));
    }
    if let Some(edits) = client_service
        .service
        .and_then(|service| changes::recent_update(service, ctx))
        && is_new(&edits)
    {
        events.push(format!("the last update of {name} {edits}"));
    }
    events.extend(changes::edited_file(client_service, ctx).filter(|edit| is_new(edit)));
    if let Some((client, _)) = client_service.log_source
        && let Some(error) = client
            .present_errors()
            .chain(client.errors.iter().rev())
            .find(|line| is_error(line))
        && is_new(without_time(error).trim())
    {
        events.push(format!(
            "{name} has logged: {}{}",
            client.whole_message(error),
            meaning(error, client_service, ctx).unwrap_or_default()
        ));
    }
    events
}

/// What the catalogue knows about a line, as further sentences.
fn meaning(
    line: &String,
    client_service: &ClientService<'_>,
    ctx: &CheckContext<'_>,
) -> Option<String> {
    let known = known_cause(std::slice::from_ref(line), client_service, ctx)
        .filter(|known| !known.error.row.ambiguous)?;
    let advice = remedy_for(&known, client_service, ctx)
        .steps
        .first()?
        .text();
    Some(format!(
        ". This means that {}. To fix it, {advice}",
        known.error.cause()
    ))
}
