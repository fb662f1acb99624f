//! Finds the host names and ports that a release removes.

use crate::compose::plan::{Entrance, RemovedEntrance};
use crate::connection::routes::declared_sites;
use crate::workload::{items, text};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// `before` and `after` have the specification of each service of the swarm, by its name.
pub(super) fn removed_entrances(
    before: &BTreeMap<&str, &Value>,
    after: &BTreeMap<&str, &Value>,
) -> Vec<RemovedEntrance> {
    let mut options = before
        .values()
        .flat_map(|spec| items(&spec["TaskTemplate"]["ContainerSpec"]["Args"]));
    let needs_label = options.any(|option| {
        text(option)
            .to_ascii_lowercase()
            .ends_with("exposedbydefault=false")
    });
    let entrances_of = |spec: &Value| {
        let mut entrances = entrances_of(spec);
        let has_traefik_rule =
            labels_of(spec).any(|(name, _)| name.starts_with("traefik.http.routers."));
        if needs_label && has_traefik_rule && spec["Labels"]["traefik.enable"].is_null() {
            entrances.retain(|it| matches!(it, Entrance::Port(_)));
        }
        entrances
    };

    let kept = BTreeSet::from_iter(after.values().flat_map(|spec| entrances_of(spec)));
    let mut removed = Vec::new();
    for (name, spec) in before {
        let old = entrances_of(spec);
        // A pattern may well cover the name that it replaces.
        let has_pattern = after.get(name).is_some_and(|spec| {
            labels_of(spec).any(|(_, rule)| rule.contains("HostRegexp(") || rule.contains("*."))
        });
        let gone = old.difference(&kept);
        let gone = gone.filter(|it| !has_pattern || matches!(it, Entrance::Port(_)));
        removed.extend(gone.map(|entrance| RemovedEntrance {
            service: (*name).to_owned(),
            entrance: entrance.clone(),
            is_last: old.is_disjoint(&kept),
        }));
    }
    removed
}

fn labels_of(spec: &Value) -> impl Iterator<Item = (&str, &str)> {
    let labels = spec["Labels"].as_object().into_iter().flatten();
    labels.map(|(name, value)| (name.as_str(), text(value)))
}

pub(super) fn entrances_of(spec: &Value) -> BTreeSet<Entrance> {
    let is_enabled = spec["Labels"]["traefik.enable"] != "false";
    let sites = declared_sites(labels_of(spec).filter(|_| is_enabled)).into_iter();
    let ports = items(&spec["EndpointSpec"]["Ports"]).filter_map(|port| {
        let number = port["PublishedPort"]
            .as_u64()
            .filter(|number| *number > 0)?;
        Some(Entrance::Port(format!(
            "{number}/{}",
            text(&port["Protocol"])
        )))
    });
    let sites = sites.map(|site| Entrance::Site(site.to_ascii_lowercase()));
    sites.chain(ports).collect()
}
