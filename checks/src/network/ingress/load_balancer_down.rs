use swarm_facts::Host;
use swarm_facts::balancer::Sandbox;
use swarm_facts::host::Interface;
use swarm_facts::network::Network;
use swarm_model::networks::gateway_bridge::{ensure_set_up, working_gateway_bridge};
use swarm_model::networks::nsenter;
use swarm_model::vitals::InferredFailure;
use swarm_model::{CheckContext, CheckResult, Evidence, Finding, Findings, Headline, shell_quote};

check! {
    /// An interface in the network namespace of a load balancer is down or has no address, or its default route is missing.
    ///
    /// ## Why it matters
    /// Each overlay has a namespace on the node that holds its VIPs. Its name is `lb_` plus the network ID, or
    /// `ingress_sbox` for published ports. If an interface in this namespace is down, tasks run and names resolve, but
    /// connections through this node get no answer.
    ///
    /// ## How to fix it
    /// Bring the interface up, and restore the default route that the kernel deleted when the interface went down. If an
    /// address is missing, restart the engine.
    ///
    /// ## When it is wrong
    /// The engine may have been removing the network from the node at that moment.
    ///
    /// Source: moby `libnetwork/network.go` (`createLoadBalancerSandbox`).
    "network/load-balancer-down": Error, "an interface of a load balancer is down";
    healthy "the interfaces of the load balancers are up";
    needs Sysctls, Networks, Interfaces;
    explains Balancer, Vip, Overlay;
    it infers;
    for each Host: run
}

/// Checks the namespace (sandbox) of each load balancer. While the engine may still be configuring a new network,
/// `ensure_set_up` leaves the check undecided.
fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let sandboxes = host.sandboxes.get()?;
    for sandbox in sandboxes.iter() {
        if let Some(interface) = sandbox
            .interfaces
            .iter()
            .find(|interface| is_down(interface))
        {
            report_interface_down(host, sandbox, interface, ctx, out)?;
        } else {
            report_lost_address(host, sandbox, ctx, out)?;
            report_missing_default_route(host, sandbox, ctx, out)?;
        }
    }
    Ok(())
}

/// The engine assigns the address before it sets an interface up, so a veth that is down and has no address is still
/// being configured.
fn is_down(interface: &Interface) -> bool {
    interface.kind == "veth" && !interface.up && !interface.addresses.is_empty()
}

/// Whether a veth is up without an address of its own, which it must then have lost. VIPs do not count, because their /32
/// gives no route to the tasks.
fn lacks_address(interface: &Interface) -> bool {
    interface.kind == "veth"
        && interface.up
        && !interface
            .addresses
            .iter()
            .any(|address| address.addr.is_ipv4() && address.prefix < 32)
}

fn report_interface_down(
    host: &Host,
    sandbox: &Sandbox,
    interface: &Interface,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) -> CheckResult {
    let networks = host.networks.get()?;
    let Some(network) = networks.iter().find(|network| sandbox.serves(network)) else {
        return Ok(());
    };
    ensure_set_up(network, networks, ctx)?;

    let dependents = describe_dependents(network);
    let summary = headline!(
        "{dependents} do not answer on {} because interface {} of the {} load balancer is down",
        host.name,
        interface.name,
        network.name
    );
    let shown = format!("{}: {} state DOWN", sandbox.name, interface.name);

    let inside = nsenter(host, &sandbox.name);
    let mut commands = vec![format!(
        "{inside} ip link set {} up",
        shell_quote(&interface.name)
    )];
    // The kernel deleted the default route when its interface went down.
    if let Some((_, gateway)) = working_gateway_bridge(host)?
        && interface
            .addresses
            .iter()
            .any(|address| gateway.covers(address.addr))
    {
        commands.push(format!(
            "{inside} ip route replace default via {}",
            gateway.addr
        ));
    }

    let evidence = Evidence::value(host.sandboxes.get()?, shown);
    let remedy = remedy!(
        "network/set-interface-up",
        host,
        interface = interface.name,
        sandbox = sandbox.name
    );
    report(host, network, summary, evidence, out).remedy(remedy.with_commands(commands));
    Ok(())
}

fn report_lost_address(
    host: &Host,
    sandbox: &Sandbox,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) -> CheckResult {
    let Some(interface) = sandbox
        .interfaces
        .iter()
        .find(|interface| lacks_address(interface))
    else {
        return Ok(());
    };
    let networks = host.networks.get()?;
    let Some(network) = networks.iter().find(|network| sandbox.serves(network)) else {
        return Ok(());
    };
    ensure_set_up(network, networks, ctx)?;

    let summary = headline!(
        "{} do not answer on {} because interface {} of the {} load balancer has lost its address",
        describe_dependents(network),
        host.name,
        interface.name,
        network.name
    );
    let shown = format!(
        "{}: {} is up and has no address with an IPv4 subnet",
        sandbox.name, interface.name
    );
    let evidence = Evidence::value(host.sandboxes.get()?, shown);
    report(host, network, summary, evidence, out).remedy(remedy!("shared/restart-engine", host));
    Ok(())
}

fn report<'f>(
    host: &Host,
    network: &Network,
    summary: Headline,
    evidence: Evidence,
    out: &'f mut Findings<'_>,
) -> &'f mut Finding {
    let finding = out.report(host, summary, evidence).also_affects(network);
    // An outage is inferred only for the ingress network. For another network, a VIP that answers would not disprove the
    // finding, because that VIP may be on a different network.
    if network.ingress {
        finding.infers(InferredFailure::of_mesh(&host.name));
    }
    finding
}

/// What depends on the load balancer of the network.
fn describe_dependents(network: &Network) -> &'static str {
    if network.ingress {
        "published ports"
    } else {
        "its VIPs"
    }
}

/// Answers to the clients of published ports leave `ingress_sbox` by its default route. Other load balancers have none.
fn report_missing_default_route(
    host: &Host,
    sandbox: &Sandbox,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) -> CheckResult {
    if sandbox.has_default_route != Some(false) {
        return Ok(());
    }
    let Some((_, gateway)) = working_gateway_bridge(host)? else {
        return Ok(());
    };
    let is_on_gateway_bridge = sandbox
        .interfaces
        .iter()
        .flat_map(|interface| &interface.addresses)
        .any(|address| gateway.covers(address.addr));
    if !is_on_gateway_bridge {
        return Ok(());
    }

    let networks = host.networks.get()?;
    let Some(ingress) = networks
        .iter()
        .find(|network| network.ingress && sandbox.serves(network))
    else {
        return Ok(());
    };
    ensure_set_up(ingress, networks, ctx)?;

    let name = &sandbox.name;
    let node = &host.name;
    let summary = headline!(
        "{name} has no default route on {}: published ports do not answer other hosts there",
        node
    );
    let evidence = Evidence::value(
        host.sandboxes.get()?,
        format!("{name}: no route to 0.0.0.0/0"),
    );
    report(host, ingress, summary, evidence, out).remedy(remedy!(
        "network/add-default-route",
        node.clone(),
        name,
        shell_inside = nsenter(host, &sandbox.name),
        addr = gateway.addr
    ));
    Ok(())
}
