//! A packet socket that sees the headers of one probe, by its source port, also inside VXLAN.

use crate::ip::{self, word};
use crate::{bpf, netlink};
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
const TUNNEL: usize = 30;
const SNAP: u16 = 128;
const MAX_PACKETS: usize = 64;

pub(super) struct Tap {
    socket: Socket,
    namespace: Namespace,
    interfaces: BTreeMap<u32, String>,
    port: u16,
}

impl Tap {
    /// Opens it in the namespace of this thread.
    pub(super) fn open(namespace: Namespace, port: u16) -> io::Result<Self> {
        const INNER_PORTS: u32 = TUNNEL as u32 + 20;
        const NO: u8 = 11;
        const YES: u8 = 12;
        let socket = bpf::watch(
            Type::DGRAM,
            &[
                bpf::header(),
                bpf::byte(9),
                bpf::when(2, TCP.into(), 3, 7),
                bpf::word_behind(0),
                bpf::when(4, port.into(), YES, 5),
                bpf::word_behind(2),
                bpf::when(6, port.into(), YES, NO),
                bpf::word_behind(INNER_PORTS),
                bpf::when(8, port.into(), YES, 9),
                bpf::word_behind(INNER_PORTS + 2),
                bpf::when(10, port.into(), YES, NO),
                bpf::give(0),
                bpf::give(SNAP),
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

    /// What it has seen, each with its time.
    pub(super) fn sightings(&self) -> Vec<(TimeSpec, Sighting)> {
        (0..MAX_PACKETS).filter_map(|_| self.next()).collect()
    }

    fn next(&self) -> Option<(TimeSpec, Sighting)> {
        const SYN: u8 = 2;
        let (mut packet, mut control) = ([0; SNAP as usize], nix::cmsg_space!(TimeSpec));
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
        let (tunnel, inner) = match ip::read(&packet)? {
            (_, node, UDP, content) => (Some(node), ip::read(content.get(TUNNEL..)?)?),
            plain => (None, plain),
        };
        let (from, to, TCP, segment) = inner else {
            return None;
        };
        let is_reply = word(segment, 2)? == self.port;
        // A bridge floods a packet for an unknown address to namespaces that it is not meant for.
        let is_stray = link.pkttype() == libc::PACKET_OTHERHOST
            && matches!(
                self.namespace,
                Namespace::Network {
                    is_balancer: true,
                    ..
                }
            );
        if is_stray || segment.get(13)? & SYN == 0 || !is_reply && word(segment, 0)? != self.port {
            return None;
        }
        let interface = self
            .interfaces
            .get(&u32::try_from(link.ifindex()).ok()?)?
            .clone();
        let leaves = link.pkttype() == libc::PACKET_OUTGOING;
        Some((
            time,
            Sighting {
                namespace: self.namespace.clone(),
                interface,
                leaves,
                is_reply,
                from,
                to,
                tunnel,
            },
        ))
    }
}
