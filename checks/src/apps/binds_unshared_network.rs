use super::NO_VARIABLES;
use std::net::IpAddr;
use swarm_facts::app::{App, Endpoint};
use swarm_facts::container::Container;
use swarm_facts::host::Listener;
use swarm_facts::{Gap, Host};
use swarm_model::apps::app_member::{Member, app_members};
use swarm_model::networks::gateway_bridge::gateway_subnet_of;
use swarm_model::remedies::app_address::configure_app_address;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Headline};

check! {
    /// A clustered application listens only at its address on `docker_gwbridge` or on the ingress network.
    ///
    /// ## Why it matters
    /// Programs and start scripts often take the address of an interface, such as `eth0`. The order of a task's interfaces is
    /// not fixed, and a published port adds one. `docker_gwbridge` is local to each node, and on the ingress network a task accepts
    /// only its published ports. Peers connect to its address on their overlay network, where nothing listens.
    ///
    /// ## How to fix it
    /// Choose the address by the subnet of the overlay network, and not by the name of an interface.
    ///
    /// ## When it is wrong
    /// A proxy in the same container forwards incoming connections.
    ///
    /// Source: moby `libnetwork/default_gateway.go`, `libnetwork/service_linux.go` (the rules for the ingress address of a task).
    "apps/binds-unshared-network": Error, "a clustered application listens only on a network that tasks do not share";
    healthy "clustered applications listen on networks that they share";
    needs Services, Apps, Containers, TaskNetns, Networks;
    explains AppPeers, Listening;
    it infers;
    for each Cluster: run
}

/// The advice for a program without a known option for its address. It completes the sentence "set ...".
const GENERAL_FIX: &str = "the address at which it listens to the one in the subnet of the overlay network that its peers share. Do not \
    choose it by the name of an interface: their order is not fixed";

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let mut reported = Vec::new();
    // A member is one instance of an application. Each service gets at most one finding.
    for member in &app_members(ctx, out) {
        if !member.is_clustered() || reported.contains(&member.service) {
            continue;
        }
        // Only a running container on an examined host has sockets to look at.
        let Some(app) = member.app.filter(|app| app.running) else {
            continue;
        };
        let Some(host) = member.host(ctx) else {
            continue;
        };

        match find_unreachable_socket(member, app, host) {
            Ok(None) => {}
            Ok(Some((summary, evidence))) => {
                reported.push(member.service);
                let fix = member.config.addressing.option().unwrap_or(GENERAL_FIX);
                out.report(member.subject(), summary, evidence)
                    .with(member.addresses(app))
                    .remedy(configure_app_address(
                        member.service,
                        "listens at",
                        fix,
                        NO_VARIABLES,
                    ));
            }
            Err(gap) => out.inconclusive(member.subject(), gap),
        }
    }
    Ok(())
}

/// Returns the summary and evidence for the first port that no peer can reach.
fn find_unreachable_socket(
    member: &Member<'_>,
    app: &App,
    host: &Host,
) -> Result<Option<(Headline, Evidence)>, Gap> {
    let containers = host.containers.get()?;
    let Some(container) = containers
        .iter()
        .find(|container| container.id == app.container)
    else {
        return Ok(None);
    };
    let netns = container.netns.get()?;

    for Endpoint { what, port, .. } in &member.config.endpoints {
        // Only a port that is bound to exactly one specific address can be on the wrong network.
        let Some(socket) = find_single_address_socket(&netns.listeners, *port) else {
            continue;
        };

        let is_unpublished = member
            .spec
            .is_some_and(|spec| spec.ports.iter().all(|port| port.target != socket.port));
        let network = match find_unshared_network(socket.addr, container, host)? {
            // A port that is published with mode: host arrives over docker_gwbridge. The container lists such ports, so this
            // case can be judged even on a worker, which has no service spec.
            Some(UnsharedNetwork::Bridge) if is_unpublished || app.published.is_empty() => {
                "docker_gwbridge, which is local to each node"
            }
            Some(UnsharedNetwork::Ingress) if is_unpublished => {
                "the ingress network, where a task accepts only its published ports"
            }
            // The network is shared, or the socket may serve a published port.
            _ => continue,
        };

        let at = super::host_and_port(&socket.addr.to_string(), *port);
        let summary = headline!(
            "the {what} of {} in {} listens only at {at} on {network}",
            member.program.title,
            Headline::with_ids(&app.name)
        );
        return Ok(Some((
            summary,
            Evidence::value(
                netns,
                format!("a socket listens at {at}/{}", socket.protocol),
            ),
        )));
    }
    Ok(None)
}

/// Finds a socket on `port`, if the port is bound to one specific address besides loopback.
fn find_single_address_socket(listeners: &[Listener], port: Option<u16>) -> Option<&Listener> {
    let mut sockets = listeners
        .iter()
        .filter(|listener| Some(listener.port) == port && !listener.addr.is_loopback());
    let first = sockets.next()?;
    let is_only_address = sockets.all(|other| other.addr == first.addr);
    (is_only_address && !first.addr.is_unspecified()).then_some(first)
}

/// A network that the engine adds to a task.
enum UnsharedNetwork {
    Bridge,
    Ingress,
}

fn find_unshared_network(
    addr: IpAddr,
    container: &Container,
    host: &Host,
) -> Result<Option<UnsharedNetwork>, Gap> {
    let networks = host.networks.get()?;

    // An address that the container lists is on ingress or on a shared network. The engine never lists docker_gwbridge there.
    if let Some(attachment) = container
        .attachments
        .iter()
        .find(|attachment| attachment.addr == Some(addr))
    {
        let is_ingress = networks
            .iter()
            .any(|network| network.ingress && network.id == attachment.network);
        return Ok(is_ingress.then_some(UnsharedNetwork::Ingress));
    }

    // A task on the `host` network has no attached address. It may listen at the bridge on purpose, for the tasks of its node.
    let is_attached = container
        .attachments
        .iter()
        .any(|attachment| attachment.addr.is_some());
    let is_on_bridge = gateway_subnet_of(addr, networks).is_some();
    Ok((is_attached && is_on_bridge).then_some(UnsharedNetwork::Bridge))
}
