use super::packages::missing_module_steps;
use swarm_facts::host::{Module, ModuleState, Modules};
use swarm_facts::{Gap, GapReason, Host, Sourced};
use swarm_model::engine::ipvs_family::unknown_family;
use swarm_model::networks::backend::{Balancing, ensure_ipvs_is_used};
use swarm_model::{Change, CheckContext, CheckResult, Evidence, Findings, Remedy, Severity, Step};

check! {
    /// The kernel has no IPVS (module `ip_vs`).
    ///
    /// ## Why it matters
    /// Service VIPs and the ingress routing mesh use IPVS. Without it a service name resolves to a VIP that does not
    /// answer, and published ports do not work. `tasks.NAME` and `endpoint_mode: dnsrr` still work.
    ///
    /// ## How to fix it
    /// Install the package with the remaining kernel modules of the distribution, load `ip_vs`, and restart the engine; or
    /// run a kernel that has it. If the module is installed and the engine could not load it, load it before the
    /// engine starts.
    ///
    /// ## When it is wrong
    /// You can ignore this finding when no service uses a VIP or publishes a port through the routing mesh. Inside a
    /// container that does not see the modules of its host the check is unknown. It does not apply to an engine that balances with
    /// nftables.
    ///
    /// Source: moby#24005, moby `contrib/check-config.sh`, `libnetwork/internal/ipvs` (asked for once in the life of a dockerd).
    "host/ipvs-missing": Warning, "the kernel has no IPVS, so service VIPs and published ports do not work";
    healthy "the kernel has IPVS";
    needs Modules, EngineLog, OsRelease, Info, DaemonJson, EngineProcess;
    shows Ipvs;
    it infers;
    for each Host: run
}

fn run(host: &Host, _: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    if Balancing::of(host) == Ok(Balancing::Nftables) {
        return ensure_ipvs_is_used(host);
    }
    let modules = match host.modules.get() {
        Ok(modules) => modules,
        Err(gap) => return report_from_log(host, gap, out),
    };

    let undecided = |what: &str| Gap {
        source: modules.source.clone(),
        why: GapReason::Unreachable {
            what: what.to_owned(),
        },
    };
    let Some(module) = modules.0.get("ip_vs") else {
        return Err(undecided("the state of ip_vs was not collected"));
    };
    match module.state {
        ModuleState::Loaded | ModuleState::BuiltIn => return Ok(()),
        ModuleState::Loadable => return report_failed_load(host, modules, module, out),
        ModuleState::Unknown => {
            return Err(undecided(&format!(
                "cannot determine whether ip_vs is installed: {}",
                module.source
            )));
        }
        ModuleState::Missing => ensure_ipvs_is_used(host)?,
    }

    let summary = "service VIPs and published ports do not work on this node because kernel module ip_vs is not installed";
    let mut steps = missing_module_steps(host, "ip_vs");
    // dockerd looks for IPVS only once, so it must restart after the module is loaded.
    let loads_module = steps
        .iter()
        .any(|step| matches!(step.change, Change::LoadModule { .. }));
    if loads_module {
        steps.push(Step::restart_engine(&host.name));
    }
    out.report(host, summary, Evidence::value(modules, &module.source))
        .remedy(remedy!("host/install-ipvs-module", host).then(steps));
    Ok(())
}

fn load_before_dockerd(host: &Host) -> Remedy {
    remedy!("host/load-ipvs-module", host).then([
        Step::new(
            host,
            Change::LoadModule {
                module: "ip_vs".into(),
            },
        ),
        Step::restart_engine(host),
    ])
}

/// If the kernel's modules are unknown, as with a copied log, the log decides. An engine that finds no IPVS logs that its
/// netlink family is unknown.
fn report_from_log(host: &Host, gap: Gap, out: &mut Findings<'_>) -> CheckResult {
    let log = host.log.get()?;
    let Some(line) = unknown_family(log) else {
        return Err(gap);
    };

    let summary = "service VIPs and published ports do not work on this node because dockerd found no IPVS in the kernel (module ip_vs)";
    out.report(host, summary, Evidence::log(log, line))
        .remedy(load_before_dockerd(host));
    Ok(())
}

/// Judges a module that is installed but not loaded. That is a fault only if the engine needed IPVS and logged that its
/// netlink family is unknown.
fn report_failed_load(
    host: &Host,
    modules: &Sourced<Modules>,
    module: &Module,
    out: &mut Findings<'_>,
) -> CheckResult {
    let log = host.log.get()?;
    let Some(line) = unknown_family(log) else {
        return Ok(());
    };

    let summary = "service VIPs and published ports do not work on this node because module ip_vs is installed but dockerd failed to load it";
    out.report(host, summary, Evidence::log(log, line))
        .severity(Severity::Error)
        .with(Evidence::value(modules, &module.source))
        .remedy(load_before_dockerd(host));
    Ok(())
}
