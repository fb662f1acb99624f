//! Decides how much harm an entry does, and whether it may be removed without asking a person.

use std::net::IpAddr;
use swarm_facts::TaskState;
use swarm_facts::network::Network;
use swarm_model::paths::running_workloads;
use swarm_model::remedies::host_entry::remove_entry;
use swarm_model::{CheckContext, Remedy, Severity};

/// An entry that leads to a node, to an outside host or to another service may be deliberate, and its client may work only because
/// of it. So the removal is automatic only if the entry is seen to lead nowhere.
pub(super) fn remove_pin(
    client: &str,
    name: &str,
    pinned: IpAddr,
    ctx: &CheckContext<'_>,
) -> Remedy {
    let remedy = remove_entry(client, name, pinned, ctx);
    if leads_nowhere(pinned, ctx) {
        return remedy;
    }

    let is_doubtful = true;
    let mut remedy = remedy.not_automatic(is_doubtful);
    remedy.warn(&format!(
        "Keep the entry if {client} is meant to use {pinned}."
    ));
    remedy
}

/// An entry is an error if the client is configured to use the name, and the address leads nowhere or is seen to fail.
pub(super) fn severity_of_pin(
    client: &str,
    name: &str,
    pinned: IpAddr,
    ctx: &CheckContext<'_>,
) -> Severity {
    let clients = running_workloads(ctx, |_, _| ());
    let own = clients.iter().filter(|other| other.name == client);
    let mut uses = own
        .flat_map(|client| &client.dependencies)
        .filter(|server| server.host == name);
    if uses.any(|server| server.failure.is_some() || leads_nowhere(pinned, ctx)) {
        Severity::Error
    } else if leads_to_published_port(name, pinned, ctx) {
        Severity::Info
    } else {
        Severity::Warning
    }
}

/// Whether the address is that of a node, and a service of that name is known to publish a port. Such an entry may well work.
fn leads_to_published_port(name: &str, pinned: IpAddr, ctx: &CheckContext<'_>) -> bool {
    let mut hosts = ctx.snapshot.hosts.iter();
    let is_node = hosts.any(|host| {
        let mut own = host.interfaces.peek().into_iter().flatten();
        let mut probes = host.probes.peek().into_iter().flatten();
        own.any(|interface| interface.holds(pinned))
            || probes.any(|probe| probe.peer.addr == pinned)
    });
    let mut services = ctx.known_services().iter();
    is_node && services.any(|service| is_called(&service.name, name) && !service.ports.is_empty())
}

/// A stack puts its name in front of those of its services.
fn is_called(service: &str, name: &str) -> bool {
    service == name || service.ends_with(&format!("_{name}"))
}

fn leads_nowhere(address: IpAddr, ctx: &CheckContext<'_>) -> bool {
    let mut networks = ctx
        .snapshot
        .hosts
        .iter()
        .flat_map(|host| host.networks.items());
    if !networks.any(|network| is_unused_on_overlay(address, network)) {
        return false;
    }

    // A manager has no records of an overlay on which it runs no task, so its lists of services and tasks count too.
    let mut vips = ctx
        .known_services()
        .iter()
        .flat_map(|service| &service.vips);
    let is_vip = vips.any(|(_, vip)| *vip == address);
    let mut tasks = ctx.snapshot.tasks.items().iter();
    let is_of_task =
        tasks.any(|task| task.state == TaskState::Running && task.addresses.contains(&address));

    !is_vip && !is_of_task
}

/// Whether `address` is in a subnet of this overlay, and the node knows neither a VIP nor a container that has it.
pub(super) fn is_unused_on_overlay(address: IpAddr, network: &Network) -> bool {
    let is_vip = network.servers.iter().any(|server| server.vip == address);
    let is_endpoint = network
        .records
        .iter()
        .flatten()
        .any(|record| record.addr == address);

    network.driver == "overlay" && network.subnet_of(address).is_some() && !is_vip && !is_endpoint
}
