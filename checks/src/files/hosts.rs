//! Checks a hosts file on its own, without a running swarm.

use super::{File, subject};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use swarm_facts::container::HostsLine;
use swarm_facts::host_name;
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
                .entry((host_name::normalized(name), line.addr.is_ipv4()))
                .or_insert(line);
            if let Some(summary) = describe_fault(name, line, first) {
                if out.found.len() == MAX_FINDINGS {
                    let rest = format!(
                        "only {MAX_FINDINGS} wrong entries are reported, and line {} has another",
                        line.number
                    );
                    out.inconclusive(subject(file), file.undecidable(rest));
                    return vec![out];
                }
                // Of two addresses, the first one is in effect.
                let wrong = if first.addr == line.addr || is_pinned_task(name, line) {
                    line
                } else {
                    first
                };
                let finding = out.report(subject(file), summary, quote_entry(file, wrong.number));
                if wrong.number != line.number {
                    finding.with(quote_entry(file, line.number));
                }
                finding.remedy(edit!(
                    "stack/correct-setting",
                    &file.source.origin,
                    name = format!("the entry for {name}"),
                    edit = advise_removal(name, wrong)
                ));
            }
        }
    }
    vec![out]
}

fn advise_removal(name: &str, line: &HostsLine) -> String {
    let HostsLine { number, addr, .. } = line;
    let others = line
        .names
        .iter()
        .filter(|other| !host_name::is_same(other, name));
    match Vec::from_iter(others.map(String::as_str)).join(" ") {
        none if none.is_empty() => format!("remove line {number}, if {addr} is the wrong address"),
        others => format!(
            "make line {number} `{addr} {others}`, if {addr} is the wrong address for {name}"
        ),
    }
}

/// An address of the overlay pool may be the VIP of a service. But most are those of a LAN, and the file alone does not tell.
pub fn note_on_possible_vips(file: &File) -> Option<String> {
    let hosts = swarm_facts::parse::hosts_file(&file.0);
    let in_pool = hosts.0.iter().filter(|line| is_in_default_pool(line.addr));
    let names = BTreeSet::from_iter(in_pool.filter_map(|line| line.names.first()));
    (!names.is_empty()).then(|| {
        format!(
            "only the swarm knows whether a VIP is overridden for {}; use `swarm-doctor run hosts` on a node",
            join_names(&Vec::from_iter(names))
        )
    })
}

/// Docker's DNS answers `tasks.SERVICE` with the current addresses of the service's tasks.
fn is_pinned_task(name: &str, line: &HostsLine) -> bool {
    host_name::normalized(name).starts_with("tasks.") && is_in_default_pool(line.addr)
}

/// `first` is the first line with this name, which most programs use.
fn describe_fault(name: &str, line: &HostsLine, first: &HostsLine) -> Option<String> {
    // Docker writes a container's hostname, by default its ID of 12 digits, once for each of its networks.
    let is_container_id = host_name::is_container_id(name);
    let are_both = |kind: fn(IpAddr) -> bool| kind(first.addr) && kind(line.addr);
    // Two addresses of the overlay pool are left to the swarm to judge, and all loopback addresses reach the same host.
    let is_harmless = are_both(is_in_default_pool)
        || are_both(|addr| addr.is_loopback())
        || host_name::normalized(name).starts_with("localhost")
        || is_container_id;

    if is_pinned_task(name, line) {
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

/// Quotes a line without its comment, in which people note logins.
fn quote_entry(file: &File, line: u32) -> swarm_model::Evidence {
    let entry = file.line(line).unwrap_or_default().split('#').next();
    let entry = entry.unwrap_or_default().trim().replace('\t', " ");
    swarm_model::Evidence::line(file, line, entry)
}
