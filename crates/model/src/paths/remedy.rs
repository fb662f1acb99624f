//! Chooses the remedy for a connection that fails between a client and a server.
//!
//! A [`Trace`] has followed that connection, and a [`PathFailure`] says where it breaks. `choose_remedy` maps each failure to a
//! remedy, whose text is in `remedies/tables`. An address with [`Origin::Output`] is known only from the client's log. Visitors may
//! be able to write there, so such an address is trusted less.

use super::edit::restart_workload;
use super::listening::{self, ListenerMismatch};
use super::target::known_networks;
use super::{PathFailure, Trace, readdress};
use crate::networks::free_subnet::free_subnet;
use crate::networks::network_names::network_name;
use crate::remedies::larger_subnet::with_subnet;
use crate::remedy::{shell_quote, try_port};
use crate::{CheckContext, Remedy, ServiceChange, Step, Target};
use std::net::IpAddr;
use swarm_facts::connection::{Origin, Proxy};
use swarm_facts::host::Address;
use swarm_facts::link::Outcome;
use swarm_facts::network::Network;
use swarm_facts::service::Service;

pub(super) fn is_scaled_down(trace: &Trace<'_, '_>) -> bool {
    trace
        .server_service()
        .is_some_and(|service| service.replicas == Some(0))
}

/// Whether all of the client's networks are internal, so that it cannot reach anything outside.
pub fn is_internal(trace: &Trace<'_, '_>, ctx: &CheckContext<'_>) -> bool {
    let client_networks = trace.workload.networks();
    !client_networks.is_empty()
        && client_networks.iter().all(|id| {
            known_networks(ctx).any(|network| network.id.as_str() == *id && network.internal)
        })
}

/// The network of the server that the client should join. Prefers one on which the server has the wanted name, then an attachable one.
pub(super) fn network_to_join(trace: &Trace<'_, '_>, ctx: &CheckContext<'_>) -> Option<String> {
    if trace.joins_labelled_container() {
        return trace
            .attachments_of(trace.target(), ctx)
            .first()
            .map(|attachment| attachment.name.clone());
    }

    let service = trace.server_service()?;
    // `max_by_key` picks the last of equals, so reverse the list to prefer the first.
    let id = service.networks.iter().rev().max_by_key(|id| {
        let has_name = service.goes_by(trace.wanted_name(), id);
        let is_attachable =
            known_networks(ctx).any(|network| network.id.as_str() == *id && network.attachable);
        (has_name, is_attachable)
    })?;
    Some(network_name(id, ctx))
}

/// Without `external: true`, the server's stack creates its own copy of a network instead of joining the client's.
/// Returns the names of that copy and of the client's network.
pub(super) fn copied_network<'a>(
    trace: &Trace<'_, '_>,
    ctx: &CheckContext<'a>,
) -> Option<(String, &'a str)> {
    let service = trace.server_service()?;
    // The server would not have its aliases on the client's network, so joining it helps only if the client uses the full name.
    if service.name != trace.wanted_name() {
        return None;
    }

    let stack = service.stack()?;
    let client_networks = trace.workload.networks();
    let client_overlays = known_networks(ctx).filter(|network| {
        network.driver == "overlay" && client_networks.contains(&network.id.as_str())
    });
    for overlay in client_overlays {
        // For the network `edge_public` and the stack `shop`, the copy is `shop_edge_public`. If the client is a proxy,
        // `shop_public` counts too.
        let short_name = key_in_stack_file(overlay).filter(|_| trace.workload.is_proxy());
        for key in short_name.into_iter().chain([overlay.name.as_str()]) {
            let copy = format!("{stack}_{key}");
            if service
                .networks
                .iter()
                .any(|id| network_name(id, ctx) == copy)
            {
                return Some((copy, &overlay.name));
            }
        }
    }
    None
}

/// A network's name without the prefix of its stack, unless it is the stack's default network.
fn key_in_stack_file(network: &Network) -> Option<&str> {
    let stack = network.stack.as_ref()?;
    let key = network.name.strip_prefix(&format!("{stack}_"))?;
    (key != "default").then_some(key)
}

/// Whether the remedy would rely on the client's log alone, with no setting to confirm that the client needs this connection.
pub(super) fn rests_on_log_alone(trace: &Trace<'_, '_>, fault: &PathFailure<'_>) -> bool {
    let dependency = trace.dependency;
    match fault {
        // The engine confirms that the address is vacant, and the remedy takes no value from the log.
        PathFailure::Gone(..) => false,
        _ if dependency.origin == Origin::Output => true,
        // The remedy opens a port of the node, so it matters whether only the log names that port.
        PathFailure::OfNode(_) => dependency.port_is_logged,
        // If the server has a single port, that must be the one for clients. One of several may be meant only for administration.
        PathFailure::Refused(task, Some(ListenerMismatch::Elsewhere(_)))
            if dependency.port_is_logged =>
        {
            let announced = trace
                .server
                .as_ref()
                .map_or(&[][..], |server| server.announced);
            let listeners = task.netns.map_or(announced, |netns| &netns.listeners);
            listening::sockets(listeners).any(|socket| Some(socket.port) != dependency.port)
        }
        _ => false,
    }
}

pub(super) fn remedy_for(
    trace: &Trace<'_, '_>,
    fault: &PathFailure<'_>,
    ctx: &CheckContext<'_>,
) -> Remedy {
    let remedy = choose_remedy(trace, fault, ctx);
    if rests_on_log_alone(trace, fault) {
        remedy.on_claim()
    } else {
        remedy
    }
}

fn choose_remedy(trace: &Trace<'_, '_>, fault: &PathFailure<'_>, ctx: &CheckContext<'_>) -> Remedy {
    let client = trace.workload.name;
    let server = trace.server_name();
    let service = trace.server_service();
    let to = trace.dependency;
    let port = to.port.unwrap_or_default();

    match fault {
        // `localhost` is often written with a published port, but over an overlay the client needs that port's target.
        PathFailure::Itself(Some(intended)) => {
            let target = intended
                .ports
                .iter()
                .find(|mapping| mapping.published == port)
                .map(|mapping| mapping.target);
            readdress(trace, &intended.name, target.or(to.port), ctx)
        }
        PathFailure::NoSuchName(Some(intended)) => correct_name(trace, intended, ctx),
        // Advise deploying a server only for a name that does not come from the log alone.
        PathFailure::NoSuchName(None) if to.origin != Origin::Output => {
            remedy!(
                "paths/deploy-server",
                Target::AnyManager,
                client,
                host = trace.wanted_name()
            )
        }
        PathFailure::Itself(None) | PathFailure::NoSuchName(None) => {
            remedy!(
                "paths/name-a-service",
                Target::AnyManager,
                client,
                host = to.host
            )
        }
        PathFailure::DesktopName => define_host_gateway(client, &to.host),
        PathFailure::NoSharedNetwork => share_network(trace, ctx),
        PathFailure::Stray(stray) => stray.remedy(trace, ctx),
        PathFailure::NoTask if is_scaled_down(trace) => {
            remedy!("service/scale-up", Target::AnyManager, service = server)
        }
        PathFailure::NoTask => remedy!("paths/ask-about-server", Target::AnyManager, server),
        PathFailure::NoRecord | PathFailure::Vip => {
            remedy!(
                "dns/announce-tasks-again",
                Target::AnyManager,
                service = server
            )
        }
        PathFailure::OwnHostname => remedy!("paths/remove-hostname", Target::AnyManager, client),
        PathFailure::Overridden(addr) => {
            crate::remedies::host_entry::remove_entry(client, &to.host, *addr, ctx)
        }
        PathFailure::Gone(intended, _) => resolve_again(trace, intended),
        PathFailure::GaveUp(_) => {
            let text = "restart it, unless its log shows that it is still starting; swarm has no order of starts, so let it try again or exit";
            restart_client(trace, text.into())
        }
        PathFailure::OnlyInHosts(addr) => readdress(trace, &addr.to_string(), to.port, ctx),
        PathFailure::OfNode(port) => port.remedy(client),
        PathFailure::Unanswered(_) => {
            remedy!("paths/test-overlay", Target::AnyManager, client, server)
        }
        PathFailure::Refused(task, Some(ListenerMismatch::Elsewhere(_))) => {
            let program = task
                .netns
                .map(|netns| listening::listening_program(&netns.listeners, port))
                .unwrap_or_default();
            listening::listen_everywhere(server, service, program, port, ctx)
        }
        PathFailure::Refused(_, Some(ListenerMismatch::OtherPorts(ports))) => {
            let chosen = choose_port(trace, ports);
            let mut remedy = readdress(trace, &to.host, chosen, ctx);
            for &other in ports.iter().filter(|other| Some(**other) != chosen) {
                let with_other = readdress(trace, &to.host, Some(other), ctx);
                remedy.offer(format!("use port {other}"), with_other);
            }
            remedy
        }
        PathFailure::Refused(task, None) => {
            remedy!(
                "paths/see-sockets",
                Target::manager(task.node.clone()),
                client,
                server,
                port
            )
        }
        PathFailure::Refused(_, Some(ListenerMismatch::Silent)) => {
            remedy!("paths/read-server-output", Target::AnyManager, server)
        }
        PathFailure::Shadowed(network, addr) => {
            super::bridge::move_bridge(trace, network, *addr, ctx)
                .unwrap_or_else(|| move_overlay(network, *addr, ctx))
        }
        PathFailure::Outside(_) if is_internal(trace, ctx) => {
            remedy!("paths/attach-to-gateway", Target::AnyManager, client)
        }
        PathFailure::Outside(outcome) => find_proxy_for_public_name(trace, ctx)
            .and_then(|proxy| add_alias(trace, proxy, ctx))
            .unwrap_or_else(|| try_from_node(trace, outcome.as_ref())),
    }
}

/// Changes the name in the client if a command can do that, or else gives the server an alias.
fn correct_name(trace: &Trace<'_, '_>, intended: &Service, ctx: &CheckContext<'_>) -> Remedy {
    let edit = readdress(trace, &intended.name, trace.dependency.port, ctx);
    let lacks_command = edit.steps.iter().all(|step| step.commands().is_empty());
    match add_alias(trace, intended, ctx) {
        Some(alias) if lacks_command => alias,
        _ => edit,
    }
}

/// Picks one of the ports on which the server listens. If the client uses a published port, that port's target is the one.
fn choose_port(trace: &Trace<'_, '_>, open_ports: &[u16]) -> Option<u16> {
    let used_port = trace.dependency.port.unwrap_or_default();
    let mut mappings = trace
        .server_service()
        .into_iter()
        .flat_map(|service| &service.ports);
    match mappings.find(|port| port.published == used_port && open_ports.contains(&port.target)) {
        Some(port) => Some(port.target),
        None => open_ports.first().copied(),
    }
}

fn define_host_gateway(client: &str, host: &str) -> Remedy {
    let text = "add it under extra_hosts. It then leads to the node of each task, where the server has to listen on more than 127.0.0.1";
    let entry = ServiceChange::HostEntry(host.to_owned(), "host-gateway".into());
    remedy!(
        "paths/define-host-gateway",
        Target::AnyManager,
        host,
        client
    )
    .then([Step::update(client, text, [entry])])
}

fn resolve_again(trace: &Trace<'_, '_>, server: &Service) -> Remedy {
    let is_nginx = trace.workload.dependencies.iter().any(|dependency| {
        matches!(
            dependency.origin,
            Origin::File {
                proxy: Some(Proxy::Nginx),
                ..
            }
        )
    });
    let advice = if is_nginx {
        "; for the future set `resolver 127.0.0.11 valid=10s;` and put the address into a variable"
    } else {
        "; for the future let it resolve the name for each connection"
    };

    let text = format!(
        "restart it, so that it resolves {} again{advice}",
        server.name
    );
    restart_client(trace, text)
}

fn restart_client(trace: &Trace<'_, '_>, text: String) -> Remedy {
    let client = trace.workload.name;
    remedy!("paths/restart-client", Target::AnyManager, client)
        .then([restart_workload(trace.workload, text)])
}

fn move_overlay(network: &Network, shadowed: IpAddr, ctx: &CheckContext<'_>) -> Remedy {
    const NEW_PREFIX_LENGTH: u8 = 24;

    let all_networks: Vec<_> = known_networks(ctx).cloned().collect();
    // The addresses near the shadowed one are likely to be in use outside the swarm too, so avoid its whole /16.
    let outside = Address {
        addr: shadowed,
        prefix: 16,
    };
    let subnet = free_subnet(&all_networks, &[outside], NEW_PREFIX_LENGTH);

    let title = format!(
        "Move {} to a subnet that is not used outside the swarm",
        network.name
    );
    with_subnet(
        title,
        network,
        subnet,
        "set the subnet under ipam in the stack file too",
        ctx,
    )
}

/// Suggests testing the connection from the client's node. `outcome` is `None` if the name did not resolve.
fn try_from_node(trace: &Trace<'_, '_>, outcome: Option<&Outcome>) -> Remedy {
    let client = trace.workload.name;
    let to = trace.dependency;
    let command = match outcome {
        // A host that only the log names is not put into a command.
        _ if to.origin == Origin::Output => None,
        Some(_) => Some(try_port(&to.host, to.port.unwrap_or_default())),
        None => Some(format!("getent hosts {}", shell_quote(&to.host))),
    };
    remedy!("paths/try-from-node", trace.workload.node(), client, to).with_commands(command)
}

/// Puts the client and the server on a common network.
///
/// If the server's stack has copied the client's network by mistake, the server joins the original. Otherwise the client joins
/// a network of the server or, failing that, both join a new one.
fn share_network(trace: &Trace<'_, '_>, ctx: &CheckContext<'_>) -> Remedy {
    let client = trace.workload.name;
    let server = trace.server_name();
    // The table calls the service that joins a network `client`, although here that is the server.
    if let Some((_, network)) = copied_network(trace, ctx) {
        let text = format!("attach the service, and declare {network} with `external: true`");
        let step = Step::update(server, text, [ServiceChange::Network(network.to_owned())]);
        return remedy!(
            "paths/attach-client",
            Target::AnyManager,
            client = server,
            network
        )
        .then([step]);
    }

    if let Some(network) = network_to_join(trace, ctx)
        && can_join(trace, &network, ctx)
    {
        let remedy = if trace.workload.is_plain() {
            remedy!(
                "paths/attach-running-client",
                Target::AnyManager,
                client,
                network
            )
        } else {
            remedy!("paths/attach-client", Target::AnyManager, client, network)
        };
        return remedy.then([attach_client(trace, &network)]);
    }

    let network = "shared";
    let attachment = format!("name={network},alias={}", trace.wanted_name());
    let create = step!(
        "paths/create-network",
        Target::AnyManager,
        client,
        server,
        network,
        attachment
    );
    remedy!("paths/attach-client", Target::AnyManager, client, network)
        .then([create, attach_client(trace, network)])
}

/// A service can join any overlay, and a plain Traefik the network of its backend container. Any other plain container needs an
/// attachable network.
fn can_join(trace: &Trace<'_, '_>, name: &str, ctx: &CheckContext<'_>) -> bool {
    !trace.workload.is_plain()
        || trace.joins_labelled_container()
        || known_networks(ctx).any(|network| network.name == name && network.attachable)
}

fn attach_client(trace: &Trace<'_, '_>, network: &str) -> Step {
    let client = trace.workload.name;
    match trace.workload.container {
        Some((_, node)) if trace.workload.is_plain() => {
            step!("paths/attach-container", node, client, network)
        }
        _ => Step::update(
            client,
            "attach the service",
            [ServiceChange::Network(network.to_owned())],
        ),
    }
}

/// The proxy of this swarm that serves a public name. From inside the swarm, such a name often does not resolve, or the router does not
/// forward the connection back in.
fn find_proxy_for_public_name<'a>(
    trace: &Trace<'_, '_>,
    ctx: &CheckContext<'a>,
) -> Option<&'a Service> {
    let host = &trace.dependency.host;
    let port = trace.dependency.port?;
    let services = ctx.snapshot.services.items();
    let is_name = host.parse::<IpAddr>().is_err();
    if !is_name || !services.iter().any(|service| has_route_for(service, host)) {
        return None;
    }

    // The client will keep its port when an alias leads it straight to the proxy, so the published and the target port must be equal.
    services.iter().find(|service| {
        service
            .ports
            .iter()
            .any(|mapping| mapping.published == port && mapping.target == port)
    })
}

/// Whether a label such as ``Host(`shop.example.com`)``, or the list in nginx-proxy's `VIRTUAL_HOST`, names the host.
fn has_route_for(service: &Service, host: &str) -> bool {
    service
        .labels
        .values()
        .chain(service.env.get("VIRTUAL_HOST"))
        .flat_map(|text| text.split(['`', ',', ' ']))
        .any(|word| word.eq_ignore_ascii_case(host))
}

/// Gives the server the name that the client uses, which works wherever that name is written.
fn add_alias(trace: &Trace<'_, '_>, server: &Service, ctx: &CheckContext<'_>) -> Option<Remedy> {
    let host = trace.wanted_name();
    // A name that is only in the client's log could belong to any other host, whose traffic the server would then get.
    // The exception is the server's name without its stack, such as `db` for `shop_db`.
    let is_own_name = server.name.ends_with(&format!("_{host}"));
    if trace.dependency.origin == Origin::Output && !is_own_name {
        return None;
    }

    let client_networks = trace.workload.networks();
    let id = server
        .networks
        .iter()
        .find(|id| client_networks.contains(&id.as_str()))?;
    let existing_aliases = server
        .network_aliases
        .iter()
        .filter(|(network, _)| network == id)
        .map(|(_, alias)| alias.as_str());
    let aliases: String = existing_aliases
        .chain([host])
        .map(|alias| format!(",alias={alias}"))
        .collect();

    let network = network_name(id, ctx);
    let attachment = format!("name={network}{aliases}");
    Some(remedy!(
        "paths/add-alias",
        Target::AnyManager,
        server = server.name,
        host,
        network,
        attachment
    ))
}
