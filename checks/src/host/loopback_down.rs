use swarm_facts::Host;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings};

check! {
    /// The loopback interface of the node is down.
    ///
    /// ## Why it matters
    /// Packets to any address of the node itself pass `lo`. Without it a manager cannot connect to its own port 2377, and dockerd
    /// reaches no local DNS cache, proxy, registry or log collector. Other nodes still reach this one.
    ///
    /// ## How to fix it
    /// Bring the interface up, and restore `auto lo` in /etc/network/interfaces if the line was removed.
    ///
    /// ## When it is wrong
    /// This finding can be wrong in a network namespace that was made for this run.
    ///
    /// Source: Linux `net/ipv4/route.c` (`RTN_LOCAL`).
    "host/loopback-down": Error, "the loopback interface is down";
    healthy "the loopback interface is up";
    needs Interfaces;
    explains Upstream;
    it measures;
    for each Host: run
}

fn run(host: &Host, _: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let interfaces = host.interfaces.get()?;
    let is_loopback_down = interfaces
        .iter()
        .any(|interface| interface.name == "lo" && !interface.up);
    // If no interface at all is up, this is the namespace of a sandbox and not of a node.
    let is_node = interfaces.iter().any(|interface| interface.up);

    if is_loopback_down && is_node {
        let summary = headline!(
            "{} cannot connect to its own addresses because interface lo is down",
            host.name
        );
        out.report(host, summary, Evidence::value(interfaces, "lo: state DOWN"))
            .remedy(remedy!("host/set-lo-up", host));
    }
    Ok(())
}
