//! A broken path as a finding: its sentence, its evidence, and a remedy with the values of this swarm.

use super::listening::{self, Deaf};
use super::{Fault, Server, Trace};
use crate::model::networks::network_names::network_name;
use crate::remedy::shell_quote;
use crate::{Condition, Confidence, Evidence, Finding, Findings, Remedy, Risk, Step, Subject, Target, View};
use facts::connection::{Origin, Proxy};
use facts::link::Outcome;
use facts::service::Service;

/// Reports the fault of a trace.
pub(crate) fn report<'f>(
    trace: &Trace<'_, '_>,
    fault: &Fault<'_>,
    view: &View<'_>,
    out: &'f mut Findings<'_>,
) -> &'f mut Finding {
    let Trace { caller, dependency, server, .. } = trace;
    let here = caller.container.map(|(_, node)| node.clone());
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
            match why {
                Some(Deaf::Elsewhere(_)) => finding.rests_on(Condition::Published),
                Some(Deaf::OtherPorts(_)) => finding,
                _ => finding.needs_service(name).confidence(Confidence::Medium),
            }
        }
        Fault::Outside(None) => finding.rests_on(Condition::Upstream).confidence(Confidence::Medium),
        Fault::Outside(Some(Outcome::Refused { .. })) => finding.confidence(Confidence::Medium),
        Fault::Outside(_) => finding.rests_on(Condition::Egress).confidence(Confidence::Medium),
        Fault::Itself(_) | Fault::NoSuchName(_) | Fault::Overridden(_) | Fault::Gone(_) => finding,
    };
    finding.remedy(remedy(trace, fault, view))
}

/// Where the client names the dependency.
fn named(trace: &Trace<'_, '_>) -> String {
    let (client, dependency) = (trace.caller.name, trace.dependency);
    match &dependency.origin {
        Origin::Variable { variable, .. } => format!("{client}: {variable} names {dependency}"),
        Origin::Argument => format!("{client}: its command names {dependency}"),
        Origin::File { path, line, .. } => format!("{client}: {path}:{line} names {dependency}"),
        Origin::Label => format!("{client}: a label routes to {dependency}"),
        Origin::Output | Origin::Socket | Origin::Asked => format!("{client} connects to {dependency}"),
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
        Fault::NoSharedNetwork => match network_of(trace, view) {
            Some(network) => format!(
                "{client} cannot reach {to}: {server} is on the network {network}, and {client} is not"
            ),
            None => format!("{client} cannot reach {to}: {server} is on no overlay network"),
        },
        Fault::NoTask if is_scaled_down(trace) => {
            format!("{client} cannot reach {to}: {server} is scaled to 0")
        }
        Fault::NoTask => format!("{client} cannot reach {to}: no task of {server} runs"),
        Fault::NoRecord => {
            format!("{client} cannot resolve {host}, although {server} runs on a shared network")
        }
        Fault::Overridden(addr) => {
            format!(
                "{client} cannot reach {to}: its /etc/hosts has {addr} for {host}, which is not an address of {server}"
            )
        }
        Fault::Gone(service) => format!(
            "{client} still connects to {to}, the address of a task of {} that has ended",
            service.name
        ),
        Fault::Unanswered(task) => {
            format!("{client} gets no answer from {to}: the task of {server}{} is unreachable", on(task))
        }
        Fault::Vip => {
            format!("{client} cannot reach {to} through the VIP of {server}, although its tasks answer")
        }
        Fault::Refused(_, Some(why @ Deaf::Elsewhere(_))) => {
            format!("{server} listens on port {port} {why}, so {client} cannot connect to {to}")
        }
        Fault::Refused(_, Some(why)) => {
            format!("{client} connects to {to}, where nothing listens: {server} listens {why}")
        }
        Fault::Refused(task, None) => {
            format!("{client} connects to {to}, and the task of {server}{} does not listen there", on(task))
        }
        Fault::Outside(None) => format!("{client} cannot resolve {host}"),
        Fault::Outside(Some(_)) if is_internal(trace, view) => {
            format!("{client} cannot reach {to}: all its networks are internal")
        }
        Fault::Outside(Some(outcome)) => {
            format!("{client} cannot connect to {to}, outside the swarm: {outcome}")
        }
    }
}

fn is_scaled_down(trace: &Trace<'_, '_>) -> bool {
    trace.server.as_ref().and_then(|server| server.service).is_some_and(|service| service.replicas == Some(0))
}

fn networks<'a>(view: &View<'a>) -> impl Iterator<Item = &'a facts::network::Network> + use<'a> {
    view.snapshot.hosts.iter().filter_map(|host| host.networks.get().ok()).flat_map(|list| &list.value)
}

fn is_internal(trace: &Trace<'_, '_>, view: &View<'_>) -> bool {
    let own = trace.caller.networks();
    !own.is_empty() && own.iter().all(|id| networks(view).any(|it| it.id.as_str() == *id && it.internal))
}

/// The network of the server to which the client should be attached: an attachable one, where there is one.
fn network_of(trace: &Trace<'_, '_>, view: &View<'_>) -> Option<String> {
    let service = trace.server.as_ref()?.service?;
    let name = trace.dependency.host.trim_start_matches("tasks.");
    let fits = |id: &&String| {
        (service.goes_by(name, id), networks(view).any(|it| it.id.as_str() == *id && it.attachable))
    };
    service.networks.iter().rev().max_by_key(fits).map(|id| network_name(id, view))
}

fn advice(title: String, step: Step) -> Remedy {
    Remedy::by_hand(title, "These commands change nothing.", vec![step])
}

fn remedy(trace: &Trace<'_, '_>, fault: &Fault<'_>, view: &View<'_>) -> Remedy {
    let (client, to) = (trace.caller.name, trace.dependency);
    let (server, service) =
        trace.server.as_ref().map_or(("", None), |Server { name, service, .. }| (*name, *service));
    let quoted = shell_quote(server);
    let here = || trace.caller.container.map_or(Target::AnyManager, |(_, node)| node.into());
    let port = to.port.unwrap_or_default();
    match fault {
        Fault::Itself(Some(meant)) => {
            let target = meant.ports.iter().find(|it| it.published == port).map(|it| it.target);
            readdress(trace, &meant.name, target.or(to.port))
        }
        Fault::NoSuchName(Some(meant)) => readdress(trace, &meant.name, to.port),
        Fault::Itself(None) | Fault::NoSuchName(None) => advice(
            format!("Give {client} the name of the service that it needs"),
            Step::manual(
                Target::AnyManager,
                format!(
                    "replace {} by a service name, or deploy the service on a network of {client}",
                    to.host
                ),
                ["docker service ls".to_owned()],
            ),
        ),
        Fault::NoSharedNetwork => attach(trace, view),
        Fault::NoTask if is_scaled_down(trace) => Remedy {
            title: format!("Start {server}").into(),
            risk: Risk::Safe,
            impact: format!("A task of {server} starts. Other services are not affected.").into(),
            steps: vec![Step::manual(
                Target::AnyManager,
                "scale it to the number of tasks that it had",
                [format!("docker service scale {quoted}=1")],
            )],
        },
        Fault::NoTask => advice(
            format!("Find out why {server} has no task"),
            Step::manual(Target::AnyManager, "ask about the service", [format!("swarm-doctor why {quoted}")]),
        ),
        Fault::NoRecord | Fault::Vip => Remedy::restarting_tasks(
            format!("Replace the tasks of {server}"),
            vec![Step::manual(
                Target::AnyManager,
                "each new task is announced to all nodes",
                [format!("docker service update --force {quoted}")],
            )],
        ),
        Fault::Overridden(addr) => crate::remedies::host_entry::remove_entry(client, &to.host, *addr, view),
        Fault::Gone(meant) => {
            let again = match trace
                .caller
                .dependencies
                .iter()
                .any(|it| matches!(it.origin, Origin::File { proxy: Proxy::Nginx, .. }))
            {
                true => {
                    "; for the future set `resolver 127.0.0.11 valid=10s;` and put the address into a variable"
                }
                false => "; for the future let it resolve the name for each connection",
            };
            let text = format!("restart it, so that it resolves {} again{again}", meant.name);
            Remedy::restarting_tasks(format!("Restart {client}"), vec![restart(trace, text)])
        }
        Fault::Unanswered(_) => advice(
            format!("Test the overlay between {client} and {server}"),
            Step::manual(
                Target::AnyManager,
                "examine both ends",
                ["swarm-doctor run --all-nodes".to_owned()],
            ),
        ),
        Fault::Refused(task, Some(Deaf::Elsewhere(_))) => {
            let program =
                task.netns.map(|netns| listening::owner(&netns.listeners, port)).unwrap_or_default();
            listening::listen_everywhere(server, service, program, port)
        }
        Fault::Refused(_, Some(Deaf::OtherPorts(ports))) => {
            let published = service
                .iter()
                .flat_map(|it| &it.ports)
                .find(|it| it.published == port && ports.contains(&it.target));
            readdress(trace, &to.host, published.map(|it| it.target).or(ports.first().copied()))
        }
        Fault::Refused(task, None) => advice(
            format!("Find out where {server} listens"),
            Step::manual(
                task.node.clone().map_or(Target::AnyManager, Target::Node),
                format!(
                    "it has to listen on 0.0.0.0:{port}, or {client} has to use its port; this shows its sockets"
                ),
                [format!("swarm-doctor why {quoted}")],
            ),
        ),
        Fault::Refused(_, Some(Deaf::Silent)) => advice(
            format!("Find out why {server} does not listen"),
            Step::manual(
                Target::AnyManager,
                "read what it wrote",
                [format!("docker service logs --tail 50 {quoted}")],
            ),
        ),
        Fault::Outside(Some(_)) if is_internal(trace, view) => Remedy::restarting_tasks(
            format!("Attach {client} to a network that is not internal"),
            vec![Step::manual(
                Target::AnyManager,
                "an internal network has no gateway; make the same change in the stack file",
                [
                    "docker network create --driver overlay outside".to_owned(),
                    format!("docker service update --network-add outside {}", shell_quote(client)),
                ],
            )],
        ),
        Fault::Outside(outcome) => {
            let host = shell_quote(&to.host);
            let command = if outcome.is_some() {
                format!("nc -vz -w 3 {host} {port}")
            } else {
                format!("getent hosts {host}")
            };
            let text = "try it from the node: if that fails too, correct the address, or the server and its firewall";
            advice(format!("Make {to} reachable from {client}"), Step::manual(here(), text, [command]))
        }
    }
}

fn restart(trace: &Trace<'_, '_>, text: String) -> Step {
    let name = shell_quote(trace.caller.name);
    match trace.caller.container.filter(|_| trace.caller.is_plain()) {
        Some((_, node)) => Step::manual(node, text, [format!("docker restart {name}")]),
        None => Step::manual(Target::AnyManager, text, [format!("docker service update --force {name}")]),
    }
}

/// Puts the client on a network of the server.
fn attach(trace: &Trace<'_, '_>, view: &View<'_>) -> Remedy {
    let client = shell_quote(trace.caller.name);
    let server = trace.server.as_ref().map(|server| shell_quote(server.name)).unwrap_or_default();
    let is_usable = |name: &String| {
        !trace.caller.is_plain() || networks(view).any(|it| it.name == *name && it.attachable)
    };
    let usable = network_of(trace, view).filter(is_usable);
    let network = usable.clone().unwrap_or_else(|| "shared".to_owned());
    let quoted = shell_quote(&network);
    let mut steps = Vec::new();
    if usable.is_none() {
        let alias = shell_quote(&format!(
            "name={network},alias={}",
            trace.dependency.host.trim_start_matches("tasks.")
        ));
        let create = format!("docker network create --driver overlay --attachable {quoted}");
        let text =
            format!("{server} is on no network that {client} may join: give it one; its tasks restart");
        steps.push(Step::manual(
            Target::AnyManager,
            text,
            [create, format!("docker service update --network-add {alias} {server}")],
        ));
    }
    let plain = trace.caller.container.filter(|_| trace.caller.is_plain());
    steps.push(match plain {
        Some((_, node)) => Step::manual(
            node,
            "attach the container; in its Compose file list the network as external",
            [format!("docker network connect {quoted} {client}")],
        ),
        None => Step::manual(
            Target::AnyManager,
            "attach the service, in the stack file too",
            [format!("docker service update --network-add {quoted} {client}")],
        ),
    });
    let title = format!("Attach {} to the network {network}", trace.caller.name);
    match (plain, usable) {
        (Some(_), Some(_)) => {
            Remedy { title: title.into(), risk: Risk::Safe, impact: "Nothing restarts.".into(), steps }
        }
        _ => Remedy::restarting_tasks(title, steps),
    }
}

/// Changes the address where the client has it.
fn readdress(trace: &Trace<'_, '_>, host: &str, port: Option<u16>) -> Remedy {
    let (client, old) = (trace.caller.name, trace.dependency);
    let new = port.map_or_else(|| host.to_owned(), |port| format!("{host}:{port}"));
    let update = |option: Option<String>| {
        option.map(|it| format!("docker service update {it} {}", shell_quote(client)))
    };
    let service = trace.caller.service;
    let steps = match &old.origin {
        Origin::Variable { variable, port_variable } => {
            let option = service.and_then(|service| match port_variable {
                Some(of_port) if host == old.host => Some(variable_option(of_port, &port?.to_string())),
                Some(_) => {
                    Some(variable_option(variable, &replaced(service.env.get(variable)?, trace, host, None)?))
                }
                None => {
                    Some(variable_option(variable, &replaced(service.env.get(variable)?, trace, host, port)?))
                }
            });
            vec![Step::manual(
                Target::AnyManager,
                format!("write {new} in {variable}, in the stack file too"),
                update(option),
            )]
        }
        Origin::Argument => {
            let line = |service: &Service| {
                service.args.iter().map(|word| shell_quote(word)).collect::<Vec<_>>().join(" ")
            };
            let option = service.and_then(|service| replaced(&line(service), trace, host, port));
            let option = option.map(|line| format!("--args {}", shell_quote(&line)));
            vec![Step::manual(
                Target::AnyManager,
                format!("write {new} in its command, in the stack file too"),
                update(option),
            )]
        }
        Origin::File { path, source, line, written, .. } => {
            let edit = |file: &String| {
                let script = format!("{line}s|\\b{}\\b|{new}|", written.replace('.', "\\."));
                format!("sed -i {} {}", shell_quote(&script), shell_quote(file))
            };
            let node = trace.caller.container.map_or(Target::AnyManager, |(_, node)| node.into());
            let text = format!("write {new} in line {line} of {}", source.as_ref().unwrap_or(path));
            vec![
                Step::manual(node, text, source.as_ref().map(edit)),
                restart(trace, "restart it with the changed file".into()),
            ]
        }
        Origin::Label => {
            let server = trace
                .server
                .as_ref()
                .and_then(|server| Some((server.name, server.service?.traefik_port()?.0)));
            let command = server.zip(port).map(|((name, label), port)| {
                format!(
                    "docker service update --label-add {} {}",
                    shell_quote(&format!("{label}={port}")),
                    shell_quote(name)
                )
            });
            vec![Step::manual(
                Target::AnyManager,
                "set the port in the label, in the stack file too",
                command,
            )]
        }
        Origin::Output | Origin::Socket | Origin::Asked => {
            vec![Step::manual(
                Target::AnyManager,
                format!("write {new} where the configuration of {client} has {old}"),
                None,
            )]
        }
    };
    Remedy::restarting_tasks(format!("Point {client} at {new}"), steps)
}

fn variable_option(name: &str, value: &str) -> String {
    format!("--env-add {}", shell_quote(&format!("{name}={value}")))
}

/// A setting with the new address. `None` where it has a secret, or where the place of the address is not certain.
fn replaced(text: &str, trace: &Trace<'_, '_>, host: &str, port: Option<u16>) -> Option<String> {
    let old = trace.dependency;
    let with_port = |host: &str| port.map_or_else(|| host.to_owned(), |port| format!("{host}:{port}"));
    let is_part = |char: char| char.is_ascii_alphanumeric() || "-_.".contains(char);
    let stands_alone = |at: &usize, written: &str| {
        let (before, after) = (&text[..*at], &text[at + written.len()..]);
        let is_path = before.ends_with('/') && !before.ends_with("//");
        !before.ends_with(is_part)
            && !after.starts_with(is_part)
            && !after.starts_with([':', '@'])
            && !is_path
    };
    let only = |written: &str| {
        let mut places = text.match_indices(written).map(|(at, _)| at).filter(|at| stands_alone(at, written));
        places.next().filter(|_| places.next().is_none()).map(|at| (at, written.len()))
    };
    let (at, length, new) = match (only(&old.to_string()).filter(|_| old.port.is_some()), only(&old.host)) {
        (Some((at, length)), _) => (at, length, with_port(host)),
        (None, Some((at, length))) if port.is_none() || port == old.port => (at, length, host.to_owned()),
        (None, Some((at, length))) if text.contains("://") => (at, length, with_port(host)),
        _ => return None,
    };
    (!text.contains("***")).then(|| format!("{}{new}{}", &text[..at], &text[at + length..]))
}
