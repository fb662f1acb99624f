//! ICMP echoes.

use super::{BURST_ECHOES, BURST_INTERVAL, classify_errno};
use crate::join_all;
use std::net::IpAddr;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU16, Ordering};
use std::time::{Duration, Instant};
use surge_ping::{Client, Config, ICMP, IcmpPacket, PingIdentifier, PingSequence, SurgeError};
use swarm_facts::link::{Burst, Outcome};

/// The number of echoes to a silent peer: one packet may be lost.
const TRIES: u32 = 2;

/// The timeout of an echo of a burst is four times the expected round-trip time, within these limits.
const MIN_ECHO_TIMEOUT: Duration = Duration::from_millis(300);
const MAX_ECHO_TIMEOUT: Duration = Duration::from_millis(1000);

/// One socket for each address family, opened on first use. If that fails, its errno is kept.
#[derive(Default)]
pub(super) struct Echoes {
    v4: OnceLock<Result<Client, i32>>,
    v6: OnceLock<Result<Client, i32>>,
    sequence: AtomicU16,
}

impl Echoes {
    /// Sends echoes to a peer until one is answered. All share the deadline.
    pub(super) async fn echo(&self, addr: IpAddr, deadline: Duration) -> Outcome {
        let (cell, kind) = match addr {
            IpAddr::V4(_) => (&self.v4, ICMP::V4),
            IpAddr::V6(_) => (&self.v6, ICMP::V6),
        };
        let client = match cell.get_or_init(|| open_client(kind)) {
            Ok(client) => client,
            Err(errno) => return Outcome::NotSent { errno: *errno },
        };

        let number = self.sequence.fetch_add(1, Ordering::Relaxed);
        let mut pinger = client.pinger(addr, PingIdentifier(identifier())).await;
        pinger.timeout(deadline / TRIES);
        for _ in 0..TRIES {
            match pinger.ping(PingSequence(number), &[0; 32]).await {
                Ok((packet, _)) if is_reply(&packet) => return Outcome::Open,
                // A router, or this node itself without an answer to ARP, reports the peer as unreachable.
                Ok(_) => {
                    return Outcome::Unreachable {
                        errno: libc::EHOSTUNREACH,
                    };
                }
                Err(SurgeError::IOError(error)) => {
                    return classify_send_error(error.raw_os_error().unwrap_or(libc::EIO));
                }
                // No reply came in time, so try again.
                Err(_) => {}
            }
        }
        Outcome::Filtered
    }

    /// Measures loss and round-trip times of a peer whose first echo took `first_us`. The echoes leave in groups of `group_size`.
    pub(super) async fn burst(
        &self,
        addr: IpAddr,
        first_us: u64,
        group_size: u32,
    ) -> Option<Burst> {
        let first = self.one_burst(addr, first_us, group_size).await?;

        // On a host that is short of CPU time, slow replies look lost, so measure again with a timeout that fits them.
        let is_near_timeout = Duration::from_micros(first.rtt_us) > MIN_ECHO_TIMEOUT / 3;
        if first.lost() > 0 && is_near_timeout {
            return self.one_burst(addr, first.rtt_us, group_size).await;
        }
        // A busy host sometimes reads replies late, whereas a slow path delays a second burst too.
        if first.is_slow()
            && let Some(second) = self.one_burst(addr, first_us, group_size).await
        {
            return Some(first.or_faster(second));
        }
        Some(first)
    }

    async fn one_burst(
        &self,
        addr: IpAddr,
        expected_rtt_us: u64,
        group_size: u32,
    ) -> Option<Burst> {
        let client = match addr {
            IpAddr::V4(_) => self.v4.get(),
            IpAddr::V6(_) => self.v6.get(),
        };
        let client = client?.as_ref().ok()?;
        let timeout = MIN_ECHO_TIMEOUT
            .max(Duration::from_micros(expected_rtt_us.saturating_mul(4)))
            .min(MAX_ECHO_TIMEOUT);

        let echoes = (0..BURST_ECHOES).map(|index| async move {
            // The first group skips the sleep, because even a zero sleep lasts until the timer's next tick.
            if index >= group_size {
                tokio::time::sleep(BURST_INTERVAL * (index / group_size)).await;
            }
            self.measure_echo(client, addr, timeout).await
        });
        Some(Burst::of(&join_all(echoes).await))
    }

    /// Returns the round-trip time in microseconds, or `None` if the echo is lost.
    async fn measure_echo(&self, client: &Client, addr: IpAddr, timeout: Duration) -> Option<u64> {
        let number = self.sequence.fetch_add(1, Ordering::Relaxed);
        let mut pinger = client.pinger(addr, PingIdentifier(identifier())).await;
        pinger.timeout(timeout);

        let began = Instant::now();
        match pinger.ping(PingSequence(number), &[0; 32]).await {
            Ok((packet, _)) if is_reply(&packet) => u64::try_from(began.elapsed().as_micros()).ok(),
            _ => None,
        }
    }
}

/// Whether a packet is an echo reply and not an error (RFC 792, RFC 4443).
fn is_reply(packet: &IcmpPacket) -> bool {
    const ECHO_REPLY_V4: u8 = 0;
    const ECHO_REPLY_V6: u8 = 129;
    match packet {
        IcmpPacket::V4(packet) => packet.get_icmp_type().0 == ECHO_REPLY_V4,
        IcmpPacket::V6(packet) => packet.get_icmpv6_type().0 == ECHO_REPLY_V6,
    }
}

/// A ping socket if the system allows it, otherwise a raw one, which needs a privilege.
fn open_client(kind: ICMP) -> Result<Client, i32> {
    let config = Config::builder().kind(kind).build();
    Client::new(&config).map_err(|error| error.raw_os_error().unwrap_or(libc::EPERM))
}

/// An echo cannot be refused; such an errno comes from this node.
fn classify_send_error(errno: i32) -> Outcome {
    match classify_errno(errno) {
        Outcome::Refused { errno } => Outcome::NotSent { errno },
        other => other,
    }
}

/// The identifier of our echoes on raw sockets. The kernel assigns that of ping sockets.
fn identifier() -> u16 {
    u16::try_from(std::process::id() & 0xffff).unwrap_or_default()
}
