//! Finds a task that does not answer ARP. Its clients then send no packet at all, so the fault would seem to be theirs.

use crate::kernel::{neighbour, netlink};
use crate::network::bpf;
use nix::ifaddrs::getifaddrs;
use nix::sys::socket::{LinkAddr, MsgFlags, recv, sendto};
use socket2::{Domain, Socket, Type};
use std::io;
use std::net::{IpAddr, Ipv4Addr};
use std::ops::Range;
use std::os::fd::AsRawFd;
use std::time::Duration;
use swarm_facts::host::Address;
use swarm_facts::loss::Namespace;

/// Both ends are on this node, where the kernel answers at once.
const ANSWER_TIMEOUT: Duration = Duration::from_millis(30);
const MAX_FRAMES: usize = 256;

/// The fixed part of an ARP frame for IPv4, from the EtherType to the high byte of the operation (RFC 826).
const ARP: [u8; 9] = [0x08, 0x06, 0, 1, 0x08, 0x00, 6, 4, 0];
const REQUEST: u8 = 1;
const REPLY: u8 = 2;

type Mac = [u8; 6];

/// If `origin` cannot resolve `target`, this returns the task with that address, provided that it receives a request and ignores it.
pub(super) fn find(
    origin: &Namespace,
    target: IpAddr,
    watched: &[Namespace],
    enter: &dyn Fn(&Namespace) -> io::Result<()>,
) -> io::Result<Option<Namespace>> {
    enter(origin)?;
    let is_unresolved = neighbour::neighbour(target)?.is_some_and(|entry| entry.failed);
    if !is_unresolved {
        return Ok(None);
    }
    let IpAddr::V4(wanted) = target else {
        return Ok(None);
    };
    let Some((link, origin_mac)) = find_interface(|address| address.covers(target)) else {
        return Ok(None);
    };

    // This socket stays in the origin's namespace when the thread enters that of a task.
    let sender = Socket::new(Domain::PACKET, Type::RAW, None)?;
    for task in watched
        .iter()
        .filter(|namespace| matches!(namespace, Namespace::Task { .. }))
    {
        enter(task)?;
        if let Some((_, owner_mac)) = find_interface(|address| address.addr == target) {
            let tap = open_arp_tap()?;
            let request = build_arp_request(origin_mac, wanted, owner_mac);
            // The kernel repeats its own request only once a second, so send one now.
            sendto(sender.as_raw_fd(), &request, &link, MsgFlags::MSG_DONTWAIT)?;
            std::thread::sleep(ANSWER_TIMEOUT);
            return Ok(is_ignored(&request, wanted, &tap).then(|| task.clone()));
        }
    }
    Ok(None)
}

/// Finds the interface in this thread's namespace that has a matching address.
fn find_interface(fits: impl Fn(&Address) -> bool) -> Option<(LinkAddr, Mac)> {
    let name = netlink::list_interfaces()
        .ok()?
        .into_iter()
        .find(|link| link.addresses.iter().any(&fits))?
        .name;
    let mut addresses = getifaddrs()
        .ok()?
        .filter(|entry| entry.interface_name == name);
    let link = addresses.find_map(|entry| entry.address?.as_link_addr().copied())?;
    Some((link, link.addr()?))
}

/// The request must not change any ARP cache, because that could hide a fault of the client. So it has no sender IP (RFC 5227),
/// and its sender MAC is that of the task that owns the address, which makes the bridge drop the reply.
fn build_arp_request(from: Mac, wanted: Ipv4Addr, owner: Mac) -> Vec<u8> {
    let broadcast = [0xff; 6];
    let no_address = [0; 4];
    let unknown = [0; 6];
    let parts: [&[u8]; 8] = [
        &broadcast,
        &from,
        &ARP,
        &[REQUEST],
        &owner,
        &no_address,
        &unknown,
        &wanted.octets(),
    ];
    parts.concat()
}

/// Captures ARP in both directions, in this thread's namespace.
fn open_arp_tap() -> io::Result<Socket> {
    const ETHER_TYPE_OFFSET: u32 = 12;
    // Instruction 1 jumps to 2, which keeps the frame, or to 3, which drops it.
    let is_arp = bpf::jump_if_equal(1, libc::ETH_P_ARP as u32, 2, 3);
    bpf::open_packet_socket(
        Type::RAW,
        &[
            bpf::load_u16(ETHER_TYPE_OFFSET),
            is_arp,
            bpf::keep_bytes(u16::MAX),
            bpf::keep_bytes(0),
        ],
    )
}

/// Whether the tap has captured the request, and no reply from `wanted`.
fn is_ignored(request: &[u8], wanted: Ipv4Addr, tap: &Socket) -> bool {
    // The positions in an Ethernet frame with ARP for IPv4.
    const OPERATION_LOW_BYTE: usize = 21;
    const SENDER_IP: Range<usize> = 28..32;

    let mut has_arrived = false;
    for _ in 0..MAX_FRAMES {
        let mut frame = [0; 64];
        let is_drained = recv(tap.as_raw_fd(), &mut frame, MsgFlags::MSG_DONTWAIT).is_err();
        if is_drained {
            return has_arrived;
        }
        let operation = frame[OPERATION_LOW_BYTE];
        let sender = &frame[SENDER_IP];
        if operation == REPLY && sender == wanted.octets() {
            return false;
        }
        has_arrived |= frame.starts_with(request);
    }
    // The reply may be among the frames that were not read.
    false
}
