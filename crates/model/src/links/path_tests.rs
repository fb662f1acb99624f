//! One path of the table that the checks read, as a cell for each layer.

use super::tested::State::{self, Proven, Refuted, Unknown};
use super::tested::{Layer, Path, Row};
use crate::{OverlayEcho, Thresholds};
use std::cmp::Reverse;
use swarm_facts::gossip_capture::{Gossip, PeerCapture};
use swarm_facts::host::Protocol;
use swarm_facts::link::{Attempt, Outcome, Peer, Probe};
use swarm_facts::overlay::{Capture, Echo, EchoPath};
use swarm_facts::swarm::GOSSIP_PORT;
use swarm_facts::{Gap, Host};

/// The state of a path, a word or two for the table, and the reason; or why nothing was observed.
type Cell = Result<(State, String, String), Unseen>;

/// A path that is unknown or does not exist, with the reason.
struct Unseen(State, String);

impl From<Gap> for Unseen {
    fn from(gap: Gap) -> Self {
        unknown(&gap.why.to_string())
    }
}

fn unknown(why: &str) -> Unseen {
    Unseen(Unknown, why.to_owned())
}

fn absent(why: &str) -> Unseen {
    Unseen(State::None, why.to_owned())
}

/// The other nodes that a host knows, each with its probes and its paths.
pub fn rows(host: &Host, thresholds: Thresholds) -> impl Iterator<Item = (&[Probe], Row)> {
    let paths = super::table::paths(host).unwrap_or_default();
    paths
        .into_iter()
        .map(move |path| (path.reach.probes, row(host, &path, thresholds)))
}

/// The tests of one path.
pub(crate) fn row(host: &Host, path: &crate::Path<'_>, thresholds: Thresholds) -> Row {
    let (peer, probes) = (path.reach.peer, path.reach.probes);
    let tcp = |port| Attempt::Connect {
        protocol: Protocol::Tcp,
        port,
    };
    let refuses = |probe: &Probe| {
        probe.attempt == tcp(GOSSIP_PORT) && matches!(probe.outcome, Outcome::Refused { .. })
    };
    let paths = Layer::ALL.map(|layer| {
        let cell = match layer {
            Layer::Icmp => probed(probes, Attempt::Echo),
            Layer::Manager => peer
                .manager_port
                .ok_or(absent("not a manager"))
                .and_then(|it| probed(probes, tcp(it))),
            Layer::GossipTcp => probed(probes, tcp(GOSSIP_PORT)),
            Layer::GossipUdp => gossip(host, peer),
            Layer::Vxlan => overlay_echo(host, path, false),
            Layer::Loss => loss(path, thresholds),
            Layer::Mtu => mtu(host, path),
            Layer::Esp => overlay_echo(host, path, true),
            Layer::Clock => clock(host, peer),
        };
        let (state, says, mut why) =
            cell.unwrap_or_else(|Unseen(state, why)| (state, String::new(), why));
        if layer == Layer::Esp {
            why.extend(captured_esp(host, peer));
        }
        Path {
            layer,
            state,
            says,
            refused: layer == Layer::GossipTcp && probes.iter().any(refuses),
            why,
        }
    });
    Row {
        name: peer.label(),
        addr: peer.addr.to_string(),
        paths: paths.into(),
    }
}

fn probed(probes: &[Probe], attempt: Attempt) -> Cell {
    let probe = probes
        .iter()
        .find(|probe| probe.attempt == attempt)
        .ok_or(unknown("not probed"))?;
    let (state, says) = match (&probe.outcome, attempt) {
        (Outcome::Open, Attempt::Echo) => (Proven, &*millis(probe.took_us)),
        (Outcome::Open, _) => (Proven, "open"),
        // An echo that this node may not send shows nothing about the peer.
        (Outcome::NotSent { .. }, Attempt::Echo) => (Unknown, "not sent"),
        (outcome, _) if outcome.is_untested() => (Unknown, "not sent"),
        (Outcome::Refused { .. }, _) => (Refuted, "refused"),
        (Outcome::Filtered, _) => (Refuted, "silent"),
        (Outcome::Unreachable { .. }, _) => (Refuted, "rejected"),
        (Outcome::NotSent { .. }, _) => (Refuted, "not sent"),
    };
    Ok((
        state,
        says.to_owned(),
        format!("{attempt} {}", probe.outcome),
    ))
}

fn gossip(host: &Host, peer: &Peer) -> Cell {
    let capture = host.gossip_capture.get()?;
    let seconds = format!(
        "{}.{} s",
        capture.listened_ms / 1000,
        capture.listened_ms % 1000 / 100
    );
    let heard = capture
        .with(peer.addr)
        .ok_or(unknown("no packets were captured"))?;
    let PeerCapture {
        received,
        sent,
        answers,
        ..
    } = heard;
    let counted = format!("captured for {seconds}: {received} datagrams received, {sent} sent");
    let (state, says, why) = match capture.gossip(heard) {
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
            format!("{counted}; capture for longer (--listen)"),
        ),
    };
    Ok((state, says.to_owned(), why))
}

/// The echoes of a node over encrypted overlays, or over the others; never none.
fn shared<'a>(
    host: &Host,
    path: &crate::Path<'a>,
    encrypted: bool,
) -> Result<Vec<OverlayEcho<'a>>, Unseen> {
    let overlays = host.overlays.get()?;
    let of_kind = || {
        overlays
            .iter()
            .filter(|overlay| overlay.encrypted == encrypted)
    };
    let kind = if encrypted {
        "encrypted overlay"
    } else {
        "overlay"
    };
    let shared: Vec<_> = path.echoes.over(encrypted).copied().collect();
    match of_kind().find_map(|overlay| Some((&overlay.name, overlay.data_plane.as_ref().err()?))) {
        Some((name, why)) => Err(unknown(&format!("{name}: {why}"))),
        None if !shared.is_empty() => Ok(shared),
        None if of_kind().next().is_none() => Err(absent(&format!("this node has no {kind}"))),
        None if encrypted => Err(absent(&format!("no shared {kind}"))),
        None => Err(unknown("no forwarding entry for that node")),
    }
}

fn overlay_echo(host: &Host, path: &crate::Path<'_>, encrypted: bool) -> Cell {
    let shared = shared(host, path, encrypted)?;
    let OverlayEcho {
        overlay,
        plane,
        peer,
    } = shared
        .iter()
        .find(|it| it.peer.answers())
        .unwrap_or(&shared[0]);
    let over = if encrypted {
        format!("over {} (ESP)", overlay.name)
    } else {
        format!("over {}, port {}/udp", overlay.name, plane.port)
    };
    if shared.iter().all(|echo| echo.peer.drops_tcp_only()) {
        return Ok((
            Refuted,
            "no tcp".into(),
            format!("echo answered {over}, TCP SYN lost"),
        ));
    }
    if let (Echo::Answered { took_us }, _) | (_, Echo::Answered { took_us }) =
        (&peer.small, &peer.full)
    {
        return Ok((Proven, millis(*took_us), format!("echo answered {over}")));
    }
    let Some(
        captured @ Capture {
            sent,
            received,
            answers,
        },
    ) = peer.capture
    else {
        return Ok((Refuted, "lost".into(), format!("echo lost {over}")));
    };
    let sent = format!("captured: {sent} packets sent");
    let (says, more) = match captured.path() {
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
    };
    Ok((Refuted, says.into(), format!("echo lost {over}; {more}")))
}

/// The ESP packets in the capture. They alone do not prove that both directions are open.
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
fn loss(path: &crate::Path<'_>, thresholds: Thresholds) -> Cell {
    let none = absent("not probed: no echo was answered, or the bundle is of an older version");
    let (overlay, burst) = path
        .bursts()
        .min_by_key(|(_, burst)| Reverse(burst.loss_percent()))
        .ok_or(none)?;
    let state = if thresholds.is_lossy(burst) {
        Refuted
    } else {
        Proven
    };
    let place = overlay.map_or_else(
        || "on the underlay".to_owned(),
        |name| format!("over {name}"),
    );
    Ok((
        state,
        format!("{} %", burst.loss_percent()),
        format!("{place}: {burst}"),
    ))
}

fn mtu(host: &Host, path: &crate::Path<'_>) -> Cell {
    let shared = shared(host, path, false).or_else(|_| shared(host, path, true))?;
    if let Some((echo, limit)) = shared
        .iter()
        .find_map(|it| Some((it, it.peer.limit(it.plane.mtu)?)))
    {
        let (name, mtu, stops) = (&echo.overlay.name, echo.plane.mtu, limit.stops);
        let says = limit
            .passes
            .map_or_else(|| format!("<{stops}"), |passes| passes.to_string());
        return Ok((
            Refuted,
            says,
            format!("{name} has MTU {mtu}, and {stops} bytes do not pass"),
        ));
    }
    let none = unknown("small echoes are lost too, or the loss does not depend on the size");
    let OverlayEcho { overlay, plane, .. } = shared
        .iter()
        .find(|it| it.peer.full.answered())
        .ok_or(none)?;
    Ok((
        Proven,
        plane.mtu.to_string(),
        format!("echo of {} bytes answered over {}", plane.mtu, overlay.name),
    ))
}

fn clock(host: &Host, peer: &Peer) -> Cell {
    let ahead = host
        .clocks
        .get()?
        .iter()
        .find(|clock| clock.addr == peer.addr)
        .and_then(|clock| clock.ahead_ms);
    let ahead = ahead.ok_or(unknown(
        "its kernel did not report the time (ICMP timestamp)",
    ))?;
    let says = match ahead.abs() {
        0 => "0 ms".to_owned(),
        1..10_000 => format!("{ahead:+} ms"),
        _ => format!("{:+} s", ahead / 1000),
    };
    let why = format!("clock offset to this node: {says}");
    Ok((
        if ahead.abs() < Thresholds::CLOCK_SKEW_MS {
            Proven
        } else {
            Refuted
        },
        says,
        why,
    ))
}

fn millis(micros: u64) -> String {
    format!("{}.{} ms", micros / 1000, micros % 1000 / 100)
}
