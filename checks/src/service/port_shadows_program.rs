use std::collections::BTreeMap;
use swarm_facts::host::{Listener, Owner, Protocol};
use swarm_facts::join_progress::since_start;
use swarm_facts::{Gap, Host};
use swarm_model::networks::mesh_ports::{PortHolder, PortInMesh, ProtocolCertainty, mesh_ports};
use swarm_model::port_option::{free_port, publish_add_value_at, replace_port_commands};
use swarm_model::{
    CheckContext, CheckResult, Evidence, Findings, Remedy, Severity, Subject, Target,
};

check! {
    /// A published port hides a program that listens on the same port of the node.
    ///
    /// ## Why it matters
    /// The routing mesh takes every connection that arrives at a published port of any node, before the node's own
    /// programs. A program of the node that listens on the port is no longer reachable from outside. If that program is the SSH
    /// server, you can no longer log in to the nodes.
    ///
    /// ## How to fix it
    /// Publish another port, or move the program to another port.
    ///
    /// ## When it is wrong
    /// The program only serves the node itself. One that listens on loopback only is not reported. Engines after 29.7 leave a port to
    /// the program that had it first; host/ingress-rules-missing reports that.
    ///
    /// Source: libnetwork `service_linux.go`: DNAT of packets to local addresses.
    "service/port-shadows-program": Warning, "a published port hides a program of the node";
    healthy "no published port hides a program of the node";
    needs Networks, Sockets, EngineLog;
    explains Access;
    it infers;
    for each Host: run
}

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let networks = host.networks.get()?;
    // Without the ingress network, the node has no routing mesh that could take a port.
    if !networks.iter().any(|network| network.ingress) {
        return Ok(());
    }

    let ports = mesh_ports(host, ctx.known_services())?;
    let listeners = match host.listeners.get() {
        Ok(listeners) => listeners,
        Err(gap) => return report_from_log(host, &ports, gap, out),
    };

    // A port that the engine has failed to publish on this node hides nothing.
    for port in ports.iter().filter(|port| !port.is_unpublished(host)) {
        let Some(listener) = listeners
            .iter()
            .find(|listener| is_hidden_by(port, listener))
        else {
            continue;
        };
        // The finding has to name the program.
        let Owner::Process { pid, name } = &listener.owner else {
            continue;
        };
        // The protocol of the published port may be a guess, while that of the socket is known.
        let port = &PortInMesh {
            protocol: listener.protocol,
            ..*port
        };

        let service = port.service;
        let summary = format!(
            "{name} (pid {pid}) on {} listens on {}/{}, but connections from outside go to {service}, which publishes it",
            host.name, port.published, port.protocol
        );
        let shown = format!(
            "{name} (pid {pid}) listens on {}:{}",
            listener.addr, listener.port
        );
        let finding = out.report(
            Subject::Service(service.to_owned()),
            summary,
            Evidence::value(listeners, shown),
        );
        finding
            .with(Evidence::value(
                networks,
                format!("ingress: {} -> {service}:{}", port.published, port.target),
            ))
            .also_affects(Subject::Node(host.name.clone()));

        // Port 22 counts as SSH whatever the process is called, because with ssh.socket it is systemd that listens.
        if name.starts_with("sshd") || (port.published, port.protocol) == (22, Protocol::Tcp) {
            finding.severity(Severity::Error);
        }
        finding.remedy(publish_another_port(port, &ports));
    }
    Ok(())
}

fn is_hidden_by(port: &PortInMesh<'_>, listener: &Listener) -> bool {
    // The protocol of a published port is read from the engine's own socket, and is only assumed if there is no such socket.
    // In that case the engine has lost the port to this program, so their protocols are the same.
    let has_same_protocol =
        listener.protocol == port.protocol || port.certainty == ProtocolCertainty::Assumed;
    listener.port == port.published && has_same_protocol && is_public_program(listener)
}

fn publish_another_port(port: &PortInMesh<'_>, ports: &[PortInMesh<'_>]) -> Remedy {
    let free = free_port(port.published, ports.iter().map(|port| port.published));
    let service_ports: Vec<_> = ports
        .iter()
        .filter(|other| other.service == port.service)
        .map(PortInMesh::specified)
        .collect();
    let old = port.specified();
    let commands = replace_port_commands(
        port.service,
        &old,
        Some(publish_add_value_at(&old, free)),
        &service_ports,
    );
    remedy!(
        "service/publish-another-port",
        Target::AnyManager,
        service = port.service
    )
    .with_commands(commands)
}

/// The sockets cannot be read without root, but the engine logs the ports on which it failed to listen.
fn report_from_log(
    host: &Host,
    ports: &[PortInMesh<'_>],
    sockets_gap: Gap,
    out: &mut Findings<'_>,
) -> CheckResult {
    let log = host.log.get()?;
    let mut line_by_taken_port = BTreeMap::new();
    for line in since_start(log) {
        if let Some(port) = parse_port_in_use(&line.message) {
            line_by_taken_port.insert(port, line);
        }
    }
    // A silent log does not prove that the ports are free, so the result stays unknown.
    if !ports
        .iter()
        .any(|port| line_by_taken_port.contains_key(&port.published))
    {
        return Err(sockets_gap);
    }

    for port in ports {
        let Some(line) = line_by_taken_port.get(&port.published) else {
            continue;
        };

        let service = port.service;
        let summary = format!(
            "another program on {} listens on {}/{}, but connections from outside go to {service}, which publishes it",
            host.name, port.published, port.protocol
        );
        let mut remedy = publish_another_port(port, ports);
        remedy.steps.insert(
            0,
            step!("service/find-listener", host, port = port.published),
        );
        out.report(
            Subject::Service(service.to_owned()),
            summary,
            Evidence::log(log, line),
        )
        .also_affects(Subject::Node(host.name.clone()))
        .remedy(remedy);
    }
    Ok(())
}

/// Parses `failed to create proxy for port 8080: listen tcp :8080: bind: address already in use`.
fn parse_port_in_use(message: &str) -> Option<u16> {
    let rest = message.strip_prefix("failed to create proxy for port ")?;
    if !rest.ends_with("address already in use") {
        return None;
    }
    let (port, _) = rest.split_once(':')?;
    port.parse().ok()
}

/// Whether a program of the node, and not the engine, listens for connections from outside.
fn is_public_program(listener: &Listener) -> bool {
    PortHolder::of(listener) == PortHolder::Other && !listener.addr.is_loopback()
}
