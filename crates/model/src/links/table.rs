//! All that one node has observed on its paths to the others. Checks, `matrix`, the table of peers and the picture read it.

use super::overlay_echo::{NodeEchoes, by_node};
use super::reachability::{Reach, by_peer};
use swarm_facts::link::Burst;
use swarm_facts::{Gap, Host};

/// The path to one node.
pub struct Path<'a> {
    /// The probes on the underlay.
    pub reach: Reach<'a>,
    /// The echoes over the overlays that both nodes share.
    pub echoes: NodeEchoes<'a>,
}

/// The paths to all nodes that were probed.
pub fn paths<'a>(host: &'a Host) -> Result<Vec<Path<'a>>, Gap> {
    let nodes = host
        .overlays
        .get()
        .map(|overlays| by_node(overlays))
        .unwrap_or_default();
    let path = |reach: Reach<'a>| {
        let node = reach.peer.addr;
        let at = nodes.binary_search_by_key(&node, |it| it.node);
        let echoes = at.map(|at| nodes[at].echoes.clone()).unwrap_or_default();
        Path {
            reach,
            echoes: NodeEchoes { node, echoes },
        }
    };
    Ok(by_peer(host.probes.get()?).into_iter().map(path).collect())
}

impl Path<'_> {
    /// The burst over the first overlay that has one, with the name of that overlay, and the one on the underlay.
    pub fn bursts(&self) -> impl Iterator<Item = (Option<&str>, Burst)> {
        let over = self
            .echoes
            .echoes
            .iter()
            .find_map(|echo| Some((Some(&*echo.overlay.name), echo.peer.burst?)));
        over.into_iter()
            .chain(self.reach.burst().map(|burst| (None, burst)))
    }
}
