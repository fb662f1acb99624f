//! Networks, their names and their addresses.

pub(crate) mod address_demand;
pub(crate) mod free_subnet;
pub(crate) mod gateway_bridge;
pub(crate) mod network_names;
