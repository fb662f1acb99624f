//! Joins the underlay probes and the overlay echoes of each peer. The checks, `matrix` and the reports all read these paths.

use super::overlay_echo::{NodeEchoes, data_path_addr, echoes_by_node};
use super::reachability::{Reach, probes_by_peer};
use crate::Thresholds;
use std::collections::BTreeSet;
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
pub fn paths(host: &Host) -> Result<Vec<Path<'_>>, Gap> {
    // The underlay probes are of use even if the overlays could not be read. The nodes are sorted by address.
    let nodes = host
        .overlays
        .get()
        .map(|overlays| echoes_by_node(overlays))
        .unwrap_or_default();

    let mut paths = Vec::new();
    for reach in probes_by_peer(host.probes.get()?) {
        let node = reach.peer.addr;
        let echoes = match nodes.binary_search_by_key(&node, |echoes| echoes.node) {
            Ok(index) => nodes[index].echoes.clone(),
            Err(_) => Vec::new(),
        };
        paths.push(Path {
            reach,
            echoes: NodeEchoes { node, echoes },
        });
    }
    Ok(paths)
}

/// The same, for a proof that the paths work. On a separate data path, nothing says which address is which node's. But if as many
/// answer without a loss as nodes are left, each node does.
pub fn paths_with_data_path(host: &Host) -> Result<Vec<Path<'_>>, Gap> {
    let mut paths = paths(host)?;
    let (Ok(Some(_)), Ok(overlays)) = (data_path_addr(host), host.overlays.get()) else {
        return Ok(paths);
    };

    let probed = BTreeSet::from_iter(paths.iter().map(|path| path.reach.peer.addr));
    let mut unlisted = echoes_by_node(overlays);
    unlisted.retain(|node| !probed.contains(&node.node));
    let mut echoes = unlisted.iter().flat_map(|node| &node.echoes);
    let all_work = echoes.all(|echo| echo.peer.answers() && !echo.is_lossy(Thresholds::default()));
    let left = Vec::from_iter(paths.iter_mut().filter(|it| it.echoes.echoes.is_empty()));
    if all_work && left.len() == unlisted.len() {
        for (path, node) in left.into_iter().zip(unlisted) {
            path.echoes.echoes = node.echoes;
        }
    }
    Ok(paths)
}

impl Path<'_> {
    /// Up to two bursts: the first one over an overlay, with the overlay's name, and then the one on the underlay, without a name.
    pub fn bursts(&self) -> impl Iterator<Item = (Option<&str>, Burst)> {
        let on_overlay = self
            .echoes
            .echoes
            .iter()
            .find_map(|echo| Some((Some(&*echo.overlay.name), echo.peer.burst?)));
        let on_underlay = self.reach.burst().map(|burst| (None, burst));
        on_overlay.into_iter().chain(on_underlay)
    }
}
