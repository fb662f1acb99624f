//! Loss, round-trip time and TCP over an overlay: a burst of small echoes to each node that answers, and a SYN beside it.
//!
//! ICMP checksums are computed by the kernel, TCP checksums often by the network interface. An interface that computes
//! them wrongly inside VXLAN packets breaks TCP alone, which an echo does not show.

use super::echo::{IcmpSocket, Request, SMALL, Sent};
use crate::probe::{BURST_ECHOES, BURST_INTERVAL, burst_group};
use socket2::{Domain, Socket, Type};
use std::collections::BTreeMap;
use std::io;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::panic::resume_unwind;
use std::thread;
use std::time::{Duration, Instant};
use swarm_facts::link::{Burst, Outcome};
use swarm_facts::overlay::{Echo, Peer};

/// How long the last replies may take: four times the round-trip time of the slowest peer, within these limits.
const TIMEOUT: Duration = Duration::from_millis(300);
const LONGEST_TIMEOUT: Duration = Duration::from_millis(1000);
/// The echoes before which unanswered SYNs are repeated, each from a new port.
const SYN_AT: [u32; 3] = [0, 4, 8];
/// A port that nothing listens on (tcpmux): a reset is the expected answer, and an open port is an answer as well.
const CLOSED_PORT: u16 = 1;
/// A further thread pays off from this many peers on.
const PEERS_PER_THREAD: usize = 8;
const MAX_THREADS: usize = 4;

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
    let group = burst_group(peers.len());
    let measure = &|part: &mut [Peer]| measure_part(part, group, &answers_tcp);
    let mut parts = peers.chunks_mut(peers.len().div_ceil(threads).max(PEERS_PER_THREAD));
    let Some(first) = parts.next() else {
        return Ok(());
    };
    thread::scope(|scope| {
        let others =
            parts.map(|part| thread::Builder::new().spawn_scoped(scope, move || measure(part)));
        let others = others.collect::<io::Result<Vec<_>>>()?;
        measure(first)?;
        others
            .into_iter()
            .try_for_each(|other| other.join().unwrap_or_else(|panic| resume_unwind(panic)))
    })
}

/// Measures these peers, with `group` echoes to each at a time.
///
/// Where echoes are lost, a second burst shows whether the endpoint is still there: one whose engine stopped in the middle
/// of the first has no loss to report.
fn measure_part(
    peers: &mut [Peer],
    group: u32,
    answers_tcp: impl Fn(Ipv4Addr) -> bool,
) -> io::Result<()> {
    let answering: Vec<usize> = (0..peers.len())
        .filter(|at| peers.get(*at).is_some_and(Peer::answers))
        .collect();
    if answering.is_empty() {
        return Ok(());
    }
    let mut socket = IcmpSocket::open()?;
    socket.accept_only_own_replies()?;
    let mut syns = Syns::new(peers.len());
    let mut burst = |to: &[usize]| send(&mut socket, peers, to, group, &mut syns, &answers_tcp);
    let mut times = burst(&answering)?;
    let lossy: Vec<usize> = answering
        .iter()
        .copied()
        .filter(|at| times.get(at).is_some_and(|it| it.contains(&None)))
        .collect();
    if !lossy.is_empty() {
        for (at, more) in burst(&lossy)? {
            if more.iter().any(Option::is_some) {
                times.entry(at).or_default().extend(more);
            } else {
                times.remove(&at);
            }
        }
    }
    let is_slow =
        |at: &usize| !lossy.contains(at) && times.get(at).is_some_and(|it| Burst::of(it).is_slow());
    let slow: Vec<usize> = answering.into_iter().filter(is_slow).collect();
    let again = if slow.is_empty() {
        BTreeMap::new()
    } else {
        burst(&slow)?
    };
    for (at, times) in times {
        let Some(peer) = peers.get_mut(at) else {
            continue;
        };
        let first = Burst::of(&times);
        peer.burst = Some(
            again
                .get(&at)
                .map_or(first, |again| first.or_faster(Burst::of(again))),
        );
        if answers_tcp(peer.endpoint) {
            peer.tcp = Some(
                syns.outcomes
                    .get(at)
                    .cloned()
                    .flatten()
                    .unwrap_or(Outcome::Filtered),
            );
        }
    }
    Ok(())
}

/// The SYNs that were sent, by peer.
struct Syns {
    open: Vec<(usize, Socket)>,
    outcomes: Vec<Option<Outcome>>,
}

/// Sends a burst to these peers, and gives the round-trip times in microseconds in the order sent, `None` for a lost echo.
fn send(
    socket: &mut IcmpSocket,
    peers: &[Peer],
    to: &[usize],
    group: u32,
    syns: &mut Syns,
    answers_tcp: impl Fn(Ipv4Addr) -> bool,
) -> io::Result<BTreeMap<usize, Vec<Option<u64>>>> {
    let rtt_us = |at: &usize| match peers.get(*at)?.small {
        Echo::Answered { took_us } => Some(took_us),
        _ => None,
    };
    let slowest = to.iter().filter_map(rtt_us).max().unwrap_or(0);
    let timeout = Duration::from_micros(slowest.saturating_mul(4)).clamp(TIMEOUT, LONGEST_TIMEOUT);
    let mut requests: Vec<Request> = Vec::new();
    let mut sent = Sent::new();
    let mut began = Instant::now();
    for round in 0..BURST_ECHOES {
        let from = requests.len();
        for at in to {
            let Some(peer) = peers.get(*at) else { continue };
            requests.push(Request {
                node: *at,
                to: peer.endpoint,
                size: SMALL,
                echo: None,
            });
            if SYN_AT.contains(&round) && answers_tcp(peer.endpoint) {
                syns.send(*at, peer.endpoint);
            }
        }
        sent.extend(socket.send(&mut requests, from));
        let last = round + 1 == BURST_ECHOES;
        if !last && (round + 1) % group != 0 {
            continue;
        }
        // The time that sending took is part of the interval.
        let until = if last {
            Instant::now() + timeout
        } else {
            began + BURST_INTERVAL
        };
        socket.receive(&mut sent, &mut requests, until)?;
        // Replies that are all there leave time until the next round.
        if !last {
            thread::sleep(until.saturating_duration_since(Instant::now()));
        }
        began = Instant::now();
        syns.collect();
        while last && syns.is_waiting() && Instant::now() < until {
            thread::sleep(BURST_INTERVAL);
            syns.collect();
        }
    }
    let mut times: BTreeMap<usize, Vec<Option<u64>>> = BTreeMap::new();
    for request in requests {
        times
            .entry(request.node)
            .or_default()
            .push(match request.echo {
                Some(Echo::Answered { took_us }) => Some(took_us),
                _ => None,
            });
    }
    Ok(times)
}

impl Syns {
    fn new(peers: usize) -> Self {
        Self {
            open: Vec::new(),
            outcomes: vec![None; peers],
        }
    }

    /// Sends a SYN to a peer that has not answered one yet.
    fn send(&mut self, at: usize, addr: Ipv4Addr) {
        if self.outcomes.get(at) == Some(&None) {
            match connect(addr) {
                Ok(socket) => self.open.push((at, socket)),
                Err(outcome) => self.set(at, outcome),
            }
        }
    }

    fn collect(&mut self) {
        let answered: Vec<_> = self
            .open
            .iter()
            .filter_map(|(at, socket)| Some((*at, outcome_of(socket)?)))
            .collect();
        for (at, outcome) in answered {
            self.set(at, outcome);
        }
    }

    /// Whether a peer has not answered yet.
    fn is_waiting(&self) -> bool {
        self.open
            .iter()
            .any(|(at, _)| self.outcomes.get(*at) == Some(&None))
    }

    fn set(&mut self, at: usize, outcome: Outcome) {
        if let Some(answer) = self.outcomes.get_mut(at).filter(|answer| answer.is_none()) {
            *answer = Some(outcome);
        }
    }
}

/// Sends a SYN without waiting for the answer. A connection is reset when the socket is dropped.
fn connect(addr: Ipv4Addr) -> Result<Socket, Outcome> {
    let open = || -> io::Result<Socket> {
        let socket = Socket::new(Domain::IPV4, Type::STREAM, None)?;
        socket.set_nonblocking(true)?;
        socket.set_linger(Some(Duration::ZERO))?;
        match socket.connect(&SocketAddrV4::new(addr, CLOSED_PORT).into()) {
            Err(error) if error.raw_os_error() != Some(libc::EINPROGRESS) => Err(error),
            _ => Ok(socket),
        }
    };
    open().map_err(|error| crate::probe::outcome(error.raw_os_error().unwrap_or(libc::EIO)))
}

/// The answer to a SYN; `None` if none arrived yet.
fn outcome_of(socket: &Socket) -> Option<Outcome> {
    match socket.take_error() {
        Ok(Some(error)) => Some(crate::probe::outcome(
            error.raw_os_error().unwrap_or(libc::EIO),
        )),
        Ok(None) => socket.peer_addr().is_ok().then_some(Outcome::Open),
        Err(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::probe::in_new_namespace;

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
