use super::cause::without_time;
use swarm_facts::connection::{Proxy, StoppedContainer, sockets};
use swarm_facts::{Gap, Host, SignedDuration, Sourced};
use swarm_model::paths::Platform;
use swarm_model::phrase::join_names;
use swarm_model::{
    CausalLinks, CheckContext, CheckResult, Confidence, Evidence, Findings, Flow, Severity, Subject,
};

check! {
    /// A plain container that serves the swarm has stopped, keeps restarting, or is gone.
    ///
    /// ## Why it matters
    /// Dokploy and many other setups run the proxy as a plain container on an overlay. Swarm does not restart it, and every
    /// service stays at 1/1 while no site answers. The check reports a proxy whose ports nothing else has taken, and any
    /// other container on an overlay that has failed. Such a failed container is an error if it has a route or a port, and
    /// a warning otherwise.
    ///
    /// ## How to fix it
    /// Fix the cause of the container's last error, and start the container. Remove a container that is no longer needed.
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

/// A container that has been down for longer is probably abandoned.
const MAX_DOWNTIME: SignedDuration = SignedDuration::from_hours(7 * 24);
/// Dokploy's installer starts the proxy after the panel, and has to pull its image first.
const INSTALL_GRACE: SignedDuration = SignedDuration::from_secs(20);
/// A shell expression that gives the newest tag of Traefik on the node.
const TRAEFIK_IMAGE: &str = "\"$( (echo traefik:v3; docker images --format '{{.Repository}}:{{.Tag}}' traefik | grep -v none) | sort -V | tail -n 1)\"";
const WEB_PORTS: [u16; 2] = [80, 443];

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    // `clients` are the running containers that were examined.
    let clients = host.clients.get()?;
    let stopped = host.stopped.if_collected()?;
    let dokploy_panel = host
        .containers
        .items()
        .iter()
        .find(|task| task.service_name == "dokploy");
    if stopped.is_none_or(|stopped| stopped.is_empty()) && dokploy_panel.is_none() {
        return Ok(());
    }

    let taken_ports = ports_in_use(host, ctx)?;
    if let Some(stopped) = stopped {
        for container in stopped.iter() {
            let is_recent = ctx.age_of(container.ended) < MAX_DOWNTIME;
            if is_recent && !is_replaced(container, &taken_ports) {
                report_stopped(container, stopped, host, out);
            }
        }
    }

    // A removed container is in no list. But Dokploy needs its proxy, so the proxy is missing if only the web panel runs here.
    if let Some(panel) = dokploy_panel
        && !has_dokploy_proxy(host, ctx)
        && !includes_web_port(&taken_ports)
    {
        // The proxy may be a service, so only the list of services can show that it is gone.
        ctx.snapshot.services.listed()?;
        if ctx.age_of(panel.created) < INSTALL_GRACE {
            return Err(clients.starting("Dokploy has just started, and has no proxy yet"));
        }
        report_missing_dokploy_proxy(host, out)?;
    }
    Ok(())
}

fn ports_in_use(host: &Host, ctx: &CheckContext<'_>) -> Result<Vec<u16>, Gap> {
    let mut ports: Vec<u16> = sockets(host.listeners.get()?)
        .map(|socket| socket.port)
        .collect();
    for service in ctx.snapshot.services.items() {
        ports.extend(service.ports.iter().map(|port| port.published));
    }
    Ok(ports)
}

fn includes_web_port(ports: &[u16]) -> bool {
    ports.iter().any(|port| WEB_PORTS.contains(port))
}

/// Whether the container no longer tries to start, and something else serves one of its ports.
fn is_replaced(container: &StoppedContainer, taken_ports: &[u16]) -> bool {
    !container.is_restarting
        && container.start_error.is_empty()
        && container
            .ports
            .iter()
            .any(|port| taken_ports.contains(port))
}

fn has_dokploy_proxy(host: &Host, ctx: &CheckContext<'_>) -> bool {
    let running = host.clients.items().iter().map(|client| client.label());
    let stopped = host
        .stopped
        .items()
        .iter()
        .map(|container| container.name.as_str());
    let services = ctx
        .snapshot
        .services
        .items()
        .iter()
        .map(|service| service.name.as_str());

    running
        .chain(stopped)
        .chain(services)
        .any(|name| Platform::with_proxy(name) == Some(Platform::Dokploy))
}

fn report_missing_dokploy_proxy(host: &Host, out: &mut Findings<'_>) -> CheckResult {
    let summary = format!(
        "no site of Dokploy answers because its container dokploy-traefik is gone from {}",
        host.name
    );
    let no_container = Evidence::absent(
        host.clients.get()?,
        "no container is called dokploy-traefik",
    );
    let no_listener = Evidence::absent(host.listeners.get()?, "nothing listens on port 80 or 443");

    out.report(Subject::workload("dokploy-traefik"), summary, no_container)
        .with(no_listener)
        .on_nodes([host.name.clone()])
        .about(Flow::tcp(80))
        .about(Flow::tcp(443))
        .confidence(Confidence::Medium)
        .remedy(remedy!(
            "paths/create-dokploy-proxy",
            host,
            shell_image = TRAEFIK_IMAGE
        ));
    Ok(())
}

fn report_stopped(
    container: &StoppedContainer,
    stopped: &Sourced<Vec<StoppedContainer>>,
    host: &Host,
    out: &mut Findings<'_>,
) {
    let StoppedContainer {
        name,
        ports,
        exit_code,
        ..
    } = container;
    let is_proxy = Proxy::in_image(&container.image).is_some() && includes_web_port(ports);
    let is_routed = has_route(container, host);
    let has_restart_policy = container.restarts;
    let is_meant_to_run = has_restart_policy || is_routed;
    let is_worth_reporting = is_proxy || (container.has_failed() && is_meant_to_run);
    if !is_worth_reporting {
        return;
    }

    let state = describe_state(container, host);
    let shown = format!(
        "{name}: image {}, exit code {exit_code}, networks {}",
        container.image,
        container.networks.join(", ")
    );
    let finding = out.report(
        Subject::workload(name),
        format!("the container {name} {state}"),
        Evidence::value(stopped, shown),
    );
    finding.on_nodes([host.name.clone()]);
    finding
        .flows
        .extend(ports.iter().map(|port| Flow::tcp(*port)));

    if ports.is_empty() {
        finding.severity(if is_routed {
            Severity::Error
        } else {
            Severity::Warning
        });
        // The container publishes no port, so it cannot be the cause of another finding about a closed port.
        finding.links = CausalLinks::NONE;
    }
    finding.remedy(if container.has_failed() {
        remedy!("paths/repair-container", host, name)
    } else {
        remedy!("paths/start-container", host, name)
    });
}

/// Whether a proxy is meant to send requests to the container.
fn has_route(container: &StoppedContainer, host: &Host) -> bool {
    let mut backends = host
        .clients
        .items()
        .iter()
        .flat_map(|client| &client.routing)
        .flat_map(|table| &table.routes)
        .flat_map(|route| &route.backends);
    let has_traefik_host_label = !container.hosts.is_empty();
    has_traefik_host_label || backends.any(|backend| backend.host == container.name)
}

/// Completes the sentence "the container NAME ...".
fn describe_state(container: &StoppedContainer, host: &Host) -> String {
    if !container.start_error.is_empty() {
        return format!("cannot start: {}", container.start_error);
    }
    if container.is_out_of_memory {
        return "was killed because it ran out of memory".to_owned();
    }

    if container.has_failed() {
        let verb = if container.is_restarting {
            "keeps exiting"
        } else {
            "has exited"
        };
        let exit_code = container.exit_code;
        let error = container
            .errors
            .last()
            .map(|error| format!(": {}", without_time(error)))
            .unwrap_or_default();
        return format!("{verb} with code {exit_code}{error}");
    }

    let ports = &container.ports;
    let noun = if ports.len() == 1 { "port" } else { "ports" };
    format!(
        "is stopped, so nothing answers on {noun} {} of {}",
        join_names(ports),
        host.name
    )
}
