use super::firewall::arp::report_dropped_arp;
use super::firewall::blocked::report_blocked;
use super::firewall::logged::report_logged;
use super::firewall::required_flow::{flows_after_join, joining_flows, required_flows};
use swarm_facts::Host;
use swarm_facts::swarm::LocalState;
use swarm_model::{CheckContext, CheckResult, Confidence, Findings, Severity, Subject};

check! {
    /// The firewall of this node drops, rejects or redirects traffic that the nodes of the swarm exchange.
    ///
    /// ## Why it matters
    /// Managers need 2377/tcp. All nodes need 7946/tcp and 7946/udp for gossip, and 4789/udp (or the data-path port of the
    /// swarm) for overlay networks. Encrypted overlay networks need ESP, IP protocol 50. When one of them is blocked,
    /// `docker node ls` may still show Ready while names do not resolve, containers do not reach one another, or the node
    /// becomes Down later. Blocked 4789/udp and ESP leave no line in any log.
    ///
    /// The check reads the rules of nftables (which firewalld, ufw and current iptables also use) and of legacy iptables,
    /// and evaluates them for each packet in the order that the kernel uses. If the rules cannot be read, as without root or in
    /// a copied log, it reads the packets that the firewall logged.
    ///
    /// ## How to fix it
    /// Run the commands of the remedy. They use the tool that owns the rule.
    ///
    /// ## When it is wrong
    /// If a rule depends on more than the packet itself, such as a rate limit or a dynamic set, the result is unknown. The
    /// exception is when overlay packets to all other nodes are lost. The rule is then reported, although the loss may have
    /// another cause.
    /// Before a join, the swarm may use another port than 4789 for its overlays, which only its members know.
    ///
    /// Source: Docker docs "Open protocols and ports between the hosts"; Linux `net/netfilter/nf_tables_core.c`.
    "host/firewall-drops-swarm": Error, "the firewall of the node blocks swarm traffic";
    healthy "the firewall of the node passes all swarm traffic";
    needs Firewall, Probes, Neighbours, Info, SwarmState, Interfaces, Routes, Nodes, Networks, Overlays, Certificates, EngineLog,
        Services, Join;
    explains Firewall, ManagerPort, GossipPort, DataPort, Encryption;
    it infers;
    for each Host: run
}

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    // An engine that does not answer may still be a member.
    let may_be_member = match host.info.get() {
        Ok(info) => info.swarm.state != LocalState::Inactive,
        Err(_) => true,
    };
    let are_rules_unreadable = host.firewall.get().is_err();

    // Without the rules, the packets that the firewall logged still show what it blocks.
    if may_be_member
        && are_rules_unreadable
        && let Ok(log) = host.log.get()
    {
        let has_reported = report_logged(host, log, ctx, out);
        if has_reported {
            return Ok(());
        }
    }

    // If the rules are unreadable and the log showed nothing, this fails and makes the check unknown.
    if may_be_member {
        report_dropped_arp(host, ctx, out)?;
    }

    // Dropped ARP and blocked ports are separate findings. A host outside a swarm requires flows only if it is about to join.
    let mut flows = required_flows(ctx.snapshot, host)?;
    if flows.is_empty() {
        flows = flows_after_join(host)?;
    }
    report_blocked(host, ctx, &flows, Severity::Error, out)?;
    report_blocked_joins(host, ctx, out)
}

/// On a manager that is still alone, reports the rules that would keep a new node from joining.
fn report_blocked_joins(
    host: &Host,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) -> CheckResult {
    let joining = joining_flows(ctx.snapshot, host)?;
    if joining.is_empty() {
        return Ok(());
    }

    // A swarm without services is being set up; one with services may be meant to have one node.
    let is_in_use = ctx
        .snapshot
        .services
        .get()
        .is_ok_and(|services| !services.is_empty());
    let severity = if is_in_use {
        Severity::Info
    } else {
        Severity::Warning
    };

    let found_before = out.found.len();
    // The new node's address is only a guess, so a rule that cannot be evaluated for it does not make the check inconclusive.
    let _ = report_blocked(host, ctx, &joining, severity, out);
    for finding in &mut out.found[found_before..] {
        finding
            .also_affects(Subject::Cluster)
            .confidence(Confidence::Medium);
    }
    Ok(())
}
