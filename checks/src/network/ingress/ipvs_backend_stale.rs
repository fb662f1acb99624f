use super::{at_rest, outages_of};
use swarm_facts::balancer::{Difference, Sandbox};
use swarm_facts::{Gap, Host};
use swarm_model::Subject;
use swarm_model::networks::mesh_ports::{PortHolder, PortInMesh, mesh_ports};
use swarm_model::networks::nsenter;
use swarm_model::phrase::join_names;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings};

check! {
    /// The IPVS table of a load balancer on a node has a backend without a task, or lacks a running task.
    ///
    /// ## Why it matters
    /// The table decides where connections to a VIP or a published port go. A stale backend gets its share of the connections,
    /// which then hang, fail, or reach another service that has the address now. A task that is missing gets none. It shows as
    /// requests of which every n-th fails, from clients on one node only.
    ///
    /// ## How to fix it
    /// Correct the table with `ipvsadm`, or restart the engine of the node. An update of the service does not remove a stale backend.
    ///
    /// ## When it is wrong
    /// On a host so busy that the engine needs more than half a second to write a change to the table.
    ///
    /// Source: moby#30134, #26772, #28836, #42833; moby `libnetwork/service_linux.go`, `addLBBackend`, `rmLBBackend`.
    "network/ipvs-backend-stale": Error, "a load balancer has backends that differ from the running tasks";
    healthy "the load balancers have the running tasks as their backends";
    needs Sysctls, Networks, Sockets;
    shows Backends;
    it infers;
    for each Host: run
}

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let (sandboxes, networks) = (host.sandboxes.get()?, host.networks.get()?);
    for (sandbox, network) in at_rest(sandboxes, networks) {
        let mut differences = sandbox.differences(network);
        if network.ingress {
            let held = services_with_held_ports(host, ctx)?;
            differences.retain(|difference| !held.contains(&difference.server.service.as_str()));
        }
        let Some(first) = differences.iter().max_by_key(|it| it.stale.len()) else {
            continue;
        };
        let service = &first.server.service;
        let flaw = match first.stale.as_slice() {
            [] => format!(
                "is missing the tasks of {service} at {}",
                join_names(&first.missing)
            ),
            stale => {
                format!(
                    "sends connections for {service} to {}, where {service} has no task",
                    join_names(stale)
                )
            }
        };
        let summary = format!(
            "the load balancer of {} on {} {flaw}",
            network.name, host.name
        );
        let (mut table, mut records) = (Vec::new(), Vec::new());
        for Difference { server, .. } in &differences {
            let backends: Vec<_> = sandbox.backends_of(server).map(|it| it.addr).collect();
            let backends = if backends.is_empty() {
                "none".to_owned()
            } else {
                join_names(&backends)
            };
            table.push(format!(
                "{}: real servers of {} (FWM {}): {backends}",
                sandbox.name, server.service, server.mark
            ));
            records.push(format!(
                "tasks of {} on {}: {}",
                server.service,
                network.name,
                join_names(&server.tasks)
            ));
        }
        let commands = differences
            .iter()
            .flat_map(|it| correction(host, sandbox, it));
        let finding = out.report(
            network,
            summary,
            Evidence::value(sandboxes, table.join("; ")),
        );
        // A stale backend takes only a share of the connections, so one probe that passes says nothing about it.
        if differences.iter().all(|it| it.stale.is_empty()) {
            for Difference { server, .. } in &differences {
                finding
                    .outages
                    .extend(outages_of(&server.service, network, host, ctx));
            }
        }
        finding
            .also_affects_all(
                differences
                    .iter()
                    .map(|it| Subject::workload(&it.server.service)),
            )
            .with(Evidence::value(networks, records.join("; ")))
            .on_nodes([host.name.clone()])
            .remedy(
                remedy!("network/rewrite-backends", host, network = network.name)
                    .running(commands)
                    .then([step!("network/or-restart-balancers", host)]),
            );
    }
    Ok(())
}

/// The engine adds no backends for a service whose ports it cannot publish, and `host/ingress-rules-missing` reports that.
fn services_with_held_ports<'a>(
    host: &'a Host,
    ctx: &CheckContext<'_>,
) -> Result<Vec<&'a str>, Gap> {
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

fn correction(
    host: &Host,
    sandbox: &Sandbox,
    Difference {
        server,
        stale,
        missing,
    }: &Difference<'_>,
) -> Vec<String> {
    let ipvsadm = |verb: &str, rest: String| {
        format!(
            "{} ipvsadm {verb} -f {} {rest}",
            nsenter(host, &sandbox.name),
            server.mark
        )
    };
    let create = sandbox
        .backends_of(server)
        .next()
        .is_none()
        .then(|| ipvsadm("-A", "-s rr".to_owned()));
    let add = missing
        .iter()
        .map(|addr| ipvsadm("-a", format!("-r {addr}:0 -m")));
    let delete = stale
        .iter()
        .map(|addr| ipvsadm("-d", format!("-r {addr}:0")));
    create.into_iter().chain(add).chain(delete).collect()
}
