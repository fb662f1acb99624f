use super::kernel_log::{contains, says};
use super::packages::missing_module_steps;
use swarm_catalogue::{Kind, shows};
use swarm_facts::Host;
use swarm_facts::join_progress::since_start;
use swarm_facts::log::{Level, Line};
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Step};

check! {
    /// The kernel has no IPsec support, or iptables cannot match VXLAN packets, so encrypted overlay networks do not work.
    ///
    /// ## Why it matters
    /// An overlay network with `--opt encrypted` needs the modules `xfrm_user` and `esp4` with AES-GCM. The engine marks the
    /// packets to encrypt with an iptables rule that uses `u32` (before 24.0) or `bpf`. Without IPsec its tasks are rejected.
    /// Without the iptables match the packets of the network leave the node unencrypted.
    ///
    /// ## How to fix it
    /// Install the package with the remaining kernel modules, load the module that the log line needs, and restart the engine.
    /// Engines since 24.0 use `xt_bpf` in place of `xt_u32`, which RHEL 8 and 9 do not have.
    ///
    /// ## When it is wrong
    /// When no network is encrypted any more.
    ///
    /// Source: moby `libnetwork/drivers/overlay/joinleave.go`, `encryption.go`; moby#43382.
    "host/ipsec-modules-missing": Error, "the kernel cannot encrypt overlay networks";
    healthy "the kernel supports encrypted overlay networks";
    needs Networks, EngineLog, OsRelease;
    shows Ipsec;
    it infers;
    for each Host: run
}

const REJECTED: &str = "tasks on encrypted networks are rejected";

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
    let failure = |line: &Line| {
        if line.level < Level::Warning {
            None
        } else if says(line, Kind::IpsecMissing) {
            Some(("xfrm_user", REJECTED, true))
        } else if contains(line, "could not install mangle rule") {
            Some((
                no_match(line)?,
                "packets of encrypted networks leave this node unencrypted",
                false,
            ))
        } else {
            shows(Kind::EspMissing, &line.text()).then_some((
                "esp4",
                "encrypted networks do not work between nodes",
                false,
            ))
        }
    };
    let found = since_start(log)
        .iter()
        .rev()
        .find_map(|line| Some((line, failure(line)?)));
    let Some((line, (module, effect, is_rejected))) = found else {
        return networks.map(drop);
    };
    // A network that was removed since is no problem; a rejected task leaves the network off the list.
    if networks.is_ok() && encrypted.is_empty() && !is_rejected {
        return Ok(());
    }
    // Newer engines refuse the network when they cannot install the rule (moby#45686).
    let effect = if contains(line, "sandbox join failed") {
        REJECTED
    } else {
        effect
    };
    let of = if encrypted.is_empty() {
        String::new()
    } else {
        format!(" ({})", encrypted.join(", "))
    };
    let summary = format!("kernel module {module} is not available: {effect}{of}");
    let finding = out.report(host, summary, Evidence::log(log, line));
    if let Ok(networks) = &networks
        && !encrypted.is_empty()
    {
        finding.with(Evidence::value(
            networks,
            format!("encrypted: {}", encrypted.join(", ")),
        ));
    }
    host.os.get()?;
    let mut steps = missing_module_steps(host, module);
    if !is_rejected {
        steps.push(Step::restart_engine(&host.name));
    }
    finding.remedy(remedy!("host/install-ipsec-module", host, module).then(steps));
    Ok(())
}

/// The module of the iptables match that could not be loaded.
fn no_match(line: &Line) -> Option<&'static str> {
    let names = |name: &str| {
        ["`", "'", "extension ", "-m "]
            .iter()
            .any(|before| contains(line, &format!("{before}{name}")))
    };
    let failed = says(line, Kind::NoExtension) || says(line, Kind::NoChain);
    [("u32", "xt_u32"), ("bpf", "xt_bpf")]
        .into_iter()
        .find(|(name, _)| failed && names(name))
        .map(|(_, module)| module)
}
