//! The results of pinging other nodes over the overlay networks, and the addresses that those VXLAN packets use.
//!
//! An *echo* is an ICMP ping inside VXLAN, and a *burst* is a series of them that measures loss. The *underlay* is the real network
//! between the nodes.

use super::reachability::Reach;
use crate::{Evidence, Findings, Flow, Thresholds};
use std::collections::BTreeMap;
use std::net::IpAddr;
use swarm_facts::link::Outcome;
use swarm_facts::network::Network;
use swarm_facts::overlay::{Capture, DataPlane, Echo, EchoPath, Overlay, Peer, SizedEcho};
use swarm_facts::swarm::saved_ip;
use swarm_facts::{Gap, GapReason, Host, Sourced};

pub use super::gossip::joins::{JOIN_GRACE, Joins, REJOIN_GRACE};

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
    pub overlay: &'a Overlay,
    /// The overlay's state in the kernel.
    pub plane: &'a DataPlane,
    /// The node, with its echoes.
    pub peer: &'a Peer,
}

/// Groups the echoes by node, in the order of the nodes' addresses.
pub fn echoes_by_node(overlays: &[Overlay]) -> Vec<NodeEchoes<'_>> {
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

/// Returns the overlays of a host. Reports a gap for each one that could not be read, or has nodes that were not probed.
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
    /// The echoes over the encrypted overlays, or over the unencrypted ones.
    pub fn over(&self, encrypted: bool) -> impl Iterator<Item = &OverlayEcho<'a>> {
        self.echoes
            .iter()
            .filter(move |echo| echo.overlay.encrypted == encrypted)
    }

    /// Whether the node answered over any overlay of this kind.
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
        let total = captured.reduce(|sum, capture| Capture {
            sent: sum.sent + capture.sent,
            received: sum.received + capture.received,
            answers: sum.answers + capture.answers,
        })?;
        Some(total.path())
    }
}

impl OverlayEcho<'_> {
    /// Whether the small echo, the full-size echo or too much of the burst was lost.
    pub fn is_lossy(&self, thresholds: Thresholds) -> bool {
        let is_burst_lossy = self
            .peer
            .burst
            .is_some_and(|burst| thresholds.is_lossy(burst));
        self.peer.small == Echo::Lost || self.peer.full == Echo::Lost || is_burst_lossy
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
        let node = peer.node;

        // The small and the full-size echo are each sent again if they are lost, so a lost one was lost twice.
        let small = describe_echo(&peer.small, "lost twice");
        let full = describe_echo(&peer.full, "lost twice");
        let mut parts = vec![format!(
            "small echo {small}, echo of {} bytes {full}",
            plane.mtu
        )];
        if let Some(tcp) = &peer.tcp {
            parts.push(format!("TCP {}", describe_tcp(tcp)));
        }
        if let Some(burst) = peer.burst {
            parts.push(format!("burst: {burst}"));
        }
        if let Some(echo) = &peer.underlay {
            parts.push(format!(
                "underlay echo to {node} {}",
                describe_echo(echo, "lost")
            ));
        }
        if let Some(capture) = peer.capture {
            parts.push(format!("captured: {}", describe_capture(capture, overlay)));
        }
        if let Some(packets) = peer.packets {
            parts.push(format!("{packets} packets sent"));
        }

        let name = &overlay.name;
        let port = self.port();
        let parts = parts.join("; ");
        format!(
            "{name} (VNI {}, {port}) to {} on {node}: {parts}",
            plane.vni, peer.endpoint
        )
    }

    /// The echoes of sizes between small and full; `None` if none was sent.
    pub fn describe_sizes(&self) -> Option<String> {
        let sizes: Vec<_> = self.peer.sizes.iter().map(describe_sized_echo).collect();
        (!sizes.is_empty()).then(|| format!("sizes between: {}", sizes.join(", ")))
    }
}

fn describe_sized_echo(sized: &SizedEcho) -> String {
    let result = if sized.echo.answered() {
        "answered"
    } else {
        "lost"
    };
    format!("{} {result}", sized.size)
}

fn describe_capture(capture: Capture, overlay: &Overlay) -> String {
    let Capture {
        sent,
        received,
        answers,
    } = capture;
    if overlay.encrypted {
        format!("{sent} ESP packets sent, {received} received")
    } else {
        format!("{sent} VXLAN packets sent, {received} received ({answers} echo replies)")
    }
}

fn describe_echo(echo: &Echo, text_if_lost: &str) -> String {
    match echo {
        Echo::Answered { took_us } => format!("answered in {took_us} us"),
        Echo::Lost => text_if_lost.into(),
        // An MTU of 0 means that none was reported.
        Echo::TooBig { mtu: 0 } => "too big".into(),
        Echo::TooBig { mtu } => format!("too big, path MTU {mtu}"),
        Echo::NotSent { errno } => format!("not sent (errno {errno})"),
    }
}

/// The SYN goes to a port that nothing listens on, so a reset is the expected answer.
fn describe_tcp(outcome: &Outcome) -> &'static str {
    match outcome {
        Outcome::Open | Outcome::Refused { .. } => "SYN answered",
        Outcome::Filtered => "SYN lost",
        Outcome::Unreachable { .. } => "SYN rejected with an ICMP error",
        Outcome::NotSent { .. } => "SYN not sent",
    }
}

/// Whether a node that is silent on the overlays is up: its host answers, and no probe shows that its engine is stopped.
pub fn is_up(reach: &Reach<'_>) -> bool {
    reach.host_answers() && !reach.looks_stopped()
}

/// The separate address for VXLAN packets (`--data-path-addr`), if this node has one. Then the remote VTEP addresses need
/// not be the advertised addresses of the nodes.
pub fn data_path_addr(host: &Host) -> Result<Option<IpAddr>, Gap> {
    let Some(state) = &host.swarm_state.get()?.value else {
        return Ok(None);
    };
    let advertised = saved_ip(&state.advertise_addr);
    Ok(saved_ip(&state.data_path_addr).filter(|addr| Some(*addr) != advertised))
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
pub fn underlay_interface(host: &Host) -> Result<Option<&swarm_facts::host::Interface>, Gap> {
    let interfaces = host.interfaces.get()?;
    let Some((local, _)) = accepted_source(host)? else {
        return Ok(None);
    };
    Ok(interfaces
        .value
        .iter()
        .find(|interface| interface.holds(local)))
}

/// Whether an address is on the network by which VXLAN packets leave this node.
pub fn is_on_underlay(host: &Host, addr: IpAddr) -> Result<bool, Gap> {
    Ok(underlay_interface(host)?
        .is_some_and(|interface| interface.addresses.iter().any(|local| local.covers(addr))))
}

/// The nodes that gossip lists on an overlay, but for which the overlay has no forwarding entry. Only `known` addresses count.
pub fn nodes_without_fdb_entry(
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
