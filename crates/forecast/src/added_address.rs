//! Predicts who reaches a host at an added address. A firewall rule that guards the present address does not guard that one.

use super::packets::{
    SAMPLE_PORTS, chance_to_pass, original_port_in, outside_address, sample_packet,
};
use super::{Forecast, Impact, Loss, LossKind, MissingFacts, SimulatedState, Site};
use std::collections::BTreeSet;
use std::net::IpAddr;
use swarm_facts::firewall::{Direction, Expr, Field, Packet, Protocol, Ruleset, evaluate};
use swarm_facts::host::{Address, Interface};
use swarm_model::firewall::policy::{all_rules, banned_addresses, stranger_in, values_in_rule};
use swarm_model::links::local_addresses::is_routable;
use swarm_model::phrase::join_names;

/// The most ports and banned senders to try. Each pair is a walk through all rules.
const MAX_PORTS: usize = 256;
const MAX_BANS: usize = 8;

pub(crate) fn add_losses(simulated: &SimulatedState<'_>, forecast: &mut Forecast) {
    for (site, impact) in simulated.plan {
        let Impact::AddAddress { device, address } = impact else {
            continue;
        };
        let name = &site.name;
        let summary_if_unknown = format!(
            "the firewall of {name} may guard only its present addresses, and not {}",
            address.addr
        );
        let answer = find_opening(device, *address, site);
        forecast.add_or_doubt(answer, LossKind::Opening, name, &summary_if_unknown);
        forecast.add_all(unasked_holder(device, *address, site));
    }
}

/// The fix asks whether another host holds the address. That needs an address of its own in the same subnet.
fn unasked_holder(device: &str, added: Address, site: &Site<'_>) -> Option<Loss> {
    let interfaces = site.host?.interfaces.items().iter();
    let mut present = interfaces
        .filter(|interface| interface.name == device)
        .flat_map(|interface| &interface.addresses);
    if present.any(|own| own.covers(added.addr)) {
        return None;
    }
    let summary = format!(
        "another host may hold {} by now, and would lose its connections. {} has no address in that subnet from which to ask",
        added.addr, site.name
    );
    Some(Loss::unknown(LossKind::Stop, &site.name, summary))
}

fn find_opening(
    device: &str,
    added: Address,
    site: &Site<'_>,
) -> Result<Option<Loss>, MissingFacts> {
    let host = site.facts()?;
    let firewall = host.firewall.get()?;
    let mut interfaces = host.interfaces.get()?.iter();
    let Some(interface) = interfaces.find(|interface| interface.name == device) else {
        return Ok(None);
    };

    let ports = ports_to_try(firewall);
    let mut banned = Vec::from_iter(banned_addresses(firewall, &Field::Source));
    banned.retain(|addr| addr.is_ipv4() == added.addr.is_ipv4());
    if ports.len() > MAX_PORTS || banned.len() > MAX_BANS {
        return Err(firewall
            .undecidable("the rules for so many ports or senders")
            .into());
    }
    let opened = opened_ports(firewall, interface, added, &ports, banned);
    if opened.is_empty() {
        if may_match_original_address(firewall) {
            return Err(firewall.undecidable("what a conntrack rule matches").into());
        }
        return Ok(None);
    }

    let summary = format!(
        "the firewall of {} closes {} at its present address, but not at {}",
        site.name,
        join_names(&opened),
        added.addr
    );
    Ok(Some(Loss::new(LossKind::Opening, &site.name, summary)))
}

/// Each port that a rule names, and samples for the rules that name none.
fn ports_to_try(rules: &Ruleset) -> BTreeSet<u16> {
    let mut ports = BTreeSet::from(SAMPLE_PORTS);
    for (table, rule) in all_rules(rules) {
        ports.extend(values_in_rule::<u16>(table, rule, &Field::DestinationPort));
        ports.extend(original_port_in(rule));
    }
    ports
}

/// The ports that some sender reaches at the added address, and at none of the present ones.
fn opened_ports(
    rules: &Ruleset,
    interface: &Interface,
    added: Address,
    ports: &BTreeSet<u16>,
    banned: Vec<IpAddr>,
) -> Vec<String> {
    let is_of_family = |addr: &IpAddr| addr.is_ipv4() == added.addr.is_ipv4();
    let present = interface.addresses.iter().map(|local| local.addr);
    let present = BTreeSet::from_iter(
        present
            .filter(is_of_family)
            .filter(|addr| is_routable(*addr)),
    );

    let mut senders = banned;
    senders.push(outside_address(added));
    senders.extend(stranger_in(added, &present));

    let mut opened = Vec::new();
    for &port in ports {
        for protocol in [Protocol::Tcp, Protocol::Udp] {
            let chance = |sender, destination| {
                let packet = Packet {
                    protocol,
                    destination_port: Some(port),
                    ..sample_packet(Direction::In, interface, sender, destination)
                };
                chance_to_pass(&evaluate(rules, &packet))
            };
            let gains_access = |&sender: &IpAddr| {
                let before = present.iter().map(|addr| chance(sender, *addr)).max();
                before.is_some_and(|before| chance(sender, added.addr) > before)
            };
            if senders.iter().any(gains_access) {
                opened.push(format!("{port}/{protocol}"));
            }
        }
    }
    opened
}

/// After DNAT, only a match such as `--ctorigdst` sees the address of the host, and we do not decode those.
fn may_match_original_address(rules: &Ruleset) -> bool {
    let mut exprs = all_rules(rules).flat_map(|(_, rule)| &rule.exprs);
    exprs.any(
        |expr| matches!(expr, Expr::Unknown { name, .. } if name == "ct" || name == "-m conntrack"),
    )
}
