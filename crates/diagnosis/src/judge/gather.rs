//! Decides which hosts are judged together, under which names, and whose view of the swarm counts.

use super::host_notes;
use super::profile::{HostSummary, group_by, names};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use swarm_facts::NodeName;
use swarm_model::members::identity::{Identity, Roster};

/// The hosts that are judged together.
pub(super) struct Gathered {
    /// A unique name for each host.
    pub(super) hosts: Vec<NodeName>,
    /// The hosts whose firewall rules were read.
    pub(super) with_firewall: Vec<NodeName>,
    /// For each input bundle, its index in `hosts`. `None` if a later bundle of the same machine replaces it.
    pub(super) host_indexes: Vec<Option<usize>>,
    /// The index in `hosts` of the host with the best view of the swarm.
    pub(super) lead: usize,
    /// That host, if it lists the nodes, as only a manager with a leader does.
    pub(super) working_manager: Option<NodeName>,
    /// Anything unusual about this set of hosts.
    pub(super) notes: Vec<String>,
    /// The name of the host at each address.
    pub(super) names: BTreeMap<IpAddr, NodeName>,
    /// The examined hosts, and the nodes that they know of.
    pub(super) roster: Roster,
}

impl Gathered {
    pub(super) fn new(inputs: Vec<HostSummary>) -> Self {
        let mut notes = Vec::new();
        let mut host_indexes = vec![None; inputs.len()];
        let mut profiles = Vec::new();
        for (input_index, profile) in latest_per_machine(inputs, &mut notes) {
            host_indexes[input_index] = Some(profiles.len());
            profiles.push(profile);
        }

        notes.extend(host_notes::shared_node_ids(&profiles));
        make_names_unique(&mut profiles);
        let swarm = choose_swarm(&profiles);
        let swarm = swarm.as_deref();
        notes.extend(host_notes::other_swarms(&profiles, swarm));
        notes.extend(host_notes::inconsistencies(&profiles));

        let lead = choose_lead(&profiles, swarm);
        if profiles.len() > 1 && !profiles[lead].lists_nodes {
            notes.push(host_notes::NO_MANAGER.into());
        }

        Self {
            hosts: profiles
                .iter()
                .map(|profile| profile.host.clone())
                .collect(),
            with_firewall: profiles
                .iter()
                .filter(|profile| profile.has_firewall)
                .map(|profile| profile.host.clone())
                .collect(),
            host_indexes,
            lead,
            working_manager: profiles
                .get(lead)
                .filter(|it| it.lists_nodes)
                .map(|it| it.host.clone()),
            notes,
            names: names(&profiles),
            roster: build_roster(profiles, swarm),
        }
    }
}

/// Keeps only the latest profile of each machine. Returns them sorted by name, each with its index in the input.
fn latest_per_machine(
    inputs: Vec<HostSummary>,
    notes: &mut Vec<String>,
) -> Vec<(usize, HostSummary)> {
    let mut inputs: Vec<(usize, HostSummary)> = inputs.into_iter().enumerate().collect();
    inputs
        .sort_by(|(_, left), (_, right)| (&left.host, left.taken).cmp(&(&right.host, right.taken)));

    let mut kept: Vec<(usize, HostSummary)> = Vec::new();
    for (index, profile) in inputs {
        // The profiles are sorted by name, so those with the same name are at the end of `kept`.
        let same_machine = kept
            .iter_mut()
            .rev()
            .take_while(|(_, other)| other.host == profile.host)
            .find(|(_, other)| other.node_id == profile.node_id && other.macs == profile.macs);
        match same_machine {
            Some((earlier_index, earlier)) => {
                notes.push(host_notes::duplicate_bundle(earlier, &profile));
                *earlier_index = index;
                *earlier = profile;
            }
            None => kept.push((index, profile)),
        }
    }
    kept
}

/// Findings identify a machine by its name, so a second `node1` becomes `node1 (2)`.
fn make_names_unique(profiles: &mut [HostSummary]) {
    let mut counts = BTreeMap::new();
    for profile in profiles {
        let number = counts.entry(profile.host.clone()).or_insert(0);
        *number += 1;
        if *number > 1 {
            profile.host = NodeName(format!("{} ({number})", profile.host));
        }
    }
}

/// If the hosts are in several swarms, how likely it is that the user means this one. The first field that differs decides.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct SwarmRank {
    has_manager: bool,
    examined_hosts: usize,
    known_nodes: usize,
}

/// Returns the ID of the swarm to judge.
fn choose_swarm(profiles: &[HostSummary]) -> Option<String> {
    group_by(profiles, |profile| &profile.cluster)
        .into_iter()
        .max_by_key(|(id, members)| rank_swarm(id, members, profiles))
        .map(|(id, _)| id.to_owned())
}

fn rank_swarm(id: &str, members: &[&HostSummary], profiles: &[HostSummary]) -> SwarmRank {
    let outsider_addrs: BTreeSet<IpAddr> = profiles
        .iter()
        .filter_map(|profile| profile.identity.as_ref())
        .filter(|host| host.is_outside(Some(id)))
        .filter_map(|host| host.present)
        .collect();

    let mut has_manager = false;
    let mut known_nodes = 0;
    for member in members {
        has_manager |= member.is_manager();
        // A manager that a member remembers counts too, unless the host at its address is outside this swarm.
        for manager in member.known.iter().filter(|node| node.is_manager) {
            has_manager |= manager
                .joined
                .is_none_or(|addr| !outsider_addrs.contains(&addr));
        }

        let ids: BTreeSet<_> = member.known.iter().map(|node| &node.id).collect();
        known_nodes = known_nodes.max(ids.len());
    }
    SwarmRank {
        has_manager,
        examined_hosts: members.len(),
        known_nodes,
    }
}

/// Returns the index of the host with the best view of the swarm. The first of equal hosts wins.
fn choose_lead(profiles: &[HostSummary], swarm: Option<&str>) -> usize {
    let best = profiles.iter().enumerate().max_by_key(|&(index, profile)| {
        let is_member = profile.cluster.as_deref() == swarm;
        (is_member, profile.authority(), Reverse(index))
    });
    best.map_or(0, |(index, _)| index)
}

fn build_roster(profiles: Vec<HostSummary>, swarm: Option<&str>) -> Roster {
    let mut examined = Vec::new();
    let mut known = Vec::new();
    let mut strangers = Vec::new();
    for profile in profiles {
        let identity = profile.identity.map(|identity| Identity {
            name: profile.host,
            ..identity
        });
        let is_in_other_swarm = profile.cluster.is_some() && profile.cluster.as_deref() != swarm;
        if is_in_other_swarm {
            strangers.extend(identity);
        } else {
            examined.extend(identity);
            known.extend(profile.known);
        }
    }
    Roster::new(examined, known).with_strangers(strangers)
}
