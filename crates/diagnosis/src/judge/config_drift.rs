//! Options of daemon.json that differ between nodes that are judged together.

use serde_json::Value;
use std::collections::BTreeMap;
use swarm_facts::Host;

/// The options that make a service behave differently if they differ between nodes.
const OPTIONS: &[&str] = &[
    "bip",
    "default-address-pools",
    "default-cgroupns-mode",
    "default-runtime",
    "default-ulimits",
    "dns",
    "dns-opts",
    "dns-search",
    "exec-opts",
    "features",
    "firewall-backend",
    "http-proxy",
    "https-proxy",
    "icc",
    "init",
    "insecure-registries",
    "ip-forward",
    "ip-masq",
    "ip6tables",
    "iptables",
    "ipv6",
    "live-restore",
    "log-driver",
    "log-opts",
    "min-api-version",
    "mtu",
    "network-control-plane-mtu",
    "no-new-privileges",
    "no-proxy",
    "proxies",
    "registry-mirrors",
    "runtimes",
    "selinux-enabled",
    "storage-driver",
    "swarm-raft-election-tick",
    "swarm-raft-heartbeat-tick",
    "userland-proxy",
    "userns-remap",
];

/// The values that one daemon.json has for [`OPTIONS`].
pub(super) type Options = BTreeMap<&'static str, Value>;

/// A missing daemon.json sets no options. Returns `None` if the file could not be read or parsed.
pub(super) fn options(host: &Host) -> Option<Options> {
    let file = &host.daemon_json.get().ok()?.value;
    let Some(file) = file else {
        return Some(Options::new());
    };
    let config = file.parsed.as_ref().ok()?;
    Some(
        OPTIONS
            .iter()
            .filter_map(|option| Some((*option, config.get(*option)?.clone())))
            .collect::<BTreeMap<_, _>>(),
    )
}

/// An option that differs between nodes: each value with the names of the nodes that have it.
pub(super) type Difference<'a> = (&'static str, BTreeMap<String, Vec<&'a str>>);

/// The options that differ between the nodes.
pub(super) fn differences<'a>(nodes: &[(&'a str, &Options)]) -> Vec<Difference<'a>> {
    let mut differences = Vec::new();
    for &option in OPTIONS {
        let mut values: BTreeMap<String, Vec<&str>> = BTreeMap::new();
        for (name, options) in nodes {
            let value = options
                .get(option)
                .map_or_else(|| "not set".to_owned(), Value::to_string);
            values.entry(value).or_default().push(name);
        }
        if values.len() > 1 {
            differences.push((option, values));
        }
    }
    differences
}
