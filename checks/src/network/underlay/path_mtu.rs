use swarm_facts::Host;
use swarm_facts::host::Interface;
use swarm_facts::network::Network;
use swarm_facts::overlay::{Limit, Overlay};
use swarm_model::links::extent::{group_paths, subject_and_peers};
use swarm_model::links::open_port::run_on_peer;
use swarm_model::links::overlay_echo::{
    NodeEchoes, OverlayEcho, echoes_by_node, probed_overlays, underlay_interface,
};
use swarm_model::remedies::remove_network::{about_services, create_again_in_use};
use swarm_model::{
    CheckContext, CheckResult, Evidence, Findings, Headline, Remedy, Severity, Step, Target,
};

check! {
    /// Small overlay packets pass between two nodes, and packets of the overlay's MTU do not.
    ///
    /// ## Why it matters
    /// Connections open and then hang as soon as one side sends much data: logins stall, pages load partly, transfers
    /// never finish, and only between tasks on different nodes. VXLAN adds 50 bytes to each overlay packet, and the
    /// network between the nodes or an interface of one of them does not carry packets of that size. An MTU below 1500 is
    /// common in clouds, tunnels and VPNs.
    ///
    /// ## How to fix it
    /// Raise the MTU of the network and of the interface on every node, or create the overlays with a smaller MTU: `--opt
    /// com.docker.network.driver.mtu=N`, where N is the MTU of the network between the nodes. The MTU of an existing
    /// overlay cannot be changed; the ingress network has to be re-created as well.
    ///
    /// ## When it is wrong
    /// If every interface has the same small MTU and the kernels are recent, the kernel reports the limit to senders and
    /// most connections work; then the finding is a warning.
    ///
    /// Source: moby#41775; Docker docs "Overlay network driver".
    "network/path-mtu": Error, "overlay packets are larger than the MTU of the path between the nodes";
    healthy "packets of the overlay MTU pass between the nodes";
    needs Overlays, Interfaces, Info, SwarmState, Nodes, Networks, Services;
    shows Payload;
    explains PathMtu;
    it measures;
    for each Host: run
}

/// The overhead of VXLAN over IPv4 in bytes.
const OVERHEAD: u32 = 50;
/// The IPv4 and ICMP headers, which `ping -s` does not count.
const PING_HEADERS: u32 = 28;

/// Selects the kind of overlay in the methods of [`NodeEchoes`].
const ENCRYPTED: bool = true;
const PLAIN: bool = false;

/// Pings (echoes) of several sizes over the overlays show the size [`Limit`] of the path to each node. If every path is
/// limited, this node gets one finding. Otherwise each link gets its own.
fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let overlays = probed_overlays(host, out)?;
    let nodes = echoes_by_node(overlays);

    // Take the first limit found for each node. Plain overlays are tried before encrypted ones, to which ESP adds more overhead.
    let mut limited = Vec::new();
    for node in &nodes {
        let mut echoes = node.over(PLAIN).chain(node.over(ENCRYPTED));
        if let Some((echo, limit)) =
            echoes.find_map(|echo| Some((*echo, echo.peer.limit(echo.plane.mtu)?)))
        {
            limited.push((node.node, echo, limit));
        }
    }
    if limited.is_empty() {
        return Ok(());
    }

    let underlay = underlay_interface(host)?;
    let interfaces = host.interfaces.get()?;
    // With a single peer, the link gets the finding, unless the kernel itself reports the limit to senders.
    let affects_all = limited.len() == nodes.len()
        && (limited.len() > 1 || limited.iter().all(|(_, _, limit)| limit.reported));

    for (&(node, echo, limit), group) in group_paths(&limited, affects_all) {
        let (subject, peers) = subject_and_peers(host, &ctx.name_of(node), affects_all);
        let summary = summarize(host, &peers, &echo, limit);

        let finding = out
            .report(subject, summary, Evidence::value(overlays, echo.describe()))
            .with_all(
                echo.describe_sizes()
                    .map(|shown| Evidence::value(overlays, shown)),
            )
            .with_all(underlay.map(|interface| {
                Evidence::value(
                    interfaces,
                    format!("{}: mtu {}", interface.name, interface.mtu),
                )
            }))
            .with_all(
                group[1..]
                    .iter()
                    .map(|(_, echo, _)| Evidence::value(overlays, echo.describe())),
            );
        // If the kernel reports the limit to senders, most connections adapt to it.
        if limit.reported {
            finding.severity(Severity::Warning);
        }
        finding.remedy(align_mtu(
            host,
            &echo,
            limit,
            underlay,
            &oversized_overlays(&nodes),
            ctx,
        ));
    }
    Ok(())
}

fn summarize(host: &Host, peers: &Headline, echo: &OverlayEcho<'_>, limit: Limit) -> Headline {
    let network = &echo.overlay.name;
    let mtu = echo.plane.mtu;
    let sizes = match limit.passes {
        Some(passes) => format!("{passes} bytes pass, {} bytes do not", limit.stops),
        None => format!("{} bytes do not pass, small packets do", limit.stops),
    };
    headline!(
        "the MTU of the network {network} ({mtu} bytes) is too large for the path between {} and {} ({sizes})",
        host.name,
        peers
    )
}

/// The overlays with packets that do not pass to some node, the ingress network first.
fn oversized_overlays<'a>(nodes: &[NodeEchoes<'a>]) -> Vec<&'a Overlay> {
    let mut overlays: Vec<&Overlay> = Vec::new();
    let is_limited = |echo: &&OverlayEcho<'a>| echo.peer.limit(echo.plane.mtu).is_some();
    for echo in nodes
        .iter()
        .flat_map(|node| &node.echoes)
        .filter(is_limited)
    {
        if !overlays.iter().any(|other| other.id == echo.overlay.id) {
            overlays.push(echo.overlay);
        }
    }
    overlays.sort_by_key(|overlay| (!overlay.ingress, &overlay.name));
    overlays
}

/// An overlay with another MTU.
fn with_mtu(host: &Host, overlay: &Overlay, mtu: u32) -> Network {
    let listed = host.networks.get().ok().and_then(|networks| {
        networks
            .iter()
            .find(|network| network.id == overlay.id)
            .cloned()
    });
    Network {
        id: overlay.id.clone(),
        name: overlay.name.clone(),
        ingress: overlay.ingress,
        encrypted: overlay.encrypted,
        mtu: Some(mtu),
        ..listed.unwrap_or_default()
    }
}

/// Recommends a smaller MTU for the overlays if a size that passes is known. A larger MTU for the path is the alternative.
fn align_mtu(
    host: &Host,
    echo: &OverlayEcho<'_>,
    limit: Limit,
    underlay: Option<&Interface>,
    overlays: &[&Overlay],
    ctx: &CheckContext<'_>,
) -> Remedy {
    // The MTU that the path between the nodes needs to carry the overlay's largest packets.
    let wanted = echo.plane.mtu + OVERHEAD;
    let names: Vec<&str> = overlays
        .iter()
        .map(|overlay| overlay.name.as_str())
        .collect();
    let narrow_interface = underlay.filter(|interface| interface.mtu < wanted);

    // The first of these is recommended, and the others are offered as alternatives.
    let mut choices = Vec::new();
    if let Some(passes) = limit.passes {
        // The MTU option of an overlay takes the MTU of the path, which includes the VXLAN overhead.
        let resized: Vec<_> = overlays
            .iter()
            .map(|overlay| with_mtu(host, overlay, passes + OVERHEAD))
            .collect();
        choices.push(
            step!(
                "network/lower-network-mtu",
                Target::AnyManager,
                services = about_services(ctx)
            )
            .with_commands(create_again_in_use(&resized, ctx)),
        );
    }
    // The narrow interface may be on the other node, which only a run there can show.
    if limit.passes.is_none() && narrow_interface.is_none() {
        choices.push(run_on_peer(ctx.name_of(echo.peer.node)));
    }
    // A larger MTU is not offered for a tunnel: it needs the smaller one for its own headers, and the provider's
    // network under it can seldom be changed.
    if !narrow_interface.is_some_and(is_tunnel) {
        choices.push(match narrow_interface {
            Some(Interface { name, mtu, .. }) => {
                step!("network/raise-interface-mtu", host, name, mtu, wanted)
            }
            None => step!(
                "network/find-narrow-path",
                host,
                wanted,
                size = wanted - PING_HEADERS,
                addr = echo.peer.node
            ),
        });
    }
    let mut choices = choices.into_iter();

    let mut plan = Vec::new();
    // A path that silently drops large packets also stalls the nodes' sessions with the managers. The interfaces need the
    // smaller MTU first, or no node would get its tasks back after the overlays are re-created.
    if narrow_interface.is_none()
        && !limit.reported
        && let Some(interface) = underlay
        && let Some(passes) = limit.passes
    {
        plan.push(step!(
            "network/lower-interface-mtu",
            Target::EachNode,
            interface = interface.name,
            mtu = passes + OVERHEAD
        ));
    }
    plan.extend(choices.next());
    // Smaller overlays do not help connections to the outside: these pass docker_gwbridge, which keeps its MTU. So their
    // TCP segments are limited too.
    let recommends_smaller_overlays = limit.passes.is_some();
    if narrow_interface.is_some_and(|interface| !is_tunnel(interface))
        && recommends_smaller_overlays
    {
        plan.extend(remedy!("network/clamp-tcp-mss", host).steps);
    }
    plan.extend(choices.map(Step::instead));

    remedy!("network/align-mtu", host, names = names.join(", ")).then(plan)
}

fn is_tunnel(interface: &Interface) -> bool {
    let by_kind = [
        "wireguard",
        "tun",
        "gre",
        "gretap",
        "ipip",
        "sit",
        "vti",
        "xfrm",
        "ppp",
    ];
    let by_name = ["wg", "tun", "tap", "tailscale", "zt", "ppp"];
    by_kind.contains(&interface.kind.as_str())
        || by_name.iter().any(|name| interface.name.starts_with(name))
}
