//! Finds sites that no request can reach: their proxy publishes no port, or the last update removed their labels.

use crate::service::traefik::proxy::Traefik;
use std::collections::{BTreeMap, BTreeSet};
use swarm_facts::connection::routes;
use swarm_facts::service::Service;
use swarm_facts::{SignedDuration, Sourced};
use swarm_model::networks::network_names::network_name;
use swarm_model::paths::RunningWorkload;
use swarm_model::phrase::join_names;
use swarm_model::tasks::purpose::has_clients;
use swarm_model::{
    CheckContext, Confidence, Evidence, Findings, ServiceChange, Severity, Step, Target,
};

/// After this time, a site that nobody has missed was probably taken down on purpose.
const MAX_UPDATE_AGE: SignedDuration = SignedDuration::from_hours(72);

type Labels = BTreeMap<String, String>;

pub(super) fn report_all(
    proxies: &[RunningWorkload<'_>],
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) {
    let Ok(services) = ctx.snapshot.services.get() else {
        return;
    };
    let active_services = || {
        services
            .iter()
            .filter(|service| service.replicas != Some(0))
    };

    let sites_in_service_labels =
        || active_services().flat_map(|service| declared_sites(&service.labels));

    // Container labels are the wrong place for a route, but their sites still need a proxy with a published port.
    let sites_in_container_labels =
        active_services().flat_map(|service| declared_sites(&service.container_labels));
    let wanted_sites: BTreeSet<&str> = sites_in_service_labels()
        .chain(sites_in_container_labels)
        .collect();
    report_closed_proxy(&wanted_sites, services, ctx, out);

    let sites_in_route_tables = proxies
        .iter()
        .filter_map(RunningWorkload::routing)
        .flat_map(|table| &table.routes)
        .flat_map(|route| &route.hosts)
        .map(String::as_str);
    let served_sites: BTreeSet<&str> = sites_in_service_labels()
        .chain(sites_in_route_tables)
        .collect();
    for service in active_services() {
        report_dropped_sites(service, &served_sites, services, ctx, out);
    }
}

/// Reports a running service if its last update removed all of its sites, and nothing else serves them now.
fn report_dropped_sites(
    service: &Service,
    served_sites: &BTreeSet<&str>,
    services: &Sourced<Vec<Service>>,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) {
    let is_switched_off = service
        .labels
        .get("traefik.enable")
        .is_some_and(|value| value == "false");
    let is_old = ctx.age_of(service.updated) > MAX_UPDATE_AGE;
    let still_has_sites = !declared_sites(&service.labels).is_empty();
    let seems_intended =
        is_switched_off || is_old || service.update_state().is_rollback() || still_has_sites;
    if seems_intended {
        return;
    }

    let removed = removed_labels(service);
    let lost_sites: Vec<&str> = declared_sites(&removed)
        .difference(served_sites)
        .copied()
        .collect();
    if lost_sites.is_empty() {
        return;
    }

    let name = &service.name;
    let sites = join_names(&lost_sites);
    let summary = format!("the last update of {name} removed the only route for {sites}");
    let shown = format!(
        "{name}: PreviousSpec has the labels {}",
        join_names(&Vec::from_iter(removed.keys()))
    );
    let labels = removed
        .iter()
        .map(|(key, value)| ServiceChange::Label(key.clone(), value.clone()));
    let step = Step::update_by_hand(
        name,
        "unless you meant to take the site down, add its labels again",
        labels,
    );

    // A new image that leaves the service unreachable is probably a mistake, so this is an error.
    let has_new_image = service.replaced_image().is_some();
    let is_unreachable = service.ports.is_empty() && !has_clients(service, ctx);

    let severity = if has_new_image && is_unreachable {
        Severity::Error
    } else {
        Severity::Warning
    };
    let finding = out.report(service, summary, Evidence::value(services, shown));
    finding
        .severity(severity)
        .confidence(Confidence::Medium)
        .remedy(remedy!("service/restore-routes", Target::AnyManager, service = name).then([step]));
    finding.leads_to.push(service.into());
}

/// Reports the only Traefik if sites are declared and it publishes no port. This is a warning, because a tunnel may lead to it.
fn report_closed_proxy(
    sites: &BTreeSet<&str>,
    services: &Sourced<Vec<Service>>,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) {
    let Some(proxy) = swarm_facts::only(Traefik::all(ctx)).and_then(|traefik| traefik.service)
    else {
        return;
    };

    let is_on_host_network = proxy
        .networks
        .iter()
        .any(|id| network_name(id, ctx) == "host");
    let has_tunnel = services
        .iter()
        .any(|service| service.image.contains("cloudflared"));
    let has_entrance = !proxy.ports.is_empty() || is_on_host_network || has_tunnel;
    // A client of Traefik within the swarm may be another proxy that passes the requests on.
    if sites.is_empty() || has_entrance || has_clients(proxy, ctx) {
        return;
    }

    let name = &proxy.name;
    let summary = format!(
        "no request reaches {} because {name} publishes no port",
        join_names(&Vec::from_iter(sites))
    );
    out.report(
        proxy,
        summary,
        Evidence::absent(services, format!("{name}: no port in EndpointSpec")),
    )
    .severity(Severity::Warning)
    .confidence(Confidence::Medium)
    .remedy(remedy!(
        "service/publish-entry-points",
        Target::AnyManager,
        service = name
    ));
}

/// The labels for a proxy that the service had before its last update, and no longer has.
fn removed_labels(service: &Service) -> Labels {
    let removed = service
        .edits
        .iter()
        .filter(|edit| routes::is_proxy_label(&edit.name) && edit.new.is_none());
    removed
        .filter_map(|edit| Some((edit.name.clone(), edit.old.clone()?)))
        .collect()
}

fn declared_sites(labels: &Labels) -> BTreeSet<&str> {
    routes::declared_sites(
        labels
            .iter()
            .map(|(name, value)| (name.as_str(), value.as_str())),
    )
}
