//! dockerd has exited with an error, or has crashed.

use crate::engine::exit_cause::{containerd_cause, exit_cause};
use crate::engine::exit_reason::own_containerd_crash;
use crate::engine::panic::{is_database_panic, panicking_package, stack_frames};
use swarm_catalogue::engine_version::EngineVersion;
use swarm_catalogue::{ErrorClass, ErrorMatch, ErrorSource, has_error};
use swarm_facts::log::{Level, Line, Log, Program};
use swarm_facts::{Gap, Host, Sourced};
use swarm_model::KnownRemedy as _;
use swarm_model::engine::copied_log::is_copy;
use swarm_model::engine::regressions::fixed_panic;
use swarm_model::phrase::because;
use swarm_model::{
    CheckContext, Condition, Confidence, Evidence, Finding, Findings, Remedy, Step, Subject,
};

/// Part of dockerd's exit message when it cannot use its storage driver.
const STORAGE_DRIVER_UNSUPPORTED: &str = "driver not supported";

/// Reports how dockerd ended, with the line that shows it.
pub(super) fn report_exit<'f>(
    host: &Host,
    ping_failure: &Gap,
    summary: String,
    log: &Sourced<Log>,
    line: &Line,
    out: &'f mut Findings<'_>,
) -> &'f mut Finding {
    let subject = Subject::Node(host.name.clone());
    // For a log copied from another host, the missing ping is no evidence.
    if is_copy(host, ping_failure) {
        return out.report(subject, summary, Evidence::log(log, line));
    }
    out.report(subject, summary, Evidence::gap(ping_failure))
        .with(Evidence::log(log, line))
}

/// The words that introduce a quoted message of this program.
fn reported_by(program: Program) -> &'static str {
    match program {
        Program::Containerd => "the last message of containerd is",
        Program::Systemd => "systemd reports",
        Program::Engine | Program::Kernel => "last message",
    }
}

/// dockerd exited with an error message, or containerd or systemd keeps it from starting.
pub(super) fn report_failure(
    host: &Host,
    ping_failure: &Gap,
    log: &Sourced<Log>,
    line: &Line,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) {
    let mut messages = with_continuation(&log.lines, line);
    if line.message.contains(STORAGE_DRIVER_UNSUPPORTED)
        && let Some(storage_error) = find_storage_error(&log.lines, line)
    {
        messages = format!("{messages}\n{storage_error}");
    }

    // If dockerd exited because the containerd that it started has crashed, the cause of that crash comes first.
    let containerd_crash = own_containerd_crash(log, line);
    let mut known_error = containerd_crash
        .and_then(|crash| containerd_cause(&log.lines, crash, host, ctx))
        .or_else(|| exit_cause(line.program, &messages, host, ctx));
    // If containerd's message names no known cause, the stack trace after it may.
    if known_error.is_none() && line.program == Program::Containerd {
        known_error = containerd_cause(&log.lines, line, host, ctx);
    }

    let summary = summarize_failure(line, known_error.as_ref());
    let starts = count_failed_starts(log, line);
    let finding = report_exit(host, ping_failure, summary, log, line, out);
    if let Some(crash) = containerd_crash {
        finding.with(Evidence::log(log, crash));
    }
    if starts > 1 {
        finding.with(Evidence::value(
            log,
            format!("{starts} starts failed with this message"),
        ));
    }

    if may_lack_kernel_module(&messages, host) {
        finding.may_be_caused_by(Condition::Modules);
    }
    finding
        .known_error(&known_error)
        .rests_on_those_of(ctx.errors.matching(ErrorSource::EngineExit, &messages));
    finding.remedy(fix_and_start(host, known_error.as_ref()));
}

/// If the running kernel's package was replaced, the modules for the storage driver and iptables may no longer load.
fn may_lack_kernel_module(exit_message: &str, host: &Host) -> bool {
    let needs_module =
        exit_message.contains(STORAGE_DRIVER_UNSUPPORTED) || exit_message.contains("iptables");
    needs_module
        && host
            .os
            .get()
            .is_ok_and(|os| os.kernel_replaced == Some(true))
}

fn summarize_failure(line: &Line, known_error: Option<&ErrorMatch>) -> String {
    let reporter = reported_by(line.program);
    let message = &line.message;
    match known_error {
        Some(cause) => format!(
            "dockerd is not running{} ({reporter}: {message})",
            because(&cause.cause())
        ),
        None if line.program == Program::Engine => {
            format!("dockerd is not running because it exited with an error: {message}")
        }
        None => format!("dockerd is not running, and {reporter}: {message}"),
    }
}

fn fix_and_start(host: &Host, known_error: Option<&ErrorMatch>) -> Remedy {
    match known_error {
        Some(cause) => {
            let steps = [cause.step(&host.name), Step::start_engine(&host.name)];
            remedy!(
                "engine/start-after-known-error",
                host,
                title = cause.filled(&cause.row.title)
            )
            .then(steps)
        }
        // The cause still exists, so a plain start would fail again.
        None => remedy!("engine/correct-and-start", host),
    }
}

/// A panic is an engine bug, so starting dockerd again does not fix it.
pub(super) fn report_panic(
    host: &Host,
    ping_failure: &Gap,
    log: &Sourced<Log>,
    line: &Line,
    out: &mut Findings<'_>,
) {
    let package = panicking_package(&log.lines, line);
    if is_database_panic(line, package) {
        return report_damaged_database(host, ping_failure, log, line, out);
    }

    let version = EngineVersion::of_log(log);
    let place = package
        .map(|package| format!(" in {package}"))
        .unwrap_or_default();
    let engine = version
        .as_ref()
        .map_or("dockerd".to_owned(), |version| format!("dockerd {version}"));
    let summary = format!(
        "{engine} crashed{place} because of an engine bug: {}",
        line.message
    );

    let finding = report_exit(host, ping_failure, summary, log, line, out);
    finding.confidence(Confidence::Medium);
    let upgrade_advice = match fixed_panic(&stack_frames(&log.lines, line), version.as_ref()) {
        Some((row, fixed_in)) => {
            finding.with(Evidence::value(
                log,
                format!("known: {} ({})", row.effect, row.source),
            ));
            format!("version {fixed_in} or later fixes it")
        }
        None => "install the newest release. If it crashes again, send the stack trace to \
                 https://github.com/moby/moby/issues"
            .to_owned(),
    };
    finding.remedy(remedy!(
        "engine/upgrade-crashing",
        host,
        target = upgrade_advice
    ));
}

/// Reports a crash on a database file that `swarm/state-damaged` does not recognise from the stack trace.
fn report_damaged_database(
    host: &Host,
    ping_failure: &Gap,
    log: &Sourced<Log>,
    line: &Line,
    out: &mut Findings<'_>,
) {
    let summary = format!(
        "dockerd crashes because a database file in its data root is damaged: {}",
        line.message
    );
    let finding = report_exit(host, ping_failure, summary, log, line, out);
    finding
        .confidence(Confidence::Medium)
        .remedy(remedy!("engine/move-damaged-database", host));
}

/// The exit message with the lines that continue it: iptables prints several.
fn with_continuation(lines: &[Line], line: &Line) -> String {
    const MAX_CONTINUATION_LINES: usize = 3;

    let mut messages = vec![line.message.as_str()];
    if let Some(index) = position_of(lines, line) {
        // A continuation line has no log level of its own.
        let continuation = lines[index + 1..]
            .iter()
            .take(MAX_CONTINUATION_LINES)
            .take_while(|next| next.program == line.program && next.level == Level::Unknown);
        messages.extend(continuation.map(|next| next.message.as_str()));
    }
    messages.join("\n")
}

fn position_of(lines: &[Line], line: &Line) -> Option<usize> {
    lines
        .iter()
        .position(|other| other.number == line.number && other.file == line.file)
}

/// Finds dockerd's earlier error about its storage driver, because the exit message names only the driver.
fn find_storage_error<'a>(lines: &'a [Line], exit: &Line) -> Option<&'a str> {
    let before_exit = &lines[..position_of(lines, exit)?];
    before_exit
        .iter()
        .rev()
        .filter(|line| line.program == Program::Engine)
        .take_while(|line| !line.is_engine_start())
        .find(|line| has_error(ErrorClass::OverlayRefused, &line.message))
        .map(|line| line.message.as_str())
}

/// How many starts ended with the same message.
fn count_failed_starts(log: &Log, line: &Line) -> u32 {
    log.lines
        .iter()
        .filter(|other| other.message == line.message)
        .map(|other| other.repeated)
        .sum()
}
