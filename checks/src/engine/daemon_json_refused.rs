mod by_version;
mod refusal;

use super::directives::{DIRECTIVES, directive, flattened};
use super::exit_reason::{exit_message, is_outdated};
use super::incompatible_option::option_change;
use refusal::{Reason, Refusal, find_refusals, steps_for};
use swarm_catalogue::engine_version::EngineVersion;
use swarm_catalogue::{ErrorClass, has_error, match_signature};
use swarm_facts::engine::DaemonJson;
use swarm_facts::log::{Line, Log};
use swarm_facts::{Host, Sourced};
use swarm_model::{CheckContext, CheckResult, Confidence, Evidence, Findings, Remedy, Step};

check! {
    /// `daemon.json` is valid JSON and contains options that dockerd rejects.
    ///
    /// ## Why it matters
    /// dockerd exits at startup with "unable to configure the Docker daemon with file" if a key is unknown, a value has the
    /// wrong type or form, or an option is set both in the file and as a flag. An engine that was running when the file was changed
    /// keeps running, and fails at its next start.
    ///
    /// ## How to fix it
    /// Correct or remove the key. If an option is set both in the file and as a flag, remove one of the two. The systemd
    /// unit usually has `-H fd://`, so to use `hosts` in the file, you need a drop-in whose `ExecStart` has no `-H`.
    ///
    /// ## When it is wrong
    /// This finding can be wrong when a distribution added the key to its build. A fix asks `dockerd --validate` first, and
    /// keeps a key that dockerd accepts. If the engine is newer than this doctor, a key that the doctor does not know makes
    /// the check unknown. An engine that was started after the file was last written has accepted it, and there is no
    /// finding.
    ///
    /// Source: moby `daemon/config/config.go`, `findConfigurationConflicts`.
    "engine/daemon-json-refused": Error, "daemon.json has options that dockerd rejects";
    healthy "daemon.json has only options that dockerd accepts";
    needs DaemonJson, EngineProcess, EngineLog, Version;
    shows ConfigOptions;
    explains SwarmOptions;
    it predicts;
    for each Host: run
}

/// Whether dockerd still runs with an earlier version of the file.
#[derive(Clone, Copy, PartialEq)]
enum EngineState {
    Running,
    Down,
}

/// The log line in which dockerd refused its configuration.
type LoggedRefusal<'a> = (&'a Sourced<Log>, &'a Line);

/// Predicts the rejected keys from our table of dockerd's options. If there are none, falls back to dockerd's exit message.
fn run(host: &Host, _: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let daemon_json = host.daemon_json.get()?;
    let Some(file) = &daemon_json.value else {
        return Ok(());
    };
    // Invalid JSON is the subject of another check.
    let Ok(config) = &file.parsed else {
        return Ok(());
    };
    let engine = host.engine.get();
    // A dockerd that started after the file was last written has accepted every option in it.
    if engine.as_ref().is_ok_and(|engine| engine.accepted(file)) {
        return Ok(());
    }

    let process = engine.as_ref().ok().and_then(|engine| engine.running());
    let logged_refusal = if process.is_none() {
        refusal_in_log(host)
    } else {
        None
    };
    let version = host
        .version
        .get()
        .ok()
        .and_then(|version| EngineVersion::parse(&version.engine));
    let mut refusals = find_refusals(config, version, process);
    set_aside_possibly_new_options(&mut refusals, daemon_json, logged_refusal, host, out);

    if !refusals.is_empty() {
        // A running engine may be newer than our table, so unlisted keys prove nothing without its version.
        // If reading the version failed, `?` ends the check as unknown.
        let are_all_unlisted = refusals
            .iter()
            .all(|refusal| refusal.reason == Reason::Unlisted);
        if process.is_some() && are_all_unlisted {
            host.version.if_collected()?;
        }
        report_refusals(&refusals, daemon_json, file, logged_refusal, host, out);
        return Ok(());
    }

    if let Some((driver, option)) = find_foreign_log_option(config) {
        let state = process.map_or(EngineState::Down, |_| EngineState::Running);
        let summary = format!(
            "dockerd does not start with {}, because the log driver {driver} has no option \"{option}\"",
            file.path
        );
        let advice = "remove max-size, max-file and compress from log-opts, or use the driver json-file or local";
        out.report(host, summary, quote_key(daemon_json, file, "log-opts"))
            .remedy(correct_by_hand(host, file, advice, state));
        return Ok(());
    }

    // `swarm-doctor run FILE` asks only about the file, so there is no engine to consult.
    if host.vantage() == swarm_facts::Vantage::File {
        by_version::report(config, daemon_json, file, host, out);
        return Ok(());
    }

    // Errors that no table has, such as an unknown log level, are in the last message of dockerd.
    if let Some((log, line)) = logged_refusal
        && !is_outdated(line, host)
    {
        report_exit(host, file, log, line, out);
    }

    // The check passes only if the facts that could show a refusal were read.
    let depends_on_version = flattened(config)
        .iter()
        .filter_map(|(key, _)| directive(key))
        .any(|option| !option.is_in_every_version());
    if depends_on_version {
        host.version.get()?;
    }
    // If dockerd is down, only its log shows whether it refused one of the options.
    if !config.is_empty() && engine?.running().is_none() {
        host.log.get()?;
    }
    Ok(())
}

/// The options for rotation often stay behind when the driver changes. Source: `ValidateLogOpt` of each driver in moby `daemon/logger`.
fn find_foreign_log_option(
    config: &serde_json::Map<String, serde_json::Value>,
) -> Option<(&str, &'static str)> {
    const WITHOUT_FILES: [&str; 6] = ["awslogs", "fluentd", "gelf", "journald", "splunk", "syslog"];

    let driver = config
        .get("log-driver")?
        .as_str()
        .filter(|driver| WITHOUT_FILES.contains(driver))?;
    let options = config.get("log-opts")?.as_object()?;
    let option = ["max-size", "max-file", "compress"]
        .into_iter()
        .find(|option| options.contains_key(*option))?;
    Some((driver, option))
}

/// An engine that is newer than our table may know an unlisted key, so such keys only make the check incomplete.
fn set_aside_possibly_new_options(
    refusals: &mut Vec<Refusal>,
    daemon_json: &Sourced<Option<DaemonJson>>,
    logged_refusal: Option<LoggedRefusal<'_>>,
    host: &Host,
    out: &mut Findings<'_>,
) {
    let newest_known = DIRECTIVES.newest;
    let Some(engine_version) =
        EngineVersion::of_host(host).filter(|version| *version > newest_known)
    else {
        return;
    };

    // A key that dockerd's own error message names is certainly refused, so it stays in the list.
    let undecided = refusals.extract_if(.., |refusal| {
        let is_in_log = logged_refusal.is_some_and(|(_, line)| line.message.contains(&refusal.key));
        refusal.reason == Reason::Unlisted && !is_in_log
    });
    for refusal in undecided {
        let reason = format!(
            "\"{}\" is not an option up to engine {newest_known}, and this engine is {engine_version}; run dockerd --validate",
            refusal.key
        );
        out.inconclusive(host, daemon_json.undecidable(reason));
    }
}

fn report_refusals(
    refusals: &[Refusal],
    daemon_json: &Sourced<Option<DaemonJson>>,
    file: &DaemonJson,
    logged_refusal: Option<LoggedRefusal<'_>>,
    host: &Host,
    out: &mut Findings<'_>,
) {
    let engine = host.engine.get().ok();
    let process = engine.and_then(|engine| engine.running());
    let (state, effect) = match process {
        Some(_) => (
            EngineState::Running,
            "the engine will fail at its next start: ",
        ),
        None => (EngineState::Down, ""),
    };

    let problems = describe_refusals(refusals, file);
    let summary = format!("{effect}{}, {problems}", file.path);
    let quotes = refusals
        .iter()
        .map(|refusal| quote_key(daemon_json, file, &refusal.key));
    let Some(finding) = out.report_all(host, summary, quotes) else {
        return;
    };

    finding.confidence(Confidence::Medium);
    if let (Some(engine), Some(process)) = (engine, process) {
        let shown = format!(
            "dockerd pid {} was started before the file was written",
            process.pid
        );
        finding.with(Evidence::value(engine, shown));
    }
    if let Some((log, line)) = logged_refusal {
        finding
            .confidence(Confidence::High)
            .with(Evidence::log(log, line));
    }
    finding.remedy(correct_all(refusals, file, host, state));
}

fn refusal_in_log(host: &Host) -> Option<LoggedRefusal<'_>> {
    let log = host.log.get().ok()?;
    let line = exit_message(log)?;
    has_error(ErrorClass::ConfigRefused, &line.message).then_some((log, line))
}

fn describe_refusals(refusals: &[Refusal], file: &DaemonJson) -> String {
    let mut problems = Vec::new();
    for refusal in refusals {
        problems.push(match file.text.line_of_key(&refusal.key) {
            Some(line) => format!("line {line}: {}", refusal.problem),
            None => refusal.problem.clone(),
        });
    }
    problems.join("; ")
}

/// Edits the file automatically only if that corrects every rejected key.
fn correct_all(refusals: &[Refusal], file: &DaemonJson, host: &Host, state: EngineState) -> Remedy {
    if !refusals.iter().all(|refusal| refusal.is_editable(file)) {
        let advice: Vec<&str> = refusals
            .iter()
            .map(|refusal| refusal.advice.as_str())
            .collect();
        return correct_by_hand(host, file, &advice.join("; "), state);
    }

    let mut steps = steps_for(refusals, host, file);
    if state == EngineState::Down {
        steps.push(Step::start_engine(&host.name));
    }
    remedy!("engine/correct-options", host).then(steps)
}

fn report_exit(
    host: &Host,
    file: &DaemonJson,
    log: &Sourced<Log>,
    line: &Line,
    out: &mut Findings<'_>,
) {
    let message = line
        .message
        .split_once(&format!("{}: ", file.path))
        .map_or(line.message.as_str(), |(_, message)| message)
        .trim_start_matches("failed to start daemon: ");
    let advice = match_signature(ErrorClass::AlsoFlag, message)
        .map_or("correct what the message of dockerd names", |known| {
            &known.row.remedy
        });

    let summary = format!("dockerd exited because of {}: {message}", file.path);
    let remedy = if has_error(ErrorClass::LiveRestoreFlag, message) {
        // The file cannot turn the option off, so the flag has to go.
        let remove_flag = option_change(host, true, "live-restore", "false");
        remedy!("engine/turn-off-live-restore", host)
            .then([remove_flag, Step::start_engine(&host.name)])
    } else {
        correct_by_hand(host, file, advice, EngineState::Down)
    };
    out.report(host, summary, Evidence::log(log, line))
        .remedy(remedy);
}

fn quote_key(daemon_json: &Sourced<Option<DaemonJson>>, file: &DaemonJson, key: &str) -> Evidence {
    match file.text.line_of_key(key) {
        Some(line) => Evidence::line(
            daemon_json,
            line,
            file.text.line(line).unwrap_or_default().trim(),
        ),
        None => Evidence::value(daemon_json, format!("\"{key}\"")),
    }
}

fn correct_by_hand(host: &Host, file: &DaemonJson, advice: &str, state: EngineState) -> Remedy {
    let edit = step!(
        "engine/correct-option-by-hand",
        host,
        path = file.path,
        advice
    );
    let afterwards = match state {
        EngineState::Running => step!("engine/validate-daemon-json", host, path = file.path),
        EngineState::Down => Step::start_engine(&host.name),
    };
    remedy!("engine/correct-options", host).then([edit, afterwards])
}

#[cfg(test)]
mod tests {
    use super::refusal::find_flag;
    use swarm_facts::engine::Process;

    #[test]
    fn finds_a_flag_in_each_of_its_forms() {
        let process = |args: &[&str]| Process {
            args: ["dockerd"]
                .iter()
                .chain(args)
                .map(|arg| (*arg).to_owned())
                .collect(),
            ..Process::default()
        };
        assert_eq!(
            find_flag(&process(&["-H", "fd://"]), "host").as_deref(),
            Some("-H fd://")
        );
        assert_eq!(
            find_flag(&process(&["-Hfd://"]), "host").as_deref(),
            Some("-Hfd://")
        );
        assert_eq!(
            find_flag(&process(&["--host=fd://"]), "host").as_deref(),
            Some("--host=fd://")
        );
        assert_eq!(
            find_flag(&process(&["--debug", "--log-level=info"]), "debug").as_deref(),
            Some("--debug")
        );
        assert_eq!(find_flag(&process(&["--hosting"]), "host"), None);
    }
}
