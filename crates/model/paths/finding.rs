//! A broken path as a finding: its sentence and its evidence.

use super::listening::{self, Deaf};
use super::remedy::{is_internal, is_scaled_down, network_of, remedy, rests_on_claim};
use super::{Fault, Trace};
use crate::{Condition, Confidence, Evidence, Finding, Findings, Subject, View};
use facts::connection::Origin;
use facts::link::Outcome;

/// Reports the fault of a trace.
pub fn report<'f>(
    trace: &Trace<'_, '_>,
    fault: &Fault<'_>,
    view: &View<'_>,
    out: &'f mut Findings<'_>,
) -> &'f mut Finding {
    let Trace { caller, dependency, server, .. } = trace;
    let here = caller.read.map(|(_, node)| node.clone());
    let of_client = Subject::Service(caller.name.to_owned());
    let subject = match (fault, server, &here) {
        (Fault::Refused(_, Some(Deaf::Elsewhere(_))), Some(server), _) => {
            Subject::Service(server.name.to_owned())
        }
        (_, Some(server), _) if caller.is_plain() => Subject::Service(server.name.to_owned()),
        (_, None, Some(node)) if caller.is_plain() => Subject::Node(node.clone()),
        _ => of_client.clone(),
    };
    let finding = out.report(subject, summary(trace, fault, view), caller.evidence(named(trace)));
    finding.hops = hops(trace, fault);
    finding.also_affects(of_client).on_nodes(here);
    if let Some(failure) = dependency.failure.as_ref().filter(|_| trace.is_tried()) {
        finding.with(caller.evidence(format!("{}: {}", caller.name, failure.line)));
    }
    if let Some(Err(error)) = dependency.probe.as_ref().map(|probe| &probe.resolved) {
        finding.with(caller.evidence(format!("lookup of {} in {}: {error}", dependency.host, caller.name)));
    }
    for connect in trace.connects().take(3) {
        finding.with(caller.evidence(format!(
            "probe from {} to {}:{}: {}",
            caller.name, connect.addr, connect.port, connect.outcome
        )));
    }
    let name = server.as_ref().map(|server| server.name).unwrap_or_default();
    match fault {
        Fault::NoSharedNetwork => finding.rests_on(Condition::Name),
        Fault::NoTask => finding.needs_service(name),
        Fault::NoRecord => {
            finding.also_affects(Subject::Service(name.to_owned())).rests_on(Condition::Records)
        }
        Fault::Unanswered(task) => {
            finding.also_affects(Subject::Service(name.to_owned())).on_nodes(task.node.clone());
            finding.rests_on(Condition::Overlay).rests_on(Condition::Payload)
        }
        Fault::Vip => finding
            .also_affects(Subject::Service(name.to_owned()))
            .rests_on(Condition::Backends)
            .rests_on(Condition::Vip),
        Fault::Refused(task, why) => {
            if let Some(netns) = task.netns {
                finding.with(Evidence::value(
                    netns,
                    format!("listening in {name}: {}", listening::shown(&netns.listeners)),
                ));
            }
            if let Some(server) =
                server.as_ref().filter(|it| task.netns.is_none() && !it.announced.is_empty())
            {
                let sockets = listening::shown(server.announced);
                finding
                    .with(caller.evidence(format!("the output of {name} says that it listens on {sockets}")));
            }
            match why {
                Some(Deaf::Elsewhere(_)) => finding.rests_on(Condition::Published),
                Some(Deaf::OtherPorts(_)) => finding,
                _ => finding.needs_service(name).confidence(Confidence::Medium),
            }
        }
        Fault::GaveUp(_) => finding.confidence(Confidence::Medium),
        Fault::Outside(_) if is_internal(trace, view) => finding,
        Fault::Outside(None) => finding.rests_on(Condition::Upstream).confidence(Confidence::Medium),
        Fault::Outside(Some(Outcome::Refused { .. })) => finding.confidence(Confidence::Medium),
        Fault::Outside(_) => finding.rests_on(Condition::Egress).confidence(Confidence::Medium),
        Fault::Itself(_)
        | Fault::OfNode(_)
        | Fault::OnlyInHosts(_)
        | Fault::DesktopName
        | Fault::NoSuchName(_)
        | Fault::Overridden(_)
        | Fault::Gone(..)
        | Fault::Shadowed(..) => finding,
    };
    if rests_on_claim(trace, fault) {
        finding.confidence(Confidence::Medium);
    }
    finding.remedy(remedy(trace, fault, view))
}

/// What the connection passes, up to where it fails.
fn hops(trace: &Trace<'_, '_>, fault: &Fault<'_>) -> Vec<String> {
    let (to, server) = (trace.dependency, trace.server.as_ref().map(|server| server.name));
    let port = to.port.map_or_else(|| "its port".to_owned(), |port| format!("port {port}"));
    let mut all = vec![trace.caller.name.to_owned(), format!("name {}", to.host)];
    all.extend(server.map(|server| format!("tasks of {server}")));
    all.extend(["network".to_owned(), port]);
    all.truncate(match fault {
        Fault::Refused(..) | Fault::OfNode(_) | Fault::Outside(Some(Outcome::Refused { .. })) => all.len(),
        Fault::GaveUp(_) => 1,
        Fault::Unanswered(_) | Fault::Vip | Fault::Shadowed(..) | Fault::Outside(Some(_)) => all.len() - 1,
        Fault::NoTask => 3,
        _ => 2,
    });
    all
}

/// Where the client names the dependency.
fn named(trace: &Trace<'_, '_>) -> String {
    let (client, dependency) = (trace.caller.name, trace.dependency);
    match &dependency.origin {
        Origin::Variable { variable, .. } => format!("{client}: {variable} names {dependency}"),
        Origin::Argument => format!("{client}: its command names {dependency}"),
        Origin::File { at, .. } => format!("{client}: {}:{} names {dependency}", at.path, at.line),
        Origin::Label => format!("{client}: a label routes to {dependency}"),
        Origin::Output => {
            format!("only the output of {client} names {dependency}; no setting that was read does")
        }
        Origin::Socket | Origin::Asked => format!("{client} connects to {dependency}"),
    }
}

fn summary(trace: &Trace<'_, '_>, fault: &Fault<'_>, view: &View<'_>) -> String {
    let (client, to, host) = (trace.caller.name, trace.dependency, &trace.dependency.host);
    let server = trace.server.as_ref().map(|server| server.name).unwrap_or_default();
    let port = to.port.unwrap_or_default();
    let on =
        |task: &super::Instance<'_>| task.node.as_ref().map(|node| format!(" on {node}")).unwrap_or_default();
    match fault {
        Fault::Itself(Some(meant)) => format!(
            "{client} connects to {to}, which is its own container and not the service {}",
            meant.name
        ),
        Fault::Itself(None) => {
            format!("{client} connects to {to}, which is its own container, and nothing listens there")
        }
        Fault::NoSuchName(Some(meant)) => {
            format!("{client} cannot resolve {host}: the service is called {}", meant.name)
        }
        Fault::NoSuchName(None) => {
            format!("{client} cannot resolve {host}: no running service on its networks has that name")
        }
        Fault::DesktopName => {
            format!("{client} cannot resolve {host}: only Docker Desktop defines that name")
        }
        Fault::NoSharedNetwork => match network_of(trace, view) {
            Some(network) => format!(
                "{client} cannot reach {to} because {server} is on the network {network}, and {client} is not"
            ),
            None => format!("{client} cannot reach {to} because {server} is on no overlay network"),
        },
        Fault::NoTask if is_scaled_down(trace) => {
            format!("{client} cannot reach {to} because {server} is scaled to 0")
        }
        Fault::NoTask => format!("{client} cannot reach {to} because no task of {server} runs"),
        Fault::NoRecord => {
            format!("{client} cannot resolve {host}, although {server} runs on a shared network")
        }
        Fault::Overridden(addr) => {
            format!(
                "{client} cannot reach {to} because its /etc/hosts has {addr} for {host}, which is not an address of {server}"
            )
        }
        Fault::Gone(service, addr) => format!(
            "{client} still connects to {addr}, an address that {} no longer has, because it resolved the name only once",
            service.name
        ),
        Fault::Unanswered(task) => {
            format!(
                "{client} gets no answer from {to} because the task of {server}{} is unreachable",
                on(task)
            )
        }
        Fault::Vip => {
            format!("{client} cannot reach {to} through the VIP of {server}, although its tasks answer")
        }
        Fault::Refused(_, Some(why @ Deaf::Elsewhere(_))) => {
            format!("{server} listens on port {port} {why}, so {client} cannot connect to {to}")
        }
        Fault::Refused(_, Some(why)) => {
            format!("{client} connects to {to}, but {server} listens {why}")
        }
        Fault::Refused(task, None) => {
            format!("{client} connects to {to}, but the task of {server}{} does not listen there", on(task))
        }
        Fault::Shadowed(network, addr) => format!(
            "{client} cannot reach {to} because the subnet {} of its network {} covers {addr}",
            network.subnets.join(", "),
            network.name
        ),
        Fault::OnlyInHosts(_) => format!(
            "{client} cannot resolve {host}: only its /etc/hosts has that name, and the program asks DNS alone"
        ),
        Fault::OfNode(port) => format!("{client} cannot connect to {to}, which is its node: {}", port.why()),
        Fault::GaveUp(age) => {
            let server = if server.is_empty() { to.to_string() } else { server.to_owned() };
            format!(
                "{client} listens on no port: it could not connect to {server} {age} s ago, and has not tried again, although that answers now"
            )
        }
        Fault::Outside(_) if is_internal(trace, view) => {
            format!("{client} cannot reach {to} because all its networks are internal")
        }
        Fault::Outside(None) => format!("{client} cannot resolve {host}"),
        Fault::Outside(Some(outcome)) => {
            format!("{client} cannot connect to {to}, outside the swarm: {outcome}")
        }
    }
}
