//! Captures the traffic between this node and the others: gossip datagrams, and ESP packets of encrypted overlays.
//!
//! Nothing is sent: an engine does not answer an unencrypted datagram to 7946/udp and logs an error. A packet socket receives
//! the packets, with a BPF filter for only these; no interface is put into promiscuous mode.

mod count;
mod filter;
mod packet;

use crate::network::bpf;
use crate::{Artifact, Session, io_gap, millis};
use count::{PeerTraffic, summarize};
use socket2::Type;
use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, UdpSocket};
use std::time::{Duration, Instant};
use swarm_facts::gossip_capture::{GossipCapture, PeerCapture};
use swarm_facts::{GapReason, artifact};

/// A member pings one peer a second, in an order that is shuffled every round. So each of N peers is heard within 2N seconds.
const PER_PEER: Duration = Duration::from_secs(2);
/// Leaves time for the answer to the last ping.
const CAPTURE_MARGIN: Duration = Duration::from_secs(1);

pub(crate) async fn collect_gossip_capture(session: &Session) -> Vec<Artifact> {
    let peers = session.peer_addresses().await;
    let max_time = session.options.listen;
    let origin = "a packet socket for 7946/udp and ESP";
    session
        .collect_from_network::<artifact::GossipCapture>(origin, move || listen(&peers, max_time))
        .await
}

/// Captures until each peer has sent and received an ack, until silence is conclusive, or until `max_time` is over.
fn listen(peers: &[IpAddr], max_time: Duration) -> Result<GossipCapture, GapReason> {
    let conclusive_time =
        PER_PEER * u32::try_from(peers.len()).unwrap_or(u32::MAX) + CAPTURE_MARGIN;
    let heard = capture(peers, conclusive_time.min(max_time))
        .map_err(|error| io_gap(&error, "open a packet socket"))?;

    // Each peer has either refused gossip, or exchanged acks with this node in both directions.
    let has_all_results = heard
        .peers
        .iter()
        .all(|peer| peer.refused || (peer.answers > 0 && peer.answered > 0));
    let had_time_for_every_peer = conclusive_time <= max_time;
    Ok(GossipCapture {
        conclusive: has_all_results || had_time_for_every_peer,
        ..heard
    })
}

fn capture(peers: &[IpAddr], window: Duration) -> io::Result<GossipCapture> {
    let socket = bpf::open_packet_socket(Type::DGRAM, &filter::PROGRAM)?;
    // `UdpSocket` can receive from any datagram socket.
    let socket = UdpSocket::from(socket);
    let began = Instant::now();
    let mut heard: BTreeMap<IpAddr, PeerTraffic> = peers
        .iter()
        .map(|addr| (*addr, PeerTraffic::default()))
        .collect();

    let mut packet = vec![0; usize::from(filter::SNAP)];
    while heard.values().any(|peer| !peer.is_conclusive()) {
        let left = window.saturating_sub(began.elapsed());
        if left.is_zero() {
            break;
        }
        socket.set_read_timeout(Some(left))?;
        let size = match socket.recv(&mut packet) {
            Ok(size) => size,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
            // The read timeout has expired.
            Err(error) if matches!(error.raw_os_error(), Some(libc::EAGAIN)) => break,
            Err(error) => return Err(error),
        };

        // Unrelated packets may have arrived before the filter was attached.
        let Some(packet) = packet.get(..size).and_then(packet::classify) else {
            continue;
        };
        let is_from_peer = heard.contains_key(&packet.from);
        let is_to_peer = heard.contains_key(&packet.to);
        match (is_from_peer, is_to_peer) {
            (true, false) => heard
                .entry(packet.from)
                .or_default()
                .note_received(packet.content, began.elapsed()),
            (false, true) => heard
                .entry(packet.to)
                .or_default()
                .note_sent(packet.content, began.elapsed()),
            // The packet is forwarded between two peers, or involves no peer.
            _ => {}
        }
    }

    let listened = began.elapsed();
    let peers: Vec<PeerCapture> = heard
        .iter()
        .map(|(addr, peer)| summarize(*addr, peer, listened))
        .collect();
    Ok(GossipCapture {
        listened_ms: millis(listened),
        conclusive: false,
        peers,
    })
}

#[cfg(test)]
mod tests;
