//! Whether each published port answers on each node that should serve it.
//!
//! Each port gets a [`Vital`]: its measured health, with one observation for each hop on the way to the program.
//!
//! 1. A port is not judged if it is not TCP, or if no task is known to run.
//! 2. If all probes connect, the port works, unless one of the tasks refuses the load balancer.
//! 3. If a probe fails, the port may be unused or still starting. Otherwise it is broken, unless a firewall between the nodes
//!    could explain the failure.

use super::balancers::Balancer;
use super::{Component, Health, Vital};
use crate::conditions::observe::Observer;
use crate::conditions::{Basis, State};
use crate::networks::mesh_ports::has_hanging_request;
use crate::paths::listening::{ListenerMismatch, find_listener_mismatch};
use crate::paths::startup::{SET_UP_TIME, time_to_open};
use crate::paths::{Instance, Server, guess_listener_mismatch};
use crate::phrase::{counted, join_names};
use crate::settling::Settling;
use crate::{CheckContext, Condition, Flow, Subject};
use std::collections::{BTreeSet, HashMap};
use swarm_facts::connection::{Client, PortProbe};
use swarm_facts::container::Netns;
use swarm_facts::host::Protocol;
use swarm_facts::link::Outcome;
use swarm_facts::service::{PublishedPort, Service, Task};
use swarm_facts::{Host, NodeName, ServiceId, Source, TaskState};

/// These ports are expected to be open. Others are often closed between nodes on purpose.
const WEB_PORTS: [u16; 2] = [80, 443];

/// More nodes than this are counted instead of named.
const MAX_NAMED_NODES: usize = 3;

/// A published port, with the probes that failed.
#[derive(Debug)]
pub struct TriedPort {
    pub vital: Vital,
    /// `None` if the port works, may still be starting, or does not seem to be used.
    pub failure: Option<PortFailure>,
}

impl TriedPort {
    fn without_failure(vital: Vital) -> Self {
        Self {
            vital,
            failure: None,
        }
    }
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
    /// Whether the program's sockets were read, rather than only its log or its settings.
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

    /// Whether the program refuses the connection, as opposed to something on the way to its open socket.
    fn is_refused_by_program(&self) -> bool {
        let has_open_socket = self.is_seen_inside && self.mismatch.is_none();
        self.is_refused && !has_open_socket
    }
}

type ProbesByWorkload<'a> = HashMap<&'a str, Vec<&'a PortProbe>>;

pub(super) fn measure(ctx: &CheckContext<'_>) -> Vec<TriedPort> {
    // The probes are sent from the first host.
    let Some(manager) = ctx.snapshot.hosts.first() else {
        return Vec::new();
    };
    let mut probes = ProbesByWorkload::new();
    for probe in manager.port_probes.items() {
        if !probe.outcome.is_untested() {
            probes.entry(&probe.service).or_default().push(probe);
        }
    }

    let mut tried = measure_services(manager, &probes, ctx);
    for host in &ctx.snapshot.hosts {
        // The manager probes only its own containers.
        let probes = if host.name == manager.name {
            &probes
        } else {
            &HashMap::new()
        };
        tried.extend(measure_plain_containers(host, probes));
    }
    tried
}

fn measure_services<'a>(
    manager: &'a Host,
    probes: &ProbesByWorkload<'a>,
    ctx: &CheckContext<'a>,
) -> Vec<TriedPort> {
    let Ok(services) = ctx.snapshot.services.get() else {
        return Vec::new();
    };
    let source = manager
        .port_probes
        .get()
        .map_or(&services.source, |probes| &probes.source);
    let mut ingress_balancers = Balancer::all(ctx);
    ingress_balancers.retain(|balancer| balancer.inner.network.ingress);

    let mut tried = Vec::new();
    for service in services.iter().filter(|service| !service.ports.is_empty()) {
        let publisher = Publisher {
            service,
            server: Server::of(service, &[], ctx),
            probes: probes.get(service.name.as_str()).map_or(&[], Vec::as_slice),
            manager,
            ingress_balancers: &ingress_balancers,
            ctx,
        };
        for port in &service.ports {
            tried.extend(publisher.measure(port, source));
        }
    }
    tried
}

fn measure_plain_containers(host: &Host, probes: &ProbesByWorkload<'_>) -> Vec<TriedPort> {
    let Ok(clients) = host.clients.get() else {
        return Vec::new();
    };
    let containers = clients.iter().filter(|client| {
        let is_outside_services = client.service.is_empty();
        let was_examined = client.unseen.is_none();
        is_outside_services && was_examined
    });

    let mut tried = Vec::new();
    for container in containers {
        let probes = probes
            .get(container.name.as_str())
            .map_or(&[][..], Vec::as_slice);
        for &port in container.published.keys() {
            let vital = container_port_vital(container, port, probes, host, &clients.source);
            tried.push(TriedPort::without_failure(vital));
        }
    }
    tried
}

/// A service with published ports.
struct Publisher<'a, 'p> {
    service: &'a Service,
    server: Server<'a>,
    /// The probes of all of the service's ports.
    probes: &'p [&'a PortProbe],
    manager: &'a Host,
    /// The load balancers of the ingress network.
    ingress_balancers: &'p [Balancer<'a>],
    ctx: &'p CheckContext<'a>,
}

impl Publisher<'_, '_> {
    /// Measures one port. Returns `None` for SCTP.
    fn measure(&self, port: &PublishedPort, source: &Source) -> Option<TriedPort> {
        let name = &self.service.name;
        let protocol = port.protocol?;
        let part = Component::Port {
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
        vital.record_hop(
            Condition::Settings,
            self.service.into(),
            State::Holds,
            format!("by {name}, {nodes}"),
        );

        if let Some(reason) = self.reason_not_to_try(&mut vital, protocol) {
            return Some(TriedPort::without_failure(
                vital.with_health(Health::NotTried, reason),
            ));
        }

        let probes = probes_of_port(self.probes, port.published);
        for balancer in self.balancers_of(port) {
            vital.hops.extend(balancer.backends(name));
            vital.hops.extend(balancer.delivery(name, port.published));
        }
        note_probes(&mut vital, &probes);
        self.note_listener(&mut vital, port, &probes);

        if probes.iter().all(|probe| probe.outcome == Outcome::Open) {
            Some(TriedPort::without_failure(
                self.judge_passed_probes(vital, port, &probes),
            ))
        } else {
            Some(self.judge_failed_probes(vital, port, &probes))
        }
    }

    /// Says why probes cannot show whether the port works. If no task runs, also notes that in the vital.
    fn reason_not_to_try(&self, vital: &mut Vital, protocol: Protocol) -> Option<&'static str> {
        if self.ctx.snapshot.tasks.get().is_err() {
            return Some("its tasks were not seen");
        }
        if self.server.instances.is_empty() {
            vital.record_hop(
                Condition::Published,
                self.service.into(),
                State::Broken,
                "no task runs",
            );
            vital.is_unused = !self.ctx.state_of(self.service).lacks_tasks();
            return Some("no task runs");
        }
        if protocol != Protocol::Tcp {
            return Some("only a request in its own protocol gets an answer from a UDP port");
        }
        None
    }

    fn balancers_of(&self, port: &PublishedPort) -> &[Balancer<'_>] {
        if port.ingress {
            self.ingress_balancers
        } else {
            &[]
        }
    }

    /// Notes whether the tasks listen on the target port.
    fn note_listener(&self, vital: &mut Vital, port: &PublishedPort, probes: &[&PortProbe]) {
        let namespaces: Vec<_> = self
            .server
            .instances
            .iter()
            .filter_map(|task| task.netns)
            .collect();
        let all_probes_pass =
            !probes.is_empty() && probes.iter().all(|probe| probe.outcome == Outcome::Open);
        let is_answered =
            all_probes_pass || vital.probe_passed(Condition::Mesh, &self.service.into());

        let (state, evidence) = match namespaces.iter().find_map(|netns| mismatch_in(netns, port)) {
            Some(mismatch) => (State::Broken, format!("it listens {mismatch}")),
            None if namespaces.is_empty() && !is_answered => (
                State::Unknown,
                super::connections::note_unexamined_node(&self.server, vital, self.ctx),
            ),
            None => (State::Holds, format!("published as {}", port.published)),
        };
        let hop = vital.record_hop(Condition::Published, self.service.into(), state, evidence);
        hop.object = Some(port.target.to_string());
    }

    fn judge_passed_probes(
        &self,
        mut vital: Vital,
        port: &PublishedPort,
        probes: &[&PortProbe],
    ) -> Vital {
        let name = &self.service.name;
        let number = port.published;

        // A probe through the mesh reaches only one task, so a task that refuses the load balancer counts too.
        if let Some(task) = self.find_refusing_task(port) {
            if self.ctx.age_of(task.since) < time_to_open(&self.service.image, port.target, None) {
                return vital.with_health(
                    Health::Starting,
                    format!("a new task of {name} does not listen yet"),
                );
            }
            vital.may_recover = true;
            return vital.with_health(
                Health::Broken,
                format!("a task of {name} refuses connections to port {number}"),
            );
        }

        // The probes use IPv4. Only the operator knows whether the clients that use IPv6 matter.
        if port.ingress
            && let Some(host) = self.find_hanging_ipv6_request(number)
        {
            let why = format!(
                "a request over IPv6 has just got no answer from port {number} on {}",
                host.name
            );
            return vital.with_health(Health::NotTried, why).blocking();
        }

        let nodes = match probes.len() {
            // Neither a probe nor a load balancer was seen, so the vital stays untried.
            0 if port.ingress && self.ingress_balancers.is_empty() => return vital,
            0 => return vital.with_health(Health::NotTried, "no node was probed"),
            1..=MAX_NAMED_NODES => {
                join_names(&Vec::from_iter(probes.iter().map(|probe| &probe.node)))
            }
            many => counted(many, "node"),
        };
        vital.with_health(
            Health::Holds,
            format!("port {number} accepts connections on {nodes}"),
        )
    }

    fn find_refusing_task(&self, port: &PublishedPort) -> Option<&Task> {
        let running = self
            .ctx
            .tasks_of(self.service)
            .filter(|task| task.desired == TaskState::Running && task.state == TaskState::Running);
        self.balancers_of(port)
            .iter()
            .flat_map(|balancer| balancer.refusals(port.published))
            .find_map(|refusal| {
                running
                    .clone()
                    .find(|task| task.addresses.contains(&refusal.addr))
            })
    }

    fn find_hanging_ipv6_request(&self, port: u16) -> Option<&Host> {
        self.ctx.snapshot.hosts.iter().find(|host| {
            let mut listeners = host.listeners.peek().into_iter().flatten();
            listeners.any(|socket| socket.port == port && has_hanging_request(socket))
        })
    }

    fn judge_failed_probes(
        &self,
        mut vital: Vital,
        port: &PublishedPort,
        probes: &[&PortProbe],
    ) -> TriedPort {
        let name = &self.service.name;
        let number = port.published;
        let (passed, mut failed): (Vec<&PortProbe>, Vec<&PortProbe>) = probes
            .iter()
            .partition(|probe| probe.outcome == Outcome::Open);
        // Only the first failed probe is analysed, so put refusals in front.
        failed.sort_by_key(|probe| !matches!(probe.outcome, Outcome::Refused { .. }));

        let node = &failed[0].node;
        let tasks = self
            .server
            .instances
            .iter()
            .filter(|task| port.ingress || task.node.as_ref() == Some(node));
        // In host mode only the tasks on the probed node count. If it has none, the port stays untried.
        let Some(youngest) = tasks.min_by_key(|task| task.age) else {
            return TriedPort::without_failure(vital);
        };
        let failure = self.analyse_failure(port, &failed, youngest);

        if passed.is_empty() && self.may_be_unused(&failure, node) {
            vital.is_unused = true;
            let why = format!("{name} serves another port, and may not use port {number}");
            return TriedPort::without_failure(vital.with_health(Health::NotTried, why));
        }
        if self.may_be_starting(&failure, youngest) {
            let why =
                format!("{name} has just started, and its port {number} accepts no connection yet");
            return TriedPort::without_failure(
                vital
                    .with_health(Health::Starting, why)
                    .blocking_if(passed.is_empty()),
            );
        }

        TriedPort {
            vital: self.judge_failure(vital, &failure, &passed),
            failure: Some(failure),
        }
    }

    fn analyse_failure(
        &self,
        port: &PublishedPort,
        failed: &[&PortProbe],
        task: &Instance<'_>,
    ) -> PortFailure {
        let first = failed[0];
        let is_refused = matches!(first.outcome, Outcome::Refused { .. });
        let netns = self.server.instances.iter().find_map(|task| task.netns);

        // The probed address of the node stands in for the task's own address when looking for a socket that accepts the connection.
        let task = Instance {
            addrs: vec![first.addr.ip()],
            ..task.clone()
        };
        let mismatch = match netns {
            _ if !is_refused => None,
            Some(netns) => find_listener_mismatch(&netns.listeners, &task.addrs, port.target),
            None => guess_listener_mismatch(&self.server, &task, port.target),
        };

        PortFailure {
            service: self.service.id.clone(),
            port: port.clone(),
            probes: failed.iter().copied().cloned().collect(),
            is_refused,
            mismatch,
            is_seen_inside: netns.is_some(),
        }
    }

    /// A proxy may publish a port that it does not use yet, such as 443 before it has a certificate.
    fn may_be_unused(&self, failure: &PortFailure, node: &NodeName) -> bool {
        let serves_other_port = self
            .probes
            .iter()
            .any(|probe| probe.node == *node && probe.outcome == Outcome::Open);
        let binds_wrong_address = matches!(failure.mismatch, Some(ListenerMismatch::Elsewhere(_)));
        failure.is_refused_by_program() && serves_other_port && !binds_wrong_address
    }

    fn may_be_starting(&self, failure: &PortFailure, youngest: &Instance<'_>) -> bool {
        let grace = if failure.is_refused_by_program() {
            time_to_open(
                &self.service.image,
                failure.port.target,
                failure.mismatch.as_ref(),
            )
        } else {
            SET_UP_TIME
        };
        let is_new = youngest.age.is_none_or(|age| age < grace.as_secs());
        // A changing swarm excuses the failure only if the program is not known to listen elsewhere or nowhere.
        is_new || (failure.mismatch.is_none() && self.is_swarm_changing(&failure.probes))
    }

    fn judge_failure(
        &self,
        mut vital: Vital,
        failure: &PortFailure,
        passed: &[&PortProbe],
    ) -> Vital {
        let name = &self.service.name;
        let number = failure.port.published;
        let nodes = failure.nodes();
        let verb = if failure.is_refused {
            "refuses connections"
        } else {
            "does not answer"
        };
        let symptom = format!("port {number} of {name} {verb} on {}", join_names(&nodes));

        vital.may_recover = failure.is_refused_by_program()
            && matches!(failure.mismatch, None | Some(ListenerMismatch::Silent));
        let unexamined = nodes.into_iter().filter(|node| !self.ctx.is_examined(node));
        vital.elsewhere.extend(unexamined.cloned());

        if self.fails_for_clients(failure, passed) {
            return vital.with_health(Health::Broken, symptom);
        }

        let why = format!("{symptom}, so it is unknown whether clients reach it");
        vital
            .with_health(Health::NotTried, why)
            .blocking_if(failure.is_refused || failure.is_of_web())
    }

    /// Whether the failed probes prove that clients fail too. Between two nodes, a firewall may reject a probe and still let
    /// clients in, so a failure on the probing node itself counts for more.
    fn fails_for_clients(&self, failure: &PortFailure, passed: &[&PortProbe]) -> bool {
        let interfaces = self.manager.interfaces.items();
        let fails_locally = failure.probes.iter().any(|probe| {
            interfaces
                .iter()
                .any(|interface| interface.holds(probe.addr.ip()))
        });

        if failure.is_refused {
            let is_host_mode = !failure.port.ingress;
            let fails_everywhere = passed.is_empty();
            is_host_mode || fails_everywhere || fails_locally || failure.is_of_web()
        } else {
            // Silence is what a firewall that drops packets causes, so it needs both signs.
            fails_locally && failure.is_of_web()
        }
    }

    /// Whether tasks are coming and going, or the nodes of all these probes have only just joined or returned.
    fn is_swarm_changing(&self, failed: &[PortProbe]) -> bool {
        let ctx = self.ctx;
        let settling = Settling::new(ctx);
        let is_recent = |time: Option<_>| time.is_some() && ctx.age_of(time).abs() < SET_UP_TIME;

        let are_tasks_changing = ctx.tasks_of(self.service).any(|task| {
            let is_stopping =
                task.state == TaskState::Running && task.desired != TaskState::Running;
            is_stopping || is_recent(task.since)
        });
        if are_tasks_changing || self.service.update_state().is_in_progress() {
            return true;
        }

        let nodes = ctx.snapshot.nodes.items();
        failed.iter().all(|probe| {
            settling.awaits(&probe.node)
                || nodes
                    .iter()
                    .any(|node| node.name == probe.node && is_recent(node.updated))
        })
    }
}

/// Says why the sockets of a task refuse connections to the target port, if they do.
fn mismatch_in(netns: &Netns, port: &PublishedPort) -> Option<ListenerMismatch> {
    let addrs: Vec<_> = netns
        .interfaces
        .iter()
        .flat_map(|interface| &interface.addresses)
        .map(|address| address.addr)
        .filter(|addr| addr.is_ipv4() && !addr.is_loopback())
        .collect();
    find_listener_mismatch(&netns.listeners, &addrs, port.target)
}

fn probes_of_port<'a>(probes: &[&'a PortProbe], port: u16) -> Vec<&'a PortProbe> {
    probes
        .iter()
        .copied()
        .filter(|probe| probe.addr.port() == port)
        .collect()
}

fn note_probes(vital: &mut Vital, probes: &[&PortProbe]) {
    for PortProbe { node, outcome, .. } in probes {
        let (state, evidence) = match outcome {
            Outcome::Open => (State::Holds, format!("on {node}")),
            _ => (State::Broken, format!("on {node}: {outcome}")),
        };
        let hop = vital.record_hop(
            Condition::Entrance,
            Subject::Node(node.clone()),
            state,
            evidence,
        );
        hop.basis = Basis::Probe;
    }
}

/// Measures a port of a plain container. Only the ports of proxies are probed, and a check has to say whether a failure matters.
fn container_port_vital(
    container: &Client,
    number: u16,
    probes: &[&PortProbe],
    host: &Host,
    source: &Source,
) -> Vital {
    let name = &container.name;
    let target_port = container.published[&number];
    let subject = Subject::workload(name);
    let mut vital = Vital::new(
        Component::tcp_port(name, number),
        Observer::on(host),
        source,
    );
    vital.record_hop(
        Condition::Settings,
        subject.clone(),
        State::Holds,
        format!("by the container {name}, on {}", host.name),
    );
    let probes = probes_of_port(probes, number);
    note_probes(&mut vital, &probes);

    let addrs = container
        .attachments
        .iter()
        .filter_map(|attachment| attachment.addr)
        .chain(container.outer_address);
    let (state, evidence) =
        match find_listener_mismatch(&container.listeners, &Vec::from_iter(addrs), target_port) {
            Some(mismatch) => (State::Broken, format!("it listens {mismatch}")),
            None => (State::Holds, "its socket was seen".to_owned()),
        };
    let hop = vital.record_hop(Condition::Published, subject, state, evidence);
    hop.object = Some(target_port.to_string());

    let failure = vital.failed_hops().next().map(|hop| hop.evidence.clone());
    match failure {
        Some(evidence) => vital.with_health(Health::NotTried, evidence),
        None if probes.is_empty() => Vital {
            is_unused: true,
            ..vital
        },
        None => vital.with_health(
            Health::Holds,
            format!("port {number} accepts connections on {}", host.name),
        ),
    }
}
