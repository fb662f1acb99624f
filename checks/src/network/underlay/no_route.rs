use std::collections::BTreeMap;
use std::net::IpAddr;
use swarm_facts::errno::{EINVAL, ENETUNREACH};
use swarm_facts::host::{Address, Interface, PolicyRule, Route, RouteKind};
use swarm_facts::link::Outcome;
use swarm_facts::{Host, NodeName};
use swarm_model::links::reachability::{Reach, by_peer};
use swarm_model::phrase::joined;
use swarm_model::{CheckContext, CheckResult, Confidence, Evidence, Findings, Remedy, Subject};

check! {
    /// This node has no route to other nodes: an interface is down, a route is missing, rejects the packets or leads elsewhere.
    ///
    /// ## Why it matters
    /// Packets of the engine do not leave the host, or they leave by an interface without a carrier. To the other nodes
    /// this node looks down.
    ///
    /// ## How to fix it
    /// Set the interface up, or delete the rejecting or wrong route, and make the change in the network configuration of the
    /// system, so that the next boot does not undo it. Routes of a VPN that cover the network of the nodes are a usual
    /// origin of wrong ones.
    ///
    /// ## When it is wrong
    /// If policy routing rules (`ip rule`) send packets through another table. What the kernel did with a probe is
    /// reported all the same, and so is a rule that rejects packets by their addresses. A route that leads elsewhere may be
    /// intended, while the other host is down.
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
    Port { name: &'a str, of: &'a str },
    /// The kernel answers no ARP request on the interface of the route.
    ArpIgnored(&'a str),
    /// A route leads away from the interface on the network of the peer. `replaced` is the route of that interface, if
    /// it is missing.
    Elsewhere {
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
    Refuses {
        kind: RouteKind,
        network: IpAddr,
        prefix: u8,
    },
    /// The kernel drops the packets, and the main table does not show the route that does it.
    Blackhole,
    /// There is no route; with the one that the interface on the network of the peer should have.
    Missing(Option<String>),
}

/// The value of `arp_ignore` with which the kernel answers no request at all. Lower ones answer some.
const ARP_IGNORED: &str = "8";

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let probes = host.probes.get()?;
    let (routes, interfaces) = (host.routes.get()?, host.interfaces.get()?);
    let mut cases: BTreeMap<Reason<'_>, Vec<Reach<'_>>> = BTreeMap::new();
    // Bundles of older versions lack the rules.
    let rules = host.policy_rules.get();
    let rejecting: Vec<_> = rules
        .iter()
        .flat_map(|rules| &rules.value)
        .filter(|it| !it.is_by_flow())
        .collect();
    let sysctls = host.sysctls.get();
    // The kernel uses the larger of both values.
    let ignores_arp = |name: &str| {
        let value = |name: &str| {
            sysctls
                .as_ref()
                .ok()?
                .value(&format!("net.ipv4.conf.{name}.arp_ignore"))
        };
        value("all").max(value(name)) == Some(ARP_IGNORED)
    };
    for reach in by_peer(probes) {
        // A rule for one source address leaves packets from others alone.
        let by_rule = rejecting
            .iter()
            .find_map(|rule| by_rule(&reach, rule, interfaces));
        let reason = by_rule
            .or_else(|| {
                rejecting
                    .iter()
                    .find_map(|rule| by_table(&reach, rule, interfaces))
            })
            .or_else(|| {
                if reach.host_answers() {
                    None
                } else {
                    reason(&reach, routes, interfaces, &ignores_arp)
                }
            });
        if let Some(reason) = reason {
            cases.entry(reason).or_default().push(reach);
        } else if !reach.host_answers()
            && let Err(gap) = &sysctls
        {
            out.inconclusive(host, gap.clone());
        }
    }
    for (reason, cut) in &cases {
        let names: Vec<NodeName> = cut
            .iter()
            .map(|reach| ctx.name_of_peer(reach.peer))
            .collect();
        let list = joined(names.iter());
        let summary = format!("{} has no route to {list}: {}", host.name, describe(reason));
        let Some(first) = cut.first() else { continue };
        let finding = out.report(host, summary, Evidence::value(probes, first.describe()));
        let shown = describe(reason);
        finding.with_all(match reason {
            Reason::Down(_) | Reason::NoCarrier(_) | Reason::NoArp(_) | Reason::Port { .. } => {
                Some(Evidence::value(interfaces, shown))
            }
            Reason::ArpIgnored(_) => sysctls.as_ref().ok().map(|it| Evidence::value(it, shown)),
            Reason::Rule { .. } | Reason::Table { .. } => {
                rules.as_ref().ok().map(|it| Evidence::value(it, shown))
            }
            _ => Some(Evidence::value(routes, shown)),
        });
        if matches!(reason, Reason::Elsewhere { .. } | Reason::Table { .. }) {
            finding.confidence(Confidence::Medium);
        }
        finding.also_affects_all(names.into_iter().map(Subject::Node));
        finding.remedy(remedy(reason, &host.name));
    }
    Ok(())
}

/// The rule, if it applies to packets from here to the peer and the kernel answered as for such a rule.
fn by_rule<'a>(
    reach: &Reach<'_>,
    rule: &PolicyRule,
    interfaces: &[Interface],
) -> Option<Reason<'a>> {
    let to = rule.to.as_ref().is_none_or(|to| to.covers(reach.peer.addr));
    let own = || interfaces.iter().flat_map(|one| &one.addresses);
    let from = rule
        .from
        .as_ref()
        .is_none_or(|from| own().any(|address| from.covers(address.addr)));
    if !to || !from || !refused(reach, &[rule.errno()?]) {
        return None;
    }
    Some(Reason::Rule {
        kind: rule.kind,
        priority: rule.priority,
        selector: selector(rule),
    })
}

/// The selector of a rule as `ip rule` takes it.
fn selector(rule: &PolicyRule) -> String {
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

/// The table of the rule, if no connection to the peer gets an answer and the table leads its packets away from the network of the
/// peer. An echo may still be answered: the kernel chooses its route before its source address.
fn by_table<'a>(
    reach: &Reach<'_>,
    rule: &PolicyRule,
    interfaces: &'a [Interface],
) -> Option<Reason<'a>> {
    let table = rule.table.as_ref()?;
    let peer = reach.peer.addr;
    let direct = interfaces
        .iter()
        .find(|one| one.up && one.addresses.iter().any(|own| own.covers(peer)))?;
    let own = direct.addresses.iter().find(|own| own.covers(peer))?;
    let applies = rule.to.as_ref().is_none_or(|to| to.covers(peer))
        && rule.from.as_ref().is_none_or(|from| from.covers(own.addr));
    let route = Route::to(peer, &table.routes)?;
    let lost = matches!(
        reach.gossip(),
        Some(Outcome::Filtered | Outcome::Unreachable { .. })
    );
    (applies && lost && leads_away(route, direct)).then(|| Reason::Table {
        number: table.number,
        rule: format!("priority {} {}", rule.priority, selector(rule)),
        route: shown(route),
        direct: &direct.name,
        network: format!("{}/{}", own.network(), own.prefix),
    })
}

/// Whether the kernel refused a probe with one of these.
fn refused(reach: &Reach<'_>, errnos: &[i32]) -> bool {
    reach.outcomes().any(|outcome| {
        matches!(outcome, Outcome::Unreachable { errno } | Outcome::NotSent { errno } if errnos.contains(errno))
    })
}

/// Why no packet gets to a peer, if the reason is on this node.
fn reason<'a>(
    reach: &Reach<'_>,
    routes: &[Route],
    interfaces: &'a [Interface],
    ignores_arp: &impl Fn(&str) -> bool,
) -> Option<Reason<'a>> {
    let peer = reach.peer.addr;
    let best = Route::to(peer, routes);
    let refused = |errnos: &[i32]| refused(reach, errnos);
    let in_its_network = |one: &&Interface| one.addresses.iter().any(|own| own.covers(peer));
    match best {
        Some(route) if !route.kind.leads() => {
            let Route {
                kind,
                network,
                prefix,
                ..
            } = route;
            let errno = kind.errno()?;
            refused(&[errno]).then_some(Reason::Refuses {
                kind: *kind,
                network: *network,
                prefix: *prefix,
            })
        }
        Some(route) => {
            let has_route = |one: &&Interface| route.interface.as_ref() == Some(&one.name);
            let interface = interfaces.iter().find(has_route);
            let direct = interfaces
                .iter()
                .filter(|one| one.up && one.running)
                .find(in_its_network);
            if let Some(direct) = direct.filter(|direct| leads_away(route, direct)) {
                let replaced = replaced(route, direct, routes);
                return Some(Reason::Elsewhere {
                    route: shown(route),
                    direct: &direct.name,
                    replaced,
                });
            }
            let takes_packets = |one: &&Interface| matches!(one.kind.as_str(), "bridge" | "bond");
            let master = interface.and_then(|one| {
                interfaces
                    .iter()
                    .find(|interface| Some(interface.index) == one.master)
            });
            if let Some((one, master)) = interface.zip(master.filter(takes_packets)) {
                return Some(Reason::Port {
                    name: &one.name,
                    of: &master.name,
                });
            }
            match interface {
                Some(one) if one.no_arp && route.gateway.is_none() && !one.mac.is_empty() => {
                    Some(Reason::NoArp(&one.name))
                }
                Some(one) if one.up && !one.running => Some(Reason::NoCarrier(&one.name)),
                Some(one) if ignores_arp(&one.name) => Some(Reason::ArpIgnored(&one.name)),
                _ if refused(&[EINVAL]) => Some(Reason::Blackhole),
                _ => None,
            }
        }
        None if refused(&[EINVAL]) => Some(Reason::Blackhole),
        None if refused(&[ENETUNREACH]) => {
            match interfaces.iter().filter(in_its_network).find(|one| !one.up) {
                Some(one) => Some(Reason::Down(&one.name)),
                None => Some(Reason::Missing(interfaces.iter().find_map(|one| {
                    let own = one.addresses.iter().find(|own| own.covers(peer))?;
                    Some(format!(
                        "{}/{} dev {} src {}",
                        own.network(),
                        own.prefix,
                        one.name,
                        own.addr
                    ))
                }))),
            }
        }
        None => None,
    }
}

/// Whether packets do not leave directly by this interface, which is on the network of the peer.
fn leads_away(route: &Route, direct: &Interface) -> bool {
    route.gateway.is_some() || route.interface.as_ref() != Some(&direct.name)
}

/// The route of the interface to its own network, if this route took its place.
fn replaced(route: &Route, direct: &Interface, routes: &[Route]) -> Option<String> {
    let Route {
        network, prefix, ..
    } = route;
    let own = direct
        .addresses
        .iter()
        .find(|own| own.prefix == *prefix && own.covers(*network))?;
    let same_network = |other: &&Route| other.network == *network && other.prefix == *prefix;
    let is_there = routes
        .iter()
        .filter(same_network)
        .any(|other| !leads_away(other, direct));
    (!is_there).then(|| format!("{network}/{prefix} dev {} src {}", direct.name, own.addr))
}

/// The route as `ip route` takes it.
fn shown(route: &Route) -> String {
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
        Reason::Port { name, of } => {
            format!(
                "{name} has the address and is a port of {of}, which takes its incoming packets"
            )
        }
        Reason::ArpIgnored(name) => {
            format!("the kernel answers no ARP request on {name} (arp_ignore is {ARP_IGNORED})")
        }
        Reason::Elsewhere { route, direct, .. } => {
            format!("the route `{route}` leads away from {direct}, which is on their network")
        }
        Reason::Refuses {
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
        Reason::Port { name, of } => remedy!("network/release-interface", node, name, of),
        Reason::ArpIgnored(name) => remedy!("network/answer-arp", node, name),
        Reason::Elsewhere {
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
        Reason::Elsewhere { route, .. } => {
            remedy!("network/delete-route", node, shell_route = route)
        }
        Reason::Refuses {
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
