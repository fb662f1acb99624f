//! Packets of the swarm that the firewall of a node blocked and logged.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use swarm_catalogue::{ErrorClass, has_error};
use swarm_facts::host::{Address, Protocol};
use swarm_facts::log::{Line, Log, Program};
use swarm_facts::swarm::{DATA_PATH_PORT, GOSSIP_PORT, MANAGER_PORT};
use swarm_facts::{Host, SignedDuration, Sourced};
use swarm_model::links::gossip::gossip_members::joined_addr;
use swarm_model::links::local_addresses::is_private;
use swarm_model::links::open_port::{Direction, open_port};
use swarm_model::{CheckContext, Confidence, Evidence, Findings, Flow, Subject, freshness};

/// The last packet must not be older than this: firewalls log a few packets a minute at most.
const MAX_PACKET_AGE: SignedDuration = freshness::PERIODIC;
/// Fewer packets than this from one node to one port are ignored.
const MIN_PACKETS: u32 = 3;
/// How many log lines a finding quotes after the first one.
const MAX_FURTHER_LINES: usize = 3;

/// A packet in the log of the kernel (`nf_log`).
#[derive(Debug, PartialEq, Eq)]
struct Packet {
    from: IpAddr,
    port: u16,
    protocol: Protocol,
    /// Whether the sender is in the network of this node, as far as the addresses show.
    is_from_same_subnet: bool,
}

impl Packet {
    /// Parses a blocked incoming packet to a swarm port. Returns `None` for any other message.
    ///
    /// A message reads `[UFW BLOCK] IN=ens3 OUT= SRC=192.0.2.11 DST=192.0.2.10 PROTO=UDP DPT=4789`.
    fn parse(message: &str) -> Option<Self> {
        let (prefix, fields) = message.split_once("IN=")?;
        if !has_error(ErrorClass::PacketBlocked, prefix) {
            return None;
        }

        let field = |name: &str| {
            fields
                .split(' ')
                .find_map(|field| field.strip_prefix(name)?.strip_prefix('='))
        };
        // A packet without an input interface was sent by this node, and one with an output interface was forwarded.
        let lacks_input_interface = fields.starts_with(' ');
        if lacks_input_interface || !field("OUT")?.is_empty() {
            return None;
        }

        let protocol = match field("PROTO")? {
            "TCP" => Protocol::Tcp,
            "UDP" => Protocol::Udp,
            _ => return None,
        };
        let port = field("DPT")?.parse().ok()?;
        let is_swarm_port = matches!(
            (port, protocol),
            (MANAGER_PORT | GOSSIP_PORT, Protocol::Tcp)
                | (GOSSIP_PORT | DATA_PATH_PORT, Protocol::Udp)
        );

        let from: IpAddr = field("SRC")?.parse().ok()?;
        let to: IpAddr = field("DST")?.parse().ok()?;
        // The log does not show the length of the prefix, so the usual one is assumed.
        let is_from_same_subnet = Address {
            addr: to,
            prefix: if to.is_ipv4() { 24 } else { 64 },
        }
        .covers(from);
        is_swarm_port.then_some(Self {
            from,
            port,
            protocol,
            is_from_same_subnet,
        })
    }
}

/// The logged packets from one sender to one port.
struct Tally<'a> {
    packets: u32,
    last: &'a Line,
}

/// Counts the packets by sender, port and protocol, and keeps the flows that are still being blocked.
fn count_blocked_packets<'a>(
    log: &'a Sourced<Log>,
    ctx: &CheckContext<'_>,
) -> BTreeMap<(IpAddr, u16, Protocol), Tally<'a>> {
    let now = log.now(ctx.snapshot.taken);

    let mut blocked = BTreeMap::new();
    for line in log
        .lines
        .iter()
        .filter(|line| line.age(now) <= freshness::RECENT.as_secs())
    {
        if line.program != Program::Kernel {
            continue;
        }
        let Some(packet) = Packet::parse(&line.message) else {
            continue;
        };
        // Scanners on the Internet try every port, and blocking them is right.
        let may_be_from_node =
            packet.is_from_same_subnet || is_private(packet.from) || is_node(packet.from, log, ctx);
        if !may_be_from_node {
            continue;
        }

        let tally = blocked
            .entry((packet.from, packet.port, packet.protocol))
            .or_insert(Tally {
                packets: 0,
                last: line,
            });
        tally.packets += line.repeated.max(1);
        tally.last = line;
    }

    blocked.retain(|_, tally| {
        tally.packets >= MIN_PACKETS && tally.last.age(now) <= MAX_PACKET_AGE.as_secs()
    });
    blocked
}

/// Reports the swarm ports that the firewall has logged as blocked. Returns whether there were any.
pub(in crate::host) fn report_logged(
    host: &Host,
    log: &Sourced<Log>,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) -> bool {
    let blocked = count_blocked_packets(log, ctx);
    let Some(first) = blocked.values().next() else {
        return false;
    };

    let peers: BTreeSet<String> = blocked
        .keys()
        .map(|(from, ..)| ctx.name_of(*from).to_string())
        .collect();
    let flows: BTreeSet<Flow> = blocked
        .keys()
        .map(|&(_, port, protocol)| Flow { protocol, port })
        .collect();
    let ports = flows
        .iter()
        .map(Flow::to_string)
        .collect::<Vec<_>>()
        .join(", ");
    let packets: u32 = blocked.values().map(|tally| tally.packets).sum();
    let summary = headline!(
        "the firewall of {} blocks {} from {} ({packets} packets logged in 10 min)",
        host.name,
        ports,
        peers.into_iter().collect::<Vec<_>>().join(", ")
    );

    let finding = out.report(host, summary, Evidence::log(log, first.last));
    finding.with_all(
        blocked
            .values()
            .skip(1)
            .take(MAX_FURTHER_LINES)
            .map(|tally| Evidence::log(log, tally.last)),
    );
    for (from, port, protocol) in blocked.keys() {
        let name = ctx.name_of(*from);
        finding
            .also_affects(Subject::Node(name.clone()))
            .between([name]);
        finding.about(Flow {
            protocol: *protocol,
            port: *port,
        });
    }

    let steps = flows
        .iter()
        .flat_map(|port| open_port(host.name.clone(), *port, Direction::In, host).steps);
    let remedy = remedy!("shared/open-firewall", host, port = ports).then(steps);
    finding.confidence(Confidence::Medium).remedy(remedy);
    true
}

/// Whether gossip or the managers know a node with this address.
fn is_node(addr: IpAddr, log: &Log, ctx: &CheckContext<'_>) -> bool {
    ctx.known_name(addr).is_some()
        || log
            .lines
            .iter()
            .any(|line| joined_addr(&line.message) == Some(addr))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_the_packets_that_were_blocked() {
        let parse = |prefix: &str, rest: &str| {
            Packet::parse(&format!(
                "{prefix}IN=ens3 OUT= MAC=fa:16 SRC=192.0.2.11 DST=192.0.2.10 LEN=134 TTL=64 {rest}"
            ))
        };
        let vxlan = "PROTO=UDP SPT=41000 DPT=4789 LEN=114 ";
        let packet = Packet {
            from: "192.0.2.11".parse().unwrap(),
            port: 4789,
            protocol: Protocol::Udp,
            is_from_same_subnet: true,
        };
        for prefix in [
            "[UFW BLOCK] ",
            "filter_IN_public_REJECT: ",
            "FINAL_REJECT: ",
            "IPTables-Dropped: ",
        ] {
            assert_eq!(parse(prefix, vxlan).as_ref(), Some(&packet), "{prefix}");
        }
        assert_eq!(parse("[UFW ALLOW] ", vxlan), None);
        assert_eq!(
            parse(
                "[UFW BLOCK] ",
                "PROTO=TCP SPT=41000 DPT=443 WINDOW=1024 SYN"
            ),
            None
        );
        let forwarded = "[UFW BLOCK] IN=eth0 OUT=docker_gwbridge SRC=192.0.2.11 DST=172.18.0.3 PROTO=TCP SPT=1 DPT=7946 SYN";
        assert_eq!(Packet::parse(forwarded), None);
        assert_eq!(
            Packet::parse(
                "[UFW BLOCK] IN= OUT=eth0 SRC=192.0.2.10 DST=192.0.2.11 PROTO=UDP SPT=1 DPT=4789 LEN=9"
            ),
            None
        );
    }
}
