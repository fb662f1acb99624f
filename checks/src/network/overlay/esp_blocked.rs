use swarm_catalogue::{ErrorClass, has_error};
use swarm_facts::log::{Line, Log};
use swarm_facts::overlay::EchoPath;
use swarm_facts::{Host, NodeName};
use swarm_model::links::extent::{group_paths, subject_and_peers};
use swarm_model::links::open_port::{self, open_on_the_way, run_on_peer};
use swarm_model::links::overlay_echo::{
    JOIN_GRACE, Joins, NodeEchoes, OverlayEcho, REJOIN_GRACE, echoes_by_node, is_up,
    probed_overlays,
};
use swarm_model::links::reachability::{Reach, probes_by_peer};
use swarm_model::{
    CheckContext, CheckResult, Confidence, Evidence, Findings, Flow, Remedy, Subject,
};

check! {
    /// Packets of an encrypted overlay do not pass between two nodes, while packets of other overlays do.
    ///
    /// ## Why it matters
    /// The packets of a network with `--opt encrypted` are ESP (IP protocol 50), which has no ports. A firewall that only
    /// opens 4789/udp drops them, and so do many clouds and every NAT. The kernel needs ESP with AES-GCM. Tasks on that
    /// overlay cannot reach tasks on other nodes, and everything else works.
    ///
    /// ## How to fix it
    /// Allow IP protocol 50 between all nodes. If the engine logs that it could not add its keys, load the kernel module
    /// `esp4`. If neither is the problem, an engine has missed a key rotation and needs a restart. Engines before 23.0.7
    /// and 24.0.3 do not encrypt in a swarm with a separate data-path port, and 29.0 to 29.2.0 cannot exchange encrypted
    /// packets with any other version.
    ///
    /// ## When it is wrong
    /// This finding can be wrong if the endpoint on the other node does not answer for a reason of its own.
    ///
    /// Source: Docker docs "Overlay network driver, encrypt traffic"; moby `libnetwork/drivers/overlay/encryption.go`;
    /// moby#45635, moby#51798.
    "network/esp-blocked": Error, "packets of an encrypted overlay do not pass between nodes";
    healthy "packets of encrypted overlays pass between nodes";
    needs Overlays, Probes, Nodes, EngineLog, Firewall;
    shows Encryption;
    it measures;
    for each Host: run
}

/// Selects the kind of overlay in the methods of [`NodeEchoes`].
const ENCRYPTED: bool = true;
const PLAIN: bool = false;

/// Why encrypted packets do not pass.
#[derive(Clone, Copy)]
enum Cause {
    /// This node's kernel refused the engine's keys.
    KeysRefused,
    /// The packets are lost. A capture may show where.
    Blocked(Option<EchoPath>),
}

/// Compares the pings (echoes) over encrypted overlays with those over unencrypted ones. If every other node is cut off,
/// this node gets one finding. Otherwise each link gets its own.
fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let overlays = probed_overlays(host, out)?;
    let nodes = echoes_by_node(overlays);
    // Only nodes that were pinged over an encrypted overlay and that answer over a plain one can be compared. The answer
    // shows that the path is open for UDP.
    let comparable: Vec<&NodeEchoes<'_>> = nodes
        .iter()
        .filter(|node| node.answers(PLAIN) && node.over(ENCRYPTED).next().is_some())
        .collect();
    if comparable.iter().all(|node| node.answers(ENCRYPTED)) {
        return Ok(());
    }

    let probes = host.probes.get()?;
    let log = host.log.get();
    let key_error = log
        .as_ref()
        .ok()
        .and_then(|log| Some(Evidence::log(log, find_key_error(log)?)));
    let reaches = probes_by_peer(probes);
    let cut_off = find_cut_off_nodes(host, &comparable, &reaches, ctx, out);

    // With a single peer, either end may be at fault, unless this node's log shows a key error.
    let affects_all =
        cut_off.len() == comparable.len() && (cut_off.len() > 1 || key_error.is_some());
    for ((node, reach), group) in group_paths(&cut_off, affects_all) {
        let Some(first_echo) = node.over(ENCRYPTED).next() else {
            continue;
        };
        let (cause, confidence) = match key_error {
            Some(_) => (Cause::KeysRefused, Confidence::High),
            None => (Cause::Blocked(common_path(group)), Confidence::Medium),
        };

        let to = ctx.name_of_peer(reach.peer);
        let (subject, peers) = subject_and_peers(host, &to, affects_all);
        let here = &host.name;
        let network = &first_echo.overlay.name;
        let summary = headline!(
            "the encrypted network {network} is blocked between {} and {} because {}",
            here,
            peers,
            describe_cause(here, cause)
        );

        let quote = |echo: &OverlayEcho<'_>| Evidence::value(overlays, echo.describe());
        let other_echoes = node
            .echoes
            .iter()
            .filter(|echo| !std::ptr::eq(*echo, first_echo));
        let echoes_of_other_nodes = group[1..].iter().flat_map(|(node, _)| &node.echoes);
        out.report(subject, summary, quote(first_echo))
            .with_all(other_echoes.map(quote))
            .with_all(key_error.clone())
            .with_all(echoes_of_other_nodes.map(quote))
            .about(Flow::esp())
            .confidence(confidence)
            .remedy(allow_esp(host, (!affects_all).then_some(&to), cause));
    }

    // The log may name the cause of a finding, so a failure to read it is reported beside the findings.
    if !cut_off.is_empty() {
        log?;
    }
    Ok(())
}

/// Where the encrypted echoes got lost, if that is the same for all of these nodes.
fn common_path(nodes: &[(&NodeEchoes<'_>, &Reach<'_>)]) -> Option<EchoPath> {
    let mut paths = nodes.iter().map(|(node, _)| node.path(ENCRYPTED));
    let first = paths.next().flatten()?;
    paths.all(|path| path == Some(first)).then_some(first)
}

/// Finds the nodes that are up but answer over no encrypted overlay. One that has only just joined is recorded as inconclusive.
fn find_cut_off_nodes<'a>(
    host: &Host,
    comparable: &[&'a NodeEchoes<'a>],
    reaches: &'a [Reach<'a>],
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) -> Vec<(&'a NodeEchoes<'a>, &'a Reach<'a>)> {
    let joins = host
        .log
        .get()
        .ok()
        .map(|log| Joins::lately(log, ctx.snapshot.taken, JOIN_GRACE, REJOIN_GRACE));

    let mut cut_off = Vec::new();
    for node in comparable.iter().filter(|node| !node.answers(ENCRYPTED)) {
        let reach = reaches.iter().find(|reach| reach.peer.addr == node.node);
        // Another check reports a host that is down.
        let Some(reach) = reach.filter(|reach| is_up(reach)) else {
            continue;
        };
        match joins
            .as_ref()
            .and_then(|joins| joins.too_early(Some(node.node)))
        {
            Some(gap) => out.inconclusive(Subject::link(host, ctx.name_of_peer(reach.peer)), gap),
            None => cut_off.push((*node, reach)),
        }
    }
    cut_off
}

/// The last line since the engine's start in which it logs that the kernel refused its keys (`overlay/encryption.go`).
fn find_key_error(log: &Log) -> Option<&Line> {
    let mut lines = log
        .lines
        .iter()
        .rev()
        .take_while(|line| !line.is_engine_start());
    lines.find(|line| has_error(ErrorClass::KeysRefused, &line.message))
}

fn describe_cause(here: &NodeName, cause: Cause) -> String {
    let Cause::Blocked(path) = cause else {
        return format!("the kernel of {here} refused the engine's keys for ESP");
    };

    match path {
        Some(EchoPath::NotSent) => {
            format!("no ESP packet (IP protocol 50) leaves {here} for that destination")
        }
        Some(EchoPath::ReplyDropped | EchoPath::OneWay) => format!(
            "ESP packets (IP protocol 50) arrive at {here}, which drops them, or its replies are lost"
        ),
        Some(EchoPath::Lost) => {
            format!("ESP packets (IP protocol 50) leave {here}, and none arrives from the peer")
        }
        None => "ESP (IP protocol 50) does not pass".to_owned(),
    }
}

/// `to` is `None` if every other node is affected.
fn allow_esp(host: &Host, to: Option<&NodeName>, cause: Cause) -> Remedy {
    let here = &host.name;
    let Cause::Blocked(path) = cause else {
        let steps = std::iter::once(here)
            .chain(to)
            .map(|node| step!("network/load-esp-modules", node));
        return remedy!("network/load-esp", here).then(steps);
    };

    // ESP has no ports.
    let esp = swarm_model::Flow {
        protocol: swarm_facts::host::Protocol::Esp,
        port: 0,
    };
    let allow = |node: &NodeName| {
        step!("network/allow-esp", node).with_commands(open_port::allow_port_commands(esp, host))
    };
    // Packets are captured before the incoming rules. If none arrives, this node's firewall is not the cause.
    let allow_here = (path != Some(EchoPath::Lost)).then(|| allow(here));
    match (to, allow_here) {
        (None, None) => open_on_the_way(here, "ESP (IP protocol 50)"),
        (None, allow_here) => remedy!("network/allow-esp-on-node", here).then(allow_here),
        (Some(to), allow_here) => remedy!("network/allow-esp-between", here, to)
            .then([run_on_peer(to.clone())])
            .then(allow_here)
            .then([allow(to)]),
    }
}
