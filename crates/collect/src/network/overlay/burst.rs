//! Loss, round-trip time and TCP over an overlay: a burst of small echoes to each node that answers, and a SYN beside it.
//!
//! ICMP checksums are computed by the kernel, TCP checksums often by the network interface. An interface that computes
//! them wrongly inside VXLAN packets breaks TCP alone, which an echo does not show.

use super::echo::{IcmpSocket, Request, SMALL, Sent};
use crate::network::probe::{BURST_ECHOES, BURST_INTERVAL, burst_group_size};
use socket2::{Domain, Socket, Type};
use std::collections::BTreeMap;
use std::io;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::panic::resume_unwind;
use std::thread;
use std::time::{Duration, Instant};
use swarm_facts::link::{Burst, Outcome};
use swarm_facts::overlay::{Echo, Peer};

/// The last replies may take four times the round-trip time of the slowest peer, within these limits.
const SHORTEST_TIMEOUT: Duration = Duration::from_millis(300);
const LONGEST_TIMEOUT: Duration = Duration::from_millis(1000);
/// In these rounds of a burst, a peer that has not answered a SYN gets one from a new port.
const SYN_ROUNDS: [u32; 3] = [0, 4, 8];
/// A port that nothing listens on (tcpmux): a reset is the expected answer, and an open port is an answer as well.
const CLOSED_PORT: u16 = 1;
/// A further thread pays off from this many peers on.
const PEERS_PER_THREAD: usize = 8;
const MAX_THREADS: usize = 4;

/// For each peer's index, the round-trip times in microseconds in the order sent. A lost echo is `None`.
type RoundTrips = BTreeMap<usize, Vec<Option<u64>>>;

/// Measures every peer that answered an echo. TCP is probed on endpoints that answer a SYN to a closed port.
///
/// The kernel bridges, filters and encapsulates a packet in the thread that sends it, so many peers are divided among threads.
/// They inherit the network namespace of this one.
pub(super) fn measure(
    peers: &mut [Peer],
    answers_tcp: impl Fn(Ipv4Addr) -> bool + Sync,
) -> io::Result<()> {
    let threads = thread::available_parallelism()
        .map_or(1, usize::from)
        .min(MAX_THREADS);
    let group = burst_group_size(peers.len());
    let measure = &|part: &mut [Peer]| measure_part(part, group, &answers_tcp);
    let peers_per_part = peers.len().div_ceil(threads).max(PEERS_PER_THREAD);
    let mut parts = peers.chunks_mut(peers_per_part);
    // This thread measures the first part itself.
    let Some(first) = parts.next() else {
        return Ok(());
    };

    thread::scope(|scope| {
        let others =
            parts.map(|part| thread::Builder::new().spawn_scoped(scope, move || measure(part)));
        let others = others.collect::<io::Result<Vec<_>>>()?;
        measure(first)?;
        for other in others {
            other.join().unwrap_or_else(|panic| resume_unwind(panic))?;
        }
        Ok(())
    })
}

/// Measures these peers, with `group` echoes to each at a time.
fn measure_part(
    peers: &mut [Peer],
    group: u32,
    answers_tcp: impl Fn(Ipv4Addr) -> bool,
) -> io::Result<()> {
    let answering: Vec<usize> = (0..peers.len())
        .filter(|&index| peers[index].answers())
        .collect();
    if answering.is_empty() {
        return Ok(());
    }

    let mut socket = IcmpSocket::open()?;
    socket.accept_only_own_replies()?;
    let mut syns = Syns::new(peers.len());
    let mut burst =
        |to: &[usize]| send_burst(&mut socket, peers, to, group, &mut syns, &answers_tcp);
    let mut times = burst(&answering)?;

    // A second burst shows whether a lossy endpoint still exists. If its engine stopped during the first, there is no loss to report.
    let mut lossy = answering.clone();
    lossy.retain(|index| times[index].contains(&None));
    if !lossy.is_empty() {
        for (index, more) in burst(&lossy)? {
            let still_answers = more.iter().any(Option::is_some);
            if still_answers {
                times.entry(index).or_default().extend(more);
            } else {
                times.remove(&index);
            }
        }
    }

    // A slow peer gets a second chance, and the faster burst counts.
    let mut slow = answering;
    slow.retain(|index| !lossy.contains(index) && Burst::of(&times[index]).is_slow());
    let again = if slow.is_empty() {
        BTreeMap::new()
    } else {
        burst(&slow)?
    };

    for (index, times) in times {
        let peer = &mut peers[index];
        let first = Burst::of(&times);
        peer.burst = Some(match again.get(&index) {
            Some(second) => first.or_faster(Burst::of(second)),
            None => first,
        });
        if answers_tcp(peer.endpoint) {
            peer.tcp = Some(syns.outcomes[index].clone().unwrap_or(Outcome::Filtered));
        }
    }
    Ok(())
}

/// The SYNs that were sent, by peer.
struct Syns {
    /// The socket of each SYN, with the index of its peer.
    open: Vec<(usize, Socket)>,
    /// The first answer of each peer, or `None` until it has answered.
    outcomes: Vec<Option<Outcome>>,
}

/// Sends one burst to the peers with the indexes `to`. In each round every peer gets one echo, and after every `group` rounds there
/// is a pause for the replies.
fn send_burst(
    socket: &mut IcmpSocket,
    peers: &[Peer],
    to: &[usize],
    group: u32,
    syns: &mut Syns,
    answers_tcp: impl Fn(Ipv4Addr) -> bool,
) -> io::Result<RoundTrips> {
    let slowest = to
        .iter()
        .filter_map(|&index| round_trip_us(&peers[index].small))
        .max()
        .unwrap_or(0);
    let timeout =
        Duration::from_micros(slowest.saturating_mul(4)).clamp(SHORTEST_TIMEOUT, LONGEST_TIMEOUT);

    let mut requests: Vec<Request> = Vec::new();
    let mut sent = Sent::new();
    let mut began = Instant::now();
    for round in 0..BURST_ECHOES {
        let first_of_round = requests.len();
        for index in to {
            let peer = &peers[*index];
            requests.push(Request::new(*index, peer.endpoint, SMALL));
            if SYN_ROUNDS.contains(&round) && answers_tcp(peer.endpoint) {
                syns.send(*index, peer.endpoint);
            }
        }
        sent.extend(socket.send(&mut requests, first_of_round));

        let rounds_sent = round + 1;
        let is_between_groups = rounds_sent < BURST_ECHOES && rounds_sent % group == 0;
        if is_between_groups {
            // The interval includes the time spent sending, and is not cut short by early replies.
            let next_group = began + BURST_INTERVAL;
            socket.receive(&mut sent, &mut requests, next_group)?;
            thread::sleep(next_group.saturating_duration_since(Instant::now()));
            began = Instant::now();
            syns.poll();
        }
    }

    let deadline = Instant::now() + timeout;
    socket.receive(&mut sent, &mut requests, deadline)?;
    syns.wait_until(deadline);

    let mut times = RoundTrips::new();
    for request in requests {
        let time = request.echo.as_ref().and_then(round_trip_us);
        times.entry(request.node).or_default().push(time);
    }
    Ok(times)
}

fn round_trip_us(echo: &Echo) -> Option<u64> {
    match echo {
        Echo::Answered { took_us } => Some(*took_us),
        _ => None,
    }
}

impl Syns {
    fn new(peers: usize) -> Self {
        Self {
            open: Vec::new(),
            outcomes: vec![None; peers],
        }
    }

    /// Sends a SYN to a peer that has not answered one yet.
    fn send(&mut self, index: usize, addr: Ipv4Addr) {
        if self.outcomes[index].is_none() {
            match connect(addr) {
                Ok(socket) => self.open.push((index, socket)),
                Err(error) => self.outcomes[index] = Some(classify_error(&error)),
            }
        }
    }

    /// Records the first answer of each peer.
    fn poll(&mut self) {
        for (index, socket) in &self.open {
            if let Some(outcome) = outcome_of(socket) {
                self.outcomes[*index].get_or_insert(outcome);
            }
        }
    }

    fn wait_until(&mut self, deadline: Instant) {
        self.poll();
        while self.is_waiting() && Instant::now() < deadline {
            thread::sleep(BURST_INTERVAL);
            self.poll();
        }
    }

    fn is_waiting(&self) -> bool {
        self.open
            .iter()
            .any(|(index, _)| self.outcomes[*index].is_none())
    }
}

/// Sends a SYN without waiting for the answer. A connection is reset when the socket is dropped.
fn connect(addr: Ipv4Addr) -> io::Result<Socket> {
    let socket = Socket::new(Domain::IPV4, Type::STREAM, None)?;
    socket.set_nonblocking(true)?;
    socket.set_linger(Some(Duration::ZERO))?;
    match socket.connect(&SocketAddrV4::new(addr, CLOSED_PORT).into()) {
        Err(error) if error.raw_os_error() != Some(libc::EINPROGRESS) => Err(error),
        _ => Ok(socket),
    }
}

fn classify_error(error: &io::Error) -> Outcome {
    crate::network::probe::classify_errno(error.raw_os_error().unwrap_or(libc::EIO))
}

/// The answer to a SYN; `None` if none arrived yet.
fn outcome_of(socket: &Socket) -> Option<Outcome> {
    match socket.take_error() {
        Ok(Some(error)) => Some(classify_error(&error)),
        Ok(None) => socket.peer_addr().is_ok().then_some(Outcome::Open),
        Err(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::network::probe::in_new_namespace;

    fn peer(number: u8) -> Peer {
        Peer {
            node: [127, 0, 1, number].into(),
            endpoint: [127, 0, 0, number].into(),
            mac: String::new(),
            small: Echo::Answered { took_us: 1 },
            full: Echo::Lost,
            sizes: Vec::new(),
            underlay: None,
            capture: None,
            packets: None,
            burst: None,
            tcp: None,
        }
    }

    fn measured(commands: &'static [&'static str]) -> Option<Peer> {
        in_new_namespace(commands, || {
            let mut peers = [peer(2)];
            measure(&mut peers, |_| true).unwrap();
            let [peer] = peers;
            peer
        })
    }

    #[test]
    fn a_healthy_path_loses_nothing_and_answers_the_syn() {
        let Some(peer) = measured(&[]) else {
            return;
        };
        let burst = peer.burst.unwrap();
        assert_eq!((burst.sent, burst.received), (10, 10));
        assert_eq!(
            peer.tcp,
            Some(Outcome::Refused {
                errno: libc::ECONNREFUSED
            })
        );
    }

    #[test]
    fn a_path_that_loses_some_packets_is_measured_twice() {
        let commands = &[
            "nft add table inet t",
            "nft add chain inet t in { type filter hook input priority 0 ; }",
            "nft add rule inet t in icmp type echo-request numgen inc mod 2 == 0 drop",
        ];
        let Some(peer) = measured(commands) else {
            return;
        };
        let burst = peer.burst.unwrap();
        assert_eq!((burst.sent, burst.received), (20, 10));
    }

    #[test]
    fn of_many_peers_only_the_lossy_one_has_loss() {
        let commands = &[
            "nft add table inet t",
            "nft add chain inet t in { type filter hook input priority 0 ; }",
            "nft add rule inet t in ip daddr 127.0.0.200 icmp type echo-request numgen inc mod 2 == 0 drop",
        ];
        let measured = in_new_namespace(commands, || {
            let mut peers: Vec<_> = (2..=200).map(peer).collect();
            measure(&mut peers, |_| false).unwrap();
            peers
        });
        let Some(peers) = measured else { return };
        let lossy = peers.iter().filter(|peer| peer.burst.unwrap().lost() > 0);
        assert_eq!(
            lossy.map(|peer| peer.endpoint).collect::<Vec<_>>(),
            [Ipv4Addr::new(127, 0, 0, 200)]
        );
    }

    #[test]
    fn an_endpoint_that_is_gone_in_the_second_burst_has_no_loss() {
        let commands = &[
            "nft add table inet t",
            "nft add chain inet t in { type filter hook input priority 0 ; }",
            "nft add rule inet t in icmp type echo-request limit rate 1/hour burst 3 packets accept",
            "nft add rule inet t in icmp type echo-request drop",
        ];
        let Some(peer) = measured(commands) else {
            return;
        };
        assert_eq!((peer.burst, peer.tcp), (None, None));
    }

    #[test]
    fn a_path_that_drops_tcp_alone_loses_the_syn() {
        let commands = &[
            "nft add table inet t",
            "nft add chain inet t in { type filter hook input priority 0 ; }",
            "nft add rule inet t in tcp dport 1 drop",
        ];
        let Some(peer) = measured(commands) else {
            return;
        };
        assert_eq!(peer.burst.unwrap().received, 10);
        assert_eq!(peer.tcp, Some(Outcome::Filtered));
        assert!(peer.drops_tcp_only());
    }
}
