//! The snapshot, with what checks join on.

use crate::Thresholds;
use crate::index::Index;
use crate::members::identity::Roster;
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::net::IpAddr;
use swarm_catalogue::KnownErrors;
use swarm_facts::connection::Connection;
use swarm_facts::connection::request::Url;
use swarm_facts::link::Peer;
use swarm_facts::service::Service;
use swarm_facts::swarm::Node;
use swarm_facts::{Gap, Host, NodeId, NodeName, SignedDuration, Snapshot, Timestamp};

/// What a question adds to the subjects of a run. A bundle that was written without the question lacks it.
#[derive(Clone, Debug, Default)]
pub struct Interest {
    /// A URL, of which a bundle may have only the digest.
    pub url: Option<Url>,
    /// A connection, which no setting of the client needs to name.
    pub connection: Option<Connection>,
}

/// What a check sees.
pub struct CheckContext<'a> {
    /// All the facts.
    pub snapshot: &'a Snapshot,
    /// The thresholds at which checks report.
    pub thresholds: Thresholds,
    /// What texts mean.
    pub errors: KnownErrors,
    /// Machines by the address that they advertise, where several were looked at.
    pub names: Option<&'a BTreeMap<IpAddr, NodeName>>,
    /// The identities of all nodes, where several were examined and the snapshot has only one of them.
    pub roster: Option<&'a Roster>,
    /// The names of all examined nodes, in the same case.
    pub examined: &'a [NodeName],
    /// Those of them whose firewall was read.
    pub with_firewall: &'a [NodeName],
    /// What the user asks about.
    pub interest: Interest,
    /// Look-ups in the lists of the snapshot.
    pub index: Index,
}

impl<'a> CheckContext<'a> {
    /// A view of a snapshot.
    pub fn new(snapshot: &'a Snapshot) -> Self {
        let (thresholds, errors) = (Thresholds::default(), KnownErrors::BUILT_IN);
        Self {
            snapshot,
            thresholds,
            errors,
            names: None,
            roster: None,
            examined: &[],
            with_firewall: &[],
            interest: Interest::default(),
            index: Index::default(),
        }
    }

    /// The time from an event to the examination, in whole seconds. It is zero if the time of the event is unknown.
    pub fn age_of(&self, event: Option<Timestamp>) -> SignedDuration {
        SignedDuration::from_secs(
            event.map_or(0, |at| self.snapshot.taken.as_second() - at.as_second()),
        )
    }

    /// Whether the checks also ran on this node.
    pub fn is_examined(&self, node: &NodeName) -> bool {
        self.examined.contains(node) || self.snapshot.hosts.iter().any(|host| host.name == *node)
    }

    /// Whether the firewall rules of a node were read.
    pub fn knows_firewall_of(&self, node: &NodeName) -> bool {
        self.with_firewall.contains(node)
            || self
                .snapshot
                .hosts
                .iter()
                .any(|host| host.name == *node && host.firewall.get().is_ok())
    }

    /// Who the nodes are.
    pub fn roster(&self) -> Cow<'a, Roster> {
        self.roster.map_or_else(
            || Cow::Owned(Roster::of_snapshot(self.snapshot)),
            Cow::Borrowed,
        )
    }

    /// The entry of a host in the node list; `None` where the list has no such entry.
    pub fn node_of(&self, host: &Host) -> Result<Option<&'a Node>, Gap> {
        let info = host.info.get()?;
        self.node(&info.swarm.node_id)
    }

    /// The manager on which to do what only a manager can: one that was looked at, where there is one.
    pub fn manager(&self) -> Option<NodeName> {
        let controls = |host: &&Host| {
            host.info
                .get()
                .is_ok_and(|info| info.swarm.control_available)
        };
        self.snapshot
            .hosts
            .iter()
            .find(controls)
            .map(|host| host.name.clone())
    }

    /// The services where a manager has listed them, for what only refines an answer. A check need not list them among its needs.
    pub fn known_services(&self) -> &'a [Service] {
        self.snapshot.services.peek().map_or(&[], Vec::as_slice)
    }

    /// The entry with this id.
    pub fn node(&self, id: &NodeId) -> Result<Option<&'a Node>, Gap> {
        Ok(self
            .snapshot
            .nodes
            .get()?
            .value
            .iter()
            .find(|node| node.id == *id))
    }

    /// The name of a node that was probed, from wherever it is known, else its address.
    pub fn name_of_peer(&self, peer: &Peer) -> NodeName {
        peer.name.clone().unwrap_or_else(|| self.name_of(peer.addr))
    }

    /// The name of whoever has this address, from the node list, else the address itself.
    pub fn name_of(&self, addr: IpAddr) -> NodeName {
        self.known_name(addr)
            .unwrap_or_else(|| NodeName(addr.to_string()))
    }

    /// The name of the node with this address.
    pub fn known_name(&self, addr: IpAddr) -> Option<NodeName> {
        let nodes = self.snapshot.nodes.items();
        let holds = |node: &&Node| {
            node.addr == Some(addr)
                || node
                    .manager
                    .as_ref()
                    .and_then(|m| m.addr)
                    .is_some_and(|manager| manager.ip() == addr)
        };
        let listed = nodes.iter().find(holds).map(|node| node.name.clone());
        listed.or_else(|| self.names?.get(&addr).cloned())
    }
}
