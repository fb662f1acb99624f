//! A packet socket that captures one probe, also inside VXLAN. It recognises the probe by its source port.

use super::is_balancer;
use crate::kernel::netlink;
use crate::network::bpf;
use crate::network::ip::{self, u16_at};
use nix::sys::socket::{ControlMessageOwned, LinkAddr, MsgFlags, recvmsg, setsockopt, sockopt};
use nix::sys::time::TimeSpec;
use socket2::{Socket, Type};
use std::collections::BTreeMap;
use std::io::{self, IoSliceMut};
use std::os::fd::AsRawFd;
use swarm_facts::loss::{Namespace, Sighting};

const TCP: u8 = 6;
const UDP: u8 = 17;
/// The headers of UDP, VXLAN and Ethernet before the inner packet.
const TUNNEL_HEADERS: usize = 30;
/// How many bytes of each packet are captured.
const CAPTURED_BYTES: u16 = 128;
const MAX_PACKETS: usize = 64;

pub(super) struct Tap {
    socket: Socket,
    namespace: Namespace,
    interfaces: BTreeMap<u32, String>,
    port: u16,
}

impl Tap {
    /// Opens a tap in this thread's namespace.
    pub(super) fn open(namespace: Namespace, port: u16) -> io::Result<Self> {
        const IP_HEADER_BYTES: u32 = 20;
        const INNER_PORTS: u32 = TUNNEL_HEADERS as u32 + IP_HEADER_BYTES;
        // The positions of the last two instructions. A jump names its own position, a value, and the positions at which
        // the filter continues if the value is equal and if it is not.
        const DROP: u8 = 11;
        const ACCEPT: u8 = 12;

        let socket = bpf::open_packet_socket(
            Type::DGRAM,
            &[
                bpf::load_header_length(),
                bpf::load_u8(9), // The protocol in the IP header.
                bpf::jump_if_equal(2, TCP.into(), 3, 7),
                // 3: the source and destination ports of plain TCP.
                bpf::load_payload_u16(0),
                bpf::jump_if_equal(4, port.into(), ACCEPT, 5),
                bpf::load_payload_u16(2),
                bpf::jump_if_equal(6, port.into(), ACCEPT, DROP),
                // 7: the same ports inside VXLAN.
                bpf::load_payload_u16(INNER_PORTS),
                bpf::jump_if_equal(8, port.into(), ACCEPT, 9),
                bpf::load_payload_u16(INNER_PORTS + 2),
                bpf::jump_if_equal(10, port.into(), ACCEPT, DROP),
                bpf::keep_bytes(0),
                bpf::keep_bytes(CAPTURED_BYTES),
            ],
        )?;

        setsockopt(&socket, sockopt::ReceiveTimestampns, &true)?;
        Ok(Self {
            socket,
            namespace,
            interfaces: netlink::link_names()?,
            port,
        })
    }

    /// Returns the captured packets, each with its time.
    pub(super) fn sightings(&self) -> Vec<(TimeSpec, Sighting)> {
        (0..MAX_PACKETS).filter_map(|_| self.receive()).collect()
    }

    fn receive(&self) -> Option<(TimeSpec, Sighting)> {
        let mut packet = [0; CAPTURED_BYTES as usize];
        let mut control = nix::cmsg_space!(TimeSpec);
        let mut buffers = [IoSliceMut::new(&mut packet)];
        let message = recvmsg::<LinkAddr>(
            self.socket.as_raw_fd(),
            &mut buffers,
            Some(&mut control),
            MsgFlags::MSG_DONTWAIT,
        )
        .ok()?;

        let ControlMessageOwned::ScmTimestampns(time) = message.cmsgs().ok()?.next()? else {
            return None;
        };
        let link = message.address?;
        Some((time, self.parse_sighting(&packet, link)?))
    }

    /// Returns `None` unless the packet is the probe's SYN or the SYN-ACK to it.
    fn parse_sighting(&self, packet: &[u8], link: LinkAddr) -> Option<Sighting> {
        const TCP_FLAGS_OFFSET: usize = 13;
        const SYN: u8 = 2;

        let mut packet = ip::parse(packet)?;
        let mut tunnel = None;
        if packet.protocol == UDP {
            tunnel = Some(packet.to);
            packet = ip::parse(packet.payload.get(TUNNEL_HEADERS..)?)?;
        }
        if packet.protocol != TCP {
            return None;
        }

        let segment = packet.payload;
        let source_port = u16_at(segment, 0)?;
        let destination_port = u16_at(segment, 2)?;
        let is_request = source_port == self.port;
        let is_reply = destination_port == self.port;
        let has_syn = segment.get(TCP_FLAGS_OFFSET)? & SYN != 0;
        let is_probe = has_syn && (is_request || is_reply);
        // A bridge floods a packet for an unknown address to namespaces that it is not meant for.
        let is_stray = link.pkttype() == libc::PACKET_OTHERHOST && is_balancer(&self.namespace);
        if !is_probe || is_stray {
            return None;
        }

        let interface = self
            .interfaces
            .get(&u32::try_from(link.ifindex()).ok()?)?
            .clone();
        let leaves = link.pkttype() == libc::PACKET_OUTGOING;
        Some(Sighting {
            namespace: self.namespace.clone(),
            interface,
            leaves,
            is_reply,
            from: packet.from,
            to: packet.to,
            tunnel,
        })
    }
}
