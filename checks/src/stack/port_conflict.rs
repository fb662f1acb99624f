use super::{compose, file_and_line, line, place, subject};
use std::collections::BTreeMap;
use std::net::IpAddr;
use swarm_facts::Host;
use swarm_facts::host::{Listener, Owner, Protocol};
use swarm_facts::service::{PublishedPort, Service};
use swarm_facts::stack::{Stack, StackPort, StackService, WithLine};
use swarm_model::links::swarm_ports::is_swarm_port;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Severity};

check! {
    /// A port that the stack publishes is in use.
    ///
    /// ## Why it matters
    /// A port of the routing mesh belongs to one service of the whole swarm. The deployment is refused where another
    /// service publishes it. Where another program of a node holds a host port, the tasks on that node fail again and again.
    /// Where it holds a port of the routing mesh, the node's own program is no longer reachable from outside. The swarm itself
    /// needs 2377/tcp and 7946: if a service publishes them, the nodes lose one another.
    ///
    /// ## How to fix it
    /// Publish another port, or stop what holds it.
    ///
    /// ## When it is wrong
    /// The service that holds the port is removed before the deployment.
    ///
    /// Source: swarmkit `manager/controlapi/service.go`, `checkPortConflicts`.
    "stack/port-conflict": Error, "a port that the stack publishes is in use";
    healthy "no published port of the stack is in use";
    needs Stack, Services, Sockets;
    it predicts;
    for each Host: run
}

/// What a port conflicts with.
#[derive(Clone, Copy, PartialEq)]
enum Holder<'a> {
    /// A service of the file, on this line.
    Stack(&'a str, u32),
    /// The swarm itself.
    Swarm,
    /// A service that is deployed.
    Service(&'a str),
    /// A program of this node.
    Program(&'a Owner, IpAddr),
}

/// Consecutive ports of one line that have the same holder.
struct Conflict<'a> {
    holder: Holder<'a>,
    port: &'a WithLine<StackPort>,
    first: u16,
    last: u16,
}

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let stack = ctx.snapshot.stack.get()?;
    let services = ctx.snapshot.services.get();
    let listeners = host.listeners.get();
    let mut deployed: BTreeMap<u16, Vec<(&Service, &PublishedPort)>> = BTreeMap::new();
    for service in services.iter().flat_map(|all| all.iter()) {
        service.ports.iter().for_each(|port| {
            deployed
                .entry(port.published)
                .or_default()
                .push((service, port))
        });
    }
    let mut seen = BTreeMap::new();
    for service in &compose(stack)?.services {
        let name = service.name.value.as_str();
        let mut conflicts: Vec<Conflict<'_>> = Vec::new();
        for port in &service.ports {
            let StackPort {
                published: Some(number),
                protocol,
                ingress,
                ..
            } = port.value
            else {
                continue;
            };
            let holder = match (
                seen.insert((protocol, number), (name, port.line, ingress)),
                &services,
                &listeners,
            ) {
                (Some((first, line, theirs)), ..) => {
                    (theirs || ingress).then_some(Holder::Stack(first, line))
                }
                _ if ingress && is_swarm_port(number, protocol) => Some(Holder::Swarm),
                (None, Ok(_), listeners) => match deployed.get(&number) {
                    Some(deployed) => deployed_holder(stack, service, &port.value, deployed),
                    None => listeners
                        .as_ref()
                        .ok()
                        .and_then(|all| program(all, protocol, number)),
                },
                // Where no swarm is known, the file alone is judged.
                _ => None,
            };
            let Some(holder) = holder else { continue };
            let continues = |open: &&mut Conflict<'_>| {
                (open.holder, open.port.line, open.port.value.protocol)
                    == (holder, port.line, protocol)
                    && open.last.checked_add(1) == Some(number)
            };
            match conflicts.last_mut().filter(continues) {
                Some(open) => open.last = number,
                None => conflicts.push(Conflict {
                    holder,
                    port,
                    first: number,
                    last: number,
                }),
            }
        }
        conflicts
            .iter()
            .try_for_each(|conflict| report(host, ctx, service, conflict, out))?;
    }
    services.and(listeners.map(drop))
}

/// The service of another stack that publishes the port.
fn deployed_holder<'a>(
    stack: &Stack,
    service: &StackService,
    port: &StackPort,
    deployed: &[(&'a Service, &PublishedPort)],
) -> Option<Holder<'a>> {
    let holds = |theirs: &PublishedPort| {
        theirs.protocol == port.protocol && (theirs.ingress || port.ingress)
    };
    let (other, _) = deployed
        .iter()
        .find(|(other, theirs)| !same(stack, service, other) && holds(theirs))?;
    Some(Holder::Service(&other.name))
}

/// The program that listens on a port. The engine itself listens on published ports.
fn program(listeners: &[Listener], protocol: Option<Protocol>, port: u16) -> Option<Holder<'_>> {
    let is_engine =
        |owner: &Owner| matches!(owner, Owner::Process { name, .. } if name.starts_with("dockerd"));
    let holds = |listener: &&Listener| {
        Some(listener.protocol) == protocol && listener.port == port && !listener.addr.is_loopback()
    };
    listeners
        .iter()
        .filter(holds)
        .find(|listener| !is_engine(&listener.owner))
        .map(|listener| Holder::Program(&listener.owner, listener.addr))
}

fn report(
    host: &Host,
    ctx: &CheckContext<'_>,
    service: &StackService,
    conflict: &Conflict<'_>,
    out: &mut Findings<'_>,
) -> CheckResult {
    let stack = ctx.snapshot.stack.get()?;
    let Conflict {
        holder,
        port: WithLine {
            line: number,
            value: port,
        },
        first,
        last,
    } = *conflict;
    let (name, number) = (&service.name.value, *number);
    let protocol = port
        .protocol
        .map_or_else(|| "sctp".to_owned(), |protocol| protocol.to_string());
    let what = if first == last {
        format!("{first}/{protocol}")
    } else {
        format!("{first}-{last}/{protocol}")
    };
    let mut title = format!("Publish another port for {name}");
    let finding = match holder {
        Holder::Stack(other, at) => {
            title = format!("Publish {what} once");
            let summary = format!(
                "{what} is published twice, by {other} on {} and by {name} on {}",
                place(stack, at),
                place(stack, number)
            );
            out.report(subject(service), summary, line(stack, at))
                .with(line(stack, number))
        }
        Holder::Swarm => {
            let summary = format!(
                "{name} publishes {what}, which the swarm uses: the routing mesh sends node-to-node connections to {name}"
            );
            out.report(subject(service), summary, line(stack, number))
        }
        Holder::Service(other) => {
            let shown = Evidence::value(
                ctx.snapshot.services.get()?,
                format!("{other}: publishes {what}"),
            );
            let summary = format!("service {other} publishes {what}, which {name} also publishes");
            out.report(subject(service), summary, line(stack, number))
                .with(shown)
        }
        Holder::Program(owner, addr) => {
            let holder = match owner {
                Owner::Process { pid, name } => format!("{name} (pid {pid})"),
                _ => "a program".to_owned(),
            };
            let effect = if port.ingress {
                format!(
                    "; the routing mesh takes its connections from outside on {}",
                    host.name
                )
            } else {
                String::new()
            };
            let summary = format!(
                "{holder} on {} listens on {what}, which {name} publishes{effect}",
                host.name
            );
            let shown = Evidence::value(
                host.listeners.get()?,
                format!("{holder} listens on {addr}:{what}"),
            );
            let finding = out
                .report(subject(service), summary, line(stack, number))
                .with(shown);
            // Losing the remote login of every node is worse than a task that does not start.
            let is_ssh = matches!(owner, Owner::Process { name, .. } if name.starts_with("sshd"));
            if port.ingress && !is_ssh && !(first..=last).contains(&22) {
                finding.severity(Severity::Warning);
            }
            finding
        }
    };
    finding.remedy(edit!(
        "stack/other-port",
        &file_and_line(stack, number),
        title,
        name
    ));
    Ok(())
}

/// Whether a running service is this one, from an earlier deployment.
fn same(stack: &Stack, service: &StackService, other: &Service) -> bool {
    match (&stack.name, other.stack()) {
        (Some(name), Some(theirs)) => name == theirs,
        (None, Some(theirs)) => other.name == format!("{theirs}_{}", service.name.value),
        (_, None) => false,
    }
}
