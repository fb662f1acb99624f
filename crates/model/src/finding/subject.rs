//! The objects and the traffic that a finding can be about.

use std::fmt;
use swarm_facts::NodeName;
use swarm_facts::host::Protocol;

/// What a finding is about.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Subject {
    /// The swarm as a whole.
    Cluster,
    /// One node.
    Node(NodeName),
    /// The network path from one node to another.
    Link { from: NodeName, to: NodeName },
    /// A service or a plain container, by name.
    Service(String),
    /// A network, by name.
    Network(String),
}

/// Implements `From<&Fact>` for [`Subject`]. A container stands for its service.
macro_rules! subjects {
    ($($fact:ty => $kind:ident by $name:ident,)*) => {$(
        impl From<&$fact> for Subject {
            fn from(fact: &$fact) -> Self {
                Self::$kind(fact.$name.clone())
            }
        }
    )*};
}

subjects! {
    swarm_facts::Host => Node by name,
    swarm_facts::swarm::Node => Node by name,
    swarm_facts::service::Service => Service by name,
    swarm_facts::container::Container => Service by service_name,
    swarm_facts::network::Network => Network by name,
}

impl Subject {
    /// The path from a host to another node.
    pub fn link(from: &swarm_facts::Host, to: NodeName) -> Self {
        Self::Link {
            from: from.name.clone(),
            to,
        }
    }

    /// A service or a plain container.
    pub fn workload(name: &str) -> Self {
        Self::Service(name.to_owned())
    }

    pub fn kind(&self) -> &'static str {
        match self {
            Self::Cluster => "cluster",
            Self::Node(_) => "node",
            Self::Link { .. } => "link",
            Self::Service(_) => "service",
            Self::Network(_) => "network",
        }
    }

    /// Its name, or the names of the two ends of the path. The swarm has none.
    #[doc(hidden)]
    pub fn names(&self) -> Vec<&str> {
        match self {
            Self::Cluster => Vec::new(),
            Self::Node(node) => vec![node.as_str()],
            Self::Link { from, to } => vec![from.as_str(), to.as_str()],
            Self::Service(name) | Self::Network(name) => vec![name],
        }
    }

    /// The node, or the two ends of the path.
    #[doc(hidden)]
    pub fn nodes_mut(&mut self) -> impl Iterator<Item = &mut NodeName> {
        let nodes = match self {
            Self::Node(node) => vec![node],
            Self::Link { from, to } => vec![from, to],
            Self::Cluster | Self::Service(_) | Self::Network(_) => Vec::new(),
        };
        nodes.into_iter()
    }

    /// Whether a problem on `self` can show at `other`: they are the same, one is the whole swarm, or one is
    /// an end of the other.
    pub fn overlaps(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Cluster, _) | (_, Self::Cluster) => true,
            (Self::Node(node), Self::Link { from, to })
            | (Self::Link { from, to }, Self::Node(node)) => node == from || node == to,
            // A path has no direction here: both ends report it, each from its own side.
            (
                Self::Link { from, to },
                Self::Link {
                    from: other_from,
                    to: other_to,
                },
            ) => (from, to) == (other_from, other_to) || (from, to) == (other_to, other_from),
            _ => self == other,
        }
    }
}

/// A protocol and port between nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Flow {
    pub protocol: Protocol,
    /// The port; 0 for ESP, which has none.
    pub port: u16,
}

impl Flow {
    pub fn tcp(port: u16) -> Self {
        Self {
            protocol: Protocol::Tcp,
            port,
        }
    }

    pub fn udp(port: u16) -> Self {
        Self {
            protocol: Protocol::Udp,
            port,
        }
    }

    /// IP protocol 50.
    pub fn esp() -> Self {
        Self {
            protocol: Protocol::Esp,
            port: 0,
        }
    }
}

impl fmt::Display for Flow {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.port, self.protocol)
    }
}

impl fmt::Display for Subject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Cluster => f.write_str("the swarm"),
            Self::Node(name) => write!(f, "{name}"),
            Self::Link { from, to } => write!(f, "{from} -> {to}"),
            Self::Service(name) => write!(f, "service {name}"),
            Self::Network(name) => write!(f, "network {name}"),
        }
    }
}
