//! The paths from this node to every other node, by layer: proven, refuted or unknown, with the reason.

mod path;

use facts::link::Probe;
use facts::{Host, NodeName, Snapshot, Timestamp};
use model::Thresholds;
use serde::Serialize;
use std::collections::BTreeMap;
use std::fmt;
use std::net::IpAddr;
use terminal::exit::ExitCode;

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

/// The paths to one other node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Row {
    /// Its hostname, else its address.
    pub name: String,
    /// Its address.
    pub addr: String,
    /// One for each layer, in their order.
    pub paths: Vec<Path>,
}

/// The path to one other node on one layer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Path {
    /// The layer.
    pub layer: Layer,
    /// Its state.
    pub state: State,
    /// The state in a word or two, such as `refused`.
    pub says: String,
    /// Whether the host refused a connection to the gossip port.
    #[serde(skip)]
    pub refused: bool,
    /// The observation behind the state, or why there is none.
    pub why: String,
}

/// A layer of a path.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Layer {
    /// Whether the host answers an ICMP echo.
    Icmp,
    /// Whether the manager port accepts connections.
    Manager,
    /// Whether the gossip port accepts connections.
    GossipTcp,
    /// Whether gossip datagrams pass in both directions.
    GossipUdp,
    /// Whether overlay packets pass in both directions.
    Vxlan,
    /// The packet loss.
    Loss,
    /// Whether overlay packets of full size pass.
    Mtu,
    /// Whether packets of encrypted overlays pass in both directions.
    Esp,
    /// Whether the clocks are synchronised.
    Clock,
}

/// The state of a path.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum State {
    /// It works.
    Proven,
    /// It does not work.
    Refuted,
    /// Nothing was observed.
    Unknown,
    /// It does not exist.
    None,
}

impl Layer {
    /// All of them, from the lowest up.
    pub const ALL: [Self; 9] = {
        use Layer::*;
        [Icmp, Manager, GossipTcp, GossipUdp, Vxlan, Loss, Mtu, Esp, Clock]
    };
}

impl fmt::Display for Layer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Icmp => "icmp",
            Self::Manager => "2377/tcp",
            Self::GossipTcp => "7946/tcp",
            Self::GossipUdp => "7946/udp",
            Self::Vxlan => "vxlan",
            Self::Loss => "loss",
            Self::Mtu => "mtu",
            Self::Esp => "esp",
            Self::Clock => "clock",
        })
    }
}

impl Serialize for Layer {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

/// The other nodes that a host knows, each with its probes and its paths.
pub(crate) fn rows(host: &Host, thresholds: Thresholds) -> impl Iterator<Item = (&[Probe], Row)> {
    let paths = model::paths(host).unwrap_or_default();
    paths.into_iter().map(move |path| (path.reach.probes, path::row(host, &path, thresholds)))
}

impl Matrix {
    /// The paths of a snapshot.
    pub fn of(snapshot: &Snapshot, took_ms: u64) -> Self {
        let host = snapshot.hosts.first();
        let why = match host.map(|host| host.probes.get()) {
            Some(Ok(probes)) => probes.is_empty().then(|| "this node knows no other node".to_owned()),
            Some(Err(gap)) => Some(gap.why.to_string()),
            None => Some("no host was examined".to_owned()),
        };
        let rows = host.into_iter().flat_map(|host| rows(host, Thresholds::default()));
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
            if let Some(name) = row.addr.parse().ok().and_then(|addr: IpAddr| names.get(&addr)) {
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

/// The exit code of a matrix. A swarm needs no ICMP, and a kernel need not answer a timestamp request.
pub fn exit_code(matrices: &[Matrix]) -> ExitCode {
    let counts = |path: &&Path| match path.state {
        State::Refuted => path.layer != Layer::Icmp,
        State::Unknown => !matches!(path.layer, Layer::Icmp | Layer::Clock),
        State::Proven | State::None => false,
    };
    let worst = matrices.iter().flat_map(Matrix::paths).filter(counts).map(|path| path.state).min();
    match worst {
        Some(State::Refuted) => ExitCode::Errors,
        None if matrices.iter().all(|matrix| matrix.why.is_none()) => ExitCode::Healthy,
        _ => ExitCode::Unknown,
    }
}

#[cfg(test)]
mod tests;
