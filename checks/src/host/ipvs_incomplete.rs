use super::kernel_log::contains;
use super::packages::missing_module_steps;
use swarm_catalogue::{ErrorClass, has_error};
use swarm_facts::Host;
use swarm_facts::join_progress::since_start;
use swarm_facts::log::{Level, Line};
use swarm_model::engine::ipvs_family::unknown_family;
use swarm_model::networks::backend::{Balancing, ensure_ipvs_is_used};
use swarm_model::vitals::InferredFailure;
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
    needs EngineLog, OsRelease, Info, DaemonJson, EngineProcess;
    shows Ipvs;
    it infers;
    for each Host: run
}

/// Connection tracking for IPVS is a build option of the kernel, so no module can add it.
const NO_CONNTRACK_ERROR: &str = "/proc/sys/net/ipv4/vs/conntrack: no such file";

/// Why the engine could not set up a VIP.
struct Cause<'a> {
    line: &'a Line,
    reason: String,
    steps: Vec<Step>,
}

fn run(host: &Host, _: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    if Balancing::of(host) == Ok(Balancing::Nftables) {
        return ensure_ipvs_is_used(host);
    }
    let log = host.log.get()?;
    let lines = since_start(log);
    // Without IPVS none of its parts works; that is host/ipvs-missing.
    if unknown_family(log).is_some() {
        return Ok(());
    }
    let failed = |line: &&Line| {
        line.level >= Level::Warning && has_error(ErrorClass::VipFailed, &line.message)
    };
    let Some(last_failure) = lines.iter().rfind(failed) else {
        return Ok(());
    };

    // The package to install depends on the distribution, so that must be known.
    host.os.get()?;
    let cause = find_cause(host, lines, last_failure);

    let summary = headline!(
        "VIPs and published ports do not work on {} because {}",
        host.name,
        cause.reason
    );
    let remedy = remedy!("host/install-ipvs-kernel", host)
        .then(cause.steps)
        .then([Step::restart_engine(host)]);
    let finding = out.report(host, summary, Evidence::log(log, cause.line));
    let is_already_quoted = std::ptr::eq(cause.line, last_failure);
    if !is_already_quoted {
        finding.with(Evidence::log(log, last_failure));
    }
    finding
        .infers(InferredFailure::of_mesh(&host.name))
        .remedy(remedy);
    Ok(())
}

/// Picks the most specific cause that the log shows.
fn find_cause<'a>(host: &Host, lines: &'a [Line], last_failure: &'a Line) -> Cause<'a> {
    if let Some(line) = lines.iter().rfind(|line| shows_missing_match(line)) {
        let module = "xt_ipvs";
        Cause {
            line,
            reason: format!("kernel module {module} is not available"),
            steps: missing_module_steps(host, module),
        }
    } else if let Some(line) = lines
        .iter()
        .rfind(|line| contains(line, NO_CONNTRACK_ERROR))
    {
        Cause {
            line,
            reason: "this kernel's IPVS has no connection tracking".to_owned(),
            steps: vec![step!("host/kernel-with-ipvs-conntrack", host)],
        }
    } else if contains(last_failure, "operation not permitted") {
        Cause {
            line: last_failure,
            reason: "the engine may not change IPVS".to_owned(),
            steps: vec![step!("host/privileged-engine", host)],
        }
    } else {
        Cause {
            line: last_failure,
            reason: "the engine cannot program IPVS".to_owned(),
            steps: vec![step!("host/load-ipvs-modules", host)],
        }
    }
}

/// Whether iptables lacks the match `ipvs`. The line has to quote such a rule or name a load balancer's sandbox (`sbox`),
/// because "No chain/target/match" is logged for other rules too.
fn shows_missing_match(line: &Line) -> bool {
    let about_ipvs = contains(line, "-m ipvs") || contains(line, "sbox");
    about_ipvs
        && (has_error(ErrorClass::NoIpvsMatch, &line.text())
            || has_error(ErrorClass::NoChain, &line.text()))
}
