use super::cause::port_setting;
use super::lost_packet::find_diverting_rule;
use std::collections::BTreeSet;
use swarm_facts::connection::PortProbe;
use swarm_facts::link::Outcome;
use swarm_facts::service::{PublishedPort, Service};
use swarm_facts::{Host, Sourced};
use swarm_model::paths::RunningWorkload;
use swarm_model::paths::listening::{ListenerMismatch, find_listener_mismatch, listen_everywhere};
use swarm_model::paths::startup::SET_UP_TIME;
use swarm_model::phrase::join_names;
use swarm_model::vitals::{Component, Health, PortFailure, TriedPort};
use swarm_model::{
    CausalLinks, CheckContext, CheckResult, Condition, Confidence, Evidence, Finding, Findings,
    Flow, ServiceChange, Severity, Step, Subject, Target,
};

check! {
    /// A published port does not accept a connection from this manager.
    ///
    /// ## Why it matters
    /// The task is running, but clients cannot connect. From a manager, the check connects to each published TCP port on
    /// each node that should serve it. This needs no ssh and leaves no line in the program's log. If a connection is
    /// refused, the finding shows where the service listens according to its output or settings. If testing all ports would
    /// take more than 192 connections, each port is tested on only some nodes.
    ///
    /// A firewall between the nodes may block the manager and still let clients in. So if only other nodes fail, the finding is an
    /// error only if they refuse port 80 or 443. If they refuse another port, or do not answer at 80 or 443, it is a warning that
    /// leaves the check incomplete until you ignore it. No answer at another port is an info.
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
    may rest on Peer;
    it measures;
    for each Cluster: run
}

/// How many failed probes a finding shows as evidence.
const MAX_PROBES_SHOWN: usize = 3;

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let services = ctx.snapshot.services.get()?;
    // The first host is the one that has probed the ports.
    let Some(manager) = ctx.snapshot.hosts.first() else {
        return Ok(());
    };
    report_plain_proxy(manager, ctx, out);

    if services.iter().all(|service| service.ports.is_empty()) {
        return Ok(());
    }
    let probes = manager.port_probes.get()?;
    // Without the tasks and the nodes, the result is unknown rather than healthy.
    ctx.snapshot.tasks.get()?;
    ctx.snapshot.nodes.get()?;

    let mut reported_services = BTreeSet::new();
    // `vital` is the verdict on one port: working, broken, or unknown for the reason that `gap()` gives.
    for TriedPort { vital, failure } in ctx.port_vitals() {
        if let Some(failure) = failure {
            if is_closed_target_port(failure) {
                continue;
            }
            // The ports of a service usually fail for the same reason, so report each service once.
            if !reported_services.insert(&failure.service) {
                continue;
            }
        }
        if let Some(gap) = vital.gap() {
            out.inconclusive(vital.component.subject(), gap);
        }
        if let Some(failure) = failure {
            report(failure, vital.health, probes, ctx, out);
        }
    }
    Ok(())
}

/// Whether `service/target-port-closed` reports this failure, with the sockets of the container.
fn is_closed_target_port(failure: &PortFailure) -> bool {
    let sockets_were_read = failure.is_seen_inside;
    let listens_elsewhere = !matches!(failure.mismatch, None | Some(ListenerMismatch::Silent));
    sockets_were_read && listens_elsewhere
}

/// Whether a plain container has had time to start, and listens behind the probed port.
fn is_plain_container_listening(probe: &PortProbe, ctx: &CheckContext<'_>) -> bool {
    let workload = RunningWorkload::called(&probe.service, ctx).filter(RunningWorkload::is_plain);
    let Some((client, _)) = workload.and_then(|workload| workload.container) else {
        return false;
    };
    let Some(&target_port) = client.published.get(&probe.addr.port()) else {
        return false;
    };

    ctx.age_of(client.started) >= SET_UP_TIME
        && find_listener_mismatch(&client.listeners, &[probe.addr.ip()], target_port).is_none()
}

/// Reports a proxy in a plain container if it listens, but its own node cannot reach its published port.
fn report_plain_proxy(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) {
    let Ok(probes) = host.port_probes.get() else {
        return;
    };
    let failed = probes
        .iter()
        .filter(|probe| probe.outcome != Outcome::Open && !probe.outcome.is_untested())
        .find(|probe| is_plain_container_listening(probe, ctx));
    let Some(PortProbe {
        service: name,
        addr,
        outcome,
        ..
    }) = failed
    else {
        return;
    };

    let port = addr.port();
    let subject = Subject::workload(name);
    let summary = format!(
        "port {port} of the container {name} accepts no connection on {}",
        host.name
    );
    // Without a rule that explains it, the port may be closed only to this node.
    let Some(rule) = find_diverting_rule(host, *addr) else {
        out.inconclusive(
            subject,
            probes.undecidable(format!(
                "{summary}, so it is unknown whether clients reach it"
            )),
        );
        return;
    };

    let finding = out.report(
        subject,
        summary,
        Evidence::value(probes, format!("{addr}: {outcome}")),
    );
    finding.links = CausalLinks::showing(&[Condition::Entrance]);
    rule.complete(finding.on_nodes([host.name.clone()]).about(Flow::tcp(port)));
}

fn report(
    failure: &PortFailure,
    health: Health,
    probes: &Sourced<Vec<PortProbe>>,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) {
    let (Some(service), Some(first)) = (ctx.service(&failure.service), failure.probes.first())
    else {
        return;
    };

    let name = &service.name;
    let port = &failure.port;
    let nodes = failure.nodes();
    let summary = summarize(failure, name);
    let evidence = failure
        .probes
        .iter()
        .take(MAX_PROBES_SHOWN)
        .map(|probe| Evidence::value(probes, format!("{}: {}", probe.addr, probe.outcome)));
    let Some(finding) = out.report_all(service, summary, evidence) else {
        return;
    };

    finding.severity(severity_of(failure, health));

    // This finding stands for all ports of the service, so it casts doubt on each of them.
    finding.doubts.extend(
        service
            .ports
            .iter()
            .map(|port| Component::tcp_port(name, port.published)),
    );

    // The managers list a node as Ready for some seconds after its engine has stopped, so another node may simply be down.
    let prober = ctx.snapshot.hosts.first();
    let fails_only_on_other_nodes = prober.is_some_and(|prober| !nodes.contains(&&prober.name));
    if fails_only_on_other_nodes {
        finding.may_be_caused_by(Condition::Peer);
    }
    if !port.ingress {
        // A port in host mode does not use the routing mesh, so a fault of the mesh cannot be the cause.
        finding.links = CausalLinks::showing(&[Condition::Entrance]);
    }
    finding
        .on_nodes(nodes.into_iter().cloned())
        .about(Flow::tcp(port.published))
        .needs_service(name)
        .confidence(Confidence::Medium);

    finding.remedy(if ctx.is_examined(&first.node) {
        remedy!("paths/examine-port", &first.node, port = port.published)
    } else {
        remedy!(
            "paths/examine-published-port",
            &first.node,
            port = port.published,
            service = name
        )
    });
    if let Some(mismatch) = &failure.mismatch {
        add_reason(finding, mismatch, service, port, ctx);
    }
}

fn summarize(failure: &PortFailure, name: &str) -> String {
    let verb = if failure.is_refused {
        "refuses connections"
    } else {
        "does not answer"
    };
    format!(
        "port {} of {name} {verb} on {}",
        failure.port.published,
        join_names(&failure.nodes())
    )
}

/// A port that is not known to be broken fails only on other nodes, where a firewall may block just this manager.
fn severity_of(failure: &PortFailure, health: Health) -> Severity {
    let is_http_or_https_port = failure.is_of_web();
    if health == Health::Broken {
        Severity::Error
    } else if is_http_or_https_port || failure.is_refused {
        Severity::Warning
    } else {
        Severity::Info
    }
}

fn add_reason(
    finding: &mut Finding,
    mismatch: &ListenerMismatch,
    service: &Service,
    port: &PublishedPort,
    ctx: &CheckContext<'_>,
) {
    let name = &service.name;
    let reason = format!(
        "it leads to port {}, and the program listens {mismatch}",
        port.target
    );
    finding.add_clauses([swarm_model::Clause::Because(reason)]);

    let remedy = match mismatch {
        ListenerMismatch::Elsewhere(_) => {
            let unknown_program = "";
            listen_everywhere(name, Some(service), unknown_program, port.target, ctx)
        }
        ListenerMismatch::Silent => remedy!(
            "paths/read-server-output",
            Target::AnyManager,
            server = name
        ),
        ListenerMismatch::OtherPorts(ports) => {
            finding.add_clauses(port_setting(service, ports));
            let change = ports
                .first()
                .map(|to| ServiceChange::retarget(port, *to, &service.ports));
            let step = Step::update(
                name,
                "publish the port on which the program listens",
                Vec::from_iter(change),
            );
            // Only the program's own output names that port, so the remedy rests on a claim.
            remedy!(
                "service/align-published-port",
                Target::AnyManager,
                service = name
            )
            .then([step])
            .on_claim()
        }
    };
    finding.remedy(remedy);
}
