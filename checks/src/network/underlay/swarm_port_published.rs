use swarm_facts::host::Protocol;
use swarm_facts::service::{PublishedPort, Service};
use swarm_facts::swarm::GOSSIP_PORT;
use swarm_facts::{Gap, Sourced};
use swarm_model::links::swarm_ports::is_swarm_port;
use swarm_model::networks::mesh_ports::mesh_ports;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Subject, Target, port_option};

check! {
    /// A service publishes a port that the swarm itself uses.
    ///
    /// ## Why it matters
    /// The routing mesh takes every connection to a published port on every node before the programs of the node. If a service
    /// publishes 7946, the gossip of all nodes goes to its containers: nodes lose one another, and names and VIPs lose tasks. If
    /// it publishes 2377, workers lose the managers. The engine accepts such a port without a warning.
    ///
    /// ## How to fix it
    /// Remove the published port. Clusters such as Consul, Serf or Kong use 7946 between their own members; these reach one another
    /// over an overlay network without a published port.
    ///
    /// ## When it is wrong
    /// If a worker has neither a rule nor a socket for a published port, the check assumes that the port is TCP.
    ///
    /// Source: moby#27237; moby `daemon/libnetwork/service_linux.go`, `programIngress`.
    "network/swarm-port-published": Error, "a service publishes a port that the swarm uses";
    healthy "no service publishes a port that the swarm uses";
    needs Services, Networks;
    explains PortsFree, ManagerPort, GossipPort;
    it infers;
    for each Cluster: run
}

/// A published port that the swarm needs for itself.
struct Conflict {
    service: String,
    port: PublishedPort,
    proof: Evidence,
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let conflicts = match ctx.snapshot.services.get() {
        Ok(services) => find_in_services(services),
        // A worker cannot list services, but it knows the ports of the routing mesh.
        Err(gap) if !gap.why.is_inconclusive() => find_in_mesh(ctx)?,
        Err(gap) => return Err(gap),
    };

    for conflict in conflicts {
        report(conflict, ctx, out);
    }
    Ok(())
}

fn report(conflict: Conflict, ctx: &CheckContext<'_>, out: &mut Findings<'_>) {
    let Conflict {
        service,
        port: published_port,
        proof,
    } = conflict;
    let port = published_port.published;
    // Without a replacement, the commands only remove the port.
    let replacement = None;
    let commands = port_option::replace_port_commands(
        &service,
        &published_port,
        replacement,
        &port_option::ports_of(&service, ctx),
    );
    let protocol = published_port.protocol.unwrap_or(Protocol::Tcp);
    let purpose = if port == GOSSIP_PORT {
        "gossip"
    } else {
        "the managers"
    };
    let summary = format!(
        "the routing mesh sends traffic meant for {purpose} to {service} because {service} publishes {port}/{protocol}"
    );

    let finding = out.report(Subject::Service(service.clone()), summary, proof);
    finding.also_affects_all(&ctx.snapshot.hosts);
    finding.remedy(
        remedy!(
            "network/remove-published-port",
            Target::AnyManager,
            port,
            service
        )
        .with_commands(commands),
    );
}

fn find_in_services(services: &Sourced<Vec<Service>>) -> Vec<Conflict> {
    let mut conflicts = Vec::new();
    for service in services.iter() {
        let ports = service.ports.iter().filter(|port| port.ingress);
        for port in ports.filter(|port| is_swarm_port(port.published, port.protocol)) {
            let shown = format!(
                "{}: PublishedPort {} -> {}",
                service.name, port.published, port.target
            );
            let proof = Evidence::value(services, shown);
            conflicts.push(Conflict {
                service: service.name.clone(),
                port: port.clone(),
                proof,
            });
        }
    }
    conflicts
}

fn find_in_mesh(ctx: &CheckContext<'_>) -> Result<Vec<Conflict>, Gap> {
    let mut conflicts = Vec::new();
    for host in &ctx.snapshot.hosts {
        let networks = host.networks.get()?;
        let known_services = &[];
        for port in mesh_ports(host, known_services)?
            .iter()
            .filter(|port| is_swarm_port(port.published, Some(port.protocol)))
        {
            let shown = format!(
                "ingress: {} -> {}:{}",
                port.published, port.service, port.target
            );
            conflicts.push(Conflict {
                service: port.service.to_owned(),
                port: port.specified(),
                proof: Evidence::value(networks, shown),
            });
        }
    }
    Ok(conflicts)
}
