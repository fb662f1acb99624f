//! The rows and cells of the connectivity matrix, which `matrix` prints and conditions are derived from.

use serde::Serialize;
use std::fmt;

/// The paths to one other node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Row {
    /// The node's hostname, or its address if that is unknown.
    pub name: String,
    pub addr: String,
    /// One entry for each of [`Layer::ALL`].
    pub paths: Vec<Path>,
}

/// The path to one other node on one layer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Path {
    pub layer: Layer,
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
    /// The path was seen to work.
    Proven,
    /// The path was seen to fail.
    Refuted,
    /// Nothing was observed.
    Unknown,
    /// The layer does not exist on this path.
    None,
}

impl Layer {
    /// All layers, the lowest first.
    pub const ALL: [Self; 9] = {
        use Layer::*;
        [
            Icmp, Manager, GossipTcp, GossipUdp, Vxlan, Loss, Mtu, Esp, Clock,
        ]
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
