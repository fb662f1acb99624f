//! Collects the engine's log from the syslog files, or from the journal if those have no line of the engine.
//!
//! Only relevant lines are stored, as the artifact's origin says. Line numbers refer to the artifact, because the beginning of
//! the file is not read.
//!
//! If the files were copied from another machine, the time span ends with their last line, so that an old copy is still useful.

mod files;
mod journal;
pub(crate) mod named_file;
mod packing;
mod root;
mod tail;

use crate::{Artifact, ArtifactLocation, Session, io_gap, spawn_detached};
use jiff::SignedDuration;
use root::Root;
use std::ffi::OsString;
use std::io;
use std::path::Path;
use std::time::Instant;
use swarm_catalogue::{ErrorClass, has_error};
use swarm_facts::bundle::{ArtifactStatus, Bundle};
use swarm_facts::log::Program;
use swarm_facts::parse::log::{Reading, read};
use swarm_facts::{FactGroup, GapReason, Timestamp};

/// The time span to read, and what is needed to parse timestamps.
#[derive(Clone, Copy, Debug)]
struct Span {
    /// Older lines are left out.
    since: Timestamp,
    /// The UTC offset for timestamps without a zone.
    offset_seconds: i32,
    /// No file was written after this, whatever its modification time is.
    latest: Timestamp,
    /// No further read begins after this deadline.
    until: Instant,
}

pub(crate) async fn collect_engine_log(session: &Session) -> Vec<Artifact> {
    let place = whole_log_location();
    if let Some(why) = session.api_only_gap() {
        return vec![place.unavailable(why)];
    }

    let look_back = SignedDuration::try_from(session.options.since).unwrap_or(SignedDuration::MAX);
    let taken = session.taken;
    let is_copy = session.examines_copy();
    // Stop well before the deadline of the artifact, which would discard the lines read so far.
    let until = Instant::now() + session.options.deadline / 2;
    let root = Root(session.options.root.clone());
    let offset_seconds = session.utc_offset_seconds;

    let collect = move || {
        let mut latest = Timestamp::MAX;
        let mut span_end = taken;
        if is_copy {
            latest = files::latest_write_time(&root);
            span_end = last_log_time(&root, offset_seconds, latest).unwrap_or(taken);
        }
        let since = span_end.saturating_sub(look_back).unwrap_or(Timestamp::MIN);
        let span = Span {
            since,
            offset_seconds,
            latest,
            until,
        };
        Ok(collect_logs(&root, &span))
    };
    spawn_detached(collect)
        .await
        .unwrap_or_else(|why| vec![place.unavailable(why)])
}

/// Finds the machine's name in its log lines, for a bundle that has nothing else.
pub(crate) fn find_hostname(bundle: &Bundle) -> Option<String> {
    let reading = Reading {
        written: bundle.manifest.taken,
        offset_seconds: 0,
        since: None,
    };
    let mut entries = bundle.entries(FactGroup::EngineLog);
    entries.find_map(|entry| {
        let text = String::from_utf8_lossy(bundle.artifacts.get(&entry.artifact)?).into_owned();
        text.lines()
            .rev()
            .find_map(|line| read("", line, &reading).lines.pop()?.host)
    })
}

/// When the engine below the root last wrote anything.
fn last_log_time(root: &Root, offset_seconds: i32, latest: Timestamp) -> Option<Timestamp> {
    files::last_timestamp(root, offset_seconds, latest).or_else(|| journal::last_timestamp(root))
}

/// The location for a gap that concerns the whole log.
fn whole_log_location() -> ArtifactLocation {
    ArtifactLocation::new(FactGroup::EngineLog, "unseen/log", "the log of the engine")
}

fn collect_logs(root: &Root, span: &Span) -> Vec<Artifact> {
    let mut artifacts = files::read_logs(root, span);
    if artifacts.iter().any(has_engine_lines) {
        return artifacts;
    }

    let journal = journal::read_logs(root, span);
    let is_in_journal = journal
        .iter()
        .any(|artifact| artifact.entry.status == ArtifactStatus::Collected);
    artifacts.extend(journal);
    if is_in_journal {
        return artifacts;
    }

    // The engine has no lines, but the kernel's lines from the files are still kept. The missing log is a gap, unless a crash
    // explains it.
    let what = format!(
        "no log file and no journal has a line of the engine that is recent enough: looked at {} and in {}",
        files::NAMES,
        journal::DIRECTORIES.join(" and "),
    );
    if !ends_with_crash(&artifacts) {
        artifacts.push(whole_log_location().unavailable(GapReason::Unreachable { what }));
    }

    // The report shows the first gap as the reason, so put the most useful one first.
    artifacts.sort_by_cached_key(|artifact| match &artifact.entry.status {
        ArtifactStatus::Failed {
            why: GapReason::Denied { .. },
        } => 0,
        ArtifactStatus::Failed { why } if why.is_inconclusive() => 1,
        _ => 2,
    });
    artifacts
}

/// Whether systemd logged a crash of dockerd and no successful start since. A dockerd that crashes at once writes no line, so
/// its log is empty and not missing. `artifacts` must have the newest file first.
fn ends_with_crash(artifacts: &[Artifact]) -> bool {
    let contents = artifacts
        .iter()
        .filter_map(|artifact| artifact.content.as_deref());
    for line in contents.flat_map(|content| content.rsplit(|b| *b == b'\n')) {
        let text = String::from_utf8_lossy(line);
        if has_error(ErrorClass::UnitStarted, &text) {
            return false;
        }
        if has_error(ErrorClass::CoreDumped, &text) {
            return true;
        }
    }
    false
}

/// Whether any line is from the engine itself. Starts with the last one, which is faster.
fn has_engine_lines(artifact: &Artifact) -> bool {
    let reading = Reading {
        written: Timestamp::UNIX_EPOCH,
        offset_seconds: 0,
        since: None,
    };
    let content = artifact.content.as_deref().unwrap_or_default();
    content
        .rsplit(|byte| *byte == b'\n')
        .flat_map(|line| read("", &String::from_utf8_lossy(line), &reading).lines)
        .any(|line| line.program == Program::Engine)
}

/// Lists a directory, or adds a gap if that fails.
fn list_directory(root: &Root, directory: &Path, gaps: &mut Vec<Artifact>) -> Vec<OsString> {
    match root.names(directory) {
        Ok(names) => names,
        Err(error) => {
            gaps.push(gap_artifact(
                directory,
                io_gap(&error, &format!("list {}", directory.display())),
            ));
            Vec::new()
        }
    }
}

/// Records why a file, or a part of it, was not read. The gap goes below `unseen/`, because the lines that were read have the
/// file's usual path in the bundle.
fn gap_artifact(path: &Path, why: GapReason) -> Artifact {
    let artifact = format!("unseen/{}", artifact_path(path));
    ArtifactLocation::new(FactGroup::EngineLog, artifact, path.display().to_string())
        .unavailable(why)
}

/// The path of a file in the bundle. It keeps `/var/log/upstart/docker.log` apart from `/var/log/docker.log`.
fn artifact_path(path: &Path) -> String {
    let below = path
        .strip_prefix("/var/log")
        .or_else(|_| path.strip_prefix("/"));
    format!("log/{}", below.unwrap_or(path).display())
}

fn read_error_gap(error: &io::Error, path: &Path) -> GapReason {
    use io::ErrorKind::{InvalidData, InvalidInput, Other, UnexpectedEof};
    match error.kind() {
        // These kinds come from our own checks and from the decompressors, not from system calls, so the file is damaged.
        InvalidData | InvalidInput | Other | UnexpectedEof => GapReason::Malformed {
            line: 0,
            what: format!("{}: {error}", path.display()),
        },
        _ => io_gap(error, &format!("read {}", path.display())),
    }
}

fn format_mebibytes(bytes: usize) -> String {
    format!("{} MiB", bytes.div_ceil(1 << 20))
}

#[cfg(test)]
mod tests;
