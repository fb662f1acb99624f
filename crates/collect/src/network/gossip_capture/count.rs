//! Counts the pings and answers between this node and a peer. Gossip is encrypted, so only sizes and timing distinguish them.

use super::packet::Content;
use std::net::IpAddr;
use std::time::Duration;
use swarm_facts::gossip_capture::PeerCapture;

/// An encrypted ack has 47 to 52 bytes, and a nack about a third node has 38 to 43. A ping also contains the node's name, so it
/// has at least 56.
const MAX_ANSWER_BYTES: u16 = 55;
/// How long gossip waits for an answer (memberlist's `ProbeTimeout`).
const PROBE_TIMEOUT: Duration = Duration::from_millis(500);
/// A healthy engine answers well within this time.
const PROMPT_ANSWER: Duration = Duration::from_millis(100);
/// If one interface is part of another, the same datagram is captured twice.
const DUPLICATE_WINDOW: Duration = Duration::from_millis(2);

/// The captured traffic between this node and one peer.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct PeerTraffic {
    received: Vec<Datagram>,
    sent: Vec<Datagram>,
    refused: bool,
    esp_received: u32,
    esp_sent: u32,
}

/// A datagram of gossip.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Datagram {
    at: Duration,
    bytes: u16,
}

impl Datagram {
    fn is_answer(&self) -> bool {
        self.bytes <= MAX_ANSWER_BYTES
    }

    fn follows(&self, earlier: &Self, within: Duration) -> bool {
        self.at > earlier.at && self.at <= earlier.at + within
    }
}

impl PeerTraffic {
    pub(super) fn note_received(&mut self, content: Content, at: Duration) {
        match content {
            Content::Gossip(bytes) => {
                push_unless_duplicate(&mut self.received, Datagram { at, bytes })
            }
            Content::Esp => self.esp_received += 1,
            Content::Refused => self.refused = true,
        }
    }

    pub(super) fn note_sent(&mut self, content: Content, at: Duration) {
        match content {
            Content::Gossip(bytes) => push_unless_duplicate(&mut self.sent, Datagram { at, bytes }),
            Content::Esp => self.esp_sent += 1,
            // A refusal by this node says nothing about the peer.
            Content::Refused => {}
        }
    }

    /// Whether the peer has refused gossip, or answers were seen in both directions.
    pub(super) fn is_conclusive(&self) -> bool {
        let has_answer = |datagrams: &[Datagram]| datagrams.iter().any(Datagram::is_answer);
        self.refused || (has_answer(&self.received) && has_answer(&self.sent))
    }
}

fn push_unless_duplicate(datagrams: &mut Vec<Datagram>, datagram: Datagram) {
    let is_duplicate =
        |last: &Datagram| last.bytes == datagram.bytes && datagram.at - last.at < DUPLICATE_WINDOW;
    if !datagrams.last().is_some_and(is_duplicate) {
        datagrams.push(datagram);
    }
}

pub(super) fn summarize(addr: IpAddr, traffic: &PeerTraffic, capture_end: Duration) -> PeerCapture {
    let to_u32 = |count: usize| u32::try_from(count).unwrap_or(u32::MAX);
    let received = &traffic.received;
    let sent = &traffic.sent;
    let answers_from_peer = count_answers(received);
    let answers_to_peer = count_answers(sent);
    let unanswered_by_peer = count_unanswered(sent, received, capture_end);
    let unanswered_by_this_node = count_unanswered(received, sent, capture_end);

    PeerCapture {
        received: to_u32(received.len()),
        sent: to_u32(sent.len()),
        answers: to_u32(answers_from_peer),
        answered: to_u32(answers_to_peer),
        unanswered: to_u32(unanswered_by_peer),
        ignored: to_u32(unanswered_by_this_node),
        refused: traffic.refused,
        esp_received: traffic.esp_received,
        esp_sent: traffic.esp_sent,
        ..PeerCapture::nothing(addr)
    }
}

fn count_answers(datagrams: &[Datagram]) -> usize {
    datagrams
        .iter()
        .filter(|datagram| datagram.is_answer())
        .count()
}

/// Counts the pings in `forward` after which nothing in `backward` could be the answer.
fn count_unanswered(forward: &[Datagram], backward: &[Datagram], capture_end: Duration) -> usize {
    let mut unanswered = 0;
    for ping in forward.iter().filter(|datagram| !datagram.is_answer()) {
        let has_timed_out = ping.at + PROBE_TIMEOUT <= capture_end;
        // A large datagram may be an ack with news attached, so it is ruled out only if it is certainly the other side's ping.
        let has_possible_answer = backward
            .iter()
            .filter(|datagram| datagram.follows(ping, PROBE_TIMEOUT))
            .any(|datagram| !is_ping(datagram, forward));
        if has_timed_out && !has_possible_answer {
            unanswered += 1;
        }
    }
    unanswered
}

/// A large datagram is certainly a ping if it is promptly answered.
fn is_ping(datagram: &Datagram, opposite: &[Datagram]) -> bool {
    !datagram.is_answer()
        && opposite
            .iter()
            .any(|reply| reply.is_answer() && reply.follows(datagram, PROMPT_ANSWER))
}
