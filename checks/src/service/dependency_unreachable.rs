mod routes;

use super::cause::lost_packet::{Reason, find_reason};
use super::cause::port_setting;
use std::collections::BTreeMap;
use swarm_facts::Host;
use swarm_facts::service::Service;
use swarm_model::paths::listening::ListenerMismatch;
use swarm_model::paths::{PathFailure, Trace, report_path_failure, running_workloads};
use swarm_model::vitals::Component;
use swarm_model::{CheckContext, CheckResult, Finding, Findings, Subject};

check! {
    /// A service or container cannot reach what it connects to.
    ///
    /// ## Why it matters
    /// Swarm counts a task as running while each of its requests fails: a proxy answers 502, an application waits for its database.
    /// The check takes the hosts from the environment, the command, the configuration of nginx, Caddy and HAProxy, Traefik's labels and
    /// files, mounted files, the last lines of output, and sockets that wait for an answer. It resolves and probes each from inside the
    /// container, and names the first hop that fails. For tasks on other nodes a manager reads their output and their configs.
    /// If the target is an address of the container's own node, the check also looks at that node's sockets and firewall.
    ///
    /// The finding is an error if the program is seen to fail on that connection, if a proxy's route needs it, or if you
    /// ask about it. It is also an error if a running application cannot reach its only database. The same applies if a
    /// variable fails to point to a database, and either it did before the last update or nothing else in the stack refers
    /// to that database. The finding is a warning if the only evidence is some other setting, or one or two log lines about
    /// a host that no setting mentions. It is also a warning for a host outside the swarm.
    ///
    /// ## How to fix it
    /// Use the name of the service and the port inside its container, not `localhost` or the published port. Put both on one
    /// network, and let the server listen on 0.0.0.0. `swarm-doctor why CLIENT NAME:PORT` shows each hop.
    ///
    /// ## When it is wrong
    /// The setting may be unused, the port may be a UDP port, or the server may take minutes to open it. A program that has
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

/// Traces each failing connection to its first broken hop. Connections that fail for one reason share a finding.
fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let workloads = running_workloads(ctx, |subject, gap| out.inconclusive(subject, gap));
    super::gaps::ensure_manager_lists_were_read(ctx)?;
    for host in &ctx.snapshot.hosts {
        report_unread_facts(host, out);
    }

    // Maps each `grouping_key` to the position of its finding in `out.found`.
    let mut finding_indexes: BTreeMap<_, usize> = BTreeMap::new();
    for connection in ctx.connection_vitals() {
        // A connection that could not be judged leaves the state of its server unknown.
        if let (Some(gap), Component::Route(to) | Component::Dependency(to)) =
            (connection.vital.gap(), &connection.vital.component)
        {
            out.inconclusive(Subject::workload(&to.server), gap);
        }

        // Only a connection with a severity and a broken hop is a problem.
        let Some(severity) = connection.severity else {
            continue;
        };
        let Some(trace) = &connection.trace(&workloads, ctx) else {
            continue;
        };
        let Some(fault) = &trace.fault else { continue };

        let key = grouping_key(trace, fault);
        if let Some(&index) = finding_indexes.get(&key) {
            let (client_group, _) = key;
            let is_shared_by_clients = client_group != trace.workload.name;
            if is_shared_by_clients {
                out.found[index].also_affects(Subject::Service(trace.workload.name.to_owned()));
            }
        } else {
            finding_indexes.insert(key, out.found.len());
            let finding = report_path_failure(trace, fault, ctx, out).severity(severity);
            add_details(finding, trace, ctx);
        }

        let finding = &mut out.found[finding_indexes[&key]];
        finding.severity = finding.severity.max(severity);
        finding.connections.push(trace.ends());
        // A finding about a proxy concerns only its routes to these targets.
        if trace.is_forwarding() {
            finding.leads_to.push(Subject::workload(trace.target()));
        }
    }
    Ok(())
}

/// Records the facts of a host that could not be read. Facts that were not asked for, or that do not apply, are no gap.
fn report_unread_facts(host: &Host, out: &mut Findings<'_>) {
    let container_gap = match host.containers.get() {
        Ok(containers) => containers
            .iter()
            .find_map(|container| container.netns.get().err()),
        Err(gap) => Some(gap),
    };

    let gaps = [
        container_gap,
        host.networks.get().err(),
        host.apps.get().err(),
    ];
    for gap in gaps.into_iter().flatten() {
        if gap.why.is_inconclusive() {
            out.inconclusive(Subject::Node(host.name.clone()), gap);
        }
    }
}

/// Returns a group of clients (one client, a stack, or all clients) and a target. Connections with the same pair share one finding.
fn grouping_key<'a: 'c, 'c>(trace: &Trace<'a, 'c>, fault: &PathFailure<'a>) -> (&'c str, &'c str) {
    const ANY_CLIENT: &str = "";

    let client = trace.workload;
    match (fault, &trace.server) {
        // A server that is stopped, or listens on the wrong address, fails for all of its clients.
        (
            PathFailure::Refused(_, Some(ListenerMismatch::Elsewhere(_))) | PathFailure::NoTask,
            Some(server),
        ) => (ANY_CLIENT, server.name),
        (_, Some(server)) => (client.name, server.name),
        // The log has the old address, and a setting has the name.
        (PathFailure::Gone(service, _), None) => (client.name, &service.name),
        // A name that does not exist is reported once for each stack.
        (PathFailure::NoSuchName(None), None) => {
            let stack = client.service.and_then(Service::stack);
            (stack.unwrap_or(ANY_CLIENT), &trace.dependency.host)
        }
        (_, None) => (client.name, &trace.dependency.host),
    }
}

/// Adds what is known beyond the broken hop: where packets end, the setting with the port, and the route.
fn add_details(finding: &mut Finding, trace: &Trace<'_, '_>, ctx: &CheckContext<'_>) {
    match find_reason(trace, ctx) {
        Some(Reason::AtServer { symptom, cause }) => cause.complete(finding.restate(symptom)),
        Some(Reason::OnTheWay { cause, path }) => {
            finding.add_clauses(cause.clauses).with_all(path);
            if cause.is_reason {
                finding.remedy(cause.remedy);
            }
        }
        None => {}
    }
    if let Some(PathFailure::Refused(_, Some(ListenerMismatch::OtherPorts(ports)))) = &trace.fault
        && let Some(server) = trace.server.as_ref().and_then(|server| server.service)
    {
        finding.add_clauses(port_setting(server, ports));
    }
    routes::name_route(finding, trace);
}
