use super::{at_rest, outages_of};
use swarm_facts::balancer::{Rules, Sandbox};
use swarm_facts::network::{Network, VirtualServer};
use swarm_facts::{Gap, Host};
use swarm_model::networks::mesh_ports::{Certainty, PortInMesh, mesh_ports};
use swarm_model::networks::nsenter;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, shell_quote};

check! {
    /// A load balancer lacks an address, a firewall rule or a setting that the engine made for a service.
    ///
    /// ## Why it matters
    /// Each overlay has a namespace on the node that holds its VIPs: `lb_` and the ID of the network, or `ingress_sbox` for published
    /// ports. There a rule marks the packets for a VIP or a port, IPVS picks a task by the mark, and another rule changes the source
    /// address so that the answer comes back. Without one of them the service does not answer through this node, while its tasks run.
    /// The engine writes them only once. Scripts that flush the rules of every namespace remove them.
    ///
    /// ## How to fix it
    /// Add what is missing, or restart the engine of the node.
    ///
    /// ## When it is wrong
    /// If a rule of another form than the engine's does the same work.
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
struct Lack {
    what: String,
    command: String,
}

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let (sandboxes, networks) = (host.sandboxes.get()?, host.networks.get()?);
    for (sandbox, network) in at_rest(sandboxes, networks) {
        let Some(rules) = &sandbox.rules else {
            continue;
        };
        let (mut lacks, mut outages) = (Vec::new(), Vec::new());
        let for_all = of_answers(sandbox, network, rules);
        let ports = if network.ingress {
            published(host, ctx)?
        } else {
            Vec::new()
        };
        for server in network
            .servers
            .iter()
            .filter(|server| sandbox.backends_of(server).next().is_some())
        {
            let own = if network.ingress {
                of_ports(server, &ports, rules)
            } else {
                of_vip(server, sandbox, rules)
            };
            if !own.is_empty() || !for_all.is_empty() {
                outages.extend(outages_of(&server.service, network, host, ctx));
            }
            lacks.extend(own);
        }
        lacks.extend(for_all);
        let Some(first) = lacks.first() else { continue };
        let more = if lacks.len() > 1 {
            format!(", and {} more", lacks.len() - 1)
        } else {
            String::new()
        };
        let summary = format!(
            "the load balancer of {} on {} is missing {}{more}",
            network.name, host.name, first.what
        );
        let all: Vec<&str> = lacks.iter().map(|it| it.what.as_str()).collect();
        let evidence = Evidence::absent(
            sandboxes,
            format!("in {}: {}", sandbox.name, all.join("; ")),
        );
        let commands = lacks
            .iter()
            .map(|it| format!("{} {}", nsenter(host, &sandbox.name), it.command));
        let finding = out.report(host, summary, evidence);
        finding.outages = outages;
        finding.also_affects(network).remedy(
            remedy!("network/complete-balancer", host, network = network.name)
                .running(commands)
                .then([step!("network/or-restart-balancers", host)]),
        );
    }
    Ok(())
}

fn of_vip(
    VirtualServer {
        service, vip, mark, ..
    }: &VirtualServer,
    sandbox: &Sandbox,
    rules: &Rules,
) -> Vec<Lack> {
    let holder = sandbox
        .interfaces
        .iter()
        .find(|interface| interface.up && interface.addresses.iter().any(|own| own.covers(*vip)));
    let address = holder
        .filter(|it| it.addresses.iter().all(|own| own.addr != *vip))
        .map(|interface| Lack {
            what: format!("the VIP {vip} of {service}"),
            command: format!(
                "ip address add {vip}/32 dev {}",
                shell_quote(&interface.name)
            ),
        });
    let rule = (!rules.marked_addrs.contains(vip)).then(|| Lack {
        what: format!("the rule that marks packets for the VIP {vip} of {service}"),
        command: format!("iptables -t mangle -A INPUT -d {vip}/32 -j MARK --set-mark {mark}"),
    });
    address.into_iter().chain(rule).collect()
}

/// The ports whose protocol is known. A worker that has lost the rule of a port knows it only from the socket of the engine.
fn published<'a>(host: &'a Host, ctx: &CheckContext<'_>) -> Result<Vec<PortInMesh<'a>>, Gap> {
    host.listeners.get()?;
    let mut ports = mesh_ports(host, ctx.known_services())?;
    ports.retain(|port| port.certainty == Certainty::Known);
    Ok(ports)
}

fn of_ports(server: &VirtualServer, ports: &[PortInMesh<'_>], rules: &Rules) -> Vec<Lack> {
    let own = ports.iter().filter(|port| port.service == server.service);
    let unmarked = own.filter(|port| {
        !rules
            .marked_ports
            .contains(&(port.published, port.protocol))
    });
    let lack = |port: &PortInMesh<'_>| Lack {
        what: format!(
            "the rule that marks packets for port {port} of {}",
            server.service
        ),
        command: format!(
            "iptables -t mangle -A PREROUTING -p {} --dport {} -j MARK --set-mark {}",
            port.protocol, port.published, server.mark
        ),
    };
    unmarked.map(lack).collect()
}

/// What makes the answers of the tasks return through the load balancer.
fn of_answers(sandbox: &Sandbox, network: &Network, rules: &Rules) -> Vec<Lack> {
    let mut addresses = sandbox
        .interfaces
        .iter()
        .flat_map(|interface| &interface.addresses)
        .filter(|it| it.prefix < 32);
    let own = addresses.find_map(|address| Some((address.addr, network.subnet_of(address.addr)?)));
    let snat = if rules.snat {
        None
    } else {
        own.map(|(addr, subnet)| Lack {
            what: "the SNAT rule for replies".to_owned(),
            command: format!(
                "iptables -t nat -A POSTROUTING -d {}/{} -m ipvs --ipvs -j SNAT --to-source {addr}",
                subnet.addr, subnet.prefix
            ),
        })
    };
    let conntrack = (!rules.conntrack).then(|| Lack {
        what: "net.ipv4.vs.conntrack=1, which replies depend on".to_owned(),
        command: "sysctl -w net.ipv4.vs.conntrack=1".to_owned(),
    });
    if network.dsr {
        Vec::new()
    } else {
        snat.into_iter().chain(conntrack).collect()
    }
}
