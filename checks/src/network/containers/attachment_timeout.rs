use swarm_facts::swarm::Node;
use swarm_facts::{Availability, Host, Sourced};
use swarm_model::members::refused_requests::{is_no_older, refused_requests};
use swarm_model::{CheckContext, CheckResult, Confidence, Evidence, Findings, Target, freshness};

check! {
    /// A container outside of a service got no address on an overlay network in time.
    ///
    /// ## Why it matters
    /// For `docker run --network` and Compose on an attachable overlay, the managers create a task that reserves an address
    /// on this node. If they do not assign it within 20 s, the engine answers "attaching to network failed, make sure your
    /// network options are correct and check manager logs: context deadline exceeded". The managers assign no address if
    /// the node is drained or paused, the swarm has no leader, the network has no free address, or the requested address is
    /// in use.
    ///
    /// ## How to fix it
    /// Make the node active. If it is already active, check that the network has free addresses, and start the container
    /// without `--ip`.
    ///
    /// ## When it is wrong
    /// This finding can be wrong if the managers were busy for a moment and the container has started since. The failure is
    /// reported for ten minutes.
    ///
    /// Source: moby `daemon/cluster/networks.go` (`AttachNetwork`); swarmkit `manager/resourceapi/allocator.go`; moby#35888, #41841.
    "network/attachment-timeout": Warning, "a container got no address on an overlay in time";
    healthy "no container waits for an address on an overlay";
    needs EngineLog, Info, Nodes;
    shows Attachment;
    for each Host: run
}

const TIMED_OUT: &str = "attaching to network failed, make sure your network options are correct";

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let log = host.log.get()?;
    let now = log.now(ctx.snapshot.taken);
    let failed = refused_requests(log).rfind(|request| {
        request.reason.contains(TIMED_OUT) && is_no_older(request.at, now, freshness::RECENT)
    });
    let Some(failed) = failed else { return Ok(()) };

    let inactive = find_inactive_entry(host, ctx);
    let why =
        inactive.map(|(_, node)| format!(": the node's availability is {}", node.availability));
    let summary = headline!(
        "a container on {} got no address on its overlay network within 20 s{}",
        host.name,
        why.unwrap_or_default()
    );
    let finding = out.report(host, summary, Evidence::log(log, failed.line));

    let name = &host.name;
    let steps = if let Some((nodes, node)) = inactive {
        finding.with(Evidence::value(
            nodes,
            format!("{}: Spec.Availability {}", node.name, node.availability),
        ));
        vec![step!("network/activate-node", Target::AnyManager, name)]
    } else {
        finding.confidence(Confidence::Medium);
        vec![
            step!("network/check-leader-and-node", Target::AnyManager, name),
            step!("network/check-free-addresses", Target::AnyManager),
        ]
    };
    finding.remedy(remedy!("network/assign-addresses", host).then(steps));
    Ok(())
}

/// Returns the node list and this host's entry, if the node is drained or paused. A worker has no node list to check.
fn find_inactive_entry<'a>(
    host: &Host,
    ctx: &CheckContext<'a>,
) -> Option<(&'a Sourced<Vec<Node>>, &'a Node)> {
    let node_id = host.info.get().ok().map(|info| &info.swarm.node_id);
    let nodes = ctx.snapshot.nodes.get().ok()?;
    let node = nodes
        .iter()
        .find(|node| Some(&node.id) == node_id && node.availability != Availability::Active)?;
    Some((nodes, node))
}
