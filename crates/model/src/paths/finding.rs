//! A broken path as a finding: its sentence and its evidence.

use super::listening::{self, ListenerMismatch};
use super::remedy::{
    copied_network, is_internal, is_scaled_down, network_of, remedy, rests_on_claim,
};
use super::{PathFailure, Trace};
use crate::remedies::app_naming::name_like_sibling;
use crate::{CheckContext, Condition, Confidence, Evidence, Finding, Findings, Subject};
use swarm_facts::TaskState;
use swarm_facts::connection::Origin;
use swarm_facts::link::Outcome;

/// Reports the fault of a trace.
pub fn report<'f>(
    trace: &Trace<'_, '_>,
    fault: &PathFailure<'_>,
    ctx: &CheckContext<'_>,
    out: &'f mut Findings<'_>,
) -> &'f mut Finding {
    let Trace {
        client_service,
        dependency,
        server,
        ..
    } = trace;
    let here = client_service.log_source.map(|(_, node)| node.clone());
    let of_client = Subject::Service(client_service.name.to_owned());
    let subject = match (fault, server, &here) {
        (PathFailure::Refused(_, Some(ListenerMismatch::Elsewhere(_))), Some(server), _) => {
            Subject::Service(server.name.to_owned())
        }
        (_, Some(server), _) if client_service.is_plain() => {
            Subject::Service(server.name.to_owned())
        }
        (_, None, Some(node))
            if client_service.is_plain() && client_service.routing().is_none() =>
        {
            Subject::Node(node.clone())
        }
        _ => of_client.clone(),
    };
    let finding = out.report(
        subject,
        summary(trace, fault, ctx),
        client_service.evidence(named(trace)),
    );
    finding
        .summary
        .extend(doubted_setting(trace, fault).map(|setting| format!(" (see {setting})")));
    if let Origin::Variable { variable, .. } = &dependency.origin
        && client_service
            .service
            .is_some_and(|service| service.duplicate_variables.contains(variable))
    {
        finding.summary += &format!("; {variable} is set more than once, and the last value wins");
    }
    finding.hops = hops(trace, fault);
    finding.also_affects(of_client).on_nodes(here);
    if let Some(failure) = dependency.failure.as_ref()
        && trace.is_tried()
    {
        finding.with(client_service.evidence(format!("{}: {}", client_service.name, failure.line)));
    }
    if let Some(Err(error)) = dependency.probe.as_ref().map(|probe| &probe.resolved) {
        finding.with(client_service.evidence(format!(
            "lookup of {} in {}: {error}",
            dependency.host, client_service.name
        )));
    }
    for connect in trace.connects().take(3) {
        finding.with(client_service.evidence(format!(
            "probe from {} to {}:{}: {}",
            client_service.name, connect.addr, connect.port, connect.outcome
        )));
    }
    let name = server
        .as_ref()
        .map(|server| server.name)
        .unwrap_or_default();
    match fault {
        PathFailure::NoSharedNetwork => finding.rests_on(Condition::Name),
        PathFailure::Stray(_) => finding.also_affects(Subject::Service(name.to_owned())),
        PathFailure::NoTask => finding.needs_service(name),
        // The client has the right name, and the server lacks it.
        PathFailure::NoSuchName(Some(meant))
            if name_like_sibling(meant, ctx).as_ref() == Some(&dependency.host) =>
        {
            finding.needs_service(&meant.name)
        }
        PathFailure::NoRecord => finding
            .also_affects(Subject::Service(name.to_owned()))
            .rests_on(Condition::Records),
        PathFailure::Unanswered(task) => {
            finding
                .also_affects(Subject::Service(name.to_owned()))
                .on_nodes(task.node.clone());
            finding
                .rests_on(Condition::Overlay)
                .rests_on(Condition::Payload)
        }
        PathFailure::Vip => finding
            .also_affects(Subject::Service(name.to_owned()))
            .rests_on(Condition::Backends)
            .rests_on(Condition::Vip),
        PathFailure::Refused(task, why) => {
            if let Some(netns) = task.netns {
                finding.with(Evidence::value(
                    netns,
                    format!(
                        "listening in {name}: {}",
                        listening::shown(&netns.listeners)
                    ),
                ));
            }
            if let Some(server) = server
                .as_ref()
                .filter(|server| task.netns.is_none() && !server.announced.is_empty())
            {
                let sockets = listening::shown(server.announced);
                finding.with(client_service.evidence(match server.service {
                    Some(_) => format!("the output of {name} says that it listens on {sockets}"),
                    None => format!("listening in {name}: {sockets}"),
                }));
            }
            match why {
                Some(ListenerMismatch::Elsewhere(_)) => finding.rests_on(Condition::Published),
                Some(ListenerMismatch::OtherPorts(_)) => finding,
                _ => finding.needs_service(name).confidence(Confidence::Medium),
            }
        }
        PathFailure::GaveUp(_) => finding.confidence(Confidence::Medium),
        PathFailure::Outside(_) if is_internal(trace, ctx) => finding,
        PathFailure::Outside(None) => finding
            .rests_on(Condition::Upstream)
            .confidence(Confidence::Medium),
        PathFailure::Outside(Some(Outcome::Refused { .. })) => {
            finding.confidence(Confidence::Medium)
        }
        PathFailure::Outside(_) => finding
            .rests_on(Condition::Egress)
            .confidence(Confidence::Medium),
        PathFailure::Itself(_)
        | PathFailure::OfNode(_)
        | PathFailure::OnlyInHosts(_)
        | PathFailure::DesktopName
        | PathFailure::NoSuchName(_)
        | PathFailure::OwnHostname
        | PathFailure::Overridden(_)
        | PathFailure::Gone(..)
        | PathFailure::Shadowed(..) => finding,
    };
    if rests_on_claim(trace, fault) {
        finding.confidence(Confidence::Medium);
    }
    finding.remedy(remedy(trace, fault, ctx))
}

/// The setting with the address, where that may be wrong and the path right.
fn doubted_setting(trace: &Trace<'_, '_>, fault: &PathFailure<'_>) -> Option<String> {
    let is_of_port = match fault {
        PathFailure::Refused(_, None | Some(ListenerMismatch::OtherPorts(_))) => true,
        PathFailure::Itself(_) | PathFailure::NoSuchName(_) | PathFailure::Outside(_) => false,
        _ => return None,
    };
    match &trace.dependency.origin {
        Origin::Variable {
            port_variable: Some(variable),
            ..
        } if is_of_port => Some(variable.clone()),
        Origin::Variable { variable, .. } => Some(variable.clone()),
        // The finding about a proxy names its route.
        Origin::File {
            proxy: None, at, ..
        } => Some(format!("line {} of {}", at.line, at.path)),
        _ => None,
    }
}

/// What the connection passes, up to where it fails.
fn hops(trace: &Trace<'_, '_>, fault: &PathFailure<'_>) -> Vec<String> {
    let (to, server) = (
        trace.dependency,
        trace.server.as_ref().map(|server| server.name),
    );
    let port = to
        .port
        .map_or_else(|| "its port".to_owned(), |port| format!("port {port}"));
    let mut all = vec![
        trace.client_service.name.to_owned(),
        format!("name {}", to.host),
    ];
    all.extend(server.map(|server| format!("tasks of {server}")));
    all.extend(["network".to_owned(), port]);
    all.truncate(match fault {
        PathFailure::Refused(..)
        | PathFailure::OfNode(_)
        | PathFailure::Outside(Some(Outcome::Refused { .. })) => all.len(),
        PathFailure::GaveUp(_) => 1,
        PathFailure::Unanswered(_)
        | PathFailure::Stray(_)
        | PathFailure::Vip
        | PathFailure::Shadowed(..)
        | PathFailure::Outside(Some(_)) => all.len() - 1,
        PathFailure::NoTask => 3,
        _ => 2,
    });
    all
}

/// Where the client names the dependency.
fn named(trace: &Trace<'_, '_>) -> String {
    let (client, dependency) = (trace.client_service.name, trace.dependency);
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
pub fn summary(trace: &Trace<'_, '_>, fault: &PathFailure<'_>, ctx: &CheckContext<'_>) -> String {
    let (client, to, host) = (
        trace.client_service.name,
        trace.dependency,
        &trace.dependency.host,
    );
    let server = trace
        .server
        .as_ref()
        .map(|server| server.name)
        .unwrap_or_default();
    let port = to.port.unwrap_or_default();
    let on = |task: &super::Instance<'_>| {
        task.node
            .as_ref()
            .map(|node| format!(" on {node}"))
            .unwrap_or_default()
    };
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
            match (copied_network(trace, ctx), network_of(trace, ctx)) {
                (Some((copy, meant)), _) => format!(
                    "{client} cannot reach {server}, whose stack created the network {copy} instead of joining {meant}"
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
            let tasks = ctx
                .service_meant(server)
                .into_iter()
                .flat_map(|service| ctx.tasks_of(service));
            let last = tasks
                .max_by_key(|task| task.created)
                .filter(|task| task.state == TaskState::Pending && !task.error.is_empty());
            let reason = last
                .map(|task| format!(": {}", task.error))
                .unwrap_or_default();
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
                on(task)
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
                on(task)
            )
        }
        PathFailure::Shadowed(network, _) if network.driver == "bridge" => format!(
            "{client} cannot reach {to} because {} on {} uses {}",
            if network.name == "bridge" {
                "docker0"
            } else {
                &network.name
            },
            trace.client_service.node(),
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
