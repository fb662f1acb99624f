//! The paths from this node to every other node, by layer: proven, refuted or unknown, with the reason.

use serde::Serialize;
use std::collections::BTreeMap;
use std::net::IpAddr;
use swarm_facts::{NodeName, Snapshot, Timestamp};
use swarm_model::Thresholds;
use swarm_terminal::exit::ExitCode;

pub(crate) use swarm_model::links::path_tests::tested_rows;
pub use swarm_model::links::tested::{Layer, Path, Row, State};

/// The paths from this node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Matrix {
    /// This node.
    pub host: NodeName,
    /// When it was examined.
    pub taken: Timestamp,
    /// How long the run took, in milliseconds.
    pub took_ms: u64,
    /// For how long packets were captured, in milliseconds; `None` if they were not.
    pub listened_ms: Option<u64>,
    /// The other nodes.
    pub peers: Vec<Row>,
    /// Why no other node is known, if none is.
    pub why: Option<String>,
}

impl Matrix {
    /// The paths of a snapshot.
    pub fn of(snapshot: &Snapshot, took_ms: u64) -> Self {
        let host = snapshot.hosts.first();
        let why = match host.map(|host| host.probes.get()) {
            Some(Ok(probes)) => probes
                .is_empty()
                .then(|| "this node knows no other node".to_owned()),
            Some(Err(gap)) => Some(gap.why.to_string()),
            None => Some("no host was examined".to_owned()),
        };
        let rows = host
            .into_iter()
            .flat_map(|host| tested_rows(host, Thresholds::default()));
        Self {
            host: host.map_or_else(|| "unknown".into(), |host| host.name.clone()),
            taken: snapshot.taken,
            took_ms,
            listened_ms: host.and_then(|host| Some(host.gossip_capture.get().ok()?.listened_ms)),
            peers: rows.map(|(_, row)| row).collect(),
            why,
        }
    }

    /// Adds the names of nodes that this node knows by address only.
    pub fn named(mut self, names: &BTreeMap<IpAddr, NodeName>) -> Self {
        for row in self.peers.iter_mut().filter(|row| row.name == row.addr) {
            if let Ok(addr) = row.addr.parse::<IpAddr>()
                && let Some(name) = names.get(&addr)
            {
                row.name = name.to_string();
            }
        }
        self
    }

    /// All paths.
    pub fn paths(&self) -> impl Iterator<Item = &Path> {
        self.peers.iter().flat_map(|row| &row.paths)
    }
}

/// The exit code of a matrix. ICMP never counts, because a swarm does not need it. An unknown clock offset does not count
/// either, because a kernel need not answer the timestamp request that measures it.
pub fn exit_code(matrices: &[Matrix]) -> ExitCode {
    let affects_exit_code = |path: &&Path| match path.state {
        State::Refuted => path.layer != Layer::Icmp,
        State::Unknown => !matches!(path.layer, Layer::Icmp | Layer::Clock),
        State::Proven | State::None => false,
    };
    // `Refuted` sorts before `Unknown`, so the minimum is the worst state.
    let worst = matrices
        .iter()
        .flat_map(Matrix::paths)
        .filter(affects_exit_code)
        .map(|path| path.state)
        .min();
    let all_know_peers = matrices.iter().all(|matrix| matrix.why.is_none());
    match worst {
        Some(State::Refuted) => ExitCode::Errors,
        None if all_know_peers => ExitCode::Healthy,
        _ => ExitCode::Unknown,
    }
}

#[cfg(test)]
mod tests;
