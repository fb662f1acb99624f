mod routes;

use super::serving::name_port_setting;
use std::collections::BTreeMap;
use swarm_facts::service::Service;
use swarm_model::paths::listening::ListenerMismatch;
use swarm_model::paths::{PathFailure, Trace, client_services, report};
use swarm_model::vitals::Part;
use swarm_model::{CheckContext, CheckResult, Finding, Findings, Subject};

check! {
    /// A service or container cannot reach what it connects to.
    ///
    /// ## Why it matters
    /// Swarm counts a task as running while each of its requests fails: a proxy answers 502, an application waits for its database.
    /// The check takes the hosts from the environment, the command, the configuration of nginx, Caddy and HAProxy, Traefik's labels and
    /// files, mounted files, the last lines of output, and sockets that wait for an answer. It resolves and probes each from inside the
    /// container, and names the first hop that fails. For tasks on other nodes a manager reads their output and their configs.
    /// It is an error where the program is seen to fail there, where a route of a proxy leads there, or where you ask about it.
    /// It is also one where a running application cannot reach its only database, and where a variable misses a database that it named
    /// before the last update, or that nothing else in its stack names.
    /// It is a warning for any other setting alone, for one or two lines about a host that
    /// no setting names, or for a host outside the swarm.
    /// At an address of the container's own node it looks at the sockets and the firewall of that node.
    ///
    /// ## How to fix it
    /// Use the name of the service and the port inside its container, not `localhost` or the published port. Put both on one
    /// network, and let the server listen on 0.0.0.0. `swarm-doctor why CLIENT NAME:PORT` shows each hop.
    ///
    /// ## When it is wrong
    /// The setting is not used, the port is one of UDP, or the server takes minutes to open its port. A program that has
    /// opened no port since a failed connection may still be starting.
    ///
    /// Source: Docker docs, "Networking overview" (DNS services) and "Overlay network driver".
    "service/dependency-unreachable": Error, "a service or container cannot reach what it connects to";
    healthy "the examined containers reach what they connect to";
    needs Connections, Services, Tasks, Nodes, Networks, Containers, TaskNetns, Apps, Info, Interfaces, Sockets, Firewall;
    shows Reach;
    may rest on Name, Records, Overlay, Payload, Backends, Vip, Published, Upstream, Egress;
    it measures;
    for each Cluster: run
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let client_services = client_services(ctx, |subject, gap| out.inconclusive(subject, gap));
    // A worker has neither list, and judges by service discovery.
    let lists = [
        ctx.snapshot.services.get().map(drop),
        ctx.snapshot.tasks.get().map(drop),
    ];
    if let Some(gap) = lists
        .into_iter()
        .filter_map(Result::err)
        .find(|gap| gap.why.is_inconclusive())
    {
        return Err(gap);
    }
    for host in &ctx.snapshot.hosts {
        let seen = host
            .containers
            .get()
            .and_then(|all| all.iter().try_for_each(|it| it.netns.get().map(drop)));
        let gaps = [
            seen,
            host.networks.get().map(drop),
            host.apps.get().map(drop),
        ]
        .into_iter()
        .filter_map(Result::err);
        gaps.filter(|gap| gap.why.is_inconclusive())
            .for_each(|gap| out.inconclusive(Subject::Node(host.name.clone()), gap));
    }
    let mut reported = BTreeMap::new();
    for connection in ctx.connection_vitals() {
        if let (Some(gap), Part::Route(to) | Part::Dependency(to)) =
            (connection.vital.gap(), &connection.vital.part)
        {
            out.inconclusive(Subject::workload(&to.server), gap);
        }
        let Some(severity) = connection.severity else {
            continue;
        };
        let Some(trace) = &connection.trace(&client_services, ctx) else {
            continue;
        };
        let Some(fault) = &trace.fault else { continue };
        // One finding says that a server is deaf or stopped, however many clients it has.
        let (client, to) = match (fault, &trace.server) {
            (
                PathFailure::Refused(_, Some(ListenerMismatch::Elsewhere(_))) | PathFailure::NoTask,
                Some(server),
            ) => ("", server.name),
            (_, Some(server)) => (trace.client_service.name, server.name),
            (PathFailure::NoSuchName(None), None) => (
                trace
                    .client_service
                    .service
                    .and_then(Service::stack)
                    .unwrap_or(""),
                trace.dependency.host.as_str(),
            ),
            (_, None) => (trace.client_service.name, trace.dependency.host.as_str()),
        };
        let at = *reported.entry((client, to)).or_insert(out.found.len());
        if at == out.found.len() {
            complete(
                report(trace, fault, ctx, out).severity(severity),
                trace,
                ctx,
            );
        } else if let Some(first) = out.found.get_mut(at)
            && client != trace.client_service.name
        {
            first.also_affects(Subject::Service(trace.client_service.name.to_owned()));
        }
        let finding = &mut out.found[at];
        finding.severity = finding.severity.max(severity);
        finding.connections.push(trace.ends());
        if trace.is_forwarding() {
            finding.leads_to.push(Subject::workload(trace.target()));
        }
    }
    Ok(())
}

/// Adds what is known beyond the broken hop: where packets end, the setting with the port, and the route.
fn complete(finding: &mut Finding, trace: &Trace<'_, '_>, ctx: &CheckContext<'_>) {
    super::lost_packet::add_reason(finding, trace, ctx);
    if let Some(PathFailure::Refused(_, Some(ListenerMismatch::OtherPorts(ports)))) = &trace.fault
        && let Some(server) = trace.server.as_ref().and_then(|server| server.service)
    {
        name_port_setting(finding, server, ports);
    }
    routes::name_route(finding, trace);
}
