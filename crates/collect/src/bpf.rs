//! Packet sockets, and the instructions of classic BPF that filter them.

use socket2::{Domain, Protocol, SockFilter, Socket, Type};
use std::io;

/// A socket that sees what the program accepts, in both directions, in the network namespace of this thread.
/// With `Type::DGRAM` a packet begins at its IP header, and with `Type::RAW` at that of Ethernet.
pub(super) fn watch(kind: Type, program: &[SockFilter]) -> io::Result<Socket> {
    // Only a socket for all protocols sees outgoing packets.
    let all = Protocol::from(i32::from((libc::ETH_P_ALL as u16).to_be()));
    let socket = Socket::new(Domain::PACKET, kind, Some(all))?;
    socket.attach_filter(program)?;
    Ok(socket)
}

const fn step(code: u32, value: u32) -> SockFilter {
    SockFilter::new(code as u16, 0, 0, value)
}

/// Loads one byte.
pub(super) const fn byte(at: u32) -> SockFilter {
    step(libc::BPF_LD | libc::BPF_B | libc::BPF_ABS, at)
}

/// Loads two bytes.
pub(super) const fn word(at: u32) -> SockFilter {
    step(libc::BPF_LD | libc::BPF_H | libc::BPF_ABS, at)
}

/// Loads four bytes.
pub(super) const fn address(at: u32) -> SockFilter {
    step(libc::BPF_LD | libc::BPF_W | libc::BPF_ABS, at)
}

/// Loads one byte after the IPv4 header, whose length is in X.
pub(super) const fn byte_behind(at: u32) -> SockFilter {
    step(libc::BPF_LD | libc::BPF_B | libc::BPF_IND, at)
}

/// Loads two bytes after the IPv4 header.
pub(super) const fn word_behind(at: u32) -> SockFilter {
    step(libc::BPF_LD | libc::BPF_H | libc::BPF_IND, at)
}

/// Loads the length of the IPv4 header into X.
pub(super) const fn header() -> SockFilter {
    step(libc::BPF_LDX | libc::BPF_B | libc::BPF_MSH, 0)
}

/// Masks all but the IP version.
pub(super) const fn high_nibble() -> SockFilter {
    step(libc::BPF_ALU | libc::BPF_AND | libc::BPF_K, 0xf0)
}

/// Jumps to one instruction if the value equals the loaded one, and to another if not.
pub(super) const fn when(here: u8, value: u32, is: u8, is_not: u8) -> SockFilter {
    jump(libc::BPF_JEQ, here, value, is, is_not)
}

/// Jumps to one instruction if any of these bits is set, and to another if not.
pub(super) const fn when_any(here: u8, bits: u32, is: u8, is_not: u8) -> SockFilter {
    jump(libc::BPF_JSET, here, bits, is, is_not)
}

/// A jump has the number of instructions to skip.
const fn jump(kind: u32, here: u8, value: u32, is: u8, is_not: u8) -> SockFilter {
    SockFilter::new(
        (libc::BPF_JMP | kind | libc::BPF_K) as u16,
        is - here - 1,
        is_not - here - 1,
        value,
    )
}

/// Accepts this many bytes of the packet; 0 drops it.
pub(super) const fn give(bytes: u16) -> SockFilter {
    step(libc::BPF_RET | libc::BPF_K, bytes as u32)
}
