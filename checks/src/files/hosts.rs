//! Checks a hosts file on its own, without a running swarm.

use super::{File, quote, subject};
use std::collections::BTreeMap;
use std::net::IpAddr;
use swarm_facts::container::HostsLine;
use swarm_model::Findings;
use swarm_model::phrase::join_names;

/// The most entries that are reported.
const MAX_FINDINGS: usize = 20;

/// Looks for entries that hide Docker's DNS or each other.
pub fn check_hosts(file: &File) -> Vec<Findings<'static>> {
    let mut out = Findings::new(&crate::dns::vip_pinned_in_hosts::CHECK.meta);
    let hosts = swarm_facts::parse::hosts_file(&file.0);

    // The first line for each name, separately for IPv4 and IPv6.
    let mut first_lines: BTreeMap<(String, bool), &HostsLine> = BTreeMap::new();
    for line in &hosts.0 {
        for name in &line.names {
            let first = *first_lines
                .entry((name.to_ascii_lowercase(), line.addr.is_ipv4()))
                .or_insert(line);
            if let Some(summary) = describe_fault(name, line, first)
                && out.found.len() < MAX_FINDINGS
            {
                let edit = format!("remove {name} from the line with the wrong address");
                out.report(subject(file), summary, quote(file, line.number))
                    .remedy(edit!(
                        "stack/correct-setting",
                        &file.source.origin,
                        name = format!("the entry for {name}"),
                        edit
                    ));
            }
        }
    }

    // An address of the overlay pool may be the VIP of a service, which the file alone does not show.
    let in_pool = hosts.0.iter().filter(|line| is_in_default_pool(line.addr));
    let mut names: Vec<&String> = in_pool.filter_map(|line| line.names.first()).collect();
    names.sort();
    names.dedup();
    if !names.is_empty() {
        let reason = format!(
            "only the swarm knows whether a VIP is overridden for {}; use `swarm-doctor run hosts` on a node",
            join_names(&names)
        );
        out.inconclusive(subject(file), file.undecidable(reason));
    }
    vec![out]
}

/// `first` is the first line with this name, which most programs use.
fn describe_fault(name: &str, line: &HostsLine, first: &HostsLine) -> Option<String> {
    // Docker writes a container's hostname, by default its ID of 12 digits, once for each of its networks.
    let is_container_id = name.len() == 12 && name.chars().all(|digit| digit.is_ascii_hexdigit());
    let are_both = |kind: fn(IpAddr) -> bool| kind(first.addr) && kind(line.addr);
    // Two addresses of the overlay pool are left to the swarm to judge, and all loopback addresses reach the same host.
    let is_harmless = are_both(is_in_default_pool)
        || are_both(|addr| addr.is_loopback())
        || name.starts_with("localhost")
        || is_container_id;

    // Docker's DNS answers `tasks.SERVICE` with the current addresses of the service's tasks.
    if name.starts_with("tasks.") && is_in_default_pool(line.addr) {
        Some(format!(
            "{name} is pinned to {}, but each new task gets another address",
            line.addr
        ))
    } else if first.addr != line.addr && !is_harmless {
        Some(format!(
            "{name} has the address {} in line {}, which hides {}",
            first.addr, first.number, line.addr
        ))
    } else {
        None
    }
}

/// Overlay networks get their addresses from 10.0.0.0/8, unless the swarm has another pool.
fn is_in_default_pool(addr: IpAddr) -> bool {
    matches!(addr, IpAddr::V4(addr) if addr.octets()[0] == 10)
}
