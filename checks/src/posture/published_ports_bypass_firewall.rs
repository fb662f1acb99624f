use swarm_facts::Host;
use swarm_facts::swarm::LocalState;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings};

check! {
    /// The node has ufw, and services publish ports.
    ///
    /// ## Why it matters
    /// Packets for a published port are redirected before they reach the INPUT chain, so ufw's rules do not apply to them.
    /// A port that ufw denies is still open to the Internet.
    ///
    /// ## How to fix it
    /// Filter in the chain DOCKER-USER, by the original port (`--ctorigdstport`), or publish the port in host mode on the
    /// nodes that need it. The nftables backend has no such chain: filter in a table of your own.
    ///
    /// ## When it is wrong
    /// You can ignore this finding if a firewall in front of the nodes filters the traffic.
    ///
    /// Source: Docker docs "Packet filtering and firewalls", section "Docker and ufw".
    "posture/published-ports-bypass-firewall": Info, "published ports bypass ufw and the INPUT chain";
    healthy "no published port bypasses a firewall";
    needs Firewall, Networks, Info;
    for each Host: run
}

fn run(host: &Host, _: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    if host.info.get()?.swarm.state != LocalState::Active {
        return Ok(());
    }

    let firewall = host.firewall.get()?;
    let networks = host.networks.get()?;
    // ufw is recognised by the chain in which it keeps the user's rules.
    let ufw = firewall
        .tables
        .iter()
        .flat_map(|table| &table.chains)
        .find(|chain| chain.name == "ufw-user-input");
    let ports: Vec<String> = networks
        .iter()
        .filter(|network| network.ingress)
        .flat_map(|network| &network.ports)
        .map(|port| format!("{} ({})", port.published, port.service))
        .collect();
    if ports.is_empty() {
        return Ok(());
    }
    let Some(ufw) = ufw else { return Ok(()) };

    let summary = headline!(
        "published ports on {} bypass the rules of ufw: {}",
        host.name,
        ports.join(", ")
    );
    out.report(
        host,
        summary,
        Evidence::value(firewall, format!("chain {}", ufw.name)),
    )
    .with(Evidence::value(
        networks,
        format!("published: {}", ports.join(", ")),
    ))
    .remedy(if host.info.get()?.uses_nftables() {
        remedy!("posture/filter-published-ports-in-nftables", host)
    } else {
        remedy!("posture/filter-published-ports", host)
    });
    Ok(())
}
