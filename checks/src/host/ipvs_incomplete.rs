use super::kernel_log::contains;
use super::packages::missing_module_steps;
use swarm_catalogue::{Kind, shows};
use swarm_facts::Host;
use swarm_facts::join_progress::since_start;
use swarm_facts::log::{Level, Line};
use swarm_model::engine::ipvs_family::unknown_family;
use swarm_model::vitals::Outage;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Step};

check! {
    /// The kernel has IPVS but not all parts of it that the engine needs.
    ///
    /// ## Why it matters
    /// For each VIP and for the ingress routing mesh the engine marks packets with iptables and passes the marked ones to IPVS. That
    /// needs the iptables match `ipvs` (module `xt_ipvs`), the scheduler `ip_vs_rr`, and IPVS with connection tracking. Kernels of
    /// small computers, routers and some clouds lack one of them. Then published ports and VIPs do not answer on this node, while
    /// tasks run and `tasks.NAME` works.
    ///
    /// ## How to fix it
    /// Install the package with the remaining kernel modules, or run a kernel that has them. The engine tries again after a restart.
    ///
    /// ## When it is wrong
    /// This finding can be wrong when the lines are from a service that was removed while its rules were written.
    ///
    /// Source: moby#26930, moby#28190, openwrt#12028; moby `libnetwork/service_linux.go`, `addLBBackend`, and `contrib/check-config.sh`.
    "host/ipvs-incomplete": Error, "the kernel lacks a part of IPVS that VIPs and published ports need";
    healthy "the engine can program IPVS";
    needs EngineLog, OsRelease;
    shows Ipvs;
    it infers;
    for each Host: run
}

/// Connection tracking for IPVS is a build option of the kernel, so no module can add it.
const CONNTRACK: &str = "/proc/sys/net/ipv4/vs/conntrack: no such file";

fn run(host: &Host, _: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let log = host.log.get()?;
    let lines = since_start(log);
    // Without IPVS none of its parts works; that is host/ipvs-missing.
    if unknown_family(log).is_some() {
        return Ok(());
    }
    let failed =
        |line: &&Line| line.level >= Level::Warning && shows(Kind::VipFailed, &line.message);
    let Some(last) = lines.iter().rfind(failed) else {
        return Ok(());
    };

    let missing_match = lines.iter().rfind(|line| shows_missing_match(line));
    let conntrack = lines.iter().rfind(|line| contains(line, CONNTRACK));
    host.os.get()?;

    let (cause, what, mut steps) = if let Some(line) = missing_match {
        let module = "xt_ipvs";
        (
            line,
            format!("kernel module {module} is not available"),
            missing_module_steps(host, module),
        )
    } else if let Some(line) = conntrack {
        (
            line,
            "this kernel's IPVS has no connection tracking".to_owned(),
            vec![step!("host/kernel-with-ipvs-conntrack", host)],
        )
    } else if contains(last, "operation not permitted") {
        (
            last,
            "the engine may not change IPVS".to_owned(),
            vec![step!("host/privileged-engine", host)],
        )
    } else {
        (
            last,
            "the engine cannot program IPVS".to_owned(),
            vec![step!("host/load-ipvs-modules", host)],
        )
    };
    steps.push(Step::restart_engine(host));

    let summary = format!(
        "VIPs and published ports do not work on {} because {what}",
        host.name
    );
    let finding = out.report(host, summary, Evidence::log(log, cause));
    if !std::ptr::eq(cause, last) {
        finding.with(Evidence::log(log, last));
    }
    finding
        .infers(Outage::of_mesh(&host.name))
        .remedy(remedy!("host/install-ipvs-kernel", host).then(steps));
    Ok(())
}

fn shows_missing_match(line: &Line) -> bool {
    let about_ipvs = contains(line, "-m ipvs") || contains(line, "sbox");
    about_ipvs && (shows(Kind::NoIpvsMatch, &line.text()) || shows(Kind::NoChain, &line.text()))
}
