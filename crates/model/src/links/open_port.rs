//! Remedies that open a port between nodes when the blocking rule is not known.

use super::senders::{Sender, iptables_accept};
use crate::{Flow, Remedy, Step, Target};
use swarm_facts::swarm::GOSSIP_PORT;
use swarm_facts::{Host, NodeName};

/// With more senders than this, one command with a placeholder replaces the list.
const MAX_SENDERS: usize = 12;

/// The direction in which a port has to be opened, and on which node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Direction {
    /// Outgoing, on the node that was examined.
    Out,
    /// Incoming, on the node that was examined.
    In,
    /// Incoming, on another node. A run on that node names the rule.
    InOnPeer,
}

/// Opens a port, such as `7946/udp`, in the firewall of `node`, which need not be the `examined` host.
pub fn open_port(node: NodeName, port: Flow, direction: Direction, examined: &Host) -> Remedy {
    let steps = match direction {
        Direction::Out => vec![step!("shared/allow-outgoing-packets", node.clone())],
        Direction::In => vec![open_incoming(&node, port, examined)],
        // A host that is yet to join has no list of nodes, so the step that fixes the peer over SSH is not offered.
        Direction::InOnPeer if examined.own_id().is_none() => {
            vec![
                run_on_peer(node.clone()),
                step!("shared/open-in-firewall-and-cloud", &node).instead(),
            ]
        }
        Direction::InOnPeer => {
            vec![
                run_on_peer(node.clone()),
                step!("shared/fix-peer-over-ssh", examined, peer = node, port),
            ]
        }
    };
    remedy!("shared/open-firewall", Target::AnyManager, port, node).then(steps)
}

fn open_incoming(node: &NodeName, port: Flow, examined: &Host) -> Step {
    // While 7946/tcp is blocked, no overlay is probed. A firewall that blocks it usually blocks 7946/udp and the data path port as
    // well, so open all three.
    let ports = if port == Flow::tcp(GOSSIP_PORT) {
        node_ports(examined.data_path_port()).to_vec()
    } else {
        vec![port]
    };
    let commands = ports
        .into_iter()
        .flat_map(|port| allow_port_commands(port, examined));
    step!("shared/open-in-firewall-and-cloud", node).with_commands(commands)
}

/// The ports on which the nodes of a swarm reach each other, besides that of the managers.
pub(crate) fn node_ports(data_path: u16) -> [Flow; 3] {
    [
        Flow::tcp(GOSSIP_PORT),
        Flow::udp(GOSSIP_PORT),
        Flow::udp(data_path),
    ]
}

/// A program that manages a host's firewall, and closes every port by default.
#[derive(Clone, Copy)]
pub(crate) enum Frontend {
    Firewalld,
    Ufw,
}

impl Frontend {
    pub(crate) fn find(host: &Host) -> Option<Self> {
        let tables = &host.firewall.get().ok()?.tables;
        let chains = tables.iter().flat_map(|table| &table.chains);
        let has_chain = |prefix| chains.clone().any(|chain| chain.name.starts_with(prefix));

        // With nftables, firewalld has a table of its own. With iptables, it names chains after zones, and `public` is the default.
        let has_firewalld_table = tables
            .iter()
            .any(|table| table.name.starts_with("firewalld"));
        if has_firewalld_table || has_chain("IN_public") {
            Some(Self::Firewalld)
        } else if has_chain("ufw-user-input") {
            Some(Self::Ufw)
        } else {
            None
        }
    }
}

/// The commands that open a port to the nodes. They suit this host's firewall, and the other nodes usually have the same one.
pub fn allow_port_commands(port: Flow, host: &Host) -> Vec<String> {
    let frontend = Frontend::find(host);
    let senders = Sender::known_to(host);
    if senders.len() > MAX_SENDERS {
        return allow_sender(Sender::Unknown, port, frontend);
    }

    senders
        .into_iter()
        .flat_map(|sender| allow_sender(sender, port, frontend))
        .collect()
}

fn allow_sender(sender: Sender, port: Flow, frontend: Option<Frontend>) -> Vec<String> {
    match frontend {
        // Add the rule to both the running and the permanent configuration. That avoids a reload,
        // which deletes Docker's rules on engines before 25.0.13.
        Some(Frontend::Firewalld) => {
            let precedes_deny_rules = false;
            let rule = sender.rich_rule(port, precedes_deny_rules);
            vec![
                format!("firewall-cmd --add-rich-rule='{rule}'"),
                format!("firewall-cmd --permanent --add-rich-rule='{rule}'"),
            ]
        }
        Some(Frontend::Ufw) => vec![format!("ufw allow {}", sender.ufw_match(port))],
        None => {
            let program = if sender.is_ipv6() {
                "ip6tables"
            } else {
                "iptables"
            };
            vec![format!(
                "{program} -I INPUT -s {sender} {}",
                iptables_accept(port)
            )]
        }
    }
}

/// Opens a port on the other nodes or in the network between, for packets that leave this node and get no answer from any peer.
pub fn open_on_the_way(here: &NodeName, port: impl ToString) -> Remedy {
    remedy!(
        "shared/open-port-everywhere",
        Target::EachOtherNode,
        port,
        here
    )
}

/// For packets that are lost between hosts whose firewalls were read. A rule of theirs that blocks has its own finding.
pub fn open_in_network(port: impl ToString) -> Remedy {
    remedy!("network/open-port-in-network", Target::EachNode, port)
}

/// The first step if another node is the suspect, because only a run on that node sees its firewall rules.
pub fn run_on_peer(node: NodeName) -> Step {
    step!("shared/examine-peer", node)
}
