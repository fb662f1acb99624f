//! What a kernel parameter or module of a remedy does to the other programs of the host.

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KernelEffect {
    /// It adds a feature or raises a limit. For forwarding, the forecast evaluates the packets.
    Enables,
    /// It may change what works today, as when the packets of every bridge begin to pass the firewall.
    Other,
}

impl KernelEffect {
    pub fn of_sysctl(key: &str) -> Self {
        match key {
            "vm.max_map_count" | "net.ipv4.ip_local_reserved_ports" => Self::Enables,
            _ if Self::is_forwarding(key) => Self::Enables,
            _ if key.starts_with("net.ipv4.neigh.default.gc_thresh") => Self::Enables,
            _ => Self::Other,
        }
    }

    /// Whether the parameter switches forwarding, for all interfaces or for one.
    pub fn is_forwarding(key: &str) -> bool {
        key == "net.ipv4.ip_forward"
            || (key.starts_with("net.ipv4.conf.") && key.ends_with(".forwarding"))
    }

    pub fn of_module(name: &str) -> Self {
        match name {
            // Loading it switches the filter on.
            "br_netfilter" => Self::Other,
            _ => Self::Enables,
        }
    }
}
