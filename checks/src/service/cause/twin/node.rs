//! How the node of a failing replica differs from that of one that works.

use std::collections::{BTreeMap, BTreeSet};
use swarm_facts::NodeName;
use swarm_model::CheckContext;

/// Prefixes of the daemon.json keys that differ between healthy nodes too.
const NODE_SPECIFIC_KEYS: [&str; 8] = [
    "data-root",
    "debug",
    "hosts",
    "labels",
    "log-level",
    "metrics-addr",
    "node-generic",
    "tls",
];
const MAX_DIFFERENCES: usize = 3;

/// Each as `key=value`. If only one of the nodes was examined, its settings are left out, because each would look like a difference.
pub(super) fn differences(
    failing: &NodeName,
    working: &NodeName,
    ctx: &CheckContext<'_>,
) -> Vec<String> {
    let are_examined = ctx.is_examined(failing) && ctx.is_examined(working);
    let [own, other] = [failing, working].map(|node| {
        let mut properties = properties_from_node_list(node, ctx);
        if are_examined {
            properties.extend(properties_from_host(node, ctx));
        }
        properties
    });
    describe_differences(&own, &other)
}

fn properties_from_node_list(name: &NodeName, ctx: &CheckContext<'_>) -> BTreeMap<String, String> {
    let mut properties = BTreeMap::new();
    if let Some(node) = ctx
        .snapshot
        .nodes
        .items()
        .iter()
        .find(|node| node.name == *name)
    {
        properties.insert(
            "architecture".to_owned(),
            node.platform.architecture.clone(),
        );
        properties.insert("engine".to_owned(), node.engine.clone());
    }
    properties
}

fn properties_from_host(name: &NodeName, ctx: &CheckContext<'_>) -> BTreeMap<String, String> {
    let mut properties = BTreeMap::new();
    let Some(host) = ctx.snapshot.hosts.iter().find(|host| host.name == *name) else {
        return properties;
    };

    if let Some(os) = host.os.peek() {
        properties.insert("kernel".to_owned(), os.kernel.clone());
    }
    if let Ok(Some(options)) = host.daemon_options() {
        for (key, value) in options {
            if !NODE_SPECIFIC_KEYS
                .iter()
                .any(|prefix| key.starts_with(prefix))
            {
                let text = value
                    .as_str()
                    .map_or_else(|| value.to_string(), str::to_owned);
                properties.insert(key.clone(), text);
            }
        }
    }
    properties
}

/// Writes each value as `key=value`, because a value that must be withheld is recognised by its key.
pub(super) fn describe_differences(
    failing: &BTreeMap<String, String>,
    working: &BTreeMap<String, String>,
) -> Vec<String> {
    let keys = BTreeSet::from_iter(failing.keys().chain(working.keys()));
    let differing = keys
        .into_iter()
        .filter_map(|key| match (failing.get(key), working.get(key)) {
            (own, other) if own == other => None,
            (Some(own), Some(other)) => Some(format!("{key}={own} instead of {key}={other}")),
            (Some(own), None) => Some(format!("{key}={own}")),
            (None, _) => Some(format!("no {key}")),
        });
    differing.take(MAX_DIFFERENCES).collect()
}
