//! Gossip and ESP packets that were captured between this node and its peers.

use serde::{Deserialize, Serialize};
use std::net::IpAddr;

/// The datagrams that must go unanswered before a side counts as deaf. A single one may just have been lost.
const MIN_UNANSWERED: u32 = 2;

/// The result of capturing packets for a few seconds.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GossipCapture {
    /// Duration of the capture, in milliseconds.
    pub listened_ms: u64,
    /// Whether the capture was long enough for silence to be conclusive, or all peers were seen before.
    pub conclusive: bool,
    /// The captured packets per peer.
    pub peers: Vec<PeerCapture>,
}

/// The captured packets between this node and a peer.
///
/// Gossip is encrypted, but the size of a datagram shows its type: memberlist pings one peer after the other, about one per
/// second, and the ack is by far the smallest message. Incoming packets are captured before this node's firewall, outgoing
/// ones after it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PeerCapture {
    pub addr: IpAddr,
    /// Gossip datagrams received from the peer.
    pub received: u32,
    /// Gossip datagrams sent to the peer.
    pub sent: u32,
    /// Acks received from the peer.
    pub answers: u32,
    /// Acks sent to the peer.
    pub answered: u32,
    /// Sent datagrams that the peer did not answer within gossip's timeout.
    pub unanswered: u32,
    /// Received datagrams that this node did not answer within gossip's timeout.
    pub ignored: u32,
    /// Whether an ICMP error reported that nothing listens on the peer.
    pub refused: bool,
    /// Packets of encrypted overlays received from the peer.
    pub esp_received: u32,
    /// Packets of encrypted overlays sent to the peer.
    pub esp_sent: u32,
}

/// What a capture shows about UDP gossip with a peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Gossip {
    /// Datagrams reach the peer, and its acks come back.
    Proven,
    /// The peer or a router rejects the datagrams.
    Refused,
    /// This node pings the peer, and receives nothing from it.
    Mute,
    /// The peer's datagrams arrive, but the peer never answers ours.
    Deaf,
    /// The peer's datagrams arrive, but this node's engine never answers them.
    DeafHere,
    /// The capture is inconclusive.
    NoProof,
}

impl GossipCapture {
    /// The capture of the peer with this address.
    pub fn with(&self, addr: IpAddr) -> Option<&PeerCapture> {
        self.peers.iter().find(|peer| peer.addr == addr)
    }

    /// Interprets a peer's counters. Missing packets count only if the capture is conclusive.
    pub fn gossip(&self, peer: &PeerCapture) -> Gossip {
        // `answers` counts the peer's acks, and `answered` those of this node.
        let peer_has_acked = peer.answers > 0;
        let this_node_ignores_peer = peer.answered == 0 && peer.ignored >= MIN_UNANSWERED;
        let peer_is_silent = peer.received == 0 && peer.unanswered > 0;
        let peer_ignores_this_node = peer.unanswered >= MIN_UNANSWERED;

        if peer.refused && !peer_has_acked {
            Gossip::Refused
        } else if self.conclusive && this_node_ignores_peer {
            Gossip::DeafHere
        } else if peer_has_acked {
            Gossip::Proven
        } else if self.conclusive && peer_is_silent {
            Gossip::Mute
        } else if self.conclusive && peer_ignores_this_node {
            Gossip::Deaf
        } else {
            Gossip::NoProof
        }
    }
}

impl PeerCapture {
    /// A capture without any packets.
    pub fn nothing(addr: IpAddr) -> Self {
        Self {
            addr,
            received: 0,
            sent: 0,
            answers: 0,
            answered: 0,
            unanswered: 0,
            ignored: 0,
            refused: false,
            esp_received: 0,
            esp_sent: 0,
        }
    }
}
