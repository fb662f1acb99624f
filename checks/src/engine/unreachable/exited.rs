//! dockerd has exited with an error, or has crashed.

use crate::engine::exit_cause::{containerd_cause, exit_cause};
use crate::engine::exit_reason::own_containerd_crash;
use crate::engine::panic::{frames, is_of_database, package};
use swarm_catalogue::engine_version::EngineVersion;
use swarm_catalogue::{ErrorSource, Kind, shows};
use swarm_facts::log::{Level, Line, Log, Program};
use swarm_facts::{Gap, Host, Sourced};
use swarm_model::KnownRemedy as _;
use swarm_model::engine::copied_log::is_copy;
use swarm_model::engine::regressions::fixed_panic;
use swarm_model::phrase::because;
use swarm_model::{
    CheckContext, Condition, Confidence, Evidence, Finding, Findings, Step, Subject,
};

/// Reports how dockerd ended, with the line that shows it.
pub(super) fn report_exit<'f>(
    host: &Host,
    gap: &Gap,
    summary: String,
    log: &Sourced<Log>,
    line: &Line,
    out: &'f mut Findings<'_>,
) -> &'f mut Finding {
    let subject = Subject::Node(host.name.clone());
    if is_copy(host, gap) {
        return out.report(subject, summary, Evidence::log(log, line));
    }
    out.report(subject, summary, Evidence::gap(gap))
        .with(Evidence::log(log, line))
}

/// Which program logged the reason, as it follows the state and stands before the message.
fn reported_by(program: Program) -> &'static str {
    match program {
        Program::Containerd => "the last message of containerd is",
        Program::Systemd => "systemd reports",
        Program::Engine | Program::Kernel => "last message",
    }
}

/// It exited with an error message, or its containerd or systemd keeps it from starting.
pub(super) fn failed(
    host: &Host,
    gap: &Gap,
    log: &Sourced<Log>,
    line: &Line,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) {
    let mut messages = with_continuation(&log.lines, line);
    if line.message.contains("driver not supported")
        && let Some(about) = about_storage(&log.lines, line)
    {
        messages = format!("{messages}\n{about}");
    }
    let crash = own_containerd_crash(log, line);
    let known = crash
        .and_then(|crash| containerd_cause(&log.lines, crash, host, ctx))
        .or_else(|| exit_cause(line.program, &messages, host, ctx))
        .or_else(|| {
            if line.program == Program::Containerd {
                containerd_cause(&log.lines, line, host, ctx)
            } else {
                None
            }
        });
    let (reporter, message) = (reported_by(line.program), &line.message);
    let summary = match &known {
        Some(cause) => format!(
            "dockerd is not running{} ({reporter}: {message})",
            because(&cause.cause())
        ),
        None if line.program == Program::Engine => {
            format!("dockerd is not running because it exited with an error: {message}")
        }
        None => format!("dockerd is not running, and {reporter}: {message}"),
    };
    let starts = failed_starts(log, line);
    let finding = report_exit(host, gap, summary, log, line, out);
    if let Some(crash) = crash {
        finding.with(Evidence::log(log, crash));
    }
    if starts > 1 {
        finding.with(Evidence::value(
            log,
            format!("{starts} starts failed with this message"),
        ));
    }
    let of_module = ["driver not supported", "iptables"]
        .iter()
        .any(|words| messages.contains(words));
    if of_module
        && host
            .os
            .get()
            .is_ok_and(|os| os.kernel_replaced == Some(true))
    {
        finding.rests_on(Condition::Modules);
    }
    finding
        .known_error(&known)
        .rests_on_those_of(ctx.errors.matching(ErrorSource::EngineExit, &messages));
    finding.remedy(match &known {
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
    });
}

/// It crashed: an engine bug, which a start does not fix.
pub(super) fn panicked(
    host: &Host,
    gap: &Gap,
    log: &Sourced<Log>,
    line: &Line,
    out: &mut Findings<'_>,
) {
    let package = package(&log.lines, line);
    if is_of_database(line, package) {
        return damaged_database(host, gap, log, line, out);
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
    let finding = report_exit(host, gap, summary, log, line, out);
    finding.confidence(Confidence::Medium);
    let target = match fixed_panic(&frames(&log.lines, line), version.as_ref()) {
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
    finding.remedy(remedy!("engine/upgrade-crashing", host, target));
}

/// It crashed on a database file whose stack names none that `swarm/state-damaged` knows.
fn damaged_database(
    host: &Host,
    gap: &Gap,
    log: &Sourced<Log>,
    line: &Line,
    out: &mut Findings<'_>,
) {
    let summary = format!(
        "dockerd crashes because a database file in its data root is damaged: {}",
        line.message
    );
    let finding = report_exit(host, gap, summary, log, line, out);
    finding
        .confidence(Confidence::Medium)
        .remedy(remedy!("engine/move-damaged-database", host));
}

/// The exit message with the lines that continue it: iptables prints several.
fn with_continuation(lines: &[Line], line: &Line) -> String {
    let at = lines
        .iter()
        .position(|other| other.number == line.number && other.file == line.file);
    let rest = at
        .and_then(|at| lines.get(at + 1..))
        .unwrap_or_default()
        .iter()
        .take(3);
    let rest =
        rest.take_while(|other| other.program == line.program && other.level == Level::Unknown);
    std::iter::once(line)
        .chain(rest)
        .map(|line| line.message.as_str())
        .collect::<Vec<_>>()
        .join("\n")
}

/// What dockerd logged about its storage driver before it exited: the last message names only the driver.
fn about_storage<'a>(lines: &'a [Line], exit: &Line) -> Option<&'a str> {
    let at = lines
        .iter()
        .position(|other| other.number == exit.number && other.file == exit.file)?;
    let start = lines
        .get(..at)?
        .iter()
        .rev()
        .filter(|line| line.program == Program::Engine);
    let mut start = start.take_while(|line| !line.is_engine_start());
    start
        .find(|line| shows(Kind::OverlayRefused, &line.message))
        .map(|line| line.message.as_str())
}

/// How many starts ended with the same message.
fn failed_starts(log: &Log, line: &Line) -> u32 {
    log.lines
        .iter()
        .filter(|other| other.message == line.message)
        .map(|other| other.repeated)
        .sum()
}
