use std::collections::BTreeMap;
use std::net::IpAddr;
use swarm_facts::errno::{EINVAL, ENETUNREACH};
use swarm_facts::host::{Address, Interface, PolicyRule, Route, RouteKind};
use swarm_facts::link::Outcome;
use swarm_facts::{Host, NodeName, Sourced};
use swarm_model::links::reachability::{Reach, probes_by_peer};
use swarm_model::phrase::joined;
use swarm_model::{CheckContext, CheckResult, Confidence, Evidence, Findings, Remedy, Subject};

check! {
    /// This node cannot route to other nodes, because an interface is down or a route is missing, rejecting or wrong.
    ///
    /// ## Why it matters
    /// Packets of the engine do not leave the host, or they leave by an interface without a carrier. To the other nodes
    /// this node looks down.
    ///
    /// ## How to fix it
    /// Bring the interface up, or delete the rejecting or wrong route. Make the same change in the system's network
    /// configuration, or the next boot will undo it. Routes of a VPN that cover the network of the nodes are a usual cause
    /// of wrong routes.
    ///
    /// ## When it is wrong
    /// Policy routing rules (`ip rule`) may send the packets through another table. The check still reports what the kernel
    /// did with a probe, and any rule that rejects packets by address. A route that leads elsewhere may also be intended,
    /// and the other host may simply be down.
    ///
    /// Source: Linux `ip-route(8)`; `net/ipv4/fib_semantics.c` (`fib_props`: the error of each kind of route).
    "network/no-route": Error, "this node has no route to other nodes";
    healthy "this node has a route to every other node";
    needs Probes, Routes, Interfaces, Sysctls, Nodes;
    shows Route;
    it measures;
    for each Host: run
}

/// Why no packet gets to the peer.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Reason<'a> {
    /// The interface on the network of the peer is down.
    Down(&'a str),
    /// The interface of the route has no carrier.
    NoCarrier(&'a str),
    /// The interface of the route does not use ARP.
    NoArp(&'a str),
    /// The interface of the route is a port of a bridge or bond, which takes its incoming packets.
    Enslaved { name: &'a str, master: &'a str },
    /// The kernel answers no ARP request on the interface of the route.
    ArpIgnored(&'a str),
    /// A route leads away from the interface on the network of the peer. `replaced` is the route of that interface, if
    /// it is missing.
    Detour {
        route: String,
        direct: &'a str,
        replaced: Option<String>,
    },
    /// A policy rule rejects or drops the packets.
    Rule {
        kind: RouteKind,
        priority: u32,
        selector: String,
    },
    /// A policy rule looks up a table whose route leads away from the interface on the network of the peer.
    Table {
        number: u32,
        rule: String,
        route: String,
        direct: &'a str,
        network: String,
    },
    /// A route rejects or drops the packets.
    RejectingRoute {
        kind: RouteKind,
        network: IpAddr,
        prefix: u8,
    },
    /// The kernel drops the packets, and the main table does not show the route that does it.
    Blackhole,
    /// There is no route. Holds the route that should exist, if an interface is on the peer's network.
    Missing(Option<String>),
}

/// The value of `arp_ignore` with which the kernel answers no request at all. Lower ones answer some.
const ARP_IGNORED: &str = "8";

/// For each peer, blames a policy rule, or else the main routing table and its interface. Peers with the same reason share a finding.
fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let probes = host.probes.get()?;
    let routes = host.routes.get()?;
    let interfaces = host.interfaces.get()?;
    // Bundles of older versions lack the rules.
    let rules = host.policy_rules.get();
    // Rules that apply only to some protocols or ports are left out.
    let address_rules: Vec<_> = rules
        .iter()
        .flat_map(|rules| &rules.value)
        .filter(|rule| !rule.is_by_flow())
        .collect();
    let sysctls = host.sysctls.get();

    let mut peers_by_reason: BTreeMap<Reason<'_>, Vec<Reach<'_>>> = BTreeMap::new();
    for reach in probes_by_peer(probes) {
        // Policy rules are checked even if the host answers, because a rule for one source address leaves other packets alone.
        let mut reason = find_policy_reason(&reach, &address_rules, interfaces);
        if reason.is_none() && !reach.host_answers() {
            reason = find_local_reason(&reach, routes, interfaces, host);
        }

        if let Some(reason) = reason {
            peers_by_reason.entry(reason).or_default().push(reach);
        } else if !reach.host_answers()
            && let Err(gap) = &sysctls
        {
            // `arp_ignore` could explain the silence, and it could not be read.
            out.inconclusive(host, gap.clone());
        }
    }

    for (reason, peers) in &peers_by_reason {
        let names: Vec<NodeName> = peers
            .iter()
            .map(|reach| ctx.name_of_peer(reach.peer))
            .collect();
        let list = joined(names.iter());
        let summary = headline!("{} has no route to {list}: {}", host.name, describe(reason));
        let Some(first) = peers.first() else { continue };

        let finding = out.report(host, summary, Evidence::value(probes, first.describe()));
        finding.with_all(quote_reason(reason, host, routes, interfaces));
        if matches!(reason, Reason::Detour { .. } | Reason::Table { .. }) {
            finding.confidence(Confidence::Medium);
        }
        finding.also_affects_all(names.into_iter().map(Subject::Node));
        finding.remedy(remedy(reason, &host.name));
    }
    Ok(())
}

/// Attributes the reason to the fact that shows it.
fn quote_reason(
    reason: &Reason<'_>,
    host: &Host,
    routes: &Sourced<Vec<Route>>,
    interfaces: &Sourced<Vec<Interface>>,
) -> Option<Evidence> {
    let text = describe(reason);
    Some(match reason {
        Reason::Down(_) | Reason::NoCarrier(_) | Reason::NoArp(_) | Reason::Enslaved { .. } => {
            Evidence::value(interfaces, text)
        }
        Reason::ArpIgnored(_) => Evidence::value(host.sysctls.get().ok()?, text),
        Reason::Rule { .. } | Reason::Table { .. } => {
            Evidence::value(host.policy_rules.get().ok()?, text)
        }
        _ => Evidence::value(routes, text),
    })
}

fn find_policy_reason<'a>(
    reach: &Reach<'_>,
    rules: &[&PolicyRule],
    interfaces: &'a [Interface],
) -> Option<Reason<'a>> {
    let rejecting_rule = rules
        .iter()
        .find_map(|rule| blame_rule(reach, rule, interfaces));
    rejecting_rule.or_else(|| {
        rules
            .iter()
            .find_map(|rule| blame_table(reach, rule, interfaces))
    })
}

fn ignores_arp(host: &Host, name: &str) -> bool {
    let Ok(sysctls) = host.sysctls.get() else {
        return false;
    };
    let value = |name: &str| sysctls.value(&format!("net.ipv4.conf.{name}.arp_ignore"));
    // The kernel uses the larger of the value for `all` and the value for the interface.
    value("all").max(value(name)) == Some(ARP_IGNORED)
}

/// Blames a rule that matches packets to the peer, if the kernel refused a probe with that rule's error.
fn blame_rule<'a>(
    reach: &Reach<'_>,
    rule: &PolicyRule,
    interfaces: &[Interface],
) -> Option<Reason<'a>> {
    let matches_destination = rule.to.as_ref().is_none_or(|to| to.covers(reach.peer.addr));
    let mut local_addresses = interfaces.iter().flat_map(|interface| &interface.addresses);
    let matches_source = rule
        .from
        .as_ref()
        .is_none_or(|from| local_addresses.any(|address| from.covers(address.addr)));
    if !matches_destination || !matches_source || !was_refused_with(reach, &[rule.errno()?]) {
        return None;
    }
    Some(Reason::Rule {
        kind: rule.kind,
        priority: rule.priority,
        selector: format_selector(rule),
    })
}

/// The selector of a rule as `ip rule` takes it.
fn format_selector(rule: &PolicyRule) -> String {
    let part = |name: &str, address: &Option<Address>| {
        address
            .as_ref()
            .map(|address| format!("{name} {}/{}", address.addr, address.prefix))
    };
    [part("from", &rule.from), part("to", &rule.to)]
        .into_iter()
        .flatten()
        .collect::<Vec<_>>()
        .join(" ")
}

/// Blames the rule's table if it routes packets away from the peer's network and connections to the peer get no answer.
/// An echo may still be answered, because the kernel chooses its route before its source address.
fn blame_table<'a>(
    reach: &Reach<'_>,
    rule: &PolicyRule,
    interfaces: &'a [Interface],
) -> Option<Reason<'a>> {
    let table = rule.table.as_ref()?;
    let peer = reach.peer.addr;
    let direct = interfaces
        .iter()
        .find(|interface| interface.up && is_on_network_of(peer, interface))?;
    let address = direct
        .addresses
        .iter()
        .find(|address| address.covers(peer))?;

    let applies = rule.to.as_ref().is_none_or(|to| to.covers(peer))
        && rule
            .from
            .as_ref()
            .is_none_or(|from| from.covers(address.addr));
    let route = Route::to(peer, &table.routes)?;
    let is_unanswered = matches!(
        reach.gossip(),
        Some(Outcome::Filtered | Outcome::Unreachable { .. })
    );
    (applies && is_unanswered && leads_away(route, direct)).then(|| Reason::Table {
        number: table.number,
        rule: format!("priority {} {}", rule.priority, format_selector(rule)),
        route: format_route(route),
        direct: &direct.name,
        network: format!("{}/{}", address.network(), address.prefix),
    })
}

/// Whether the kernel refused a probe with one of these error numbers.
fn was_refused_with(reach: &Reach<'_>, errnos: &[i32]) -> bool {
    reach.outcomes().any(|outcome| {
        matches!(outcome, Outcome::Unreachable { errno } | Outcome::NotSent { errno } if errnos.contains(errno))
    })
}

/// Why no packet gets to a peer, if the reason is on this node. The kernel answers EINVAL for a blackhole route, even if that
/// is in another table, and ENETUNREACH if no route matches.
fn find_local_reason<'a>(
    reach: &Reach<'_>,
    routes: &[Route],
    interfaces: &'a [Interface],
    host: &Host,
) -> Option<Reason<'a>> {
    let peer = reach.peer.addr;
    match Route::to(peer, routes) {
        // A route that does not forward packets, such as `unreachable`, is blamed only if a probe failed with its kind's error.
        Some(route) if !route.kind.leads() => was_refused_with(reach, &[route.kind.errno()?])
            .then_some(Reason::RejectingRoute {
                kind: route.kind,
                network: route.network,
                prefix: route.prefix,
            }),
        Some(route) => find_detour(peer, route, routes, interfaces)
            .or_else(|| find_interface_fault(route, interfaces, host))
            .or_else(|| was_refused_with(reach, &[EINVAL]).then_some(Reason::Blackhole)),
        None if was_refused_with(reach, &[EINVAL]) => Some(Reason::Blackhole),
        None if was_refused_with(reach, &[ENETUNREACH]) => {
            Some(explain_missing_route(peer, interfaces))
        }
        None => None,
    }
}

fn is_on_network_of(peer: IpAddr, interface: &Interface) -> bool {
    interface
        .addresses
        .iter()
        .any(|address| address.covers(peer))
}

/// Blames the route if it bypasses a working interface that is on the peer's own network, as the route of a VPN may.
fn find_detour<'a>(
    peer: IpAddr,
    route: &Route,
    routes: &[Route],
    interfaces: &'a [Interface],
) -> Option<Reason<'a>> {
    let direct = interfaces
        .iter()
        .find(|interface| interface.up && interface.running && is_on_network_of(peer, interface))?;
    leads_away(route, direct).then(|| Reason::Detour {
        route: format_route(route),
        direct: &direct.name,
        replaced: replaced_route(route, direct, routes),
    })
}

fn find_interface_fault<'a>(
    route: &Route,
    interfaces: &'a [Interface],
    host: &Host,
) -> Option<Reason<'a>> {
    let interface = interfaces
        .iter()
        .find(|interface| route.interface.as_ref() == Some(&interface.name))?;
    let master = interfaces
        .iter()
        .find(|other| Some(other.index) == interface.master);
    let name = &interface.name;
    // An interface without a MAC address, such as a tunnel, never uses ARP.
    let needs_arp_for_peer = route.gateway.is_none() && !interface.mac.is_empty();
    let lacks_carrier = interface.up && !interface.running;

    if let Some(master) = master
        && matches!(master.kind.as_str(), "bridge" | "bond")
    {
        Some(Reason::Enslaved {
            name,
            master: &master.name,
        })
    } else if interface.no_arp && needs_arp_for_peer {
        Some(Reason::NoArp(name))
    } else if lacks_carrier {
        Some(Reason::NoCarrier(name))
    } else if ignores_arp(host, name) {
        Some(Reason::ArpIgnored(name))
    } else {
        None
    }
}

fn explain_missing_route(peer: IpAddr, interfaces: &[Interface]) -> Reason<'_> {
    if let Some(interface) = interfaces
        .iter()
        .find(|interface| !interface.up && is_on_network_of(peer, interface))
    {
        return Reason::Down(&interface.name);
    }

    let expected_route = interfaces.iter().find_map(|interface| {
        let address = interface
            .addresses
            .iter()
            .find(|address| address.covers(peer))?;
        Some(format!(
            "{}/{} dev {} src {}",
            address.network(),
            address.prefix,
            interface.name,
            address.addr
        ))
    });
    Reason::Missing(expected_route)
}

/// Whether packets do not leave directly by this interface, which is on the network of the peer.
fn leads_away(route: &Route, direct: &Interface) -> bool {
    route.gateway.is_some() || route.interface.as_ref() != Some(&direct.name)
}

/// The route of the interface to its own network, if this route took its place.
fn replaced_route(route: &Route, direct: &Interface, routes: &[Route]) -> Option<String> {
    let Route {
        network, prefix, ..
    } = route;
    let address = direct
        .addresses
        .iter()
        .find(|address| address.prefix == *prefix && address.covers(*network))?;
    let same_network = |other: &&Route| other.network == *network && other.prefix == *prefix;
    let has_direct_route = routes
        .iter()
        .filter(same_network)
        .any(|other| !leads_away(other, direct));
    (!has_direct_route).then(|| {
        format!(
            "{network}/{prefix} dev {} src {}",
            direct.name, address.addr
        )
    })
}

/// The route as `ip route` takes it.
fn format_route(route: &Route) -> String {
    let gateway = route.gateway.map(|gateway| format!(" via {gateway}"));
    let device = route.interface.as_ref().map(|name| format!(" dev {name}"));
    let parts = [gateway, device].into_iter().flatten().collect::<String>();
    format!("{}/{}{parts}", route.network, route.prefix)
}

fn describe(reason: &Reason<'_>) -> String {
    match reason {
        Reason::Down(name) => format!("interface {name} on their network is down"),
        Reason::NoCarrier(name) => format!("interface {name} of the route has no carrier"),
        Reason::NoArp(name) => format!("ARP is off on interface {name}"),
        Reason::Enslaved { name, master } => {
            format!(
                "{name} has the address and is a port of {master}, which takes its incoming packets"
            )
        }
        Reason::ArpIgnored(name) => {
            format!("the kernel answers no ARP request on {name} (arp_ignore is {ARP_IGNORED})")
        }
        Reason::Detour { route, direct, .. } => {
            format!("the route `{route}` leads away from {direct}, which is on their network")
        }
        Reason::RejectingRoute {
            kind,
            network,
            prefix,
        } => {
            format!("there is a route `{} {network}/{prefix}`", kind.as_str())
        }
        Reason::Rule {
            kind,
            priority,
            selector,
        } => {
            format!(
                "there is a policy rule `{priority}: {selector} {}`",
                kind.as_str()
            )
        }
        Reason::Table {
            number,
            rule,
            route,
            direct,
            ..
        } => format!(
            "the policy rule `{rule}` looks up table {number}, whose route `{route}` leads away from {direct}, which is on their network"
        ),
        Reason::Blackhole => {
            "the kernel drops the packets (EINVAL), as for a blackhole route".to_owned()
        }
        Reason::Missing(_) => "no route matches and there is no default route".to_owned(),
    }
}

fn remedy(reason: &Reason<'_>, node: &NodeName) -> Remedy {
    match reason {
        Reason::Down(name) => remedy!("network/bring-interface-up", node, name),
        Reason::NoCarrier(name) => remedy!("network/restore-carrier", node, name),
        Reason::NoArp(name) => remedy!("network/enable-arp", node, name),
        Reason::Enslaved { name, master } => {
            remedy!("network/release-interface", node, name, of = master)
        }
        Reason::ArpIgnored(name) => remedy!("network/answer-arp", node, name),
        Reason::Detour {
            route,
            replaced: Some(replaced),
            ..
        } => {
            remedy!(
                "network/replace-route",
                node,
                shell_route = route,
                shell_replaced = replaced
            )
        }
        Reason::Detour { route, .. } => {
            remedy!("network/delete-route", node, shell_route = route)
        }
        Reason::RejectingRoute {
            kind,
            network,
            prefix,
        } => {
            remedy!(
                "network/delete-rejecting-route",
                node,
                kind = kind.as_str(),
                network,
                prefix
            )
        }
        Reason::Rule {
            kind,
            priority,
            selector,
        } => {
            remedy!(
                "network/delete-rule",
                node,
                priority,
                shell_selector = selector,
                kind = kind.as_str()
            )
        }
        Reason::Table {
            number,
            direct,
            network,
            ..
        } => {
            remedy!(
                "network/add-table-route",
                node,
                network,
                shell_direct = direct,
                number
            )
        }
        Reason::Blackhole => remedy!("network/find-blackhole", node),
        Reason::Missing(Some(route)) => remedy!("network/add-route", node, shell_route = route),
        Reason::Missing(None) => remedy!("network/compare-routes", node),
    }
}
