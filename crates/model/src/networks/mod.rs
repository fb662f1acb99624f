//! Networks, their names and their addresses.

pub mod address_demand;
pub mod backend;
pub mod balancers;
pub mod free_subnet;
pub mod gateway_bridge;
pub mod mesh_ports;
pub mod network_names;

/// The beginning of a command that runs in one of the engine's network namespaces.
pub fn nsenter(host: &swarm_facts::Host, namespace: &str) -> String {
    let mut folder = host.namespace_folder();
    if namespace.starts_with("0-") {
        folder = format!("{folder}/{}", swarm_facts::engine::OVERLAY_NAMESPACE_FOLDER);
    }
    let path = format!("{folder}/{namespace}");
    format!("nsenter --net={}", crate::shell_quote(&path))
}
