use super::firewall::nat_rules::missing_nat_rules;
use super::firewall::source_nat::subnet_without_nat;
use swarm_catalogue::engine_version::EngineVersion;
use swarm_facts::Host;
use swarm_facts::firewall::Ruleset;
use swarm_facts::host::Address;
use swarm_facts::swarm::LocalState;
use swarm_model::engine::tested::predates;
use swarm_model::firewall::engine_rules::{BRIDGE_TABLE, has_bridge_table, has_chain, jumps};
use swarm_model::firewall::rule_owner::RuleOwner;
use swarm_model::networks::backend::writes_no_rules;
use swarm_model::networks::gateway_bridge::{GATEWAY, ensure_set_up};
use swarm_model::{Change, CheckContext, CheckResult, Evidence, Findings, Step};

check! {
    /// The firewall rules of the engine are missing.
    ///
    /// ## Why it matters
    /// The engine creates its chains when it starts and expects them to stay. `iptables -F`, `nft flush ruleset`, a start or
    /// reload of firewalld, or a script that loads other rules removes them. Then containers reach nothing outside,
    /// published ports do not work, and the next container with a port fails with `No chain/target/match by that name`.
    /// `iptables -t nat -F POSTROUTING` removes only the NAT for docker_gwbridge: tasks then get no answer from outside.
    ///
    /// ## How to fix it
    /// If only the nat table was flushed, write its rules again, which stops nothing. Otherwise restart the engine: it creates
    /// its rules again. Put your own rules into the chain DOCKER-USER, or with the nftables backend into a table of your own.
    /// Start the program that loads rules at boot before the engine, or restart the engine afterwards.
    ///
    /// ## When it is wrong
    /// If the engine is configured with `"iptables": false`, nothing is reported.
    /// The ingress rules have a check of their own, host/ingress-rules-missing.
    ///
    /// Source: moby `libnetwork/iptables`, moby#12294, moby#50443, firewalld#503.
    "host/docker-chains-missing": Error, "the firewall rules of the engine are missing";
    healthy "the firewall rules of the engine are in place";
    needs Firewall, Info, DaemonJson, EngineProcess, Networks, Inventory, Version;
    shows Chains;
    it infers;
    for each Host: run
}

/// The jumps that an engine creates in iptables, as (table, built-in chain, Docker's chains). Each engine version uses one of
/// the listed chains.
const JUMPS: [(&str, &str, &[&str]); 3] = [
    ("filter", "FORWARD", &["DOCKER-USER"]),
    (
        "filter",
        "FORWARD",
        &["DOCKER-FORWARD", "DOCKER-ISOLATION-STAGE-1"],
    ),
    ("nat", "PREROUTING", &["DOCKER"]),
];

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    // An engine that does not answer may not have created its rules yet.
    let info = host.info.get()?;
    if info.swarm.state == LocalState::Inactive {
        return Ok(());
    }
    let firewall = host.firewall.get()?;

    let mut missing_rules = if !info.uses_nftables() {
        describe_missing_jumps(host, firewall)
    } else if has_bridge_table(firewall) {
        Vec::new()
    } else {
        vec![format!("nftables has no table {BRIDGE_TABLE}")]
    };
    // The NAT rule can be flushed on its own, so it is checked if all jumps are in place.
    if missing_rules.is_empty()
        && let Some(Address { addr, prefix }) =
            subnet_without_nat(&host.networks.get()?.value, firewall)
    {
        let networks = host.networks.get()?;
        for gateway in networks.iter().filter(|network| network.name == GATEWAY) {
            ensure_set_up(gateway, networks, ctx)?;
        }
        missing_rules.push(format!(
            "no rule in nat POSTROUTING does NAT for {GATEWAY} ({addr}/{prefix})"
        ));
    }
    if missing_rules.is_empty() || writes_no_rules(host)? {
        return Ok(());
    }

    let node = host.name.clone();
    let summary = headline!(
        "dockerd's firewall rules are missing on {}: {}",
        node,
        missing_rules.join(", ")
    );
    let finding = out.report(
        host,
        summary,
        Evidence::value(firewall, missing_rules.join("; ")),
    );

    let is_filter_intact = JUMPS[..2]
        .iter()
        .all(|(table, from, to)| jumps(firewall, table, from, to));
    if is_filter_intact && let Some(changes) = missing_nat_rules(host, ctx) {
        let write = Step::saying(
            host,
            "write the rules that dockerd had for its present networks and ports",
            Change::Firewall { changes },
        );
        let restart = Step::restart_engine(host).instead();
        finding.remedy(remedy!("host/write-nat-rules", host).then([write, restart]));
        return Ok(());
    }

    // An engine that was started before firewalld is not notified of its reloads.
    let impact = if RuleOwner::runs_firewalld(&firewall.value) {
        "All tasks on this node restart. firewalld is running: it must also start before the engine at boot."
    } else {
        "All tasks on this node restart."
    };
    finding.remedy(remedy!("host/restore-docker-chains", node.clone(), impact));
    Ok(())
}

fn describe_missing_jumps(host: &Host, rules: &Ruleset) -> Vec<String> {
    // The chains of the filter table came with 17.06 and 18.06, so an older engine needs only the jump in the nat table.
    let expected = if predates(host, EngineVersion(18, 6, 0)) {
        &JUMPS[2..]
    } else {
        &JUMPS[..]
    };

    let mut missing_rules = Vec::new();
    for (table, from, to) in expected {
        if !jumps(rules, table, from, to) {
            missing_rules.push(match to.iter().find(|to| has_chain(rules, table, to)) {
                Some(to) => format!("no rule in {table} {from} jumps to {to}"),
                None => format!("{table} has no chain {}", to.join(" or ")),
            });
        }
    }
    missing_rules
}
