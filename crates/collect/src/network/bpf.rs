//! Packet sockets, and the instructions of classic BPF that filter them.

use socket2::{Domain, Protocol, SockFilter, Socket, Type};
use std::io;

/// Opens a socket that captures the packets which `program` accepts, in both directions, in this thread's network namespace.
/// With `Type::DGRAM` a packet begins at its IP header, and with `Type::RAW` at its Ethernet header.
pub(crate) fn open_packet_socket(kind: Type, program: &[SockFilter]) -> io::Result<Socket> {
    // Only a socket for all protocols sees outgoing packets.
    let all_protocols = Protocol::from(i32::from((libc::ETH_P_ALL as u16).to_be()));
    let socket = Socket::new(Domain::PACKET, kind, Some(all_protocols))?;
    socket.attach_filter(program)?;
    Ok(socket)
}

const fn statement(code: u32, value: u32) -> SockFilter {
    SockFilter::new(code as u16, 0, 0, value)
}

/// Loads the kind of packet, such as `PACKET_OUTGOING`.
pub(crate) const fn load_packet_type() -> SockFilter {
    load_u32((libc::SKF_AD_OFF + libc::SKF_AD_PKTTYPE).cast_unsigned())
}

/// Loads one byte.
pub(crate) const fn load_u8(offset: u32) -> SockFilter {
    statement(libc::BPF_LD | libc::BPF_B | libc::BPF_ABS, offset)
}

/// Loads two bytes.
pub(crate) const fn load_u16(offset: u32) -> SockFilter {
    statement(libc::BPF_LD | libc::BPF_H | libc::BPF_ABS, offset)
}

/// Loads four bytes.
pub(crate) const fn load_u32(offset: u32) -> SockFilter {
    statement(libc::BPF_LD | libc::BPF_W | libc::BPF_ABS, offset)
}

/// Loads one byte after the IPv4 header, whose length is in X.
pub(crate) const fn load_payload_u8(offset: u32) -> SockFilter {
    statement(libc::BPF_LD | libc::BPF_B | libc::BPF_IND, offset)
}

/// Loads two bytes after the IPv4 header.
pub(crate) const fn load_payload_u16(offset: u32) -> SockFilter {
    statement(libc::BPF_LD | libc::BPF_H | libc::BPF_IND, offset)
}

/// Loads the length of the IPv4 header into X.
pub(crate) const fn load_header_length() -> SockFilter {
    statement(libc::BPF_LDX | libc::BPF_B | libc::BPF_MSH, 0)
}

/// Masks all but the IP version.
pub(crate) const fn keep_ip_version() -> SockFilter {
    statement(libc::BPF_ALU | libc::BPF_AND | libc::BPF_K, 0xf0)
}

/// Jumps to `if_true` if the loaded value equals `value`. `index` is the position of this instruction in the program.
pub(crate) const fn jump_if_equal(index: u8, value: u32, if_true: u8, if_false: u8) -> SockFilter {
    jump(libc::BPF_JEQ, index, value, if_true, if_false)
}

/// Jumps to `if_true` if the loaded value has any of `bits` set.
pub(crate) const fn jump_if_any_bit(index: u8, bits: u32, if_true: u8, if_false: u8) -> SockFilter {
    jump(libc::BPF_JSET, index, bits, if_true, if_false)
}

/// BPF jumps are relative, so this turns positions into numbers of instructions to skip.
const fn jump(kind: u32, index: u8, value: u32, if_true: u8, if_false: u8) -> SockFilter {
    SockFilter::new(
        (libc::BPF_JMP | kind | libc::BPF_K) as u16,
        if_true - index - 1,
        if_false - index - 1,
        value,
    )
}

/// Accepts this many bytes of the packet; 0 drops it.
pub(crate) const fn keep_bytes(bytes: u16) -> SockFilter {
    statement(libc::BPF_RET | libc::BPF_K, bytes as u32)
}
