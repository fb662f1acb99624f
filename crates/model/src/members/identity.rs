//! Who each node is, worked out once from all examined nodes.
//!
//! Addresses and hostnames do not identify a node: they change, are swapped, and are copied with a disk. So each node is known by
//! its ID, with the address that the swarm has for it and the one that it has now.

use crate::links::local_addresses::{address_in_place_of, is_docker_bridge, uplink_address};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use swarm_facts::host::Address;
use swarm_facts::swarm::{LocalState, Node, saved_ip};
use swarm_facts::{Host, NodeId, NodeName, Snapshot};

/// A node of the swarm, or an examined host that is not in a swarm.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Identity {
    pub name: NodeName,
    pub id: Option<NodeId>,
    /// The ID of the node's swarm. Known only for an examined host.
    pub swarm: Option<String>,
    /// The address that it joined with, which the others dial.
    pub joined: Option<IpAddr>,
    /// The address that the node has now, if known.
    pub present: Option<IpAddr>,
    /// The interface with the present address. Known only for an examined host.
    pub uplink: Option<Uplink>,
    pub is_manager: bool,
    pub membership: Membership,
}

/// An interface with its address.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Uplink {
    pub device: String,
    pub address: Address,
}

/// Whether a node is still in the swarm.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Membership {
    /// The node was examined, and has the state of a member.
    Member,
    /// The host was examined. Its engine is in no swarm or still tries to join one, and has no node certificate.
    Outside,
    /// Others list it, or its own state could not be read.
    Unconfirmed,
}

impl Identity {
    /// Reads a host's own identity. This also works while its engine is down.
    pub fn of_host(host: &Host) -> Self {
        let swarm = host.info.peek().map(|info| &info.swarm);
        let certificate = host.certificate.peek();
        let saved = host.swarm_state.peek().and_then(Option::as_ref);
        let saved_addr =
            saved.and_then(|state| saved_ip(&state.advertise_addr).or(saved_ip(&state.local_addr)));
        let joined = swarm.and_then(|swarm| swarm.node_addr).or(saved_addr);
        let id = host.own_id();
        let uplink = find_uplink(host, joined);

        // The outer `Some` means that the fact was read, and the inner `None` that there is no certificate.
        let lacks_certificate = certificate == Some(&None);
        let membership = match swarm.map(|swarm| &swarm.state) {
            Some(LocalState::Inactive | LocalState::Pending) if lacks_certificate => {
                Membership::Outside
            }
            _ if id.is_some() => Membership::Member,
            _ => Membership::Unconfirmed,
        };

        Self {
            name: host.name.clone(),
            id,
            swarm: host.swarm_id().map(str::to_owned),
            joined,
            present: uplink.as_ref().map(|uplink| uplink.address.addr),
            uplink,
            // Swarm writes the role of a node into the organizational unit of its certificate.
            is_manager: certificate
                .into_iter()
                .flatten()
                .any(|certificate| certificate.unit == "swarm-manager"),
            membership,
        }
    }

    /// Whether this host was examined, and is in no swarm or in another one than `swarm`.
    pub fn is_outside(&self, swarm: Option<&str>) -> bool {
        match (&self.swarm, swarm) {
            (Some(own_swarm), Some(swarm)) => own_swarm != swarm,
            _ => self.membership == Membership::Outside,
        }
    }

    /// Its old and its present address, if they differ.
    pub fn moved(&self) -> Option<(IpAddr, IpAddr)> {
        self.joined
            .zip(self.present)
            .filter(|(joined, present)| joined != present)
    }

    fn took_address_of(&self, other: &Self) -> bool {
        self.id != other.id && self.present == other.joined
    }
}

/// The interface that has the address with which the host joined, or else the one that has taken its place.
fn find_uplink(host: &Host, joined: Option<IpAddr>) -> Option<Uplink> {
    let interfaces = host.interfaces.peek()?;
    for interface in interfaces {
        // A Docker bridge has the same address on every host, so it does not show that this host still has its own.
        if !is_docker_bridge(interface)
            && let Some(address) = interface
                .addresses
                .iter()
                .find(|address| Some(address.addr) == joined)
        {
            return Some(Uplink {
                device: interface.name.clone(),
                address: *address,
            });
        }
    }

    let present = match joined {
        Some(joined) => address_in_place_of(joined, host),
        None => uplink_address(interfaces),
    };
    present.map(|(device, address)| Uplink {
        device: device.to_owned(),
        address: *address,
    })
}

/// The nodes that a snapshot names: those in its node list, or else the managers that its first host remembers.
pub fn identities_known_to(snapshot: &Snapshot) -> Vec<Identity> {
    let Some(host) = snapshot.hosts.first() else {
        return Vec::new();
    };
    let present_addrs = probed_manager_addresses(host);

    match snapshot.nodes.peek() {
        Some(nodes) => nodes
            .iter()
            .map(|node| listed_node(node, &present_addrs))
            .collect(),
        None => remembered_managers(host, &present_addrs),
    }
}

/// Where probes have found each manager. A manager shows its certificate at whatever address it has now.
fn probed_manager_addresses(host: &Host) -> BTreeMap<&NodeId, IpAddr> {
    let mut addresses = BTreeMap::new();
    for probe in host.probes.peek().into_iter().flatten() {
        if let Some(id) = &probe.answered_by {
            addresses.entry(id).or_insert(probe.peer.addr);
        }
    }
    addresses
}

fn listed_node(node: &Node, present_addrs: &BTreeMap<&NodeId, IpAddr>) -> Identity {
    let raft_addr = node.manager.as_ref().and_then(|manager| manager.addr);
    Identity {
        name: node.name.clone(),
        id: Some(node.id.clone()),
        swarm: None,
        joined: raft_addr.map(|addr| addr.ip()).or(node.addr),
        present: present_addrs.get(&node.id).copied(),
        uplink: None,
        is_manager: node.manager.is_some(),
        membership: Membership::Unconfirmed,
    }
}

fn remembered_managers(host: &Host, present_addrs: &BTreeMap<&NodeId, IpAddr>) -> Vec<Identity> {
    let reported = host
        .info
        .peek()
        .into_iter()
        .flat_map(|info| &info.swarm.managers);
    let saved = host.remembered_managers.peek().into_iter().flatten();

    let mut managers = Vec::new();
    for manager in reported.chain(saved) {
        let joined = manager.addr.ip();
        let present = present_addrs.get(&manager.node_id).copied();
        let name = name_in_hosts_file(host, joined)
            .unwrap_or_else(|| present.unwrap_or(joined).to_string());
        managers.push(Identity {
            name: NodeName(name),
            id: Some(manager.node_id.clone()),
            swarm: None,
            joined: Some(joined),
            present,
            uplink: None,
            is_manager: true,
            membership: Membership::Unconfirmed,
        });
    }
    managers
}

fn name_in_hosts_file(host: &Host, addr: IpAddr) -> Option<String> {
    let line = host
        .hosts_file
        .peek()?
        .0
        .iter()
        .find(|line| line.addr == addr)?;
    Some(line.names.first()?.to_string())
}

/// The nodes of one swarm.
#[derive(Clone, Debug, Default)]
pub struct Roster {
    /// The managers come first.
    nodes: Vec<Identity>,
    /// Examined members of other swarms. They are kept apart, because they may have the same addresses.
    strangers: Vec<Identity>,
}

impl Roster {
    /// Merges what `examined` hosts say about themselves with the nodes that are `known` to them. A host's own account wins.
    pub fn new(examined: Vec<Identity>, mut known: Vec<Identity>) -> Self {
        let mut seen_ids: BTreeSet<_> = examined.iter().map(|node| node.id.clone()).collect();
        // If several hosts know a node, keep an account that has its present address.
        known.sort_by_key(|node| node.present.is_none());
        // `insert` fails for an ID that is already there, so this drops the examined nodes and all repeats.
        known.retain(|node| seen_ids.insert(node.id.clone()));

        let mut nodes = [examined, known].concat();
        // Managers first, then by name.
        nodes.sort_by(|one, other| {
            (!one.is_manager, &one.name).cmp(&(!other.is_manager, &other.name))
        });
        Self {
            nodes,
            strangers: Vec::new(),
        }
    }

    /// Adds the examined members of other swarms.
    pub fn with_strangers(self, strangers: Vec<Identity>) -> Self {
        Self { strangers, ..self }
    }

    /// Whether this examined host is a member of another swarm.
    pub fn is_stranger(&self, name: &NodeName) -> bool {
        self.strangers.iter().any(|host| host.name == *name)
    }

    pub fn of_snapshot(snapshot: &Snapshot) -> Self {
        Self::new(
            snapshot.hosts.iter().map(Identity::of_host).collect(),
            identities_known_to(snapshot),
        )
    }

    pub fn nodes(&self) -> &[Identity] {
        &self.nodes
    }

    /// The moved nodes that took the address of a manager or of another moved node, or lost their address to a moved node.
    pub fn swapped(&self) -> Vec<&Identity> {
        let moved: Vec<&Identity> = self
            .nodes
            .iter()
            .filter(|node| node.moved().is_some())
            .collect();

        let mut swapped = Vec::new();
        for &node in &moved {
            let has_swapped = moved
                .iter()
                .any(|other| node.took_address_of(other) || other.took_address_of(node));
            if has_swapped || self.has_displaced_manager(node) {
                swapped.push(node);
            }
        }
        swapped
    }

    fn has_displaced_manager(&self, node: &Identity) -> bool {
        // A manager that is found at its own address has lost nothing, so only those that were not found count.
        self.nodes
            .iter()
            .any(|other| other.is_manager && other.present.is_none() && node.took_address_of(other))
    }

    /// The host at this address, if it was examined and is no member of `swarm`.
    pub fn non_member_at(&self, addr: IpAddr, swarm: Option<&str>) -> Option<&Identity> {
        let mut outsider = None;
        for node in self.nodes.iter().chain(&self.strangers) {
            if node.is_outside(swarm) {
                if node.present == Some(addr) {
                    outsider.get_or_insert(node);
                }
            } else if node.joined == Some(addr) && node.present.is_some() {
                // The node that joined with this address is still a member, here or at another address.
                return None;
            }
        }
        outsider
    }

    /// Finds the clone among examined hosts that share this ID. The original is the one that still has the address it joined with.
    pub fn clone_of(&self, id: &str) -> Option<&Identity> {
        let mut twins = self.nodes.iter().filter(|node| {
            node.id
                .as_ref()
                .is_some_and(|node_id| node_id.as_str() == id)
        });
        let has_original = twins
            .clone()
            .any(|node| node.present.is_some() && node.present == node.joined);
        if !has_original {
            return None;
        }
        twins.find(|node| node.moved().is_some())
    }

    /// The IPv4 network in which two or more nodes joined, if all examined nodes have since moved to the same other network.
    pub fn lost_network(&self) -> Option<Address> {
        /// Swarm does not record the prefix length, so these are tried, the most common first.
        const PREFIXES: [u8; 5] = [24, 23, 22, 20, 16];

        let joined: Vec<IpAddr> = self.nodes.iter().filter_map(|node| node.joined).collect();
        // At least two addresses are needed, and the first has to be IPv4.
        let [addr @ IpAddr::V4(_), _, ..] = joined[..] else {
            return None;
        };
        let mut networks = PREFIXES.into_iter().map(|prefix| Address { addr, prefix });
        let network = networks.find(|network| joined.iter().all(|addr| network.covers(*addr)))?;

        let uplinks: Vec<&Uplink> = self
            .nodes
            .iter()
            .filter_map(|node| node.uplink.as_ref())
            .collect();
        let present_subnet = uplinks.first()?.address;
        // The old addresses can work again only among hosts that still share a link.
        let have_moved_together = !present_subnet.overlaps(&network)
            && uplinks
                .iter()
                .all(|uplink| present_subnet.covers(uplink.address.addr));
        have_moved_together.then_some(Address {
            addr: network.network(),
            ..network
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn manager(name: &str, id: &str, joined: &str, present: &str) -> Identity {
        let address = Address {
            addr: present.parse().unwrap(),
            prefix: 24,
        };
        Identity {
            name: name.into(),
            id: Some(id.into()),
            swarm: Some("ours".into()),
            joined: joined.parse().ok(),
            present: Some(address.addr),
            uplink: Some(Uplink {
                device: "eth0".into(),
                address,
            }),
            is_manager: true,
            membership: Membership::Member,
        }
    }

    #[test]
    fn the_clone_is_the_twin_without_the_address() {
        let twins = vec![
            manager("copy", "a", "10.0.0.1", "10.0.0.9"),
            manager("first", "a", "10.0.0.1", "10.0.0.1"),
        ];
        assert_eq!(
            Roster::new(twins[..1].to_vec(), Vec::new()).clone_of("a"),
            None,
            "alone, it has only moved"
        );
        let roster = Roster::new(twins, Vec::new());
        assert_eq!(roster.clone_of("a").unwrap().name.as_str(), "copy");
        assert!(roster.swapped().is_empty());
    }

    #[test]
    fn a_stranger_at_the_address_of_a_moved_manager_is_not_that_manager() {
        let stranger = Identity {
            id: None,
            swarm: None,
            membership: Membership::Outside,
            ..manager("new", "", "", "10.0.0.1")
        };
        let addr = stranger.present.unwrap();
        assert!(
            Roster::new(vec![stranger.clone()], Vec::new())
                .non_member_at(addr, Some("ours"))
                .is_some()
        );
        let roster = Roster::new(
            vec![stranger, manager("old", "a", "10.0.0.1", "10.0.0.9")],
            Vec::new(),
        );
        assert_eq!(roster.non_member_at(addr, Some("ours")), None);
    }

    #[test]
    fn a_network_is_lost_only_if_all_nodes_have_left_it_for_the_same_one() {
        let lost = |present| {
            let nodes = vec![
                manager("one", "a", "10.0.0.1", "10.9.0.1"),
                manager("two", "b", "10.0.1.2", present),
            ];
            Roster::new(nodes, Vec::new())
                .lost_network()
                .map(|network| network.prefix)
        };
        assert_eq!(
            ["10.9.0.2", "10.0.1.2", "10.8.0.2"].map(lost),
            [Some(23), None, None]
        );
    }
}
