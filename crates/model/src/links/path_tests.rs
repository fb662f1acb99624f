//! Turns the probes of a peer into one row of the connectivity matrix, with a cell for each layer.

use super::overlay_echo::data_path_addr;
use super::reachability::tcp_connect;
use super::tested::State::{self, Proven, Refuted, Unknown};
use super::tested::{Layer, Path, Row};
use crate::phrase::format_millis;
use crate::{OverlayEcho, Thresholds};
use std::cmp::Reverse;
use swarm_facts::gossip_capture::{Gossip, PeerCapture};
use swarm_facts::link::{Attempt, Outcome, Peer, Probe};
use swarm_facts::overlay::{Capture, Echo, EchoPath};
use swarm_facts::swarm::GOSSIP_PORT;
use swarm_facts::{Gap, Host};

/// The result of testing one layer.
struct Cell {
    state: State,
    /// A word or two for the table.
    label: String,
    reason: String,
}

impl Cell {
    fn new(state: State, label: impl Into<String>, reason: String) -> Self {
        Self {
            state,
            label: label.into(),
            reason,
        }
    }
}

/// Why a layer has no result.
enum Untested {
    Unknown(String),
    /// The layer does not exist on this path, like the manager port of a worker.
    Absent(String),
}

impl From<Gap> for Untested {
    fn from(gap: Gap) -> Self {
        Self::Unknown(gap.why.to_string())
    }
}

fn unknown(reason: &str) -> Untested {
    Untested::Unknown(reason.to_owned())
}

fn absent(reason: &str) -> Untested {
    Untested::Absent(reason.to_owned())
}

#[derive(Clone, Copy, PartialEq)]
enum OverlayKind {
    Plain,
    Encrypted,
}

/// The other nodes that a host knows, each with its probes and its paths.
pub fn tested_rows(host: &Host, thresholds: Thresholds) -> impl Iterator<Item = (&[Probe], Row)> {
    let paths = super::table::paths_with_data_path(host).unwrap_or_default();
    paths
        .into_iter()
        .map(move |path| (path.reach.probes, test_path(host, &path, thresholds)))
}

pub(crate) fn test_path(host: &Host, path: &crate::Path<'_>, thresholds: Thresholds) -> Row {
    let peer = path.reach.peer;
    let refuses_gossip = path.reach.probes.iter().any(|probe| {
        probe.attempt == tcp_connect(GOSSIP_PORT)
            && matches!(probe.outcome, Outcome::Refused { .. })
    });

    let mut paths = Vec::new();
    for layer in Layer::ALL {
        let mut cell = match test_layer(layer, host, path, thresholds) {
            Ok(cell) => cell,
            Err(Untested::Unknown(reason)) => Cell::new(Unknown, "", reason),
            Err(Untested::Absent(reason)) => Cell::new(State::None, "", reason),
        };
        if layer == Layer::Esp
            && let Some(note) = captured_esp(host, peer)
        {
            cell.reason.push_str(&note);
        }
        paths.push(Path {
            layer,
            state: cell.state,
            says: cell.label,
            refused: layer == Layer::GossipTcp && refuses_gossip,
            why: cell.reason,
        });
    }

    Row {
        name: peer.label(),
        addr: peer.addr.to_string(),
        paths,
    }
}

fn test_layer(
    layer: Layer,
    host: &Host,
    path: &crate::Path<'_>,
    thresholds: Thresholds,
) -> Result<Cell, Untested> {
    let peer = path.reach.peer;
    let probes = path.reach.probes;
    match layer {
        Layer::Icmp => probe_cell(probes, Attempt::Echo),
        Layer::Manager => {
            let port = peer.manager_port.ok_or(absent("not a manager"))?;
            probe_cell(probes, tcp_connect(port))
        }
        Layer::GossipTcp => probe_cell(probes, tcp_connect(GOSSIP_PORT)),
        Layer::GossipUdp => gossip_cell(host, peer),
        Layer::Vxlan => overlay_cell(host, path, OverlayKind::Plain),
        Layer::Loss => loss_cell(path, thresholds),
        Layer::Mtu => mtu_cell(host, path),
        Layer::Esp => overlay_cell(host, path, OverlayKind::Encrypted),
        Layer::Clock => clock_cell(host, peer),
    }
}

fn probe_cell(probes: &[Probe], attempt: Attempt) -> Result<Cell, Untested> {
    let probe = probes
        .iter()
        .find(|probe| probe.attempt == attempt)
        .ok_or(unknown("not probed"))?;

    let (state, label) = match (&probe.outcome, attempt) {
        (Outcome::Open, Attempt::Echo) => (Proven, &*format_millis(probe.took_us)),
        (Outcome::Open, _) => (Proven, "open"),
        // An echo that this node may not send shows nothing about the peer.
        (Outcome::NotSent { .. }, Attempt::Echo) => (Unknown, "not sent"),
        // This node lacked a resource for the connection, such as a source port.
        (outcome, _) if outcome.is_untested() => (Unknown, "not sent"),
        (Outcome::Refused { .. }, _) => (Refuted, "refused"),
        (Outcome::Filtered, _) => (Refuted, "silent"),
        (Outcome::Unreachable { .. }, _) => (Refuted, "rejected"),
        // A firewall rule or a route of this node has stopped the connection.
        (Outcome::NotSent { .. }, _) => (Refuted, "not sent"),
    };
    Ok(Cell::new(
        state,
        label,
        format!("{attempt} {}", probe.outcome),
    ))
}

fn gossip_cell(host: &Host, peer: &Peer) -> Result<Cell, Untested> {
    let capture = host.gossip_capture.get()?;
    let seconds = format!(
        "{}.{} s",
        capture.listened_ms / 1000,
        capture.listened_ms % 1000 / 100
    );
    let peer_capture = capture
        .with(peer.addr)
        .ok_or(unknown("no packets were captured"))?;
    let PeerCapture {
        received,
        sent,
        answers,
        ..
    } = peer_capture;
    let counted = format!("captured for {seconds}: {received} datagrams received, {sent} sent");

    let (state, label, reason) = match capture.gossip(peer_capture) {
        Gossip::Proven => (
            Proven,
            "answers",
            format!("{counted}; {answers} were replies"),
        ),
        Gossip::Refused => (
            Refuted,
            "refused",
            format!("{counted}; ICMP port unreachable received"),
        ),
        Gossip::Mute => (Refuted, "silent", counted),
        Gossip::Deaf => (
            Refuted,
            "one way",
            format!("{counted}; none of ours got a reply"),
        ),
        Gossip::DeafHere => (
            Refuted,
            "no reply",
            format!("{counted}; this node sent no reply"),
        ),
        Gossip::NoProof if *sent == 0 && *received == 0 => (
            Unknown,
            "no proof",
            format!("the engines exchanged no datagram in {seconds}"),
        ),
        Gossip::NoProof if capture.conclusive => (Unknown, "no proof", counted),
        Gossip::NoProof => (
            Unknown,
            "no proof",
            format!("{counted}; the capture was too short"),
        ),
    };
    Ok(Cell::new(state, label, reason))
}

/// The peer's echoes over the overlays of one kind. The list is never empty.
fn shared_echoes<'a>(
    host: &Host,
    path: &crate::Path<'a>,
    kind: OverlayKind,
) -> Result<Vec<OverlayEcho<'a>>, Untested> {
    let encrypted = kind == OverlayKind::Encrypted;
    let overlays: Vec<_> = host
        .overlays
        .get()?
        .iter()
        .filter(|overlay| overlay.encrypted == encrypted)
        .collect();
    for overlay in &overlays {
        if let Err(why) = &overlay.data_plane {
            return Err(unknown(&format!("{}: {why}", overlay.name)));
        }
    }

    let echoes: Vec<_> = path.echoes.over(encrypted).copied().collect();
    if !echoes.is_empty() {
        return Ok(echoes);
    }

    Err(match kind {
        OverlayKind::Plain if overlays.is_empty() => absent("this node has no overlay"),
        OverlayKind::Plain if data_path_addr(host).is_ok_and(|addr| addr.is_some()) => {
            unknown("its address on the data path is not known")
        }
        OverlayKind::Plain => unknown("no forwarding entry for that node"),
        OverlayKind::Encrypted if overlays.is_empty() => {
            absent("this node has no encrypted overlay")
        }
        OverlayKind::Encrypted => absent("no shared encrypted overlay"),
    })
}

fn overlay_cell(host: &Host, path: &crate::Path<'_>, kind: OverlayKind) -> Result<Cell, Untested> {
    let shared = shared_echoes(host, path, kind)?;
    // One overlay that answers proves the path. If none does, the first one is described.
    let OverlayEcho {
        overlay,
        plane,
        peer,
    } = shared
        .iter()
        .find(|echo| echo.peer.answers())
        .unwrap_or(&shared[0]);
    let over = if kind == OverlayKind::Encrypted {
        format!("over {} (ESP)", overlay.name)
    } else {
        format!("over {}, port {}/udp", overlay.name, plane.port)
    };

    if shared.iter().all(|echo| echo.peer.drops_tcp_only()) {
        return Ok(Cell::new(
            Refuted,
            "no tcp",
            format!("echo answered {over}, TCP SYN lost"),
        ));
    }
    for echo in [&peer.small, &peer.full] {
        if let Echo::Answered { took_us } = echo {
            return Ok(Cell::new(
                Proven,
                format_millis(*took_us),
                format!("echo answered {over}"),
            ));
        }
    }

    let Some(capture) = peer.capture else {
        return Ok(Cell::new(Refuted, "lost", format!("echo lost {over}")));
    };
    let (label, detail) = explain_lost_echo(capture);
    Ok(Cell::new(
        Refuted,
        label,
        format!("echo lost {over}; {detail}"),
    ))
}

/// Says where an echo was lost, as a label and in detail.
fn explain_lost_echo(capture: Capture) -> (&'static str, String) {
    let Capture {
        sent,
        received,
        answers,
    } = capture;
    let sent = format!("captured: {sent} packets sent");
    match capture.path() {
        EchoPath::NotSent => ("not sent", "no packet left this node".to_owned()),
        EchoPath::ReplyDropped => (
            "dropped",
            format!("{sent}, {answers} replies received and dropped here"),
        ),
        EchoPath::OneWay => (
            "one way",
            format!("{sent}, {received} other packets received"),
        ),
        EchoPath::Lost => ("lost", format!("{sent}, none received")),
    }
}

/// A note on the ESP packets in the capture, to append to a reason. They alone do not prove that both directions are open.
fn captured_esp(host: &Host, peer: &Peer) -> Option<String> {
    let PeerCapture {
        esp_received,
        esp_sent,
        ..
    } = host.gossip_capture.get().ok()?.with(peer.addr)?;
    (esp_received + esp_sent > 0)
        .then(|| format!("; captured: {esp_received} ESP packets received, {esp_sent} sent"))
}

/// The packet loss over an overlay or on the underlay, whichever is higher.
fn loss_cell(path: &crate::Path<'_>, thresholds: Thresholds) -> Result<Cell, Untested> {
    let untested = absent("not probed: no echo was answered, or the bundle is of an older version");
    // Unlike `max_by_key`, this picks the first of equals, which is the burst over an overlay.
    let (overlay, burst) = path
        .bursts()
        .min_by_key(|(_, burst)| Reverse(burst.loss_percent()))
        .ok_or(untested)?;

    let state = if thresholds.is_lossy(burst) {
        Refuted
    } else {
        Proven
    };
    let place = overlay.map_or_else(
        || "on the underlay".to_owned(),
        |name| format!("over {name}"),
    );
    Ok(Cell::new(
        state,
        format!("{} %", burst.loss_percent()),
        format!("{place}: {burst}"),
    ))
}

fn mtu_cell(host: &Host, path: &crate::Path<'_>) -> Result<Cell, Untested> {
    let shared = shared_echoes(host, path, OverlayKind::Plain)
        .or_else(|_| shared_echoes(host, path, OverlayKind::Encrypted))?;

    // One overlay on which small packets pass and full-size ones do not refutes the path. The label is the size that passes.
    for echo in &shared {
        let mtu = echo.plane.mtu;
        if let Some(limit) = echo.peer.limit(mtu) {
            let name = &echo.overlay.name;
            let stops = limit.stops;
            let label = match limit.passes {
                Some(passes) => passes.to_string(),
                None => format!("<{stops}"),
            };
            return Ok(Cell::new(
                Refuted,
                label,
                format!("{name} has MTU {mtu}, and {stops} bytes do not pass"),
            ));
        }
    }

    let untested = unknown("small echoes are lost too, or the loss does not depend on the size");
    let OverlayEcho { overlay, plane, .. } = shared
        .iter()
        .find(|echo| echo.peer.full.answered())
        .ok_or(untested)?;
    Ok(Cell::new(
        Proven,
        plane.mtu.to_string(),
        format!("echo of {} bytes answered over {}", plane.mtu, overlay.name),
    ))
}

fn clock_cell(host: &Host, peer: &Peer) -> Result<Cell, Untested> {
    let ahead = host
        .clocks
        .get()?
        .iter()
        .find(|clock| clock.addr == peer.addr)
        .and_then(|clock| clock.ahead_ms);
    let ahead = ahead.ok_or(unknown(
        "its kernel did not report the time (ICMP timestamp)",
    ))?;

    let label = match ahead.abs() {
        0 => "0 ms".to_owned(),
        1..10_000 => format!("{ahead:+} ms"),
        _ => format!("{:+} s", ahead / 1000),
    };
    let reason = format!("clock offset to this node: {label}");
    let state = if ahead.abs() < Thresholds::CLOCK_SKEW_MS {
        Proven
    } else {
        Refuted
    };
    Ok(Cell::new(state, label, reason))
}
