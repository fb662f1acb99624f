//! Explains why a program may not listen on a port below 1024. Since 20.10 the engine normally allows that for every user.

use super::Reason;
use swarm_facts::service::Service;
use swarm_model::networks::network_names::network_name;
use swarm_model::{CheckContext, Target};

pub(super) fn explain(service: &Service, ctx: &CheckContext<'_>) -> Reason {
    let name = &service.name;
    if service
        .networks
        .iter()
        .any(|id| network_name(id, ctx) == "host")
    {
        let clause = "on the network host that needs root with CAP_NET_BIND_SERVICE".to_owned();
        return Reason {
            clause,
            remedy: remedy!("service/bind-as-root", Target::AnyManager, name).on_claim(),
        };
    }

    let clause = match service.sysctls.get("net.ipv4.ip_unprivileged_port_start") {
        Some(first) => format!("the service sets ip_unprivileged_port_start to {first}"),
        None => "its container reserves these for root".to_owned(),
    };
    Reason {
        clause,
        remedy: remedy!("service/allow-low-ports", Target::AnyManager, name),
    }
}
