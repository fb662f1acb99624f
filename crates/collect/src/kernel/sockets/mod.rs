//! Listening TCP sockets, bound UDP sockets, and the processes that own them.

mod unaccepted;

use crate::kernel::netlink;
use crate::{Artifact, Session, io_gap};
use libc::NETLINK_SOCK_DIAG;
use netlink_packet_core::Nla as _;
use netlink_packet_sock_diag::SockDiagMessage;
use netlink_packet_sock_diag::inet::nlas::Nla;
use netlink_packet_sock_diag::inet::{
    ExtensionFlags, InetRequest, InetResponse, SocketId, StateFlags,
};
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::{fs, io};
use swarm_facts::artifact;
use swarm_facts::host::{Listener, Owner, Protocol};

/// The ports of swarm and of remote administration.
const PORTS_THAT_MATTER: [u16; 6] = [22, 2375, 2376, 2377, 4789, 7946];
/// The maximum number of open files that the search for owners examines: about 20 ms of work.
const MAX_FILES: usize = 10_000;
/// The states in `/proc/net/{tcp,udp}` of a listening TCP socket and of an unconnected UDP socket.
const LISTENS: u8 = 0x0a;
const NO_PEER: u8 = 0x07;

pub(crate) async fn collect_listeners(session: &Session) -> Vec<Artifact> {
    let engine = session.fact::<artifact::EngineProcess>().await;
    let engine = engine
        .get()
        .ok()
        .and_then(|engine| Some(engine.process.as_ref()?.pid));
    let read = move || list_with_owners(engine).map_err(|error| io_gap(&error, "list sockets"));
    session
        .collect_from_network::<artifact::Listeners>("netlink: sock_diag, /proc/PID/fd", read)
        .await
}

/// A listening or bound socket.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Bound {
    protocol: Protocol,
    port: u16,
    addr: IpAddr,
    inode: u64,
    /// Whether it looks like a socket of a kernel tunnel.
    tunnel: bool,
    queued: Option<u32>,
    unread_seconds: Option<u32>,
}

/// The connections that wait to be accepted. The receive queue of a UDP socket counts bytes instead.
fn accept_queue(protocol: Protocol, length: u32) -> Option<u32> {
    (protocol == Protocol::Tcp && length > 0).then_some(length)
}

/// The sockets in the network namespace of this thread, with the owners found in one process.
pub(crate) fn listeners_of(pid: u32) -> io::Result<Vec<Listener>> {
    let bound = list_bound_sockets()?;
    let mut search = OwnerSearch::new(&bound);
    // Sockets of a process whose files cannot be read are listed without an owner.
    let _ = search.examine(pid);
    Ok(search.listeners(bound, &BTreeSet::new()))
}

/// The sockets of this host with their owners.
fn list_with_owners(engine: Option<u32>) -> io::Result<Vec<Listener>> {
    let mut bound = list_bound_sockets()?;
    if bound.iter().any(has_ipv6_queue) {
        let waiting = unaccepted::at_ipv6_sockets().unwrap_or_default();
        for socket in bound.iter_mut().filter(|socket| has_ipv6_queue(socket)) {
            count_only_ipv6(socket, &waiting);
        }
    }
    find_owners(bound, engine)
}

fn has_ipv6_queue(socket: &Bound) -> bool {
    socket.addr.is_ipv6() && socket.queued.is_some()
}

/// An IPv6 socket also accepts IPv4 connections. This takes those out of its queue.
fn count_only_ipv6(socket: &mut Bound, waiting: &[unaccepted::Unaccepted]) {
    let (over_ipv4, over_ipv6): (Vec<_>, Vec<_>) = waiting
        .iter()
        .filter(|connection| connection.port == socket.port)
        .partition(|connection| connection.is_over_ipv4);

    let ipv4_count = over_ipv4.len().try_into().unwrap_or(u32::MAX);
    socket.queued = socket
        .queued
        .and_then(|total| accept_queue(socket.protocol, total.saturating_sub(ipv4_count)));
    socket.unread_seconds = over_ipv6
        .iter()
        .filter_map(|connection| connection.unread_seconds)
        .min();
}

/// Whether the owner is worth a search through all processes. A TCP port that other hosts can reach counts, because a service may publish it.
fn needs_owner(socket: &Bound) -> bool {
    let is_public_tcp = socket.protocol == Protocol::Tcp && !socket.addr.is_loopback();
    !socket.tunnel && (PORTS_THAT_MATTER.contains(&socket.port) || is_public_tcp)
}

fn find_owners(bound: Vec<Bound>, engine: Option<u32>) -> io::Result<Vec<Listener>> {
    let required: BTreeSet<_> = bound
        .iter()
        .filter(|socket| needs_owner(socket))
        .map(|socket| socket.inode)
        .collect();

    let mut search = OwnerSearch::new(&bound);
    // The engine owns most relevant sockets, so it is examined first, which often avoids a search in all processes.
    let engine_seen = engine.is_some_and(|pid| search.examine(pid).is_ok());
    let all_seen = search.examine_all(&required, engine);

    // A socket that no process has belongs to the kernel. That holds only if all of the host's processes were searched, which
    // seeing the engine confirms, and if the socket was not closed meanwhile.
    let still_there = if engine_seen && all_seen {
        list_bound_sockets()?
            .into_iter()
            .map(|socket| socket.inode)
            .collect::<BTreeSet<_>>()
    } else {
        BTreeSet::new()
    };
    Ok(search.listeners(bound, &still_there))
}

/// A search for the processes that own sockets.
struct OwnerSearch {
    /// The inodes of the sockets whose owner has not been found yet.
    unowned: BTreeSet<u64>,
    /// The owners by the inode of their socket.
    found: BTreeMap<u64, Owner>,
    examined_files: usize,
}

impl OwnerSearch {
    fn new(bound: &[Bound]) -> Self {
        Self {
            unowned: bound.iter().map(|socket| socket.inode).collect(),
            found: BTreeMap::new(),
            examined_files: 0,
        }
    }

    /// Examines the other processes until each `required` socket has an owner. Returns `true` only if it has read every process.
    fn examine_all(&mut self, required: &BTreeSet<u64>, already_examined: Option<u32>) -> bool {
        let own_namespace = fs::read_link("/proc/thread-self/ns/net");
        let (Ok(own_namespace), Ok(entries)) = (own_namespace, fs::read_dir("/proc")) else {
            return false;
        };
        let pids = entries
            .flatten()
            .filter_map(|entry| entry.file_name().to_str()?.parse().ok());

        let mut all_seen = true;
        for pid in pids.filter(|pid| Some(*pid) != already_examined) {
            let has_all_owners = self.unowned.is_disjoint(required);
            if has_all_owners || self.examined_files > MAX_FILES {
                return false;
            }
            match fs::read_link(format!("/proc/{pid}/ns/net")) {
                // Processes in containers are skipped, because their sockets are in other network namespaces.
                Ok(namespace) if namespace != own_namespace => {}
                // The process has exited.
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                Ok(_) | Err(_) => all_seen &= self.examine(pid).is_ok(),
            }
        }
        all_seen
    }

    /// Examines the open files of one process. A process that has exited has none.
    fn examine(&mut self, pid: u32) -> io::Result<()> {
        let entries = match fs::read_dir(format!("/proc/{pid}/fd")) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
            entries => entries?,
        };
        for entry in entries.flatten() {
            self.examined_files += 1;
            if let Some(inode) = socket_inode(&entry)
                && self.unowned.remove(&inode)
            {
                let name = fs::read_to_string(format!("/proc/{pid}/comm")).unwrap_or_default();
                self.found.insert(
                    inode,
                    Owner::Process {
                        pid,
                        name: name.trim_end().to_owned(),
                    },
                );
            }
        }
        Ok(())
    }

    /// The sockets with their owners. A socket that no process has belongs to the kernel if its inode is in `searched_everywhere`.
    fn listeners(&self, bound: Vec<Bound>, searched_everywhere: &BTreeSet<u64>) -> Vec<Listener> {
        let mut listeners = Vec::new();
        for socket in bound {
            let owner = match self.found.get(&socket.inode) {
                Some(owner) => owner.clone(),
                None if socket.tunnel || searched_everywhere.contains(&socket.inode) => {
                    Owner::Kernel
                }
                None => Owner::Unknown,
            };
            listeners.push(Listener {
                protocol: socket.protocol,
                addr: socket.addr,
                port: socket.port,
                owner,
                queued: socket.queued,
                unread_seconds: socket.unread_seconds,
            });
        }

        // A program may have several sockets on one port.
        listeners.dedup_by_key(|listener| {
            (
                listener.protocol,
                listener.addr,
                listener.port,
                listener.owner.clone(),
            )
        });
        listeners
    }
}

/// A socket's file descriptor is a link to `socket:[INODE]`.
fn socket_inode(descriptor: &fs::DirEntry) -> Option<u64> {
    let target = fs::read_link(descriptor.path()).ok()?;
    target
        .to_str()?
        .strip_prefix("socket:[")?
        .strip_suffix(']')?
        .parse()
        .ok()
}

/// The sockets in the network namespace of this thread, sorted.
fn list_bound_sockets() -> io::Result<Vec<Bound>> {
    let mut bound = query_sock_diag().or_else(|_| read_proc_net())?;
    // A socket with port 0 is not bound yet.
    bound.retain(|socket| socket.port != 0);
    bound.sort();
    Ok(bound)
}

/// The sockets from sock_diag; the kernel filters them.
fn query_sock_diag() -> io::Result<Vec<Bound>> {
    let mut bound = Vec::new();
    let tcp = (Protocol::Tcp, libc::IPPROTO_TCP, StateFlags::LISTEN);
    let udp = (Protocol::Udp, libc::IPPROTO_UDP, StateFlags::CLOSE);
    for (protocol, number, states) in [tcp, udp] {
        for (family, socket_id) in [
            (libc::AF_INET, SocketId::new_v4()),
            (libc::AF_INET6, SocketId::new_v6()),
        ] {
            let request = SockDiagMessage::InetRequest(InetRequest {
                family: family as u8,
                protocol: number as u8,
                extensions: ExtensionFlags::empty(),
                states: states.clone(),
                socket_id,
            });
            for message in netlink::dump(NETLINK_SOCK_DIAG, request)? {
                if let SockDiagMessage::InetResponse(socket) = message {
                    bound.push(parse_response(&socket, protocol));
                }
            }
        }
    }
    Ok(bound)
}

fn parse_response(socket: &InetResponse, protocol: Protocol) -> Bound {
    let id = &socket.header.socket_id;
    let addr = id.source_address.to_canonical();
    Bound {
        protocol,
        port: id.source_port,
        addr,
        inode: socket.header.inode.into(),
        tunnel: protocol == Protocol::Udp
            && addr.is_unspecified()
            && is_kernel_tunnel(&socket.nlas),
        queued: accept_queue(protocol, socket.header.recv_queue),
        unread_seconds: None,
    }
}

/// Whether multicast loopback is disabled. The kernel disables it for its UDP tunnel sockets
/// (`setup_udp_tunnel_sock`), and programs rarely do for a wildcard address, so this mostly avoids a search
/// in all processes. Kernels before 5.10 do not report it.
fn is_kernel_tunnel(attributes: &[Nla]) -> bool {
    const INET_DIAG_SOCKOPT: u16 = 22;
    // The fifth bit field of `struct inet_diag_sockopt`.
    const MC_LOOP: u8 = if cfg!(target_endian = "little") {
        1 << 4
    } else {
        1 << 3
    };

    let options = attributes.iter().find_map(|attribute| match attribute {
        Nla::Other(other) if other.kind() == INET_DIAG_SOCKOPT => {
            let mut value = vec![0; other.value_len()];
            other.emit_value(&mut value);
            value.first().copied()
        }
        _ => None,
    });
    options.is_some_and(|options| options & MC_LOOP == 0)
}

/// The sockets from `/proc/net`, for a kernel without sock_diag.
fn read_proc_net() -> io::Result<Vec<Bound>> {
    let mut bound = Vec::new();
    for (protocol, state, files) in [
        (Protocol::Tcp, LISTENS, ["tcp", "tcp6"]),
        (Protocol::Udp, NO_PEER, ["udp", "udp6"]),
    ] {
        for file in files {
            // `/proc/net` belongs to the main thread, which does not enter the namespace of this one.
            match swarm_os::proc_table::text(format!("/proc/thread-self/net/{file}")) {
                Ok(text) => bound.extend(
                    text.lines()
                        .skip(1)
                        .filter_map(|line| parse_socket_line(line, protocol, state)),
                ),
                // A kernel without IPv6 has no `tcp6` and `udp6`.
                Err(error) if file.ends_with('6') && error.kind() == io::ErrorKind::NotFound => {}
                Err(error) => return Err(error),
            }
        }
    }
    Ok(bound)
}

/// Parses a line such as `1: 0100007F:0016 00000000:0000 0A 00000000:0000000F 00:00000000 00000000 0 0 42 1`, if its socket is in
/// this state.
fn parse_socket_line(line: &str, protocol: Protocol, state: u8) -> Option<Bound> {
    const LOCAL_ADDRESS: usize = 1;
    const STATE: usize = 3;
    const QUEUES: usize = 4;
    const INODE: usize = 9;

    let fields: Vec<_> = line.split_whitespace().collect();
    let (addr, port) = fields.get(LOCAL_ADDRESS)?.split_once(':')?;
    if u8::from_str_radix(fields.get(STATE)?, 16).ok()? != state {
        return None;
    }

    let addr = parse_hex_address(addr)?;
    let port = u16::from_str_radix(port, 16).ok()?;
    let (_send_queue, receive_queue) = fields.get(QUEUES)?.split_once(':')?;
    Some(Bound {
        protocol,
        port,
        addr: addr.to_canonical(),
        inode: fields.get(INODE)?.parse().ok()?,
        tunnel: false,
        queued: accept_queue(protocol, u32::from_str_radix(receive_queue, 16).ok()?),
        unread_seconds: None,
    })
}

/// The kernel prints an address as 32-bit words in host byte order.
fn parse_hex_address(digits: &str) -> Option<IpAddr> {
    match digits.len() {
        8 => Some(Ipv4Addr::from(u32::from_str_radix(digits, 16).ok()?.to_ne_bytes()).into()),
        32 => {
            let mut bytes = [0; 16];
            for (index, word) in bytes.as_chunks_mut::<4>().0.iter_mut().enumerate() {
                let digits = digits.get(index * 8..index * 8 + 8)?;
                *word = u32::from_str_radix(digits, 16).ok()?.to_ne_bytes();
            }
            Some(Ipv6Addr::from(bytes).into())
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::network::probe::in_new_namespace;
    use std::net::{TcpListener, UdpSocket};
    use std::os::fd::AsRawFd;

    fn own_process() -> Owner {
        let name = fs::read_to_string("/proc/self/comm")
            .unwrap()
            .trim_end()
            .to_owned();
        Owner::Process {
            pid: std::process::id(),
            name,
        }
    }

    #[test]
    fn a_socket_that_we_open_is_listed_as_ours() {
        let tcp = TcpListener::bind("127.0.0.1:0").unwrap();
        let udp = UdpSocket::bind("[::]:0").unwrap();
        let connected = UdpSocket::bind("127.0.0.1:0").unwrap();
        connected.connect("127.0.0.1:9").unwrap();
        let listeners = listeners_of(std::process::id()).unwrap();
        let ours = |protocol, addr: std::net::SocketAddr| Listener {
            protocol,
            addr: addr.ip(),
            port: addr.port(),
            owner: own_process(),
            queued: None,
            unread_seconds: None,
        };
        assert!(
            listeners.contains(&ours(Protocol::Tcp, tcp.local_addr().unwrap())),
            "{listeners:?}"
        );
        assert!(
            listeners.contains(&ours(Protocol::Udp, udp.local_addr().unwrap())),
            "{listeners:?}"
        );
        assert!(
            !listeners.contains(&ours(Protocol::Udp, connected.local_addr().unwrap())),
            "{listeners:?}"
        );
        // A program that another test starts holds a copy of the socket for a moment, so closing it is not enough.
        let address = tcp.local_addr().unwrap();
        nix::sys::socket::shutdown(tcp.as_raw_fd(), nix::sys::socket::Shutdown::Read).unwrap();
        let after = listeners_of(std::process::id()).unwrap();
        assert!(!after.contains(&ours(Protocol::Tcp, address)), "{after:?}");
    }

    #[test]
    fn a_vxlan_port_belongs_to_the_kernel() {
        let commands = &[
            "ip link add vxlan0 type vxlan id 7 dstport 4789",
            "ip link set vxlan0 up",
        ];
        let seen = in_new_namespace(commands, || {
            let program = UdpSocket::bind("0.0.0.0:7946").unwrap();
            let unmarked = || {
                list_bound_sockets()
                    .unwrap()
                    .into_iter()
                    .map(|socket| Bound {
                        tunnel: false,
                        ..socket
                    })
                    .collect()
            };
            let pid = Some(std::process::id());
            let seen = (
                list_with_owners(pid).unwrap(),
                find_owners(unmarked(), pid).unwrap(),
                find_owners(unmarked(), None).unwrap(),
            );
            drop(program);
            seen
        });
        let Some((marked, searched, unseen)) = seen else {
            return;
        };
        let udp = |port, owner| Listener {
            protocol: Protocol::Udp,
            addr: Ipv4Addr::UNSPECIFIED.into(),
            port,
            owner,
            queued: None,
            unread_seconds: None,
        };
        let [vxlan, program] = [udp(4789, Owner::Kernel), udp(7946, own_process())];
        assert_eq!(marked, [vxlan.clone(), program.clone()]);
        // An older kernel sets no mark, and then all processes are searched, including the engine. This
        // process is skipped unless it is named: its main thread is in another namespace.
        assert_eq!(searched, [vxlan, program]);
        assert_eq!(
            unseen,
            [udp(4789, Owner::Unknown), udp(7946, Owner::Unknown)]
        );
    }

    #[test]
    fn only_ipv6_connections_count_in_the_queue_of_an_ipv6_socket() {
        let seen = in_new_namespace(&["ip link set lo up"], || {
            let _listener = TcpListener::bind("[::]:8080").unwrap();
            let _clients = ["127.0.0.1:8080", "127.0.0.1:8080", "[::1]:8080"]
                .map(|to| std::net::TcpStream::connect(to).unwrap());
            list_with_owners(None).unwrap()
        });
        let Some(listeners) = seen else { return };
        assert_eq!(
            listeners.iter().map(|it| it.queued).collect::<Vec<_>>(),
            [Some(1)]
        );
    }

    #[test]
    fn only_data_over_ipv6_counts_as_unread() {
        let seen = in_new_namespace(&["ip link set lo up"], || {
            let _listener = TcpListener::bind("[::]:8080").unwrap();
            [
                ("[::1]:8080", ""),
                ("127.0.0.1:8080", "GET /"),
                ("[::1]:8080", "GET /"),
            ]
            .map(|(to, request)| {
                io::Write::write_all(
                    &mut std::net::TcpStream::connect(to).unwrap(),
                    request.as_bytes(),
                )
                .unwrap();
                list_with_owners(None).unwrap()[0].unread_seconds
            })
        });
        let Some(ages) = seen else { return };
        assert!(matches!(ages, [None, None, Some(..60)]), "{ages:?}");
    }

    #[test]
    fn proc_files_match_sock_diag() {
        let sockets = [
            TcpListener::bind("127.0.0.1:0").unwrap(),
            TcpListener::bind("[::]:0").unwrap(),
        ];
        let _udp = UdpSocket::bind("[::]:0").unwrap();
        let ours = |mut bound: Vec<Bound>| {
            let mut search = OwnerSearch::new(&bound);
            search.examine(std::process::id()).unwrap();
            bound.retain(|socket| search.found.contains_key(&socket.inode));
            bound.sort();
            bound
        };
        // Other tests open and close sockets at the same time.
        let (mut asked, mut read) = (Vec::new(), Vec::new());
        for _ in 0..100 {
            (asked, read) = (
                ours(query_sock_diag().unwrap()),
                ours(read_proc_net().unwrap()),
            );
            if asked == read {
                break;
            }
        }
        assert_eq!(asked, read);
        assert!(asked.len() > sockets.len());
    }

    #[test]
    #[cfg(target_endian = "little")]
    fn lines_of_files_are_read_in_both_families() {
        let four =
            "  1: 0100007F:0016 00000000:0000 0A 00000000:00000000 00:00000000 00000000 0 0 42 1";
        let six = "  1: 00000000000000000000000001000000:0016 00000000000000000000000000000000:0000 07 0:0 0:0 0 0 0 43 2";
        let mapped = "  1: 0000000000000000FFFF00000100007F:0016 00000000000000000000000000000000:0000 07 0:0 0:0 0 0 0 44 2";
        let socket = |protocol, addr: &str, inode| {
            Some(Bound {
                protocol,
                port: 22,
                addr: addr.parse().unwrap(),
                inode,
                tunnel: false,
                queued: None,
                unread_seconds: None,
            })
        };
        assert_eq!(
            parse_socket_line(four, Protocol::Tcp, LISTENS),
            socket(Protocol::Tcp, "127.0.0.1", 42)
        );
        assert_eq!(
            parse_socket_line(six, Protocol::Udp, NO_PEER),
            socket(Protocol::Udp, "::1", 43)
        );
        assert_eq!(
            parse_socket_line(mapped, Protocol::Udp, NO_PEER),
            socket(Protocol::Udp, "127.0.0.1", 44)
        );
        assert_eq!(parse_socket_line(four, Protocol::Tcp, NO_PEER), None);
        let waiting =
            "  1: 0100007F:0016 00000000:0000 0A 00000000:0000000F 00:00000000 00000000 0 0 42 1";
        assert_eq!(
            parse_socket_line(waiting, Protocol::Tcp, LISTENS)
                .unwrap()
                .queued,
            Some(15)
        );
        assert_eq!(parse_socket_line("", Protocol::Tcp, LISTENS), None);
    }
}
