use swarm_facts::firewall::{Direction, Link, Outcome, Packet, evaluate};
use swarm_facts::host::Protocol;
use swarm_facts::network::Network;
use swarm_facts::overlay::{EngineNamespaces, IdleInterface};
use swarm_facts::{Host, Sourced};
use swarm_model::firewall::rule_owner::{removal_command, render_rule};
use swarm_model::networks::nsenter;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Subject};

check! {
    /// In the namespace of an overlay network an interface is down, off the bridge or has a small MTU, or a rule drops packets.
    ///
    /// ## Why it matters
    /// Every packet of a task passes the bridge of its overlay. If the connection to the bridge is broken, a task cannot
    /// reach other tasks, or none of the node's tasks can reach tasks on other nodes. The tasks still count as running. The
    /// engine logs nothing, because it does not look at the interfaces again.
    ///
    /// ## How to fix it
    /// Run the command of the remedy, which undoes the change. Then find what changed it: a network manager, or a script that handles all
    /// interfaces of the host.
    ///
    /// ## When it is wrong
    /// The engine may have been removing a container, which takes less than a second.
    ///
    /// Source: moby `libnetwork/drivers/overlay/ov_network.go`, `setupSubnetSandbox`; `joinleave.go`.
    "network/overlay-bridge-broken": Error, "the bridge of an overlay network does not connect its tasks";
    healthy "the bridges of the overlay networks connect their tasks";
    needs Networks, Overlays;
    explains Devices;
    it infers;
    for each Host: run
}

/// The bridge in the namespace of each overlay.
const BRIDGE: &str = "br0";
/// The port of that bridge that leads to the other nodes.
const VXLAN_DEVICE: &str = "vxlan0";
/// The number by which `bridge link set` names the port state "forwarding".
const STATE_FORWARDING: u8 = 3;

/// What is wrong in the namespace of one overlay.
struct Damage<'a> {
    namespace: &'a str,
    /// An interface, or the firewall.
    part: &'a str,
    /// What is wrong with the part, such as "is down".
    state: String,
    effect: &'static str,
    evidence_text: String,
    /// The repair commands to run inside the namespace. Empty if only the engine can repair the damage.
    commands: Vec<String>,
}

fn run(host: &Host, _: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let networks = host.networks.get()?;
    let namespaces = host.engine_namespaces.get()?;

    for network in networks
        .iter()
        .filter(|network| network.driver == "overlay" && !network.endpoints.is_empty())
    {
        let found = find_idle_interface(network, namespaces)
            .or_else(|| find_dropping_rule(network, namespaces))
            .or_else(|| find_small_mtu(network, namespaces));
        let Some(damage) = found else {
            continue;
        };

        let is_task_interface = damage.part.starts_with("veth");
        let may_be_transient = is_task_interface && has_starting_or_stopping_task(network, host);
        if !may_be_transient {
            report(host, network, damage, namespaces, out);
        }
    }
    Ok(())
}

fn report(
    host: &Host,
    network: &Network,
    damage: Damage<'_>,
    namespaces: &Sourced<EngineNamespaces>,
    out: &mut Findings<'_>,
) {
    let Damage {
        namespace,
        part,
        state,
        effect,
        evidence_text,
        commands,
    } = damage;

    let name = &network.name;
    let summary = headline!(
        "{effect} because {part} of the overlay network {name} {state} on {}",
        host.name
    );
    let remedy = if commands.is_empty() {
        remedy!("network/rebuild-overlay-bridge", host, part, name)
    } else {
        remedy!("network/repair-overlay-bridge", host, part, name).with_commands(
            commands
                .iter()
                .map(|command| format!("{} {command}", nsenter(host, namespace))),
        )
    };
    out.report(host, summary, Evidence::value(namespaces, evidence_text))
        .also_affects(Subject::Network(name.clone()))
        .remedy(remedy);
}

/// An idle interface passes no packets: it is down, off the bridge, or not in the state forwarding.
fn find_idle_interface<'a>(
    network: &Network,
    namespaces: &'a EngineNamespaces,
) -> Option<Damage<'a>> {
    let idle: Vec<_> = namespaces
        .idle
        .iter()
        .filter(|interface| network.has_namespace(&interface.namespace))
        .collect();
    // If the bridge itself is down, the state of the other interfaces is only a consequence.
    let worst = *idle
        .iter()
        .find(|interface| interface.name == BRIDGE)
        .or(idle.first())?;

    Some(Damage {
        namespace: &worst.namespace,
        part: &worst.name,
        state: if worst.blocked {
            "is not in the state forwarding".to_owned()
        } else if worst.up {
            format!("is not connected to {BRIDGE}")
        } else {
            "is down".to_owned()
        },
        effect: match worst.name.as_str() {
            VXLAN_DEVICE => "local tasks cannot reach other nodes",
            BRIDGE => "local tasks are cut off",
            _ => "a local task is cut off",
        },
        evidence_text: idle
            .iter()
            .copied()
            .map(describe_idle)
            .collect::<Vec<_>>()
            .join("; "),
        commands: repair_commands(&idle),
    })
}

fn describe_idle(interface: &IdleInterface) -> String {
    let state = if interface.blocked {
        "does not forward"
    } else if interface.up {
        "has no bridge"
    } else {
        "is down"
    };
    format!("{}: {} {state}", interface.namespace, interface.name)
}

/// A VXLAN device that goes down loses its forwarding entries, so no command repairs that.
fn repair_commands(idle: &[&IdleInterface]) -> Vec<String> {
    let is_vxlan_down = idle
        .iter()
        .any(|interface| !interface.up && interface.name == VXLAN_DEVICE);
    if is_vxlan_down {
        return Vec::new();
    }
    idle.iter().copied().map(repair_command).collect()
}

fn repair_command(interface: &IdleInterface) -> String {
    if !interface.up {
        format!("ip link set {} up", interface.name)
    } else if interface.blocked {
        format!(
            "bridge link set dev {} state {STATE_FORWARDING}",
            interface.name
        )
    } else {
        format!("ip link set {} master {BRIDGE}", interface.name)
    }
}

/// Runs a sample TCP packet that crosses the bridge through the firewall of the overlay's namespace.
fn find_dropping_rule<'a>(
    network: &Network,
    namespaces: &'a EngineNamespaces,
) -> Option<Damage<'a>> {
    let overlay = namespaces
        .filtered
        .iter()
        .find(|overlay| network.has_namespace(&overlay.namespace))?;
    // Both ends of the packet are on the overlay, so the address of its subnet stands for both.
    let source = network.cidrs().next()?.addr;
    let destination = source;

    let bridge = Link {
        name: BRIDGE.to_owned(),
        index: 0,
    };
    let packet = Packet {
        link: Some(bridge.clone()),
        onward: Some(bridge),
        ..Packet::first(Direction::Forward, Protocol::Tcp, source, destination, None)
    };
    let Outcome::Blocked { location, .. } = evaluate(&overlay.firewall, &packet) else {
        return None;
    };

    Some(Damage {
        namespace: &overlay.namespace,
        part: "the firewall",
        state: "drops all packets".to_owned(),
        effect: "local tasks are cut off",
        evidence_text: format!("{}: {}", overlay.namespace, render_rule(&location)),
        commands: vec![removal_command(&location, &overlay.firewall)],
    })
}

/// Finds an interface whose MTU is smaller than that of the other ports of the bridge (`others`).
fn find_small_mtu<'a>(network: &Network, namespaces: &'a EngineNamespaces) -> Option<Damage<'a>> {
    let interface = namespaces
        .narrow
        .iter()
        .find(|interface| network.has_namespace(&interface.namespace))?;
    Some(Damage {
        namespace: &interface.namespace,
        part: &interface.name,
        state: format!(
            "has the MTU {} instead of {}",
            interface.mtu, interface.others
        ),
        effect: "large packets are dropped",
        evidence_text: format!(
            "{}: {} mtu {}",
            interface.namespace, interface.name, interface.mtu
        ),
        commands: vec![format!(
            "ip link set {} mtu {}",
            interface.name, interface.others
        )],
    })
}

/// Before its container starts and after it ends, a task has an endpoint whose interface is not ready.
fn has_starting_or_stopping_task(network: &Network, host: &Host) -> bool {
    let Some(running) = host.containers.peek() else {
        return false;
    };

    // The endpoint of a task is named `service.slot.id`.
    let mut tasks = network
        .endpoints
        .iter()
        .filter(|name| name.split('.').count() == 3);
    tasks.any(|name| running.iter().all(|container| container.name != *name))
}
