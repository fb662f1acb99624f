//! The routing mesh and the VIPs.

mod connections_decide;
pub(super) mod ingress_half_removed;
pub(super) mod ingress_ipv6;
pub(super) mod ingress_missing;
pub(super) mod ingress_sandbox_missing;
pub(super) mod ipvs_backend_stale;
pub(super) mod ipvs_idle_timeout;
pub(super) mod load_balancer_down;
pub(super) mod load_balancer_incomplete;
pub(super) mod mesh_connection_refused;
pub(super) mod mesh_port_unreachable;
pub(super) mod vip_unreachable;

use swarm_facts::host::ModuleState;
use swarm_facts::network::Network;
use swarm_facts::{Gap, Host};
use swarm_model::networks::backend::Balancing;
use swarm_model::networks::balancers::is_unused;
use swarm_model::networks::mesh_ports::{PortHolder, PortInMesh, mesh_ports};
use swarm_model::vitals::InferredFailure;
use swarm_model::{CheckContext, Flow};

/// What fails if the load balancer of a network on this host does not serve a service.
fn outages_of(
    service: &str,
    network: &Network,
    host: &Host,
    ctx: &CheckContext<'_>,
) -> Vec<InferredFailure> {
    let node = || host.name.clone();
    if !network.ingress {
        return vec![InferredFailure::Vip {
            node: node(),
            service: service.to_owned(),
        }];
    }

    let ports = mesh_ports(host, ctx.known_services()).unwrap_or_default();
    let service_ports = ports.iter().filter(|port| port.service == service);
    service_ports
        .map(|port| InferredFailure::Mesh {
            node: node(),
            port: Some(Flow {
                protocol: port.protocol,
                port: port.published,
            }),
        })
        .collect()
}

/// The engine adds no backends for a service whose ports it cannot publish, and `host/ingress-rules-missing` reports that.
fn services_with_held_ports<'a>(
    host: &'a Host,
    ctx: &CheckContext<'_>,
) -> Result<Vec<&'a str>, Gap> {
    // Only the sockets show which program holds a port, so they must have been read.
    host.listeners.get()?;
    let ports = mesh_ports(host, ctx.known_services())?;
    // docker-proxy may hold a port for the mesh itself.
    let is_held = |port: &&PortInMesh<'_>| {
        port.held_by(host, &ports).map(PortHolder::of) == Some(PortHolder::Other)
    };
    Ok(ports
        .iter()
        .filter(is_held)
        .map(|port| port.service)
        .collect())
}

/// Whether the engine needs IPVS, and the kernel does not have it.
fn lacks_ipvs(host: &Host) -> bool {
    let Ok(modules) = host.modules.get() else {
        return false;
    };
    modules.0.get("ip_vs").is_some_and(|module| {
        module.state == ModuleState::Missing
            && Balancing::seen_on(host) != Some(Balancing::Nftables)
    })
}
