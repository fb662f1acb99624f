use swarm_facts::network::Network;
use swarm_facts::{Host, SignedDuration};
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Subject};

check! {
    /// An overlay network has tasks on this node, and its namespace has no VXLAN device that is up.
    ///
    /// ## Why it matters
    /// All packets to other nodes pass that device. Without it the tasks on this node reach only each other. The node is Ready,
    /// and the engine logs nothing, because it does not look at the device again.
    ///
    /// ## How to fix it
    /// Restart the engine of this node: it creates the devices of all overlay networks again.
    ///
    /// ## When it is wrong
    /// This finding can be wrong while the engine sets the network up, which takes less than a second.
    ///
    /// Source: moby `libnetwork/drivers/overlay/ov_network.go`, `setupSubnetSandbox`.
    "network/vxlan-device-missing": Error, "an overlay network has no VXLAN device on this node";
    healthy "every overlay network with tasks here has its VXLAN device";
    needs Networks, Overlays;
    explains Overlay, Devices;
    it infers;
    for each Host: run
}

/// A younger network may still be under construction.
const MIN_NETWORK_AGE: SignedDuration = SignedDuration::from_secs(10);

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let networks = host.networks.get()?;
    let overlays = host.overlays.get()?;
    let namespaces = host.engine_namespaces.get()?;

    for network in networks.iter().filter(|network| is_overlay_in_use(network)) {
        // The namespace of an overlay has a name such as `1-9mg6tgpzvs`, with the start of the network's id.
        let has_namespace = namespaces
            .names
            .iter()
            .any(|name| name.starts_with("1-") && network.has_namespace(name));
        // The data plane was read at another moment. Requiring both reads to miss the device rules out a network that is being set up.
        let lacks_data_plane = overlays
            .iter()
            .any(|overlay| overlay.id == network.id && overlay.data_plane.is_err());
        if !(has_namespace && lacks_data_plane) {
            continue;
        }

        let mut devices = namespaces
            .vxlans
            .iter()
            .filter(|device| device.belongs_to(network));
        if devices.any(|device| device.up) || ctx.age_of(network.created) < MIN_NETWORK_AGE {
            continue;
        }

        let name = &network.name;
        let summary = headline!(
            "local tasks cannot reach other nodes because the overlay network {name} has no VXLAN device on {}",
            host.name
        );
        let shown = format!("the namespace of {name} has no VXLAN device that is up");
        out.report(host, summary, Evidence::absent(namespaces, shown))
            .with(Evidence::value(
                networks,
                format!("{name}: endpoints here: {}", network.endpoints.join(", ")),
            ))
            .also_affects(Subject::Network(name.clone()))
            .remedy(remedy!("network/create-vxlan-device", host));
    }
    Ok(())
}

/// Whether this node has an endpoint on the overlay. Except on the ingress network, the load balancer's endpoint alone does not
/// count, because a network that is being removed keeps it longer than its device.
fn is_overlay_in_use(network: &Network) -> bool {
    // The load balancer of the network `app` has the endpoint `app-endpoint`.
    let is_load_balancer = |name: &str| name.strip_suffix("-endpoint") == Some(&network.name);
    network.driver == "overlay"
        && network
            .endpoints
            .iter()
            .any(|name| network.ingress || !is_load_balancer(name))
}
