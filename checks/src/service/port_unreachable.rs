use super::lost_packet::diverted;
use super::serving::name_port_setting;
use std::collections::{BTreeMap, BTreeSet};
use swarm_facts::connection::PortProbe;
use swarm_facts::host::Protocol;
use swarm_facts::link::Outcome;
use swarm_facts::service::{PublishedPort, Service};
use swarm_facts::{Host, NodeName, SignedDuration, Sourced};
use swarm_model::paths::listening::{ListenerMismatch, deaf, listen_everywhere};
use swarm_model::paths::{ClientService, Instance, Server, unseen_reason};
use swarm_model::phrase::join_names;
use swarm_model::{
    CheckContext, CheckResult, Condition, Confidence, Evidence, Finding, Findings, Flow, Role, ServiceChange,
    Severity, Step, Subject, Target,
};

check! {
    /// A published port does not accept a connection from this manager.
    ///
    /// ## Why it matters
    /// The task runs, and its clients are turned away. A manager connects to each published TCP port on each node that should serve it,
    /// without ssh, and without a line in the log of the program. For a refusal, it names what the output or the settings of the
    /// service say about where it listens. A port without any answer may be closed only between the nodes. That is a warning for
    /// ports 80 and 443, which leaves the check incomplete if no node answers, and an info for other ports.
    /// Where that would take more than 192 connections, each port is tried on only some of its nodes.
    ///
    /// ## How to fix it
    /// Let the program listen on 0.0.0.0 and on the target port. Otherwise run the doctor on that node, which reads its firewall.
    ///
    /// ## When it is wrong
    /// A firewall admits only a load balancer or a CDN, or the program takes more than a minute to start.
    ///
    /// Source: Docker docs, "Use Swarm mode routing mesh".
    "service/port-unreachable": Error, "a published port does not accept connections";
    healthy "the published ports accept connections on the nodes that were tried";
    needs Connections, Services, Tasks, Nodes, Containers, TaskNetns, Firewall, Interfaces;
    shows Entrance, Mesh;
    for each Cluster: run
}

/// How long a program may take to open its port.
const START_GRACE: SignedDuration = SignedDuration::from_mins(1);
/// How long the nodes may take to set a port up.
const PUBLISH_GRACE: SignedDuration = SignedDuration::from_secs(8);

type Probes = Sourced<Vec<PortProbe>>;

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let services = ctx.snapshot.services.get()?;
    let Some(manager) = ctx.snapshot.hosts.first() else { return Ok(()) };
    report_plain_proxy(manager, ctx, out);
    if services.iter().all(|service| service.ports.is_empty()) {
        return Ok(());
    }
    let all = manager.port_probes.get()?;
    ctx.snapshot.tasks.get()?;
    ctx.snapshot.nodes.get()?;
    let mut by_service: BTreeMap<&str, Vec<&PortProbe>> = BTreeMap::new();
    for probe in all.iter().filter(|probe| !probe.outcome.is_untested()) {
        by_service.entry(&probe.service).or_default().push(probe);
    }
    for service in services.iter() {
        let Some(probes) = by_service.get(service.name.as_str()) else { continue };
        // Its ports usually fail for one reason.
        let before = out.found.len();
        for port in service.ports.iter().filter(|port| port.protocol == Some(Protocol::Tcp)) {
            if out.found.len() == before {
                judge(service, port, probes, all, ctx, out);
            }
        }
    }
    Ok(())
}

/// Reports a proxy in a plain container that listens, and that its own node does not reach at the published port.
fn report_plain_proxy(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> Option<()> {
    let all = host.port_probes.get().ok()?;
    let should_accept = |probe: &PortProbe| {
        let (client, _) =
            ClientService::called(&probe.service, ctx).filter(ClientService::is_plain)?.container?;
        let inside = *client.published.get(&probe.addr.port())?;
        Some(
            ctx.age_of(client.started) >= PUBLISH_GRACE
                && deaf(&client.listeners, &[probe.addr.ip()], inside).is_none(),
        )
    };
    let mut failed =
        all.iter().filter(|probe| probe.outcome != Outcome::Open && !probe.outcome.is_untested());
    let PortProbe { service: name, addr, outcome, .. } =
        failed.find(|probe| should_accept(probe) == Some(true))?;
    let (port, subject) = (addr.port(), Subject::workload(name));
    let summary = format!("port {port} of the container {name} accepts no connection on {}", host.name);
    // Without a rule that explains it, the port may be closed only to this node.
    let Some(rule) = diverted(host, *addr) else {
        out.inconclusive(
            subject,
            all.undecidable(format!("{summary}, so it is unknown whether clients reach it")),
        );
        return None;
    };
    let finding = out.report(subject, summary, Evidence::value(all, format!("{addr}: {outcome}")));
    finding.role = Role::showing(&[Condition::Entrance]);
    rule.complete(finding.on_nodes([host.name.clone()]).about(Flow::tcp(port)));
    Some(())
}

fn judge<'a>(
    service: &'a Service,
    port: &PublishedPort,
    probes: &[&PortProbe],
    all: &Probes,
    ctx: &CheckContext<'a>,
    out: &mut Findings<'_>,
) {
    let own = probes.iter().filter(|probe| probe.addr.port() == port.published);
    let (open, failed): (Vec<&PortProbe>, Vec<&PortProbe>) =
        own.partition(|probe| probe.outcome == Outcome::Open);
    let Some(first) = failed.first() else { return };
    let server = Server::of(service, &[], ctx);
    let behind =
        server.instances.iter().filter(|task| port.ingress || task.node.as_ref() == Some(&first.node));
    let Some(task) = behind.min_by_key(|task| task.age) else { return };
    let (name, number) = (&service.name, port.published);
    let is_refused = matches!(first.outcome, Outcome::Refused { .. });
    // Any address stands for the one at which the connection arrives.
    let task = Instance { addrs: vec![first.addr.ip()], ..task.clone() };
    let sockets = server
        .instances
        .iter()
        .find_map(|task| task.netns)
        .map(|netns| deaf(&netns.listeners, &task.addrs, port.target));
    let reason = match sockets.clone() {
        _ if !is_refused => None,
        // `service/target-port-closed` has seen more.
        Some(Some(ListenerMismatch::Elsewhere(_) | ListenerMismatch::OtherPorts(_))) => return,
        Some(seen) => seen,
        None => unseen_reason(&server, &task, port.target),
    };
    // A proxy may publish a port that it does not use yet, such as 443 before it has a certificate.
    let serves_another =
        probes.iter().any(|other| other.node == first.node && other.outcome == Outcome::Open);
    if is_refused
        && serves_another
        && sockets.is_none()
        && !matches!(reason, Some(ListenerMismatch::Elsewhere(_)))
    {
        return;
    }
    let may_be_starting =
        is_refused && sockets != Some(None) && matches!(reason, None | Some(ListenerMismatch::Silent));
    let grace = if may_be_starting { START_GRACE } else { PUBLISH_GRACE };
    if task.age < Some(grace.as_secs())
        || service.update.as_ref().is_some_and(|update| update.state == "updating") && reason.is_none()
    {
        if open.is_empty() {
            out.inconclusive(
                service,
                all.starting(format!(
                    "{name} has just started, and its port {number} accepts no connection yet"
                )),
            );
        }
        return;
    }

    let nodes: BTreeSet<&NodeName> = failed.iter().map(|probe| &probe.node).collect();
    let verb = if is_refused { "refuses connections" } else { "does not answer" };
    let summary = format!("port {number} of {name} {verb} on {}", join_names(&Vec::from_iter(&nodes)));
    let is_web = [80, 443].contains(&number);
    if !is_refused && is_web && open.is_empty() {
        out.inconclusive(
            service,
            all.undecidable(format!("{summary}, so it is unknown whether clients reach it")),
        );
    }
    let shown =
        failed.iter().take(3).map(|probe| Evidence::value(all, format!("{}: {}", probe.addr, probe.outcome)));
    let Some(finding) = out.report_all(service, summary, shown) else { return };
    finding.severity(match (is_refused, port.ingress && !open.is_empty()) {
        (true, false) => Severity::Error,
        _ if is_web || is_refused => Severity::Warning,
        _ => Severity::Info,
    });
    if !port.ingress {
        finding.role = Role::showing(&[Condition::Entrance]);
    }
    finding
        .on_nodes(nodes.into_iter().cloned())
        .about(Flow::tcp(number))
        .needs_service(name)
        .confidence(Confidence::Medium);
    finding.remedy(remedy!("paths/examine-published-port", &first.node, port = number, service = name));
    if let Some(reason) = reason {
        add_reason(finding, &reason, service, port, ctx);
    }
}

fn add_reason(
    finding: &mut Finding,
    reason: &ListenerMismatch,
    service: &Service,
    port: &PublishedPort,
    ctx: &CheckContext<'_>,
) {
    let name = &service.name;
    finding.summary +=
        &format!(" because it leads to port {}, and the program listens {reason}", port.target);
    let remedy = match reason {
        ListenerMismatch::Elsewhere(_) => listen_everywhere(name, Some(service), "", port.target, ctx),
        ListenerMismatch::Silent => remedy!("paths/read-server-output", Target::AnyManager, server = name),
        ListenerMismatch::OtherPorts(ports) => {
            name_port_setting(finding, service, ports);
            let change = ports.first().map(|to| ServiceChange::retarget(port, *to, &service.ports));
            let step =
                Step::update(name, "publish the port on which the program listens", Vec::from_iter(change));
            // Only the output of the program names that port.
            remedy!("service/align-published-port", Target::AnyManager, service = name)
                .then([step])
                .on_claim()
        }
    };
    finding.remedy(remedy);
}
