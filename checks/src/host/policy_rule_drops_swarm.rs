use super::firewall::required_flow::{FlowKind, RequiredFlow, required_flows};
use swarm_facts::Host;
use swarm_facts::host::{PolicyRule, Protocol};
use swarm_model::{CheckContext, CheckResult, Evidence, Findings};

check! {
    /// A policy routing rule (`ip rule`) rejects the packets to a port of the swarm.
    ///
    /// ## Why it matters
    /// Such a rule acts before the firewall, which does not show it. The other ports of the same nodes work, and so does ping.
    ///
    /// ## How to fix it
    /// Delete the rule, now and in the network configuration or the VPN that adds it.
    ///
    /// ## When it is wrong
    /// This finding can be wrong if an earlier rule sends the packets to another table.
    ///
    /// Source: Linux `ip-rule(8)`.
    "host/policy-rule-drops-swarm": Error, "a policy routing rule rejects packets to a port of the swarm";
    healthy "no policy routing rule rejects packets to the ports of the swarm";
    needs Routes, Info, SwarmState, Interfaces, Nodes, Networks, Neighbours, Overlays;
    explains ManagerPort, GossipPort, DataPort, Encryption;
    it infers;
    for each Host: run
}

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let rules = host.policy_rules.get()?;
    for rule in rules.iter().filter(|rule| rejects_protocol_or_port(rule)) {
        let mut flows = required_flows(ctx.snapshot, host)?;
        flows.retain(|flow| flow.kind == FlowKind::OutboundRequest && matches_flow(rule, flow));
        let Some(first) = flows.first() else { continue };

        let priority = rule.priority;
        let kind = rule.kind.as_str();
        let summary = headline!(
            "policy rule {priority} on {} ({kind}) keeps {} from leaving the node",
            host.name,
            first.port
        );
        let shown = format!("ip rule {priority}: {kind} for {}", first.port);

        let finding = out.report(host, summary, Evidence::value(rules, shown));
        for flow in &flows {
            finding.about(flow.port.flow());
            finding.between([ctx.name_of_peer(&flow.peer)]);
        }
        finding.remedy(remedy!("host/delete-policy-rule", host, priority, kind));
    }
    Ok(())
}

/// Whether the rule selects packets by protocol or port, and does not route them, as in `dport 7946 prohibit`.
fn rejects_protocol_or_port(rule: &PolicyRule) -> bool {
    let routes_packets = rule.kind.leads();
    rule.is_by_flow() && !routes_packets
}

/// A selector that the rule leaves out matches every packet. ESP has no ports, so a port range never matches it.
fn matches_flow(rule: &PolicyRule, flow: &RequiredFlow) -> bool {
    let packet = &flow.packet;
    let has_port = |(first, last)| {
        packet.protocol != Protocol::Esp && (first..=last).contains(&flow.port.number)
    };
    rule.from.is_none_or(|from| from.covers(packet.source))
        && rule.to.is_none_or(|to| to.covers(packet.destination))
        && rule.protocol.is_none_or(|number| number == packet.number())
        && rule.ports.is_none_or(has_port)
}
