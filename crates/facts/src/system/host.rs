//! The host of a node: its interfaces, sockets, kernel and clock.

use crate::system::errno;
use ipnet::IpNet;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::net::IpAddr;

pub use swarm_netfilter::Protocol;

/// The operating system.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct OsRelease {
    /// The hostname.
    pub hostname: String,
    /// `PRETTY_NAME` of os-release, empty if there is none.
    pub pretty_name: String,
    /// `ID` of os-release, such as `debian`.
    pub id: String,
    /// `ID_LIKE` of os-release, in its order.
    pub id_like: Vec<String>,
    /// The kernel's release, as `uname -r` prints it.
    pub kernel: String,
    /// Whether the process runs in a container: it is not in the initial pid namespace.
    pub in_container: bool,
    /// The container manager that started the system, such as `lxc`, if one did.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub container: Option<String>,
    /// Whether the module directory of the running kernel is gone, if known: the kernel was updated and the host
    /// not rebooted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kernel_replaced: Option<bool>,
    /// A digest of /etc/machine-id, which is confidential itself (machine-id(5)); absent if the file is missing or empty.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub machine_digest: Option<String>,
}

/// A running firewalld.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Firewalld {
    /// The names of all its zones.
    pub zones: Vec<String>,
    /// What its zones in use allow now, and after a reload; empty in older bundles.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub openings: Vec<ZoneOpenings>,
}

/// The two configurations of a zone of firewalld.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ZoneOpenings {
    /// The name of the zone.
    pub zone: String,
    /// What it allows now.
    pub runtime: Vec<Opening>,
    /// What it allows after a reload or a reboot.
    pub permanent: Vec<Opening>,
    /// Whether it accepts all that it does not name, as the zone `trusted` does.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub accepts_all: bool,
    /// The senders that belong to it only until a reload or a reboot.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unsaved_sources: Vec<String>,
}

/// Something that a zone of firewalld allows, as `firewall-cmd` writes it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Opening {
    /// A port or a range, such as `7946/tcp`.
    Port(String),
    /// A named set of ports, such as `docker-swarm`.
    Service(String),
    /// A rule, which may limit the source.
    RichRule(String),
}

/// A network interface with its addresses.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Interface {
    /// Its name, such as `eth0`.
    pub name: String,
    /// Its index.
    pub index: u32,
    /// Whether it is administratively up.
    pub up: bool,
    /// Whether it has a carrier (`IFF_RUNNING`).
    pub running: bool,
    /// Whether it neither sends nor answers ARP (`IFF_NOARP`).
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub no_arp: bool,
    /// Whether it is a port of a bridge that has a carrier and is not in the state forwarding.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub blocked: bool,
    /// The MTU in bytes.
    pub mtu: u32,
    /// The link kind, such as `veth`, `bridge`, `vxlan`; empty for a physical one.
    pub kind: String,
    /// The MAC address, empty if there is none.
    pub mac: String,
    /// Its addresses.
    pub addresses: Vec<Address>,
    /// The driver of its network card, such as `vmxnet3`; empty for a virtual interface and in older bundles.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub driver: String,
    /// The active offload features that concern checksums and tunnels, by their name in `ethtool -k`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub offloads: Vec<String>,
    /// The queueing discipline of its outgoing packets, such as `fq_codel`; empty in older bundles.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub qdisc: String,
    /// The file by which systemd-networkd manages the interface, if it does.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub network_file: Option<String>,
    /// The index of the bridge or bond that it is a port of (`IFLA_MASTER`).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub master: Option<u32>,
    /// The index of the other end of a veth pair, in the namespace of that end (`IFLA_LINK`). Older bundles lack it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub peer: Option<u32>,
}

impl Interface {
    /// Whether the interface has the address.
    pub fn holds(&self, addr: IpAddr) -> bool {
        self.addresses.iter().any(|address| address.addr == addr)
    }
}

/// An address with its prefix length.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Address {
    /// The address.
    pub addr: IpAddr,
    /// The prefix length in bits.
    pub prefix: u8,
}

impl std::fmt::Display for Address {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}/{}", self.addr, self.prefix)
    }
}

impl std::str::FromStr for Address {
    type Err = String;

    /// Reads `192.0.2.0/24`.
    fn from_str(text: &str) -> Result<Self, String> {
        let wrong = || format!("{text:?} is no address with a prefix length");
        let (addr, prefix) = text.split_once('/').ok_or_else(wrong)?;
        let addr: IpAddr = addr.parse().map_err(|_| wrong())?;
        let prefix: u8 = prefix.parse().map_err(|_| wrong())?;

        let max_prefix = if addr.is_ipv4() { 32 } else { 128 };
        if prefix > max_prefix {
            return Err(wrong());
        }
        Ok(Self { addr, prefix })
    }
}

impl Address {
    /// Whether both networks overlap.
    pub fn overlaps(&self, other: &Self) -> bool {
        self.covers(other.addr) || other.covers(self.addr)
    }

    /// Whether `addr` is in the network of this address and prefix.
    pub fn covers(&self, addr: IpAddr) -> bool {
        let other = Self { addr, ..*self };
        self.network() == other.network()
    }

    /// The first address of its network.
    pub fn network(&self) -> IpAddr {
        IpNet::new(self.addr, self.prefix).map_or(self.addr, |network| network.network())
    }
}

/// An entry of the neighbour table (`ip neighbour`).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Neighbour {
    /// Its address.
    pub addr: IpAddr,
    /// The interface.
    pub interface: String,
    /// Its MAC address, empty if it is unknown.
    pub mac: String,
    /// The state of the entry.
    pub state: NeighbourState,
}

/// The state of a neighbour entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum NeighbourState {
    /// Confirmed within the last seconds.
    Reachable,
    /// Resolution failed just now.
    Failed,
    /// A static entry (`NUD_PERMANENT`), which the kernel does not verify.
    Permanent,
    /// Not confirmed recently.
    Stale,
}

/// A route of the main table.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Route {
    /// The network, `0.0.0.0` or `::` with prefix 0 for a default route.
    pub network: IpAddr,
    /// The prefix length in bits.
    pub prefix: u8,
    /// The next hop, if any.
    pub gateway: Option<IpAddr>,
    /// The output interface.
    pub interface: Option<String>,
    /// The preferred source address.
    pub source: Option<IpAddr>,
    /// Of routes with the same prefix the kernel takes the one with the lowest metric; absent for 0.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub metric: Option<u32>,
    /// The route type.
    #[serde(default, skip_serializing_if = "RouteKind::leads")]
    pub kind: RouteKind,
}

impl Route {
    /// The route that packets to an address take: the one with the longest prefix, then the lowest metric.
    pub fn to(addr: IpAddr, routes: &[Self]) -> Option<&Self> {
        routes
            .iter()
            .filter(|route| route.destination().covers(addr))
            // Of equal routes, the kernel takes the first.
            .rev()
            .max_by_key(|route| (route.prefix, std::cmp::Reverse(route.metric)))
    }

    fn destination(&self) -> Address {
        Address {
            addr: self.network,
            prefix: self.prefix,
        }
    }
}

/// The bytes of a MAC address such as `02:42:0a:00:00:03`.
pub fn mac_bytes(mac: &str) -> Option<[u8; 6]> {
    let bytes: Option<Vec<u8>> = mac
        .split(':')
        .map(|byte| u8::from_str_radix(byte, 16).ok())
        .collect();
    bytes?.try_into().ok()
}

/// A policy rule (`ip rule`) for the packets of some addresses or ports that precedes the main table.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct PolicyRule {
    /// Its place among the rules; the lowest comes first, before the main table (32766).
    pub priority: u32,
    /// What it does; unicast if it looks up another table.
    pub kind: RouteKind,
    /// The source network. If absent, all sources match.
    pub from: Option<Address>,
    /// The destination network. If absent, all destinations match.
    pub to: Option<Address>,
    /// The IP protocol number. If absent, all protocols match.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub protocol: Option<u8>,
    /// The first and the last destination port. If absent, all ports match.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ports: Option<(u16, u16)>,
    /// The table that it looks up, with its routes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub table: Option<RouteTable>,
}

/// A routing table other than the main one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RouteTable {
    /// Its number.
    pub number: u32,
    /// Its routes.
    pub routes: Vec<Route>,
}

impl PolicyRule {
    /// Whether it applies only to some protocols or ports.
    pub fn is_by_flow(&self) -> bool {
        self.protocol.is_some() || self.ports.is_some()
    }

    /// The errno for local programs (`fib4_rule_action`). That of `unreachable` differs from a route's.
    pub fn errno(&self) -> Option<i32> {
        match self.kind {
            RouteKind::Unreachable => Some(errno::ENETUNREACH),
            kind => kind.errno(),
        }
    }
}

/// The type of a route.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
pub enum RouteKind {
    /// Forwards packets.
    #[default]
    Unicast,
    /// Drops packets silently.
    Blackhole,
    /// Rejects packets with "host unreachable".
    Unreachable,
    /// Rejects packets with "administratively prohibited".
    Prohibit,
}

impl RouteKind {
    /// Whether packets are forwarded.
    pub fn leads(&self) -> bool {
        *self == Self::Unicast
    }

    /// Its name in `ip route`.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Unicast => "unicast",
            Self::Blackhole => "blackhole",
            Self::Unreachable => "unreachable",
            Self::Prohibit => "prohibit",
        }
    }

    /// The errno for local programs (`fib_props`), if any.
    pub fn errno(self) -> Option<i32> {
        match self {
            Self::Unicast => None,
            Self::Blackhole => Some(errno::EINVAL),
            Self::Unreachable => Some(errno::EHOSTUNREACH),
            Self::Prohibit => Some(errno::EACCES),
        }
    }
}

/// A listening or bound socket.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Listener {
    /// Its protocol.
    pub protocol: Protocol,
    /// The address that it is bound to; unspecified means all.
    pub addr: IpAddr,
    /// The port.
    pub port: u16,
    /// Its owner.
    pub owner: Owner,
    /// The TCP connections that the owner has not accepted (`Recv-Q`), at an IPv6 socket without those over IPv4. Absent for 0,
    /// and in older bundles.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub queued: Option<u32>,
    /// The seconds since one of those connections last received data over IPv6. Absent if none has, and in older bundles.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unread_seconds: Option<u32>,
}

/// The owner of a socket.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "kind", rename_all = "kebab-case")]
pub enum Owner {
    /// A process.
    Process {
        /// Its pid.
        pid: u32,
        /// Its name, as in `/proc/PID/comm`.
        name: String,
    },
    /// The kernel: a VXLAN port.
    Kernel,
    /// Unknown: no readable process owns it.
    Unknown,
}

/// Kernel settings by dotted name, such as `net.ipv4.ip_forward`; missing ones are omitted.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(transparent)]
pub struct Sysctls(pub BTreeMap<String, String>);

impl Sysctls {
    /// The value of a setting, without the line end.
    pub fn value(&self, key: &str) -> Option<&str> {
        self.0.get(key).map(String::as_str)
    }
}

/// The state of a kernel module.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum ModuleState {
    /// Loaded as a module.
    Loaded,
    /// Part of the kernel image.
    BuiltIn,
    /// Not loaded, but installed; the kernel or the engine loads it on demand.
    Loadable,
    /// Neither loaded, nor built in, nor installed.
    Missing,
    /// Unknown.
    Unknown,
}

/// Kernel modules by name, such as `ip_vs`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(transparent)]
pub struct Modules(pub BTreeMap<String, Module>);

impl Modules {
    /// Whether a module is loaded or built in.
    pub fn is_active(&self, name: &str) -> bool {
        self.0.get(name).is_some_and(|module| {
            matches!(module.state, ModuleState::Loaded | ModuleState::BuiltIn)
        })
    }
}

/// One kernel module.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Module {
    /// Its state.
    pub state: ModuleState,
    /// The evidence, such as `/proc/config.gz: CONFIG_IP_VS is not set`.
    pub source: String,
}

/// The synchronisation state of the clock.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Clock {
    /// Whether the kernel treats the clock as synchronised (`STA_UNSYNC` of adjtimex(2) is clear).
    pub synchronised: bool,
    /// The maximum error in microseconds; 16 s means that the clock was never synchronised.
    pub max_error_us: i64,
    /// The running time service, such as `chronyd`.
    pub service: Option<String>,
}

/// Whether a file system of this type keeps its files on a server.
#[doc(hidden)]
pub fn is_network_file_system(kind: &str) -> bool {
    const KINDS: [&str; 14] = [
        "9p",
        "afs",
        "ceph",
        "cifs",
        "fuse.ceph-fuse",
        "fuse.glusterfs",
        "fuse.juicefs",
        "fuse.sshfs",
        "gfs2",
        "lustre",
        "nfs",
        "nfs4",
        "ocfs2",
        "smb3",
    ];
    KINDS.contains(&kind)
}

/// Free space on a file system.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Disk {
    /// The directory.
    pub path: String,
    /// Its size in bytes.
    pub size_bytes: u64,
    /// The space available to unprivileged processes, in bytes.
    pub available_bytes: u64,
    /// The number of inodes; 0 if the file system has no limit.
    pub inodes: u64,
    /// Free inodes.
    pub inodes_free: u64,
    /// Whether it is mounted read-only.
    pub read_only: bool,
    /// The type of the file system, such as `ext4`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub file_system: Option<String>,
    /// The size of `swarm/worker/tasks.db` in the directory, in bytes; absent if there is none, or only root may see it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub task_database_bytes: Option<u64>,
    /// The largest logs of containers, the largest first. They are looked for only if less than a fifth is free.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub largest_logs: Vec<ContainerLog>,
    /// The files and folders that take a tenth of the file system or more, the largest first. They are looked for only if it is
    /// almost full, and for half a second.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub largest: Vec<Bulk>,
}

/// A large file, or a folder with many smaller ones.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Bulk {
    /// Its path on the node.
    pub path: String,
    /// The bytes that it takes at least.
    pub bytes: u64,
    /// Whether it is one file.
    pub is_file: bool,
    /// Whether it lies in the directory that was examined.
    pub is_inside: bool,
}

/// The file in which the log driver `json-file` keeps the output of a container.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ContainerLog {
    /// The id of the container.
    pub container: String,
    /// Its size in bytes.
    pub bytes: u64,
}

impl ContainerLog {
    /// Its path below the data root.
    pub fn path(&self) -> String {
        format!("containers/{0}/{0}-json.log", self.container)
    }
}

impl Disk {
    /// Where the agent of swarm stores its tasks, below the data root.
    pub const TASK_DATABASE: &str = "swarm/worker/tasks.db";
}

/// Counters of the kernel.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct KernelStats {
    /// The IPv4 neighbour table; none outside the initial network namespace.
    pub neighbours: Option<NeighbourTable>,
    /// Connection tracking of the network namespace.
    pub conntrack: Option<ConntrackStats>,
    /// Packets that the reverse path filter dropped since boot (`TcpExt IPReversePathFilter`).
    pub reverse_path_drops: Option<u64>,
}

/// The IPv4 neighbour table, which all network namespaces share.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct NeighbourTable {
    /// The number of entries.
    pub entries: u64,
    /// How often an entry was refused since boot.
    pub table_fulls: u64,
}

/// Counters of connection tracking since boot.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ConntrackStats {
    /// Entries that could not be inserted.
    pub insert_failed: u64,
    /// Packets that were dropped.
    pub drop: u64,
}

/// Memory.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Memory {
    /// `MemTotal` in bytes.
    pub total_bytes: u64,
    /// `MemAvailable` in bytes.
    pub available_bytes: u64,
}

#[cfg(test)]
mod tests {
    use super::Address;

    #[test]
    fn an_address_covers_its_network() {
        let covers = |addr: &str, prefix, other: &str| {
            Address {
                addr: addr.parse().unwrap(),
                prefix,
            }
            .covers(other.parse().unwrap())
        };
        assert!(covers("192.0.2.22", 24, "192.0.2.2"));
        assert!(!covers("192.0.2.22", 28, "192.0.2.2"));
        assert!(covers("192.0.2.22", 0, "10.0.0.1"));
        assert!(covers("2001:db8::1", 64, "2001:db8::2"));
        assert!(!covers("2001:db8::1", 128, "2001:db8::2"));
        assert!(!covers("192.0.2.22", 24, "2001:db8::2"));
        let overlap = |one: &str, other: &str| {
            let (one, other): (Address, Address) = (one.parse().unwrap(), other.parse().unwrap());
            assert_eq!(one.overlaps(&other), other.overlaps(&one));
            one.overlaps(&other)
        };
        assert!(overlap("10.0.0.0/24", "10.0.0.0/8") && overlap("10.0.0.7/24", "10.0.0.9/24"));
        assert!(!overlap("10.0.0.0/24", "10.0.1.0/24") && !overlap("10.0.0.0/24", "2001:db8::/64"));
        for wrong in [
            "",
            "10.0.0.0",
            "10.0.0.0/33",
            "10.0.0/24",
            "2001:db8::/129",
            "10.0.0.0/-1",
        ] {
            assert!(wrong.parse::<Address>().is_err(), "{wrong}");
        }
    }
}
