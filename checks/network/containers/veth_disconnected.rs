use facts::Host;
use facts::Order as _;
use facts::host::Interface;
use model::networks::gateway_bridge::{GATEWAY, working};
use model::remedies::unmanage::unmanage;
use model::{Evidence, Findings, Judged, Subject, View, shell_quote};

check! {
    /// The veth interface of a task, or of the ingress load balancer, is down on the node or no port of docker_gwbridge.
    ///
    /// ## Why it matters
    /// Each task on an overlay has a veth pair to docker_gwbridge for all traffic that leaves the swarm. Published ports reach the
    /// routing mesh through such a pair, too. A network manager that takes the node's end for a new NIC removes it from the bridge.
    /// The task keeps running and reaches other tasks, but nothing outside.
    ///
    /// ## How to fix it
    /// Connect the interface again, and exclude the interfaces of Docker from systemd-networkd or NetworkManager.
    ///
    /// ## When it is wrong
    /// If a task was cut off on purpose.
    ///
    /// Source: moby#26492, systemd#28626.
    "network/veth-disconnected": Error, "a veth interface is disconnected from docker_gwbridge";
    healthy "the veth interfaces of the tasks are connected to docker_gwbridge";
    needs Interfaces, Containers, TaskNetns, Sysctls;
    explains Egress;
    for each Host: run
}

fn run(host: &Host, _: &View<'_>, out: &mut Findings<'_>) -> Judged {
    let Some((bridge, gateway)) = working(host)? else { return Ok(()) };
    let interfaces = host.interfaces.get()?;

    let disconnected = |inside: &[Interface]| {
        let is_on_bridge =
            |one: &&Interface| one.up && one.addresses.iter().any(|own| gateway.covers(own.addr));
        let inner = inside.iter().find(is_on_bridge)?;
        let outer =
            interfaces.iter().find(|one| Some(one.index) == inner.peer && one.peer == Some(inner.index))?;
        // The ends are read at different moments, so each state needs both: a pair that is being set up shows neither.
        let is_broken =
            if outer.up { outer.running && outer.master != Some(bridge.index) } else { !inner.running };
        is_broken.then_some(outer)
    };
    // Each interface with its effect, and the service that has it.
    let mut broken = Vec::new();
    let sandboxes = out.known(host, host.sandboxes.get()).into_iter().flat_map(|all| all.iter());
    let outer = sandboxes.filter_map(|sandbox| disconnected(&sandbox.interfaces));
    broken.extend(outer.map(|outer| (outer, "published ports do not answer".to_owned(), None)));
    for container in host.containers.get()?.iter().filter(|container| container.pid != 0) {
        let service = &container.service_name;
        let outer = out.known(container, container.netns.get()).and_then(|it| disconnected(&it.interfaces));
        broken.extend(
            outer.map(|it| (it, format!("a task of {service} has no outside access"), Some(service))),
        );
    }
    broken.order_by_key(|(outer, ..)| outer.index);
    let Some((first, effect, _)) = broken.first() else { return Ok(()) };
    let state = |outer: &Interface| match outer.up {
        true => format!("{} is not connected to {GATEWAY}", outer.name),
        false => format!("{} of {GATEWAY} is down", outer.name),
    };
    let more = match broken.len() - 1 {
        0 => String::new(),
        more => format!(" (and {more} more)"),
    };
    let summary = format!("interface {} on {}{more}: {effect}", state(first), host.name);
    let finding = out.report(host, summary, Evidence::value(interfaces, state(first)));
    for (outer, effect, _) in broken.iter().skip(1) {
        finding.with(Evidence::value(interfaces, format!("{}: {effect}", state(outer))));
    }
    for service in broken.iter().filter_map(|(.., service)| *service) {
        finding.also_affects(Subject::Service(service.clone()));
    }
    let connect = broken
        .iter()
        .map(|(outer, ..)| format!("ip link set {} master {GATEWAY} up", shell_quote(&outer.name)));
    finding.remedy(
        remedy!("network/connect-interfaces", host, gateway = GATEWAY)
            .running(connect)
            .then([unmanage(&host.name, first)]),
    );
    Ok(())
}
