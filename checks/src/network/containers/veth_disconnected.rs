use swarm_facts::Host;
use swarm_facts::host::Interface;
use swarm_model::networks::gateway_bridge::{GATEWAY, working};
use swarm_model::remedies::unmanage::unmanage;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Subject, shell_quote};

check! {
    /// The veth interface of a task, or of the ingress load balancer, is down on the node, no forwarding port of docker_gwbridge, or has a
    /// smaller MTU than its other end.
    ///
    /// ## Why it matters
    /// Each task on an overlay has a veth pair to docker_gwbridge for all traffic that leaves the swarm. Published ports reach the
    /// routing mesh through such a pair, too. A network manager that takes the node's end for a new NIC removes it from the bridge.
    /// The task keeps running and reaches other tasks, but nothing outside.
    ///
    /// ## How to fix it
    /// Connect the interface again, and exclude Docker's interfaces from systemd-networkd or NetworkManager.
    ///
    /// ## When it is wrong
    /// If a task was cut off on purpose.
    ///
    /// Source: moby#26492, systemd#28626.
    "network/veth-disconnected": Error, "a veth interface is disconnected from docker_gwbridge";
    healthy "the veth interfaces of the tasks are connected to docker_gwbridge";
    needs Interfaces, Containers, TaskNetns, Sysctls;
    explains Egress;
    it infers;
    for each Host: run
}

/// The node's end of a veth pair, and the MTU of the other end.
struct Pair<'a> {
    outer: &'a Interface,
    mtu: u32,
}

impl Pair<'_> {
    /// What is wrong with it, and the command that repairs it.
    fn damage(&self, bridge: &Interface) -> (String, String) {
        let Self {
            outer:
                Interface {
                    name,
                    up,
                    master,
                    blocked,
                    mtu: own,
                    ..
                },
            mtu,
        } = self;
        let device = shell_quote(name);
        let connect = format!("ip link set {device} master {GATEWAY} up");
        if !up {
            (format!("{name} of {GATEWAY} is down"), connect)
        } else if *master != Some(bridge.index) {
            (format!("{name} is not connected to {GATEWAY}"), connect)
        } else if *blocked {
            (
                format!("{name} of {GATEWAY} is not in the state forwarding"),
                format!("bridge link set dev {device} state 3"),
            )
        } else {
            (
                format!("{name} of {GATEWAY} has the MTU {own} instead of {mtu}"),
                format!("ip link set {device} mtu {mtu}"),
            )
        }
    }
}

fn run(host: &Host, _: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let Some((bridge, gateway)) = working(host)? else {
        return Ok(());
    };
    let interfaces = host.interfaces.get()?;

    let disconnected = |inside: &[Interface]| {
        let is_on_bridge =
            |one: &&Interface| one.up && one.addresses.iter().any(|own| gateway.covers(own.addr));
        let inner = inside.iter().find(is_on_bridge)?;
        let outer = interfaces
            .iter()
            .find(|one| Some(one.index) == inner.peer && one.peer == Some(inner.index))?;
        // The ends are read at different moments, so each state needs both: a pair that is being set up shows neither.
        let is_broken = if outer.up {
            outer.running
                && (outer.master != Some(bridge.index) || outer.blocked || outer.mtu < inner.mtu)
        } else {
            !inner.running
        };
        is_broken.then_some(Pair {
            outer,
            mtu: inner.mtu,
        })
    };
    // Each interface with its effect, and the service that has it.
    let mut broken = Vec::new();
    let sandboxes = out
        .known(host, host.sandboxes.get())
        .into_iter()
        .flat_map(|all| all.iter());
    let outer = sandboxes.filter_map(|sandbox| disconnected(&sandbox.interfaces));
    broken.extend(outer.map(|outer| (outer, "published ports do not answer".to_owned(), None)));
    for container in host
        .containers
        .get()?
        .iter()
        .filter(|container| container.pid != 0)
    {
        let service = &container.service_name;
        let outer = out
            .known(container, container.netns.get())
            .and_then(|it| disconnected(&it.interfaces));
        broken.extend(outer.map(|it| {
            (
                it,
                format!("a task of {service} has no outside access"),
                Some(service),
            )
        }));
    }
    broken.sort_by_key(|(pair, ..)| pair.outer.index);
    let Some((first, effect, _)) = broken.first() else {
        return Ok(());
    };
    let state = |pair: &Pair<'_>| pair.damage(bridge).0;
    let more = match broken.len() - 1 {
        0 => String::new(),
        more => format!(" (and {more} more)"),
    };
    let summary = format!(
        "interface {} on {}{more}, so {effect}",
        state(first),
        host.name
    );
    let finding = out.report(host, summary, Evidence::value(interfaces, state(first)));
    for (outer, effect, _) in broken.iter().skip(1) {
        finding.with(Evidence::value(
            interfaces,
            format!("{}: {effect}", state(outer)),
        ));
    }
    for service in broken.iter().filter_map(|(.., service)| *service) {
        finding.also_affects(Subject::Service(service.clone()));
    }
    let connect = broken.iter().map(|(pair, ..)| pair.damage(bridge).1);
    finding.remedy(
        remedy!("network/connect-interfaces", host, gateway = GATEWAY)
            .running(connect)
            .then([unmanage(&host.name, first.outer)]),
    );
    Ok(())
}
