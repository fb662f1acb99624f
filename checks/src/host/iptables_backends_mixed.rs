use swarm_facts::Host;
use swarm_facts::firewall::{Family, Table};
use swarm_facts::swarm::LocalState;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Severity};

check! {
    /// The rules of Docker are in both iptables backends, legacy and nft.
    ///
    /// ## Why it matters
    /// After the default iptables backend is changed (`update-alternatives`, an upgrade of the distribution), the engine creates its rules in the
    /// new backend, and the old ones stay until a reboot. The kernel evaluates both: stale rules redirect published ports to
    /// addresses that do not exist any more, and stale DROP rules isolate new networks. `iptables -L` shows only one of the two.
    ///
    /// ## How to fix it
    /// Keep one backend, flush the tables of the other one, and restart the engine; or reboot.
    ///
    /// ## When it is wrong
    /// This finding can be wrong when a second engine on this host uses the other backend.
    ///
    /// Source: iptables-nft(8), netfilter wiki "Legacy xtables tooling"; moby#46636.
    "host/iptables-backends-mixed": Warning, "the rules of Docker are in both iptables backends";
    healthy "the rules of Docker are in one iptables backend";
    needs Firewall, Info;
    for each Host: run
}

fn run(host: &Host, _: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let firewall = host.firewall.get()?;
    let legacy = docker_chains(firewall.tables.iter().filter(|table| table.legacy));
    let nft = docker_chains(firewall.tables.iter().filter(|table| !table.legacy));
    if legacy.is_empty() || nft.is_empty() || host.info.get()?.swarm.state == LocalState::Inactive {
        return Ok(());
    }

    let summary = headline!(
        "Docker's rules on {} are in both iptables backends ({} chains in legacy, {} in nft)",
        host.name,
        legacy.len(),
        nft.len()
    );
    let list_chains = |backend: &str, chains: &[String]| {
        Evidence::value(firewall, format!("{backend}: {}", chains.join(", ")))
    };
    out.report(host, summary, list_chains("iptables-legacy", &legacy))
        .with(list_chains("iptables-nft", &nft))
        .severity(Severity::Warning)
        .remedy(remedy!("host/remove-stale-iptables", host));
    Ok(())
}

/// Names Docker's IPv4 chains that have rules.
fn docker_chains<'a>(tables: impl Iterator<Item = &'a Table>) -> Vec<String> {
    let mut names = Vec::new();
    for table in tables.filter(|table| table.family == Family::Ip) {
        for chain in &table.chains {
            if chain.name.starts_with("DOCKER") && !chain.rules.is_empty() {
                names.push(format!("{} {}", table.name, chain.name));
            }
        }
    }
    names
}
