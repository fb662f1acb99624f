use swarm_catalogue::{Kind, shows};
use swarm_facts::log::{Line, Log};
use swarm_facts::overlay::EchoPath;
use swarm_facts::{Host, NodeName};
use swarm_model::links::extent::{ends, grouped};
use swarm_model::links::open_port::{self, open_on_the_way, run_on_peer};
use swarm_model::links::overlay_echo::{
    JOIN_GRACE, Joins, NodeEchoes, OverlayEcho, REJOIN_GRACE, by_node, is_up, probed_overlays,
};
use swarm_model::links::reachability::by_peer;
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
    /// `esp4`. If both are in order, an engine missed a key rotation: restart it. Engines before 23.0.7 and 24.0.3 do not
    /// encrypt in a swarm with a separate data-path port, and 29.0 to 29.2.0 cannot exchange encrypted packets with any
    /// other version.
    ///
    /// ## When it is wrong
    /// If the endpoint on the other node does not answer for a reason of its own.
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

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let overlays = probed_overlays(host, out)?;
    let nodes = by_node(overlays);
    // A node that answers over an overlay without encryption shows that the path is open for UDP.
    let comparable: Vec<&NodeEchoes<'_>> = nodes
        .iter()
        .filter(|node| node.answers(false) && node.over(true).next().is_some())
        .collect();
    if comparable.iter().all(|node| node.answers(true)) {
        return Ok(());
    }
    let probes = host.probes.get()?;
    let log = host.log.get();
    let key_error = log
        .as_ref()
        .ok()
        .and_then(|log| Some(Evidence::log(log, key_error(log)?)));
    let reaches = by_peer(probes);
    let reach = |node: &NodeEchoes<'_>| {
        reaches
            .iter()
            .find(|reach| reach.peer.addr == node.node)
            .filter(|reach| is_up(reach))
    };
    let joins = log
        .as_ref()
        .ok()
        .map(|log| Joins::lately(log, ctx.snapshot.taken, JOIN_GRACE, REJOIN_GRACE));
    let mut cut = Vec::new();
    for node in comparable.iter().filter(|node| !node.answers(true)) {
        let Some(reach) = reach(node) else { continue };
        match joins
            .as_ref()
            .and_then(|joins| joins.too_early(Some(node.node)))
        {
            Some(gap) => out.inconclusive(Subject::link(host, ctx.name_of_peer(reach.peer)), gap),
            None => cut.push((node, reach)),
        }
    }
    let all = cut.len() == comparable.len() && (cut.len() > 1 || key_error.is_some());
    for ((node, reach), group) in grouped(&cut, all) {
        let Some(first) = node.over(true).next() else {
            continue;
        };
        let path = node
            .path(true)
            .filter(|path| group.iter().all(|(node, _)| node.path(true) == Some(*path)));
        let (to, no_keys) = (ctx.name_of_peer(reach.peer), key_error.is_some());
        let (subject, peers) = ends(host, &to, all);
        let (here, network) = (&host.name, &first.overlay.name);
        let summary = format!(
            "the encrypted network {network} is blocked between {here} and {peers} because {}",
            reason(here, path, no_keys)
        );
        let shown = |echo: &OverlayEcho<'_>| Evidence::value(overlays, echo.describe());
        out.report(subject, summary, shown(first))
            .with_all(
                node.echoes
                    .iter()
                    .filter(|echo| !std::ptr::eq(*echo, first))
                    .map(shown),
            )
            .with_all(key_error.clone())
            .with_all(
                group[1..]
                    .iter()
                    .flat_map(|(node, _)| &node.echoes)
                    .map(shown),
            )
            .about(Flow::esp())
            .confidence(if no_keys {
                Confidence::High
            } else {
                Confidence::Medium
            })
            .remedy(remedy(host, (!all).then_some(&to), path, no_keys));
    }
    // Without the log the finding is true but lacks the reason.
    if cut.is_empty() {
        Ok(())
    } else {
        log.map(drop)
    }
}

/// The last line in which the engine logs that the kernel refused its keys (`overlay/encryption.go`).
fn key_error(log: &Log) -> Option<&Line> {
    let mut lines = log
        .lines
        .iter()
        .rev()
        .take_while(|line| !line.is_engine_start());
    lines.find(|line| shows(Kind::KeysRefused, &line.message))
}

/// `no_keys`: the kernel refused the engine's keys.
fn reason(here: &NodeName, path: Option<EchoPath>, no_keys: bool) -> String {
    match path {
        _ if no_keys => format!("the kernel of {here} refused the engine's keys for ESP"),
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

/// Without `to` no other node is reached.
fn remedy(host: &Host, to: Option<&NodeName>, path: Option<EchoPath>, no_keys: bool) -> Remedy {
    let here = &host.name;
    if no_keys {
        let steps = std::iter::once(here)
            .chain(to)
            .map(|node| step!("network/load-esp-modules", node));
        return remedy!("network/load-esp", here).then(steps);
    }
    let esp = swarm_model::Flow {
        protocol: swarm_facts::host::Protocol::Esp,
        port: 0,
    };
    let allow =
        |node: &NodeName| step!("network/allow-esp", node).running(open_port::allow(esp, host));
    // Packets are captured before the rules for incoming ones: where none arrives, this node drops nothing.
    let own = (path != Some(EchoPath::Lost)).then(|| allow(here));
    match (to, own) {
        (None, None) => open_on_the_way(here, "ESP (IP protocol 50)"),
        (None, own) => remedy!("network/allow-esp-on-node", here).then(own),
        (Some(to), own) => remedy!("network/allow-esp-between", here, to)
            .then([run_on_peer(to.clone())])
            .then(own)
            .then([allow(to)]),
    }
}
