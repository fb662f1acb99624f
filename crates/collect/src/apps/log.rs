//! The lines of a container's log: those about addresses and limits, and the last ones.

use super::inspected::Inspected;
use crate::Session;
use std::collections::BTreeSet;
use swarm_catalogue::{Kind, is_about_member, shows};
use swarm_facts::GapReason;
use swarm_facts::app::Program;

/// How many of the last lines are read.
const TAIL: u32 = 300;
/// The same for NiFi, which repeats its state every few seconds, between long stack traces.
const TAIL_OF_NIFI: u32 = 2000;
/// How many of the last lines of an exited container are read.
pub(super) const LAST_READ: u32 = 100;
/// How many of them are kept: programs write about their shutdown after the error that ends them.
const LAST: usize = 60;
/// How many of the lines about addresses and limits are kept.
const MAX_KEPT_LINES: usize = 40;
/// The longest line that is kept, in characters.
const MAX_CHARS: usize = 400;
/// The same for the last lines of an exited container: in a line of JSON the message may stand behind the names of its source.
const MAX_CHARS_OF_LAST: usize = 1000;

/// The lines about addresses and limits, the oldest first.
pub(super) async fn lines(
    session: &Session,
    inspected: &Inspected,
    program: &Program,
) -> Result<Vec<String>, GapReason> {
    let repeats = program.name == "nifi";
    let text = text(
        session,
        inspected,
        if repeats { TAIL_OF_NIFI } else { TAIL },
    )
    .await?;
    let about_peer = |line: &str| names_address(line) && shows(Kind::PeerUnreached, line);
    let last_about_peer = text
        .lines()
        .rev()
        .find(|line| about_peer(line) && !is_about_member(line));
    let matters = |line: &&str| is_about_member(line) || last_about_peer == Some(*line);
    // Of lines that differ only in their numbers, the newest is enough.
    let mut seen = BTreeSet::new();
    let is_new =
        |line: &&str| !repeats || seen.insert(line.replace(|char: char| char.is_ascii_digit(), ""));
    let newest = text
        .lines()
        .rev()
        .filter(|line| says_something(line))
        .filter(matters);
    let mut lines: Vec<String> = newest
        .filter(is_new)
        .map(shortened)
        .take(MAX_KEPT_LINES)
        .collect();
    lines.reverse();
    Ok(lines)
}

/// Whether a line has an IPv4 address.
fn names_address(line: &str) -> bool {
    let mut words = line.split(|char: char| !char.is_ascii_digit() && char != '.');
    words.any(|word| word.trim_matches('.').parse::<std::net::Ipv4Addr>().is_ok())
}

/// The last lines, the oldest first; none where the log cannot be read back.
pub(super) async fn last(session: &Session, inspected: &Inspected) -> Vec<String> {
    last_of(
        &text(session, inspected, LAST_READ)
            .await
            .unwrap_or_default(),
    )
}

/// The last lines of an output that say something, the oldest first.
pub(super) fn last_of(text: &str) -> Vec<String> {
    let cut = |line: &str| line.trim().chars().take(MAX_CHARS_OF_LAST).collect();
    let mut lines: Vec<String> = text
        .lines()
        .filter(|line| says_something(line))
        .map(cut)
        .collect();
    lines.drain(..lines.len().saturating_sub(LAST));
    lines
}

/// Whether a line is neither blank nor a frame of a stack trace (Java, glibc, Go), which would take the place of the error.
fn says_something(line: &str) -> bool {
    let line = line.trim();
    let is_frame = (line.starts_with("at ") && line.ends_with(')'))
        || (line.contains(")[0x") && line.ends_with(']'));
    let is_of_go = line.contains(" +0x") && (line.contains(".go:") || line.contains(".s:"))
        || line.starts_with("runtime.")
        || line.starts_with("goroutine ");
    !(line.is_empty() || is_frame || is_of_go || line.starts_with("... "))
}

async fn text(session: &Session, inspected: &Inspected, tail: u32) -> Result<String, GapReason> {
    inspected.log_config().ensure_readable()?;
    let output = session
        .engine()
        .await?
        .container_log(inspected.id.as_str(), Some(tail))
        .await?;
    Ok(session.secrets.mask(inspected.id.as_str(), &output))
}

fn shortened(line: &str) -> String {
    line.trim().chars().take(MAX_CHARS).collect()
}
