//! Turns a broken path into a finding, with its summary, evidence and possible causes.
//!
//! A [`Trace`] has followed one connection from a client to a server, and a [`PathFailure`] says where it breaks. A *plain* client is
//! a container that belongs to no service.

use super::listening::{self, ListenerMismatch};
use super::remedy::{
    copied_network, is_internal, is_scaled_down, network_to_join, remedy_for, rests_on_log_alone,
};
use super::{Instance, PathFailure, Trace};
use crate::remedies::app_naming::name_like_sibling;
use crate::{CheckContext, Clause, Condition, Confidence, Evidence, Finding, Findings, Subject};
use swarm_facts::TaskState;
use swarm_facts::connection::Origin;
use swarm_facts::link::Outcome;

const MAX_QUOTED_PROBES: usize = 3;

/// Reports the fault of a trace.
pub fn report_path_failure<'f>(
    trace: &Trace<'_, '_>,
    fault: &PathFailure<'_>,
    ctx: &CheckContext<'_>,
    out: &'f mut Findings<'_>,
) -> &'f mut Finding {
    let client = trace.workload;
    let finding = out.report(
        choose_subject(trace, fault),
        summarize_path_failure(trace, fault, ctx),
        client.evidence(describe_origin(trace)),
    );
    finding.hops = hops_until_failure(trace, fault);
    finding
        .add_clauses(hints_at_settings(trace, fault))
        .also_affects(Subject::workload(client.name))
        .on_nodes(client.log_source.map(|(_, node)| node.clone()))
        .with_all(client_evidence(trace));
    if let PathFailure::Refused(task, _) = fault {
        finding.with_all(listener_evidence(trace, task));
    }

    link_to_causes(finding, trace, fault, ctx);
    if is_uncertain(trace, fault, ctx) || rests_on_log_alone(trace, fault) {
        finding.confidence(Confidence::Medium);
    }
    finding.remedy(remedy_for(trace, fault, ctx))
}

/// The finding is usually about the client. It is about the server if the server binds the wrong address, or if the client is a plain
/// container. A plain container without a known server is reported under its node, unless it is a proxy.
fn choose_subject(trace: &Trace<'_, '_>, fault: &PathFailure<'_>) -> Subject {
    let client = trace.workload;
    let server_binds_wrong_address = matches!(
        fault,
        PathFailure::Refused(_, Some(ListenerMismatch::Elsewhere(_)))
    );
    let has_routes = client.routing().is_some();

    match (&trace.server, client.log_source) {
        (Some(server), _) if server_binds_wrong_address || client.is_plain() => {
            Subject::workload(server.name)
        }
        (None, Some((_, node))) if client.is_plain() && !has_routes => Subject::Node(node.clone()),
        _ => Subject::workload(client.name),
    }
}

fn hints_at_settings(trace: &Trace<'_, '_>, fault: &PathFailure<'_>) -> Vec<Clause> {
    let mut hints = Vec::new();
    if let Some(setting) = doubted_setting(trace, fault) {
        hints.push(Clause::Aside(format!("see {setting}")));
    }
    if let Origin::Variable { variable, .. } = &trace.dependency.origin
        && let Some(service) = trace.workload.service
        && service.duplicate_variables.contains(variable)
    {
        hints.push(Clause::Also(format!(
            "{variable} is set more than once, and the last value wins"
        )));
    }
    hints
}

/// Quotes the client's own error, and the results of the lookup and the probes from inside it.
fn client_evidence(trace: &Trace<'_, '_>) -> Vec<Evidence> {
    let client = trace.workload;
    let dependency = trace.dependency;

    let mut lines = Vec::new();
    // The logged error is left out if this fault would have caused a different one.
    if let Some(failure) = &dependency.failure
        && trace.is_tried()
    {
        lines.push(format!("{}: {}", client.name, failure.line));
    }
    if let Some(probe) = &dependency.probe
        && let Err(error) = &probe.resolved
    {
        lines.push(format!(
            "lookup of {} in {}: {error}",
            dependency.host, client.name
        ));
    }
    for connect in trace.connects().take(MAX_QUOTED_PROBES) {
        lines.push(format!(
            "probe from {} to {}:{}: {}",
            client.name, connect.addr, connect.port, connect.outcome
        ));
    }
    lines
        .into_iter()
        .map(|line| client.evidence(line))
        .collect()
}

/// Shows where the server listens, from its sockets if they were read, or else from what it announced.
fn listener_evidence(trace: &Trace<'_, '_>, task: &Instance<'_>) -> Option<Evidence> {
    let name = trace.server_name();
    if let Some(netns) = task.netns {
        let sockets = listening::describe_sockets(&netns.listeners);
        return Some(Evidence::value(
            netns,
            format!("listening in {name}: {sockets}"),
        ));
    }

    let server = trace
        .server
        .as_ref()
        .filter(|server| !server.announced.is_empty())?;
    let sockets = listening::describe_sockets(server.announced);
    // For a service, `announced` comes from its log. For a plain container, it holds the real sockets.
    Some(trace.workload.evidence(match server.service {
        Some(_) => format!("the output of {name} says that it listens on {sockets}"),
        None => format!("listening in {name}: {sockets}"),
    }))
}

/// Names the conditions and services in which the root cause may lie.
fn link_to_causes(
    finding: &mut Finding,
    trace: &Trace<'_, '_>,
    fault: &PathFailure<'_>,
    ctx: &CheckContext<'_>,
) {
    let server = Subject::workload(trace.server_name());
    match fault {
        PathFailure::NoSharedNetwork => {
            finding.may_be_caused_by(Condition::Name);
        }
        PathFailure::Stray(_) => {
            finding.also_affects(server);
        }
        PathFailure::NoTask | PathFailure::Refused(_, None | Some(ListenerMismatch::Silent)) => {
            finding.needs_service(trace.server_name());
        }
        // The client has the right name, and the server lacks it.
        PathFailure::NoSuchName(Some(meant))
            if name_like_sibling(meant, ctx).as_ref() == Some(&trace.dependency.host) =>
        {
            finding.needs_service(&meant.name);
        }
        PathFailure::NoRecord => {
            finding
                .also_affects(server)
                .may_be_caused_by(Condition::Records);
        }
        PathFailure::Unanswered(task) => {
            finding
                .also_affects(server)
                .on_nodes(task.node.clone())
                .may_be_caused_by(Condition::Overlay)
                .may_be_caused_by(Condition::Payload);
        }
        PathFailure::Vip => {
            finding
                .also_affects(server)
                .may_be_caused_by(Condition::Backends)
                .may_be_caused_by(Condition::Vip);
        }
        PathFailure::Refused(_, Some(ListenerMismatch::Elsewhere(_))) => {
            finding.may_be_caused_by(Condition::Published);
        }
        // Internal networks, or a refusal by the outside host, already explain the failure.
        PathFailure::Outside(_) if is_internal(trace, ctx) => {}
        PathFailure::Outside(Some(Outcome::Refused { .. })) => {}
        PathFailure::Outside(Some(_)) => {
            finding.may_be_caused_by(Condition::Egress);
        }
        PathFailure::Outside(None) => {
            finding.may_be_caused_by(Condition::Upstream);
        }
        PathFailure::Refused(_, Some(ListenerMismatch::OtherPorts(_)))
        | PathFailure::GaveUp(_)
        | PathFailure::Itself(_)
        | PathFailure::OfNode(_)
        | PathFailure::OnlyInHosts(_)
        | PathFailure::DesktopName
        | PathFailure::NoSuchName(_)
        | PathFailure::OwnHostname
        | PathFailure::Overridden(_)
        | PathFailure::Gone(..)
        | PathFailure::Shadowed(..) => {}
    }
}

/// Whether the fault shows only that the connection fails, and the reason for that is a guess.
fn is_uncertain(trace: &Trace<'_, '_>, fault: &PathFailure<'_>, ctx: &CheckContext<'_>) -> bool {
    match fault {
        PathFailure::Refused(_, None | Some(ListenerMismatch::Silent)) | PathFailure::GaveUp(_) => {
            true
        }
        PathFailure::Outside(_) => !is_internal(trace, ctx),
        _ => false,
    }
}

/// Names the setting with the address, if the address may be what is wrong.
fn doubted_setting(trace: &Trace<'_, '_>, fault: &PathFailure<'_>) -> Option<String> {
    let doubts_port = match fault {
        PathFailure::Refused(_, None | Some(ListenerMismatch::OtherPorts(_))) => true,
        PathFailure::Itself(_) | PathFailure::NoSuchName(_) | PathFailure::Outside(_) => false,
        _ => return None,
    };

    match &trace.dependency.origin {
        Origin::Variable {
            port_variable: Some(variable),
            ..
        } if doubts_port => Some(variable.clone()),
        Origin::Variable { variable, .. } => Some(variable.clone()),
        // A proxy's file is not named here, because the finding about a proxy names its route.
        Origin::File {
            proxy: None, at, ..
        } => Some(format!("line {} of {}", at.line, at.path)),
        _ => None,
    }
}

/// The hops of the connection, up to the one that fails.
fn hops_until_failure(trace: &Trace<'_, '_>, fault: &PathFailure<'_>) -> Vec<String> {
    const UP_TO_CLIENT: usize = 1;
    const UP_TO_NAME: usize = 2;
    const UP_TO_TASKS: usize = 3;

    let to = trace.dependency;
    let port = to
        .port
        .map_or_else(|| "its port".to_owned(), |port| format!("port {port}"));
    let mut hops = vec![trace.workload.name.to_owned(), format!("name {}", to.host)];
    if let Some(server) = &trace.server {
        hops.push(format!("tasks of {}", server.name));
    }
    hops.extend(["network".to_owned(), port]);

    let up_to_port = hops.len();
    let up_to_network = up_to_port - 1;
    let hop_count = match fault {
        PathFailure::Refused(..)
        | PathFailure::OfNode(_)
        | PathFailure::Outside(Some(Outcome::Refused { .. })) => up_to_port,
        PathFailure::GaveUp(_) => UP_TO_CLIENT,
        PathFailure::Unanswered(_)
        | PathFailure::Stray(_)
        | PathFailure::Vip
        | PathFailure::Shadowed(..)
        | PathFailure::Outside(Some(_)) => up_to_network,
        PathFailure::NoTask => UP_TO_TASKS,
        _ => UP_TO_NAME,
    };
    hops.truncate(hop_count);
    hops
}

/// Says where the client names the dependency.
fn describe_origin(trace: &Trace<'_, '_>) -> String {
    let client = trace.workload.name;
    let dependency = trace.dependency;
    match &dependency.origin {
        Origin::Variable { variable, .. } => format!("{client}: {variable} names {dependency}"),
        Origin::Argument => format!("{client}: its command names {dependency}"),
        Origin::File { at, .. } => format!("{client}: {}:{} names {dependency}", at.path, at.line),
        Origin::Label => format!("{client}: a label routes to {dependency}"),
        Origin::LoadedRoute => format!("{client}: a route leads to {dependency}"),
        Origin::Output => {
            format!("only the output of {client} names {dependency}; no setting that was read does")
        }
        Origin::Socket | Origin::Asked => format!("{client} connects to {dependency}"),
    }
}

/// The fault of a trace as a sentence.
pub fn summarize_path_failure(
    trace: &Trace<'_, '_>,
    fault: &PathFailure<'_>,
    ctx: &CheckContext<'_>,
) -> String {
    let client = trace.workload.name;
    let server = trace.server_name();
    let to = trace.dependency;
    let host = &to.host;
    let port = to.port.unwrap_or_default();

    match fault {
        PathFailure::Itself(Some(meant)) => format!(
            "{client} connects to {to}, which is its own container and not the service {}",
            meant.name
        ),
        PathFailure::Itself(None) => {
            format!(
                "{client} connects to {to}, which is its own container, and nothing listens there"
            )
        }
        PathFailure::NoSuchName(Some(meant)) => {
            format!(
                "{client} cannot resolve {host}: the service is called {}",
                meant.name
            )
        }
        PathFailure::NoSuchName(None) => {
            format!(
                "{client} cannot resolve {host}: no running service on its networks has that name"
            )
        }
        PathFailure::DesktopName => {
            format!("{client} cannot resolve {host}: only Docker Desktop defines that name")
        }
        PathFailure::NoSharedNetwork => {
            match (copied_network(trace, ctx), network_to_join(trace, ctx)) {
                (Some((copy, original)), _) => format!(
                    "{client} cannot reach {server}, whose stack created the network {copy} instead of joining {original}"
                ),
                (None, Some(network)) => format!(
                    "{client} cannot reach {to} because {server} is on the network {network}, and {client} is not"
                ),
                (None, None) => {
                    format!("{client} cannot reach {to} because {server} is on no overlay network")
                }
            }
        }
        PathFailure::Stray(stray) => stray.summary(trace, ctx),
        PathFailure::NoTask if is_scaled_down(trace) => {
            format!("{client} cannot reach {to} because {server} is scaled to 0")
        }
        PathFailure::NoTask => {
            let reason = pending_reason(server, ctx).unwrap_or_default();
            format!("{client} cannot reach {to} because no task of {server} runs{reason}")
        }
        PathFailure::NoRecord => {
            format!("{client} cannot resolve {host}, although {server} runs on a shared network")
        }
        PathFailure::OwnHostname => {
            format!(
                "{client} connects to itself instead of {server} because its own hostname is {host}"
            )
        }
        PathFailure::Overridden(addr) => {
            format!(
                "{client} cannot reach {to} because its /etc/hosts has {addr} for {host}, which is not an address of {server}"
            )
        }
        PathFailure::Gone(service, addr) => format!(
            "{client} still connects to {addr}, an address that {} no longer has, because it resolved the name only once",
            service.name
        ),
        PathFailure::Unanswered(task) => {
            format!(
                "{client} gets no answer from {to} because the task of {server}{} is unreachable",
                on_node_suffix(task)
            )
        }
        PathFailure::Vip => {
            format!(
                "{client} cannot reach {to} through the VIP of {server}, although its tasks answer"
            )
        }
        PathFailure::Refused(_, Some(why @ ListenerMismatch::Elsewhere(_))) => {
            format!("{server} listens on port {port} {why}, so {client} cannot connect to {to}")
        }
        PathFailure::Refused(_, Some(why)) => {
            format!("{client} connects to {to}, but {server} listens {why}")
        }
        PathFailure::Refused(task, None) => {
            format!(
                "{client} connects to {to}, but the task of {server}{} does not listen there",
                on_node_suffix(task)
            )
        }
        PathFailure::Shadowed(network, _) if network.driver == "bridge" => format!(
            "{client} cannot reach {to} because {} on {} uses {}",
            if network.name == "bridge" {
                "docker0"
            } else {
                &network.name
            },
            trace.workload.node(),
            network.subnets.join(", ")
        ),
        PathFailure::Shadowed(network, addr) => format!(
            "{client} cannot reach {to} because the subnet {} of its network {} covers {addr}",
            network.subnets.join(", "),
            network.name
        ),
        PathFailure::OnlyInHosts(_) => format!(
            "{client} cannot resolve {host}: only its /etc/hosts has that name, and the program asks DNS alone"
        ),
        PathFailure::OfNode(port) => {
            format!(
                "{client} cannot connect to {to}, which is its node: {}",
                port.why()
            )
        }
        PathFailure::GaveUp(age) => {
            // The name is empty if no known workload is behind the address.
            let server = if server.is_empty() {
                to.to_string()
            } else {
                server.to_owned()
            };
            format!(
                "{client} listens on no port: it could not connect to {server} {age} s ago, and has not tried again, although that answers now"
            )
        }
        PathFailure::Outside(_) if is_internal(trace, ctx) => {
            format!("{client} cannot reach {to} because all its networks are internal")
        }
        PathFailure::Outside(None) => format!("{client} cannot resolve {host}"),
        PathFailure::Outside(Some(outcome)) => {
            format!("{client} cannot connect to {to}, outside the swarm: {outcome}")
        }
    }
}

/// The scheduler's error, as a suffix for a summary, if the newest task of a service is pending.
fn pending_reason(service: &str, ctx: &CheckContext<'_>) -> Option<String> {
    let newest = ctx
        .tasks_of(ctx.resolve_service(service)?)
        .max_by_key(|task| task.created)?;
    let is_stuck = newest.state == TaskState::Pending && !newest.error.is_empty();
    is_stuck.then(|| format!(": {}", newest.error))
}

fn on_node_suffix(task: &Instance<'_>) -> String {
    match &task.node {
        Some(node) => format!(" on {node}"),
        None => String::new(),
    }
}
