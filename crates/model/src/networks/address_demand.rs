//! The addresses that an overlay has, and those that its services need.

use crate::phrase::counted;
use swarm_facts::host::Address;
use swarm_facts::network::Network;
use swarm_facts::service::Service;

/// The address demand of one overlay.
pub struct Demand<'a> {
    pub network: &'a Network,
    /// The services with tasks on the network.
    pub services: Vec<&'a Service>,
    /// The assignable addresses.
    pub capacity: u64,
    /// One address for each wanted task.
    pub tasks: u64,
    /// One address for each service with a VIP.
    pub vips: u64,
    /// One address for the load balancer of each node with such a task.
    pub nodes: u64,
}

impl<'a> Demand<'a> {
    /// `None` if the network has no IPv4 subnet.
    pub fn of(network: &'a Network, services: &'a [Service], node_count: u64) -> Option<Self> {
        let capacities: Vec<u64> = network
            .subnets
            .iter()
            .filter_map(|subnet| subnet_capacity(subnet))
            .collect();
        if capacities.is_empty() {
            return None;
        }

        let services: Vec<_> = services
            .iter()
            .filter(|service| uses_network(service, network))
            .collect();
        // A global service has no number of replicas, and runs one task on each node.
        let tasks = services
            .iter()
            .map(|service| service.replicas.unwrap_or(node_count))
            .sum();
        let vips = services.iter().filter(|service| !service.dnsrr).count() as u64;
        // Every node has a load balancer on the ingress network. On another overlay, only the nodes with one of its tasks have one.
        let balancers = if network.ingress {
            node_count
        } else {
            node_count.min(tasks)
        };

        Some(Self {
            network,
            services,
            capacity: capacities.iter().sum(),
            tasks,
            vips,
            nodes: balancers,
        })
    }

    /// The addresses that are needed in total.
    pub fn needed(&self) -> u64 {
        self.tasks
            .saturating_add(self.vips)
            .saturating_add(self.nodes)
    }

    /// Whether more addresses are needed than there are.
    pub fn is_full(&self) -> bool {
        self.needed() > self.capacity
    }

    /// The unused addresses; negative if too few.
    pub fn free(&self) -> i128 {
        i128::from(self.capacity) - i128::from(self.needed())
    }

    /// The sum, such as `2 tasks, 1 VIP and 2 load balancers need 5 of 253 addresses`.
    pub fn describe(&self) -> String {
        format!(
            "{}, {} and {} need {} of {} addresses",
            counted(self.tasks, "task"),
            counted(self.vips, "VIP"),
            counted(self.nodes, "load balancer"),
            self.needed(),
            self.capacity
        )
    }
}

/// The assignable addresses of a subnet: all but the network, gateway and broadcast address.
pub fn subnet_capacity(subnet: &str) -> Option<u64> {
    let subnet: Address = subnet.parse().ok()?;
    let bits = 32_u32.checked_sub(subnet.prefix.into())?;
    if !subnet.addr.is_ipv4() {
        return None;
    }
    Some((1_u64 << bits).saturating_sub(3))
}

/// Whether the tasks of a service get an address on the network.
pub fn uses_network(service: &Service, network: &Network) -> bool {
    let is_attached = service
        .networks
        .iter()
        .any(|name| *name == network.name || *name == network.id.0);

    // A service that got no VIP has no assigned ports either, so look at the wanted ones too.
    let mut ports = service.ports.iter().chain(&service.wanted_ports);
    is_attached || (network.ingress && ports.any(|port| port.ingress))
}

#[cfg(test)]
mod tests {
    use super::subnet_capacity;

    #[test]
    fn counts_the_assignable_addresses() {
        assert_eq!(subnet_capacity("10.0.0.0/29"), Some(5));
        assert_eq!(subnet_capacity("10.0.0.0/24"), Some(253));
        assert_eq!(subnet_capacity("10.0.0.0/32"), Some(0));
        assert_eq!(subnet_capacity("2001:db8::/64"), None);
        assert_eq!(subnet_capacity("x"), None);
    }
}
