//! `caddy-docker-proxy` serves only the services on its networks.

use super::{Flaw, Setting, Workload};
use crate::Confidence;
use crate::apps::workload::base_name;
use crate::remedy::shell_quote;

/// A route in the labels of a service that shares no network with Caddy.
pub fn flaws(service: &Workload<'_>, all: &[Workload<'_>]) -> Vec<Flaw> {
    flaw(service, all).into_iter().collect()
}

fn flaw(service: &Workload<'_>, all: &[Workload<'_>]) -> Option<Flaw> {
    let (label, route) = service.labels.iter().find(|(name, value)| {
        let of_caddy = name
            .split('.')
            .next()
            .is_some_and(|first| first == "caddy" || first.starts_with("caddy_"));
        of_caddy && name.ends_with("reverse_proxy") && value.value.contains("upstreams")
    })?;
    let is_caddy = |workload: &&Workload<'_>| base_name(workload.image) == "caddy-docker-proxy";
    let mut proxies = all.iter().filter(is_caddy).peekable();
    let caddy = *proxies.peek()?;
    if is_caddy(&service)
        || proxies.any(|proxy| {
            proxy
                .networks
                .iter()
                .any(|network| service.networks.contains(network))
        })
    {
        return None;
    }
    let (name, proxy, theirs) = (
        service.name.value,
        caddy.name.value,
        caddy.networks.join(", "),
    );
    let network = caddy.networks.first()?;
    Some(Flaw {
        summary: format!(
            "{name} asks Caddy for a route ({label}) but shares no network with it: {proxy} is on {theirs}"
        ),
        settings: vec![
            Setting {
                line: route.line,
                value: format!("label {label}={}", route.value),
            },
            caddy.shown(format!("{proxy} is on {theirs}")),
        ],
        confidence: Confidence::High,
        title: format!("Attach {name} to the network of Caddy"),
        edit: format!("add {network} under networks of {name}"),
        update: (
            format!("attach it to {network}"),
            Some(format!("--network-add {}", shell_quote(network))),
        ),
    })
}
