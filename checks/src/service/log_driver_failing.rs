use std::collections::BTreeMap;
use swarm_facts::log::{Line, Log};
use swarm_facts::{Host, SignedDuration, Timestamp};
use swarm_model::freshness;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Subject};

check! {
    /// A log driver cannot deliver the messages of containers.
    ///
    /// ## Why it matters
    /// The messages are lost. In the mode `blocking`, which is the default, a container that writes much stops as soon as the
    /// buffer of its log driver is full: the program hangs although nothing is wrong with it.
    ///
    /// ## How to fix it
    /// Restore the server that the driver sends to. Set `mode=non-blocking` with `max-buffer-size`, so that a lost server does
    /// not stop programs.
    ///
    /// ## When it is wrong
    /// The server was restarted a moment ago. The check needs three failures in ten minutes, the last within a minute.
    ///
    /// Source: moby `daemon/logger/copier.go`; Docker docs "Configure logging drivers", section "Configure the delivery mode".
    "service/log-driver-failing": Warning, "a log driver cannot deliver messages";
    healthy "the log drivers deliver the messages of the containers";
    needs EngineLog;
    for each Host: run
}

/// A finding needs this many failures within [`COUNTING_WINDOW`], the last within [`MAX_LAST_FAILURE_AGE`].
const MIN_FAILURES: u32 = 3;
const COUNTING_WINDOW: SignedDuration = freshness::RECENT;
const MAX_LAST_FAILURE_AGE: SignedDuration = freshness::CONTINUOUS;

/// How often a driver has failed, with its last log line and error.
struct Failures<'a> {
    count: u32,
    line: &'a Line,
    error: &'a str,
}

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let log = host.log.get()?;
    let now = log.now(ctx.snapshot.taken);

    for (driver, Failures { count, line, error }) in count_failures_by_driver(log, now) {
        let is_ongoing = line
            .at
            .is_some_and(|at| now.duration_since(at).as_secs() <= MAX_LAST_FAILURE_AGE.as_secs());
        let is_rare = log.shows_less(count, MIN_FAILURES);
        if is_rare || !is_ongoing {
            continue;
        }

        let summary = headline!(
            "the log driver {driver} on {} could not deliver {count} messages: {error}",
            host.name
        );
        // The log line quotes what the container wrote, so show only the driver and its error.
        let mut evidence = Evidence::log(log, line);
        if let Evidence::Line { text, .. } = &mut evidence {
            *text = format!("{driver}: {error}");
        }
        out.report(Subject::Node(host.name.clone()), summary, evidence)
            .counts_lines(error)
            .remedy(remedy!("service/restore-log-server", host, driver));
    }
    Ok(())
}

fn count_failures_by_driver(log: &Log, now: Timestamp) -> BTreeMap<&str, Failures<'_>> {
    let mut by_driver: BTreeMap<&str, Failures<'_>> = BTreeMap::new();
    for line in &log.lines {
        let is_recent = line
            .at
            .is_some_and(|at| now.duration_since(at).as_mins() <= COUNTING_WINDOW.as_mins());
        if is_recent && let Some((driver, error)) = parse_driver_and_error(line) {
            let earlier = by_driver.get(driver).map_or(0, |failures| failures.count);
            // Syslog may have folded several equal lines into this one.
            let count = earlier + line.repeated;
            by_driver.insert(driver, Failures { count, line, error });
        }
    }
    by_driver
}

/// Older engines log `Failed to log msg "..." for logger gelf: ...`. From 20.10 on, the driver and the error are fields.
fn parse_driver_and_error(line: &Line) -> Option<(&str, &str)> {
    let (driver, error) = if line.message.starts_with("Failed to log msg ") {
        let (_, rest) = line.message.rsplit_once(" for logger ")?;
        rest.split_once(": ")?
    } else if line.message == "Error writing log message" {
        (line.fields.get("driver")?.as_str(), line.error())
    } else {
        return None;
    };
    is_driver_name(driver).then_some((driver, error))
}

fn is_driver_name(text: &str) -> bool {
    !text.is_empty()
        && text
            .chars()
            .all(|char| char.is_ascii_alphanumeric() || "-_.".contains(char))
}
