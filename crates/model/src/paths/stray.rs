//! An address that Traefik has loaded for a route from labels, and at which it does not reach the workload.

use super::edit::restart;
use super::target::networks;
use super::{PathFailure, Server, Trace, place_of};
use crate::networks::network_names::network_name;
use crate::{CheckContext, Remedy, ServiceChange, Step, Target};
use std::net::IpAddr;
use swarm_facts::connection::{Origin, host_and_port};
use swarm_facts::container::Attachment;
use swarm_facts::service::Service;
use swarm_facts::{SignedDuration, TaskState};

/// Traefik reads the services every 15 s by default, and a task takes some time to end.
const REFRESH_GRACE: SignedDuration = SignedDuration::from_mins(1);

/// What is wrong with the address.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum StrayAddress<'a> {
    /// The workload has it on the network with this id, over which the proxy does not reach it.
    OnOtherNetwork(&'a str),
    /// The workload no longer has it, and the proxy may still notice that by itself.
    JustVacated,
    /// The workload no longer has it, and the proxy has had the time to notice.
    Vacated,
}

impl<'a> Trace<'a, '_> {
    /// The workload whose labels declare the route, and why the loaded address does not lead to it.
    pub(super) fn stray_address(
        &self,
        ctx: &CheckContext<'a>,
    ) -> Option<(Server<'a>, PathFailure<'a>)> {
        let has_failed = self.connects().next().is_some() && !self.has_connected();
        if self.dependency.origin != Origin::LoadedRoute
            || !has_failed
            || self.dependency.is_loopback()
        {
            return None;
        }
        let addr: IpAddr = self.dependency.host.parse().ok()?;
        let route = self.routes().find(|route| route.owner.is_some())?;
        let server = Server::behind(route.owner.as_deref()?, self.client_service, ctx)?;
        // A label may also give the address itself, and the proxy then has what it was told.
        let mut labels = server
            .service
            .iter()
            .flat_map(|service| service.labels.values());
        if labels
            .any(|value| host_and_port(value).is_some_and(|(host, _)| host == self.dependency.host))
        {
            return None;
        }
        let (holding, changed) = match server.service {
            Some(service) => {
                let of_tasks = ctx
                    .tasks_of(service)
                    .map(|task| task.since.max(task.created));
                (
                    network_with(addr, service, ctx),
                    of_tasks.max().flatten().max(service.updated),
                )
            }
            None => (
                self.container_network_with(addr, server.name, ctx),
                route.changed,
            ),
        };
        let is_shared =
            |id: &str| self.client_service.networks().contains(&id) && !is_ingress(id, ctx);
        // Traefik can also be given an address of the node, or any other, which no network of the engine has.
        let is_of_engine = networks(ctx).any(|network| {
            network.subnet_of(addr).is_some()
                && (network.driver == "overlay" || server.service.is_none())
        }) && ctx
            .snapshot
            .hosts
            .iter()
            .all(|host| host.interfaces.lacks(|link| link.holds(addr)));
        let is_of_ended_task = server.service.is_some_and(|service| {
            ctx.tasks_of(service)
                .any(|task| task.addresses.contains(&addr))
        });
        let stray = match holding {
            Some(id) if is_shared(id) => return None,
            Some(id) => StrayAddress::OnOtherNetwork(id),
            None if !is_of_engine && !is_of_ended_task => return None,
            None if ctx.age_of(changed) <= REFRESH_GRACE || !server.are_tasks_known(ctx) => {
                StrayAddress::JustVacated
            }
            None => StrayAddress::Vacated,
        };
        Some((server, PathFailure::Stray(stray)))
    }

    /// The networks of a container on the node of the proxy.
    pub(super) fn attachments_of(&self, name: &str, ctx: &CheckContext<'a>) -> Vec<&'a Attachment> {
        let here = self.client_service.container.map(|(_, node)| node);
        let hosts = ctx
            .snapshot
            .hosts
            .iter()
            .filter(|host| Some(&host.name) == here);
        let named = hosts
            .flat_map(|host| host.clients.items())
            .filter(|client| client.label() == name);
        named
            .flat_map(|client| &client.attachments)
            .filter(|own| own.addr.is_some())
            .collect()
    }

    /// The id of the network on which a container, or a replica beside it, has the address.
    fn container_network_with(
        &self,
        addr: IpAddr,
        name: &str,
        ctx: &CheckContext<'a>,
    ) -> Option<&'a str> {
        let (_, node) = self.client_service.container?;
        let host = ctx.snapshot.hosts.iter().find(|host| host.name == *node)?;
        let all = host
            .clients
            .items()
            .iter()
            .flat_map(|client| &client.attachments);
        let own = self.attachments_of(name, ctx);
        let mut holding = all.filter(|attachment| attachment.addr == Some(addr));
        let found =
            holding.find(|attachment| own.iter().any(|own| own.network == attachment.network))?;
        Some(found.network.as_str())
    }
}

/// The id of the network on which the address is the VIP of the service, or that of a running task.
fn network_with<'a>(addr: IpAddr, service: &'a Service, ctx: &CheckContext<'a>) -> Option<&'a str> {
    let running = ctx
        .tasks_of(service)
        .filter(|task| task.state == TaskState::Running);
    let of_task = running
        .flat_map(|task| &task.attachments)
        .find(|own| own.addresses.contains(&addr));
    let of_vip = || {
        service
            .vips
            .iter()
            .find(|(_, vip)| *vip == addr)
            .map(|(id, _)| id.as_str())
    };
    of_task
        .map(|attachment| attachment.network.as_str())
        .or_else(of_vip)
}

fn is_ingress(id: &str, ctx: &CheckContext<'_>) -> bool {
    networks(ctx).any(|network| network.id.as_str() == id && network.ingress)
}

impl StrayAddress<'_> {
    pub(super) fn summary(self, trace: &Trace<'_, '_>, ctx: &CheckContext<'_>) -> String {
        let (proxy, server, addr) = (
            trace.client_service.name,
            trace.target(),
            &trace.dependency.host,
        );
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
        let (client_service, client) = (trace.client_service, trace.client_service.name);
        let Self::OnOtherNetwork(id) = self else {
            let text = format!(
                "restart it, so that it reads the addresses of {} again",
                trace.target()
            );
            return remedy!("paths/restart-proxy", client_service.node(), client)
                .then([restart(client_service, text)]);
        };
        let (service, shared) = trace
            .server
            .as_ref()
            .map_or((None, None), |own| (own.service, own.network));
        // A label gives nobody more access, and restarts no task.
        if let Some((service, shared)) = service.zip(shared) {
            return choose_network(service, shared, trace, ctx);
        }
        let network = network_name(id, ctx);
        let known = networks(ctx).find(|known| known.id.as_str() == id && !known.ingress);
        if client_service.is_plain()
            && (service.is_none() || known.is_some_and(|known| known.attachable))
        {
            let attach = step!(
                "paths/attach-container",
                client_service.node(),
                client,
                network
            );
            return remedy!(
                "paths/attach-running-client",
                client_service.node(),
                client,
                network
            )
            .then([attach]);
        }
        if !client_service.is_plain() && known.is_some_and(|known| known.driver == "overlay") {
            let attach = Step::update(
                client,
                "attach the service",
                [ServiceChange::Network(network.clone())],
            );
            return remedy!("paths/attach-client", Target::AnyManager, client, network)
                .then([attach]);
        }
        let own = client_service.networks();
        let overlay = networks(ctx).find(|known| {
            known.driver == "overlay" && !known.ingress && own.contains(&known.id.as_str())
        });
        if let Some((service, overlay)) = service.zip(overlay) {
            return choose_network(service, overlay.id.as_str(), trace, ctx);
        }
        let advice = format!(
            "put {} on an attachable overlay of {client}, and name that network with traefik.docker.network",
            trace.target()
        );
        let route = trace.routes().next().cloned().unwrap_or_default();
        remedy!(
            "paths/correct-route",
            client_service.node(),
            route,
            advice,
            place = place_of(&route)
        )
    }
}

/// Tells Traefik on which network it reaches a service, and attaches the service if it is not there yet.
fn choose_network(
    service: &Service,
    id: &str,
    trace: &Trace<'_, '_>,
    ctx: &CheckContext<'_>,
) -> Remedy {
    const NEWER_LABEL: &str = "traefik.swarm.network";
    // Traefik ignores a service that has both labels, and only the older one works in each version.
    let label = if service.labels.contains_key(NEWER_LABEL) {
        NEWER_LABEL
    } else {
        "traefik.docker.network"
    };
    let (client, server, network) = (
        trace.client_service.name,
        &service.name,
        network_name(id, ctx),
    );
    let attach = service
        .networks
        .iter()
        .all(|own| own != id)
        .then(|| ServiceChange::Network(network.clone()));
    let changes = attach
        .into_iter()
        .chain([ServiceChange::Label(label.to_owned(), network.clone())]);
    let step = Step::update(
        server,
        "name the network in a label",
        Vec::from_iter(changes),
    );
    remedy!(
        "paths/choose-network",
        Target::AnyManager,
        client,
        server,
        network
    )
    .then([step])
}
