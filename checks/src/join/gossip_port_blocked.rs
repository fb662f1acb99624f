use swarm_facts::Host;
use swarm_facts::link::Outcome;
use swarm_facts::swarm::GOSSIP_PORT;
use swarm_model::links::reachability::{describe_outcome, ensure_tested};
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Headline};

check! {
    /// The manager accepts the join, and its gossip port is not reachable.
    ///
    /// ## Why it matters
    /// The join succeeds and the node is Ready, but it stays isolated. It does not learn about tasks on other nodes,
    /// service names do not resolve, and overlay networks carry no traffic. Only the log shows the problem.
    ///
    /// ## How to fix it
    /// Open 7946/tcp, 7946/udp and 4789/udp between all nodes in both directions.
    ///
    /// ## When it is wrong
    /// This finding can be wrong in the seconds in which the engine of the manager starts.
    ///
    /// Source: moby `libnetwork/agent.go`.
    "join/gossip-port-blocked": Error, "the manager's gossip port is not reachable";
    healthy "the manager's gossip port is reachable";
    needs Join;
    shows JoinTrust;
    it measures;
    for each Host: run
}

fn run(host: &Host, _: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let join = host.join.get()?;
    let manager = super::manager(join)?;
    ensure_tested(
        join,
        (manager.addr.ip(), GOSSIP_PORT).into(),
        &manager.gossip,
    )?;

    if manager.gossip == Outcome::Open {
        return Ok(());
    }
    // If the manager port is closed too, `join/manager-unreachable` reports that.
    if manager.port != Outcome::Open {
        return Ok(());
    }

    let summary = headline!(
        "7946/tcp of {} is {}",
        Headline::name(manager.addr.ip()),
        describe_outcome(&manager.gossip)
    );
    let shown = format!(
        "{}/tcp {}, 7946/tcp {}",
        manager.addr.port(),
        manager.port,
        manager.gossip
    );
    out.report(
        super::link_to_manager(host, join),
        summary,
        Evidence::value(join, shown),
    )
    .remedy(super::unblock_port(
        host,
        manager,
        &manager.gossip,
        GOSSIP_PORT,
    ));
    Ok(())
}
