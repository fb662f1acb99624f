//! Notes on anything unusual about the hosts that are judged together.

use super::config_drift;
use super::profile::{HostSummary, group_by};
use std::collections::BTreeSet;
use swarm_facts::{SignedDuration, Timestamp};

/// Bundles that are further apart get a note, because the swarm may have changed in between.
const MAX_BUNDLE_SPREAD: SignedDuration = SignedDuration::from_mins(15);
const MAX_LISTED: usize = 5;

pub(super) const NO_MANAGER: &str =
    "no manager that knows the swarm is among them: what only a manager knows stays unknown";

/// A value that is compared between hosts.
struct Property {
    name: &'static str,
    value_of: fn(&HostSummary) -> &Option<String>,
    /// Why the value matters.
    effect: &'static str,
}

const SHOULD_BE_UNIQUE: [Property; 2] = [
    Property {
        name: "/etc/machine-id",
        value_of: |profile| &profile.machine,
        effect: "systemd derives DHCP client IDs and MAC addresses of virtual interfaces from it",
    },
    Property {
        name: "engine ID",
        value_of: |profile| &profile.engine_id,
        effect: "they are copies of one disk, and tools that list engines by ID see one",
    },
];

const SHOULD_BE_EQUAL: [Property; 2] = [
    Property {
        name: "kernel",
        value_of: |profile| &profile.kernel,
        effect: "VXLAN, IPVS and cgroups may behave differently",
    },
    Property {
        name: "MTU of the advertised interface",
        value_of: |profile| &profile.mtu,
        effect: "the packets of each overlay have to fit the smallest",
    },
];

pub(super) fn duplicate_bundle(earlier: &HostSummary, later: &HostSummary) -> String {
    format!(
        "{} is there twice, taken at {} and at {}: the later one counts",
        later.host,
        format_time(earlier.taken),
        format_time(later.taken)
    )
}

pub(super) fn shared_node_ids(profiles: &[HostSummary]) -> Vec<String> {
    let mut notes = Vec::new();
    for (id, hosts) in group_by(profiles, |profile| &profile.node_id) {
        let machines: BTreeSet<_> = hosts.iter().map(|host| &host.macs).collect();
        if machines.len() > 1 {
            notes.push(format!(
                "{} are different machines and all pass for node {id}",
                list_hosts(&hosts)
            ));
        } else if hosts.len() > 1 {
            notes.push(format!(
                "{} are one node, {id}, under several names",
                list_hosts(&hosts)
            ));
        }
    }
    notes
}

/// Names the hosts that are in another swarm than the `chosen` one.
pub(super) fn other_swarms(profiles: &[HostSummary], chosen: Option<&str>) -> Vec<String> {
    let mut notes = Vec::new();
    for (id, hosts) in group_by(profiles, |profile| &profile.cluster) {
        if Some(id) == chosen {
            continue;
        }
        let (are, they_are) = if hosts.len() == 1 {
            ("is", "it is")
        } else {
            ("are", "they are")
        };
        let note = format!(
            "{} {are} in another swarm, {id}, than the others, {}: {they_are} judged with no more than what was seen there",
            list_hosts(&hosts),
            chosen.unwrap_or_default()
        );
        notes.push(note);
    }
    notes
}

/// Notes values that differ but should be equal, and values that are equal but should differ.
pub(super) fn inconsistencies(profiles: &[HostSummary]) -> Vec<String> {
    let mut notes = Vec::new();
    notes.extend(time_spread(profiles));
    notes.extend(differing_options(profiles));
    for property in &SHOULD_BE_UNIQUE {
        notes.extend(shared_values(property, profiles));
    }
    for property in &SHOULD_BE_EQUAL {
        notes.extend(differing_values(property, profiles));
    }
    notes
}

fn time_spread(profiles: &[HostSummary]) -> Option<String> {
    let first = profiles.iter().min_by_key(|profile| profile.taken)?;
    let last = profiles.iter().max_by_key(|profile| profile.taken)?;
    let seconds = last.taken.duration_since(first.taken).as_secs();
    if seconds <= MAX_BUNDLE_SPREAD.as_secs() {
        return None;
    }

    Some(format!(
        "they were taken {} apart, {} at {} and {} at {}: what changed in between looks like a contradiction",
        swarm_terminal::text::duration(u64::try_from(seconds / 60 * 60_000).unwrap_or(0)),
        first.host,
        format_time(first.taken),
        last.host,
        format_time(last.taken)
    ))
}

fn differing_options(profiles: &[HostSummary]) -> Option<String> {
    let options: Vec<_> = profiles
        .iter()
        .filter_map(|profile| Some((profile.host.as_str(), profile.options.as_ref()?)))
        .collect();

    let mut differences = Vec::new();
    for (option, values) in config_drift::differences(&options) {
        let values: Vec<String> = values
            .iter()
            .map(|(value, nodes)| format!("{value} on {}", list_names(nodes)))
            .collect();
        differences.push(format!("{option} is {}", values.join(" and ")));
    }
    if differences.is_empty() {
        return None;
    }
    Some(format!(
        "daemon.json differs between the nodes: {}",
        differences.join("; ")
    ))
}

fn shared_values(property: &Property, profiles: &[HostSummary]) -> Vec<String> {
    let Property { name, effect, .. } = property;
    group_by(profiles, property.value_of)
        .into_values()
        .filter(|hosts| has_distinct_nodes(hosts))
        .take(MAX_LISTED)
        .map(|hosts| format!("{} have the same {name}: {effect}", list_hosts(&hosts)))
        .collect()
}

/// Whether the hosts are really several nodes. Two with the same node ID or the same address may be one node that was seen twice.
fn has_distinct_nodes(hosts: &[&HostSummary]) -> bool {
    hosts
        .windows(2)
        .any(|pair| pair[0].node_id != pair[1].node_id && pair[0].addr != pair[1].addr)
}

fn differing_values(property: &Property, profiles: &[HostSummary]) -> Option<String> {
    let Property { name, effect, .. } = property;
    let values: Vec<String> = group_by(profiles, property.value_of)
        .into_iter()
        .map(|(value, hosts)| format!("{value} on {}", list_hosts(&hosts)))
        .collect();
    (values.len() > 1).then(|| format!("the {name} is {}: {effect}", values.join(" and ")))
}

fn list_hosts(hosts: &[&HostSummary]) -> String {
    let names: Vec<_> = hosts.iter().map(|profile| profile.host.as_str()).collect();
    list_names(&names)
}

fn list_names(names: &[&str]) -> String {
    if names.len() <= MAX_LISTED {
        return names.join(", ");
    }
    let more = names.len() - MAX_LISTED;
    format!("{}, {more} more", names[..MAX_LISTED].join(", "))
}

fn format_time(time: Timestamp) -> String {
    time.strftime("%Y-%m-%d %H:%M:%S UTC").to_string()
}
