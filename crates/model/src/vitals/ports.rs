//! Whether each published port answers on each node that should serve it.

use super::balancers::Balancer;
use super::{Health, Part, Vital};
use crate::conditions::observe::Observer;
use crate::conditions::{Basis, State};
use crate::networks::mesh_ports::has_hanging_request;
use crate::paths::listening::{ListenerMismatch, deaf};
use crate::paths::startup::{SET_UP_TIME, time_to_open};
use crate::paths::{Instance, Server, unseen_reason};
use crate::phrase::{counted, join_names};
use crate::settling::Settling;
use crate::{CheckContext, Condition, Flow, Subject};
use std::collections::{BTreeSet, HashMap};
use swarm_facts::connection::{Client, PortProbe};
use swarm_facts::host::Protocol;
use swarm_facts::link::Outcome;
use swarm_facts::service::{PublishedPort, Service};
use swarm_facts::{Host, NodeName, ServiceId, Source, TaskState};

/// Other ports are often closed to the nodes on purpose.
const WEB_PORTS: [u16; 2] = [80, 443];

/// A published port, with the probes that failed.
#[derive(Debug)]
pub struct TriedPort {
    pub vital: Vital,
    /// `None` while it may be starting, and if the service does not seem to use the port.
    pub failure: Option<PortFailure>,
}

#[derive(Debug)]
pub struct PortFailure {
    pub service: ServiceId,
    pub port: PublishedPort,
    pub probes: Vec<PortProbe>,
    /// Whether a node refused the connection. Otherwise none of them answered at all.
    pub is_refused: bool,
    /// Where the program listens instead.
    pub mismatch: Option<ListenerMismatch>,
    /// Whether its sockets show that, and not only its output or its settings.
    pub is_seen_inside: bool,
}

impl PortFailure {
    pub fn is_of_web(&self) -> bool {
        WEB_PORTS.contains(&self.port.published)
    }

    pub fn nodes(&self) -> Vec<&NodeName> {
        BTreeSet::from_iter(self.probes.iter().map(|probe| &probe.node))
            .into_iter()
            .collect()
    }
}

pub(super) fn measure(ctx: &CheckContext<'_>) -> Vec<TriedPort> {
    let Some(manager) = ctx.snapshot.hosts.first() else {
        return Vec::new();
    };
    let mut probes: HashMap<&str, Vec<&PortProbe>> = HashMap::new();
    for probe in manager
        .port_probes
        .items()
        .iter()
        .filter(|probe| !probe.outcome.is_untested())
    {
        probes.entry(&probe.service).or_default().push(probe);
    }
    let probes_of = |name: &str| probes.get(name).map_or(&[][..], Vec::as_slice);
    let mut mesh = Balancer::all(ctx);
    mesh.retain(|balancer| balancer.network.ingress);

    let mut tried = Vec::new();
    if let Ok(services) = ctx.snapshot.services.get() {
        let source = manager
            .port_probes
            .get()
            .map_or(&services.source, |probes| &probes.source);
        for service in services.iter().filter(|service| !service.ports.is_empty()) {
            let server = Server::of(service, &[], ctx);
            let publisher = Publisher {
                service,
                server,
                probes: probes_of(&service.name),
                manager,
                mesh: &mesh,
                ctx,
            };
            tried.extend(
                service
                    .ports
                    .iter()
                    .filter_map(|port| publisher.measure(port, source)),
            );
        }
    }
    for host in &ctx.snapshot.hosts {
        let Ok(clients) = host.clients.get() else {
            continue;
        };
        for container in clients
            .iter()
            .filter(|client| client.service.is_empty() && client.unseen.is_none())
        {
            let probes = if host.name == manager.name {
                probes_of(&container.name)
            } else {
                &[]
            };
            let vitals = container
                .published
                .keys()
                .map(|port| of_container(container, *port, probes, host, &clients.source));
            tried.extend(vitals.map(|vital| TriedPort {
                vital,
                failure: None,
            }));
        }
    }
    tried
}

/// A service with published ports.
struct Publisher<'a, 'p> {
    service: &'a Service,
    server: Server<'a>,
    /// Those of all its ports.
    probes: &'p [&'a PortProbe],
    manager: &'a Host,
    mesh: &'p [Balancer<'a>],
    ctx: &'p CheckContext<'a>,
}

impl Publisher<'_, '_> {
    /// `None` for a port of SCTP.
    fn measure(&self, port: &PublishedPort, source: &Source) -> Option<TriedPort> {
        let (name, protocol) = (&self.service.name, port.protocol?);
        let part = Part::Port {
            workload: name.clone(),
            port: Flow {
                protocol,
                port: port.published,
            },
        };
        let mut vital = Vital::new(part, Observer::on(self.manager), source);
        vital.is_in_mesh = port.ingress;
        let nodes = if port.ingress {
            "on every node"
        } else {
            "only on the nodes of its tasks"
        };
        vital.saw(
            Condition::Settings,
            self.service.into(),
            State::Holds,
            format!("by {name}, {nodes}"),
        );
        let untried = |vital: Vital, why: &str| {
            Some(TriedPort {
                vital: vital.with(Health::NotTried, why),
                failure: None,
            })
        };
        if self.ctx.snapshot.tasks.get().is_err() {
            return untried(vital, "its tasks were not seen");
        }
        if self.server.instances.is_empty() {
            vital.saw(
                Condition::Published,
                self.service.into(),
                State::Broken,
                "no task runs",
            );
            vital.is_unused = !self.ctx.state_of(self.service).lacks_tasks();
            return untried(vital, "no task runs");
        }
        if protocol != Protocol::Tcp {
            return untried(
                vital,
                "only a request in its own protocol gets an answer from a UDP port",
            );
        }

        let own: Vec<&PortProbe> = self
            .probes
            .iter()
            .copied()
            .filter(|probe| probe.addr.port() == port.published)
            .collect();
        if port.ingress {
            for balancer in self.mesh.iter() {
                let hops = [
                    balancer.backends(name),
                    balancer.delivery(name, port.published),
                ];
                hops.into_iter()
                    .flatten()
                    .for_each(|hop| _ = vital.add(hop));
            }
        }
        note_probes(&mut vital, &own);
        self.note_listener(&mut vital, port, &own);
        Some(if own.iter().all(|probe| probe.outcome == Outcome::Open) {
            TriedPort {
                vital: self.without_failed_probe(vital, port, &own),
                failure: None,
            }
        } else {
            self.with_failed_probe(vital, port, &own)
        })
    }

    /// Notes whether the tasks listen where the port leads.
    fn note_listener(&self, vital: &mut Vital, port: &PublishedPort, probes: &[&PortProbe]) {
        let seen: Vec<_> = self
            .server
            .instances
            .iter()
            .filter_map(|task| mismatch_in(task, port))
            .collect();
        let is_answered = !probes.is_empty()
            && probes.iter().all(|probe| probe.outcome == Outcome::Open)
            || vital
                .probe_passed(Condition::Mesh, &self.service.into())
                .is_some();
        let (state, evidence) = match seen.iter().flatten().next() {
            Some(mismatch) => (State::Broken, format!("it listens {mismatch}")),
            None if seen.is_empty() && !is_answered => (
                State::Unknown,
                super::connections::unexamined(&self.server, vital, self.ctx),
            ),
            None => (State::Holds, format!("published as {}", port.published)),
        };
        vital
            .saw(Condition::Published, self.service.into(), state, evidence)
            .object = Some(port.target.to_string());
    }

    /// A probe of the mesh reaches only one task, so a task that refuses the load balancer counts too.
    fn without_failed_probe(
        &self,
        vital: Vital,
        port: &PublishedPort,
        probes: &[&PortProbe],
    ) -> Vital {
        let (name, number) = (&self.service.name, port.published);
        let balancers = if port.ingress { self.mesh } else { &[] };
        let refusals = balancers
            .iter()
            .flat_map(|balancer| balancer.refusals(number));
        let mut refusing = refusals.filter_map(|refusal| {
            let mut running = self
                .ctx
                .tasks_of(self.service)
                .filter(|task| task.desired == TaskState::Running);
            running.find(|task| {
                task.state == TaskState::Running && task.addresses.contains(&refusal.addr)
            })
        });
        if let Some(task) = refusing.next() {
            if self.ctx.age_of(task.since) < time_to_open(&self.service.image, port.target, None) {
                return vital.with(
                    Health::Starting,
                    format!("a new task of {name} does not listen yet"),
                );
            }
            let vital = Vital {
                may_recover: true,
                ..vital
            };
            return vital.with(
                Health::Broken,
                format!("a task of {name} refuses connections to port {number}"),
            );
        }
        // The probes use IPv4. Only the operator knows whether the clients that use IPv6 matter.
        for host in &self.ctx.snapshot.hosts {
            let mut listeners = host.listeners.peek().into_iter().flatten();
            if port.ingress
                && listeners.any(|socket| socket.port == number && has_hanging_request(socket))
            {
                let why = format!(
                    "a request over IPv6 has just got no answer from port {number} on {}",
                    host.name
                );
                return vital.with(Health::NotTried, why).open_if(true);
            }
        }
        let nodes = match probes.len() {
            0 if port.ingress && self.mesh.is_empty() => return vital,
            0 => return vital.with(Health::NotTried, "no node was probed"),
            1..=3 => join_names(&Vec::from_iter(probes.iter().map(|probe| &probe.node))),
            many => counted(many, "node"),
        };
        vital.with(
            Health::Holds,
            format!("port {number} accepts connections on {nodes}"),
        )
    }

    fn with_failed_probe(
        &self,
        mut vital: Vital,
        port: &PublishedPort,
        probes: &[&PortProbe],
    ) -> TriedPort {
        let (name, number) = (&self.service.name, port.published);
        let (open, mut failed): (Vec<&PortProbe>, Vec<&PortProbe>) = probes
            .iter()
            .partition(|probe| probe.outcome == Outcome::Open);
        failed.sort_by_key(|probe| !matches!(probe.outcome, Outcome::Refused { .. }));
        let first = failed[0];
        let is_refused = matches!(first.outcome, Outcome::Refused { .. });
        let behind = self
            .server
            .instances
            .iter()
            .filter(|task| port.ingress || task.node.as_ref() == Some(&first.node));
        let Some(task) = behind.min_by_key(|task| task.age) else {
            return TriedPort {
                vital,
                failure: None,
            };
        };

        // Any address stands for the one at which the connection arrives.
        let task = Instance {
            addrs: vec![first.addr.ip()],
            ..task.clone()
        };
        let inside = self.server.instances.iter().find_map(|task| task.netns);
        let sockets = inside.map(|netns| deaf(&netns.listeners, &task.addrs, port.target));
        let mismatch = match &sockets {
            _ if !is_refused => None,
            Some(seen) => seen.clone(),
            None => unseen_reason(&self.server, &task, port.target),
        };
        // A proxy may publish a port that it does not use yet, such as 443 before it has a certificate.
        let serves_another = self
            .probes
            .iter()
            .any(|other| other.node == first.node && other.outcome == Outcome::Open);
        if is_refused
            && serves_another
            && sockets != Some(None)
            && !matches!(mismatch, Some(ListenerMismatch::Elsewhere(_)))
        {
            vital.is_unused = true;
            let why = format!("{name} serves another port, and may not use port {number}");
            return TriedPort {
                vital: vital.with(Health::NotTried, why),
                failure: None,
            };
        }

        let is_of_program = is_refused && sockets != Some(None);
        let time = if is_of_program {
            time_to_open(&self.service.image, port.target, mismatch.as_ref())
        } else {
            SET_UP_TIME
        };
        if task.age < Some(time.as_secs()) || mismatch.is_none() && self.is_in_flux(&failed) {
            let what =
                format!("{name} has just started, and its port {number} accepts no connection yet");
            return TriedPort {
                vital: vital.with(Health::Starting, what).open_if(open.is_empty()),
                failure: None,
            };
        }

        let failure = PortFailure {
            service: self.service.id.clone(),
            port: port.clone(),
            probes: failed.iter().copied().cloned().collect(),
            is_refused,
            mismatch,
            is_seen_inside: sockets.is_some(),
        };
        let verb = if is_refused {
            "refuses connections"
        } else {
            "does not answer"
        };
        let seen = format!(
            "port {number} of {name} {verb} on {}",
            join_names(&failure.nodes())
        );
        // Between two nodes, a firewall may turn away the doctor and let clients in. Nothing is between a node and itself.
        let own_addresses = self.manager.interfaces.items();
        let fails_here = failed
            .iter()
            .any(|probe| own_addresses.iter().any(|own| own.holds(probe.addr.ip())));
        let is_broken = if is_refused {
            !port.ingress || open.is_empty() || fails_here || failure.is_of_web()
        } else {
            fails_here && failure.is_of_web()
        };
        vital.may_recover =
            is_of_program && matches!(failure.mismatch, None | Some(ListenerMismatch::Silent));
        vital.elsewhere.extend(
            failure
                .nodes()
                .into_iter()
                .filter(|node| !self.ctx.is_examined(node))
                .cloned(),
        );
        let vital = if is_broken {
            vital.with(Health::Broken, seen)
        } else {
            let why = format!("{seen}, so it is unknown whether clients reach it");
            vital
                .with(Health::NotTried, why)
                .open_if(is_refused || failure.is_of_web())
        };
        TriedPort {
            vital,
            failure: Some(failure),
        }
    }

    /// Whether tasks come and go, or a node of these probes has only just joined or returned.
    fn is_in_flux(&self, failed: &[&PortProbe]) -> bool {
        let ctx = self.ctx;
        let is_recent = |at: Option<_>| at.is_some() && ctx.age_of(at).abs() < SET_UP_TIME;
        let settling = Settling::new(ctx);
        let is_new = |probe: &&PortProbe| {
            let mut nodes = ctx.snapshot.nodes.items().iter();
            settling.awaits(&probe.node)
                || nodes.any(|node| node.name == probe.node && is_recent(node.updated))
        };
        self.service.update_state().is_in_progress()
            || ctx.tasks_of(self.service).any(|task| {
                is_recent(task.since)
                    || task.state == TaskState::Running && task.desired != task.state
            })
            || failed.iter().all(is_new)
    }
}

/// Why a task refuses connections for the port; `None` if its sockets were not seen.
fn mismatch_in(task: &Instance<'_>, port: &PublishedPort) -> Option<Option<ListenerMismatch>> {
    let netns = task.netns?;
    let addrs = netns
        .interfaces
        .iter()
        .flat_map(|interface| &interface.addresses)
        .map(|own| own.addr);
    let addrs: Vec<_> = addrs
        .filter(|addr| addr.is_ipv4() && !addr.is_loopback())
        .collect();
    Some(deaf(&netns.listeners, &addrs, port.target))
}

fn note_probes(vital: &mut Vital, probes: &[&PortProbe]) {
    for PortProbe { node, outcome, .. } in probes {
        let state = if *outcome == Outcome::Open {
            State::Holds
        } else {
            State::Broken
        };
        let evidence = if state == State::Holds {
            format!("on {node}")
        } else {
            format!("on {node}: {outcome}")
        };
        vital
            .saw(
                Condition::Entrance,
                Subject::Node(node.clone()),
                state,
                evidence,
            )
            .basis = Basis::Probe;
    }
}

/// A port of a container outside any service. Only that of a proxy is probed, and a check has to say whether a failure matters.
fn of_container(
    container: &Client,
    number: u16,
    probes: &[&PortProbe],
    host: &Host,
    source: &Source,
) -> Vital {
    let (name, inside) = (&container.name, container.published[&number]);
    let part = Part::tcp_port(name, number);
    let (mut vital, subject) = (
        Vital::new(part, Observer::on(host), source),
        Subject::workload(name),
    );
    vital.saw(
        Condition::Settings,
        subject.clone(),
        State::Holds,
        format!("by the container {name}, on {}", host.name),
    );
    let own: Vec<&PortProbe> = probes
        .iter()
        .copied()
        .filter(|probe| probe.addr.port() == number)
        .collect();
    note_probes(&mut vital, &own);
    let addrs = container
        .attachments
        .iter()
        .filter_map(|own| own.addr)
        .chain(container.outer_address);
    let (state, evidence) = match deaf(&container.listeners, &Vec::from_iter(addrs), inside) {
        Some(mismatch) => (State::Broken, format!("it listens {mismatch}")),
        None => (State::Holds, "its socket was seen".to_owned()),
    };
    vital
        .saw(Condition::Published, subject, state, evidence)
        .object = Some(inside.to_string());
    let failure = vital.failed_hops().next().map(|hop| hop.evidence.clone());
    match failure {
        Some(evidence) => vital.with(Health::NotTried, evidence),
        None if own.is_empty() => Vital {
            is_unused: true,
            ..vital
        },
        None => vital.with(
            Health::Holds,
            format!("port {number} accepts connections on {}", host.name),
        ),
    }
}
