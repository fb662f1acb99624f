//! Networks, their names and their addresses.

pub mod address_demand;
pub mod balancers;
pub mod free_subnet;
pub mod gateway_bridge;
pub mod mesh_ports;
pub mod network_names;
