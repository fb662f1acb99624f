use super::exit_reason::exit_message;
use super::incompatible_option::{
    is_swarm_member, option_change, quote_option, with_change_and_load,
};
use swarm_catalogue::engine_version::EngineVersion;
use swarm_facts::engine::Process;
use swarm_facts::swarm::LocalState;
use swarm_facts::{Gap, Host};
use swarm_model::engine::tested::is_newer_than_tested;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Remedy, Severity, Step};

check! {
    /// The engine uses the firewall backend nftables, and this engine is in a swarm.
    ///
    /// ## Why it matters
    /// The network drivers of swarm mode write iptables rules only, so dockerd exits at startup with both:
    /// "--firewall-backend=nftables is incompatible with swarm mode". Where the option was added to daemon.json while the
    /// engine ran, the node works until the engine is restarted and then stays down. Outside a swarm the option makes
    /// `docker swarm init` and `join` fail.
    ///
    /// ## How to fix it
    /// Set `"firewall-backend": "iptables"` in daemon.json, or remove the flag from the unit, and restart the engine.
    ///
    /// ## When it is wrong
    /// With `"iptables": false` or, from 29.6, the feature `swarm-nftables` there is no conflict, and no finding. On an
    /// engine that is not meant to join a swarm it is only a warning.
    ///
    /// Source: moby `daemon/config/config_linux.go` (`IsSwarmCompatible`, 29.0 and later); moby#50467.
    "engine/nftables-backend": Error, "the firewall backend is nftables, which swarm mode does not allow";
    healthy "the firewall backend is compatible with swarm mode";
    needs DaemonJson, EngineProcess, Info, SwarmState, EngineLog, Join, Version;
    shows SwarmOptions;
    it predicts;
    for each Host: run
}

/// The message with which dockerd exits.
const MESSAGE: &str = "--firewall-backend=nftables is incompatible with swarm mode";
/// The feature that allows nftables in a swarm.
const FEATURE: &str = "swarm-nftables";

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let info = host.info.get();
    let engine = host.engine.get();
    let process = engine
        .as_ref()
        .ok()
        .and_then(|engine| engine.process.as_ref());
    let exempt = is_exempt(host, process);
    if exempt == Ok(true) {
        return Ok(());
    }
    let mut evidence: Vec<Evidence> = in_file(host).into_iter().collect();
    let by_flag =
        process.is_some_and(|process| process.flag("firewall-backend") == Some("nftables"));
    if let (Ok(engine), Some(process)) = (&engine, process)
        && by_flag
        && exempt.is_ok()
    {
        let shown = format!(
            "dockerd (pid {}) was started with --firewall-backend=nftables",
            process.pid
        );
        evidence.push(Evidence::value(engine, shown));
    }
    let running = info.is_ok()
        || engine
            .as_ref()
            .is_ok_and(|engine| engine.running().is_some());
    if !running
        && let Ok(log) = host.log.get()
        && let Some(line) = exit_message(log).filter(|line| line.message.contains(MESSAGE))
    {
        evidence.push(Evidence::log(log, line));
    }
    // With firewalld, the driver is `nftables+firewalld`.
    let driver = info
        .as_ref()
        .ok()
        .and_then(|info| info.firewall_backend.as_deref());
    let driver = driver.filter(|driver| driver.starts_with("nftables"));
    let in_use = driver.is_some();
    // A later engine may lift the ban (moby#53125). A member that runs with nftables shows that.
    if in_use && is_newer_than_tested(&host.name, ctx.snapshot) && is_swarm_member(host)? {
        return Ok(());
    }
    // A member that runs with it has started without a conflict, so the driver alone says nothing against it.
    if let (Ok(info), Some(driver)) = (&info, driver)
        && (!evidence.is_empty() || (exempt.is_ok() && info.swarm.state == LocalState::Inactive))
    {
        evidence.push(Evidence::value(
            info,
            format!("FirewallBackend.Driver: {driver}"),
        ));
    }
    if evidence.is_empty() {
        return exempt.map(drop);
    }
    let member = is_swarm_member(host)?;
    let summary = match (member, running) {
        _ if host.vantage() == swarm_facts::Vantage::File => {
            "the firewall backend is nftables, so dockerd cannot start on a swarm node"
        }
        (true, true) => {
            "the firewall backend is set to nftables and the node is in a swarm: the engine will fail at its next start"
        }
        (true, false) => {
            "the firewall backend is set to nftables and the node is in a swarm: the engine cannot start"
        }
        (false, _) => "the firewall backend is nftables: docker swarm init and join will fail",
    };
    let Some(finding) = out.report_all(host, summary, evidence) else {
        return Ok(());
    };
    if !member && host.join.get().is_err() {
        finding.severity(Severity::Warning);
    }
    finding.remedy(remedy(host, by_flag, running, running && !in_use));
    Ok(())
}

/// Whether an option in daemon.json or a flag avoids the conflict.
fn is_exempt(host: &Host, process: Option<&Process>) -> Result<bool, Gap> {
    let options = host.daemon_options()?;
    let option = |key: &str| options?.get(key);
    let rules = option("iptables")
        .and_then(serde_json::Value::as_bool)
        .or_else(|| process?.switched_on("iptables"));
    let is_feature = |arg: &String| {
        let value = arg.strip_prefix("--feature=").unwrap_or(arg);
        value.strip_suffix("=true").unwrap_or(value) == FEATURE
    };
    let feature = option("features").is_some_and(|features| features[FEATURE] == true)
        || process.is_some_and(|process| process.args.iter().any(is_feature));
    let knows_feature = || match EngineVersion::of_host(host) {
        Some(version) => Ok(version >= EngineVersion(29, 6, 0)),
        // A build without a version number is taken for a new one.
        None => host.version.get().map(|_| true),
    };
    Ok(rules == Some(false) || (feature && knows_feature()?))
}

/// The line of daemon.json that selects nftables.
fn in_file(host: &Host) -> Option<Evidence> {
    let seen = host.daemon_json.get().ok()?;
    let file = seen.value.as_ref()?;
    (*file.key("firewall-backend")? == "nftables")
        .then(|| quote_option(seen, file, "firewall-backend", "nftables"))
}

/// `latent`: the running engine still uses iptables, so it need not be restarted.
fn remedy(host: &Host, by_flag: bool, running: bool, latent: bool) -> Remedy {
    let node = &host.name;
    let load = if running {
        Step::restart_engine(node)
    } else {
        Step::start_engine(node)
    };
    let change = option_change(host, by_flag, "firewall-backend", "\"iptables\"");
    with_change_and_load(
        remedy!("engine/iptables-backend", host),
        change,
        (by_flag || !latent).then_some(load),
    )
}
