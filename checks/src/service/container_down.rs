use super::serving::without_time;
use swarm_facts::connection::{Proxy, StoppedContainer, sockets};
use swarm_facts::{Host, SignedDuration, Sourced};
use swarm_model::paths::Platform;
use swarm_model::phrase::join_names;
use swarm_model::{
    CheckContext, CheckResult, Confidence, Evidence, Findings, Flow, Role, Severity, Subject,
};

check! {
    /// A plain container that serves the swarm has stopped, keeps restarting, or is gone.
    ///
    /// ## Why it matters
    /// Dokploy and many other setups run the proxy as a plain container on an overlay. Swarm does not restart it, and every service
    /// stays at 1/1 while no site answers. The check reports a proxy whose ports nothing else has taken, and any other container on an
    /// overlay that has failed. That one is an error if it has a route or a port, and otherwise a warning.
    ///
    /// ## How to fix it
    /// Correct what its last error names, and start it. Remove a container that is no longer needed.
    ///
    /// ## When it is wrong
    /// The sites have moved to a tunnel or to a proxy on another host.
    ///
    /// Source: Docker docs, "Start containers automatically"; Dokploy's installer.
    "service/container-down": Error, "a plain container that serves the swarm does not run";
    healthy "the plain containers that serve the swarm run";
    needs Connections, Containers, Services, Sockets;
    explains Entrance;
    it measures;
    for each Host: run
}

/// A container that has been down for longer was given up.
const MAX_DOWNTIME: SignedDuration = SignedDuration::from_hours(7 * 24);
/// Dokploy's installer starts the proxy after the panel, and has to pull its image first.
const INSTALL_GRACE: SignedDuration = SignedDuration::from_secs(20);
/// The newest tag of Traefik on the node, for a shell.
const TRAEFIK_IMAGE: &str = "\"$( (echo traefik:v3; docker images --format '{{.Repository}}:{{.Tag}}' traefik | grep -v none) | sort -V | tail -n 1)\"";

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let clients = host.clients.get()?;
    let stopped = host.stopped.if_collected()?;
    let has_dokploy = host
        .containers
        .items()
        .iter()
        .find(|task| task.service_name == "dokploy");
    if stopped.is_none_or(|all| all.is_empty()) && has_dokploy.is_none() {
        return Ok(());
    }
    let mut taken: Vec<u16> = sockets(host.listeners.get()?)
        .map(|socket| socket.port)
        .collect();
    taken.extend(
        ctx.snapshot
            .services
            .items()
            .iter()
            .flat_map(|service| &service.ports)
            .map(|port| port.published),
    );

    if let Some(all) = stopped {
        for container in all
            .iter()
            .filter(|container| ctx.age_of(container.ended) < MAX_DOWNTIME)
        {
            let is_replaced = container.start_error.is_empty()
                && container.ports.iter().any(|port| taken.contains(port));
            if container.is_restarting || !is_replaced {
                report_stopped(container, all, host, out);
            }
        }
    }

    let services = ctx
        .snapshot
        .services
        .items()
        .iter()
        .map(|service| service.name.as_str());
    let containers = clients.iter().map(|client| client.label()).chain(
        host.stopped
            .items()
            .iter()
            .map(|container| container.name.as_str()),
    );
    let has_proxy = containers
        .chain(services)
        .any(|name| Platform::with_proxy(name) == Some(Platform::Dokploy));
    if let Some(panel) = has_dokploy
        && !has_proxy
        && !taken.iter().any(|port| [80, 443].contains(port))
    {
        // The proxy may be a service.
        ctx.snapshot.services.listed()?;
        if ctx.age_of(panel.created) < INSTALL_GRACE {
            return Err(clients.starting("Dokploy has just started, and has no proxy yet"));
        }
        let summary = format!(
            "no site of Dokploy answers because its container dokploy-traefik is gone from {}",
            host.name
        );
        out.report(
            Subject::workload("dokploy-traefik"),
            summary,
            Evidence::absent(clients, "no container is called dokploy-traefik"),
        )
        .with(Evidence::absent(
            host.listeners.get()?,
            "nothing listens on port 80 or 443",
        ))
        .on_nodes([host.name.clone()])
        .about(Flow::tcp(80))
        .about(Flow::tcp(443))
        .confidence(Confidence::Medium)
        .remedy(remedy!(
            "paths/create-dokploy-proxy",
            host,
            shell_image = TRAEFIK_IMAGE
        ));
    }
    Ok(())
}

fn report_stopped(
    container: &StoppedContainer,
    all: &Sourced<Vec<StoppedContainer>>,
    host: &Host,
    out: &mut Findings<'_>,
) {
    let StoppedContainer {
        name,
        ports,
        exit_code,
        ..
    } = container;
    let is_proxy = Proxy::in_image(&container.image).is_some()
        && ports.iter().any(|port| [80, 443].contains(port));
    let routes = host
        .clients
        .items()
        .iter()
        .flat_map(|client| &client.routing)
        .flat_map(|table| &table.routes);
    let is_routed = !container.hosts.is_empty()
        || routes
            .flat_map(|route| &route.backends)
            .any(|backend| backend.host == *name);
    let is_meant_to_run = container.restarts || is_routed;
    let is_missed = is_proxy || container.has_failed() && is_meant_to_run;
    if !is_missed {
        return;
    }
    let state = if !container.start_error.is_empty() {
        format!("cannot start: {}", container.start_error)
    } else if container.is_out_of_memory {
        "was killed because it ran out of memory".to_owned()
    } else if container.has_failed() {
        let verb = if container.is_restarting {
            "keeps exiting"
        } else {
            "has exited"
        };
        let error = container
            .errors
            .last()
            .map(|error| format!(": {}", without_time(error)))
            .unwrap_or_default();
        format!("{verb} with code {exit_code}{error}")
    } else {
        let noun = if ports.len() == 1 { "port" } else { "ports" };
        format!(
            "is stopped, so nothing answers on {noun} {} of {}",
            join_names(ports),
            host.name
        )
    };
    let shown = format!(
        "{name}: image {}, exit code {exit_code}, networks {}",
        container.image,
        container.networks.join(", ")
    );
    let finding = out.report(
        Subject::workload(name),
        format!("the container {name} {state}"),
        Evidence::value(all, shown),
    );
    finding
        .on_nodes([host.name.clone()])
        .flows
        .extend(ports.iter().map(|port| Flow::tcp(*port)));
    if ports.is_empty() {
        finding
            .severity(if is_routed {
                Severity::Error
            } else {
                Severity::Warning
            })
            .role = Role::NONE;
    }
    finding.remedy(if container.has_failed() {
        remedy!("paths/repair-container", host, name)
    } else {
        remedy!("paths/start-container", host, name)
    });
}
