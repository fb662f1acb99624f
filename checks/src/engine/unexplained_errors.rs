use super::exit_reason::is_exit_message;
use super::known_errors::{Known, known};
use std::collections::BTreeMap;
use std::net::SocketAddr;
use swarm_catalogue::{Kind, shows};
use swarm_facts::link::{Attempt, Outcome, Probe};
use swarm_facts::log::{Level, Line, Log, Program};
use swarm_facts::{FactGroup, Host, SignedDuration, Sourced, Timestamp};
use swarm_model::conditions::Layer;
use swarm_model::freshness;
use swarm_model::phrase::{counted, second};
use swarm_model::{
    CheckContext, CheckResult, Condition, Evidence, Finding, Findings, Severity, Subject,
};

check! {
    /// dockerd logged errors that no check explains.
    ///
    /// ## Why it matters
    /// The doctor has checks for the failures it knows. An error line of dockerd that belongs to none of them may be a
    /// failure that it does not know, such as a published port that another process holds, or a network left behind by a
    /// reboot that keeps tasks from starting.
    ///
    /// ## How to fix it
    /// Read the lines, each with the number of times it was logged, and search for their text. Lines that repeat and are
    /// recent matter most.
    ///
    /// ## When it is wrong
    /// When the line has no consequence. Errors of connections and of tasks, errors that healthy engines log now and then, and errors
    /// that were logged once or twice, are left out a minute after the last line. Lines that healthy engines write are left out by the table in
    /// `crates/catalogue/errors/engine-log.toml`.
    ///
    /// Source: moby and swarmkit at 17.03 to 29 (`Errorf` and `Fatalf` calls).
    "engine/unexplained-errors": Info, "dockerd logged errors that no check explains";
    healthy "every error in the engine log is explained";
    needs EngineLog, Tasks, Nodes, Probes;
    it measures;
    for each Remaining: run
}

/// How many times a line has to be written within [`OFTEN_WITHIN`] to count as repeated.
const OFTEN: u32 = 3;
const OFTEN_WITHIN: SignedDuration = SignedDuration::from_mins(30);
/// How long a line has to be repeated: a race while services and networks change is over sooner.
const MIN_ERROR_SPAN: SignedDuration = SignedDuration::from_secs(60);
/// How long after its last line an error is over that repeats while its cause lasts, as a connection is tried and a rejected
/// task replaced every few seconds, or that was not repeated: engines log races while services and networks change.
const MAX_TRANSIENT_AGE: SignedDuration = SignedDuration::from_secs(60);
/// The longest pause within one failure of tasks or networks. Races that come back with each deployment are further apart.
const MAX_GAP_WITHIN_FAILURE: SignedDuration = SignedDuration::from_secs(30);
/// The most groups that are quoted.
const QUOTED: usize = 8;

/// Error lines with the same shape.
struct Group<'a> {
    last: &'a Line,
    first_at: Option<Timestamp>,
    count: u32,
    /// The most that were written within [`OFTEN_WITHIN`] of the last one.
    recent: u32,
    /// When the first and the last of these were written.
    span: Option<(Timestamp, Timestamp)>,
    fatal: bool,
}

impl Group<'_> {
    /// Whether the line was repeated over some time.
    fn lasts(&self) -> bool {
        self.recent >= OFTEN
            && self
                .span
                .is_none_or(|(first, last)| last.duration_since(first) >= MIN_ERROR_SPAN)
    }
}

fn run(
    host: &Host,
    ctx: &CheckContext<'_>,
    found: &[Finding],
    out: &mut Findings<'_>,
) -> CheckResult {
    let log = host.log.get()?;
    let explained = quoted_shapes(found);
    let of_tasks = quoted_task_errors(found);
    let mut groups: BTreeMap<String, Group<'_>> = BTreeMap::new();
    let failed = failed_starts(log);
    let lines = log
        .lines
        .iter()
        .enumerate()
        .filter(|(at, _)| !failed.iter().any(|range| range.contains(at)));
    // Where the tasks are known, `service/crash-loop` judges programs that exit. A worker knows none of them, and an application
    // with a wrong setting exits.
    let is_of_app =
        |one: &Finding| one.check.starts_with("apps/") && one.severity == Severity::Error;
    let exits_are_judged = ctx.snapshot.tasks.get().is_ok() || found.iter().any(is_of_app);
    let is_exit = |line: &Line| line.is_task_failure() && shows(Kind::ProgramEnded, line.error());
    for line in lines.map(|(_, line)| line).filter(|line| is_error(line)) {
        if (exits_are_judged && is_exit(line)) || is_of_quoted_task(line, &of_tasks) {
            continue;
        }
        let known = known(line, ctx.errors);
        if matches!(
            known,
            Some(Known::Routine | Known::Refusal | Known::JudgedBy(_))
        ) {
            continue;
        }
        let shape = shape_of(line);
        if explained.contains(&shape) || explained.contains(&shape_of_text(&line.message)) {
            continue;
        }
        let group = groups.entry(shape).or_insert(Group {
            last: line,
            first_at: line.at,
            count: 0,
            recent: 0,
            span: None,
            fatal: false,
        });
        group.last = line;
        group.count += line.repeated;
        group.fatal |= matches!(line.level, Level::Fatal | Level::Panic);
    }
    count_recent(log, ctx, &mut groups);
    let end = log.now(ctx.snapshot.taken);
    groups.retain(|_, group| {
        let routine = known(group.last, ctx.errors) == Some(Known::RoutineUnlessRepeated);
        let passing = routine
            || is_of_connection(group.last)
            || is_of_task(group.last)
            || group.recent < OFTEN;
        if passing
            && !group.fatal
            && group
                .last
                .at
                .is_some_and(|at| end.duration_since(at) > MAX_TRANSIENT_AGE)
        {
            return false;
        }
        (!routine || group.lasts()) && !answers_again(group.last, host, end)
    });
    let (connections, others): (Vec<_>, Vec<_>) = groups
        .into_values()
        .partition(|group| is_of_connection(group.last));
    // A service without tasks is no reason for a connection that fails.
    report(host, ctx, log, connections, Layer::Data, out);
    report(host, ctx, log, others, Layer::Task, out);
    super::unjudged_lines::report(host, log, found, out);
    Log::gap_since(log, None)
}

/// Whether the line is about a port of another node that answers now, and the engine has stopped writing it.
fn answers_again(line: &Line, host: &Host, now: Timestamp) -> bool {
    const MIN_QUIET_TIME: SignedDuration = SignedDuration::from_secs(10);
    let is_named = |probe: &Probe| match probe.attempt {
        Attempt::Connect { port, .. } => line.text().contains(&format!(
            "dial tcp {}:",
            SocketAddr::new(probe.peer.addr, port)
        )),
        Attempt::Echo => false,
    };
    is_of_connection(line)
        && line
            .at
            .is_some_and(|at| now.duration_since(at) > MIN_QUIET_TIME)
        && host.probes.get().is_ok_and(|probes| {
            probes
                .iter()
                .any(|probe| probe.outcome == Outcome::Open && is_named(probe))
        })
}

fn is_of_task(line: &Line) -> bool {
    line.is_task_failure() || shows(Kind::InvalidTask, &line.message)
}

/// Whether an error is about a connection to another node. What a rejected task could not connect to is no node.
fn is_of_connection(line: &Line) -> bool {
    !is_of_task(line) && shows(Kind::Connection, &line.text())
}

/// An error of the running or a former dockerd. The message with which it exits is judged by `engine/unreachable`.
fn is_error(line: &Line) -> bool {
    let failure = || line.level == Level::Warning && shows(Kind::Failure, &line.text());
    line.program == Program::Engine && (line.level >= Level::Error || failure())
}

/// The lines of each start that failed, with the message of its exit: while the engine is down, `engine/unreachable` reports
/// it, and a later start supersedes it.
fn failed_starts(log: &Log) -> Vec<std::ops::RangeInclusive<usize>> {
    let mut failed = Vec::new();
    let mut start = None;
    for (at, line) in log
        .lines
        .iter()
        .enumerate()
        .filter(|(_, line)| line.program == Program::Engine)
    {
        if line.is_engine_start() {
            start = Some(at);
        } else if line.is_engine_ready() {
            start = None;
        } else if is_exit_message(line)
            && let Some(start) = start.take()
        {
            failed.push(start..=at);
        }
    }
    failed
}

fn count_recent(log: &Log, ctx: &CheckContext<'_>, groups: &mut BTreeMap<String, Group<'_>>) {
    if groups.is_empty() {
        return;
    }
    // What an engine logs at each stop or start is not repeated, however often the host reboots.
    let ready = log
        .lines
        .iter()
        .rposition(Line::is_engine_ready)
        .unwrap_or(0);
    for line in log.lines.iter().skip(ready).filter(|line| is_error(line)) {
        if let Some(group) = groups.get_mut(&shape_of(line)) {
            let since = group
                .last
                .at
                .zip(line.at)
                .map(|(last, at)| last.duration_since(at));
            if since.is_none_or(|since| since <= OFTEN_WITHIN) {
                let paused = line.at.zip(group.span).is_some_and(|(at, (_, last))| {
                    at.duration_since(last) > MAX_GAP_WITHIN_FAILURE
                });
                if paused
                    && (is_of_task(line)
                        || known(line, ctx.errors) == Some(Known::RoutineUnlessRepeated))
                {
                    (group.recent, group.span) = (0, None);
                }
                group.recent += line.repeated;
                group.span = line
                    .at
                    .map(|at| (group.span.map_or(at, |(first, _)| first), at));
            }
        }
    }
}

/// Reports the groups, if there are any. What is broken up to the `highest` layer may be their cause.
fn report(
    host: &Host,
    ctx: &CheckContext<'_>,
    log: &Sourced<Log>,
    mut groups: Vec<Group<'_>>,
    highest: Layer,
    out: &mut Findings<'_>,
) {
    groups.sort_by_key(|group| (!group.fatal, std::cmp::Reverse(group.recent), group.last.at));
    let Some(worst) = groups.first() else { return };
    let lines: u32 = groups.iter().map(|group| group.count).sum();
    let kinds = match groups.len() {
        1 => "1 kind of error".to_owned(),
        count => format!("{count} kinds of errors"),
    };
    let count = counted(lines, "line");
    let summary = format!(
        "dockerd logged {kinds} that no check explains ({count}): {}",
        worst.last.text()
    );
    let present = groups.iter().any(|group| {
        let age = group
            .last
            .at
            .map(|at| ctx.snapshot.taken.duration_since(at));
        let recent = age.is_some_and(|age| age <= freshness::RECENT);
        recent && (group.fatal || group.lasts())
    });
    let finding = out.report(host, summary, Evidence::log(log, worst.last));
    for (at, group) in groups.iter().take(QUOTED).enumerate() {
        if at > 0 {
            finding.with(Evidence::log(log, group.last));
        }
        finding.with(Evidence::value(log, times(group)));
    }
    if present {
        finding.severity(Severity::Warning);
    }
    // What fails at the other end of a connection, or keeps a task from starting on every node, is felt here.
    let of_elsewhere = |line: &&Line| is_of_connection(line) || is_of_task(line);
    for line in groups.iter().map(|group| group.last).filter(of_elsewhere) {
        finding.also_affects(match line.dialled() {
            Some((addr, _)) => Subject::Node(ctx.name_of(addr.ip())),
            // The line does not say which node it is about.
            None => Subject::Cluster,
        });
    }
    finding.remedy(remedy!("engine/read-error-lines", host));
    finding.rests_on.extend(
        Condition::ALL
            .iter()
            .filter(|it| it.layer() <= highest && **it != Condition::Ipvs),
    );
}

fn times(group: &Group<'_>) -> String {
    let at = |at: Option<Timestamp>| at.map_or_else(|| "an unknown time".to_owned(), second);
    if group.count == 1 {
        return format!("1 line at {}", at(group.last.at));
    }
    format!(
        "{} lines between {} and {}",
        group.count,
        at(group.first_at),
        at(group.last.at)
    )
}

/// The shapes of what findings quote from the list of tasks.
fn quoted_task_errors(found: &[Finding]) -> Vec<String> {
    let shape = |evidence: &Evidence| match evidence {
        Evidence::Value { source, shown } if source.need == FactGroup::Tasks => {
            Some(shape_of_text(shown))
        }
        _ => None,
    };
    found
        .iter()
        .flat_map(Finding::evidence)
        .filter_map(shape)
        .collect()
}

/// The engine logs the same error that it sends to the managers as that of the task.
fn is_of_quoted_task(line: &Line, quoted: &[String]) -> bool {
    let error =
        (line.is_task_failure() && !line.error().is_empty()).then(|| shape_of_text(line.error()));
    error.is_some_and(|error| quoted.iter().any(|shape| shape.ends_with(&error)))
}

/// The shapes of the log lines that findings quote.
fn quoted_shapes(found: &[Finding]) -> std::collections::BTreeSet<String> {
    let quoted = found.iter().flat_map(|finding| finding.evidence());
    let text = |evidence: &Evidence| match evidence {
        Evidence::Line { text, .. } => Some(text.clone()),
        Evidence::Value { .. } | Evidence::Absent { .. } => None,
    };
    // A message explains its kind with any error.
    let shapes = |text: String| {
        [
            shape_of_text(&text),
            shape_of_text(text.split(": ").next().unwrap_or_default()),
        ]
    };
    quoted.filter_map(text).flat_map(shapes).collect()
}

fn shape_of(line: &Line) -> String {
    shape_of_text(&line.text())
}

/// The text without what differs between lines of one kind: numbers, ids, addresses and quoted names.
fn shape_of_text(text: &str) -> String {
    let is_id = |word: &str| {
        word.chars().any(|char| char.is_ascii_digit())
            || (word.len() >= 12 && word.chars().all(|char| char.is_ascii_hexdigit()))
            || (word.len() == 25 && word.chars().all(|char| char.is_ascii_lowercase()))
    };
    let separator = |char: char| !(char.is_alphanumeric() || "._-/".contains(char));
    let mut shape = String::with_capacity(text.len());
    for piece in text.split_inclusive(separator) {
        let word = piece.trim_end_matches(separator);
        shape.push_str(if is_id(word) { "#" } else { word });
        shape.push_str(&piece[word.len()..]);
    }
    shape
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
