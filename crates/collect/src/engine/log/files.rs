//! The files that syslog, or an engine without systemd, writes below `/var/log`.

use super::packing::Packing;
use super::root::{Root, is_absent};
use super::tail::{self, Kept};
use super::{
    Artifact, ArtifactLocation, Span, artifact_path, format_mebibytes, gap_artifact,
    list_directory, read_error_gap,
};
use jiff::SignedDuration;
use std::fs::File;
use std::path::{Path, PathBuf};
use std::time::Instant;
use swarm_facts::parse::log::without_echoes;
use swarm_facts::{FactGroup, GapReason, Timestamp};

const MAX_TOTAL_BYTES: usize = 24 << 20;

const DIRECTORIES: [&str; 2] = ["/var/log", "/var/log/upstart"];

/// The file names, without `.log` and without the suffix that rotation adds.
const STEMS: [&str; 5] = ["messages", "syslog", "docker", "daemon", "kern"];

/// The searched files, for the message that no log was found.
pub(super) const NAMES: &str =
    "messages, syslog, docker.log, daemon.log and kern.log in /var/log and /var/log/upstart";

#[derive(Clone, Copy, Debug, PartialEq)]
enum Compression {
    Plain,
    Packed(Packing),
    /// A rare format that the doctor cannot read.
    Other,
}

/// An open log file.
struct Log {
    place: ArtifactLocation,
    path: PathBuf,
    file: File,
    compression: Compression,
    written: Timestamp,
}

/// A little less than half a year.
const HALF_YEAR: SignedDuration = SignedDuration::from_hours(175 * 24);

/// The latest time at which copied files can have been written.
///
/// Syslog timestamps have no year, so the year is taken from a file's modification time. For a copied file, that is often the
/// time of the copy. The engine's own timestamps do have a year. If the file was modified about a year or more after the
/// engine's last line, the limit is half a year after that line, so that syslog timestamps get the year nearest to it.
/// Otherwise there is no limit, and this returns [`Timestamp::MAX`].
pub(super) fn latest_write_time(root: &Root) -> Timestamp {
    let mut newest = None;
    for log in open_all(root, &mut Vec::new()) {
        let dates = tail::Dates {
            since: Timestamp::MIN,
            written: log.written,
            offset_seconds: 0,
        };
        if log.compression == Compression::Plain
            && let Some(last_line) = tail::last_engine_time(&log.file, &dates)
        {
            newest = newest.max(Some((last_line, log.written)));
        }
    }

    match newest {
        Some((last_line, modified)) if modified.duration_since(last_line) > HALF_YEAR * 2 => {
            last_line.checked_add(HALF_YEAR).unwrap_or(Timestamp::MAX)
        }
        _ => Timestamp::MAX,
    }
}

/// The latest timestamp in any of the files. Compressed files are read only if no plain file has a timestamp.
pub(super) fn last_timestamp(
    root: &Root,
    offset_seconds: i32,
    latest: Timestamp,
) -> Option<Timestamp> {
    let (plain, compressed): (Vec<_>, Vec<_>) = open_all(root, &mut Vec::new())
        .into_iter()
        .partition(|log| log.compression == Compression::Plain);
    let newest_in = |logs: Vec<Log>| {
        logs.into_iter()
            .filter_map(|log| last_time_in(log, offset_seconds, latest))
            .max()
    };
    newest_in(plain).or_else(|| newest_in(compressed))
}

fn last_time_in(log: Log, offset_seconds: i32, latest: Timestamp) -> Option<Timestamp> {
    let dates = tail::Dates {
        since: Timestamp::MIN,
        written: log.written.min(latest),
        offset_seconds,
    };
    match log.compression {
        Compression::Plain => tail::last_time(&log.file, &dates).ok()?,
        Compression::Packed(packing) => {
            let unpacked = packing.unpack(log.file).ok()?;
            tail::read_from_start(unpacked, &dates, tail::MAX_KEPT).end(&dates)
        }
        Compression::Other => None,
    }
}

/// Returns an artifact for each file with relevant lines, and a gap for each file that could not be read.
pub(super) fn read_logs(root: &Root, span: &Span) -> Vec<Artifact> {
    let mut artifacts = Vec::new();
    let mut logs = open_all(root, &mut artifacts);
    // A file that was last written before the span has no line in it.
    logs.retain(|log| log.written >= span.since);

    // Read the newest files first, because there may not be room for all.
    logs.sort_by(|a, b| b.written.cmp(&a.written).then_with(|| a.path.cmp(&b.path)));
    let mut room = MAX_TOTAL_BYTES;
    for log in logs {
        read_log(log, span, &mut room, &mut artifacts);
    }
    artifacts
}

/// Opens all log files, and adds a gap for each that cannot be opened.
fn open_all(root: &Root, gaps: &mut Vec<Artifact>) -> Vec<Log> {
    let mut logs = Vec::new();
    for directory in DIRECTORIES.map(Path::new) {
        for name in list_directory(root, directory, gaps) {
            let Some(compression) = name.to_str().and_then(parse_log_name) else {
                continue;
            };
            let path = directory.join(name);
            match open_log(root, &path, compression) {
                Ok(log) => logs.extend(log),
                Err(why) => gaps.push(gap_artifact(&path, why)),
            }
        }
    }
    logs
}

/// Recognises log names such as `messages-20260802.gz`, `daemon.log.1` and `kern-20260802.log`, and returns their compression.
fn parse_log_name(name: &str) -> Option<Compression> {
    let (name, compression) = match name.rsplit_once('.') {
        Some((name, "gz")) => (name, Compression::Packed(Packing::Gzip)),
        Some((name, "zst")) => (name, Compression::Packed(Packing::Zstd)),
        Some((name, "xz")) => (name, Compression::Packed(Packing::Xz)),
        Some((name, "bz2" | "lz4" | "lzma")) => (name, Compression::Other),
        _ => (name, Compression::Plain),
    };

    let rest = STEMS.iter().find_map(|stem| name.strip_prefix(stem))?;
    // `.log` stands before the suffix of rotation in `daemon.log.1`, and after it in `kern-20260802.log`.
    let rest = rest
        .strip_prefix(".log")
        .or_else(|| rest.strip_suffix(".log"))
        .unwrap_or(rest);
    (rest.is_empty() || is_rotation_suffix(rest)).then_some(compression)
}

fn is_rotation_suffix(suffix: &str) -> bool {
    let Some(number) = suffix.strip_prefix(['-', '.']) else {
        return false;
    };
    number.starts_with(|first: char| first.is_ascii_digit())
        && number
            .bytes()
            .all(|byte| byte.is_ascii_digit() || b"-._".contains(&byte))
}

/// Returns `None` if the file does not exist.
fn open_log(root: &Root, path: &Path, compression: Compression) -> Result<Option<Log>, GapReason> {
    let place = ArtifactLocation::new(
        FactGroup::EngineLog,
        artifact_path(path),
        format!("{} (engine lines only)", path.display()),
    );
    let file = match root.open_regular(path) {
        Ok(file) => file,
        Err(error) if is_absent(&error) => return Ok(None),
        Err(error) => return Err(read_error_gap(&error, path)),
    };

    let modified = file
        .metadata()
        .and_then(|metadata| metadata.modified())
        .map_err(|error| read_error_gap(&error, path))?;
    let written = Timestamp::try_from(modified).unwrap_or(Timestamp::MAX);
    Ok(Some(Log {
        place,
        path: path.to_owned(),
        file,
        compression,
        written,
    }))
}

fn reason_to_skip(log: &Log, span: &Span, room: usize) -> Option<GapReason> {
    let name = log.path.display();
    if log.compression == Compression::Other {
        let what = format!("{name} is packed in a way that this program does not read");
        Some(GapReason::Unreachable { what })
    } else if Instant::now() >= span.until {
        let reason = format!("no time was left to read {name}");
        Some(GapReason::NotAsked { reason })
    } else if room == 0 {
        let reason = format!(
            "newer files filled the {} that are kept in all",
            format_mebibytes(MAX_TOTAL_BYTES)
        );
        Some(GapReason::NotAsked { reason })
    } else {
        None
    }
}

/// Keeps at most `room` bytes of one file, and subtracts them from `room`.
fn read_log(log: Log, span: &Span, room: &mut usize, artifacts: &mut Vec<Artifact>) {
    if let Some(why) = reason_to_skip(&log, span, *room) {
        artifacts.push(gap_artifact(&log.path, why));
        return;
    }

    let Log {
        place,
        path,
        file,
        compression,
        written,
    } = log;
    let written = written.min(span.latest);
    let dates = tail::Dates {
        since: span.since,
        written,
        offset_seconds: span.offset_seconds,
    };
    let max_bytes = tail::MAX_KEPT.min(*room);
    let kept = match compression {
        Compression::Packed(packing) => packing
            .unpack(file)
            .map(|unpacked| tail::read_from_start(unpacked, &dates, max_bytes)),
        // `reason_to_skip` has already ruled out `Other`.
        Compression::Plain | Compression::Other => {
            tail::read_from_end(&file, &dates, max_bytes, span.until)
        }
    };
    let Kept {
        lines,
        left_out,
        error,
        ..
    } = kept.unwrap_or_else(Kept::failed);

    if !lines.is_empty() {
        // Echoes are the lines that the engine logged because of our own earlier runs.
        let lines = without_echoes(lines);
        *room -= lines.len();
        let mut artifact = place.collected(lines);
        artifact.entry.written = Some(written);
        artifacts.push(artifact);
    }

    // The bundle has room for one gap for each file, and an error matters more than a limit.
    if let Some(error) = error {
        artifacts.push(gap_artifact(&path, read_error_gap(&error, &path)));
    } else if let Some(left_out) = left_out {
        let reason = left_out.describe(&path, max_bytes);
        artifacts.push(gap_artifact(&path, GapReason::NotAsked { reason }));
    }
}
