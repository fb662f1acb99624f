//! Predicts which published ports reach new callers when Docker's forwarding works again.
//!
//! Docker's rules come before those of the host's firewall, so a port that the firewall denies is closed only while they are broken.

use super::packets::{is_uplink, sample_packet};
use super::{Forecast, Impact, Loss, LossKind, MissingFacts, SimulatedState, Site};
use std::collections::BTreeSet;
use swarm_facts::firewall::{
    Chain, Direction, Field, Hook, Outcome, Packet, Rule, Ruleset, Table, conditions, evaluate,
};
use swarm_facts::{Gap, Host};
use swarm_model::CheckContext;
use swarm_model::firewall::engine_rules::{has_bridge_table, jumps, reachable_chains};
use swarm_model::firewall::rule_owner::drops_or_rejects;
use swarm_model::links::local_addresses::OUTSIDE;
use swarm_model::networks::mesh_ports::mesh_ports;
use swarm_model::phrase::join_names;

pub(crate) fn add_losses(simulated: &SimulatedState<'_>, forecast: &mut Forecast) {
    let mut sites = simulated
        .sites_with(|impact| matches!(impact, Impact::EnableForwarding | Impact::RestoreNat));
    sites.extend(
        simulated
            .restarted_sites()
            .into_iter()
            .filter(|site| lacks_nat(site)),
    );

    for site in sites {
        let name = &site.name;
        let summary_if_unknown =
            format!("{name} may open published ports that its firewall denies");
        let answer = reopened_ports(site, simulated.ctx);
        forecast.add_or_doubt(answer, LossKind::Opening, name, &summary_if_unknown);
    }

    for (site, impact) in simulated.plan {
        let names = match impact {
            Impact::PublishAgain(name) => vec![name],
            Impact::ResumeTasks if site.is_engine_down() => {
                let services = simulated.ctx.known_services().iter();
                let publishing = services.filter(|service| !service.ports.is_empty());
                publishing.map(|service| &service.name).collect()
            }
            Impact::ForgetDefaultAddress(addr) => {
                let summary = format!(
                    "dockerd on {} has published ports only on {addr}, and may now open them on all addresses",
                    site.name
                );
                forecast.add(Loss::unknown(LossKind::Opening, &site.name, summary));
                continue;
            }
            _ => continue,
        };
        if !site.host.is_none_or(may_drop_input) {
            continue;
        }
        for name in names {
            let summary = format!(
                "{name} may publish its port otherwise than before, and reach callers that the firewall of {} keeps out",
                site.name
            );
            forecast.add(Loss::unknown(LossKind::Opening, name, summary));
        }
    }
}

fn may_drop_input(host: &Host) -> bool {
    host.firewall
        .peek()
        .is_none_or(|rules| may_drop(rules, None))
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
        "callers that the firewall of {1} keeps out may reach {0} again, because Docker's rules come first",
        join_names(&ports),
        site.name
    );
    Ok((!ports.is_empty()).then(|| Loss::new(LossKind::Opening, &site.name, summary)))
}

/// The published ports of a host that its own firewall closes to strangers, such as `6379/tcp of cache`. With a `service`,
/// only the ports of that one count. If the firewall drops only other packets, as those of a banned address,
/// any port may be closed to somebody.
///
/// # Errors
/// If the host's rules, interfaces or containers were not read.
pub fn denied_ports(
    host: &Host,
    service: Option<&str>,
    ctx: &CheckContext<'_>,
) -> Result<Vec<String>, Gap> {
    if !may_drop_input(host) {
        return Ok(Vec::new());
    }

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

    let mut samples = Vec::new();
    let interfaces = host.interfaces.get()?.iter();
    for interface in interfaces.filter(|interface| is_uplink(interface)) {
        let addresses = interface
            .addresses
            .iter()
            .filter(|local| local.addr.is_ipv4());
        samples.extend(
            addresses.map(|local| sample_packet(Direction::In, interface, OUTSIDE, local.addr)),
        );
    }
    let mut denied = ports.clone();
    denied.retain(|&(port, protocol, _)| {
        samples.iter().any(|sample| {
            let packet = Packet {
                protocol,
                destination_port: Some(port),
                ..sample.clone()
            };
            matches!(evaluate(&rules, &packet), Outcome::Blocked { .. })
        })
    });
    if denied.is_empty() {
        denied = ports;
        denied.retain(|&(port, ..)| may_drop(&rules, Some(port)));
    }
    let describe = |(port, protocol, workload)| format!("{port}/{protocol} of {workload}");
    Ok(denied.into_iter().map(describe).collect())
}

/// Whether a rule or a policy may drop some incoming packets, to this port or else to any.
pub(crate) fn may_drop(rules: &Ruleset, port: Option<u16>) -> bool {
    let is_input = |chain: &Chain| {
        chain
            .base
            .as_ref()
            .is_some_and(|base| base.hook == Hook::Input)
    };
    rules.tables.iter().any(|table| {
        reachable_chains(table, is_input).iter().any(|chain| {
            chain.base.as_ref().is_some_and(|base| base.drops)
                || chain.rules.iter().any(|rule| {
                    drops_or_rejects(table, rule)
                        && !port.is_some_and(|port| is_for_other_ports(table, rule, port))
                })
        })
    })
}

fn is_for_other_ports(table: &Table, rule: &Rule, port: u16) -> bool {
    let is_other = |value: &String| value.parse::<u16>().is_ok_and(|named| named != port);
    conditions(table, rule).0.iter().any(|condition| {
        condition.field == Field::DestinationPort
            && !condition.negated
            && !condition.values.is_empty()
            && condition.values.iter().all(is_other)
    })
}
