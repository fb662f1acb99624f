use swarm_facts::Host;
use swarm_facts::swarm::LocalState;
use swarm_model::networks::backend::ensure_ipvs_is_used;
use swarm_model::networks::nsenter;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings};

check! {
    /// On kernels before 5.9, IPVS can delay new connections to VIPs and published ports by one second.
    ///
    /// ## Why it matters
    /// IPVS checks connections that reuse a source port. A client or proxy that opens many short connections reuses its
    /// ports within a minute. IPVS then drops the first packet of the new connection, and the client repeats it after one
    /// second. Under load, some requests take 1 s or 3 s longer. Engines from 20.10 switch this off (`conn_reuse_mode=0`)
    /// in each load balancer namespace. It stays on if `ip_vs` was not loaded when the namespace was created.
    ///
    /// ## How to fix it
    /// Turn off IPVS's check for reused ports in the existing namespaces. Load `ip_vs` at boot, before the engine starts,
    /// or run a kernel from 5.9 on.
    ///
    /// ## When it is wrong
    /// You can ignore this finding if no client opens many connections.
    ///
    /// Source: Linux `Documentation/networking/ipvs-sysctl.rst`; moby `daemon/libnetwork/osl/namespace_linux.go`; moby#35082.
    "host/ipvs-connection-reuse": Warning, "new connections through VIPs may wait for one second";
    healthy "IPVS does not delay connections whose source port is used again";
    needs Sysctls, OsRelease, Info;
    for each Host: run
}

/// The first kernel that does not drop the packet.
const FIRST_FIXED_KERNEL: (u32, u32) = (5, 9);

fn run(host: &Host, _: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let os = host.os.get()?;
    if parse_kernel_version(&os.kernel).is_none_or(|version| version >= FIRST_FIXED_KERNEL) {
        return Ok(());
    }

    let sandboxes = host.sandboxes.get()?;
    let affected = sandboxes
        .iter()
        .filter(|sandbox| sandbox.conn_reuse_mode.is_some_and(|mode| mode != 0));
    let affected: Vec<&str> = affected.map(|sandbox| sandbox.name.as_str()).collect();
    if affected.is_empty() || host.info.get()?.swarm.state != LocalState::Active {
        return Ok(());
    }
    ensure_ipvs_is_used(host)?;

    let summary = headline!(
        "new connections through VIPs and published ports of {} may stall for 1 s because IPVS conn_reuse_mode is enabled on kernel {}",
        host.name,
        os.kernel
    );
    let shown = format!(
        "net.ipv4.vs.conn_reuse_mode is not 0 in {}",
        affected.join(", ")
    );
    let commands = affected.iter().map(|name| {
        format!(
            "{} sysctl -w net.ipv4.vs.conn_reuse_mode=0",
            nsenter(host, name)
        )
    });
    out.report(host, summary, Evidence::value(sandboxes, shown))
        .with(Evidence::value(os, format!("kernel {}", os.kernel)))
        .remedy(remedy!("host/switch-connection-reuse-off", host).with_commands(commands));
    Ok(())
}

/// Major and minor version of a kernel release such as `5.4.0-105-generic`.
fn parse_kernel_version(release: &str) -> Option<(u32, u32)> {
    let mut numbers = release.split(['.', '-']).map(str::parse);
    Some((numbers.next()?.ok()?, numbers.next()?.ok()?))
}
