//! Reads the logs of containers.

use super::inspected::Inspected;
use crate::Session;
use std::time::Duration;
use swarm_facts::connection::{Client, Line, MAX_FAILURE_AGE, access, errors_since, group_errors};
use swarm_facts::{GapReason, SignedDuration, Timestamp};

/// How many of the last lines of a container are read.
pub(super) const LAST_LINES: u32 = 100;

/// How long a container counts as starting.
const START_GRACE: SignedDuration = SignedDuration::from_secs(20);

/// After this long without a line, a program no longer counts as busy with its start.
const MAX_PAUSE_IN_START: SignedDuration = SignedDuration::from_secs(20);

/// How far back errors count for a request that a login has stopped.
const BEFORE_LOGIN: SignedDuration = SignedDuration::from_mins(1);

#[derive(Default)]
pub(super) struct Output {
    /// The lines from the container's start. They are read only if `tail` repeats an error, which may have begun there.
    pub(super) start: String,
    /// The last lines of the log.
    pub(super) tail: String,
}

impl Output {
    /// The lines about failed connections that are recent or from the start, newest first.
    pub(super) fn failures(&self, now: Timestamp) -> impl Iterator<Item = Line<'_>> {
        let at_start = Line::all(&self.start)
            .rev()
            .filter(|line| line.is_failure());
        recent_failures(&self.tail, now).chain(at_start)
    }
}

pub(super) async fn read_output(
    session: &Session,
    client: &Client,
    inspected: &Inspected,
) -> Result<Output, GapReason> {
    const LOG_TIMEOUT: Duration = Duration::from_secs(1);

    inspected.host_config.log_config.ensure_readable()?;
    let engine = session.engine().await?;
    let tail = engine
        .timed_log(
            client.container.as_str(),
            LAST_LINES,
            session.options.request_deadline,
        )
        .await?;

    let (repeated, _) = group_errors(Line::all(&tail), session.taken);
    let mut start = String::new();
    if !repeated.is_empty()
        && let Some(started) = inspected.state.started_at
    {
        let end = end_of_startup(started, &tail);
        start = engine
            .timed_log_until(client.container.as_str(), end, LOG_TIMEOUT)
            .await
            .unwrap_or_default();
    }
    Ok(Output { start, tail })
}

/// Returns the Unix time up to which the start is read. It ends before `tail`, so that no line is read twice.
fn end_of_startup(started: Timestamp, tail: &str) -> i64 {
    let end = started.as_second() + START_GRACE.as_secs();
    match Line::all(tail).find_map(|line| line.at) {
        Some(first_in_tail) => end.min(first_in_tail.as_second()),
        None => end,
    }
}

pub(super) fn is_from_startup(line: &Line<'_>, started: Option<Timestamp>) -> bool {
    let (Some(written), Some(started)) = (line.at, started) else {
        return false;
    };
    written.duration_since(started).as_secs() <= START_GRACE.as_secs()
}

/// Returns the time of the last line, if the program has been silent for a while.
pub(super) fn silent_since(output: &str, now: Timestamp) -> Option<Timestamp> {
    Line::all(output)
        .next_back()
        .filter(|line| !line.is_within(MAX_PAUSE_IN_START, now))?
        .at
}

/// The start of the last line that has any text. A health check may print a whole page.
pub(super) fn last_line(output: &str) -> Option<String> {
    const MAX_CHARS: usize = 200;
    let line = output
        .lines()
        .map(str::trim)
        .rfind(|line| !line.is_empty())?;
    Some(swarm_redaction::shorten(line, MAX_CHARS))
}

/// The recent lines about failed connections, the newest first.
pub(super) fn recent_failures(output: &str, now: Timestamp) -> impl Iterator<Item = Line<'_>> {
    Line::all(output)
        .rev()
        .filter(move |line| line.is_within(MAX_FAILURE_AGE, now) && line.is_failure())
}

/// Counts the requests in the last lines of a running task, and notes the errors that the doctor's own requests may have caused.
pub(super) fn note_requests(client: &mut Client, output: &str, session: &Session) {
    client.requests = access::count_requests(Line::all(output), session.taken);
    let has_sent = session
        .requests
        .get()
        .is_some_and(|outcomes| outcomes.sent().next().is_some());
    if !has_sent && !session.options.asks_for_request() {
        return;
    }

    // A request that stops at a login never reaches the application, so look at the errors that earlier visitors caused.
    let stopped_at_login = session
        .requests
        .get()
        .is_some_and(|outcomes| outcomes.sent().any(|request| request.is_stopped_at_login()));
    let since = if stopped_at_login {
        session.taken - BEFORE_LOGIN
    } else {
        session.taken
    };
    client.meanwhile = errors_since(Line::all(output), since);
}
