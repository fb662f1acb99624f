//! Traefik picks the address of a backend itself. This module finds routes for which it has picked a wrong or outdated one.
//!
//! A [`Trace`] follows one connection. Here its client is the proxy, and its dependency is the address that the proxy has loaded.

use super::edit::restart_workload;
use super::target::known_networks;
use super::{PathFailure, Server, Trace, place_of};
use crate::networks::network_names::network_name;
use crate::{CheckContext, Remedy, ServiceChange, Step, Target};
use std::net::IpAddr;
use swarm_facts::connection::routes::Route;
use swarm_facts::connection::{Origin, host_and_port};
use swarm_facts::container::Attachment;
use swarm_facts::service::Service;
use swarm_facts::{SignedDuration, TaskState, Timestamp};

/// Traefik reads the services every 15 s by default, and a task takes some time to end.
const REFRESH_GRACE: SignedDuration = SignedDuration::from_mins(1);

/// What is wrong with the address.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum StrayAddress<'a> {
    /// The address is on the network with this ID, which the proxy cannot use.
    OnOtherNetwork(&'a str),
    /// The workload no longer has the address, but the proxy may still notice that by itself.
    JustVacated,
    /// The workload no longer has the address, and the proxy has had time to notice.
    Vacated,
}

impl<'a> Trace<'a, '_> {
    /// The workload whose labels declare the route, and why the loaded address does not lead to it.
    pub(super) fn stray_address(
        &self,
        ctx: &CheckContext<'a>,
    ) -> Option<(Server<'a>, PathFailure<'a>)> {
        // Only an address that the proxy has loaded, and at which every probe fails, can be stray. A loopback address is a fault of
        // its own.
        let has_failed = self.connects().next().is_some() && !self.has_connected();
        if self.dependency.origin != Origin::LoadedRoute
            || !has_failed
            || self.dependency.is_loopback()
        {
            return None;
        }

        let addr: IpAddr = self.dependency.host.parse().ok()?;
        let route = self.routes().find(|route| route.owner.is_some())?;
        let server = Server::behind(route.owner.as_deref()?, self.workload, ctx)?;
        // If a label gives the address itself, the proxy has not picked it.
        if server
            .service
            .is_some_and(|service| has_host_in_label(service, &self.dependency.host))
        {
            return None;
        }

        let current_network = match server.service {
            Some(service) => service_network_with(addr, service, ctx),
            None => self.container_network_with(addr, server.name, ctx),
        };
        let may_be_former_address =
            is_assigned_by_engine(addr, &server, ctx) || is_task_address(addr, &server, ctx);
        let has_just_changed = ctx.age_of(last_change(&server, route, ctx)) <= REFRESH_GRACE;

        let stray = match current_network {
            // The proxy can use this network, so the address is right and the fault lies elsewhere.
            Some(id) if self.workload.networks().contains(&id) && !is_ingress(id, ctx) => {
                return None;
            }
            Some(id) => StrayAddress::OnOtherNetwork(id),
            // The address cannot have been the workload's, so it is not an outdated one.
            None if !may_be_former_address => return None,
            // Without the task list, a change a moment ago cannot be ruled out.
            None if has_just_changed || !server.are_tasks_known(ctx) => StrayAddress::JustVacated,
            None => StrayAddress::Vacated,
        };
        Some((server, PathFailure::Stray(stray)))
    }

    /// The networks of a container on the node of the proxy.
    pub(super) fn attachments_of(&self, name: &str, ctx: &CheckContext<'a>) -> Vec<&'a Attachment> {
        let proxy_node = self.workload.container.map(|(_, node)| node);
        let hosts = ctx
            .snapshot
            .hosts
            .iter()
            .filter(|host| Some(&host.name) == proxy_node);
        let containers = hosts
            .flat_map(|host| host.clients.items())
            .filter(|client| client.label() == name);
        containers
            .flat_map(|client| &client.attachments)
            .filter(|attachment| attachment.addr.is_some())
            .collect()
    }

    /// The id of a network of the container `name` on which the address is in use. Any container on the proxy's node may be using it.
    fn container_network_with(
        &self,
        addr: IpAddr,
        name: &str,
        ctx: &CheckContext<'a>,
    ) -> Option<&'a str> {
        let (_, node) = self.workload.container?;
        let host = ctx.snapshot.hosts.iter().find(|host| host.name == *node)?;
        let attachments = self.attachments_of(name, ctx);

        host.clients
            .items()
            .iter()
            .flat_map(|client| &client.attachments)
            .filter(|holder| holder.addr == Some(addr))
            .find(|holder| {
                attachments
                    .iter()
                    .any(|attachment| attachment.network == holder.network)
            })
            .map(|holder| holder.network.as_str())
    }
}

fn has_host_in_label(service: &Service, host: &str) -> bool {
    service
        .labels
        .values()
        .filter_map(|value| host_and_port(value))
        .any(|(labelled, _)| labelled == host)
}

/// Whether the address comes from one of the engine's networks. Traefik can also be given a node's address, or an outside one.
fn is_assigned_by_engine(addr: IpAddr, server: &Server<'_>, ctx: &CheckContext<'_>) -> bool {
    // Only overlays count for a service, but a plain container may also be on a bridge.
    let is_plain_container = server.service.is_none();
    let is_in_network = known_networks(ctx)
        .filter(|network| network.driver == "overlay" || is_plain_container)
        .any(|network| network.subnet_of(addr).is_some());
    is_in_network && is_on_no_node(addr, ctx)
}

fn is_on_no_node(addr: IpAddr, ctx: &CheckContext<'_>) -> bool {
    ctx.snapshot
        .hosts
        .iter()
        .all(|host| host.interfaces.lacks(|link| link.holds(addr)))
}

fn is_task_address(addr: IpAddr, server: &Server<'_>, ctx: &CheckContext<'_>) -> bool {
    server.service.is_some_and(|service| {
        ctx.tasks_of(service)
            .any(|task| task.addresses.contains(&addr))
    })
}

fn last_change(server: &Server<'_>, route: &Route, ctx: &CheckContext<'_>) -> Option<Timestamp> {
    let Some(service) = server.service else {
        return route.changed;
    };
    let last_task_change = ctx
        .tasks_of(service)
        .filter_map(|task| task.since.max(task.created))
        .max();
    last_task_change.max(service.updated)
}

/// The id of the network on which the address is the VIP of the service, or that of a running task.
fn service_network_with<'a>(
    addr: IpAddr,
    service: &'a Service,
    ctx: &CheckContext<'a>,
) -> Option<&'a str> {
    let running = ctx
        .tasks_of(service)
        .filter(|task| task.state == TaskState::Running);
    let of_task = running
        .flat_map(|task| &task.attachments)
        .find(|attachment| attachment.addresses.contains(&addr));
    if let Some(attachment) = of_task {
        return Some(attachment.network.as_str());
    }

    let (network, _) = service.vips.iter().find(|(_, vip)| *vip == addr)?;
    Some(network.as_str())
}

fn is_ingress(id: &str, ctx: &CheckContext<'_>) -> bool {
    known_networks(ctx).any(|network| network.id.as_str() == id && network.ingress)
}

impl StrayAddress<'_> {
    pub(super) fn summary(self, trace: &Trace<'_, '_>, ctx: &CheckContext<'_>) -> String {
        let proxy = trace.workload.name;
        let server = trace.target();
        let addr = &trace.dependency.host;

        match self {
            Self::OnOtherNetwork(id) if is_ingress(id, ctx) => {
                format!(
                    "{proxy} cannot reach {server} because it uses {addr} on the ingress network"
                )
            }
            Self::OnOtherNetwork(id) => format!(
                "{proxy} cannot reach {server} because it uses an address on {}, a network that it is not on",
                network_name(id, ctx)
            ),
            Self::JustVacated | Self::Vacated => {
                format!(
                    "{proxy} still sends requests to {addr}, an address that {server} no longer has"
                )
            }
        }
    }

    pub(super) fn remedy(self, trace: &Trace<'_, '_>, ctx: &CheckContext<'_>) -> Remedy {
        match self {
            Self::OnOtherNetwork(id) => use_common_network(id, trace, ctx),
            Self::JustVacated | Self::Vacated => restart_proxy(trace),
        }
    }
}

fn restart_proxy(trace: &Trace<'_, '_>) -> Remedy {
    let proxy = trace.workload;
    let text = format!(
        "restart it, so that it reads the addresses of {} again",
        trace.target()
    );
    remedy!("paths/restart-proxy", proxy.node(), client = proxy.name)
        .then([restart_workload(proxy, text)])
}

/// Makes the proxy use a network that it shares with the server. In order of preference: name a shared network in a label, attach
/// the proxy to the network that it picked, attach the server to an overlay of the proxy, or only give advice.
fn use_common_network(picked_id: &str, trace: &Trace<'_, '_>, ctx: &CheckContext<'_>) -> Remedy {
    // Prefer a label, because it grants no further access and restarts no task.
    if let Some(server) = &trace.server
        && let Some(service) = server.service
        && let Some(shared) = server.network
    {
        return choose_network(service, shared, trace, ctx);
    }
    if let Some(remedy) = attach_proxy(picked_id, trace, ctx) {
        return remedy;
    }

    let proxy = trace.workload;
    let proxy_networks = proxy.networks();
    let overlay = known_networks(ctx)
        .filter(|network| network.driver == "overlay" && !network.ingress)
        .find(|network| proxy_networks.contains(&network.id.as_str()));
    if let Some((service, overlay)) = trace.server_service().zip(overlay) {
        return choose_network(service, overlay.id.as_str(), trace, ctx);
    }

    let client = proxy.name;
    let advice = format!(
        "put {} on an attachable overlay of {client}, and name that network with traefik.docker.network",
        trace.target()
    );
    let route = trace.routes().next().cloned().unwrap_or_default();
    remedy!(
        "paths/correct-route",
        proxy.node(),
        route,
        advice,
        place = place_of(&route)
    )
}

/// Attaches the proxy to a network, if it can join that kind of network.
fn attach_proxy(id: &str, trace: &Trace<'_, '_>, ctx: &CheckContext<'_>) -> Option<Remedy> {
    let proxy = trace.workload;
    let client = proxy.name;
    let network = network_name(id, ctx);
    let non_ingress_network =
        known_networks(ctx).find(|network| network.id.as_str() == id && !network.ingress);

    if proxy.is_plain() {
        // A plain container can join the overlay of a service only if that is attachable.
        if trace.server_service().is_some() && !non_ingress_network?.attachable {
            return None;
        }
        let attach = step!("paths/attach-container", proxy.node(), client, network);
        return Some(
            remedy!("paths/attach-running-client", proxy.node(), client, network).then([attach]),
        );
    }

    // The proxy is a service, so only an overlay is offered.
    if non_ingress_network?.driver != "overlay" {
        return None;
    }
    let attach = Step::update(
        client,
        "attach the service",
        [ServiceChange::Network(network.clone())],
    );
    Some(remedy!("paths/attach-client", Target::AnyManager, client, network).then([attach]))
}

/// Tells Traefik on which network it reaches a service, and attaches the service if it is not there yet.
fn choose_network(
    service: &Service,
    id: &str,
    trace: &Trace<'_, '_>,
    ctx: &CheckContext<'_>,
) -> Remedy {
    const NEWER_LABEL: &str = "traefik.swarm.network";

    // Traefik ignores a service that has both labels, so keep the newer label if it is there.
    // Otherwise use the older one, which works in every version.
    let label = if service.labels.contains_key(NEWER_LABEL) {
        NEWER_LABEL
    } else {
        "traefik.docker.network"
    };
    let client = trace.workload.name;
    let server = &service.name;
    let network = network_name(id, ctx);

    let mut changes = Vec::new();
    if service.networks.iter().all(|joined| joined != id) {
        changes.push(ServiceChange::Network(network.clone()));
    }
    changes.push(ServiceChange::Label(label.to_owned(), network.clone()));

    let step = Step::update(server, "name the network in a label", changes);
    remedy!(
        "paths/choose-network",
        Target::AnyManager,
        client,
        server,
        network
    )
    .then([step])
}
