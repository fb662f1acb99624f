use super::connections_decide::let_connections_decide;
use swarm_facts::balancer::maps::{Maps, PORT_MAP, TABLE, VIP_MAP};
use swarm_facts::balancer::{Rules, Sandbox};
use swarm_facts::host::Protocol;
use swarm_facts::network::{Network, VirtualServer};
use swarm_facts::{Gap, Host};
use swarm_model::networks::backend::Balancing;
use swarm_model::networks::balancers::{ConnectionTest, LoadBalancer};
use swarm_model::networks::mesh_ports::{PortInMesh, ProtocolCertainty, mesh_ports};
use swarm_model::networks::nsenter;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, shell_quote};

check! {
    /// A load balancer lacks an address, a firewall rule or a setting that the engine made for a service.
    ///
    /// ## Why it matters
    /// Each overlay has a namespace on the node that holds its VIPs. Its name is `lb_` plus the network ID, or
    /// `ingress_sbox` for published ports. In this namespace, a rule marks the packets for a VIP or port, IPVS picks a task
    /// by that mark, and another rule changes the source address so that the reply comes back. With the nftables backend, one
    /// rule picks the task from a map. Without one of them the
    /// service does not answer through this node, while its tasks run. The engine writes them only once. Scripts that flush
    /// the rules of every namespace remove them.
    ///
    /// ## How to fix it
    /// Add what is missing, or restart the engine of the node.
    ///
    /// ## When it is wrong
    /// A rule that looks different from the engine's may do the same job. So this is an error only if a connection through the
    /// load balancer fails. If none can be made, as to a UDP port, it is a warning and the run is incomplete.
    ///
    /// Source: moby `libnetwork/service_linux.go` (`addLBBackend`, `configureFWMark`).
    "network/load-balancer-incomplete": Error, "a load balancer lacks an address or a rule of a service";
    healthy "the load balancers have the addresses and rules of their services";
    needs Sysctls, Networks, Sockets, Info, DaemonJson, EngineProcess;
    explains Balancer;
    it measures;
    for each Host: run
}

/// A missing part, and the command that adds it in the namespace.
struct MissingPart {
    description: String,
    /// None for a rule of the nftables backend, which only the engine should write.
    command: Option<String>,
    /// Only UDP needs it, so a working TCP connection says nothing about it.
    is_for_udp: bool,
}

/// The parts that one load balancer lacks, and the services that fail as a result.
#[derive(Default)]
struct Damage<'a> {
    missing: Vec<MissingPart>,
    servers: Vec<&'a VirtualServer>,
    /// Those of them that lack a part for UDP.
    lacking_udp: Vec<&'a VirtualServer>,
}

impl<'a> Damage<'a> {
    /// A part that is missing for all services breaks each of them.
    fn find(
        servers: impl Iterator<Item = &'a VirtualServer>,
        missing_for: impl Fn(&VirtualServer) -> Vec<MissingPart>,
        missing_for_all: Vec<MissingPart>,
    ) -> Self {
        let mut damage = Self::default();
        for server in servers {
            let own = missing_for(server);
            if !own.is_empty() || !missing_for_all.is_empty() {
                damage.servers.push(server);
            }
            if own.iter().any(|part| part.is_for_udp) {
                damage.lacking_udp.push(server);
            }
            damage.missing.extend(own);
        }
        damage.missing.extend(missing_for_all);
        damage
    }
}

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    for balancer in LoadBalancer::steady(host)? {
        let sandbox = balancer.sandbox;
        let damage = match (balancer.balancing, &sandbox.rules, &sandbox.maps) {
            (Balancing::Ipvs, Some(rules), _) => damage_with_ipvs(balancer, rules, ctx)?,
            (Balancing::Nftables, _, Some(maps)) => damage_with_nftables(balancer, maps, ctx)?,
            // It serves no service, its layout is unknown, or the bundle is older than these facts.
            _ => continue,
        };
        report(balancer, &damage, ctx, out)?;
    }
    Ok(())
}

/// Checks each service that has backends.
fn damage_with_ipvs<'a>(
    balancer: LoadBalancer<'a>,
    rules: &Rules,
    ctx: &CheckContext<'_>,
) -> Result<Damage<'a>, Gap> {
    let LoadBalancer {
        host,
        network,
        sandbox,
        ..
    } = balancer;
    let ports = if network.ingress {
        known_mesh_ports(host, ctx)?
    } else {
        Vec::new()
    };

    let servers = network.servers.iter();
    let servers = servers.filter(|server| sandbox.backends_of(server).next().is_some());
    let missing_for = |server: &VirtualServer| {
        if network.ingress {
            return missing_for_ports(server, &ports, rules);
        }
        let parts = [missing_vip(server, sandbox), missing_mark(server, rules)];
        parts.into_iter().flatten().collect()
    };
    let for_replies = missing_for_replies(sandbox, network, rules);
    Ok(Damage::find(servers, missing_for, for_replies))
}

/// The engine writes the rules with the first task, so a load balancer without tasks lacks nothing.
fn damage_with_nftables<'a>(
    balancer: LoadBalancer<'a>,
    maps: &Maps,
    ctx: &CheckContext<'_>,
) -> Result<Damage<'a>, Gap> {
    let LoadBalancer {
        host,
        network,
        sandbox,
        ..
    } = balancer;
    let servers = network.servers.iter();
    let servers = Vec::from_iter(servers.filter(|server| !server.tasks.is_empty()));
    // With direct server return, the engine uses other tables.
    if servers.is_empty() || network.dsr {
        return Ok(Damage::default());
    }

    let rule = |purpose: String| MissingPart {
        description: format!("the rule of the table {TABLE} that {purpose}"),
        command: None,
        is_for_udp: false,
    };
    let mut for_all = Vec::new();
    if balancer.lacks_redirect() {
        let map = if network.ingress { PORT_MAP } else { VIP_MAP };
        for_all.push(rule(format!("picks a task from the map {map}")));
    }
    if !maps.snat {
        for_all.push(rule("changes the source address for replies".to_owned()));
    }

    let ports = if network.ingress && !balancer.lacks_redirect() {
        known_mesh_ports(host, ctx)?
    } else {
        Vec::new()
    };
    let is_in_map = |port: &PortInMesh<'_>| {
        let mut entries = maps.ports.iter();
        entries.any(|it| it.port == port.published && it.protocol == Some(port.protocol))
    };
    let missing_for = |server: &VirtualServer| {
        let needs_vip = !network.ingress && !sandbox.active_backends(network, server).is_empty();
        let mut missing = Vec::from_iter(missing_vip(server, sandbox).filter(|_| needs_vip));
        // The map has no entry for a service whose last task is stopping. Another check reports a map without any entry.
        if !maps.ports.is_empty() && server.tasks.iter().any(|it| balancer.is_in_service(*it)) {
            let own = ports.iter().filter(|port| port.service == server.service);
            missing.extend(own.filter(|port| !is_in_map(port)).map(|port| MissingPart {
                description: format!(
                    "port {}/{} of {} in the map {PORT_MAP}",
                    port.published, port.protocol, port.service
                ),
                command: None,
                is_for_udp: port.protocol == Protocol::Udp,
            }));
        }
        missing
    };
    Ok(Damage::find(servers.into_iter(), missing_for, for_all))
}

fn report(
    balancer: LoadBalancer<'_>,
    damage: &Damage<'_>,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) -> CheckResult {
    let LoadBalancer {
        host,
        network,
        sandbox,
        ..
    } = balancer;
    let missing = &damage.missing;
    let Some(first) = missing.first() else {
        return Ok(());
    };

    let more = if missing.len() > 1 {
        format!(", and {} more", missing.len() - 1)
    } else {
        String::new()
    };
    let summary = headline!(
        "the load balancer of {} on {} is missing {}{more}",
        network.name,
        host.name,
        first.description
    );
    let descriptions: Vec<&str> = missing
        .iter()
        .map(|part| part.description.as_str())
        .collect();
    let evidence = Evidence::absent(
        host.sandboxes.get()?,
        format!("in {}: {}", sandbox.name, descriptions.join("; ")),
    );

    let in_namespace = |part: &MissingPart| {
        let command = part.command.as_ref()?;
        Some(format!("{} {command}", nsenter(host, &sandbox.name)))
    };
    let remedy = match missing.iter().map(in_namespace).collect::<Option<Vec<_>>>() {
        Some(commands) => remedy!("network/complete-balancer", host, network = network.name)
            .with_commands(commands)
            .then([step!("network/or-restart-balancers", host)]),
        None => remedy!("network/restore-load-balancers", host),
    };

    let finding = out.report(host, summary, evidence);
    finding.also_affects(network).remedy(remedy);

    let trial = |server| match balancer.trial(server) {
        ConnectionTest::Passed if damage.lacking_udp.contains(&server) => ConnectionTest::NotMade,
        trial => trial,
    };
    let trials = Vec::from_iter(damage.servers.iter().map(|it| (*it, trial(*it))));
    let decided = let_connections_decide(finding, balancer, &trials, ctx);
    out.known(host, decided);
    Ok(())
}

fn missing_vip(server: &VirtualServer, sandbox: &Sandbox) -> Option<MissingPart> {
    let VirtualServer { service, vip, .. } = server;
    // The VIP belongs on the interface whose subnet contains it.
    let interface = sandbox.interfaces.iter().find(|interface| {
        interface.up
            && interface
                .addresses
                .iter()
                .any(|address| address.covers(*vip))
    })?;

    (!interface.holds(*vip)).then(|| MissingPart {
        description: format!("the VIP {vip} of {service}"),
        command: Some(format!(
            "ip address add {vip}/32 dev {}",
            shell_quote(&interface.name)
        )),
        is_for_udp: false,
    })
}

fn missing_mark(server: &VirtualServer, rules: &Rules) -> Option<MissingPart> {
    let VirtualServer {
        service, vip, mark, ..
    } = server;
    (!rules.marked_addrs.contains(vip)).then(|| MissingPart {
        description: format!("the rule that marks packets for the VIP {vip} of {service}"),
        command: Some(format!(
            "iptables -t mangle -A INPUT -d {vip}/32 -j MARK --set-mark {mark}"
        )),
        is_for_udp: false,
    })
}

/// The published ports whose protocol is known.
fn known_mesh_ports<'a>(
    host: &'a Host,
    ctx: &CheckContext<'_>,
) -> Result<Vec<PortInMesh<'a>>, Gap> {
    // A worker that has lost the rule of a port knows its protocol only from the engine's socket, so the sockets are required.
    host.listeners.get()?;
    let mut ports = mesh_ports(host, ctx.known_services())?;
    ports.retain(|port| port.certainty == ProtocolCertainty::Known);
    Ok(ports)
}

fn missing_for_ports(
    server: &VirtualServer,
    ports: &[PortInMesh<'_>],
    rules: &Rules,
) -> Vec<MissingPart> {
    let mut missing = Vec::new();
    for port in ports.iter().filter(|port| port.service == server.service) {
        if !rules
            .marked_ports
            .contains(&(port.published, port.protocol))
        {
            missing.push(MissingPart {
                description: format!(
                    "the rule that marks packets for port {port} of {}",
                    server.service
                ),
                command: Some(format!(
                    "iptables -t mangle -A PREROUTING -p {} --dport {} -j MARK --set-mark {}",
                    port.protocol, port.published, server.mark
                )),
                is_for_udp: port.protocol == Protocol::Udp,
            });
        }
    }
    missing
}

/// Checks the parts that make the tasks' replies return through the load balancer.
fn missing_for_replies(sandbox: &Sandbox, network: &Network, rules: &Rules) -> Vec<MissingPart> {
    // With direct server return, replies bypass the load balancer.
    if network.dsr {
        return Vec::new();
    }

    // The /32 addresses are VIPs, so they are skipped to find the balancer's own address.
    let own_address = sandbox
        .interfaces
        .iter()
        .flat_map(|interface| &interface.addresses)
        .filter(|address| address.prefix < 32)
        .find_map(|address| Some((address.addr, network.subnet_of(address.addr)?)));

    let mut missing = Vec::new();
    if !rules.snat
        && let Some((addr, subnet)) = own_address
    {
        missing.push(MissingPart {
            description: "the SNAT rule for replies".to_owned(),
            command: Some(format!(
                "iptables -t nat -A POSTROUTING -d {}/{} -m ipvs --ipvs -j SNAT --to-source {addr}",
                subnet.addr, subnet.prefix
            )),
            is_for_udp: false,
        });
    }
    if !rules.conntrack {
        missing.push(MissingPart {
            description: "net.ipv4.vs.conntrack=1, which replies depend on".to_owned(),
            command: Some("sysctl -w net.ipv4.vs.conntrack=1".to_owned()),
            is_for_udp: false,
        });
    }
    missing
}
