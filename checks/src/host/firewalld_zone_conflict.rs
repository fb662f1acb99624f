use swarm_facts::Host;
use swarm_facts::firewall::{Expr, Field, Rule, Table, Verdict, conditions};
use swarm_model::networks::gateway_bridge::GATEWAY;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings};

check! {
    /// firewalld has the bridge docker_gwbridge in a zone other than `docker`.
    ///
    /// ## Why it matters
    /// At its start, dockerd adds each of its bridges to the zone `docker`. firewalld refuses that with ZONE_CONFLICT, and
    /// dockerd does not restore the network. No task on an overlay network can start then. In 1.0.0 and the previews,
    /// `--fix` caused this by binding the bridge to the zone `trusted`.
    ///
    /// ## How to fix it
    /// Remove the bridge from that zone, and restart the engine.
    ///
    /// If the engine has restarted with the binding and tasks still do not start, run `docker network rm docker_gwbridge` and
    /// restart it again.
    ///
    /// ## When it is wrong
    /// dockerd does not use firewalld before 20.10, or with `"iptables": false`. Only firewalld's rules in nftables are read.
    ///
    /// Source: moby `libnetwork/iptables/firewalld.go`, `libnetwork/drivers/bridge/bridge_store.go`.
    "host/firewalld-zone-conflict": Warning, "firewalld has the engine's bridge in a conflicting zone";
    healthy "no zone of firewalld conflicts with that of the engine";
    needs Firewall;
    explains Bridge;
    for each Host: run
}

fn run(host: &Host, _: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let firewall = host.firewall.get()?;
    let Some(table) = firewall
        .tables
        .iter()
        .find(|table| table.name == "firewalld")
    else {
        return Ok(());
    };

    let mut rules = table.chains.iter().flat_map(|chain| &chain.rules);
    let bound = rules.find_map(|rule| Some((zone_of_bridge(table, rule)?, rule)));
    let Some((zone, rule)) = bound.filter(|(zone, _)| *zone != "docker") else {
        return Ok(());
    };

    let summary = headline!(
        "overlay tasks on {} fail after a restart of dockerd, because {GATEWAY} is in the firewalld zone {zone}",
        host.name
    );
    out.report(host, summary, Evidence::value(firewall, rule.as_nft(table)))
        .remedy(remedy!("host/unbind-bridge", host, zone));
    Ok(())
}

/// The zone to which a rule hands the packets that come from the bridge: `trusted` for
/// `iifname "docker_gwbridge" goto filter_IN_trusted`.
fn zone_of_bridge<'a>(table: &Table, rule: &'a Rule) -> Option<&'a str> {
    let Expr::Verdict {
        verdict: Verdict::Jump(chain) | Verdict::Goto(chain),
    } = rule.exprs.last()?
    else {
        return None;
    };
    // The chains of firewalld's policies have the same prefix as those of its zones.
    let zone = chain
        .strip_prefix("filter_IN_")
        .filter(|zone| !zone.starts_with("policy_"))?;

    let (matches, _) = conditions(table, rule);
    let interfaces = matches
        .iter()
        .find(|condition| condition.field == Field::InInterface && !condition.negated)?;
    let is_bridge = interfaces
        .values
        .iter()
        .any(|name| name.trim_matches('"') == GATEWAY);
    // Since firewalld 2, the chain has a name such as `filter_IN_trusted_to_HOST`.
    is_bridge.then(|| zone.trim_end_matches("_to_HOST"))
}
