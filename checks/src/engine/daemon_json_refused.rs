use super::directives::{DIRECTIVES, closest, directive, equally_close, flattened, known};
use super::exit_reason::{exit_message, is_outdated};
use swarm_catalogue::engine_version::EngineVersion;
use swarm_catalogue::{Kind, match_signature, shows};
use swarm_facts::engine::{DaemonJson, Process};
use swarm_facts::log::{Line, Log};
use swarm_facts::{Host, Sourced};
use swarm_model::{CheckContext, CheckResult, Confidence, Evidence, Findings, Remedy, Step};

check! {
    /// `daemon.json` is valid JSON and contains options that dockerd rejects.
    ///
    /// ## Why it matters
    /// One unknown key, one value of the wrong type, or one option that is set in the file and as a flag: dockerd exits at
    /// startup with "unable to configure the Docker daemon with file". An engine that was running when the file was changed
    /// keeps running, and fails at its next start.
    ///
    /// ## How to fix it
    /// Correct or remove the key. An option that is set in both places has to be removed from one: the systemd unit usually
    /// has `-H fd://`, so `hosts` in the file needs a drop-in whose `ExecStart` has no `-H`.
    ///
    /// ## When it is wrong
    /// When a distribution added the key to its build. A fix asks `dockerd --validate` first, and keeps a key that dockerd
    /// accepts. Where the engine is newer than this doctor, a key that the doctor does not know makes the check unknown. An
    /// engine that was started after the file was last written has accepted it, and there is no finding.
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

/// What to do about an unknown key.
const REMOVE: &str = "remove the key";

/// What is wrong with a key.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Reason {
    /// The table of options does not have it.
    Unlisted,
    /// This version does not have it, or its value has the wrong type.
    Invalid,
    /// It is also set as a flag.
    AlsoFlag,
}

/// A key that dockerd rejects, and why.
struct Refusal {
    key: String,
    what: String,
    advice: String,
    reason: Reason,
    /// The correction, if only one is possible: JSON pointers with new values, or `None` for keys to remove.
    edits: Vec<(String, Option<String>)>,
}

impl Refusal {
    fn steps(&self, host: &Host, file: &DaemonJson) -> Vec<Step> {
        let step = |(pointer, to): (String, Option<String>)| Step::EditJson {
            node: host.name.clone().into(),
            file: file.path.clone(),
            pointer,
            to,
            rejected: self.reason != Reason::AlsoFlag,
        };
        self.edits.iter().cloned().map(step).collect()
    }
}

fn run(host: &Host, _: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let seen = host.daemon_json.get()?;
    let Some(file) = &seen.value else {
        return Ok(());
    };
    let Ok(config) = &file.parsed else {
        return Ok(());
    };
    let engine = host.engine.get();
    if engine.as_ref().is_ok_and(|engine| engine.accepted(file)) {
        return Ok(());
    }
    let process = engine.as_ref().ok().and_then(|engine| engine.running());
    let exited = if process.is_none() {
        refusal_in_log(host)
    } else {
        None
    };
    let version = host
        .version
        .get()
        .ok()
        .and_then(|version| EngineVersion::parse(&version.engine));
    let mut refusals = Vec::new();
    for (key, value) in flattened(config) {
        refusals.extend(refusal(key, value, config, version, process));
    }
    let newest = DIRECTIVES.newest;
    if let Some(newer) = EngineVersion::of_host(host).filter(|version| *version > newest) {
        let is_named = |key: &str| exited.is_some_and(|(_, line)| line.message.contains(key));
        for open in
            refusals.extract_if(.., |it| it.reason == Reason::Unlisted && !is_named(&it.key))
        {
            let what = format!(
                "\"{}\" is not an option up to engine {newest}, and this engine is {newer}; run dockerd --validate",
                open.key
            );
            let gap = seen.undecidable(what);
            out.inconclusive(host, gap);
        }
    }
    // A running engine may be newer than the table.
    if process.is_some()
        && refusals.iter().all(|it| it.reason == Reason::Unlisted)
        && !refusals.is_empty()
    {
        host.version.if_collected()?;
    }
    if !refusals.is_empty() {
        let all = with_lines(&refusals, file);
        let effect = if process.is_some() {
            "the engine will fail at its next start: "
        } else {
            ""
        };
        let summary = format!("{effect}{}, {all}", file.path);
        let quotes = refusals.iter().map(|refusal| {
            quote(
                seen,
                file,
                &refusal.key,
                file.text.line_of_key(&refusal.key),
            )
        });
        let Some(finding) = out.report_all(host, summary, quotes) else {
            return Ok(());
        };
        finding.confidence(Confidence::Medium);
        if let (Some(process), Ok(engine)) = (process, &engine) {
            let shown = format!(
                "dockerd pid {} was started before the file was written",
                process.pid
            );
            finding.with(Evidence::value(engine, shown));
        }
        if let Some((log, line)) = exited {
            finding
                .confidence(Confidence::High)
                .with(Evidence::log(log, line));
        }
        finding.remedy(correct_all(&refusals, file, host, process.is_some()));
        return Ok(());
    }
    if host.vantage() == swarm_facts::Vantage::File {
        return Ok(());
    }

    // Errors that no table has, such as an unknown log level, are in the last message of dockerd.
    if let Some((log, line)) = exited
        && !is_outdated(line, host)
    {
        report_exit(host, file, log, line, out);
    }
    let depends_on_version =
        |(key, _): &(&str, _)| directive(key).is_some_and(|it| !it.is_in_every_version());
    if flattened(config).iter().any(depends_on_version) {
        host.version.get()?;
    }
    if !config.is_empty() && engine?.running().is_none() {
        host.log.get()?;
    }
    Ok(())
}

/// The last message of dockerd, if it refuses its configuration in it.
fn refusal_in_log(host: &Host) -> Option<(&Sourced<Log>, &Line)> {
    let log = host.log.get().ok()?;
    let line = exit_message(log)?;
    shows(Kind::ConfigRefused, &line.message).then_some((log, line))
}

/// What is refused, each with its line where that is known.
fn with_lines(refusals: &[Refusal], file: &DaemonJson) -> String {
    let with_line = |refusal: &Refusal| match file.text.line_of_key(&refusal.key) {
        Some(line) => format!("line {line}: {}", refusal.what),
        None => refusal.what.clone(),
    };
    refusals
        .iter()
        .map(with_line)
        .collect::<Vec<_>>()
        .join("; ")
}

/// The remedy edits the file only if that settles every refusal.
fn correct_all(refusals: &[Refusal], file: &DaemonJson, host: &Host, is_running: bool) -> Remedy {
    let advice: Vec<&str> = refusals
        .iter()
        .map(|refusal| refusal.advice.as_str())
        .collect();
    let mut edits = Vec::new();
    // dockerd counts a key inside a group as one of the file; a pointer to it would differ.
    if let Ok(config) = &file.parsed
        && refusals
            .iter()
            .all(|refusal| !refusal.edits.is_empty() && config.contains_key(&refusal.key))
    {
        edits.extend(
            refusals
                .iter()
                .flat_map(|refusal| refusal.steps(host, file)),
        );
    }
    remedy(host, file, &advice.join("; "), edits, is_running)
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
    let advice = match_signature(Kind::AlsoFlag, message)
        .map_or("correct what the message of dockerd names", |it| {
            &it.row.remedy
        });
    let summary = format!("dockerd exited because of {}: {message}", file.path);
    out.report(host, summary, Evidence::log(log, line))
        .remedy(remedy(host, file, advice, Vec::new(), false));
}

/// Why dockerd rejects a key with its value, if it does.
fn refusal(
    key: &str,
    value: &serde_json::Value,
    config: &serde_json::Map<String, serde_json::Value>,
    version: Option<EngineVersion>,
    process: Option<&Process>,
) -> Option<Refusal> {
    let refused = |what: String, advice: String, reason, edits| {
        Some(Refusal {
            key: key.to_owned(),
            what,
            advice,
            reason,
            edits,
        })
    };
    let remove = || vec![(pointer(key), None)];
    let unknown = || format!("\"{key}\" is not a dockerd option");
    let Some(directive) = directive(key) else {
        if known(key) {
            return None;
        }
        let (what, advice, edits) = match closest(key) {
            Some(closest) => (
                format!("{}; did you mean \"{closest}\"?", unknown()),
                format!("rename it to \"{closest}\", or remove it"),
                renamed(key, value, closest, config, version),
            ),
            None => (unknown(), REMOVE.to_owned(), remove()),
        };
        return refused(what, advice, Reason::Unlisted, edits);
    };
    if let Some(version) = version
        .filter(|version| Some(*version) < directive.since || directive.is_removed(*version, value))
    {
        let when = match directive.since.filter(|since| version < *since) {
            Some(since) => format!("it was added in {since}"),
            None => format!("it was removed in {}", directive.until.unwrap_or_default()),
        };
        let what = format!("dockerd {version} does not have the option \"{key}\": {when}");
        return refused(what, REMOVE.to_owned(), Reason::Invalid, remove());
    }
    if let Some(wanted) = directive.kind.rejects(value) {
        let what = format!("\"{key}\" must be {wanted}, and is {value}");
        let edits = directive.kind.corrected(value).into_iter();
        let edits = edits
            .map(|(suffix, to)| (pointer(key) + &suffix, Some(to.to_string())))
            .collect();
        return refused(what, format!("make it {wanted}"), Reason::Invalid, edits);
    }
    let mut entries = value
        .as_array()
        .into_iter()
        .flatten()
        .filter_map(serde_json::Value::as_str);
    // A withheld label may have had its equals sign.
    if key == "labels"
        && let Some(label) = entries.find(|label| !label.contains(['=', '*']))
    {
        let what = format!("the label \"{label}\" needs the form NAME=VALUE");
        return refused(
            what,
            format!("give the label a value, such as \"{label}=true\""),
            Reason::Invalid,
            Vec::new(),
        );
    }
    // dockerd merges the runtimes of both places.
    let name = directive.flag.as_deref().unwrap_or(key);
    let flag = if key != "runtimes" {
        process.and_then(|process| flag_of(process, name))
    } else {
        None
    };
    let flag = flag?;
    // With the same value in both places the key in the file is redundant.
    let same = process.and_then(|process| process.flag(name)) == Some(flag_value(value).as_str());
    let what = format!(
        "\"{key}\" is set in the file and as the flag {flag} of dockerd, which accepts only one of them"
    );
    refused(
        what,
        format!("remove \"{key}\" from the file, or {flag} from the unit that starts dockerd"),
        Reason::AlsoFlag,
        if same && !value.is_array() {
            remove()
        } else {
            Vec::new()
        },
    )
}

/// Renames a key to the closest option, if its value fits that option and the option is not set.
fn renamed(
    key: &str,
    value: &serde_json::Value,
    closest: &'static str,
    config: &serde_json::Map<String, serde_json::Value>,
    version: Option<EngineVersion>,
) -> Vec<(String, Option<String>)> {
    let fits = directive(closest).is_some_and(|directive| {
        directive.kind.rejects(value).is_none()
            && match version {
                Some(version) => {
                    Some(version) >= directive.since
                        && directive.until.is_none_or(|it| version.0 < it)
                }
                // The version of an engine that does not run is unknown.
                None => directive.is_in_every_version(),
            }
    });
    // Live restore would keep the engine of a swarm node from starting.
    let worse = closest == "live-restore" && *value == true;
    if !fits || worse || config.contains_key(closest) || equally_close(key) != 1 {
        return Vec::new();
    }
    vec![
        (pointer(key), None),
        (pointer(closest), Some(value.to_string())),
    ]
}

fn pointer(key: &str) -> String {
    format!("/{}", key.replace('~', "~0").replace('/', "~1"))
}

fn flag_value(value: &serde_json::Value) -> String {
    value
        .as_str()
        .map_or_else(|| value.to_string(), str::to_owned)
}

/// The flag as it is in the arguments of dockerd.
fn flag_of(process: &Process, flag: &str) -> Option<String> {
    let short = match flag {
        "host" => "-H",
        "debug" => "-D",
        "log-level" => "-l",
        "group" => "-G",
        "bridge" => "-b",
        "graph" => "-g",
        _ => "",
    };
    let long = format!("--{flag}");
    let mut args = process.args.iter().skip(1);
    while let Some(arg) = args.next() {
        let is_short = !short.is_empty() && arg.starts_with(short) && !arg.starts_with("--");
        let is_long = arg
            .strip_prefix(&long)
            .is_some_and(|rest| rest.is_empty() || rest.starts_with('='));
        if is_long || is_short {
            let alone = *arg == long || arg == short;
            let value = args.next().filter(|value| alone && !value.starts_with('-'));
            return Some(value.map_or_else(|| arg.clone(), |value| format!("{arg} {value}")));
        }
    }
    None
}

fn quote(
    seen: &Sourced<Option<DaemonJson>>,
    file: &DaemonJson,
    key: &str,
    line: Option<u32>,
) -> Evidence {
    match line {
        Some(line) => Evidence::line(seen, line, file.text.line(line).unwrap_or_default().trim()),
        None => Evidence::value(seen, format!("\"{key}\"")),
    }
}

/// The edits, or the advice for a person where not every key can be edited.
fn remedy(
    host: &Host,
    file: &DaemonJson,
    advice: &str,
    mut edits: Vec<Step>,
    alive: bool,
) -> Remedy {
    let start = if alive {
        step!("engine/validate-daemon-json", host)
    } else {
        Step::start_engine(&host.name)
    };
    let by_hand = vec![
        step!(
            "engine/correct-option-by-hand",
            host,
            path = file.path,
            advice
        ),
        start,
    ];
    if !edits.is_empty() && !alive {
        edits.push(Step::start_engine(&host.name));
    }
    remedy!("engine/correct-options", host).then(if edits.is_empty() { by_hand } else { edits })
}

#[cfg(test)]
mod tests {
    use super::flag_of;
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
            flag_of(&process(&["-H", "fd://"]), "host").as_deref(),
            Some("-H fd://")
        );
        assert_eq!(
            flag_of(&process(&["-Hfd://"]), "host").as_deref(),
            Some("-Hfd://")
        );
        assert_eq!(
            flag_of(&process(&["--host=fd://"]), "host").as_deref(),
            Some("--host=fd://")
        );
        assert_eq!(
            flag_of(&process(&["--debug", "--log-level=info"]), "debug").as_deref(),
            Some("--debug")
        );
        assert_eq!(flag_of(&process(&["--hosting"]), "host"), None);
    }
}
