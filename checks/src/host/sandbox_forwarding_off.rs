use swarm_facts::Host;
use swarm_facts::balancer::maps::Maps;
use swarm_facts::swarm::LocalState;
use swarm_model::networks::backend::Balancing;
use swarm_model::networks::nsenter;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings};

check! {
    /// IPv4 forwarding is disabled in a load balancer namespace of the engine (`ingress_sbox` or `lb_*`).
    ///
    /// ## Why it matters
    /// Service VIPs and published ports are forwarded inside these namespaces. A new namespace takes `ip_forward` from the
    /// initial namespace of the kernel. For an LXC container, that namespace belongs to the outer host, which may have
    /// forwarding off even if the container has it on. Then VIPs and published ports do not answer, and `tasks.NAME` works.
    ///
    /// ## How to fix it
    /// Set `net.ipv4.ip_forward=1` on the outer host before the engine starts, and restart the engine. The commands of the remedy
    /// enable it in the namespaces that exist now.
    ///
    /// ## When it is wrong
    /// You can ignore this finding when no service uses a VIP on this node.
    ///
    /// Source: moby#38723; Linux `net/ipv4/devinet.c` (`devinet_init_net`).
    "host/sandbox-forwarding-off": Error, "forwarding of IPv4 packets is disabled in the engine's load balancer namespaces";
    healthy "IPv4 forwarding is enabled in the engine's load balancer namespaces";
    needs Sysctls, Modules, Info, OsRelease;
    shows Balancer;
    it infers;
    for each Host: run
}

fn run(host: &Host, _: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let modules = host.modules.get()?;
    let info = host.info.get()?;

    // An engine that needs IPVS and lacks it forwards nothing there in any case.
    let is_nftables = Balancing::of(host)? == Balancing::Nftables;
    if info.swarm.state != LocalState::Active || !(is_nftables || modules.is_active("ip_vs")) {
        return Ok(());
    }

    let sandboxes = host.sandboxes.get()?;
    let disabled: Vec<&str> = sandboxes
        .iter()
        .filter(|sandbox| sandbox.ip_forward == Some(false))
        // The nftables backend may enable forwarding only with the first backend.
        .filter(|sandbox| !is_nftables || sandbox.maps.as_ref().is_none_or(Maps::has_backends))
        .map(|sandbox| sandbox.name.as_str())
        .collect();
    if disabled.is_empty() {
        return Ok(());
    }

    let container = host.os.get()?.container.clone();
    let affected = match (disabled.contains(&"ingress_sbox"), disabled.len()) {
        (true, 1) => "published ports",
        (true, _) => "VIPs and published ports",
        (false, _) => "VIPs",
    };
    let summary = headline!(
        "{affected} do not work because net.ipv4.ip_forward is 0 in the namespace {} of {}",
        disabled.join(", "),
        host.name
    );
    let shown = format!("net.ipv4.ip_forward = 0 in {}", disabled.join(", "));

    let enable_now = disabled
        .iter()
        .map(|name| format!("{} sysctl -w net.ipv4.ip_forward=1", nsenter(host, name)));
    let make_permanent = match container {
        Some(kind) => step!("host/enable-forwarding-on-host", host, kind),
        None => step!("host/enable-initial-forwarding", host),
    };
    out.report(host, summary, Evidence::value(sandboxes, shown))
        .remedy(
            remedy!("host/enable-sandbox-forwarding", host)
                .with_commands(enable_now)
                .then([make_permanent]),
        );
    Ok(())
}
