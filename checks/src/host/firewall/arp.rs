//! Reports rules that drop the ARP packets of other nodes. Without ARP a node does not learn the MAC address of another one.

use std::net::IpAddr;
use swarm_facts::Host;
use swarm_facts::firewall::{Chain, Expr, Family, Hook, Rule, Table, Verdict};
use swarm_facts::host::{Interface, NeighbourState};
use swarm_model::links::reachability::{Reach, probes_by_peer};
use swarm_model::phrase::joined;
use swarm_model::remedy::shell_quote;
use swarm_model::{
    CheckContext, CheckResult, Confidence, Evidence, Findings, Headline, Remedy, Subject,
};

/// The rule or policy that drops ARP packets.
struct ArpDrop<'a> {
    table: &'a Table,
    chain: &'a Chain,
    /// `None` for the policy.
    rule: Option<&'a Rule>,
}

/// Reports the first rule that may drop the ARP packets of nodes which answer neither ARP nor a probe.
pub(in crate::host) fn report_dropped_arp(
    host: &Host,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) -> CheckResult {
    let firewall = host.firewall.get()?;
    // Without an ARP table, the check must not become undecided for lack of the facts below.
    let has_arp_table = firewall
        .tables
        .iter()
        .any(|table| table.family == Family::Arp);
    if !has_arp_table {
        return Ok(());
    }

    let probes = host.probes.get()?;
    let neighbours = host.neighbours.get()?;
    let interfaces = host.interfaces.get()?;

    let arp_failed = |addr| {
        neighbours
            .iter()
            .any(|neighbour| neighbour.addr == addr && neighbour.state == NeighbourState::Failed)
    };
    let silent_peers: Vec<Reach<'_>> = probes_by_peer(probes)
        .into_iter()
        .filter(|reach| !reach.host_answers() && arp_failed(reach.peer.addr))
        .collect();
    let Some((first, dropped)) = find_blocked_peer(&silent_peers, &firewall.tables, interfaces)
    else {
        return Ok(());
    };

    let shown = dropped.describe();
    let names: Vec<_> = silent_peers
        .iter()
        .map(|reach| ctx.name_of_peer(reach.peer))
        .collect();
    let list = joined(names.iter());
    let summary = headline!(
        "the firewall of {} drops ARP packets, and {list} does not answer ARP: {}",
        host.name,
        Headline::with_ids(&shown)
    );

    let finding = out.report(host, summary, Evidence::value(firewall, shown));
    finding
        .with(Evidence::value(
            neighbours,
            format!("{}: no answer to ARP", first.peer.addr),
        ))
        .with(Evidence::value(probes, first.describe()))
        .confidence(Confidence::Medium);
    finding
        .also_affects_all(names.iter().cloned().map(Subject::Node))
        .between(names);
    finding.remedy(dropped.remedy(host));
    Ok(())
}

/// Finds the first peer whose ARP exchange with this host is dropped.
fn find_blocked_peer<'a>(
    peers: &'a [Reach<'a>],
    tables: &'a [Table],
    interfaces: &[Interface],
) -> Option<(&'a Reach<'a>, ArpDrop<'a>)> {
    let local_addresses: Vec<IpAddr> = interfaces
        .iter()
        .flat_map(|interface| &interface.addresses)
        .map(|address| address.addr)
        .collect();
    peers.iter().find_map(|reach| {
        let addresses = [local_addresses.as_slice(), &[reach.peer.addr]].concat();
        Some((reach, find_arp_drop(tables, &addresses)?))
    })
}

impl ArpDrop<'_> {
    fn describe(&self) -> String {
        let Self { table, chain, rule } = self;
        let place = format!("{} {} {}", table.family, table.name, chain.name);
        match rule {
            Some(rule) => format!("{place}: a rule drops packets # handle {}", rule.handle),
            None => format!("{place}: policy drop"),
        }
    }

    fn remedy(&self, host: &Host) -> Remedy {
        let table = shell_quote(&self.table.name);
        let chain = shell_quote(&self.chain.name);
        let change = match self.rule {
            Some(rule) => format!("nft delete rule arp {table} {chain} handle {}", rule.handle),
            None => format!("nft chain arp {table} {chain} '{{ policy accept; }}'"),
        };
        remedy!("host/let-arp-pass", host, shell_table = table).with_commands([change])
    }
}

/// The rule or policy that drops ARP packets between these addresses.
fn find_arp_drop<'a>(tables: &'a [Table], between: &[IpAddr]) -> Option<ArpDrop<'a>> {
    let arp = tables
        .iter()
        .filter(|table| table.family == Family::Arp && !table.dormant);
    for table in arp {
        for chain in &table.chains {
            // The host's own ARP packets enter only the base chains of the input and output hooks.
            let Some(base) = &chain.base else {
                continue;
            };
            if !matches!(base.hook, Hook::Input | Hook::Output) {
                continue;
            }

            let rule = chain
                .rules
                .iter()
                .find(|rule| drops(rule) && applies_to(rule, between));
            // `base.drops` is the chain's policy, which applies if no rule drops the packet first.
            if rule.is_some() || base.drops {
                return Some(ArpDrop { table, chain, rule });
            }
        }
    }
    None
}

fn drops(rule: &Rule) -> bool {
    rule.exprs.iter().any(|expr| {
        matches!(
            expr,
            Expr::Verdict {
                verdict: Verdict::Drop
            }
        )
    })
}

/// Whether the rule names no address outside `between`. Load balancers drop ARP for their own address, which is harmless.
fn applies_to(rule: &Rule, between: &[IpAddr]) -> bool {
    rule.exprs.iter().all(|expr| match expr {
        Expr::Compare { data, .. } => match <[u8; 4]>::try_from(data.0.as_slice()) {
            Ok(octets) => between.contains(&IpAddr::from(octets)),
            // A value that is not four bytes long is no IPv4 address.
            Err(_) => true,
        },
        _ => true,
    })
}
