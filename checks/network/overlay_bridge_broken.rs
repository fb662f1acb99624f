use crate::{Evidence, Findings, Judged, Remedy, Risk, Step, Subject, View};
use facts::Host;

check! {
    /// In the namespace of an overlay network the bridge is down, or an interface is down or not connected to the bridge.
    ///
    /// ## Why it matters
    /// Every packet of a task passes the bridge of its overlay. Without a working connection to it a task reaches no other task,
    /// or all tasks of the node reach none on other nodes, while they count as running. The engine logs nothing, because it does
    /// not look at the interfaces again.
    ///
    /// ## How to fix it
    /// Connect the interface to the bridge, or set it up. Then find what changed it: a network manager, or a script that handles all
    /// interfaces of the host.
    ///
    /// ## When it is wrong
    /// While the engine removes a container, for less than a second.
    ///
    /// Source: moby `libnetwork/drivers/overlay/ov_network.go`, `setupSubnetSandbox`; `joinleave.go`.
    "network/overlay-bridge-broken": Error, "the bridge of an overlay network does not connect its tasks";
    healthy "the bridges of the overlay networks connect their tasks";
    needs Networks, Overlays;
    explains Overlay;
    for each Host: run
}

/// The bridge in the namespace of each overlay.
const BRIDGE: &str = "br0";

fn run(host: &Host, _: &View<'_>, out: &mut Findings<'_>) -> Judged {
    let networks = host.networks.get()?;
    let namespaces = host.engine_namespaces.get()?;
    for network in
        networks.iter().filter(|network| network.driver == "overlay" && !network.endpoints.is_empty())
    {
        let idle: Vec<_> =
            namespaces.idle.iter().filter(|one| network.has_namespace(&one.namespace)).collect();
        // The other interfaces follow from the bridge.
        let Some(worst) = idle.iter().find(|one| one.name == BRIDGE).or(idle.first()) else { continue };
        let (name, interface) = (&network.name, &worst.name);
        let state = if worst.up { format!("is not connected to {BRIDGE}") } else { "is down".to_owned() };
        let effect = match interface.as_str() {
            "vxlan0" => "its tasks there reach no other node",
            BRIDGE => "its tasks there reach no other task",
            _ => "a task there is cut off from it",
        };
        let summary = format!("{interface} of the overlay network {name} {state} on {}: {effect}", host.name);
        let shown = |one: &&facts::overlay::IdleInterface| {
            format!("{}: {} {}", one.namespace, one.name, if one.up { "has no bridge" } else { "is down" })
        };
        let shown = idle.iter().map(shown).collect::<Vec<_>>().join("; ");
        let change = if worst.up { format!("master {BRIDGE}") } else { "up".to_owned() };
        let command =
            format!("nsenter --net=/run/docker/netns/{} ip link set {interface} {change}", worst.namespace);
        out.report(Subject::Node(host.name.clone()), summary, Evidence::value(namespaces, shown))
            .also_affects(Subject::Network(name.clone()))
            .remedy(Remedy {
                title: format!("Repair {interface} of {name} on {}", host.name).into(),
                risk: Risk::Manual,
                impact: "Running tasks are not affected.".into(),
                steps: vec![Step::Manual {
                    node: host.name.clone().into(),
                    text: "change the interface in the namespace of the network, and find what changed it before".into(),
                    commands: vec![command],
                }],
            });
    }
    Ok(())
}
