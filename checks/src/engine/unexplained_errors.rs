use super::known_errors::{Known, classify_error};
use super::starts::Starts;
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use swarm_catalogue::{ErrorClass, ErrorSource, Row, has_error};
use swarm_facts::link::{Attempt, Outcome, Probe};
use swarm_facts::log::{Level, Line, Log, Program};
use swarm_facts::{FactGroup, Host, SignedDuration, Sourced, Timestamp};
use swarm_model::freshness;
use swarm_model::phrase::{counted, format_second};
use swarm_model::{CheckContext, CheckResult, Evidence, Finding, Findings, Severity, Subject};

check! {
    /// dockerd logged errors that no check explains.
    ///
    /// ## Why it matters
    /// The doctor has checks for the failures it knows. An error line of dockerd that belongs to none of them may be a
    /// failure that it does not know, such as a published port that another process holds, or a network left behind by a
    /// reboot that keeps tasks from starting.
    ///
    /// ## How to fix it
    /// Read the lines and search for their text. The finding shows how often each was logged. Lines that repeat and are
    /// recent matter most.
    ///
    /// ## When it is wrong
    /// The error may be harmless. Some errors are no longer reported a minute after they were last logged. These are
    /// connection and task errors, errors that healthy engines log occasionally, and errors that appeared only once or
    /// twice. Lines that healthy engines write are left out by the table in `crates/catalogue/errors/engine-log.toml`.
    /// A line is shown as the effect of another finding only if that table links it to a condition.
    ///
    /// Source: moby and swarmkit at 17.03 to 29 (`Errorf` and `Fatalf` calls).
    "engine/unexplained-errors": Info, "dockerd logged errors that no check explains";
    healthy "every error in the engine log is explained";
    needs EngineLog, Tasks, Nodes, Probes;
    may rest on Steady;
    it measures;
    for each Remaining: run
}

/// How many times a line has to be written within [`REPEAT_WINDOW`] to count as repeated.
const MIN_REPEATS: u32 = 3;
const REPEAT_WINDOW: SignedDuration = SignedDuration::from_mins(30);
/// How long a line has to keep repeating to count as persistent. Races during changes to services and networks end sooner.
const MIN_ERROR_SPAN: SignedDuration = SignedDuration::from_secs(60);
/// A transient error is over this long after its last line. Connections and rejected tasks are retried every few seconds, so
/// their errors repeat while the cause lasts. An error that is not repeated is usually a race while services change.
const MAX_TRANSIENT_AGE: SignedDuration = SignedDuration::from_secs(60);
/// The longest pause within one failure of tasks or networks. Races that come back with each deployment are further apart.
const MAX_GAP_WITHIN_FAILURE: SignedDuration = SignedDuration::from_secs(30);
const MAX_QUOTED_GROUPS: usize = 8;

/// Error lines with the same shape, which is their text without IDs and numbers.
struct Group<'a> {
    last: &'a Line,
    first_at: Option<Timestamp>,
    count: u32,
    /// How many lines were logged within [`REPEAT_WINDOW`] of the last one.
    repeats: u32,
    /// When the first and the last of these were written.
    repeat_span: Option<(Timestamp, Timestamp)>,
    fatal: bool,
}

impl Group<'_> {
    /// Whether the line was repeated over some time.
    fn is_persistent(&self) -> bool {
        self.repeats >= MIN_REPEATS
            && self
                .repeat_span
                .is_none_or(|(first, last)| last.duration_since(first) >= MIN_ERROR_SPAN)
    }

    /// Whether the error is of a kind that passes, and has not been logged for a while.
    fn is_over(&self, now: Timestamp, ctx: &CheckContext<'_>) -> bool {
        let is_transient = is_routine_unless_repeated(self.last, ctx)
            || is_connection_error(self.last)
            || is_task_error(self.last)
            || self.repeats < MIN_REPEATS;
        let is_quiet = self
            .last
            .at
            .is_some_and(|at| now.duration_since(at) > MAX_TRANSIENT_AGE);
        is_transient && is_quiet && !self.fatal
    }

    /// The row of the catalogue that says which broken condition makes the engine log this line.
    fn link(&self, ctx: &CheckContext<'_>) -> Option<&'static Row> {
        let text = self.last.text();
        let mut rows = ctx.errors.matching(ErrorSource::EngineLog, &text);
        rows.find(|row| row.condition.is_some())
    }

    fn deserves_warning(&self, now: Timestamp) -> bool {
        let is_recent = self
            .last
            .at
            .is_some_and(|at| now.duration_since(at) <= freshness::RECENT);
        is_recent && (self.fatal || self.is_persistent())
    }

    /// Counts `line` as a repetition, unless it is too long before the group's last line.
    fn count_repeat(&mut self, line: &Line, ctx: &CheckContext<'_>) {
        if let (Some(last), Some(at)) = (self.last.at, line.at)
            && last.duration_since(at) > REPEAT_WINDOW
        {
            return;
        }

        // Task errors and routine races come back with each deployment. After a pause they are a new failure, so counting
        // starts again.
        let follows_pause = line
            .at
            .zip(self.repeat_span)
            .is_some_and(|(at, (_, previous))| {
                at.duration_since(previous) > MAX_GAP_WITHIN_FAILURE
            });
        if follows_pause && (is_task_error(line) || is_routine_unless_repeated(line, ctx)) {
            self.repeats = 0;
            self.repeat_span = None;
        }

        self.repeats += line.repeated;
        let first = self.repeat_span.map(|(first, _)| first).or(line.at);
        self.repeat_span = first.zip(line.at);
    }
}

/// Runs after the other checks, whose findings are in `found`. Groups the error lines that none of them explains, drops the
/// groups that are harmless or over, and reports the rest.
fn run(
    host: &Host,
    ctx: &CheckContext<'_>,
    found: &[Finding],
    out: &mut Findings<'_>,
) -> CheckResult {
    let log = host.log.get()?;
    let now = log.now(ctx.snapshot.taken);

    let mut groups = group_unexplained_errors(log, found, ctx);
    count_repeats(log, ctx, &mut groups);
    groups.retain(|_, group| {
        let is_harmless = is_routine_unless_repeated(group.last, ctx) && !group.is_persistent();
        !group.is_over(now, ctx) && !is_harmless && !is_peer_reachable_again(group.last, host, now)
    });

    let (linked, isolated): (Vec<_>, Vec<_>) = groups
        .into_values()
        .partition(|group| group.link(ctx).is_some());
    report(host, ctx, log, linked, out);
    report(host, ctx, log, isolated, out);
    super::unjudged_lines::report(host, log, found, out);

    // If part of the log could not be read, the check is incomplete.
    Log::gap_since(log, None)
}

/// Groups by shape the error lines that neither the catalogue nor another finding explains.
fn group_unexplained_errors<'a>(
    log: &'a Log,
    found: &[Finding],
    ctx: &CheckContext<'_>,
) -> BTreeMap<String, Group<'a>> {
    let quoted_by_findings = quoted_shapes(found);
    let task_errors = quoted_task_errors(found);
    let starts = Starts::of(log);
    // With a task list, `service/crash-loop` judges the exits of tasks. A worker has no such list, but there an error that an
    // `apps/` check found explains the exits.
    let has_task_list = ctx.snapshot.tasks.get().is_ok();
    let exits_are_judged = has_task_list || found.iter().any(is_application_error);

    let mut groups = BTreeMap::new();
    for (index, line) in log.lines.iter().enumerate() {
        if !is_error(line) || starts.explain(index, line) {
            continue;
        }
        let is_covered_by_task_checks =
            (exits_are_judged && is_task_exit(line)) || is_quoted_task_error(line, &task_errors);
        if is_covered_by_task_checks {
            continue;
        }

        let is_explained_by_catalogue = matches!(
            classify_error(line, ctx.errors),
            Some(Known::Routine | Known::Refusal | Known::JudgedBy(_))
        );
        if is_explained_by_catalogue {
            continue;
        }

        let shape = shape_of(line);
        if quoted_by_findings.contains(&shape)
            || quoted_by_findings.contains(&shape_of_text(&line.message))
        {
            continue;
        }

        let group = groups.entry(shape).or_insert(Group {
            last: line,
            first_at: line.at,
            count: 0,
            repeats: 0,
            repeat_span: None,
            fatal: false,
        });
        group.last = line;
        group.count += line.repeated;
        group.fatal |= matches!(line.level, Level::Fatal | Level::Panic);
    }
    groups
}

fn is_application_error(finding: &Finding) -> bool {
    finding.check.starts_with("apps/") && finding.severity == Severity::Error
}

fn is_task_exit(line: &Line) -> bool {
    line.is_task_failure() && has_error(ErrorClass::ProgramEnded, line.error())
}

fn is_routine_unless_repeated(line: &Line, ctx: &CheckContext<'_>) -> bool {
    classify_error(line, ctx.errors) == Some(Known::RoutineUnlessRepeated)
}

/// Whether the line is about a port of another node that answers now, and the engine has stopped writing it.
fn is_peer_reachable_again(line: &Line, host: &Host, now: Timestamp) -> bool {
    const MIN_QUIET_TIME: SignedDuration = SignedDuration::from_secs(10);

    let is_quiet = line
        .at
        .is_some_and(|at| now.duration_since(at) > MIN_QUIET_TIME);
    if !is_connection_error(line) || !is_quiet {
        return false;
    }
    let Ok(probes) = host.probes.get() else {
        return false;
    };
    probes
        .iter()
        .any(|probe| probe.outcome == Outcome::Open && dials_same_port(line, probe))
}

fn dials_same_port(line: &Line, probe: &Probe) -> bool {
    let Attempt::Connect { port, .. } = probe.attempt else {
        return false;
    };
    let address = SocketAddr::new(probe.peer.addr, port);
    line.text().contains(&format!("dial tcp {address}:"))
}

fn is_task_error(line: &Line) -> bool {
    line.is_task_failure() || has_error(ErrorClass::InvalidTask, &line.message)
}

/// Whether an error is about a connection to another node. A rejected task failed to reach something other than a node.
fn is_connection_error(line: &Line) -> bool {
    !is_task_error(line) && has_error(ErrorClass::Connection, &line.text())
}

/// Whether dockerd logged an error, or a warning that describes a failure.
fn is_error(line: &Line) -> bool {
    if line.program != Program::Engine {
        return false;
    }
    line.level >= Level::Error
        || (line.level == Level::Warning && has_error(ErrorClass::Failure, &line.text()))
}

fn count_repeats(log: &Log, ctx: &CheckContext<'_>, groups: &mut BTreeMap<String, Group<'_>>) {
    if groups.is_empty() {
        return;
    }

    // Count only since the last start, so that an error at each stop or start does not add up over many reboots.
    let ready = log
        .lines
        .iter()
        .rposition(Line::is_engine_ready)
        .unwrap_or(0);
    for line in log.lines.iter().skip(ready).filter(|line| is_error(line)) {
        if let Some(group) = groups.get_mut(&shape_of(line)) {
            group.count_repeat(line, ctx);
        }
    }
}

/// Reports the groups, if there are any.
fn report(
    host: &Host,
    ctx: &CheckContext<'_>,
    log: &Sourced<Log>,
    mut groups: Vec<Group<'_>>,
    out: &mut Findings<'_>,
) {
    // Fatal errors come first, then the most repeated ones.
    groups.sort_by_key(|group| {
        (
            !group.fatal,
            std::cmp::Reverse(group.repeats),
            group.last.at,
        )
    });
    let Some(worst) = groups.first() else { return };

    let line_count: u32 = groups.iter().map(|group| group.count).sum();
    let kinds = match groups.len() {
        1 => "1 kind of error".to_owned(),
        count => format!("{count} kinds of errors"),
    };
    let lines = counted(line_count, "line");
    let summary = format!(
        "dockerd logged {kinds} that no check explains ({lines}): {}",
        worst.last.text().lines().next().unwrap_or_default()
    );

    let finding = out.report(host, summary, Evidence::log(log, worst.last));
    for (index, group) in groups.iter().take(MAX_QUOTED_GROUPS).enumerate() {
        // The first group's line is already the finding's main evidence.
        if index > 0 {
            finding.with(Evidence::log(log, group.last));
        }
        finding.with(Evidence::value(log, describe_occurrences(group)));
    }
    if groups
        .iter()
        .any(|group| group.deserves_warning(ctx.snapshot.taken))
    {
        finding.severity(Severity::Warning);
    }

    finding.remedy(remedy!("engine/read-error-lines", host));

    for group in &groups {
        let Some(link) = group.link(ctx) else {
            continue;
        };
        finding.rests_on_those_of([link].into_iter());
        // The cause may be on another node.
        finding.also_affects(match group.last.dialled() {
            Some((addr, _)) => Subject::Node(ctx.name_of(addr.ip())),
            // The line does not say which node it is about.
            None => Subject::Cluster,
        });
    }
}

fn describe_occurrences(group: &Group<'_>) -> String {
    let format_time =
        |time: Option<Timestamp>| time.map_or_else(|| "an unknown time".to_owned(), format_second);
    if group.count == 1 {
        return format!("1 line at {}", format_time(group.last.at));
    }
    format!(
        "{} lines between {} and {}",
        group.count,
        format_time(group.first_at),
        format_time(group.last.at)
    )
}

/// The shapes of what findings quote from the list of tasks.
fn quoted_task_errors(found: &[Finding]) -> Vec<String> {
    let mut shapes = Vec::new();
    for evidence in found.iter().flat_map(Finding::evidence) {
        if let Evidence::Value { source, shown } = evidence
            && source.need == FactGroup::Tasks
        {
            shapes.push(shape_of_text(shown));
        }
    }
    shapes
}

/// The engine logs the same task error that it sends to the managers, so a finding may already quote it from the task list.
fn is_quoted_task_error(line: &Line, quoted: &[String]) -> bool {
    if !line.is_task_failure() || line.error().is_empty() {
        return false;
    }
    let error = shape_of_text(line.error());
    quoted.iter().any(|shape| shape.ends_with(&error))
}

/// The shapes of the log lines that findings quote.
fn quoted_shapes(found: &[Finding]) -> BTreeSet<String> {
    let mut shapes = BTreeSet::new();
    for evidence in found.iter().flat_map(Finding::evidence) {
        if let Evidence::Line { text, .. } = evidence {
            // A quoted `message: error` also explains the same message with any other error.
            let message = text.split(": ").next().unwrap_or_default();
            shapes.insert(shape_of_text(text));
            shapes.insert(shape_of_text(message));
        }
    }
    shapes
}

fn shape_of(line: &Line) -> String {
    shape_of_text(&line.text())
}

/// The text without what differs between lines of one kind: numbers, ids, addresses and quoted names.
fn shape_of_text(text: &str) -> String {
    let separator = |char: char| !(char.is_alphanumeric() || "._-/".contains(char));
    let mut shape = String::with_capacity(text.len());
    for piece in text.split_inclusive(separator) {
        let word = piece.trim_end_matches(separator);
        shape.push_str(if is_id(word) { "#" } else { word });
        shape.push_str(&piece[word.len()..]);
    }
    shape
}

/// Matches any word with a digit, a hexadecimal ID, and a 25-letter swarm ID.
fn is_id(word: &str) -> bool {
    word.chars().any(|char| char.is_ascii_digit())
        || (word.len() >= 12 && word.chars().all(|char| char.is_ascii_hexdigit()))
        || (word.len() == 25 && word.chars().all(|char| char.is_ascii_lowercase()))
}

#[cfg(test)]
mod tests {
    use super::shape_of_text;

    #[test]
    fn lines_of_one_kind_have_one_shape() {
        let one = shape_of_text(
            "Unable to find load balancing endpoint for network vjrcul84jad0towquium5w50x",
        );
        let other = shape_of_text(
            "Unable to find load balancing endpoint for network q2vdtc7m0q9yx3rkbs2h6nn1f",
        );
        assert_eq!(one, other);
        let of = |id: &str| shape_of_text(&format!("fatal task error: network {id} exists"));
        assert_eq!(of("b85d4d7307f6"), of("q2vdtc7m0q9yx3rkbs2h6nn1f"));
        assert_ne!(
            shape_of_text("network web exists"),
            shape_of_text("volume web exists")
        );
    }
}
