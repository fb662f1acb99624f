use super::exit_reason::is_outdated;
use super::incompatible_option::{
    is_swarm_member, option_change, quote_option, with_change_and_load,
};
use swarm_catalogue::engine_version::EngineVersion;
use swarm_catalogue::{ErrorClass, has_error};
use swarm_facts::Vantage;
use swarm_facts::log::{Line, Log};
use swarm_facts::{Gap, Host};
use swarm_model::members::refused_requests::{is_no_older, refused_requests};
use swarm_model::{
    Change, CheckContext, CheckResult, Evidence, Findings, Remedy, Severity, Step, freshness,
};

check! {
    /// Live restore is on, and this engine is in a swarm.
    ///
    /// ## Why it matters
    /// Swarm mode does not work with live restore. dockerd exits at startup with "--live-restore daemon configuration is
    /// incompatible with swarm mode". A reload accepts the option without an error, so the node works until dockerd is restarted,
    /// and then stays down. Outside a swarm, the option makes `docker swarm init` and `docker swarm join` fail.
    ///
    /// ## How to fix it
    /// Set `"live-restore": false` in daemon.json and reload dockerd. Removing the key is not enough, because a reload then keeps
    /// the old value. If the systemd unit passes the flag, remove it there. Do not reload versions 29.0.0 to 29.2.1 if `dns` or
    /// `host-gateway-ips` is set, because the reload erases those addresses (moby#52060).
    ///
    /// ## When it is wrong
    /// The engine may not be meant to join a swarm. Outside a swarm, this finding is only a warning, unless a join has failed within a day.
    /// If only the running engine can be seen, as through the API, it is a warning and the run is incomplete.
    ///
    /// Source: moby `daemon/config/config_linux.go` (`IsSwarmCompatible`), docker/docs#16059.
    "engine/live-restore": Error, "live restore is on, which swarm mode does not allow";
    healthy "live restore is off";
    needs DaemonJson, EngineProcess, Info, SwarmState, EngineLog, Join, Version;
    shows SwarmOptions;
    it predicts;
    for each Host: run
}

const OPTION: &str = "live-restore";

/// Where live restore is turned on.
#[derive(Clone, Copy, PartialEq)]
enum Origin {
    DaemonJson,
    Flag,
    /// Only the running engine has it, so the next start will turn it off.
    RunningEngine,
    /// The running engine has it, and daemon.json or the flags could not be read.
    Unread,
}

struct Setting {
    origin: Origin,
    evidence: Vec<Evidence>,
}

/// What live restore does to the host.
#[derive(Clone, Copy)]
enum Consequence {
    CannotJoin,
    HasFailedToJoin,
    CannotStart,
    FailsAtNextStart,
    EndsWithNextStart,
    MayFailAtNextStart,
}

fn run(host: &Host, _: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let setting = match find_in_configuration(host) {
        Some(setting) => Some(setting),
        None => find_in_log(host)?,
    };
    let Some(Setting { origin, evidence }) = setting else {
        return ensure_configuration_was_read(host);
    };

    let consequence = find_consequence(host, origin)?;
    let summary = summarize(consequence, host);
    if let Some(finding) = out.report_all(host, summary, evidence) {
        finding
            .severity(severity_of(consequence, host))
            .with_all(find_refused_join(host))
            .remedy(turn_off(host, origin));
    }
    if origin == Origin::Unread {
        let reason = "whether the next start turns live restore on again, because daemon.json or dockerd's flags were not read";
        return Err(host.info.get()?.undecidable(reason));
    }
    Ok(())
}

/// Looks for the option in daemon.json, in dockerd's flags and in the running engine.
fn find_in_configuration(host: &Host) -> Option<Setting> {
    let in_file = find_in_daemon_json(host);
    let in_flags = find_in_flags(host);

    // A source that could not be read is skipped here. `ensure_configuration_was_read` deals with that case.
    let mut evidence = Vec::new();
    if let Ok(Some(line_of_file)) = &in_file {
        evidence.push(line_of_file.clone());
    }
    if let Ok(Some(flag)) = &in_flags {
        evidence.push(flag.clone());
    }
    if let Ok(info) = host.info.get()
        && info.live_restore
    {
        evidence.push(Evidence::value(info, "LiveRestoreEnabled: true"));
    }

    if evidence.is_empty() {
        return None;
    }

    let origin = match (in_file, in_flags) {
        (_, Ok(Some(_))) => Origin::Flag,
        (Ok(Some(_)), _) => Origin::DaemonJson,
        (Ok(None), Ok(None)) => Origin::RunningEngine,
        (Err(_), _) | (_, Err(_)) => Origin::Unread,
    };
    Some(Setting { origin, evidence })
}

fn find_in_daemon_json(host: &Host) -> Result<Option<Evidence>, Gap> {
    let daemon_json = host.daemon_json.get()?;
    let (Some(file), Some(options)) = (&daemon_json.value, host.daemon_options()?) else {
        return Ok(None);
    };

    if options.get(OPTION).and_then(|value| value.as_bool()) != Some(true) {
        return Ok(None);
    }
    Ok(Some(quote_option(daemon_json, file, OPTION, "true")))
}

fn find_in_flags(host: &Host) -> Result<Option<Evidence>, Gap> {
    let engine = host.engine.get()?;
    let Some(process) = &engine.process else {
        return Ok(None);
    };
    if process.switched_on(OPTION) != Some(true) {
        return Ok(None);
    }

    let text = format!(
        "dockerd (pid {}) was started with --live-restore",
        process.pid
    );
    Ok(Some(Evidence::value(engine, text)))
}

/// A dockerd that has exited has no flags to read, but its log says why it did not start.
fn find_in_log(host: &Host) -> Result<Option<Setting>, Gap> {
    if is_engine_running(host) {
        return Ok(None);
    }

    // `swarm-doctor run FILE` examines a single file. If that file is a daemon.json, there is no log to search.
    let examines_file = host.vantage() == Vantage::File;
    let daemon_json_gap = find_in_daemon_json(host).err();
    let examines_only_daemon_json = examines_file && daemon_json_gap.is_none();
    if examines_only_daemon_json {
        return Ok(None);
    }

    // If neither the log nor daemon.json can be read, the user is shown why daemon.json could not.
    let log = host
        .log
        .get()
        .map_err(|log_gap| daemon_json_gap.unwrap_or(log_gap))?;
    let Some(line) = find_refused_start(log) else {
        return Ok(None);
    };
    if is_outdated(line, host) {
        return Ok(None);
    }

    // On a node, daemon.json did not have the option, so it must be a flag. For a log file alone, daemon.json is the best guess.
    let origin = if examines_file && !has_error(ErrorClass::LiveRestoreFlag, &line.message) {
        Origin::DaemonJson
    } else {
        Origin::Flag
    };
    Ok(Some(Setting {
        origin,
        evidence: vec![Evidence::log(log, line)],
    }))
}

/// Finds the error of dockerd's last start, if live restore made that start fail.
fn find_refused_start(log: &Log) -> Option<&Line> {
    let last_start = log.lines.iter().rfind(|line| {
        line.message.contains("incompatible with swarm mode")
            || has_error(ErrorClass::LiveRestoreFlag, &line.message)
            || line.is_engine_ready()
    })?;
    last_start.message.contains(OPTION).then_some(last_start)
}

/// Finds a `docker swarm join` or `init` that the engine has refused lately because of live restore.
fn find_refused_join(host: &Host) -> Option<Evidence> {
    let log = host.log.get().ok()?;
    let refusal = refused_requests(log).rfind(|refusal| {
        refusal.reason.contains(OPTION) && is_no_older(refusal.at, host.taken, freshness::DAMAGE)
    })?;
    Some(Evidence::log(log, refusal.line))
}

/// The check passes only if every place that can turn the option on was read.
fn ensure_configuration_was_read(host: &Host) -> CheckResult {
    find_in_daemon_json(host)?;
    host.engine.if_collected()?;
    if has_dockerd_process(host) {
        host.info.if_collected()?;
    }
    Ok(())
}

fn find_consequence(host: &Host, origin: Origin) -> Result<Consequence, Gap> {
    let is_member = match is_swarm_member(host) {
        Ok(is_member) => is_member,
        // Only root can read the swarm state, but the log may show that the host is a member.
        Err(_) if failed_to_start_as_member(host) => true,
        Err(gap) => return Err(gap),
    };

    if !is_member && find_refused_join(host).is_some() {
        Ok(Consequence::HasFailedToJoin)
    } else if !is_member {
        Ok(Consequence::CannotJoin)
    } else if !is_engine_running(host) {
        Ok(Consequence::CannotStart)
    } else if origin == Origin::RunningEngine {
        Ok(Consequence::EndsWithNextStart)
    } else if origin == Origin::Unread {
        Ok(Consequence::MayFailAtNextStart)
    } else {
        Ok(Consequence::FailsAtNextStart)
    }
}

fn summarize(consequence: Consequence, host: &Host) -> &'static str {
    if host.vantage() == Vantage::File {
        return "live restore is on, so dockerd cannot start on a swarm node";
    }

    match consequence {
        Consequence::CannotJoin => "live restore is on: docker swarm init and join will fail",
        Consequence::HasFailedToJoin => {
            "live restore is on, so this host has failed to join or create a swarm"
        }
        Consequence::CannotStart => {
            "live restore is on and the node is in a swarm: the engine cannot start"
        }
        Consequence::FailsAtNextStart => {
            "live restore is on and the node is in a swarm: the engine will fail at its next start"
        }
        Consequence::MayFailAtNextStart => {
            "live restore is on in a swarm: the engine will fail at its next start if daemon.json still has it"
        }
        Consequence::EndsWithNextStart => {
            "live restore is on in the running engine, although neither daemon.json nor a flag turns it on"
        }
    }
}

fn severity_of(consequence: Consequence, host: &Host) -> Severity {
    match consequence {
        Consequence::CannotStart | Consequence::FailsAtNextStart | Consequence::HasFailedToJoin => {
            Severity::Error
        }
        Consequence::CannotJoin if is_about_to_join(host) => Severity::Error,
        Consequence::CannotJoin
        | Consequence::EndsWithNextStart
        | Consequence::MayFailAtNextStart => Severity::Warning,
    }
}

/// Only `preflight --join` collects the `join` fact, so its presence shows that the host is meant to join a swarm.
fn is_about_to_join(host: &Host) -> bool {
    host.join.get().is_ok()
}

/// Only the engine of a swarm member starts the "cluster component".
fn failed_to_start_as_member(host: &Host) -> bool {
    let Ok(log) = host.log.get() else {
        return false;
    };
    !has_dockerd_process(host)
        && find_refused_start(log).is_some_and(|line| line.message.contains("cluster component"))
}

fn has_dockerd_process(host: &Host) -> bool {
    host.engine
        .get()
        .is_ok_and(|engine| engine.running().is_some())
}

/// An answer to `docker info` shows a running engine even if its process cannot be seen.
fn is_engine_running(host: &Host) -> bool {
    host.info.get().is_ok() || has_dockerd_process(host)
}

fn turn_off(host: &Host, origin: Origin) -> Remedy {
    if origin == Origin::Unread {
        return remedy!("engine/find-live-restore", host);
    }
    let change = match origin {
        Origin::Flag => Step::new(host, Change::RemoveLiveRestoreFlag),
        _ => option_change(host, false, OPTION, "false"),
    };
    with_change_and_load(
        remedy!("engine/turn-off-live-restore", host),
        change,
        step_to_load_change(host, origin),
    )
}

/// Chooses the gentlest step that makes dockerd use the changed option.
fn step_to_load_change(host: &Host, origin: Origin) -> Option<Step> {
    let node = host.name.clone();
    if origin == Origin::Flag {
        return Some(Step::restart_engine(node));
    }
    if !is_engine_running(host) {
        return Some(Step::start_engine(node));
    }
    // A reload also activates whatever else has changed in the file, so it needs a reason.
    if host.info.get().is_ok_and(|info| !info.live_restore) {
        return None;
    }
    Some(if reload_erases_addresses(host) {
        Step::restart_engine(node)
    } else {
        Step::reload_engine(node)
    })
}

/// After a reload, some engines give new containers `invalid IP` in place of the configured addresses (moby#52060).
fn reload_erases_addresses(host: &Host) -> bool {
    const ADDRESS_OPTIONS: [&str; 3] = ["dns", "host-gateway-ip", "host-gateway-ips"];

    let affected = EngineVersion(29, 0, 0)..EngineVersion(29, 3, 0);
    let is_affected =
        EngineVersion::of_host(host).is_some_and(|version| affected.contains(&version));
    is_affected
        && ADDRESS_OPTIONS
            .iter()
            .any(|option| may_have_option(host, option))
}

/// Whether daemon.json or a flag sets the option. If either cannot be read, assumes that it does.
fn may_have_option(host: &Host, option: &str) -> bool {
    let (Ok(daemon_json), Ok(engine)) = (host.daemon_json.get(), host.engine.get()) else {
        return true;
    };

    let is_in_file = daemon_json
        .value
        .as_ref()
        .is_some_and(|file| file.key(option).is_some());
    let is_flag = engine
        .running()
        .is_some_and(|process| process.flag(option).is_some());
    is_in_file || is_flag
}
