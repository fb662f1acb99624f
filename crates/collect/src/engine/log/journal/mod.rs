//! Reads the engine's entries from the systemd journal.

mod record;

use super::root::{Root, is_absent};
use super::{
    Artifact, ArtifactLocation, Span, format_mebibytes, gap_artifact, list_directory,
    read_error_gap,
};
use record::Records;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Instant;
use swarm_facts::parse::log::{Reading, read, without_echoes};
use swarm_facts::{FactGroup, GapReason, Timestamp};
use swarm_journald::JournalFile;

/// Where journald keeps its files, in a directory with the id of the machine.
pub(super) const DIRECTORIES: [&str; 2] = ["/var/log/journal", "/run/log/journal"];

/// The engine's entries have one of these fields. Its program has been called `dockerd` since swarm mode began. Matching the unit
/// would not work, because containers that log to the journal share it, and write far more.
const ENGINE_FIELDS: [&str; 3] = [
    "SYSLOG_IDENTIFIER=dockerd",
    "SYSLOG_IDENTIFIER=dockerd-current",
    "SYSLOG_IDENTIFIER=docker.dockerd",
];

/// Entries of other programs that concern the engine have one of these fields.
const RELATED_FIELDS: [&str; 12] = [
    // systemd could not start a unit (`SD_MESSAGE_UNIT_FAILED`): the engine may need it, such as the mount of its data root.
    "MESSAGE_ID=be02cf6855d2428ba40df7e9d022f03d",
    "SYSLOG_IDENTIFIER=containerd",
    "SYSLOG_IDENTIFIER=docker-containerd",
    "SYSLOG_IDENTIFIER=docker-containerd-current",
    "SYSLOG_IDENTIFIER=rsyslogd",
    "SYSLOG_IDENTIFIER=systemd-journal",
    "SYSLOG_IDENTIFIER=systemd-journald",
    "UNIT=containerd.service",
    "UNIT=docker.service",
    "UNIT=docker.socket",
    "UNIT=snap.docker.dockerd.service",
    "_TRANSPORT=kernel",
];

/// The most entries that are read for one field in one file.
const MAX_ENTRIES: usize = 100_000;

/// The most bytes that are kept, over all files.
const MAX_KEPT: usize = 8 << 20;

/// After this many consecutive entries that are too old, all earlier ones count as too old. A host without an RTC starts each
/// boot with a time in the past, so a single entry proves nothing.
const MAX_OLD_ENTRIES: usize = 512;

/// One file of the journal.
struct Part {
    path: PathBuf,
    journal: JournalFile,
    error_count: usize,
    first_error: Option<String>,
    /// A field that had more than [`MAX_ENTRIES`] entries.
    truncated_field: Option<&'static str>,
}

/// The time and position of an entry that may be relevant.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Mark {
    micros: u64,
    /// The index of the file among the [`Part`]s.
    part: usize,
    /// The position of the entry in that file.
    entry: u64,
}

/// One artifact for all files of the journal, if the engine writes to it, and a gap for each that could not be read.
pub(super) fn read_logs(root: &Root, span: &Span) -> Vec<Artifact> {
    let mut artifacts = Vec::new();
    let mut parts = open_parts(root, &mut artifacts);
    let mut folders: Vec<_> = parts
        .iter()
        .filter_map(|part| Some(part.path.parent()?.display().to_string()))
        .collect();
    folders.dedup();
    let origin = format!("journal of {} (engine lines only)", folders.join(" and "));
    let place = ArtifactLocation::new(FactGroup::EngineLog, "log/journal", origin);

    let mut marks = Vec::new();
    let mut engine_writes = false;
    for (index, part) in parts.iter_mut().enumerate() {
        engine_writes |= part.mark_entries(index, span, &mut marks);
    }
    marks.sort();
    // An entry can match two of the fields.
    marks.dedup();

    let (lines, left_out) = read_marked_lines(&mut parts, &marks, span);
    if engine_writes {
        // Echoes are the lines that the engine logged because of our own earlier runs.
        artifacts.push(place.collected(without_echoes(lines)));
    }
    for part in &parts {
        if let Some(why) = part.gap() {
            artifacts.push(gap_artifact(&part.path, why));
        }
    }
    if let Some(reason) = left_out {
        artifacts.push(gap_artifact(
            Path::new(DIRECTORIES[0]),
            GapReason::NotAsked { reason },
        ));
    }
    artifacts
}

/// When the last entry was written.
pub(super) fn last_timestamp(root: &Root) -> Option<Timestamp> {
    let newest = open_parts(root, &mut Vec::new())
        .iter()
        .map(|part| part.journal.newest)
        .max()?;
    Timestamp::from_microsecond(i64::try_from(newest).ok()?).ok()
}

fn find_files(root: &Root, gaps: &mut Vec<Artifact>) -> Vec<PathBuf> {
    let mut paths = Vec::new();
    for directory in DIRECTORIES.map(Path::new) {
        let mut machines = list_directory(root, directory, gaps);
        machines.retain(|name| name.to_str().is_some_and(is_machine_id));
        for machine in machines {
            let folder = directory.join(machine);
            for name in list_directory(root, &folder, gaps) {
                if name.to_str().is_some_and(is_system_journal) {
                    paths.push(folder.join(name));
                }
            }
        }
    }
    paths
}

fn is_machine_id(name: &str) -> bool {
    name.len() == 32 && name.bytes().all(|byte| byte.is_ascii_hexdigit())
}

/// User journals are skipped, because an engine that logs there cannot be in a swarm. A trailing tilde marks a file that journald
/// did not close before the machine went down.
fn is_system_journal(name: &str) -> bool {
    name.starts_with("system") && name.trim_end_matches('~').ends_with(".journal")
}

fn open_parts(root: &Root, gaps: &mut Vec<Artifact>) -> Vec<Part> {
    let mut parts: Vec<Part> = Vec::new();
    for path in find_files(root, gaps) {
        let journal = root.open_regular(&path).and_then(JournalFile::open);
        match journal {
            // The same directory can be there under two names.
            Ok(journal) if parts.iter().any(|part| part.journal.id == journal.id) => {}
            Ok(journal) => parts.push(Part {
                path,
                journal,
                error_count: 0,
                first_error: None,
                truncated_field: None,
            }),
            Err(error) if is_absent(&error) => {}
            Err(error) => gaps.push(gap_artifact(&path, read_error_gap(&error, &path))),
        }
    }
    parts
}

impl Part {
    /// Adds the relevant entries that are not too old; returns whether the file has any entry of the engine.
    fn mark_entries(&mut self, part: usize, span: &Span, marks: &mut Vec<Mark>) -> bool {
        let since = u64::try_from(span.since.as_microsecond()).unwrap_or(0);
        let is_recent = self.journal.newest >= since;
        let mut engine_writes = false;
        // A file that is too old is still searched for the engine's fields, to learn whether the engine logs to the journal at all.
        let related = if is_recent { &RELATED_FIELDS[..] } else { &[] };

        for field in ENGINE_FIELDS.iter().chain(related) {
            let mut entries = Vec::new();
            if let Err(error) = self.journal.entries_with(field, &mut entries) {
                self.note_error(&error);
            }
            engine_writes |= ENGINE_FIELDS.contains(field) && !entries.is_empty();

            let mut old_in_a_row = 0;
            for (looked_at, entry) in entries.into_iter().rev().enumerate() {
                if old_in_a_row == MAX_OLD_ENTRIES || Instant::now() >= span.until {
                    break;
                }
                if looked_at == MAX_ENTRIES {
                    self.truncated_field = Some(field);
                    break;
                }
                match self.journal.time(entry) {
                    Ok(micros) if micros < since => old_in_a_row += 1,
                    Ok(micros) => {
                        old_in_a_row = 0;
                        marks.push(Mark {
                            micros,
                            part,
                            entry,
                        });
                    }
                    Err(error) => self.note_error(&error),
                }
            }
        }
        engine_writes
    }

    /// Says why a part of the file is missing, if one is.
    fn gap(&self) -> Option<GapReason> {
        let name = self.path.display();
        if let Some(first) = &self.first_error {
            let times = self.error_count;
            let what = format!(
                "{times} times something in {name} could not be read, at first because {first}"
            );
            return Some(GapReason::Malformed { line: 0, what });
        }

        let value = self.truncated_field?;
        let reason =
            format!("only the last {MAX_ENTRIES} entries in {name} with {value} were looked at");
        Some(GapReason::NotAsked { reason })
    }

    fn note_error(&mut self, error: &io::Error) {
        self.error_count += 1;
        self.first_error.get_or_insert_with(|| error.to_string());
    }
}

/// Reads the marked entries as lines in chronological order. If a limit cuts off the older ones, this also returns the reason.
fn read_marked_lines(parts: &mut [Part], marks: &[Mark], span: &Span) -> (Vec<u8>, Option<String>) {
    let mut records: Vec<_> = parts.iter().map(|_| Records::default()).collect();
    let mut lines = Vec::new();
    let mut size = 0;
    let mut left_out = None;
    // Read the newest entries first, so that a limit cuts off the oldest.
    for mark in marks.iter().rev() {
        let part = &mut parts[mark.part];
        match records[mark.part].json(&part.journal, mark.entry, mark.micros) {
            Ok(Some(line)) if is_relevant(&line) => {
                size += line.len() + 1;
                lines.push(line);
            }
            Ok(_) => {}
            Err(error) => part.note_error(&error),
        }

        if size > MAX_KEPT {
            // The line that was just added is the one that exceeds the limit.
            lines.pop();
            let most = format_mebibytes(MAX_KEPT);
            left_out = Some(format!(
                "only the last {most} of engine lines in the journal were kept"
            ));
            break;
        }
        if Instant::now() >= span.until {
            left_out = Some("no time was left to read more of the journal".to_owned());
            break;
        }
    }

    let mut text = String::new();
    for line in lines.iter().rev() {
        text.push_str(line);
        text.push('\n');
    }
    (text.into_bytes(), left_out)
}

/// Whether the log parser would keep the line. It drops most kernel messages.
fn is_relevant(line: &str) -> bool {
    let reading = Reading {
        written: Timestamp::UNIX_EPOCH,
        offset_seconds: 0,
        since: None,
    };
    let log = read("", line, &reading);
    let reports_lost_lines = !log.lost.is_empty();
    !log.lines.is_empty() || reports_lost_lines
}

#[cfg(test)]
mod tests;
