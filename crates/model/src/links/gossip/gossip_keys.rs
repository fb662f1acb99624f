//! Gossip that this node cannot decrypt: its sender has other keys.

use std::net::{IpAddr, SocketAddr};
use swarm_facts::log::split_at_part;

/// The sender of a message that no key decrypts: `memberlist: failed to receive: No installed keys could decrypt the message
/// from=192.0.2.2:36656`. From engine 29.5 the error begins in lower case.
pub fn undecryptable_sender(message: &str) -> Option<IpAddr> {
    let (_, from) = split_at_part(message, "installed keys could decrypt the message from=")?;
    Some(from.trim().parse::<SocketAddr>().ok()?.ip())
}
