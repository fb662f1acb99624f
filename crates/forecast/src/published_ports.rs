//! Predicts which published ports reach new callers when Docker's forwarding works again.
//!
//! Docker's rules come before those of the host's firewall, so a port that the firewall denies is closed only while they are broken.

use super::packets::{is_uplink, sample_packet};
use super::{Forecast, Impact, Loss, LossKind, MissingFacts, SimulatedState, Site};
use std::collections::BTreeSet;
use std::net::IpAddr;
use swarm_facts::firewall::{Direction, Field, Outcome, Packet, evaluate};
use swarm_facts::{Gap, Host};
use swarm_model::CheckContext;
use swarm_model::firewall::engine_rules::{has_bridge_table, jumps};
use swarm_model::firewall::policy::banned_addresses;
use swarm_model::links::local_addresses::{OUTSIDE, routable_address};
use swarm_model::networks::mesh_ports::mesh_ports;
use swarm_model::phrase::join_names;

pub(crate) fn add_losses(outlook: &SimulatedState<'_>, forecast: &mut Forecast) {
    let mut sites = outlook
        .sites_with(|impact| matches!(impact, Impact::EnableForwarding | Impact::RestoreNat));
    sites.extend(
        outlook
            .restarted_sites()
            .into_iter()
            .filter(|site| lacks_nat(site)),
    );

    for site in sites {
        let name = &site.name;
        let summary_if_unknown =
            format!("{name} may open published ports that its firewall denies");
        let answer = reopened_ports(site, outlook.ctx);
        forecast.add_or_doubt(answer, LossKind::Opening, name, &summary_if_unknown);
    }
}

fn lacks_nat(site: &Site<'_>) -> bool {
    let rules = site.host.and_then(|host| host.firewall.peek());
    rules.is_some_and(|rules| {
        !has_bridge_table(rules) && !jumps(rules, "nat", "PREROUTING", &["DOCKER"])
    })
}

fn reopened_ports(site: &Site<'_>, ctx: &CheckContext<'_>) -> Result<Option<Loss>, MissingFacts> {
    let ports = denied_ports(site.facts()?, None, ctx)?;
    let summary = format!(
        "strangers may reach {} on {} again. Its firewall denies that, but Docker's rules come first",
        join_names(&ports),
        site.name
    );
    Ok((!ports.is_empty()).then(|| Loss::new(LossKind::Opening, &site.name, summary)))
}

/// The published ports of a host that its own firewall closes to strangers or to a banned address, such as `6379/tcp of cache`. With a `service`,
/// only the ports of that one count.
///
/// # Errors
/// If the host's rules, interfaces or containers were not read.
pub fn denied_ports(
    host: &Host,
    service: Option<&str>,
    ctx: &CheckContext<'_>,
) -> Result<Vec<String>, Gap> {
    let own = host.inventory.get()?.ports.iter().flatten();
    let own = own.filter(|port| !port.addr.is_loopback());
    let mut ports =
        BTreeSet::from_iter(own.map(|port| (port.port, port.protocol, &*port.workload)));
    for port in mesh_ports(host, ctx.known_services())? {
        ports.insert((port.published, port.protocol, port.service));
    }
    ports.retain(|(.., workload)| service.is_none_or(|service| service == *workload));
    if ports.is_empty() {
        return Ok(Vec::new());
    }

    // Without its nat table, the firewall shows what it would do to a packet for the host itself.
    let mut rules = host.firewall.get()?.value.clone();
    rules
        .tables
        .retain(|table| table.name != "nat" && !table.name.starts_with("docker"));

    let mut senders = banned_addresses(&rules, &Field::Source);
    senders.retain(IpAddr::is_ipv4);
    senders.insert(OUTSIDE);

    let mut samples = Vec::new();
    let interfaces = host.interfaces.get()?.iter();
    for interface in interfaces.filter(|interface| is_uplink(interface)) {
        let Some(local) = routable_address(interface).filter(|local| local.addr.is_ipv4()) else {
            continue;
        };
        let from = |sender: &IpAddr| sample_packet(Direction::In, interface, *sender, local.addr);
        samples.extend(senders.iter().map(from));
    }
    ports.retain(|&(port, protocol, _)| {
        samples.iter().any(|sample| {
            let packet = Packet {
                protocol,
                destination_port: Some(port),
                ..sample.clone()
            };
            matches!(evaluate(&rules, &packet), Outcome::Blocked { .. })
        })
    });
    let describe = |(port, protocol, workload)| format!("{port}/{protocol} of {workload}");
    Ok(ports.into_iter().map(describe).collect())
}
