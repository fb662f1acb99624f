use super::exit_reason::is_outdated;
use super::incompatible_option::{change, loaded, member, quote};
use swarm_catalogue::engine_version::EngineVersion;
use swarm_facts::Vantage;
use swarm_facts::log::{Line, Log};
use swarm_facts::{Gap, Host};
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Remedy, Severity, Step};

check! {
    /// Live restore is on, and this engine is in a swarm.
    ///
    /// ## Why it matters
    /// dockerd exits at startup with both: "--live-restore daemon configuration is incompatible with swarm mode". A reload
    /// accepts the option without an error, so the node works until the engine is restarted and then stays down. Outside a
    /// swarm the option makes `docker swarm init` and `join` fail.
    ///
    /// ## How to fix it
    /// Set `"live-restore": false` in daemon.json and reload the engine. Removing the key is not enough while the engine
    /// runs: a reload without the key keeps the old value. Remove the flag from the unit if it is set there. Do not reload
    /// 29.0.0 to 29.2.1 with `dns` or `host-gateway-ips`: a reload erases their addresses (moby#52060).
    ///
    /// ## When it is wrong
    /// On an engine that is not meant to join a swarm; there it is only a warning.
    ///
    /// Source: moby `daemon/config/config_linux.go` (`IsSwarmCompatible`), docker/docs#16059.
    "engine/live-restore": Error, "live restore is on, which swarm mode does not allow";
    healthy "live restore is off";
    needs DaemonJson, EngineProcess, Info, SwarmState, EngineLog, Join, Version;
    shows SwarmOptions;
    it predicts;
    for each Host: run
}

fn run(host: &Host, _: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let info = host.info.get();
    let file = in_file(host);
    // The settings that turn it on.
    let mut set: Vec<Evidence> = file.iter().flatten().cloned().collect();
    let mut by_flag = false;
    let process = host.engine.get();
    if let Ok(engine) = &process
        && let Some(process) = &engine.process
        && process.switched_on("live-restore") == Some(true)
    {
        let shown = format!(
            "dockerd (pid {}) was started with --live-restore",
            process.pid
        );
        set.push(Evidence::value(engine, shown));
        by_flag = true;
    }
    // Only a file and flags that were read show that the next start will be without it.
    let is_unread = file.is_err() || process.is_err();
    let persistent = !set.is_empty() || is_unread;
    if let Ok(info) = &info
        && info.live_restore
    {
        set.push(Evidence::value(info, "LiveRestoreEnabled: true"));
    }
    let running = process
        .as_ref()
        .is_ok_and(|engine| engine.running().is_some());
    let is_file = host.vantage() == Vantage::File;
    if set.is_empty() && !running && info.is_err() && !(is_file && file.is_ok()) {
        // The flags of an engine that does not run are unknown; its log has the error.
        let log = host
            .log
            .get()
            .map_err(|gap| file.clone().err().unwrap_or(gap))?;
        set.extend(
            refused_start(log)
                .filter(|line| !is_outdated(line, host))
                .map(|line| Evidence::log(log, line)),
        );
        // A log alone does not say where the option is set, and daemon.json is the usual place.
        by_flag = !is_file;
    }
    if set.is_empty() {
        // File, flags and the running configuration all count, so without one of them the state is unknown. An engine that
        // does not run has no running configuration.
        file?;
        let memory = if running { info.as_ref().err() } else { None };
        let gap = process
            .as_ref()
            .err()
            .or(memory)
            .filter(|gap| gap.why.is_inconclusive());
        return gap.map_or(Ok(()), |gap| Err(gap.clone()));
    }
    // Only root reads the state of the swarm, and only a member fails to start with this error.
    let refused = host.log.get().ok().and_then(|log| refused_start(log));
    let is_refused =
        !running && refused.is_some_and(|line| line.message.contains("cluster component"));
    let member = member(host).or_else(|gap| if is_refused { Ok(true) } else { Err(gap) })?;
    let running = info.is_ok() || running;
    let summary = match (member, running) {
        _ if is_file => "live restore is on, so dockerd cannot start on a swarm node",
        (true, true) if !persistent => {
            "live restore is on in the running engine, although neither daemon.json nor a flag turns it on"
        }
        (true, true) => {
            "live restore is on and the node is in a swarm: the engine will fail at its next start"
        }
        (true, false) => "live restore is on and the node is in a swarm: the engine cannot start",
        (false, _) => "live restore is on: docker swarm init and join will fail",
    };
    let Some(finding) = out.report_all(host, summary, set) else {
        return Ok(());
    };
    if (!member && host.join.get().is_err()) || (member && running && !persistent) {
        finding.severity(Severity::Warning);
    }
    finding.remedy(remedy(host, by_flag, running));
    Ok(())
}

/// The line with which the last start of dockerd failed because of live restore.
fn refused_start(log: &Log) -> Option<&Line> {
    let last = log.lines.iter().rev().find(|line| {
        line.message.contains("incompatible with swarm mode") || line.is_engine_ready()
    });
    last.filter(|line| line.message.contains("live-restore"))
}

/// The line of daemon.json that turns on live restore.
fn in_file(host: &Host) -> Result<Option<Evidence>, Gap> {
    let seen = host.daemon_json.get()?;
    let Some((file, config)) = seen.value.as_ref().zip(host.daemon_options()?) else {
        return Ok(None);
    };
    let on = config
        .get("live-restore")
        .is_some_and(|value| value.as_bool() == Some(true));
    Ok(on.then(|| quote(seen, file, "live-restore", "true")))
}

/// Whether a reload gives new containers `invalid IP` in place of the addresses that the engine is configured with.
fn reload_erases_addresses(host: &Host) -> bool {
    let affected = EngineVersion(29, 0, 0)..EngineVersion(29, 3, 0);
    let is_set = |option: &&str| match (host.daemon_json.get(), host.engine.get()) {
        (Ok(file), Ok(engine)) => {
            file.value
                .as_ref()
                .is_some_and(|file| file.key(option).is_some())
                || engine
                    .running()
                    .is_some_and(|process| process.flag(option).is_some())
        }
        _ => true,
    };
    EngineVersion::of_host(host).is_some_and(|version| affected.contains(&version))
        && ["dns", "host-gateway-ip", "host-gateway-ips"]
            .iter()
            .any(is_set)
}

fn remedy(host: &Host, by_flag: bool, running: bool) -> Remedy {
    let node = host.name.clone();
    let is_on_in_engine = !host.info.get().is_ok_and(|info| !info.live_restore);
    let load = match (running, by_flag) {
        (_, true) => Some(Step::restart_engine(node)),
        (false, false) => Some(Step::start_engine(node)),
        (true, false) if reload_erases_addresses(host) => {
            is_on_in_engine.then(|| Step::restart_engine(node))
        }
        (true, false) => Some(Step::reload_engine(node)),
    };
    loaded(
        remedy!("engine/turn-off-live-restore", host),
        change(host, by_flag, "live-restore", "false"),
        load,
    )
}
