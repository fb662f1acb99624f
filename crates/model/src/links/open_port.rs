//! How a port between nodes is opened where no rule that blocks it was seen.

use super::senders::{Sender, iptables_accept};
use crate::{Flow, Remedy, Step, Target};
use swarm_facts::swarm::GOSSIP_PORT;
use swarm_facts::{Host, NodeName};

/// With more senders than this, a command has a placeholder.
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

/// Opens a port, such as `7946/udp`, in the firewall of a node. `seen` is the host that was examined.
pub fn open_port(node: NodeName, port: Flow, direction: Direction, seen: &Host) -> Remedy {
    let open = || {
        // Without gossip no overlay is probed, and a firewall that lacks this port usually lacks the other two.
        let is_gossip = port == Flow::tcp(GOSSIP_PORT);
        let ports = if is_gossip {
            node_ports(seen.data_path_port()).to_vec()
        } else {
            vec![port]
        };
        step!("shared/open-in-firewall-and-cloud", &node)
            .running(ports.into_iter().flat_map(|port| allow(port, seen)))
    };
    let steps = match direction {
        Direction::Out => vec![step!("shared/allow-outgoing-packets", node.clone())],
        Direction::In => vec![open()],
        // A host that is yet to join has no list of nodes to go by.
        Direction::InOnPeer if seen.own_id().is_none() => {
            vec![
                run_on_peer(node.clone()),
                step!("shared/open-in-firewall-and-cloud", &node).instead(),
            ]
        }
        Direction::InOnPeer => {
            vec![
                run_on_peer(node.clone()),
                step!("shared/fix-peer-over-ssh", seen, peer = node, port),
            ]
        }
    };
    remedy!("shared/open-firewall", Target::AnyManager, port, node).then(steps)
}

/// The ports on which the nodes of a swarm reach each other, besides that of the managers.
pub(crate) fn node_ports(data_path: u16) -> [Flow; 3] {
    [
        Flow::tcp(GOSSIP_PORT),
        Flow::udp(GOSSIP_PORT),
        Flow::udp(data_path),
    ]
}

/// A program that manages the firewall of a host, and closes every port that it was not told to open.
pub(crate) enum Frontend {
    Firewalld,
    Ufw,
}

impl Frontend {
    pub(crate) fn find(host: &Host) -> Option<Self> {
        let tables = || {
            host.firewall
                .get()
                .into_iter()
                .flat_map(|rules| &rules.value.tables)
        };
        let has_chain = |start: &str| {
            tables()
                .flat_map(|it| &it.chains)
                .any(|it| it.name.starts_with(start))
        };
        if tables().any(|table| table.name.starts_with("firewalld")) || has_chain("IN_public") {
            return Some(Self::Firewalld);
        }
        has_chain("ufw-user-input").then_some(Self::Ufw)
    }
}

/// The commands that open a port to the nodes, for the firewall that a host has. The nodes of one swarm usually have the same.
pub fn allow(port: Flow, like: &Host) -> Vec<String> {
    let frontend = Frontend::find(like);
    let commands = |sender: Sender| match frontend {
        // Without a reload, which deletes Docker's rules on engines before 25.0.13.
        Some(Frontend::Firewalld) => {
            let rule = sender.rich_rule(port, false);
            ["", " --permanent"]
                .map(|when| format!("firewall-cmd{when} --add-rich-rule='{rule}'"))
                .to_vec()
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
    };
    let senders = Sender::known_to(like);
    if senders.len() > MAX_SENDERS {
        return commands(Sender::Unknown);
    }
    senders.into_iter().flat_map(commands).collect()
}

/// Opens a port where packets leave this node and none returns from any other: on the other nodes, or between them.
pub fn open_on_the_way(here: &NodeName, port: impl ToString) -> Remedy {
    remedy!(
        "shared/open-port-everywhere",
        Target::EachOtherNode,
        port,
        here
    )
}

/// The first step where another node is the suspect: a run on that node sees its firewall rules.
pub fn run_on_peer(node: NodeName) -> Step {
    step!("shared/examine-peer", node)
}
