//! Connections to published ports.

use crate::NodeName;
use crate::net::link::Outcome;
use serde::{Deserialize, Serialize};
use std::net::SocketAddr;

/// A half-open connection from a manager to a port that a service publishes on a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PortProbe {
    pub service: String,
    pub node: NodeName,
    /// The node's address, with the published port.
    pub addr: SocketAddr,
    pub outcome: Outcome,
}
