//! The input of a check: the snapshot, the user's settings and common look-ups.

use crate::Thresholds;
use crate::index::Index;
use crate::members::identity::Roster;
use crate::stack_files::StackFiles;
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

/// The URL or connection that the user asks about. A bundle that was written without that question has no facts about it.
#[derive(Clone, Debug, Default)]
pub struct Interest {
    /// A URL, of which a bundle may have only the digest.
    pub url: Option<Url>,
    /// A connection, which need not appear in the client's settings.
    pub connection: Option<Connection>,
}

/// Everything that a check can read.
pub struct CheckContext<'a> {
    pub snapshot: &'a Snapshot,
    /// The thresholds at which checks report.
    pub thresholds: Thresholds,
    /// The catalogue of known error messages.
    pub errors: KnownErrors,
    /// Node names by advertised address, if several nodes were examined.
    pub names: Option<&'a BTreeMap<IpAddr, NodeName>>,
    /// The identities of all nodes, if several were examined but the snapshot has only one of them.
    pub roster: Option<&'a Roster>,
    /// The names of all examined nodes, if the snapshot has only one of them.
    pub examined: &'a [NodeName],
    /// The examined nodes whose firewall was read.
    pub with_firewall: &'a [NodeName],
    /// An examined manager that sees a leader, if the snapshot may have only another node.
    #[doc(hidden)]
    pub working_manager: Option<&'a NodeName>,
    pub interest: Interest,
    #[doc(hidden)]
    pub stack_files: StackFiles,
    /// Look-ups in the lists of the snapshot.
    pub index: Index,
}

impl<'a> CheckContext<'a> {
    pub fn new(snapshot: &'a Snapshot) -> Self {
        Self {
            snapshot,
            thresholds: Thresholds::default(),
            errors: KnownErrors::BUILT_IN,
            names: None,
            roster: None,
            examined: &[],
            with_firewall: &[],
            working_manager: None,
            interest: Interest::default(),
            stack_files: StackFiles::default(),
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

    /// The node that has this address, if the tasks of the service cannot bind it. Those with a VIP have networks of their own.
    #[doc(hidden)]
    pub fn node_hidden_from(
        &self,
        service: &Service,
        addr: std::net::IpAddr,
    ) -> Option<&'a NodeName> {
        let binds_any = service.sysctls.contains_key("net.ipv4.ip_nonlocal_bind");
        if service.vips.is_empty() || binds_any || addr.is_loopback() || addr.is_unspecified() {
            return None;
        }
        let mut nodes = self.snapshot.nodes.peek()?.iter();
        Some(
            &nodes
                .find(|node| node.addresses().any(|own| own == addr))?
                .name,
        )
    }

    /// The identities of the nodes.
    pub fn roster(&self) -> Cow<'a, Roster> {
        self.roster.map_or_else(
            || Cow::Owned(Roster::of_snapshot(self.snapshot)),
            Cow::Borrowed,
        )
    }

    /// Finds the entry of a host in the node list.
    pub fn node_of(&self, host: &Host) -> Result<Option<&'a Node>, Gap> {
        let info = host.info.get()?;
        self.node(&info.swarm.node_id)
    }

    /// An examined manager, on which a remedy can run the commands that need one.
    pub fn manager(&self) -> Option<NodeName> {
        self.snapshot
            .hosts
            .iter()
            .find(|host| {
                host.info
                    .get()
                    .is_ok_and(|info| info.swarm.control_available)
            })
            .map(|host| host.name.clone())
    }

    /// The services, if a manager has listed them. A check may use these to refine a finding without declaring them in `needs`.
    pub fn known_services(&self) -> &'a [Service] {
        self.snapshot.services.peek().map_or(&[], Vec::as_slice)
    }

    pub fn node(&self, id: &NodeId) -> Result<Option<&'a Node>, Gap> {
        let nodes = self.snapshot.nodes.get()?;
        Ok(nodes.iter().find(|node| node.id == *id))
    }

    /// The name of a probed node, or its address if the name is unknown.
    pub fn name_of_peer(&self, peer: &Peer) -> NodeName {
        peer.name.clone().unwrap_or_else(|| self.name_of(peer.addr))
    }

    /// The name of the node with this address, or the address itself if the name is unknown.
    pub fn name_of(&self, addr: IpAddr) -> NodeName {
        self.known_name(addr)
            .unwrap_or_else(|| NodeName(addr.to_string()))
    }

    /// The name of the node with this address.
    pub fn known_name(&self, addr: IpAddr) -> Option<NodeName> {
        for node in self.snapshot.nodes.items() {
            let raft_addr = node.manager.as_ref().and_then(|manager| manager.addr);
            if node.addr == Some(addr) || raft_addr.is_some_and(|socket| socket.ip() == addr) {
                return Some(node.name.clone());
            }
        }
        self.names?.get(&addr).cloned()
    }
}
