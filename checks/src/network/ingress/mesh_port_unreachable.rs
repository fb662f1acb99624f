use super::services_with_held_ports;
use swarm_facts::container::Connect;
use swarm_facts::firewall::{self, Direction, Link, Packet, evaluate};
use swarm_facts::host::Protocol;
use swarm_facts::link::Outcome;
use swarm_facts::network::VirtualServer;
use swarm_facts::{Gap, Host, TaskState};
use swarm_model::firewall::rule_owner::render_rule;
use swarm_model::networks::backend::Balancing;
use swarm_model::networks::balancers::LoadBalancer;
use swarm_model::networks::gateway_bridge::working_gateway_bridge;
use swarm_model::phrase::joined;
use swarm_model::vitals::InferredFailure;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Flow};

check! {
    /// A published port does not answer through the load balancer of this node, while the tasks answer directly.
    ///
    /// ## Why it matters
    /// Clients that connect to this node get no answer, although every task runs. The check connects twice: from the namespace
    /// `ingress_sbox` straight to each task, and from the node through that namespace. If only the second fails, the load balancer
    /// is at fault, whether the engine has built it with IPVS or with nftables. Other checks look for the reason in its tables.
    ///
    /// ## How to fix it
    /// Restart the engine of the node: it creates the load balancer again.
    ///
    /// ## When it is wrong
    /// A connection has to fail twice, half a second apart, so this finding can be wrong if the engine takes longer to set up a
    /// new task. Only TCP ports are tried. The check does not apply if the node's firewall stops its own connections to
    /// docker_gwbridge.
    ///
    /// Source: moby `libnetwork/service_linux.go`; moby#53125.
    "network/mesh-port-unreachable": Error, "a published port does not answer through the routing mesh, while its tasks do";
    healthy "connections pass the load balancer of the routing mesh";
    needs Sysctls, Networks, Sockets, Interfaces, Firewall, Info, DaemonJson, EngineProcess;
    shows MeshBalancer;
    it measures;
    for each Host: run
}

const ROOT_UID: u32 = 0;

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let sandboxes = host.sandboxes.get()?;
    let mut balancers = LoadBalancer::steady(host)?.into_iter();
    let Some(balancer) = balancers
        .find(|balancer| balancer.network.ingress && !balancer.sandbox.connects_through.is_empty())
    else {
        return Err(
            sandboxes.not_applicable("no published port was tried through the routing mesh")
        );
    };

    let mut failures = Vec::new();
    for attempt in &balancer.sandbox.connects_through {
        if let Some(Some(server)) = out.known(host, find_failed_server(attempt, balancer, ctx)) {
            failures.push((server, attempt));
        }
    }
    report(host, &failures, out)
}

/// The service of a failed connection, if nothing but the load balancer explains the failure.
fn find_failed_server<'a>(
    attempt: &Connect,
    balancer: LoadBalancer<'a>,
    ctx: &CheckContext<'_>,
) -> Result<Option<&'a VirtualServer>, Gap> {
    let LoadBalancer {
        host,
        network,
        sandbox,
        ..
    } = balancer;
    let mut servers = network.servers.iter();
    let Some(server) = servers.find(|server| network.publishes(&server.service, attempt.port))
    else {
        return Ok(None);
    };
    if attempt.outcome == Outcome::Open || attempt.outcome.is_untested() {
        return Ok(None);
    }

    let direct = sandbox.connects.iter();
    let direct = Vec::from_iter(direct.filter(|connect| connect.port == attempt.port));
    let has_failing_task = direct.iter().any(|task| task.outcome != Outcome::Open);
    // Of many tasks only some are tried, and the refusal may have come from another one.
    let may_be_refused_by_task =
        matches!(attempt.outcome, Outcome::Refused { .. }) && direct.len() < server.tasks.len();
    let is_unpublished = services_with_held_ports(host, ctx)?.contains(&server.service.as_str());
    if has_failing_task || may_be_refused_by_task || is_unpublished {
        return Ok(None);
    }

    ensure_firewall_allows(attempt, host)?;
    Ok(has_task_in_service(server, balancer, ctx)?.then_some(server))
}

/// A load balancer rightly has no backend while all tasks of a service are stopping, and these tasks may still answer directly.
fn has_task_in_service(
    server: &VirtualServer,
    balancer: LoadBalancer<'_>,
    ctx: &CheckContext<'_>,
) -> Result<bool, Gap> {
    let mut tasks = server.tasks.iter();
    if balancer.lacks_redirect() || tasks.any(|task| balancer.is_in_service(*task)) {
        return Ok(true);
    }
    if balancer.balancing == Balancing::Ipvs {
        return Ok(false);
    }

    // The maps of nftables have no trace of a stopping task, so the managers have to say whether it is one.
    let (Some(services), Some(tasks)) = (ctx.snapshot.services.peek(), ctx.snapshot.tasks.peek())
    else {
        return Err(balancer.host.sandboxes.get()?.undecidable(format!(
            "a published port of {} does not answer through the routing mesh, and only a manager knows whether its tasks are stopping",
            server.service
        )));
    };
    // The tasks of a removed service stop without being listed.
    let Some(service) = services
        .iter()
        .find(|service| service.name == server.service)
    else {
        return Ok(false);
    };
    let mut running = tasks
        .iter()
        .filter(|task| task.desired == TaskState::Running && task.state == TaskState::Running);
    Ok(!service.update_state().is_in_progress()
        && running.any(|task| {
            task.addresses
                .iter()
                .any(|addr| server.tasks.contains(addr))
        }))
}

/// Clients' packets are forwarded to the load balancer. Ours come from the node itself, so they pass other chains.
fn ensure_firewall_allows(attempt: &Connect, host: &Host) -> CheckResult {
    let ruleset = host.firewall.get()?;
    let Some((bridge, own)) = working_gateway_bridge(host)? else {
        return Ok(());
    };
    let link = Some(Link {
        name: bridge.name.clone(),
        index: bridge.index,
    });
    let port = Some(attempt.port);
    let request = Packet {
        link: link.clone(),
        owner: Some(ROOT_UID),
        ..Packet::first(Direction::Out, Protocol::Tcp, own.addr, attempt.addr, port)
    };
    let reply = Packet {
        link,
        flow: firewall::Flow::Answer,
        source_port: port,
        ..Packet::first(Direction::In, Protocol::Tcp, attempt.addr, own.addr, None)
    };

    for packet in [request, reply] {
        match evaluate(ruleset, &packet) {
            firewall::Outcome::Passes => {}
            firewall::Outcome::Blocked { location, .. }
            | firewall::Outcome::Redirected { location, .. } => {
                return Err(ruleset.not_applicable(format!(
                    "the firewall keeps this node's own connections from the routing mesh: {}",
                    render_rule(&location)
                )));
            }
            firewall::Outcome::Undetermined { depends_on, .. } => {
                return Err(ruleset.undecidable(format!(
                    "port {} does not answer through the routing mesh, and whether the firewall stopped the connection depends on {depends_on}",
                    attempt.port
                )));
            }
        }
    }
    Ok(())
}

fn report(
    host: &Host,
    failures: &[(&VirtualServer, &Connect)],
    out: &mut Findings<'_>,
) -> CheckResult {
    let sandboxes = host.sandboxes.get()?;
    let ports = failures
        .iter()
        .map(|(server, attempt)| format!("{} of {}", attempt.port, server.service));
    let ports = joined(ports);
    let node = &host.name;
    let summary = match failures.len() {
        1 => headline!(
            "port {ports} does not answer through the routing mesh of {}, although its tasks do",
            node
        ),
        count => headline!(
            "{count} ports do not answer through the routing mesh of {}, although their tasks do: {ports}",
            node
        ),
    };
    let evidence = failures.iter().map(|(server, attempt)| {
        let Connect {
            addr,
            port,
            outcome,
            ..
        } = attempt;
        let tasks = joined(&server.tasks);
        let shown = format!(
            "through ingress_sbox at {addr}:{port}/tcp: {outcome}; from there to the tasks ({tasks}): open"
        );
        Evidence::value(sandboxes, shown)
    });

    let Some(finding) = out.report_all(host, summary, evidence) else {
        return Ok(());
    };
    for (_, attempt) in failures {
        let port = Flow::tcp(attempt.port);
        finding.flows.push(port);
        // A probe of the node's own port may have been answered by docker-proxy.
        finding.outages.push(InferredFailure::MeshBypassed {
            node: node.clone(),
            port,
        });
    }
    finding.remedy(remedy!("network/restore-load-balancers", host));
    Ok(())
}
