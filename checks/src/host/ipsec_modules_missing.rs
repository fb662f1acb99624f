use super::kernel_log::{contains, line_shows};
use super::packages::missing_module_steps;
use swarm_catalogue::{ErrorClass, has_error};
use swarm_facts::Host;
use swarm_facts::join_progress::since_start;
use swarm_facts::log::{Level, Line};
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Step};

check! {
    /// The kernel has no IPsec support, or iptables cannot match VXLAN packets, so encrypted overlay networks do not work.
    ///
    /// ## Why it matters
    /// An overlay network with `--opt encrypted` needs the modules `xfrm_user` and `esp4` with AES-GCM. The engine marks
    /// the packets to encrypt with an iptables rule that uses `u32` (before 24.0) or `bpf`. Without IPsec, the network's
    /// tasks are rejected. Without the iptables match the packets of the network leave the node unencrypted.
    ///
    /// ## How to fix it
    /// Install the package with the remaining kernel modules, load the module that the log line needs, and restart the engine.
    /// Engines since 24.0 use `xt_bpf` in place of `xt_u32`, which RHEL 8 and 9 do not have.
    ///
    /// ## When it is wrong
    /// You can ignore this finding when no network is encrypted any more.
    ///
    /// Source: moby `libnetwork/drivers/overlay/joinleave.go`, `encryption.go`; moby#43382.
    "host/ipsec-modules-missing": Error, "the kernel cannot encrypt overlay networks";
    healthy "the kernel supports encrypted overlay networks";
    needs Networks, EngineLog, OsRelease;
    shows Ipsec;
    it infers;
    for each Host: run
}

const TASKS_REJECTED: &str = "tasks on encrypted networks are rejected";

/// What a log line says is missing.
struct Failure {
    module: &'static str,
    effect: &'static str,
    rejects_tasks: bool,
}

fn run(host: &Host, _: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let networks = host.networks.get();
    let listed = networks
        .as_ref()
        .map(|networks| networks.value.as_slice())
        .unwrap_or_default();
    let encrypted: Vec<_> = listed
        .iter()
        .filter(|network| network.encrypted)
        .map(|network| network.name.as_str())
        .collect();
    let log = host.log.get()?;

    let found = since_start(log)
        .iter()
        .rev()
        .find_map(|line| Some((line, parse_failure(line)?)));
    let Some((line, failure)) = found else {
        // The check passes only if the networks were read too.
        networks?;
        return Ok(());
    };
    let Failure {
        module,
        rejects_tasks,
        ..
    } = failure;

    // The error is over if the node has no encrypted network left. That cannot be concluded if tasks are rejected,
    // because the node never lists the network of a rejected task.
    let lists_no_encrypted_network = networks.is_ok() && encrypted.is_empty();
    let is_over = lists_no_encrypted_network && !rejects_tasks;
    if is_over {
        return Ok(());
    }

    let summary = summarize(line, &failure, &encrypted);
    let finding = out.report(host, summary, Evidence::log(log, line));
    if let Ok(networks) = &networks
        && !encrypted.is_empty()
    {
        finding.with(Evidence::value(
            networks,
            format!("encrypted: {}", encrypted.join(", ")),
        ));
    }

    // The package to install depends on the distribution, so there is no remedy without it.
    host.os.get()?;
    let mut steps = missing_module_steps(host, module);
    if !rejects_tasks {
        steps.push(Step::restart_engine(&host.name));
    }
    finding.remedy(remedy!("host/install-ipsec-module", host, module).then(steps));
    Ok(())
}

fn summarize(line: &Line, failure: &Failure, encrypted_networks: &[&str]) -> String {
    // Newer engines refuse the network when they cannot install the rule (moby#45686).
    let effect = if contains(line, "sandbox join failed") {
        TASKS_REJECTED
    } else {
        failure.effect
    };
    let networks = match encrypted_networks {
        [] => String::new(),
        names => format!(" ({})", names.join(", ")),
    };
    format!(
        "kernel module {} is not available: {effect}{networks}",
        failure.module
    )
}

fn parse_failure(line: &Line) -> Option<Failure> {
    if line.level < Level::Warning {
        None
    } else if line_shows(line, ErrorClass::IpsecMissing) {
        Some(Failure {
            module: "xfrm_user",
            effect: TASKS_REJECTED,
            rejects_tasks: true,
        })
    } else if contains(line, "could not install mangle rule") {
        Some(Failure {
            module: missing_match_module(line)?,
            effect: "packets of encrypted networks leave this node unencrypted",
            rejects_tasks: false,
        })
    } else if has_error(ErrorClass::EspMissing, &line.text()) {
        Some(Failure {
            module: "esp4",
            effect: "encrypted networks do not work between nodes",
            rejects_tasks: false,
        })
    } else {
        None
    }
}

/// The module of the iptables match that could not be loaded.
fn missing_match_module(line: &Line) -> Option<&'static str> {
    // The rule can also fail for other reasons, as when another program holds the lock of iptables.
    let lacks_extension =
        line_shows(line, ErrorClass::NoExtension) || line_shows(line, ErrorClass::NoChain);
    if !lacks_extension {
        None
    } else if mentions_extension(line, "u32") {
        Some("xt_u32")
    } else if mentions_extension(line, "bpf") {
        Some("xt_bpf")
    } else {
        None
    }
}

/// Whether the line names the extension after an opening quote, or as in `extension u32` or `-m u32`.
fn mentions_extension(line: &Line, name: &str) -> bool {
    ["`", "'", "extension ", "-m "]
        .iter()
        .any(|before| contains(line, &format!("{before}{name}")))
}
