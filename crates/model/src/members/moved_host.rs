//! A node that may no longer be at the address by which this host knows it.

use std::net::IpAddr;
use swarm_facts::NodeName;

/// Tells a fix where to look for the node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MovedHost {
    pub name: NodeName,
    pub old: IpAddr,
    /// Its present address, if anything suggests one.
    pub new: Option<IpAddr>,
}

impl MovedHost {
    pub fn new(name: &NodeName, old: IpAddr, new: Option<IpAddr>) -> Self {
        let name = name.clone();
        Self { name, old, new }
    }
}
