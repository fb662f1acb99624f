//! Works out which addresses a host name or IP in an application's settings refers to.
//!
//! A [`Member`] is one instance of a clustered application, such as a Kafka broker. Its setting `kafka:9092` may lead to its own
//! container, to the VIP of its service, or elsewhere. [`scope_inside`] decides which.

use super::app_member::Member;
use crate::phrase::joined;
use crate::{CheckContext, Evidence};
use std::net::IpAddr;
use swarm_facts::app::{Endpoint, HostSetting};
use swarm_facts::service::Service;

/// The addresses that a host refers to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum HostScope {
    /// Every interface.
    AnyAddress,
    /// The loopback interface of whichever host uses it.
    Loopback,
    /// An address of the member's own container.
    Own,
    /// The VIP of a service, which no container holds.
    Vip {
        /// The address and its service.
        what: String,
        /// Whether the service is the member's own.
        own: bool,
    },
    /// Addresses that the container does not hold, or a name that does not resolve.
    Foreign {
        /// Describes the addresses in a message.
        what: String,
        addrs: Vec<IpAddr>,
    },
    /// Not known from here.
    Unknown,
}

/// The scope of a host that means the same everywhere. Returns `None` if the scope depends on the container.
pub fn scope_of_literal(host: &str) -> Option<HostScope> {
    match host.trim_matches(['[', ']']) {
        "" | "0.0.0.0" | "::" | "*" => Some(HostScope::AnyAddress),
        host if swarm_facts::host_name::is_loopback(host) => Some(HostScope::Loopback),
        _ => None,
    }
}

/// The hosts of the given scope that a member advertises to its cluster.
pub fn advertised_with<'m>(
    member: &'m Member<'_>,
    scope: &HostScope,
) -> Vec<(&'m Endpoint, &'m HostSetting)> {
    if !member.config.clustered {
        return Vec::new();
    }

    member
        .advertised()
        .filter(|(_, setting)| scope_of_literal(&setting.host).as_ref() == Some(scope))
        .collect()
}

/// Quotes the nodes in the member's own list of its cluster whose address has this scope.
pub fn listed_with(member: &Member<'_>, scope: &HostScope) -> Vec<Evidence> {
    let nodes = member.nodes();
    let matching = nodes
        .iter()
        .filter(|node| scope_of_literal(&node.address).as_ref() == Some(scope));
    matching
        .map(|node| {
            member.shown(format!(
                "its list of nodes: {}:{} {}",
                node.address, node.api_port, node.status
            ))
        })
        .collect()
}

/// The scope of a host as seen from inside the member's container.
pub fn scope_inside(host: &str, member: &Member<'_>, ctx: &CheckContext<'_>) -> HostScope {
    if let Some(scope) = scope_of_literal(host) {
        return scope;
    }
    if let Ok(addr) = host.parse::<IpAddr>() {
        return scope_of_address(addr, member, ctx);
    }
    if member
        .hostname()
        .is_some_and(|hostname| hostname.eq_ignore_ascii_case(host))
    {
        return HostScope::Own;
    }
    if let Some(scope) = scope_by_lookup(host, member) {
        return scope;
    }

    match resolve_service(host, member, ctx) {
        // A service in dnsrr mode has no VIP, so its name resolves to the addresses of its tasks.
        Some(service) if service.dnsrr => HostScope::Own,
        Some(service) => HostScope::Vip {
            what: describe_vips(service),
            own: service.name == member.service,
        },
        None => HostScope::Unknown,
    }
}

/// Whether the node of an exited container has the address. In the node's network, a container would have the node's hostname.
fn is_only_on_node(addr: IpAddr, member: &Member<'_>, ctx: &CheckContext<'_>) -> bool {
    let has_own_network = member.app.is_some_and(|app| {
        !app.hostname.is_empty() && app.container.as_str().starts_with(&app.hostname)
    });
    let interfaces = member.host(ctx).and_then(|host| host.interfaces.peek());
    has_own_network
        && interfaces
            .into_iter()
            .flatten()
            .any(|interface| interface.holds(addr))
}

fn scope_of_address(addr: IpAddr, member: &Member<'_>, ctx: &CheckContext<'_>) -> HostScope {
    let services = ctx.snapshot.services.items();
    if let Some(service) = services
        .iter()
        .find(|service| service.vips.iter().any(|(_, vip)| *vip == addr))
    {
        let what = format!("{addr}, the VIP of service {}", service.name);
        return HostScope::Vip {
            what,
            own: service.name == member.service,
        };
    }

    let is_of_listed_node = member
        .spec
        .and_then(|spec| ctx.node_hidden_from(spec, addr))
        .is_some();
    let container_addresses = member
        .app
        .map(|app| app.addresses.as_slice())
        .unwrap_or_default();
    if container_addresses
        .iter()
        .any(|address| address.addr == addr)
    {
        HostScope::Own
    } else if container_addresses.is_empty()
        && (is_of_listed_node || is_only_on_node(addr, member, ctx))
    {
        HostScope::Foreign {
            what: format!("{addr}, an address of the node and not of its container"),
            addrs: vec![addr],
        }
    } else if container_addresses.is_empty() {
        // The container is on another node, or its addresses could not be read.
        HostScope::Unknown
    } else {
        HostScope::Foreign {
            what: format!("{addr}, not an address of its container"),
            addrs: vec![addr],
        }
    }
}

/// Decides the scope from the addresses that the container itself resolved the name to.
/// `None` if that lookup was not made, or the container's own addresses are unknown.
fn scope_by_lookup(host: &str, member: &Member<'_>) -> Option<HostScope> {
    let app = member.app.filter(|app| !app.addresses.is_empty())?;
    let lookup = app
        .names
        .iter()
        .find(|lookup| lookup.name.eq_ignore_ascii_case(host))?;
    // An entry in /etc/hosts wins over the answer of DNS.
    let addrs = lookup.inside();

    if addrs.is_empty() {
        return match &lookup.dns {
            Err(error) if error == "NXDOMAIN" => Some(HostScope::Foreign {
                what: "a name that does not resolve (NXDOMAIN)".into(),
                addrs,
            }),
            // Another failure, such as a timeout, says nothing about the name.
            _ => None,
        };
    }

    if app
        .addresses
        .iter()
        .any(|address| addrs.contains(&address.addr))
    {
        Some(HostScope::Own)
    } else if lookup.vips().is_empty() {
        Some(HostScope::Foreign {
            what: format!("{}, not an address of its container", joined(&addrs)),
            addrs,
        })
    } else {
        Some(HostScope::Vip {
            what: format!("{}, the VIP of a service", joined(&addrs)),
            own: member.goes_by(host),
        })
    }
}

/// The service that a name stands for in the member's tasks: its own service, or else another one of its stack.
fn resolve_service<'a>(
    host: &str,
    member: &Member<'a>,
    ctx: &CheckContext<'a>,
) -> Option<&'a Service> {
    let own_service = member.spec?;
    let services = ctx.snapshot.services.get().ok()?;
    if own_service.is_called(host) {
        return Some(own_service);
    }

    services
        .iter()
        .find(|service| service.stack() == own_service.stack() && service.is_called(host))
}

fn describe_vips(service: &Service) -> String {
    let mut vips: Vec<String> = service
        .vips
        .iter()
        .map(|(_, vip)| vip.to_string())
        .collect();

    vips.sort();
    if vips.is_empty() {
        format!("the VIP of service {}", service.name)
    } else {
        format!("{}, the VIP of service {}", vips.join(", "), service.name)
    }
}
