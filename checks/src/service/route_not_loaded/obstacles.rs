//! A route that Traefik does not serve, although it logs no error about it.

use super::{describe_declaration, report};
use std::collections::BTreeSet;
use swarm_facts::connection::routes::{Obstacle, Route, RouteTable};
use swarm_model::paths::{RunningWorkload, place_of, workload_of};
use swarm_model::{CheckContext, Findings, Severity, Subject};

pub(super) fn report_all<'a>(
    missing: &[&'a Route],
    table: &RouteTable,
    proxy: &RunningWorkload<'a>,
    ctx: &CheckContext<'a>,
    out: &mut Findings<'_>,
) {
    let mut reported = BTreeSet::new();
    for route in missing {
        let Some(obstacle) = route.obstacle else {
            continue;
        };
        // Report only the first route of each workload.
        if !reported.insert(workload_of(route, proxy, ctx)) {
            continue;
        }
        match obstacle {
            Obstacle::Unhealthy => report_unhealthy(route, proxy, ctx, out),
            Obstacle::WildcardHost => report_wildcard(route, table, proxy, ctx, out),
        }
    }
}

fn report_unhealthy<'a>(
    route: &'a Route,
    proxy: &RunningWorkload<'a>,
    ctx: &CheckContext<'a>,
    out: &mut Findings<'_>,
) {
    let name = workload_of(route, proxy, ctx);
    let summary = format!(
        "{} does not serve {route} because the health check of {name} fails",
        proxy.name
    );
    let state = format!(
        "the container {name} is unhealthy, and Traefik sends no requests to such a container"
    );
    let finding = out.report(Subject::workload(name), summary, proxy.evidence(state));

    if let Some((container, _)) =
        RunningWorkload::called(name, ctx).and_then(|backend| backend.container)
        && let Some(output) = &container.health
    {
        finding.with(proxy.evidence(format!("the last health check of {name} wrote: {output}")));
    }

    finding.leads_to.push(Subject::workload(name));
    finding
        .with(proxy.evidence(describe_declaration(route)))
        .remedy(remedy!(
            "paths/pass-container-health-check",
            proxy.node(),
            name
        ));
}

fn report_wildcard<'a>(
    route: &'a Route,
    table: &RouteTable,
    proxy: &RunningWorkload<'a>,
    ctx: &CheckContext<'a>,
    out: &mut Findings<'_>,
) {
    let name = workload_of(route, proxy, ctx);
    // Build a regular expression for the same hosts: `*.example.com` becomes `^[^.]+\.example\.com$`.
    let domain = route
        .hosts
        .first()
        .map_or("", |host| host.trim_start_matches('*'));
    let pattern = if domain.is_empty() {
        ".+".to_owned()
    } else {
        format!("^[^.]+{}$", domain.replace('.', "\\."))
    };

    let summary = format!(
        "{} does not route {route} to {name} because a wildcard in Host needs Traefik 3.7",
        proxy.name
    );
    let remedy = remedy!(
        "paths/replace-wildcard-host",
        proxy.node(),
        route,
        place = place_of(route),
        pattern
    );
    let finding = report(route, summary, remedy, proxy, ctx, out);

    // If another route serves the same backend, the wildcard may be there only for a certificate.
    if table
        .routes
        .iter()
        .any(|other| other.is_loaded != Some(false) && other.backends == route.backends)
    {
        finding.severity(Severity::Warning);
    }
}
