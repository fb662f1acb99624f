use std::collections::BTreeSet;
use std::net::IpAddr;
use swarm_facts::balancer::Sandbox;
use swarm_facts::container::{Connect, Container};
use swarm_facts::host::Protocol;
use swarm_facts::link::Outcome;
use swarm_facts::{Gap, GapReason, Host, NodeName, TaskId, TaskState};
use swarm_model::links::gossip::service_discovery::seconds_lasted;
use swarm_model::networks::balancers::LoadBalancer;
use swarm_model::networks::mesh_ports::{PortInMesh, ProtocolCertainty, mesh_ports};
use swarm_model::paths::listening::{ListenerMismatch, find_listener_mismatch};
use swarm_model::paths::startup::start_time;
use swarm_model::{CheckContext, CheckResult, Confidence, Evidence, Findings, Subject, Target};

check! {
    /// A task refuses the connections that the routing mesh makes for a published port.
    ///
    /// ## Why it matters
    /// Every node sends connections for a published port to the tasks of the service in turn. A task that refuses them
    /// fails its share of the requests, while swarm counts it as running. Either its program does not listen on the port,
    /// or the task has lost the rule that translates the published port to the target port. A VPN client in the container
    /// can flush that rule.
    ///
    /// ## How to fix it
    /// If the task is on another node, run swarm-doctor on that node, where it can see the sockets. To restore a lost rule,
    /// replace the task.
    ///
    /// ## When it is wrong
    /// This finding can be wrong while a program without a health check starts. A task is not judged in its first minute,
    /// or in its first ten if its program is known to be slow.
    ///
    /// Source: moby `libnetwork/service_linux.go` (`addRedirectRules`).
    "network/mesh-connection-refused": Error, "a task refuses the connections of the routing mesh";
    healthy "no task refuses the connections of the routing mesh";
    needs Sysctls, Networks, Containers, TaskNetns, Tasks, Nodes;
    shows Published;
    it measures;
    for each Cluster: run
}

/// A refused connection from the load balancer of a node.
struct Refusal<'a> {
    host: &'a Host,
    port: PortInMesh<'a>,
    addr: IpAddr,
    evidence: Evidence,
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let mut reported = BTreeSet::new();
    for host in &ctx.snapshot.hosts {
        let Some(sandboxes) = out.known(host, host.sandboxes.get()) else {
            continue;
        };
        let Some(mut ports) = out.known(host, mesh_ports(host, ctx.known_services())) else {
            continue;
        };
        // A `Shared` port number may belong to another service, so a refusal could be blamed on the wrong one.
        ports.retain(|port| {
            port.protocol == Protocol::Tcp && port.certainty != ProtocolCertainty::Shared
        });

        for (port, Connect { addr, outcome, .. }) in sandboxes
            .iter()
            .flat_map(|sandbox| refused_connections(sandbox, &ports))
        {
            // Every node's load balancer reaches the same tasks, so one finding for each port is enough.
            if reported.contains(&port) {
                continue;
            }

            let evidence = Evidence::value(
                sandboxes,
                format!("from ingress_sbox to {addr}:{}: {outcome}", port.published),
            );
            let refusal = Refusal {
                host,
                port,
                addr: *addr,
                evidence,
            };
            match report_refusal(refusal, ctx, out) {
                Ok(true) => {
                    reported.insert(port);
                }
                Ok(false) => {}
                Err(gap) => out.inconclusive(Subject::Service(port.service.to_owned()), gap),
            }
        }
    }
    Ok(())
}

/// Lists the refused connections, each with its published port. A port that no task accepts counts as unused and is left
/// out, if the task accepts connections on another port.
fn refused_connections<'a>(
    sandbox: &'a Sandbox,
    ports: &[PortInMesh<'a>],
) -> impl Iterator<Item = (PortInMesh<'a>, &'a Connect)> {
    let refused = sandbox.connects.iter().filter(move |connect| {
        matches!(connect.outcome, Outcome::Refused { .. }) && !super::is_unused(sandbox, connect)
    });
    refused.filter_map(move |connect| {
        Some((
            *ports.iter().find(|port| port.published == connect.port)?,
            connect,
        ))
    })
}

/// Explains why the task refuses the connection. Returns whether a finding was reported.
fn report_refusal(
    refusal: Refusal<'_>,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) -> Result<bool, Gap> {
    let Refusal {
        host,
        port,
        addr,
        evidence,
    } = refusal;
    let PortInMesh {
        service,
        published,
        target,
        ..
    } = port;

    let Some(task) = find_started_task(addr, port, host, ctx)? else {
        return Ok(false);
    };
    let StartedTask { node, age, .. } = task;

    let subject = Subject::Service(service.to_owned());
    let Some(task_host) = ctx.snapshot.hosts.iter().find(|host| host.name == *node) else {
        // The task's node was not examined, so its sockets are unknown.
        let summary = format!(
            "the task of {service} on {node} refuses connections to port {target}, the target of its published port {published}"
        );
        out.report(subject, summary, evidence).remedy(remedy!(
            "network/see-sockets",
            node.clone(),
            service
        ));
        return Ok(true);
    };

    let containers = task_host.containers.get()?;
    let Some(container) = containers.iter().find(|it| it.task == *task.id) else {
        return Ok(false);
    };
    let netns = container.netns.get()?;
    match find_listener_mismatch(&netns.listeners, &[addr], target) {
        None => {}
        Some(ListenerMismatch::Silent) => {
            let summary = format!(
                "the task of {service} on {node} listens on no port {age} s after its start, so its published port {published} is closed"
            );
            let remedy = remedy!("network/see-start", Target::AnyManager, service);
            out.report(subject, summary, evidence).remedy(remedy);
            return Ok(true);
        }
        // `service/target-port-closed` reports a program that listens elsewhere.
        Some(_) => return Ok(false),
    }

    // The program listens on the target port, so the redirect to that port must be missing.
    let summary = format!(
        "the task of {service} on {node} has lost the rule that forwards its published port {published} to port {target}"
    );
    out.report(subject, summary, evidence)
        .with(Evidence::value(
            netns,
            format!("{} listens on {target}", container.name),
        ))
        .confidence(Confidence::Medium)
        .remedy(remedy!(
            "network/restore-redirect",
            Target::AnyManager,
            service
        ));
    Ok(true)
}

/// A task that has had the time to open its port.
struct StartedTask<'a> {
    id: &'a TaskId,
    node: &'a NodeName,
    /// In seconds.
    age: i64,
}

/// Finds the task with this address. One that is stopping or still starting is skipped, because it may rightly refuse connections.
fn find_started_task<'a>(
    addr: IpAddr,
    port: PortInMesh<'_>,
    host: &'a Host,
    ctx: &'a CheckContext<'_>,
) -> Result<Option<StartedTask<'a>>, Gap> {
    let tasks = match ctx.snapshot.tasks.get() {
        Err(gap) if matches!(gap.why, GapReason::NotApplicable { .. }) => {
            return find_started_container(addr, port, host);
        }
        tasks => tasks?,
    };
    let Some(task) = tasks
        .iter()
        .find(|task| task.state == TaskState::Running && task.addresses.contains(&addr))
    else {
        return Ok(None);
    };
    let Some(node_id) = &task.node else {
        return Ok(None);
    };
    let Some(node) = ctx.node(node_id)? else {
        return Ok(None);
    };

    let image = ctx
        .known_services()
        .iter()
        .find(|listed| listed.id == task.service)
        .map_or("", |listed| &listed.image);
    let age = seconds_lasted(task.since, host);
    let has_started = task.desired == TaskState::Running && age >= start_time(image).as_secs();
    Ok(has_started.then_some(StartedTask {
        id: &task.id,
        node: &node.name,
        age,
    }))
}

/// A worker knows only the age of its own containers. Any other refusal leaves its answer open, because requests are failing.
fn find_started_container<'a>(
    addr: IpAddr,
    port: PortInMesh<'_>,
    host: &'a Host,
) -> Result<Option<StartedTask<'a>>, Gap> {
    let mut balancers = LoadBalancer::steady(host)?.into_iter();
    let is_in_service = balancers.any(|it| it.network.ingress && it.sends_connections_to(addr));
    // The port may be one for UDP.
    if !is_in_service || port.certainty != ProtocolCertainty::Known {
        return Ok(None);
    }

    let containers = host.containers.get()?;
    let has_address = |container: &&Container| {
        let mut attachments = container.attachments.iter();
        attachments.any(|attachment| attachment.addr == Some(addr))
    };
    let PortInMesh {
        service, published, ..
    } = port;
    let why = match containers.iter().find(has_address) {
        Some(container) => {
            let age = seconds_lasted(container.created, host);
            if age >= start_time(&container.image).as_secs() {
                let (id, node) = (&container.task, &host.name);
                return Ok(Some(StartedTask { id, node, age }));
            }
            let what = format!(
                "a new task of {service} does not accept connections to port {published} yet"
            );
            GapReason::Starting { what }
        }
        None => {
            let what = format!(
                "a task of {service} on another node refuses connections to port {published}; a manager knows whether it is starting"
            );
            GapReason::Undecidable { what }
        }
    };
    let source = containers.source.clone();
    Err(Gap { source, why })
}
