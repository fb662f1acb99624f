use super::kernel_log::line_shows;
use swarm_catalogue::ErrorClass;
use swarm_facts::Host;
use swarm_facts::host::{ModuleState, Modules};
use swarm_facts::join_progress::since_start;
use swarm_facts::swarm::LocalState;
use swarm_model::networks::backend::Balancing;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Severity, Target};

check! {
    /// The running kernel's modules are gone, because the kernel was updated without a reboot.
    ///
    /// ## Why it matters
    /// The engine loads `vxlan`, `ip_vs`, `br_netfilter`, `xfrm_user` and others when they are first needed. After the update
    /// they cannot be loaded any more. Networks that exist keep working. The first new overlay network or published port on
    /// this node fails.
    ///
    /// ## How to fix it
    /// The node has to boot the installed kernel.
    ///
    /// Drain the node (`docker node update --availability drain`), reboot it, and activate it again.
    ///
    /// ## When it is wrong
    /// If all the modules that the node will ever need are already loaded, nothing is reported.
    ///
    /// Source: modprobe(8); the modules are loaded on first use in moby `libnetwork/drivers/overlay` and `libnetwork/osl`.
    "host/kernel-updated-no-reboot": Warning, "the kernel was updated and the host was not rebooted";
    healthy "the modules of the running kernel are installed";
    needs OsRelease, Modules, EngineLog, Info;
    explains Modules;
    it infers;
    for each Host: run
}

/// The modules that a swarm node loads on first use. IPsec modules are needed for encrypted networks only.
const ON_DEMAND_MODULES: [&str; 6] = [
    "br_netfilter",
    "ip_vs",
    "ip_vs_rr",
    "overlay",
    "veth",
    "vxlan",
];

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let os = host.os.get()?;
    if os.kernel_replaced != Some(true) {
        return Ok(());
    }
    let is_outside_swarm = host
        .info
        .get()
        .is_ok_and(|info| info.swarm.state == LocalState::Inactive);
    if is_outside_swarm {
        return Ok(());
    }

    let modules = host.modules.get()?;
    let missing: Vec<_> = ON_DEMAND_MODULES
        .into_iter()
        .filter(|name| is_missing(name, modules))
        .filter(|name| {
            !(name.starts_with("ip_vs") && Balancing::seen_on(host) == Some(Balancing::Nftables))
        })
        .collect();
    if missing.is_empty() {
        return Ok(());
    }

    let summary = format!(
        "{} cannot be loaded until the host reboots because modules for the running kernel {} are no longer installed",
        swarm_model::phrase::join_names(&missing),
        os.kernel
    );
    let evidence = Evidence::value(os, format!("/lib/modules/{} does not exist", os.kernel));
    let finding = out.report(host, summary, evidence);
    for name in &missing {
        if let Some(module) = modules.0.get(*name) {
            finding.with(Evidence::value(
                modules,
                format!("{name}: {}", module.source),
            ));
        }
    }

    let log = host.log.get()?;
    // The warning becomes an error once the engine has failed for lack of a module.
    if let Some(line) = since_start(log)
        .iter()
        .rfind(|line| line_shows(line, ErrorClass::ModuleNeeded))
    {
        finding
            .with(Evidence::log(log, line))
            .severity(Severity::Error);
    }
    finding.remedy(remedy!(
        "host/drain-and-reboot",
        host,
        other_site = Target::manager(ctx.manager())
    ));
    Ok(())
}

fn is_missing(name: &str, modules: &Modules) -> bool {
    modules
        .0
        .get(name)
        .is_some_and(|module| module.state == ModuleState::Missing)
}
