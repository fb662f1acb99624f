//! Finds a task that does not answer ARP. No packet leaves its clients, so they look like the place of the fault.

use crate::{bpf, neighbour, netlink};
use nix::ifaddrs::getifaddrs;
use nix::sys::socket::{LinkAddr, MsgFlags, recv, sendto};
use socket2::{Domain, Socket, Type};
use std::io;
use std::net::{IpAddr, Ipv4Addr};
use std::os::fd::AsRawFd;
use std::time::Duration;
use swarm_facts::host::Address;
use swarm_facts::loss::Namespace;

/// Both ends are on this node, where the kernel answers at once.
const ANSWERED_WITHIN: Duration = Duration::from_millis(30);
const MAX_FRAMES: usize = 256;

/// What follows the two MAC addresses of a frame with ARP for IPv4, up to the last byte of the operation (RFC 826).
const ARP: [u8; 9] = [0x08, 0x06, 0, 1, 0x08, 0x00, 6, 4, 0];
const REQUEST: u8 = 1;
const REPLY: u8 = 2;

type Mac = [u8; 6];

/// The task with the address that `origin` fails to resolve, if a request is seen to arrive there and no reply to leave.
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
    let Some((link, from)) = interface(|own| own.covers(target)) else {
        return Ok(None);
    };
    let sender = Socket::new(Domain::PACKET, Type::RAW, None)?;
    for task in watched
        .iter()
        .filter(|namespace| matches!(namespace, Namespace::Task { .. }))
    {
        enter(task)?;
        if let Some((_, owner)) = interface(|own| own.addr == target) {
            let (tap, request) = (tap()?, request(from, wanted, owner));
            // The kernel repeats its own request only once a second.
            sendto(sender.as_raw_fd(), &request, &link, MsgFlags::MSG_DONTWAIT)?;
            std::thread::sleep(ANSWERED_WITHIN);
            return Ok(is_ignored(&request, wanted, &tap).then(|| task.clone()));
        }
    }
    Ok(None)
}

/// The interface with such an address in the namespace of this thread.
fn interface(fits: impl Fn(&Address) -> bool) -> Option<(LinkAddr, Mac)> {
    let name = netlink::links()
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

/// A request that changes no ARP cache, which would hide a fault of the client. It has no sender address (RFC 5227), and the
/// reply goes to the owner of the wanted address, so the bridge drops it.
fn request(from: Mac, wanted: Ipv4Addr, owner: Mac) -> Vec<u8> {
    let (everyone, no_address, unknown) = ([0xff; 6], [0; 4], [0; 6]);
    let parts: [&[u8]; 8] = [
        &everyone,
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

/// Sees ARP in both directions, in the namespace of this thread.
fn tap() -> io::Result<Socket> {
    const ETHER_TYPE: u32 = 12;
    let is_arp = bpf::when(1, libc::ETH_P_ARP as u32, 2, 3);
    bpf::watch(
        Type::RAW,
        &[
            bpf::word(ETHER_TYPE),
            is_arp,
            bpf::give(u16::MAX),
            bpf::give(0),
        ],
    )
}

fn is_ignored(request: &[u8], wanted: Ipv4Addr, tap: &Socket) -> bool {
    let mut has_arrived = false;
    for _ in 0..MAX_FRAMES {
        let mut frame = [0; 64];
        if recv(tap.as_raw_fd(), &mut frame, MsgFlags::MSG_DONTWAIT).is_err() {
            return has_arrived;
        }
        let (operation, sender) = (frame[21], &frame[28..32]);
        if operation == REPLY && sender == wanted.octets() {
            return false;
        }
        has_arrived |= frame.starts_with(request);
    }
    // The reply may be among the frames that were not read.
    false
}
