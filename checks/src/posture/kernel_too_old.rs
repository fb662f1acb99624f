use swarm_facts::Host;
use swarm_facts::swarm::LocalState;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings};

check! {
    /// The kernel of a swarm node is older than Linux 4.
    ///
    /// ## Why it matters
    /// These kernels have bugs in VXLAN, namespaced IPVS and overlay2 that were fixed later. Connections through VIPs
    /// stall, interfaces cannot be removed (`unregister_netdevice: waiting for lo to become free`), and containers leak
    /// kernel memory.
    ///
    /// ## How to fix it
    /// Upgrade the distribution, or install a newer kernel.
    ///
    /// ## When it is wrong
    /// You can ignore this finding if the distribution carries the fixes, as Red Hat does in part for 3.10.
    ///
    /// Source: moby `contrib/check-config.sh`; moby#5618, #35548.
    "posture/kernel-too-old": Info, "the kernel is too old for overlay networks";
    healthy "the kernel supports overlay networks";
    needs OsRelease, Info;
    for each Host: run
}

fn run(host: &Host, _: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    if host.info.get()?.swarm.state != LocalState::Active {
        return Ok(());
    }
    let os = host.os.get()?;
    let major = os
        .kernel
        .split('.')
        .next()
        .and_then(|number| number.parse::<u32>().ok());
    if major.is_some_and(|major| major < 4) {
        let summary = headline!("{} runs Linux {}", host.name, os.kernel);
        out.report(
            host,
            summary,
            Evidence::value(os, format!("uname -r: {}", os.kernel)),
        )
        .remedy(remedy!("posture/upgrade-kernel", host));
    }
    Ok(())
}
