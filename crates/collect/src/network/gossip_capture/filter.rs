//! The classic BPF filter of the packet socket. Offsets count from the IP header.
//!
//! The arguments of a jump are its own index, the value to compare, and the indexes to continue at if it matches and if not.

use super::packet::{ESP, ICMP, ICMP_V6, UDP, UNREACHABLE, UNREACHABLE_V6};
use crate::network::bpf::{
    jump_if_any_bit, jump_if_equal, keep_bytes, keep_ip_version, load_header_length,
    load_payload_u8, load_payload_u16, load_u8, load_u16,
};
use socket2::SockFilter;
use swarm_facts::swarm::GOSSIP_PORT;

/// The captured length: an IP header, an ICMP header, and the quoted headers.
pub(super) const SNAP: u16 = 160;

/// The instruction that accepts a packet.
const ACCEPT: u8 = 28;
/// The instruction that drops a packet.
const DROP: u8 = 29;

/// Accepts gossip over UDP, ESP, and ICMP errors about either.
pub(super) const PROGRAM: [SockFilter; 30] = [
    // The upper half of the first byte is the IP version, so 0x40 is IPv4 and 0x60 is IPv6.
    load_u8(0),
    keep_ip_version(),
    jump_if_equal(2, 0x40, 3, 17),
    // 3: In IPv4, the protocol is the byte at 9.
    load_u8(9),
    jump_if_equal(4, ESP as u32, ACCEPT, 5),
    jump_if_equal(5, ICMP as u32, 14, 6),
    jump_if_equal(6, UDP as u32, 7, DROP),
    // 7: Only the first fragment has ports, so a packet with a fragment offset (the 13 bits of 0x1fff) is dropped.
    load_u16(6),
    jump_if_any_bit(8, 0x1fff, DROP, 9),
    // 9: The source port, and then the destination port.
    load_header_length(),
    load_payload_u16(0),
    jump_if_equal(11, GOSSIP_PORT as u32, ACCEPT, 12),
    load_payload_u16(2),
    jump_if_equal(13, GOSSIP_PORT as u32, ACCEPT, DROP),
    // 14: ICMP over IPv4.
    load_header_length(),
    load_payload_u8(0),
    jump_if_equal(16, UNREACHABLE as u32, ACCEPT, DROP),
    // 17: In IPv6, the protocol is the byte at 6, and the content begins at 40.
    jump_if_equal(17, 0x60, 18, DROP),
    load_u8(6),
    jump_if_equal(19, ESP as u32, ACCEPT, 20),
    jump_if_equal(20, ICMP_V6 as u32, 26, 21),
    jump_if_equal(21, UDP as u32, 22, DROP),
    load_u16(40),
    jump_if_equal(23, GOSSIP_PORT as u32, ACCEPT, 24),
    load_u16(42),
    jump_if_equal(25, GOSSIP_PORT as u32, ACCEPT, DROP),
    // 26: ICMP over IPv6.
    load_u8(40),
    jump_if_equal(27, UNREACHABLE_V6 as u32, ACCEPT, DROP),
    keep_bytes(SNAP),
    keep_bytes(0),
];
