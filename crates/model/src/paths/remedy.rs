//! The remedy for a broken path, with the values of this swarm.

use super::edit::{edit, restart};
use super::listening::{self, ListenerMismatch};
use super::target::networks;
use super::{PathFailure, Server, Trace};
use crate::networks::free_subnet::free_subnet;
use crate::networks::network_names::network_name;
use crate::remedies::larger_subnet::with_subnet;
use crate::remedy::{shell_line, shell_quote, try_port};
use crate::service_value::ServiceValue;
use crate::{CheckContext, Remedy, ServiceChange, Step, Target};
use swarm_facts::connection::{FileLine, Origin, Proxy};
use swarm_facts::host::Address;
use swarm_facts::only;
use swarm_facts::service::Service;

pub(super) fn is_scaled_down(trace: &Trace<'_, '_>) -> bool {
    trace
        .server
        .as_ref()
        .and_then(|server| server.service)
        .is_some_and(|service| service.replicas == Some(0))
}

pub fn is_internal(trace: &Trace<'_, '_>, ctx: &CheckContext<'_>) -> bool {
    let own = trace.client_service.networks();
    !own.is_empty()
        && own
            .iter()
            .all(|id| networks(ctx).any(|it| it.id.as_str() == *id && it.internal))
}

/// The network of the server to which the client should be attached: an attachable one, where there is one.
pub(super) fn network_of(trace: &Trace<'_, '_>, ctx: &CheckContext<'_>) -> Option<String> {
    if trace.joins_labelled_container() {
        return trace
            .attachments_of(trace.target(), ctx)
            .first()
            .map(|own| own.name.clone());
    }
    let service = trace.server.as_ref()?.service?;
    let name = trace.dependency.host.trim_start_matches("tasks.");
    let fits = |id: &&String| {
        (
            service.goes_by(name, id),
            networks(ctx).any(|it| it.id.as_str() == *id && it.attachable),
        )
    };
    service
        .networks
        .iter()
        .rev()
        .max_by_key(fits)
        .map(|id| network_name(id, ctx))
}

/// The network that the server's stack created for lack of `external: true`, and the network of the client that was meant.
pub(super) fn copied_network<'a>(
    trace: &Trace<'_, '_>,
    ctx: &CheckContext<'a>,
) -> Option<(String, &'a str)> {
    // An alias would not come along to the other network.
    let service = trace
        .server
        .as_ref()?
        .service
        .filter(|service| service.name == trace.dependency.host.trim_start_matches("tasks."))?;
    let (stack, own) = (service.stack()?, trace.client_service.networks());
    for meant in networks(ctx)
        .filter(|network| network.driver == "overlay" && own.contains(&network.id.as_str()))
    {
        let of_proxy = if trace.client_service.is_proxy() {
            meant.stack.as_ref()
        } else {
            None
        };
        let short = of_proxy
            .and_then(|stack| meant.name.strip_prefix(&format!("{stack}_")))
            .filter(|key| *key != "default");
        for key in short.into_iter().chain([meant.name.as_str()]) {
            let copy = format!("{stack}_{key}");
            if service
                .networks
                .iter()
                .any(|id| network_name(id, ctx) == copy)
            {
                return Some((copy, &meant.name));
            }
        }
    }
    None
}

/// Whether only the output of the client says that it needs what the remedy would give it.
pub(super) fn rests_on_claim(trace: &Trace<'_, '_>, fault: &PathFailure<'_>) -> bool {
    let dependency = trace.dependency;
    match fault {
        // The engine confirms that the address is vacant, and the remedy has no value of the line.
        PathFailure::Gone(..) => false,
        _ if dependency.origin == Origin::Output => true,
        // These remedies open a port.
        PathFailure::OfNode(_) => dependency.port_is_logged,
        // A server with a single port can only be meant to be reached there. One of several may be for its administrator.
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

pub(super) fn remedy(
    trace: &Trace<'_, '_>,
    fault: &PathFailure<'_>,
    ctx: &CheckContext<'_>,
) -> Remedy {
    let remedy = cure(trace, fault, ctx);
    if rests_on_claim(trace, fault) {
        remedy.on_claim()
    } else {
        remedy
    }
}

fn cure(trace: &Trace<'_, '_>, fault: &PathFailure<'_>, ctx: &CheckContext<'_>) -> Remedy {
    let (client, to) = (trace.client_service.name, trace.dependency);
    let (server, service) = trace
        .server
        .as_ref()
        .map_or(("", None), |Server { name, service, .. }| (*name, *service));
    let port = to.port.unwrap_or_default();
    match fault {
        PathFailure::Itself(Some(meant)) => {
            let target = meant
                .ports
                .iter()
                .find(|it| it.published == port)
                .map(|port| port.target);
            readdress(trace, &meant.name, target.or(to.port), ctx)
        }
        PathFailure::NoSuchName(Some(meant)) => {
            match (
                readdress(trace, &meant.name, to.port, ctx),
                alias(trace, meant, ctx),
            ) {
                (edit, Some(alias)) if edit.steps.iter().all(|step| step.commands().is_empty()) => {
                    alias
                }
                (edit, _) => edit,
            }
        }
        PathFailure::NoSuchName(None) if to.origin != Origin::Output => {
            remedy!(
                "paths/deploy-server",
                Target::AnyManager,
                client,
                host = to.host.trim_start_matches("tasks.")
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
        PathFailure::DesktopName => {
            let text = "add it under extra_hosts. It then leads to the node of each task, where the server has to listen on more than 127.0.0.1";
            let step = Step::update(
                client,
                text,
                [ServiceChange::HostEntry(
                    to.host.clone(),
                    "host-gateway".into(),
                )],
            );
            remedy!(
                "paths/define-host-gateway",
                Target::AnyManager,
                host = to.host,
                client
            )
            .then([step])
        }
        PathFailure::NoSharedNetwork => attach(trace, ctx),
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
        PathFailure::Gone(meant, _) => {
            let again = if trace.client_service.dependencies.iter().any(|dependency| {
                matches!(
                    dependency.origin,
                    Origin::File {
                        proxy: Some(Proxy::Nginx),
                        ..
                    }
                )
            }) {
                "; for the future set `resolver 127.0.0.11 valid=10s;` and put the address into a variable"
            } else {
                "; for the future let it resolve the name for each connection"
            };
            let text = format!(
                "restart it, so that it resolves {} again{again}",
                meant.name
            );
            remedy!("paths/restart-client", Target::AnyManager, client)
                .then([restart(trace.client_service, text)])
        }
        PathFailure::GaveUp(_) => {
            let text = "restart it, unless its log shows that it is still starting; swarm has no order of starts, so let it try again or exit";
            remedy!("paths/restart-client", Target::AnyManager, client)
                .then([restart(trace.client_service, text.into())])
        }
        PathFailure::OnlyInHosts(addr) => readdress(trace, &addr.to_string(), to.port, ctx),
        PathFailure::OfNode(port) => port.remedy(client),
        PathFailure::Unanswered(_) => {
            remedy!("paths/test-overlay", Target::AnyManager, client, server)
        }
        PathFailure::Refused(task, Some(ListenerMismatch::Elsewhere(_))) => {
            let program = task
                .netns
                .map(|netns| listening::owner(&netns.listeners, port))
                .unwrap_or_default();
            listening::listen_everywhere(server, service, program, port, ctx)
        }
        PathFailure::Refused(_, Some(ListenerMismatch::OtherPorts(ports))) => {
            let published = service
                .iter()
                .flat_map(|it| &it.ports)
                .find(|it| it.published == port && ports.contains(&it.target));
            readdress(
                trace,
                &to.host,
                published.map(|it| it.target).or(ports.first().copied()),
                ctx,
            )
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
            if let Some(remedy) = super::bridge::move_bridge(trace, network, *addr, ctx) {
                return remedy;
            }
            let all: Vec<_> = networks(ctx).cloned().collect();
            // Its neighbours are likely to be in use outside the swarm, too.
            let subnet = free_subnet(
                &all,
                &[Address {
                    addr: *addr,
                    prefix: 16,
                }],
                24,
            );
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
        PathFailure::Outside(_) if is_internal(trace, ctx) => {
            remedy!("paths/attach-to-gateway", Target::AnyManager, client)
        }
        PathFailure::Outside(outcome) => {
            if let Some(alias) = own_proxy(trace, ctx).and_then(|proxy| alias(trace, proxy, ctx)) {
                return alias;
            }
            let host = shell_quote(&to.host);
            let command = if outcome.is_some() {
                try_port(&to.host, port)
            } else {
                format!("getent hosts {host}")
            };
            remedy!(
                "paths/try-from-node",
                trace.client_service.node(),
                client,
                to
            )
            .running((to.origin != Origin::Output).then_some(command))
        }
    }
}

fn attach(trace: &Trace<'_, '_>, ctx: &CheckContext<'_>) -> Remedy {
    let (client, server) = (
        trace.client_service.name,
        trace.server.as_ref().map_or("", |server| server.name),
    );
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
    let is_usable = |name: &String| {
        !trace.client_service.is_plain()
            || trace.joins_labelled_container()
            || networks(ctx).any(|it| it.name == *name && it.attachable)
    };
    let usable = network_of(trace, ctx).filter(is_usable);
    let network = usable.clone().unwrap_or_else(|| "shared".to_owned());
    let attachment = format!(
        "name={network},alias={}",
        trace.dependency.host.trim_start_matches("tasks.")
    );
    let create = usable.is_none().then(|| {
        step!(
            "paths/create-network",
            Target::AnyManager,
            client,
            server,
            network,
            attachment
        )
    });
    let plain = if trace.client_service.is_plain() {
        trace.client_service.container
    } else {
        None
    };
    let attach = match plain {
        Some((_, node)) => step!("paths/attach-container", node, client, network),
        None => Step::update(
            client,
            "attach the service",
            [ServiceChange::Network(network.clone())],
        ),
    };
    let remedy = match (plain, usable) {
        (Some(_), Some(_)) => remedy!(
            "paths/attach-running-client",
            Target::AnyManager,
            client,
            network
        ),
        _ => remedy!("paths/attach-client", Target::AnyManager, client, network),
    };
    remedy.then(create).then([attach])
}

/// The proxy of this swarm that serves a public name. From inside, that name often does not resolve, or does not come back through NAT.
fn own_proxy<'a>(trace: &Trace<'_, '_>, ctx: &CheckContext<'a>) -> Option<&'a Service> {
    let (host, port) = (&trace.dependency.host, trace.dependency.port?);
    let services = &ctx.snapshot.services.get().ok()?.value;
    let names_it = |text: &String| {
        text.split(['`', ',', ' '])
            .any(|word| word.eq_ignore_ascii_case(host))
    };
    let is_routed = |service: &Service| {
        service
            .labels
            .values()
            .chain(service.env.get("VIRTUAL_HOST"))
            .any(names_it)
    };
    let mut proxies = services.iter().filter(|it| {
        it.ports
            .iter()
            .any(|it| (it.published, it.target) == (port, port))
    });
    if host.parse::<std::net::IpAddr>().is_ok() || !services.iter().any(is_routed) {
        return None;
    }
    proxies.next()
}

/// Gives the server the name that the client uses, which works wherever that name is written.
fn alias(trace: &Trace<'_, '_>, server: &Service, ctx: &CheckContext<'_>) -> Option<Remedy> {
    let (own, host) = (
        trace.client_service.networks(),
        trace.dependency.host.trim_start_matches("tasks."),
    );
    // A name that only the output has could be that of any other host, whose traffic the server would then get.
    let is_own_name = server.name.ends_with(&format!("_{host}"));
    if trace.dependency.origin == Origin::Output && !is_own_name {
        return None;
    }
    let id = server
        .networks
        .iter()
        .find(|id| own.contains(&id.as_str()))?;
    let present = server
        .network_aliases
        .iter()
        .filter(|(on, _)| on == id)
        .map(|(_, alias)| alias.as_str());
    let aliases: String = present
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

/// Changes the address where the client has it.
pub fn readdress(
    trace: &Trace<'_, '_>,
    host: &str,
    port: Option<u16>,
    ctx: &CheckContext<'_>,
) -> Remedy {
    let (client, old) = (trace.client_service.name, trace.dependency);
    let new = port.map_or_else(|| host.to_owned(), |port| format!("{host}:{port}"));
    let service = trace.client_service.service;
    let steps = match &old.origin {
        Origin::Variable {
            variable,
            port_variable,
        } => {
            let set = |name: &String, value| ServiceChange::Environment {
                name: name.clone(),
                value,
            };
            let change = service.and_then(|service| match port_variable {
                Some(of_port) if host == old.host => Some(set(of_port, port?.to_string())),
                Some(_) => Some(set(
                    variable,
                    replaced(service.env.get(variable)?, trace, host, None)?,
                )),
                None => Some(set(
                    variable,
                    replaced(service.env.get(variable)?, trace, host, port)?,
                )),
            });
            vec![Step::update(
                client,
                format!("write {new} in {variable}"),
                Vec::from_iter(change),
            )]
        }
        Origin::Argument => {
            let line =
                service.and_then(|service| replaced(&shell_line(&service.args), trace, host, port));
            let change = line.and_then(|line| ServiceValue::Arguments.change(service?, &line));
            vec![
                Step::update(
                    client,
                    format!("write {new} in its command, and update the stack file too"),
                    Vec::from_iter(change),
                )
                .by_hand(),
            ]
        }
        Origin::File {
            at,
            port_line: Some(line),
            ..
        } if host == old.host => {
            let of_port = FileLine {
                line: *line,
                written: old.port.unwrap_or_default().to_string(),
                ..at.clone()
            };
            edit(
                trace.client_service,
                &of_port,
                &port.unwrap_or_default().to_string(),
                ctx,
            )
        }
        Origin::File { at, .. } => edit(
            trace.client_service,
            at,
            if at.written == old.host && port == old.port {
                host
            } else {
                &new
            },
            ctx,
        ),
        Origin::Label
            if trace
                .server
                .as_ref()
                .and_then(|server| server.service?.traefik_port())
                .is_some() =>
        {
            let server = trace
                .server
                .as_ref()
                .and_then(|server| Some((server.name, server.service?.traefik_port()?.0)));
            let (name, label) = server.unzip();
            let change = label
                .zip(port)
                .map(|(label, port)| ServiceChange::Label(label.to_owned(), port.to_string()));
            vec![Step::update(
                name.unwrap_or_default(),
                "set the port in the label",
                Vec::from_iter(change),
            )]
        }
        Origin::Output | Origin::Socket | Origin::Asked | Origin::Label | Origin::LoadedRoute => {
            vec![step!(
                "paths/write-in-configuration",
                Target::AnyManager,
                new,
                client,
                old
            )]
        }
    };
    remedy!("paths/point-client", Target::AnyManager, client, new).then(steps)
}

/// A setting with the new address. `None` where it has a secret, or where the place of the address is not certain.
fn replaced(text: &str, trace: &Trace<'_, '_>, host: &str, port: Option<u16>) -> Option<String> {
    let old = trace.dependency;
    let with_port =
        |host: &str| port.map_or_else(|| host.to_owned(), |port| format!("{host}:{port}"));
    let is_part = |char: char| char.is_ascii_alphanumeric() || "-_.".contains(char);
    let stands_alone = |at: &usize, written: &str| {
        let (before, after) = (&text[..*at], &text[at + written.len()..]);
        let is_path = before.ends_with('/') && !before.ends_with("//");
        !before.ends_with(is_part)
            && !after.starts_with(is_part)
            && !after.starts_with([':', '@'])
            && !is_path
    };
    let only = |written: &str| {
        let places = text
            .match_indices(written)
            .map(|(at, _)| at)
            .filter(|at| stands_alone(at, written));
        only(places).map(|at| (at, written.len()))
    };
    let whole_address = if old.port.is_some() {
        only(&old.to_string())
    } else {
        None
    };
    let (at, length, new) = match (whole_address, only(&old.host)) {
        (Some((at, length)), _) => (at, length, with_port(host)),
        (None, Some((at, length))) if port.is_none() || port == old.port => {
            (at, length, host.to_owned())
        }
        (None, Some((at, length))) if text.contains("://") => (at, length, with_port(host)),
        _ => return None,
    };
    (!text.contains("***")).then(|| format!("{}{new}{}", &text[..at], &text[at + length..]))
}
