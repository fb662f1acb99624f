//! The few facts about each host that are needed before any host is judged.

use super::config_drift::{self, Options};
use super::examined_host::ExaminedHost;
use super::particulars::{self, non_empty};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use swarm_facts::bundle::{ArtifactStatus, Bundle};
use swarm_facts::swarm::Node;
use swarm_facts::{FactGroup, Host, NodeName, Timestamp};
use swarm_model::members::identity::{Identity, identities_known_to};

/// A summary of one host: which node it is, and which other nodes it knows.
#[derive(Clone, Debug)]
pub struct HostSummary {
    pub(super) host: NodeName,
    pub(super) taken: Timestamp,
    pub(super) identity: Option<Identity>,
    /// The other nodes that the host knows of.
    pub(super) known: Vec<Identity>,
    /// The swarm's ID, from the engine or else from the node certificate.
    pub(super) cluster: Option<String>,
    /// From the engine, or else from the node certificate.
    pub(super) node_id: Option<String>,
    /// The MAC addresses of the plain interfaces, which no two machines share.
    pub(super) macs: Vec<String>,
    is_leader: bool,
    pub(super) lists_nodes: bool,
    /// The nodes in the host's node list, by address.
    listed: Vec<(IpAddr, NodeName)>,
    pub(super) addr: Option<AdvertiseAddr>,
    /// `None` if daemon.json could not be read.
    pub(super) options: Option<Options>,
    pub(super) engine_id: Option<String>,
    /// The digest of /etc/machine-id.
    pub(super) machine: Option<String>,
    /// The kernel series, such as `6.1`.
    pub(super) kernel: Option<String>,
    /// The MTU of the interface with the advertise address.
    pub(super) mtu: Option<String>,
    /// Whether the firewall rules were read.
    pub(super) has_firewall: bool,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct AdvertiseAddr {
    ip: IpAddr,
    is_on_interface: bool,
}

/// The facts that a profile is made from.
const PROFILED: [FactGroup; 9] = [
    FactGroup::Hosts,
    FactGroup::Probes,
    FactGroup::OsRelease,
    FactGroup::Info,
    FactGroup::SwarmState,
    FactGroup::Certificates,
    FactGroup::Interfaces,
    FactGroup::Nodes,
    FactGroup::DaemonJson,
];

impl HostSummary {
    /// The profile of a node whose bundle is read again when it is judged.
    ///
    /// Discards the artifacts outside the `PROFILED` groups first, so that no time is spent parsing facts that a profile does not use.
    pub fn of_bundle(mut bundle: Bundle) -> Self {
        let entries = bundle
            .manifest
            .entries
            .iter()
            .filter(|entry| PROFILED.contains(&entry.need));
        let wanted: BTreeSet<&str> = entries.map(|entry| entry.artifact.as_str()).collect();
        bundle
            .artifacts
            .retain(|artifact, _| wanted.contains(artifact.as_str()));
        Self::of(&ExaminedHost::of(bundle))
    }

    pub fn of(member: &ExaminedHost) -> Self {
        let ExaminedHost { snapshot, manifest } = member;
        let host = snapshot.hosts.first();
        let node_id = host.and_then(particulars::node_id);
        let nodes = snapshot.nodes.items();
        let mut firewall = manifest
            .entries
            .iter()
            .filter(|entry| entry.need == FactGroup::Firewall);
        Self {
            identity: host.map(Identity::of_host),
            known: identities_known_to(snapshot),
            engine_id: host.and_then(|host| non_empty(&host.info.peek()?.id)),
            machine: host.and_then(|host| host.os.peek()?.machine_digest.clone()),
            kernel: host.and_then(particulars::kernel_series),
            mtu: host.and_then(particulars::underlay_mtu),
            has_firewall: firewall.any(|entry| entry.status == ArtifactStatus::Collected),
            host: manifest.host.clone(),
            taken: manifest.taken,
            cluster: host.and_then(particulars::cluster_id),
            is_leader: nodes
                .iter()
                .any(|node| node.is_leader() && Some(node.id.as_str()) == node_id.as_deref()),
            lists_nodes: !nodes.is_empty(),
            listed: names_by_address(nodes),
            addr: host.and_then(find_advertise_addr),
            options: host.and_then(config_drift::options),
            macs: host.map(particulars::macs).unwrap_or_default(),
            node_id,
        }
    }

    pub(super) fn is_manager(&self) -> bool {
        self.identity
            .as_ref()
            .is_some_and(|identity| identity.is_manager)
    }

    /// Ranks how complete and recent the host's view of the swarm is. Greater is better.
    pub(super) fn authority(&self) -> impl Ord {
        (
            self.is_leader,
            self.lists_nodes,
            self.is_manager(),
            self.taken,
        )
    }
}

/// The names of nodes by address. Each host knows its own name, and managers know all.
pub fn names(profiles: &[HostSummary]) -> BTreeMap<IpAddr, NodeName> {
    let mut names = BTreeMap::new();
    for (addr, name) in profiles.iter().flat_map(|profile| &profile.listed) {
        names.entry(*addr).or_insert_with(|| name.clone());
    }

    for profile in profiles {
        let name = profile.host.clone();
        match profile.addr {
            // A host that really holds its address overrides the managers' lists.
            Some(addr) if addr.is_on_interface => {
                names.insert(addr.ip, name);
            }
            Some(addr) => {
                names.entry(addr.ip).or_insert(name);
            }
            // A host that has left the swarm is still dialled at its address.
            None => {
                if let Some(addr) = profile
                    .identity
                    .as_ref()
                    .and_then(|identity| identity.present)
                {
                    names.entry(addr).or_insert(name);
                }
            }
        }
    }
    names
}

/// Groups the hosts by one of their values, and leaves out those that lack it.
pub(super) fn group_by(
    profiles: &[HostSummary],
    value_of: fn(&HostSummary) -> &Option<String>,
) -> BTreeMap<&str, Vec<&HostSummary>> {
    let mut groups: BTreeMap<&str, Vec<&HostSummary>> = BTreeMap::new();
    for profile in profiles {
        if let Some(value) = value_of(profile) {
            groups.entry(value).or_default().push(profile);
        }
    }
    groups
}

fn names_by_address(nodes: &[Node]) -> Vec<(IpAddr, NodeName)> {
    let mut names = Vec::new();
    for node in nodes {
        // The list of nodes may show `0.0.0.0` for a manager, which is no address of that node.
        for addr in node.addresses().filter(|addr| !addr.is_unspecified()) {
            names.push((addr, node.name.clone()));
        }
    }
    names
}

fn find_advertise_addr(host: &Host) -> Option<AdvertiseAddr> {
    let ip = particulars::advertise_addr(host)?;
    let is_on_interface = host
        .interfaces
        .items()
        .iter()
        .any(|interface| interface.holds(ip));
    Some(AdvertiseAddr {
        ip,
        is_on_interface,
    })
}
