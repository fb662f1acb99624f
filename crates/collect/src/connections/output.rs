//! What the containers wrote.

use super::inspected::Inspected;
use crate::Session;
use std::time::Duration;
use swarm_facts::connection::{Client, Line, MAX_FAILURE_AGE, access, errors, errors_since};
use swarm_facts::{GapReason, SignedDuration, Timestamp};

/// How many of the last lines of a container are read.
pub(super) const LAST_LINES: u32 = 100;

/// How long a container counts as starting.
pub(super) const START_GRACE: SignedDuration = SignedDuration::from_secs(20);

/// After this long without a line, a program no longer counts as busy with its start.
const MAX_PAUSE_IN_START: SignedDuration = SignedDuration::from_secs(20);

/// How far back errors count for a request that a login has stopped.
const BEFORE_LOGIN: SignedDuration = SignedDuration::from_mins(1);

/// What a container wrote at its start, and its last lines. The start is read only where it repeats an error, which may have begun
/// there.
pub(super) async fn output(
    session: &Session,
    client: &Client,
    inspected: &Inspected,
) -> Result<(String, String), GapReason> {
    const LOG_TIMEOUT: Duration = Duration::from_secs(1);
    inspected.host_config.log_config.ensure_readable()?;
    let engine = session.engine().await?;
    let last = engine
        .timed_log(
            client.container.as_str(),
            LAST_LINES,
            session.options.request_deadline,
        )
        .await?;
    let (repeated, _) = errors(Line::all(&last), session.taken);
    let end = if repeated.is_empty() {
        None
    } else {
        inspected
            .state
            .started_at
            .map(|at| at.as_second() + START_GRACE.as_secs())
    };
    let Some(end) = end.map(|end| {
        Line::all(&last)
            .find_map(|line| line.at)
            .map_or(end, |at| at.as_second().min(end))
    }) else {
        return Ok((String::new(), last));
    };
    Ok((
        engine
            .timed_log_until(client.container.as_str(), end, LOG_TIMEOUT)
            .await
            .unwrap_or_default(),
        last,
    ))
}

/// When the last line was written, unless that was a moment ago.
pub(super) fn ended(output: &str, now: Timestamp) -> Option<Timestamp> {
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
    Some(line.chars().take(MAX_CHARS).collect())
}

/// The recent lines about failed connections, the newest first.
pub(super) fn failures(output: &str, now: Timestamp) -> impl Iterator<Item = Line<'_>> {
    Line::all(output)
        .rev()
        .filter(move |line| line.is_within(MAX_FAILURE_AGE, now) && line.is_failure())
}

/// Notes the requests in the last lines of a running task, and the errors that may be about the doctor's own.
pub(super) fn note_requests(client: &mut Client, output: &str, session: &Session) {
    client.requests = access::requests(Line::all(output), session.taken);
    if session.options.has_requests() {
        // Behind a login, only the requests of others show how the application fares.
        let mut sent = session
            .requests
            .get()
            .into_iter()
            .flat_map(|outcomes| outcomes.sent());
        let since = if sent.any(|request| request.is_stopped_at_login()) {
            session.taken - BEFORE_LOGIN
        } else {
            session.taken
        };
        client.meanwhile = errors_since(Line::all(output), since);
    }
}
