//! Selects lines from a container's log: those about addresses and limits, and the last ones before an exit.

use super::inspected::Inspected;
use crate::Session;
use std::collections::BTreeSet;
use swarm_catalogue::{ErrorClass, has_error, is_about_member};
use swarm_facts::GapReason;
use swarm_facts::app::Program;

/// How many of the last lines are read.
const TAIL: u32 = 300;
/// NiFi needs more, because it repeats its state every few seconds between long stack traces.
const TAIL_OF_NIFI: u32 = 2000;
/// How many of the last lines of an exited container are read.
pub(super) const EXITED_TAIL: u32 = 100;
/// How many of them are kept: programs write about their shutdown after the error that ends them.
const MAX_EXITED_LINES: usize = 60;
/// How many of the lines about addresses and limits are kept.
const MAX_KEPT_LINES: usize = 40;
/// The longest line that is kept, in characters.
const MAX_CHARS: usize = 400;
/// The last lines of an exited container may be longer, because a JSON line can have its message after many other fields.
const MAX_EXITED_CHARS: usize = 1000;

/// Reads the lines about addresses and limits, oldest first.
pub(super) async fn read_cluster_lines(
    session: &Session,
    inspected: &Inspected,
    program: &Program,
) -> Result<Vec<String>, GapReason> {
    let is_nifi = program.name == "nifi";
    let tail = if is_nifi { TAIL_OF_NIFI } else { TAIL };
    let text = read_log(session, inspected, tail).await?;
    // Besides the lines about members, keep the last error about an address that could not be reached.
    let last_peer_error = text
        .lines()
        .rfind(|line| is_peer_error(line) && !is_about_member(line));

    let mut lines = Vec::new();
    let mut seen_patterns = BTreeSet::new();
    for line in text.lines().rev().filter(|line| is_message(line)) {
        let is_relevant = is_about_member(line) || last_peer_error == Some(line);
        if !is_relevant {
            continue;
        }
        // NiFi repeats lines with different numbers, and the newest one is enough.
        if is_nifi && !seen_patterns.insert(line.replace(|char: char| char.is_ascii_digit(), "")) {
            continue;
        }

        lines.push(shorten(line, MAX_CHARS));
        if lines.len() == MAX_KEPT_LINES {
            break;
        }
    }
    lines.reverse();
    Ok(lines)
}

fn is_peer_error(line: &str) -> bool {
    contains_ipv4_address(line) && has_error(ErrorClass::PeerUnreached, line)
}

fn contains_ipv4_address(line: &str) -> bool {
    let mut words = line.split(|char: char| !char.is_ascii_digit() && char != '.');
    words.any(|word| word.trim_matches('.').parse::<std::net::Ipv4Addr>().is_ok())
}

/// Returns no lines if the log cannot be read.
pub(super) async fn read_last_lines(session: &Session, inspected: &Inspected) -> Vec<String> {
    let text = read_log(session, inspected, EXITED_TAIL).await;
    last_lines(&text.unwrap_or_default())
}

/// Returns the last messages of `text`, oldest first.
pub(super) fn last_lines(text: &str) -> Vec<String> {
    let mut lines: Vec<String> = text
        .lines()
        .filter(|line| is_message(line))
        .map(|line| shorten(line, MAX_EXITED_CHARS))
        .collect();
    lines.drain(..lines.len().saturating_sub(MAX_EXITED_LINES));
    lines
}

/// Blank lines and stack frames are not messages. Keeping them would push the error out.
fn is_message(line: &str) -> bool {
    let line = line.trim();
    !line.is_empty() && !is_stack_frame(line)
}

/// Recognises the lines of a stack trace:
///
/// - Java: `at org.example.Main.run(Main.java:7)` and `... 12 more`
/// - glibc: `/lib/libc.so.6(abort+0x12b)[0x7f3c5a2e1859]`
/// - Go: `/src/main.go:7 +0x1d`, `runtime.main()` and `goroutine 1 [running]:`
fn is_stack_frame(line: &str) -> bool {
    let is_java = (line.starts_with("at ") && line.ends_with(')')) || line.starts_with("... ");
    let is_glibc = line.contains(")[0x") && line.ends_with(']');
    let is_go_location = line.contains(" +0x") && (line.contains(".go:") || line.contains(".s:"));
    let is_go = is_go_location || line.starts_with("runtime.") || line.starts_with("goroutine ");
    is_java || is_glibc || is_go
}

async fn read_log(
    session: &Session,
    inspected: &Inspected,
    tail: u32,
) -> Result<String, GapReason> {
    inspected.log_config().ensure_readable()?;
    let output = session
        .engine()
        .await?
        .container_log(inspected.id.as_str(), Some(tail))
        .await?;
    Ok(session.secrets.mask(inspected.id.as_str(), &output))
}

fn shorten(line: &str, max_chars: usize) -> String {
    swarm_redaction::shorten(line.trim(), max_chars)
}
