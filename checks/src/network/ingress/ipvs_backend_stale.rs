use super::connections_decide::let_connections_decide;
use super::services_with_held_ports;
use swarm_facts::Host;
use swarm_facts::balancer::maps::{PORT_MAP, VIP_MAP};
use swarm_facts::balancer::{Difference, Sandbox};
use swarm_facts::network::{Network, VirtualServer};
use swarm_model::networks::backend::Balancing;
use swarm_model::networks::balancers::{ConnectionTest, LoadBalancer};
use swarm_model::networks::nsenter;
use swarm_model::phrase::join_names;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Remedy, Subject};

check! {
    /// A load balancer on a node has a backend without a task, or lacks a running task.
    ///
    /// ## Why it matters
    /// The load balancer's table decides where connections to a VIP or a published port go. That is the table of IPVS, or a map
    /// if the engine uses the nftables backend. A stale backend gets its share of the
    /// connections, which then hang, fail, or reach another service that has the address now. A task that is missing from
    /// the table gets no connections. The symptom is that every n-th request fails, but only for clients on one node.
    ///
    /// ## How to fix it
    /// Restart the engine of the node, or correct an IPVS table with `ipvsadm`. An update of the service does not remove a stale backend.
    ///
    /// ## When it is wrong
    /// This finding can be wrong on a host so busy that the engine needs more than half a second to write a change to the
    /// table. The table alone gives only a warning. It is an error if connections through the load balancer fail, go to an address
    /// without a task, or leave a task out. If none can be followed, as to a UDP port, the run is incomplete.
    ///
    /// Source: moby#30134, #26772, #28836, #42833; moby `libnetwork/service_linux.go`, `addLBBackend`, `rmLBBackend`.
    "network/ipvs-backend-stale": Error, "a load balancer has backends that differ from the running tasks";
    healthy "the load balancers have the running tasks as their backends";
    needs Sysctls, Networks, Sockets, Info, DaemonJson, EngineProcess;
    shows Backends;
    it measures;
    for each Host: run
}

/// Compares the table of each load balancer with the tasks that the engine knows.
fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    for balancer in LoadBalancer::steady(host)? {
        let mut differences = balancer.differences();
        if balancer.network.ingress {
            let unpublished_services = services_with_held_ports(host, ctx)?;
            differences.retain(|difference| {
                !unpublished_services.contains(&difference.server.service.as_str())
            });
        }
        report(balancer, &differences, ctx, out)?;
    }
    Ok(())
}

fn report(
    balancer: LoadBalancer<'_>,
    differences: &[Difference<'_>],
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) -> CheckResult {
    let LoadBalancer { host, network, .. } = balancer;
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
        .map(|difference| describe_backends(balancer, difference.server))
        .collect();
    let records: Vec<_> = differences
        .iter()
        .map(|difference| describe_tasks(network, difference.server))
        .collect();

    let finding = out.report(
        network,
        summary,
        Evidence::value(sandboxes, table.join("; ")),
    );
    finding
        .also_affects_all(
            differences
                .iter()
                .map(|difference| Subject::workload(&difference.server.service)),
        )
        .with(Evidence::value(networks, records.join("; ")))
        .on_nodes([host.name.clone()])
        .remedy(remedy(balancer, differences));

    let trials = Vec::from_iter(
        differences
            .iter()
            .map(|difference| (difference.server, trial_of(difference, balancer))),
    );
    let decided = let_connections_decide(finding, balancer, &trials, ctx);
    out.known(network, decided);
    Ok(())
}

/// A few handshakes that succeed may have missed a stale backend, or have been answered by whoever has its address now.
fn trial_of<'a>(difference: &Difference<'_>, balancer: LoadBalancer<'a>) -> ConnectionTest<'a> {
    let Difference { server, stale, .. } = difference;
    let mut followed = balancer.sandbox.followed.iter();
    let was_followed = followed.any(|own| own.service == server.service);
    match balancer.trial(server) {
        ConnectionTest::Passed if !stale.is_empty() && !was_followed => ConnectionTest::NotMade,
        trial => trial,
    }
}

fn remedy(balancer: LoadBalancer<'_>, differences: &[Difference<'_>]) -> Remedy {
    let LoadBalancer {
        host,
        network,
        sandbox,
        balancing,
    } = balancer;
    match balancing {
        Balancing::Ipvs => {
            let commands = differences
                .iter()
                .flat_map(|difference| repair_commands(host, sandbox, difference));
            remedy!("network/rewrite-backends", host, network = network.name)
                .with_commands(commands)
                .then([step!("network/or-restart-balancers", host)])
        }
        // The engine keeps its own copy of the maps, and its next change would fail on elements that it did not write.
        Balancing::Nftables => remedy!("network/restore-load-balancers", host),
    }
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

fn describe_backends(balancer: LoadBalancer<'_>, server: &VirtualServer) -> String {
    let LoadBalancer {
        network, sandbox, ..
    } = balancer;
    let service = &server.service;
    let (heading, backends) = match balancer.balancing {
        Balancing::Ipvs => (
            format!("real servers of {service} (FWM {})", server.mark),
            Vec::from_iter(sandbox.backends_of(server).map(|backend| backend.addr)),
        ),
        Balancing::Nftables => {
            let map = if network.ingress { PORT_MAP } else { VIP_MAP };
            (
                format!("backends of {service} in the map {map}"),
                sandbox.active_backends(network, server),
            )
        }
    };
    let backends = if backends.is_empty() {
        "none".to_owned()
    } else {
        join_names(&backends)
    };
    format!("{}: {heading}: {backends}", sandbox.name)
}

fn describe_tasks(network: &Network, server: &VirtualServer) -> String {
    format!(
        "tasks of {} on {}: {}",
        server.service,
        network.name,
        join_names(&server.tasks)
    )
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
