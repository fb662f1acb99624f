use swarm_facts::Host;
use swarm_facts::firewall::{Expr, Ruleset};
use swarm_facts::swarm::LocalState;
use swarm_model::networks::backend::writes_no_rules;
use swarm_model::networks::gateway_bridge::GATEWAY;
use swarm_model::{Change, CheckContext, CheckResult, Evidence, Findings, Step};

check! {
    /// The engine of a swarm node is configured not to manage firewall rules (`"iptables": false`).
    ///
    /// ## Why it matters
    /// Published ports, and the traffic of tasks to the outside, use NAT rules that the engine creates. With
    /// `"iptables": false` it creates none: published ports do not answer on this node, and tasks reach nothing outside. The option
    /// is often set because Docker bypasses ufw; rules in DOCKER-USER are the way to filter published ports.
    ///
    /// ## How to fix it
    /// Remove the option from daemon.json or from the arguments of dockerd, and restart the engine.
    ///
    /// ## When it is wrong
    /// This finding can be wrong when you maintain the NAT rules for docker_gwbridge yourself. Nothing is reported if a
    /// rule masquerades outgoing traffic.
    ///
    /// Source: Docker docs "Packet filtering and firewalls", section "Prevent Docker from manipulating firewall rules".
    "host/iptables-disabled": Warning, "the engine is configured not to manage firewall rules";
    healthy "the engine manages its firewall rules";
    needs DaemonJson, EngineProcess, Info, Firewall;
    explains ForwardRules;
    for each Host: run
}

fn run(host: &Host, _: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let info = host.info.get()?;
    if info.swarm.state == LocalState::Inactive {
        return Ok(());
    }

    let engine = host.engine.get()?;
    let file = host.daemon_json.get()?;
    if !writes_no_rules(host)? {
        return Ok(());
    }
    let firewall = host.firewall.get()?;
    // An operator who has written a NAT rule is taken to maintain the rules by hand.
    if masquerades(&firewall.value) {
        return Ok(());
    }

    let flag = engine
        .running()
        .and_then(|process| process.flag("iptables"));
    let node = || host.name.clone();
    let summary = headline!(
        "published ports and outgoing task traffic fail because dockerd on {} runs with iptables disabled and {GATEWAY} has no NAT rule",
        host.name
    );
    let evidence = match flag {
        Some(value) => Evidence::value(engine, format!("--iptables={value}")),
        None => Evidence::value(file, "\"iptables\": false"),
    };

    // If the option is in daemon.json, its key is deleted there. A flag of dockerd has to be removed by hand.
    let change = match (flag, file.value.as_ref()) {
        (None, Some(file)) => Step::new(
            node(),
            Change::EditJson {
                file: file.path.clone(),
                pointer: "/iptables".into(),
                to: None,
                rejected: false,
            },
        ),
        _ => step!("host/remove-iptables-flag", host),
    };

    out.report(host, summary, evidence)
        .with(Evidence::absent(
            firewall,
            "no rule masquerades outgoing traffic",
        ))
        .remedy(remedy!("host/enable-iptables", host).then([change, Step::restart_engine(node())]));
    Ok(())
}

/// Whether any rule changes the source address of outgoing packets.
fn masquerades(rules: &Ruleset) -> bool {
    let chains = rules.tables.iter().flat_map(|table| &table.chains);
    let mut exprs = chains
        .flat_map(|chain| &chain.rules)
        .flat_map(|rule| &rule.exprs);
    exprs.any(|expr| matches!(expr, Expr::Masquerade { .. }))
}
