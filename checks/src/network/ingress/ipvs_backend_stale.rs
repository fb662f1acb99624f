use super::{outages_of, steady_balancers};
use swarm_facts::balancer::{Difference, Sandbox};
use swarm_facts::network::{Network, VirtualServer};
use swarm_facts::{Gap, Host};
use swarm_model::networks::mesh_ports::{PortHolder, PortInMesh, mesh_ports};
use swarm_model::networks::nsenter;
use swarm_model::phrase::join_names;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Subject};

check! {
    /// The IPVS table of a load balancer on a node has a backend without a task, or lacks a running task.
    ///
    /// ## Why it matters
    /// The table decides where connections to a VIP or a published port go. A stale backend gets its share of the
    /// connections, which then hang, fail, or reach another service that has the address now. A task that is missing from
    /// the table gets no connections. The symptom is that every n-th request fails, but only for clients on one node.
    ///
    /// ## How to fix it
    /// Correct the table with `ipvsadm`, or restart the engine of the node. An update of the service does not remove a stale backend.
    ///
    /// ## When it is wrong
    /// This finding can be wrong on a host so busy that the engine needs more than half a second to write a change to the
    /// table.
    ///
    /// Source: moby#30134, #26772, #28836, #42833; moby `libnetwork/service_linux.go`, `addLBBackend`, `rmLBBackend`.
    "network/ipvs-backend-stale": Error, "a load balancer has backends that differ from the running tasks";
    healthy "the load balancers have the running tasks as their backends";
    needs Sysctls, Networks, Sockets;
    shows Backends;
    it infers;
    for each Host: run
}

/// Compares the IPVS table in the namespace (sandbox) of each load balancer with the tasks that the engine knows.
fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let sandboxes = host.sandboxes.get()?;
    let networks = host.networks.get()?;

    for (sandbox, network) in steady_balancers(sandboxes, networks) {
        let mut differences = sandbox.differences(network);
        if network.ingress {
            let unpublished_services = services_with_held_ports(host, ctx)?;
            differences.retain(|difference| {
                !unpublished_services.contains(&difference.server.service.as_str())
            });
        }
        report(host, sandbox, network, &differences, ctx, out)?;
    }
    Ok(())
}

fn report(
    host: &Host,
    sandbox: &Sandbox,
    network: &Network,
    differences: &[Difference<'_>],
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) -> CheckResult {
    let sandboxes = host.sandboxes.get()?;
    let networks = host.networks.get()?;
    let Some(worst) = differences
        .iter()
        .max_by_key(|difference| difference.stale.len())
    else {
        return Ok(());
    };

    let flaw = describe_difference(worst);
    let summary = format!(
        "the load balancer of {} on {} {flaw}",
        network.name, host.name
    );
    let table: Vec<_> = differences
        .iter()
        .map(|difference| describe_backends(sandbox, difference.server))
        .collect();
    let records: Vec<_> = differences
        .iter()
        .map(|difference| describe_tasks(network, difference.server))
        .collect();
    let commands = differences
        .iter()
        .flat_map(|difference| repair_commands(host, sandbox, difference));

    let finding = out.report(
        network,
        summary,
        Evidence::value(sandboxes, table.join("; ")),
    );
    // An inferred outage can be disproved by a probe that passes. A stale backend fails only its share of the connections,
    // so outages are inferred only if no backend is stale.
    if differences
        .iter()
        .all(|difference| difference.stale.is_empty())
    {
        for Difference { server, .. } in differences {
            finding
                .outages
                .extend(outages_of(&server.service, network, host, ctx));
        }
    }
    finding
        .also_affects_all(
            differences
                .iter()
                .map(|difference| Subject::workload(&difference.server.service)),
        )
        .with(Evidence::value(networks, records.join("; ")))
        .on_nodes([host.name.clone()])
        .remedy(
            remedy!("network/rewrite-backends", host, network = network.name)
                .running(commands)
                .then([step!("network/or-restart-balancers", host)]),
        );
    Ok(())
}

fn describe_difference(difference: &Difference<'_>) -> String {
    let service = &difference.server.service;
    match difference.stale.as_slice() {
        [] => format!(
            "is missing the tasks of {service} at {}",
            join_names(&difference.missing)
        ),
        stale => {
            format!(
                "sends connections for {service} to {}, where {service} has no task",
                join_names(stale)
            )
        }
    }
}

fn describe_backends(sandbox: &Sandbox, server: &VirtualServer) -> String {
    let backends: Vec<_> = sandbox
        .backends_of(server)
        .map(|backend| backend.addr)
        .collect();
    let backends = if backends.is_empty() {
        "none".to_owned()
    } else {
        join_names(&backends)
    };
    format!(
        "{}: real servers of {} (FWM {}): {backends}",
        sandbox.name, server.service, server.mark
    )
}

fn describe_tasks(network: &Network, server: &VirtualServer) -> String {
    format!(
        "tasks of {} on {}: {}",
        server.service,
        network.name,
        join_names(&server.tasks)
    )
}

/// The engine adds no backends for a service whose ports it cannot publish, and `host/ingress-rules-missing` reports that.
fn services_with_held_ports<'a>(
    host: &'a Host,
    ctx: &CheckContext<'_>,
) -> Result<Vec<&'a str>, Gap> {
    // Only the sockets show which program holds a port, so they must have been read.
    host.listeners.get()?;
    let ports = mesh_ports(host, ctx.known_services())?;
    // docker-proxy may hold a port for the mesh itself.
    let is_held = |port: &&PortInMesh<'_>| {
        port.held_by(host, &ports).map(PortHolder::of) == Some(PortHolder::Other)
    };
    Ok(ports
        .iter()
        .filter(is_held)
        .map(|port| port.service)
        .collect())
}

fn repair_commands(host: &Host, sandbox: &Sandbox, difference: &Difference<'_>) -> Vec<String> {
    let Difference {
        server,
        stale,
        missing,
    } = difference;
    let ipvsadm = |verb: &str, rest: String| {
        format!(
            "{} ipvsadm {verb} -f {} {rest}",
            nsenter(host, &sandbox.name),
            server.mark
        )
    };

    let mut commands = Vec::new();
    // Without any backend the virtual server is created first, with round-robin scheduling.
    if sandbox.backends_of(server).next().is_none() {
        commands.push(ipvsadm("-A", "-s rr".to_owned()));
    }
    // `-a` adds a backend and `-d` deletes one. Port 0 keeps the port of the packet, and `-m` forwards by NAT.
    for addr in missing {
        commands.push(ipvsadm("-a", format!("-r {addr}:0 -m")));
    }
    for addr in stale {
        commands.push(ipvsadm("-d", format!("-r {addr}:0")));
    }
    commands
}
