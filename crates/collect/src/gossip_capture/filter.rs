//! The classic BPF filter of the packet socket. It sees a packet from its IP
//! header.

use super::packet::{ESP, ICMP, ICMP_V6, UDP, UNREACHABLE, UNREACHABLE_V6};
use crate::bpf::{byte, byte_behind, give, header, high_nibble, when, when_any, word, word_behind};
use socket2::SockFilter;
use swarm_facts::swarm::GOSSIP_PORT;

/// The captured length: an IP header, an ICMP header, and the quoted headers.
pub(super) const SNAP: u16 = 160;

/// The instruction that accepts a packet.
const YES: u8 = 28;
/// The instruction that drops a packet.
const NO: u8 = 29;

/// Accepts gossip over UDP, ESP, and ICMP errors about either.
pub(super) const PROGRAM: [SockFilter; 30] = [
    byte(0),
    high_nibble(),
    when(2, 0x40, 3, 17),
    // IPv4: the protocol is the byte at 9.
    byte(9),
    when(4, ESP as u32, YES, 5),
    when(5, ICMP as u32, 14, 6),
    when(6, UDP as u32, 7, NO),
    // Only the first fragment has ports.
    word(6),
    when_any(8, 0x1fff, NO, 9),
    header(),
    word_behind(0),
    when(11, GOSSIP_PORT as u32, YES, 12),
    word_behind(2),
    when(13, GOSSIP_PORT as u32, YES, NO),
    header(),
    byte_behind(0),
    when(16, UNREACHABLE as u32, YES, NO),
    // IPv6: the protocol is the byte at 6, and the content begins at 40.
    when(17, 0x60, 18, NO),
    byte(6),
    when(19, ESP as u32, YES, 20),
    when(20, ICMP_V6 as u32, 26, 21),
    when(21, UDP as u32, 22, NO),
    word(40),
    when(23, GOSSIP_PORT as u32, YES, 24),
    word(42),
    when(25, GOSSIP_PORT as u32, YES, NO),
    byte(40),
    when(27, UNREACHABLE_V6 as u32, YES, NO),
    give(SNAP),
    give(0),
];
