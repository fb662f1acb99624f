//! The engine's log, from every file it was written to.

use super::RawArtifact;
use super::log::{Reading, merge, read};
use crate::bundle::{ArtifactStatus, Entry};
use crate::system::log::{Log, LostLines};
use crate::{Fact, GapReason, Source, Sourced, Timestamp};

/// The path of the manifest entry by which the collector reports that no file has a line of the engine.
const NO_ENGINE_LINES_ENTRY: &str = "unseen/log";

/// All log files merged in chronological order.
pub(crate) fn parse_engine_log(log: RawArtifact<'_>) -> Fact<Log> {
    let RawArtifact { bundle, need, path } = log;
    let mut logs = Vec::new();
    let mut origins = Vec::new();
    for entry in bundle
        .entries(need)
        .filter(|entry| entry.status == ArtifactStatus::Collected)
    {
        let Some(bytes) = bundle.artifacts.get(&entry.artifact) else {
            continue;
        };
        let reading = Reading {
            written: entry.written.unwrap_or(bundle.manifest.taken),
            offset_seconds: bundle.manifest.utc_offset_seconds,
            since: None,
        };
        logs.push(read(&entry.origin, &super::lossy(bytes), &reading));
        origins.push(entry.origin.clone());
    }

    // Files that have only kernel lines must not pass for the log of an engine that had nothing to report.
    let has_no_engine_lines = bundle
        .entries(need)
        .any(|entry| entry.artifact == NO_ENGINE_LINES_ENTRY);
    if logs.is_empty() || has_no_engine_lines {
        // If the manifest has a more specific reason, `content` returns that gap.
        return log.content().try_map(|_| {
            Err(GapReason::Unreachable {
                what: "no log file is there".into(),
            })
        });
    }

    let source = Source {
        need,
        artifact: path.into(),
        origin: origins.join(", "),
    };
    let unread: Vec<LostLines> = bundle
        .entries(need)
        .filter_map(|entry| describe_unread_lines(entry, &logs))
        .collect();

    let mut merged = merge(logs);
    merged.lost.extend(unread);
    // With `--root`, the files are a copy from another machine, so the log is known only up to its last line.
    if bundle.manifest.root.is_some() {
        merged.ends = merged.lines.iter().filter_map(|line| line.at).max();
    }
    Fact::Seen(Sourced {
        value: merged,
        source,
    })
}

/// The time of the first dated line that was read from `file`.
fn first_timestamp(file: &str, logs: &[Log]) -> Option<Timestamp> {
    logs.iter()
        .flat_map(|log| &log.lines)
        .filter(|line| without_note(&line.file) == file)
        .find_map(|line| line.at)
}

/// Removes the note that the collector appends to a file's name, as in `/var/log/syslog (engine lines only)`.
fn without_note(origin: &str) -> &str {
    origin.split_once(" (").map_or(origin, |(file, _note)| file)
}

/// Describes the lines that are missing because a file could not be read, or could not be read back to its beginning.
fn describe_unread_lines(entry: &Entry, logs: &[Log]) -> Option<LostLines> {
    let ArtifactStatus::Failed { why } = &entry.status else {
        return None;
    };

    // A malformed file may lack lines anywhere, so the loss gets no time. After any other failure, only the lines before the
    // first line that was read are missing.
    let at = if matches!(why, GapReason::Malformed { .. }) {
        None
    } else {
        first_timestamp(&entry.origin, logs)
    };
    let text = why.to_string();
    Some(LostLines {
        file: entry.origin.clone(),
        number: 0,
        at,
        program: None,
        count: None,
        text,
    })
}
