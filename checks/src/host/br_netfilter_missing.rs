use super::kernel_log::contains;
use swarm_facts::Host;
use swarm_facts::join_progress::since_start;
use swarm_facts::swarm::LocalState;
use swarm_model::{Change, CheckContext, CheckResult, Evidence, Findings, Severity, Step};

check! {
    /// Bridged packets do not pass the iptables rules: `br_netfilter` is not loaded, or `bridge-nf-call-iptables` is 0.
    ///
    /// ## Why it matters
    /// The engine disables communication between containers on docker_gwbridge with iptables rules, which needs
    /// `br_netfilter`. When the module cannot be loaded the bridge is not created, and each task on an overlay network fails
    /// with "error creating external connectivity network". With `bridge-nf-call-iptables=0`, tasks of different stacks on one
    /// node reach one another over docker_gwbridge.
    ///
    /// ## How to fix it
    /// Load the module, and set the sysctl to 1. Find the file in /etc/sysctl.d that sets it to 0; libvirt and OpenStack guides
    /// recommend that.
    ///
    /// ## When it is wrong
    /// If you do not need isolation between tasks on one node, a sysctl of 0 is harmless.
    ///
    /// Source: moby `libnetwork/drivers/bridge/setup_bridgenetfiltering.go`.
    "host/br-netfilter-missing": Error, "bridged packets do not pass iptables (br_netfilter)";
    healthy "bridged packets pass iptables";
    needs Sysctls, Modules, EngineLog, Info;
    shows Vxlan;
    it infers;
    for each Host: run
}

const KEY: &str = "net.bridge.bridge-nf-call-iptables";
/// The end of the engine's error when the module is not loaded.
const MODULE_MISSING_ERROR: &str = "ensure that br_netfilter kernel module is loaded";

fn run(host: &Host, _: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    // The log can show the fault even if the modules or the engine's info cannot be read, so their errors are raised later.
    let modules = host.modules.get();
    let log = host.log.get()?;
    let info = host.info.get();
    let is_outside_swarm = info
        .as_ref()
        .is_ok_and(|info| info.swarm.state == LocalState::Inactive);
    if is_outside_swarm {
        return Ok(());
    }

    let is_loaded = modules
        .as_ref()
        .is_ok_and(|modules| modules.is_active("br_netfilter"));
    if !is_loaded
        && let Some(line) = since_start(log)
            .iter()
            .rfind(|line| contains(line, MODULE_MISSING_ERROR))
    {
        // The module may have been loaded since, so there is no verdict if reading the modules failed.
        // If the run did not try to read them, the log line is enough.
        host.modules.if_collected()?;

        let load = Step::new(
            host.name.clone(),
            Change::LoadModule {
                module: "br_netfilter".into(),
            },
        );
        let summary = "tasks on overlay networks fail on this node because br_netfilter is not loaded and dockerd cannot create docker_gwbridge";
        out.report(host, summary, Evidence::log(log, line))
            .remedy(remedy!("host/load-br-netfilter", host).then([load]));
        return Ok(());
    }

    // The check passes only if the modules and the engine's info were read.
    modules?;
    let info = info?;
    let sysctls = host.sysctls.get()?;
    if sysctls.value(KEY) == Some("0") {
        let summary = format!(
            "tasks on this node are not isolated from one another on docker_gwbridge because {KEY} is 0"
        );
        let finding = out.report(
            host,
            summary,
            Evidence::value(sysctls, format!("{KEY} = 0")),
        );
        finding.severity(Severity::Warning);
        if let Some(warning) = info
            .warnings
            .iter()
            .find(|text| text.contains("bridge-nf-call-iptables"))
        {
            finding.with(Evidence::value(info, warning));
        }

        let set = Step::set_sysctl(host, KEY, 1);
        finding.remedy(remedy!("host/enable-bridge-filtering", host, key = KEY).then([set]));
    }
    Ok(())
}
