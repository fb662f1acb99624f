//! Reads the kernel's state over netlink and from `/proc`, without sending a packet.

pub(crate) mod boot_sysctls;
pub(crate) mod counters;
pub(crate) mod ethtool;
pub(crate) mod firewall;
pub(crate) mod ipvs;
pub(crate) mod manager_connections;
pub(crate) mod modules;
pub(crate) mod neighbour;
pub(crate) mod netlink;
pub(crate) mod procfs;
pub(crate) mod sockets;
