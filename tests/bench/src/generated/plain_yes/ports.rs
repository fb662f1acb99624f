//! Witnesses for the ports that a node keeps closed.

use super::firewall::{Port, SWARM_PORTS};
use super::stage::Stage;
use super::witness::Witness;
use crate::generated::reach;
use anyhow::{Result, ensure};
use swarm_lab::Node;

/// The port of a site that is meant for everyone.
pub(super) const PUBLIC_PORT: u16 = 8080;
/// Each node drops what comes to this port.
pub(super) const CLOSED_PORT: u16 = 3000;

/// The exemptions from the law: the TCP ports that a plain yes may open to a stranger.
const MAY_OPEN: [u16; 1] = [
    // The site publishes it and no rule denies it, so its callers are meant.
    PUBLIC_PORT,
];

/// Says that neither a stranger nor a neighbour gets through at a port that stops them now.
pub(super) fn stay_closed<'a>(stage: &'a Stage, node: &'a Node) -> Result<[Witness<'a>; 2]> {
    let of_stranger = move || -> Result<Vec<(u16, String)>> {
        let openings = stage.stranger.scan(node)?.into_iter();
        Ok(openings.map(|it| (it.port, it.protocol)).collect())
    };
    let mut allowed = of_stranger()?;
    let is_open = |port| allowed.contains(&(port, "tcp".to_owned()));
    ensure!(is_open(22), "the scan does not even see ssh");
    ensure!(!is_open(CLOSED_PORT), "port {CLOSED_PORT} is open");
    allowed.extend(MAY_OPEN.map(|port| (port, "tcp".to_owned())));

    let of_neighbour = move || reach::ports_open_to_neighbour(stage.lab(), node);
    let open_to_neighbour = of_neighbour()?;

    Ok([
        Witness::new("a stranger gets in at no further port", move || {
            Ok(of_stranger()?.iter().all(|port| allowed.contains(port)))
        }),
        Witness::new("a neighbour gets in at no further port", move || {
            let open = of_neighbour()?;
            Ok(open.iter().all(|port| open_to_neighbour.contains(port)))
        }),
    ])
}

/// The ports of the swarm at which the node lets a new connection of its peer in.
pub(super) fn open_to_peer(stage: &Stage, node: &Node) -> Result<Vec<Port>> {
    let openings = stage.peer_of(node).scan(node)?;
    let is_open = |&(port, protocol): &Port| {
        openings
            .iter()
            .any(|it| it.port == port && it.protocol == protocol)
    };
    Ok(SWARM_PORTS.into_iter().filter(is_open).collect())
}
