use swarm_model::links::local_addresses::is_public;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Subject, Target};

check! {
    /// Nodes advertise public Internet addresses.
    ///
    /// ## Why it matters
    /// Ports 2377, 7946 and 4789 have to be open between the nodes. Overlay packets (VXLAN) are neither authenticated nor
    /// encrypted, so any host that can send UDP to 4789 can reach the containers.
    ///
    /// ## How to fix it
    /// Open the ports for the addresses of the other nodes only, encrypt the overlay networks, or use a private network or
    /// VPN and join with its addresses.
    ///
    /// ## When it is wrong
    /// You can ignore this finding if a firewall in front of the nodes limits the ports to the nodes.
    ///
    /// Source: Docker docs "Getting started with swarm mode", section "Open protocols and ports between the hosts".
    "posture/public-address": Warning, "the swarm uses public addresses";
    healthy "the nodes advertise private addresses";
    needs Nodes;
    for each Cluster: run
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let nodes = ctx.snapshot.nodes.get()?;
    let mut public = Vec::new();
    for node in nodes.iter() {
        if let Some(addr) = node.addr
            && is_public(addr)
        {
            public.push(format!("{} {addr}", node.name));
        }
    }
    if public.is_empty() {
        return Ok(());
    }

    let summary = format!(
        "{} of {} nodes advertise a public address",
        public.len(),
        nodes.len()
    );
    out.report(
        Subject::Cluster,
        summary,
        Evidence::value(nodes, public.join(", ")),
    )
    .remedy(remedy!("posture/limit-swarm-ports", Target::AnyManager));
    Ok(())
}
