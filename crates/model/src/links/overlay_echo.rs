//! The echoes of one node over every overlay that this node shares with it.

use super::reachability::Reach;
use crate::links::gossip::gossip_datagrams::member_without_udp;
use crate::links::gossip::gossip_members::{self, Event};
use crate::{Evidence, Findings, Flow, Thresholds};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use swarm_catalogue::{Kind, shows};
use swarm_facts::link::Outcome;
use swarm_facts::log::{Line, Log};
use swarm_facts::network::Network;
use swarm_facts::overlay::{Capture, DataPlane, Echo, EchoPath, Overlay, Peer, SizedEcho};
use swarm_facts::swarm::{SwarmState, saved_ip};
use swarm_facts::{Gap, GapReason, Host, SignedDuration, Sourced, Timestamp};

/// The echoes of one node over every shared overlay.
pub struct NodeEchoes<'a> {
    /// The address to which VXLAN packets for the node are sent.
    pub node: IpAddr,
    /// One entry for each overlay.
    pub echoes: Vec<OverlayEcho<'a>>,
}

/// The echoes of one node over one overlay.
#[derive(Clone, Copy)]
pub struct OverlayEcho<'a> {
    /// The overlay.
    pub overlay: &'a Overlay,
    /// Its state in the kernel.
    pub plane: &'a DataPlane,
    /// The node, with its echoes.
    pub peer: &'a Peer,
}

/// The echoes by node.
pub fn by_node(overlays: &[Overlay]) -> Vec<NodeEchoes<'_>> {
    let mut nodes: BTreeMap<IpAddr, Vec<OverlayEcho<'_>>> = BTreeMap::new();
    for overlay in overlays {
        let Ok(plane) = &overlay.data_plane else {
            continue;
        };
        for peer in &plane.peers {
            nodes.entry(peer.node).or_default().push(OverlayEcho {
                overlay,
                plane,
                peer,
            });
        }
    }
    nodes
        .into_iter()
        .map(|(node, echoes)| NodeEchoes { node, echoes })
        .collect()
}

/// The overlays of a host. Those that could not be read, and nodes that were not probed, leave it inconclusive.
pub fn probed_overlays<'a>(
    host: &'a Host,
    out: &mut Findings<'_>,
) -> Result<&'a Sourced<Vec<Overlay>>, Gap> {
    let overlays = host.overlays.get()?;
    for overlay in overlays.iter() {
        let why = match &overlay.data_plane {
            Err(why) => why.clone(),
            Ok(DataPlane { not_probed: 0, .. }) => continue,
            Ok(DataPlane { not_probed, .. }) => GapReason::NotAsked {
                reason: format!(
                    "{not_probed} more nodes on {} were not probed",
                    overlay.name
                ),
            },
        };
        out.inconclusive(
            host,
            Gap {
                source: overlays.source.clone(),
                why,
            },
        );
    }
    Ok(overlays)
}

impl<'a> NodeEchoes<'a> {
    /// The echoes over encrypted overlays, or over the others.
    pub fn over(&self, encrypted: bool) -> impl Iterator<Item = &OverlayEcho<'a>> {
        self.echoes
            .iter()
            .filter(move |echo| echo.overlay.encrypted == encrypted)
    }

    /// Whether the node answered over any encrypted overlay, or over any other.
    pub fn answers(&self, encrypted: bool) -> bool {
        self.over(encrypted).any(|echo| echo.peer.answers())
    }

    /// Whether the node answered over no overlay.
    pub fn is_silent(&self) -> bool {
        self.echoes.iter().all(|echo| !echo.peer.answers())
    }

    /// Whether the node answered on the underlay. It is only probed there if it is silent on an overlay.
    pub fn answers_on_underlay(&self) -> bool {
        self.echoes
            .iter()
            .filter_map(|echo| echo.peer.underlay.as_ref())
            .any(Echo::answered)
    }

    /// How far the echoes got; `None` if no packets were captured.
    pub fn path(&self, encrypted: bool) -> Option<EchoPath> {
        let captured = self.over(encrypted).filter_map(|echo| echo.peer.capture);
        let sum = |sum: Capture, one: Capture| Capture {
            sent: sum.sent + one.sent,
            received: sum.received + one.received,
            answers: sum.answers + one.answers,
        };
        captured.reduce(sum).map(Capture::path)
    }
}

impl OverlayEcho<'_> {
    /// Whether echoes get no answer: all of them, the large ones, or a part.
    pub fn is_lossy(&self, thresholds: Thresholds) -> bool {
        let lost = |echo: &Echo| matches!(echo, Echo::Lost);
        let burst = self
            .peer
            .burst
            .is_some_and(|burst| thresholds.is_lossy(burst));
        lost(&self.peer.small) || lost(&self.peer.full) || burst
    }

    /// The port of the data plane, such as `4789/udp`.
    pub fn port(&self) -> Flow {
        Flow::udp(self.plane.port)
    }

    /// The echoes with their results, on one line.
    pub fn describe(&self) -> String {
        let Self {
            overlay,
            plane,
            peer,
        } = self;
        // These two are sent a second time if the first is lost.
        let [small, full] = [&peer.small, &peer.full].map(|echo| describe_echo(echo, "lost twice"));
        let captured = |Capture {
                            sent,
                            received,
                            answers,
                        }| {
            if overlay.encrypted {
                format!("{sent} ESP packets sent, {received} received")
            } else {
                format!("{sent} VXLAN packets sent, {received} received ({answers} echo replies)")
            }
        };
        let (name, port, node) = (&overlay.name, self.port(), peer.node);
        let parts = [
            Some(format!(
                "small echo {small}, echo of {} bytes {full}",
                plane.mtu
            )),
            peer.tcp
                .as_ref()
                .map(|tcp| format!("TCP {}", describe_tcp(tcp))),
            peer.burst.map(|burst| format!("burst: {burst}")),
            peer.underlay
                .as_ref()
                .map(|it| format!("underlay echo to {node} {}", describe_echo(it, "lost"))),
            peer.capture
                .map(|capture| format!("captured: {}", captured(capture))),
            peer.packets
                .map(|packets| format!("{packets} packets sent")),
        ];
        let parts = Vec::from_iter(parts.into_iter().flatten()).join("; ");
        format!(
            "{name} (VNI {}, {port}) to {} on {node}: {parts}",
            plane.vni, peer.endpoint
        )
    }

    /// The echoes of sizes between small and full; `None` if none was sent.
    pub fn describe_sizes(&self) -> Option<String> {
        let one = |sized: &SizedEcho| {
            format!(
                "{} {}",
                sized.size,
                if sized.echo.answered() {
                    "answered"
                } else {
                    "lost"
                }
            )
        };
        let all: Vec<_> = self.peer.sizes.iter().map(one).collect();
        (!all.is_empty()).then(|| format!("sizes between: {}", all.join(", ")))
    }
}

/// An echo, with these words if it was lost.
fn describe_echo(echo: &Echo, lost: &str) -> String {
    match echo {
        Echo::Answered { took_us } => format!("answered in {took_us} us"),
        Echo::Lost => lost.into(),
        Echo::TooBig { mtu: 0 } => "too big".into(),
        Echo::TooBig { mtu } => format!("too big, path MTU {mtu}"),
        Echo::NotSent { errno } => format!("not sent (errno {errno})"),
    }
}

/// A SYN to a port that nothing listens on: a reset is the expected answer.
fn describe_tcp(outcome: &Outcome) -> &'static str {
    match outcome {
        Outcome::Open | Outcome::Refused { .. } => "SYN answered",
        Outcome::Filtered => "SYN lost",
        Outcome::Unreachable { .. } => "SYN rejected with an ICMP error",
        Outcome::NotSent { .. } => "SYN not sent",
    }
}

/// How long after a node joined gossip its endpoints may still be missing here, and ours there; the longest seen
/// was 2.5 s.
pub const JOIN_GRACE: SignedDuration = SignedDuration::from_secs(10);
/// The same for a node that gossip had given up: its endpoints were forgotten, and come back with the bulk sync
/// that each node does with one other node every 30 s.
pub const REJOIN_GRACE: SignedDuration = SignedDuration::from_secs(45);
/// A refutation counts if this node failed to reach others this often, this shortly before. A busy node is
/// suspected now and then and refutes it at once; no other node removes its endpoints.
const MIN_FAILED_PROBES: usize = 2;
const CUT_OFF_WINDOW: SignedDuration = SignedDuration::from_secs(30);

/// The nodes whose endpoints may still be on the way.
pub struct Joins<'a> {
    log: &'a Sourced<Log>,
    /// How long ago each joined.
    by_addr: BTreeMap<IpAddr, i64>,
    /// When this node last learned that others had given it up: any of them may have forgotten its endpoints.
    refuted: Option<i64>,
}

impl<'a> Joins<'a> {
    /// The joins of the last `first` seconds, or of the last `again` seconds for a node that had been given up. After a start
    /// of this engine these are all nodes.
    ///
    /// Source: moby `daemon/libnetwork/networkdb/event_delegate.go`, `NotifyJoin`, `NotifyLeave`; memberlist `state.go`,
    /// `refute`.
    pub fn lately(
        log: &'a Sourced<Log>,
        now: Timestamp,
        join_grace: SignedDuration,
        rejoin_grace: SignedDuration,
    ) -> Self {
        let mut joins = Self {
            log,
            by_addr: BTreeMap::new(),
            refuted: None,
        };
        let (mut left, mut unreached) = (BTreeSet::new(), Vec::new());
        for Line { at, message, .. } in &log.lines {
            let Some(ago) = at.map(|at| now.as_second() - at.as_second()) else {
                continue;
            };
            if member_without_udp(message).is_some()
                || super::gossip::gossip_members::suspect(message).is_some()
            {
                unreached.push(ago);
            }
            let cut_off = || {
                unreached
                    .iter()
                    .filter(|then| **then - ago <= CUT_OFF_WINDOW.as_secs())
                    .count()
                    >= MIN_FAILED_PROBES
            };
            if ago <= rejoin_grace.as_secs() && shows(Kind::Refutation, message) && cut_off() {
                joins.refuted = Some(ago);
            }
            let Some(Event { addr, joined, .. }) = gossip_members::event(message) else {
                continue;
            };
            let grace = if left.contains(&addr) {
                rejoin_grace
            } else {
                join_grace
            };
            if !joined {
                left.insert(addr);
            } else if ago <= grace.as_secs() {
                joins.by_addr.insert(addr, ago);
            }
        }
        joins
    }

    /// The gap for a silent node that joined a moment ago; without its advertised address, any that joined may be it. The gap
    /// leaves the question open, so that `--wait` runs again.
    pub fn too_early(&self, node: Option<IpAddr>) -> Option<Gap> {
        let joined = node.map_or(self.by_addr.values().min(), |node| self.by_addr.get(&node));
        let what = format!(
            "the node joined gossip {} s ago",
            joined.copied().or(self.refuted)?
        );
        Some(self.log.starting(format!(
            "{what} and its overlay entries may still be on the way; run again"
        )))
    }
}

/// Whether a node that is silent on the overlays is up: its host answers, and no probe shows that its engine is stopped.
pub fn is_up(reach: &Reach<'_>) -> bool {
    reach.host_answers() && !reach.looks_stopped()
}

/// The separate address for VXLAN packets (`--data-path-addr`), if this node has one. Then the remote VTEP addresses need
/// not be the advertised addresses of the nodes.
pub fn data_path_addr(host: &Host) -> Result<Option<IpAddr>, Gap> {
    let state = host.swarm_state.get()?;
    let separate = |state: &SwarmState| {
        saved_ip(&state.data_path_addr).filter(|own| saved_ip(&state.advertise_addr) != Some(*own))
    };
    Ok(state.value.as_ref().and_then(separate))
}

/// The source address from which other nodes accept the VXLAN packets of this node, with the evidence for it.
pub fn accepted_source(host: &Host) -> Result<Option<(IpAddr, Evidence)>, Gap> {
    if let Some(addr) = data_path_addr(host)? {
        let state = host.swarm_state.get()?;
        return Ok(Some((
            addr,
            Evidence::value(state, format!("DataPathAddr: {addr}")),
        )));
    }
    let info = host.info.get()?;
    Ok(info.swarm.node_addr.map(|addr| {
        (
            addr,
            Evidence::value(info, format!("Swarm.NodeAddr: {addr}")),
        )
    }))
}

/// The interface by which VXLAN packets leave this node.
pub fn underlay(host: &Host) -> Result<Option<&swarm_facts::host::Interface>, Gap> {
    let interfaces = host.interfaces.get()?;
    let Some((own, _)) = accepted_source(host)? else {
        return Ok(None);
    };
    Ok(interfaces
        .value
        .iter()
        .find(|interface| interface.holds(own)))
}

/// Whether an address is on the network by which VXLAN packets leave this node.
pub fn is_on_underlay(host: &Host, addr: IpAddr) -> Result<bool, Gap> {
    Ok(underlay(host)?
        .is_some_and(|interface| interface.addresses.iter().any(|own| own.covers(addr))))
}

/// The nodes, of those with a `known` advertised address, that gossip lists on an overlay and for which it has no forwarding entry.
pub fn without_entry(
    networks: &[Network],
    overlay: &Overlay,
    plane: &DataPlane,
    known: impl Fn(IpAddr) -> bool,
) -> Vec<IpAddr> {
    let network = networks.iter().find(|network| network.id == overlay.id);
    let listed = network
        .and_then(|network| network.peers.as_ref())
        .into_iter()
        .flatten()
        .map(|peer| peer.addr);
    listed
        .filter(|addr| known(*addr) && plane.peers.iter().all(|peer| peer.node != *addr))
        .collect()
}
