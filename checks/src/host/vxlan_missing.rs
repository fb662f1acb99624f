use super::kernel_log::contains;
use super::packages::missing_module_steps;
use swarm_facts::host::ModuleState;
use swarm_facts::join_progress::since_start;
use swarm_facts::swarm::LocalState;
use swarm_facts::{Gap, GapReason, Host};
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Severity};

check! {
    /// The kernel has no VXLAN support (module `vxlan`).
    ///
    /// ## Why it matters
    /// Overlay networks and the ingress network use VXLAN interfaces. Without the module every task on an overlay network is
    /// rejected on this node with "error creating vxlan interface: operation not supported", and published ports do not work.
    ///
    /// ## How to fix it
    /// Install the package with the remaining kernel modules and load `vxlan`. On Ubuntu for Raspberry Pi the package is
    /// linux-modules-extra-raspi. Minimal cloud kernels need the standard kernel and a reboot.
    ///
    /// ## When it is wrong
    /// You can ignore this finding on a node that runs no task on an overlay network.
    ///
    /// Source: moby `contrib/check-config.sh`, section "overlay"; libnetwork#1166, canonical/microcloud#143.
    "host/vxlan-missing": Error, "the kernel has no VXLAN support, so overlay networks do not work";
    healthy "the kernel has VXLAN support";
    needs Modules, EngineLog, Info, OsRelease;
    shows Vxlan;
    it infers;
    for each Host: run
}

/// The engine's text when the kernel refuses a VXLAN interface.
const UNSUPPORTED: &str = "error creating vxlan interface: operation not supported";

fn run(host: &Host, _: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    // A copied log comes without the list of modules, so neither source is required yet.
    let modules = host.modules.get();
    let module = modules
        .as_ref()
        .ok()
        .and_then(|modules| modules.0.get("vxlan"));
    let missing_module = module.filter(|module| module.state == ModuleState::Missing);
    let log = host.log.get();
    let refusal_line = log.as_ref().ok().and_then(|log| {
        since_start(log)
            .iter()
            .rfind(|line| contains(line, UNSUPPORTED))
    });

    // If the module was loaded after the refusal, the problem is over.
    let is_loaded = modules
        .as_ref()
        .is_ok_and(|modules| modules.is_active("vxlan"));
    let has_sign_of_fault = missing_module.is_some() || refusal_line.is_some();
    if is_loaded || !has_sign_of_fault {
        return ensure_module_state_is_known(host);
    }

    // A host outside a swarm needs no overlay networks.
    if host
        .info
        .get()
        .is_ok_and(|info| info.swarm.state == LocalState::Inactive)
    {
        return Ok(());
    }
    // A failed attempt to read the list of modules leaves the check undecided.
    host.modules.if_collected()?;

    let summary = match missing_module {
        Some(_) => {
            "Kernel module vxlan is not loaded and not installed: overlay networks do not work on this node"
        }
        None => "the kernel refuses VXLAN interfaces: overlay networks do not work on this node",
    };
    let logged = log
        .ok()
        .zip(refusal_line)
        .map(|(log, line)| Evidence::log(log, line));
    let absent = modules
        .ok()
        .zip(missing_module)
        .map(|(modules, module)| Evidence::value(modules, &module.source));

    let Some(finding) = out.report_all(host, summary, logged.into_iter().chain(absent)) else {
        return Ok(());
    };
    // Without a refused task nothing has failed yet.
    if refusal_line.is_none() {
        finding.severity(Severity::Warning);
    }
    finding.remedy(
        remedy!("host/install-vxlan-module", host).then(missing_module_steps(host, "vxlan")),
    );
    Ok(())
}

/// Decides between "passed" and "undecided" when no fault was found. The check passes if the state of the module is known.
/// If the list of modules has no entry for vxlan, a log without a refusal is enough.
fn ensure_module_state_is_known(host: &Host) -> CheckResult {
    let modules = host.modules.get();
    if let Ok(modules) = &modules
        && let Some(module) = modules.0.get("vxlan")
        && module.state != ModuleState::Unknown
    {
        return Ok(());
    }

    host.log.get()?;
    let modules = modules?;
    let Some(module) = modules.0.get("vxlan") else {
        return Ok(());
    };
    let what = format!(
        "cannot determine whether vxlan is installed: {}",
        module.source
    );
    Err(Gap {
        source: modules.source.clone(),
        why: GapReason::Unreachable { what },
    })
}
