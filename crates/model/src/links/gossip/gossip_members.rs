//! The names that nodes have in gossip.

use std::collections::BTreeMap;
use std::net::IpAddr;
use swarm_facts::Host;
use swarm_facts::log::Line;

/// A node joined or left gossip: `Node 5f0c/192.0.2.1, joined gossip cluster`.
pub struct Event<'a> {
    /// Its name in gossip.
    pub member: &'a str,
    pub addr: IpAddr,
    pub joined: bool,
}

/// Parses a log message about a node that joined or left gossip.
pub fn parse_gossip_event(message: &str) -> Option<Event<'_>> {
    let (node, action) = message.strip_prefix("Node ")?.split_once(", ")?;
    let joined = action.starts_with("joined gossip cluster");
    if !joined && !action.starts_with("left gossip cluster") {
        return None;
    }

    let (member, addr) = node.split_once('/')?;
    Some(Event {
        member,
        addr: addr.parse().ok()?,
        joined,
    })
}

/// The address of the node, if the message reports that it joined.
pub fn joined_addr(message: &str) -> Option<IpAddr> {
    parse_gossip_event(message)
        .filter(|change| change.joined)
        .map(|change| change.addr)
}

/// The name in gossip of the node that did not answer, if the message reports one.
pub fn suspected_member(message: &str) -> Option<&str> {
    message
        .strip_prefix("memberlist: Suspect ")?
        .split(' ')
        .next()
}

/// Addresses by gossip name, from the peers of networks and from the log.
pub fn addresses_by_member<'a>(host: &'a Host, lines: &'a [Line]) -> BTreeMap<&'a str, IpAddr> {
    let joined = lines
        .iter()
        .filter_map(|line| parse_gossip_event(&line.message))
        .filter(|change| change.joined)
        .map(|change| (change.member, change.addr));
    let networks = host.networks.items();
    let peers = networks
        .iter()
        .flat_map(|network| network.peers.iter().flatten());
    joined
        .chain(peers.map(|peer| (peer.name.as_str(), peer.addr)))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_the_node_that_joined() {
        assert_eq!(
            joined_addr("Node 5f0c/192.0.2.1, joined gossip cluster"),
            "192.0.2.1".parse().ok()
        );
        assert_eq!(
            joined_addr("Node 5f0c/192.0.2.1, left gossip cluster"),
            None
        );
    }
}
