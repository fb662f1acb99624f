//! `caddy-docker-proxy` serves only the services on its networks.

use super::{Flaw, Setting, Workload};
use crate::Confidence;
use crate::ServiceChange;
use crate::apps::workload::base_name;

/// Finds a Caddy route in the labels of a service that shares no network with Caddy.
pub fn flaws(service: &Workload<'_>, workloads: &[Workload<'_>]) -> Vec<Flaw> {
    find_unreachable_route(service, workloads)
        .into_iter()
        .collect()
}

fn is_caddy(workload: &Workload<'_>) -> bool {
    base_name(workload.image) == "caddy-docker-proxy"
}

/// Matches `caddy.reverse_proxy`, and numbered labels such as `caddy_0.reverse_proxy`.
fn is_reverse_proxy_label(name: &str) -> bool {
    let prefix = name.split('.').next().unwrap_or_default();
    (prefix == "caddy" || prefix.starts_with("caddy_")) && name.ends_with("reverse_proxy")
}

fn find_unreachable_route(service: &Workload<'_>, workloads: &[Workload<'_>]) -> Option<Flaw> {
    // In a value such as `{{upstreams 80}}`, Caddy fills in the service's addresses on the networks that they share.
    let (label, route) = service
        .labels
        .iter()
        .find(|(name, route)| is_reverse_proxy_label(name) && route.value.contains("upstreams"))?;
    let proxies: Vec<_> = workloads.iter().filter(|other| is_caddy(other)).collect();
    let shares_network = proxies
        .iter()
        .flat_map(|proxy| &proxy.networks)
        .any(|network| service.networks.contains(network));
    if is_caddy(service) || shares_network {
        return None;
    }

    let caddy = proxies.first()?;
    let name = service.name.value;
    let proxy = caddy.name.value;
    let proxy_networks = caddy.networks.join(", ");
    let network = caddy.networks.first()?;
    Some(Flaw {
        summary: format!(
            "{name} asks Caddy for a route ({label}) but shares no network with it: {proxy} is on {proxy_networks}"
        ),
        settings: vec![
            Setting {
                line: route.line,
                value: format!("label {label}={}", route.value),
            },
            caddy.shown(format!("{proxy} is on {proxy_networks}")),
        ],
        confidence: Confidence::High,
        title: format!("Attach {name} to the network of Caddy"),
        edit: format!("add {network} under networks of {name}"),
        update: (
            format!("attach it to {network}"),
            Some(ServiceChange::Network(network.to_string())),
        ),
    })
}
