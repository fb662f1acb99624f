//! A packet as a firewall sees it.

use super::bits::Bits;
use super::expr::{Fib, Load};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::net::IpAddr;

/// The transport protocol of a port.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "lowercase")]
pub enum Protocol {
    /// TCP.
    Tcp,
    /// UDP.
    Udp,
    /// ESP, the protocol of encrypted overlays; it has no ports.
    Esp,
}

impl std::fmt::Display for Protocol {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::Tcp => "tcp",
            Self::Udp => "udp",
            Self::Esp => "esp",
        })
    }
}

/// A packet of a flow.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Packet {
    /// The direction.
    pub direction: Direction,
    /// The position of the packet in its connection.
    pub flow: Flow,
    /// The protocol.
    pub protocol: Protocol,
    /// The source address.
    pub source: IpAddr,
    /// The destination address.
    pub destination: IpAddr,
    /// The source port; none for an ephemeral port, which is 32768 or above.
    pub source_port: Option<u16>,
    /// The destination port; none for an ephemeral port of the other end.
    pub destination_port: Option<u16>,
    /// The input or output interface, if it is known.
    pub link: Option<Link>,
    /// The output interface of a forwarded packet.
    pub onward: Option<Link>,
    /// The MAC address of the sender, if it arrives over Ethernet and the address is known.
    pub source_mac: Option<[u8; 6]>,
    /// The VNI, if it is a VXLAN packet.
    pub vni: Option<u32>,
    /// The user that owns the local socket, if it is known.
    pub owner: Option<u32>,
    /// Whether DNAT changed the destination, which was a local address before.
    pub redirected: bool,
}

/// The direction of a packet.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Direction {
    /// From another host to this one.
    In,
    /// From this host to another.
    Out,
    /// Forwarded between two other hosts, with the addresses it has inside the node.
    Forward,
}

/// The position of a packet in its connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Flow {
    /// The first packet.
    New,
    /// A reply.
    Answer,
    /// A later packet in the original direction, after a reply.
    Further,
}

/// An interface.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Link {
    /// The name.
    pub name: String,
    /// The index.
    pub index: u32,
}

/// `ct state` bits of nftables.
pub(super) const INVALID: u32 = 1;
const ESTABLISHED: u32 = 2;
const NEW: u32 = 8;
pub(super) const UNTRACKED: u32 = 64;
// `ct status` bits.
const EXPECTED: u32 = 0x01;
const SEEN_REPLY: u32 = 0x02;
const ASSURED: u32 = 0x04;
pub(super) const SOURCE_NAT: u32 = 0x10;
pub(super) const DESTINATION_NAT: u32 = 0x20;
/// Route type numbers.
const UNICAST: u32 = 1;
const LOCAL: u32 = 2;

// The offsets of header fields, in bytes.
const IPV4_FRAGMENT: usize = 6;
const IPV4_PROTOCOL: usize = 9;
const IPV4_SOURCE: usize = 12;
const IPV4_DESTINATION: usize = 16;
const IPV6_NEXT_HEADER: usize = 6;
const IPV6_SOURCE: usize = 8;
const IPV6_DESTINATION: usize = 24;
const TCP_FLAGS: usize = 13;
const SOURCE_PORT: usize = 0;
const DESTINATION_PORT: usize = 2;
/// Counted from the start of the UDP header.
const VXLAN_VNI: usize = 12;

// The lengths of headers without options, in bytes.
const IPV4_LENGTH: usize = 20;
const IPV6_LENGTH: usize = 40;
const TCP_LENGTH: usize = 20;
const UDP_LENGTH: usize = 8;
const ESP_LENGTH: usize = 8;
const VXLAN_LENGTH: usize = 8;

/// The size of an interface's name in the kernel.
const IFNAMSIZ: usize = 16;

// Values that the kernel loads for `meta` expressions.
const ARPHRD_ETHER: [u8; 2] = [1, 0];
const ETH_P_IP: [u8; 2] = [0x08, 0x00];
const ETH_P_IPV6: [u8; 2] = [0x86, 0xdd];
const NFPROTO_IPV4: u8 = 2;
const NFPROTO_IPV6: u8 = 10;
const PACKET_HOST: u8 = 0;

impl Packet {
    /// The first packet of a connection from an ephemeral port, on an unknown interface.
    pub fn first(
        direction: Direction,
        protocol: Protocol,
        source: IpAddr,
        destination: IpAddr,
        port: Option<u16>,
    ) -> Self {
        Self {
            direction,
            flow: Flow::New,
            protocol,
            source,
            destination,
            source_port: None,
            destination_port: port,
            link: None,
            onward: None,
            source_mac: None,
            vni: None,
            owner: None,
            redirected: false,
        }
    }

    /// The number of its IP protocol.
    pub fn number(&self) -> u8 {
        match self.protocol {
            Protocol::Tcp => 6,
            Protocol::Udp => 17,
            Protocol::Esp => 50,
        }
    }

    /// The earlier packets of its connection.
    pub(super) fn earlier_packets(&self) -> Vec<Self> {
        match self.flow {
            Flow::New => Vec::new(),
            Flow::Answer => vec![self.reversed(Flow::New)],
            Flow::Further => {
                let first = Self {
                    flow: Flow::New,
                    ..self.clone()
                };
                vec![first, self.reversed(Flow::Answer)]
            }
        }
    }

    /// A packet of the same connection in the opposite direction.
    fn reversed(&self, flow: Flow) -> Self {
        Self {
            direction: match self.direction {
                Direction::In => Direction::Out,
                Direction::Out => Direction::In,
                Direction::Forward => Direction::Forward,
            },
            flow,
            protocol: self.protocol,
            source: self.destination,
            destination: self.source,
            source_port: self.destination_port,
            destination_port: self.source_port,
            link: if self.direction == Direction::Forward {
                self.onward.clone()
            } else {
                self.link.clone()
            },
            onward: if self.direction == Direction::Forward {
                self.link.clone()
            } else {
                None
            },
            source_mac: None,
            vni: self.vni,
            owner: self.owner,
            redirected: self.redirected,
        }
    }

    /// The IP header. Fields that vary between packets are unknown.
    pub(super) fn network_header(&self) -> Bits {
        match (self.source, self.destination) {
            (IpAddr::V4(source), IpAddr::V4(destination)) => {
                let mut header = Bits::unknown(IPV4_LENGTH);
                // Version 4, and a header without options.
                header.put(0, &Bits::known([0x45]));
                // The "don't fragment" flag may be set, but the packet is not a fragment.
                header.put(IPV4_FRAGMENT, &Bits::partly_known([0, 0], [0xbf, 0xff]));
                header.put(IPV4_PROTOCOL, &Bits::known([self.number()]));
                header.put(IPV4_SOURCE, &Bits::known(source.octets()));
                header.put(IPV4_DESTINATION, &Bits::known(destination.octets()));
                header
            }
            (source, destination) => {
                let mut header = Bits::unknown(IPV6_LENGTH);
                // The first four bits are the version.
                header.put(0, &Bits::partly_known([0x60], [0xf0]));
                header.put(IPV6_NEXT_HEADER, &Bits::known([self.number()]));
                for (offset, addr) in [(IPV6_SOURCE, source), (IPV6_DESTINATION, destination)] {
                    if let IpAddr::V6(addr) = addr {
                        header.put(offset, &Bits::known(addr.octets()));
                    }
                }
                header
            }
        }
    }

    /// The packet from its IP header, as far as it is known.
    pub(super) fn bytes(&self) -> Bits {
        let network = self.network_header();
        let transport = self.transport_header();
        let mut bytes = Bits::unknown(network.length() + transport.length());
        bytes.put(0, &network);
        bytes.put(network.length(), &transport);
        bytes
    }

    /// The offset of the payload, if it is the same for all such packets.
    pub(super) fn payload_offset(&self) -> Option<u32> {
        // A TCP header has options of varying length, and the payload of ESP is encrypted.
        if self.protocol != Protocol::Udp {
            return None;
        }
        let ip_length = if self.source.is_ipv4() {
            IPV4_LENGTH
        } else {
            IPV6_LENGTH
        };
        u32::try_from(ip_length + UDP_LENGTH).ok()
    }

    /// The TCP or UDP header and the VXLAN header, as far as they are known.
    pub(super) fn transport_header(&self) -> Bits {
        if self.protocol == Protocol::Esp {
            return Bits::unknown(ESP_LENGTH);
        }

        let mut header = Bits::unknown(match (self.protocol, self.vni) {
            (Protocol::Tcp, _) => TCP_LENGTH,
            (_, None) => UDP_LENGTH,
            (_, Some(_)) => UDP_LENGTH + VXLAN_LENGTH,
        });
        if let (Protocol::Udp, Some(vni)) = (self.protocol, self.vni) {
            // The VNI has three bytes, and a reserved byte follows it.
            header.put(VXLAN_VNI, &Bits::known((vni << 8).to_be_bytes()));
        }

        for (offset, port) in [
            (SOURCE_PORT, self.source_port),
            (DESTINATION_PORT, self.destination_port),
        ] {
            let port = match port {
                Some(port) => Bits::known(port.to_be_bytes()),
                // An ephemeral port has its highest bit set.
                None => Bits::partly_known([0x80, 0], [0x80, 0]),
            };
            header.put(offset, &port);
        }

        if self.protocol == Protocol::Tcp {
            const SYN: u8 = 0x02;
            const ACK: u8 = 0x10;
            let flags = match self.flow {
                // The bits of congestion control may be set.
                Flow::New => Bits::partly_known([SYN], [0x3f]),
                Flow::Answer => Bits::partly_known([ACK], [ACK]),
                Flow::Further => Bits::partly_known([ACK], [ACK | SYN]),
            };
            header.put(TCP_FLAGS, &flags);
        }
        header
    }

    /// The value that is loaded into a register, except for properties that rules change.
    pub(super) fn load(&self, what: Load) -> Bits {
        let known_u32 = |number: u32| Bits::known(number.to_le_bytes());
        let is_ipv4 = self.source.is_ipv4();
        match what {
            Load::Network { offset, length } => {
                self.network_header().part(offset as usize, length as usize)
            }
            Load::Transport { offset, length } => self
                .transport_header()
                .part(offset as usize, length as usize),
            // Only received packets have a link-layer header.
            Load::SourceMac => match self.source_mac {
                Some(mac) if self.direction != Direction::Out => Bits::known(mac),
                _ => Bits::unknown(6),
            },
            Load::LinkType if self.source_mac.is_some() => Bits::known(ARPHRD_ETHER),
            Load::LinkType => Bits::unknown(2),
            Load::EtherType => Bits::known(if is_ipv4 { ETH_P_IP } else { ETH_P_IPV6 }),
            Load::NfProto => Bits::known([if is_ipv4 { NFPROTO_IPV4 } else { NFPROTO_IPV6 }]),
            Load::L4Proto => Bits::known([self.number()]),
            Load::Iif => self.interface_index(Direction::In),
            Load::Oif => self.interface_index(Direction::Out),
            Load::IifName => self.interface_name(Direction::In),
            Load::OifName => self.interface_name(Direction::Out),
            Load::PacketType => Bits::known([PACKET_HOST]),
            Load::CtState => known_u32(match self.flow {
                Flow::New => NEW,
                Flow::Answer | Flow::Further => ESTABLISHED,
            }),
            Load::CtStatus => self.connection_status(),
            Load::CtDirection => Bits::known([u8::from(self.flow == Flow::Answer)]),
            // A rule may have marked the connection at an earlier packet.
            Load::CtMark if self.flow != Flow::New => Bits::unknown(4),
            Load::Mark | Load::CtMark => known_u32(0),
            Load::AddressType(which) => known_u32(self.address_type(which)),
            // Reverse-path lookups. The route back to the sender is taken to use the interface on which the packet arrived.
            Load::ComesBack if self.direction != Direction::Out && self.link.is_some() => {
                Bits::known([1])
            }
            Load::WayBack if self.direction != Direction::Out => {
                self.interface_index(Direction::In)
            }
            Load::SocketUser => match self.owner {
                Some(user) if self.direction == Direction::Out => known_u32(user),
                _ => Bits::unknown(4),
            },
            Load::ComesBack => Bits::unknown(1),
            Load::WayBack => Bits::unknown(4),
        }
    }

    /// The bits of `ct status`. Those in `known` are certain, and those that are also in `value` are set.
    fn connection_status(&self) -> Bits {
        let mut value = 0;
        let mut known = EXPECTED | SEEN_REPLY | DESTINATION_NAT;
        if self.flow == Flow::New {
            known |= ASSURED;
        } else {
            value |= SEEN_REPLY;
        }

        // A forwarded packet may leave with an address of this host, so only the others are known to have no SNAT.
        if self.direction != Direction::Forward {
            known |= SOURCE_NAT;
        }
        if self.redirected {
            value |= DESTINATION_NAT;
        }
        Bits::partly_known(u32::to_le_bytes(value), known.to_le_bytes())
    }

    /// The route type of the source or destination address.
    pub(super) fn address_type(&self, which: Fib) -> u32 {
        match (which, self.direction) {
            (Fib::Source, Direction::In)
            | (Fib::Destination, Direction::Out)
            | (_, Direction::Forward) => UNICAST,
            (Fib::Source, Direction::Out) | (Fib::Destination, Direction::In) => LOCAL,
        }
    }

    /// The input or output interface; none if it has none in this direction or it is unknown.
    pub(super) fn link(&self, direction: Direction) -> Option<&Link> {
        match (self.direction, direction) {
            (Direction::Forward, Direction::Out) => self.onward.as_ref(),
            _ if self.has_interface(direction) => self.link.as_ref(),
            _ => None,
        }
    }

    fn has_interface(&self, direction: Direction) -> bool {
        self.direction == direction || self.direction == Direction::Forward
    }

    fn interface_index(&self, direction: Direction) -> Bits {
        if !self.has_interface(direction) {
            return Bits::known([0; 4]);
        }
        self.link(direction).map_or_else(
            || Bits::unknown(4),
            |link| Bits::known(link.index.to_le_bytes()),
        )
    }

    /// The name, padded as in the kernel; empty for the direction in which the packet has no interface.
    pub(super) fn interface_name(&self, direction: Direction) -> Bits {
        let mut padded = [0; IFNAMSIZ];
        if self.has_interface(direction) {
            let Some(link) = self.link(direction) else {
                return Bits::unknown(IFNAMSIZ);
            };
            for (target, byte) in padded.iter_mut().zip(link.name.bytes()) {
                *target = byte;
            }
        }
        Bits::known(padded)
    }
}
