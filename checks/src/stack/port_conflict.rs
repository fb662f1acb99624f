use super::{describe_line, file_and_line, parsed_compose, quote_stack_line, subject_of};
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
    /// A port of the routing mesh belongs to one service of the whole swarm, so the deployment is refused if another
    /// service publishes it. If a program on a node holds a host port, the tasks on that node fail again and again.
    /// If it holds a port of the routing mesh, that program is no longer reachable from outside. The swarm itself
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

const SSH_PORT: u16 = 22;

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

/// Everything that may hold a port.
struct PortsInUse<'a> {
    stack: &'a Stack,
    /// The ports of the file that were visited so far, with the name of their service.
    in_file: BTreeMap<ProtocolAndNumber, (&'a str, &'a WithLine<StackPort>)>,
    /// `None` if no swarm is known.
    deployed: Option<DeployedPorts<'a>>,
    listeners: &'a [Listener],
}

type ProtocolAndNumber = (Option<Protocol>, u16);
type DeployedPorts<'a> = BTreeMap<ProtocolAndNumber, Vec<(&'a Service, &'a PublishedPort)>>;

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let stack = ctx.snapshot.stack.get()?;
    let services = ctx.snapshot.services.get();
    let listeners = host.listeners.get();
    let mut in_use = PortsInUse {
        stack,
        in_file: BTreeMap::new(),
        deployed: services
            .as_ref()
            .ok()
            .map(|services| index_by_port(services)),
        listeners: host.listeners.items(),
    };

    for service in &parsed_compose(stack)?.services {
        for conflict in in_use.add_service(service) {
            report(host, ctx, service, &conflict, out)?;
        }
    }

    // The check cannot pass without these.
    services?;
    listeners?;
    Ok(())
}

fn index_by_port(services: &[Service]) -> DeployedPorts<'_> {
    let mut ports = DeployedPorts::new();
    for service in services {
        for port in &service.ports {
            ports
                .entry((port.protocol, port.published))
                .or_default()
                .push((service, port));
        }
    }
    ports
}

impl<'a> PortsInUse<'a> {
    /// Records the ports of a service, and returns their conflicts.
    fn add_service(&mut self, service: &'a StackService) -> Vec<Conflict<'a>> {
        let mut conflicts: Vec<Conflict<'a>> = Vec::new();
        for port in &service.ports {
            if let Some(number) = port.value.published
                && let Some(holder) = self.add_port(service, port, number)
            {
                let conflict = Conflict {
                    holder,
                    port,
                    first: number,
                    last: number,
                };
                match conflicts.last_mut() {
                    Some(previous) if conflict.continues(previous) => previous.last = number,
                    _ => conflicts.push(conflict),
                }
            }
        }
        conflicts
    }

    /// Records a port, and finds its holder: an earlier line of the file, the swarm, a deployed service, or a local program.
    fn add_port(
        &mut self,
        service: &'a StackService,
        port: &'a WithLine<StackPort>,
        number: u16,
    ) -> Option<Holder<'a>> {
        let StackPort {
            protocol, ingress, ..
        } = port.value;
        if let Some((other, earlier)) = self
            .in_file
            .insert((protocol, number), (&service.name.value, port))
        {
            // Two ports in host mode can share a number, because their tasks can run on different nodes.
            let is_in_mesh = earlier.value.ingress || ingress;
            return is_in_mesh.then_some(Holder::Stack(other, earlier.line));
        }
        if ingress && is_swarm_port(number, protocol) {
            return Some(Holder::Swarm);
        }

        // If no swarm is known, only the file is checked.
        match self.deployed.as_ref()?.get(&(protocol, number)) {
            Some(deployed) => deployed_holder(self.stack, service, &port.value, deployed),
            None => listening_program(self.listeners, protocol, number),
        }
    }
}

impl Conflict<'_> {
    fn continues(&self, previous: &Self) -> bool {
        self.holder == previous.holder
            && self.port.line == previous.port.line
            && self.port.value.protocol == previous.port.value.protocol
            && previous.last.checked_add(1) == Some(self.first)
    }
}

/// The service of another stack that publishes the port.
fn deployed_holder<'a>(
    stack: &Stack,
    service: &StackService,
    port: &StackPort,
    deployed: &[(&'a Service, &PublishedPort)],
) -> Option<Holder<'a>> {
    // Two ports in host mode do not conflict, because their tasks can run on different nodes.
    let conflicts = |theirs: &PublishedPort| theirs.ingress || port.ingress;
    let (other, _) = deployed.iter().find(|(other, theirs)| {
        !is_earlier_deployment(stack, service, other) && conflicts(theirs)
    })?;
    Some(Holder::Service(&other.name))
}

/// Finds a program that listens on the port for outside clients. Ignores dockerd, which listens on all published ports.
fn listening_program(
    listeners: &[Listener],
    protocol: Option<Protocol>,
    port: u16,
) -> Option<Holder<'_>> {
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
    let name = &service.name.value;
    let line_number = conflict.port.line;
    let ports = describe_ports(conflict);

    let finding = match conflict.holder {
        Holder::Stack(other, other_line) => {
            let summary = format!(
                "{ports} is published twice, by {other} on {} and by {name} on {}",
                describe_line(stack, other_line),
                describe_line(stack, line_number)
            );
            out.report(
                subject_of(service),
                summary,
                quote_stack_line(stack, other_line),
            )
            .with(quote_stack_line(stack, line_number))
        }
        Holder::Swarm => {
            let summary = format!(
                "{name} publishes {ports}, which the swarm uses: the routing mesh sends node-to-node connections to {name}"
            );
            out.report(
                subject_of(service),
                summary,
                quote_stack_line(stack, line_number),
            )
        }
        Holder::Service(other) => {
            let evidence = Evidence::value(
                ctx.snapshot.services.get()?,
                format!("{other}: publishes {ports}"),
            );
            let summary = format!("service {other} publishes {ports}, which {name} also publishes");
            out.report(
                subject_of(service),
                summary,
                quote_stack_line(stack, line_number),
            )
            .with(evidence)
        }
        Holder::Program(owner, addr) => {
            let holder = match owner {
                Owner::Process { pid, name } => format!("{name} (pid {pid})"),
                _ => "a program".to_owned(),
            };
            let effect = if conflict.port.value.ingress {
                format!(
                    "; the routing mesh takes its connections from outside on {}",
                    host.name
                )
            } else {
                String::new()
            };
            let summary = format!(
                "{holder} on {} listens on {ports}, which {name} publishes{effect}",
                host.name
            );
            let evidence = Evidence::value(
                host.listeners.get()?,
                format!("{holder} listens on {addr}:{ports}"),
            );
            out.report(
                subject_of(service),
                summary,
                quote_stack_line(stack, line_number),
            )
            .with(evidence)
            .severity(severity_for_program(conflict, owner))
        }
    };

    let title = match conflict.holder {
        Holder::Stack(..) => format!("Publish {ports} once"),
        _ => format!("Publish another port for {name}"),
    };
    finding.remedy(edit!(
        "stack/other-port",
        &file_and_line(stack, line_number),
        title,
        name
    ));
    Ok(())
}

fn describe_ports(conflict: &Conflict<'_>) -> String {
    let Conflict {
        port, first, last, ..
    } = conflict;
    // `Protocol` has no variant for SCTP, so such a port has `None`.
    let protocol = port
        .value
        .protocol
        .map_or_else(|| "sctp".to_owned(), |protocol| protocol.to_string());
    if first == last {
        format!("{first}/{protocol}")
    } else {
        format!("{first}-{last}/{protocol}")
    }
}

/// A host port that a program holds is an error. A port of the routing mesh only hides the program from outside,
/// which is a warning, unless it is the SSH port and so every node loses its remote login.
fn severity_for_program(conflict: &Conflict<'_>, owner: &Owner) -> Severity {
    let is_sshd = matches!(owner, Owner::Process { name, .. } if name.starts_with("sshd"));
    let hides_ssh = is_sshd || (conflict.first..=conflict.last).contains(&SSH_PORT);
    if conflict.port.value.ingress && !hides_ssh {
        Severity::Warning
    } else {
        Severity::Error
    }
}

/// Whether `other` is from an earlier deployment of this stack, and so is no rival for a port. If the stack's name is
/// unknown, the same service name in any stack counts.
fn is_earlier_deployment(stack: &Stack, service: &StackService, other: &Service) -> bool {
    match (&stack.name, other.stack()) {
        (Some(name), Some(theirs)) => name == theirs,
        (None, Some(theirs)) => other.name == format!("{theirs}_{}", service.name.value),
        (_, None) => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_deployed_port_counts_only_for_its_protocol() {
        let port = PublishedPort {
            protocol: Some(Protocol::Udp),
            published: 53,
            target: 53,
            ingress: true,
        };
        let services = [Service {
            ports: vec![port],
            ..Service::default()
        }];
        let deployed = index_by_port(&services);
        assert!(deployed.contains_key(&(Some(Protocol::Udp), 53)));
        assert!(!deployed.contains_key(&(Some(Protocol::Tcp), 53)));
    }
}
