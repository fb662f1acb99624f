use super::{outages_of, steady_balancers};
use swarm_facts::balancer::{Rules, Sandbox};
use swarm_facts::network::{Network, VirtualServer};
use swarm_facts::{Gap, Host, Sourced};
use swarm_model::networks::mesh_ports::{Certainty, PortInMesh, mesh_ports};
use swarm_model::networks::nsenter;
use swarm_model::vitals::Outage;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, shell_quote};

check! {
    /// A load balancer lacks an address, a firewall rule or a setting that the engine made for a service.
    ///
    /// ## Why it matters
    /// Each overlay has a namespace on the node that holds its VIPs. Its name is `lb_` plus the network ID, or
    /// `ingress_sbox` for published ports. In this namespace, a rule marks the packets for a VIP or port, IPVS picks a task
    /// by that mark, and another rule changes the source address so that the reply comes back. Without one of them the
    /// service does not answer through this node, while its tasks run. The engine writes them only once. Scripts that flush
    /// the rules of every namespace remove them.
    ///
    /// ## How to fix it
    /// Add what is missing, or restart the engine of the node.
    ///
    /// ## When it is wrong
    /// A rule that looks different from the engine's may do the same job.
    ///
    /// Source: moby `libnetwork/service_linux.go` (`addLBBackend`, `configureFWMark`).
    "network/load-balancer-incomplete": Error, "a load balancer lacks an address or a rule of a service";
    healthy "the load balancers have the addresses and rules of their services";
    needs Sysctls, Networks, Sockets;
    explains Balancer;
    it infers;
    for each Host: run
}

/// A missing part, and the command that adds it in the namespace.
struct MissingPart {
    description: String,
    command: String,
}

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let sandboxes = host.sandboxes.get()?;
    let networks = host.networks.get()?;

    for (sandbox, network) in steady_balancers(sandboxes, networks) {
        // The rules are not recorded for a load balancer that serves no service, or in older bundles.
        if let Some(rules) = &sandbox.rules {
            let damage = find_damage(host, sandbox, network, rules, ctx)?;
            report(host, sandbox, network, damage, sandboxes, out);
        }
    }
    Ok(())
}

/// The parts that one load balancer lacks, and the ports or VIPs that fail as a result.
struct Damage {
    missing: Vec<MissingPart>,
    outages: Vec<Outage>,
}

/// Checks each service that has backends. A part that is missing for replies breaks all of these services.
fn find_damage(
    host: &Host,
    sandbox: &Sandbox,
    network: &Network,
    rules: &Rules,
    ctx: &CheckContext<'_>,
) -> Result<Damage, Gap> {
    let mut missing = Vec::new();
    let mut outages = Vec::new();
    let for_replies = missing_for_replies(sandbox, network, rules);
    let ports = if network.ingress {
        known_mesh_ports(host, ctx)?
    } else {
        Vec::new()
    };

    for server in network
        .servers
        .iter()
        .filter(|server| sandbox.backends_of(server).next().is_some())
    {
        let for_service = if network.ingress {
            missing_for_ports(server, &ports, rules)
        } else {
            missing_for_vip(server, sandbox, rules)
        };
        if !for_service.is_empty() || !for_replies.is_empty() {
            outages.extend(outages_of(&server.service, network, host, ctx));
        }
        missing.extend(for_service);
    }
    missing.extend(for_replies);
    Ok(Damage { missing, outages })
}

fn report(
    host: &Host,
    sandbox: &Sandbox,
    network: &Network,
    damage: Damage,
    sandboxes: &Sourced<Vec<Sandbox>>,
    out: &mut Findings<'_>,
) {
    let Damage { missing, outages } = damage;
    let Some(first) = missing.first() else {
        return;
    };

    let more = if missing.len() > 1 {
        format!(", and {} more", missing.len() - 1)
    } else {
        String::new()
    };
    let summary = format!(
        "the load balancer of {} on {} is missing {}{more}",
        network.name, host.name, first.description
    );
    let descriptions: Vec<&str> = missing
        .iter()
        .map(|part| part.description.as_str())
        .collect();
    let evidence = Evidence::absent(
        sandboxes,
        format!("in {}: {}", sandbox.name, descriptions.join("; ")),
    );
    let commands = missing
        .iter()
        .map(|part| format!("{} {}", nsenter(host, &sandbox.name), part.command));

    let finding = out.report(host, summary, evidence);
    finding.outages = outages;
    finding.also_affects(network).remedy(
        remedy!("network/complete-balancer", host, network = network.name)
            .running(commands)
            .then([step!("network/or-restart-balancers", host)]),
    );
}

fn missing_for_vip(server: &VirtualServer, sandbox: &Sandbox, rules: &Rules) -> Vec<MissingPart> {
    let VirtualServer {
        service, vip, mark, ..
    } = server;
    // The VIP belongs on the interface whose subnet contains it.
    let vip_interface = sandbox.interfaces.iter().find(|interface| {
        interface.up
            && interface
                .addresses
                .iter()
                .any(|address| address.covers(*vip))
    });

    let mut missing = Vec::new();
    if let Some(interface) = vip_interface
        && interface
            .addresses
            .iter()
            .all(|address| address.addr != *vip)
    {
        missing.push(MissingPart {
            description: format!("the VIP {vip} of {service}"),
            command: format!(
                "ip address add {vip}/32 dev {}",
                shell_quote(&interface.name)
            ),
        });
    }
    if !rules.marked_addrs.contains(vip) {
        missing.push(MissingPart {
            description: format!("the rule that marks packets for the VIP {vip} of {service}"),
            command: format!("iptables -t mangle -A INPUT -d {vip}/32 -j MARK --set-mark {mark}"),
        });
    }
    missing
}

/// The published ports whose protocol is known.
fn known_mesh_ports<'a>(
    host: &'a Host,
    ctx: &CheckContext<'_>,
) -> Result<Vec<PortInMesh<'a>>, Gap> {
    // A worker that has lost the rule of a port knows its protocol only from the engine's socket, so the sockets are required.
    host.listeners.get()?;
    let mut ports = mesh_ports(host, ctx.known_services())?;
    ports.retain(|port| port.certainty == Certainty::Known);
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
                command: format!(
                    "iptables -t mangle -A PREROUTING -p {} --dport {} -j MARK --set-mark {}",
                    port.protocol, port.published, server.mark
                ),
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
            command: format!(
                "iptables -t nat -A POSTROUTING -d {}/{} -m ipvs --ipvs -j SNAT --to-source {addr}",
                subnet.addr, subnet.prefix
            ),
        });
    }
    if !rules.conntrack {
        missing.push(MissingPart {
            description: "net.ipv4.vs.conntrack=1, which replies depend on".to_owned(),
            command: "sysctl -w net.ipv4.vs.conntrack=1".to_owned(),
        });
    }
    missing
}
