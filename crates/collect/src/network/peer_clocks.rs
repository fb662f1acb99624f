//! Measures the clocks of the other nodes with ICMP timestamp requests (RFC 792), which a kernel answers for any sender.
//!
//! Each node gets one packet, and replies with its time of day in milliseconds.

use crate::network::ip::{self, u16_at};
use crate::{Artifact, Session, io_gap};
use socket2::{Domain, Protocol, Socket, Type};
use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, SocketAddrV4, UdpSocket};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};
use swarm_facts::artifact;
use swarm_facts::link::PeerClock;
use tracing::debug;

const TIMESTAMP_REQUEST: u8 = 13;
const TIMESTAMP_REPLY: u8 = 14;

// The offsets of the fields of a timestamp message.
const IDENTIFIER_OFFSET: usize = 4;
const ORIGINATE_OFFSET: usize = 8;
const RECEIVE_OFFSET: usize = 12;
const TRANSMIT_OFFSET: usize = 16;

const MILLIS_PER_DAY: u32 = 86_400_000;

pub(crate) async fn collect_peer_clocks(session: &Session) -> Vec<Artifact> {
    let peers = session.peer_addresses().await;
    let timeout = session.options.probe_deadline;
    let read = move || {
        measure_clocks(&peers, timeout).map_err(|error| io_gap(&error, "open a raw socket"))
    };
    session
        .collect_from_network::<artifact::Clocks>("ICMP timestamps", read)
        .await
}

/// Sends a request to each peer, and waits until all have replied or the timeout is over.
fn measure_clocks(peers: &[IpAddr], timeout: Duration) -> io::Result<Vec<PeerClock>> {
    let socket = UdpSocket::from(Socket::new(
        Domain::IPV4,
        Type::RAW,
        Some(Protocol::ICMPV4),
    )?);
    let identifier = u16::try_from(std::process::id() & 0xffff).unwrap_or_default();
    let mut offsets: BTreeMap<IpAddr, Option<i64>> =
        peers.iter().map(|addr| (*addr, None)).collect();
    let deadline = Instant::now() + timeout;

    let mut waiting = 0;
    for addr in peers {
        if let IpAddr::V4(addr) = addr
            && socket
                .send_to(
                    &build_request(identifier, millis_since_midnight()),
                    SocketAddrV4::new(*addr, 0),
                )
                .is_ok()
        {
            waiting += 1;
        }
    }

    let mut packet = [0; 128];
    while waiting > 0 {
        let left = deadline.saturating_duration_since(Instant::now());
        if left.is_zero() {
            break;
        }
        socket.set_read_timeout(Some(left))?;
        let size = match socket.recv(&mut packet) {
            Ok(size) => size,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
            Err(_) => break,
        };

        // A raw socket receives all ICMP packets. Only the first reply of each peer counts.
        if let Some((addr, ahead)) =
            parse_reply(&packet[..size], identifier, millis_since_midnight())
            && let Some(clock) = offsets.get_mut(&addr)
            && clock.is_none()
        {
            debug!("probe clock {addr}: {ahead} ms ahead");
            *clock = Some(ahead);
            waiting -= 1;
        }
    }

    Ok(offsets
        .into_iter()
        .map(|(addr, ahead_ms)| PeerClock { addr, ahead_ms })
        .collect())
}

/// ICMP timestamps count from midnight UTC.
fn millis_since_midnight() -> u32 {
    let since = SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .unwrap_or_default();
    u32::try_from(since.as_millis() % u128::from(MILLIS_PER_DAY)).unwrap_or_default()
}

fn build_request(identifier: u16, now: u32) -> Vec<u8> {
    let mut packet = vec![TIMESTAMP_REQUEST, 0, 0, 0]; // Type, code and checksum.
    packet.extend(identifier.to_be_bytes());
    packet.extend([0, 1]); // Sequence number.
    packet.extend(now.to_be_bytes());
    packet.extend([0; 8]); // The peer fills in its receive and transmit times.

    let checksum = ip::internet_checksum(&packet);
    packet[2..4].copy_from_slice(&checksum.to_be_bytes());
    packet
}

/// Returns the sender of a reply to our request, and how many milliseconds its clock is ahead.
fn parse_reply(packet: &[u8], identifier: u16, arrived: u32) -> Option<(IpAddr, i64)> {
    let ip::IpPacket {
        from,
        payload: icmp,
        ..
    } = ip::parse(packet)?;
    if *icmp.first()? != TIMESTAMP_REPLY || u16_at(icmp, IDENTIFIER_OFFSET)? != identifier {
        return None;
    }

    let sent = read_timestamp(icmp, ORIGINATE_OFFSET)?;
    let peer_received = read_timestamp(icmp, RECEIVE_OFFSET)?;
    let peer_replied = read_timestamp(icmp, TRANSMIT_OFFSET)?;
    // Averaging both directions cancels the travel time.
    let ahead = (time_difference(sent, peer_received) + time_difference(arrived, peer_replied)) / 2;
    Some((from, ahead))
}

fn read_timestamp(icmp: &[u8], offset: usize) -> Option<u32> {
    let bytes = <[u8; 4]>::try_from(icmp.get(offset..offset + 4)?).ok()?;
    let time = u32::from_be_bytes(bytes);
    // A peer sets the highest bit if its value is not a time of day.
    (time < MILLIS_PER_DAY).then_some(time)
}

/// Returns the shortest signed distance between two times of day, which may cross midnight.
fn time_difference(from: u32, to: u32) -> i64 {
    let day = i64::from(MILLIS_PER_DAY);
    (i64::from(to) - i64::from(from) + day + day / 2).rem_euclid(day) - day / 2
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::network::probe::in_new_namespace;

    /// Parses a reply from 192.0.2.2, whose clock showed `there` between our times `asked` and `arrived`.
    fn answered(asked: u32, there: u32, arrived: u32) -> Option<(IpAddr, i64)> {
        let mut packet = vec![
            0x45, 0, 0, 40, 0, 0, 0, 0, 64, 1, 0, 0, 192, 0, 2, 2, 192, 0, 2, 1,
        ];
        packet.extend([TIMESTAMP_REPLY, 0, 0, 0, 0, 7, 0, 1]);
        [asked, there, there]
            .iter()
            .for_each(|time| packet.extend(time.to_be_bytes()));
        parse_reply(&packet, 7, arrived)
    }

    #[test]
    fn a_clock_is_ahead_or_behind_also_over_midnight() {
        let addr = IpAddr::from([192, 0, 2, 2]);
        assert_eq!(answered(1000, 1001, 1002), Some((addr, 0)));
        assert_eq!(answered(1000, 91_001, 1002), Some((addr, 90_000)));
        assert_eq!(
            answered(1000, MILLIS_PER_DAY - 998, 1004),
            Some((addr, -2000))
        );
        assert_eq!(answered(1000, 1 << 31, 1002), None);
    }

    #[test]
    fn the_kernel_tells_its_time() {
        let here = IpAddr::from([127, 0, 0, 1]);
        let absent = IpAddr::from([192, 0, 2, 9]);
        let clocks = in_new_namespace(&[], move || {
            measure_clocks(&[here, absent], Duration::from_millis(300)).unwrap()
        });
        let Some(clocks) = clocks else { return };
        assert!(
            clocks[0].ahead_ms.is_some_and(|ahead| ahead.abs() < 50),
            "{clocks:?}"
        );
        assert_eq!(
            clocks[1],
            PeerClock {
                addr: absent,
                ahead_ms: None
            }
        );
    }
}
