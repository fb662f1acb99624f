use swarm_facts::host::{Address, Interface};
use swarm_facts::{Host, Sourced};
use swarm_model::networks::gateway_bridge::{GATEWAY, working_gateway_bridge};
use swarm_model::remedies::unmanage::unmanage;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Subject, shell_quote};

check! {
    /// The veth interface of a task or of the ingress load balancer is not properly connected on the node.
    ///
    /// ## Why it matters
    /// Each task on an overlay has a veth pair to docker_gwbridge for all traffic that leaves the swarm. Published ports
    /// reach the routing mesh through such a pair, too. The check reports the node's end if it is down, is not a forwarding
    /// port of docker_gwbridge, or has a smaller MTU than the other end. A network manager that mistakes this end for a new
    /// NIC removes it from the bridge. The task keeps running and reaches other tasks, but nothing outside.
    ///
    /// ## How to fix it
    /// Connect the interface again, and exclude Docker's interfaces from systemd-networkd or NetworkManager.
    ///
    /// ## When it is wrong
    /// You can ignore this finding if a task was cut off on purpose.
    ///
    /// Source: moby#26492, systemd#28626.
    "network/veth-disconnected": Error, "a veth interface is disconnected from docker_gwbridge";
    healthy "the veth interfaces of the tasks are connected to docker_gwbridge";
    needs Interfaces, Containers, TaskNetns, Sysctls;
    explains Egress;
    it infers;
    for each Host: run
}

/// The number by which `bridge link` names the port state "forwarding".
const STATE_FORWARDING: u8 = 3;

/// The node's end of a veth pair, and the MTU of the other end.
struct Pair<'a> {
    outer: &'a Interface,
    inner_mtu: u32,
}

/// A broken veth pair and its consequence.
struct Broken<'a> {
    pair: Pair<'a>,
    effect: String,
    /// `None` for the ingress load balancer.
    service: Option<&'a String>,
}

struct Damage {
    description: String,
    repair_command: String,
}

impl Pair<'_> {
    /// Describes a pair that is known to be broken. If nothing else is wrong, the cause is its MTU.
    fn damage(&self, bridge: &Interface) -> Damage {
        let Self { outer, inner_mtu } = self;
        let name = &outer.name;
        let device = shell_quote(name);
        let connect = format!("ip link set {device} master {GATEWAY} up");

        let (description, repair_command) = if !outer.up {
            (format!("{name} of {GATEWAY} is down"), connect)
        } else if outer.master != Some(bridge.index) {
            (format!("{name} is not connected to {GATEWAY}"), connect)
        } else if outer.blocked {
            (
                format!("{name} of {GATEWAY} is not in the state forwarding"),
                format!("bridge link set dev {device} state {STATE_FORWARDING}"),
            )
        } else {
            (
                format!(
                    "{name} of {GATEWAY} has the MTU {} instead of {inner_mtu}",
                    outer.mtu
                ),
                format!("ip link set {device} mtu {inner_mtu}"),
            )
        };
        Damage {
            description,
            repair_command,
        }
    }
}

fn run(host: &Host, _: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let Some((bridge, gateway)) = working_gateway_bridge(host)? else {
        return Ok(());
    };
    let interfaces = host.interfaces.get()?;

    let mut broken = Vec::new();
    if let Some(sandboxes) = out.known(host, host.sandboxes.get()) {
        for sandbox in sandboxes.iter() {
            if let Some(pair) = find_broken_pair(&sandbox.interfaces, interfaces, bridge, gateway) {
                broken.push(Broken {
                    pair,
                    effect: "published ports do not answer".to_owned(),
                    service: None,
                });
            }
        }
    }
    let containers = host.containers.get()?;
    let running_containers = containers.iter().filter(|container| container.pid != 0);
    for container in running_containers {
        let service = &container.service_name;
        if let Some(netns) = out.known(container, container.netns.get())
            && let Some(pair) = find_broken_pair(&netns.interfaces, interfaces, bridge, gateway)
        {
            broken.push(Broken {
                pair,
                effect: format!("a task of {service} has no outside access"),
                service: Some(service),
            });
        }
    }

    broken.sort_by_key(|veth| veth.pair.outer.index);
    report(host, &broken, bridge, interfaces, out);
    Ok(())
}

fn report(
    host: &Host,
    broken: &[Broken<'_>],
    bridge: &Interface,
    interfaces: &Sourced<Vec<Interface>>,
    out: &mut Findings<'_>,
) {
    let Some(Broken {
        pair: first,
        effect,
        ..
    }) = broken.first()
    else {
        return;
    };

    let describe = |pair: &Pair<'_>| pair.damage(bridge).description;
    let more = match broken.len() - 1 {
        0 => String::new(),
        more => format!(" (and {more} more)"),
    };
    let summary = headline!(
        "interface {} on {}{more}, so {effect}",
        describe(first),
        host.name
    );
    let finding = out.report(host, summary, Evidence::value(interfaces, describe(first)));
    for Broken { pair, effect, .. } in broken.iter().skip(1) {
        finding.with(Evidence::value(
            interfaces,
            format!("{}: {effect}", describe(pair)),
        ));
    }
    for service in broken.iter().filter_map(|veth| veth.service) {
        finding.also_affects(Subject::Service(service.clone()));
    }

    let commands = broken
        .iter()
        .map(|veth| veth.pair.damage(bridge).repair_command);
    finding.remedy(
        remedy!("network/connect-interfaces", host, gateway = GATEWAY)
            .with_commands(commands)
            .then([unmanage(&host.name, first.outer)]),
    );
}

/// Finds the veth pair between a namespace and docker_gwbridge, if that pair is broken.
fn find_broken_pair<'a>(
    inside: &[Interface],
    interfaces: &'a [Interface],
    bridge: &Interface,
    gateway: Address,
) -> Option<Pair<'a>> {
    let is_on_bridge = |interface: &&Interface| {
        interface.up
            && interface
                .addresses
                .iter()
                .any(|address| gateway.covers(address.addr))
    };
    let inner = inside.iter().find(is_on_bridge)?;
    let outer = interfaces.iter().find(|interface| {
        Some(interface.index) == inner.peer && interface.peer == Some(inner.index)
    })?;

    // The two ends are read at different moments, so a pair that is still being set up can look broken. One end has a carrier
    // (`running`) only while the other end is up, so the carrier has to confirm what was read from the other end.
    let is_broken = if outer.up {
        outer.running
            && (outer.master != Some(bridge.index) || outer.blocked || outer.mtu < inner.mtu)
    } else {
        !inner.running
    };
    is_broken.then_some(Pair {
        outer,
        inner_mtu: inner.mtu,
    })
}
