//! Reads the recent lines of a log file, at a cost that grows with the time span and not with the size of the file.
//!
//! A plain file is read backwards, in batches of pieces that several threads share. A compressed file can only be read forwards.
//! The newest lines are kept verbatim. Older lines are folded, which merges similar lines.

use super::format_mebibytes;
use jiff::SignedDuration;
use std::fs::File;
use std::io::{self, Read};
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::thread;
use std::time::Instant;
use swarm_facts::Timestamp;
use swarm_facts::parse::log::{Folder, Reading, fold, line_timestamp, read, select};

/// The most bytes that are kept of one file.
pub(super) const MAX_KEPT: usize = 8 << 20;

/// At least this many bytes of the newest lines are kept verbatim. Older lines have to be folded, because a busy day has far
/// more than [`MAX_KEPT`].
const VERBATIM_BYTES: usize = 1 << 20;

/// Maximum uncompressed size of one compressed file, which can only be read from its beginning.
pub(super) const MAX_UNPACKED: u64 = 256 << 20;

/// How much is read at a time. It should fit in the cache of a core.
const PIECE: usize = 1 << 20;

/// Batch sizes, in pieces. After each batch, the reader checks whether it has enough.
const FIRST_BATCH: usize = 2;
const MAX_BATCH: usize = 16;

/// Folded pieces take little memory, so their batches can be larger.
const MAX_FOLDED_BATCH: usize = 64;

/// When a thread holds more folded lines than this, it moves them from its [`Folder`] to its result.
const MAX_BYTES_IN_FOLDER: usize = 2 * PIECE;

/// The most threads that read. Each folds its share by itself, so more of them keep more lines.
const THREADS: usize = 4;

/// How much is read to find a line with a timestamp. This is twice the longest line of rsyslog.
const LOOKAHEAD_BYTES: usize = 16 << 10;

/// A piece is skipped only if it is too old by this margin, because the machine's time zone may have changed.
const TIME_ZONE_MARGIN: SignedDuration = SignedDuration::from_hours(1);

/// The start of the time span, and the context for parsing a file's timestamps.
#[derive(Clone, Copy, Debug)]
pub(super) struct Dates {
    pub(super) since: Timestamp,
    pub(super) written: Timestamp,
    pub(super) offset_seconds: i32,
}

/// The result of reading one file.
#[derive(Debug, Default)]
pub(super) struct Kept {
    /// The relevant lines, in the order of the file.
    pub(super) lines: Vec<u8>,
    pub(super) left_out: Option<LeftOut>,
    /// The error that ended the reading early.
    pub(super) error: Option<io::Error>,
    /// How many bytes of the lines are folded.
    folded: usize,
}

/// The part of a file that was dropped because of a limit.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum LeftOut {
    /// Time ran out after this many bytes from the end.
    Beginning(u64),
    /// Everything after the first [`MAX_UNPACKED`] bytes.
    End,
    /// The older lines, for which there was no room.
    OlderLines,
}

impl LeftOut {
    pub(super) fn describe(self, path: &Path, most_kept: usize) -> String {
        let name = path.display();
        match self {
            Self::Beginning(read) => {
                format!(
                    "there was time to read only the last {} of {name}",
                    format_mebibytes(read as usize)
                )
            }
            Self::End => {
                format!(
                    "only the first {} of {name} were unpacked",
                    format_mebibytes(MAX_UNPACKED as usize)
                )
            }
            Self::OlderLines => {
                format!(
                    "only the last {} of engine lines in {name} were kept",
                    format_mebibytes(most_kept)
                )
            }
        }
    }
}

impl Kept {
    /// The timestamp of the last line that has one.
    pub(super) fn end(&self, dates: &Dates) -> Option<Timestamp> {
        dates.last(&self.lines)
    }

    pub(super) fn failed(error: io::Error) -> Self {
        Self {
            error: Some(error),
            ..Self::default()
        }
    }

    /// Folds the lines before the verbatim end, once enough of them have accumulated.
    fn fold_older(&mut self) {
        const MIN_BYTES_TO_FOLD: usize = VERBATIM_BYTES;

        // `lines` has three parts: those that are folded already, those to fold now, and the verbatim end.
        let verbatim_start = self.lines.len().saturating_sub(VERBATIM_BYTES);
        if verbatim_start < self.folded + MIN_BYTES_TO_FOLD {
            return;
        }
        let Some(line_feed) = self.lines[..verbatim_start]
            .iter()
            .rposition(|b| *b == b'\n')
        else {
            return;
        };

        let cut = line_feed + 1;
        let verbatim = self.lines.split_off(cut);
        let to_fold = self.lines.split_off(self.folded.min(cut));
        fold(&to_fold, &mut self.lines);
        self.folded = self.lines.len();
        self.lines.extend(verbatim);
    }

    /// Drops the oldest lines that there is no room for.
    fn keep_last(&mut self, max_bytes: usize) {
        let excess = self.lines.len().saturating_sub(max_bytes);
        if excess == 0 {
            return;
        }

        // Cut after the line that contains the last excess byte.
        let rest_of_line = self.lines.iter().skip(excess - 1).position(|b| *b == b'\n');
        let end = rest_of_line.map_or(self.lines.len(), |rest| excess + rest);
        self.lines.drain(..end);
        self.folded = self.folded.saturating_sub(end);
        self.left_out = Some(LeftOut::OlderLines);
    }

    /// Drops the leading old lines among those that were appended at `start`, and returns the new age.
    fn drop_old_lines(&mut self, start: usize, age: Age, dates: &Dates) -> Age {
        let mut appended = self.lines.split_off(start);
        let length_before = appended.len();
        let age = age.drop_old(&mut appended, dates);
        if appended.len() < length_before {
            // Everything before an old line is old too.
            self.lines.clear();
            self.folded = 0;
        }
        self.lines.append(&mut appended);
        age
    }
}

/// Reads an uncompressed file backwards. No further batch begins after `until`.
pub(super) fn read_from_end(
    file: &File,
    dates: &Dates,
    max_bytes: usize,
    until: Instant,
) -> io::Result<Kept> {
    let size = file.metadata()?.len();
    read_back(ReversePieces::new(file, size, dates), max_bytes, until)
}

fn read_back(
    mut remaining: ReversePieces<'_>,
    max_bytes: usize,
    until: Instant,
) -> io::Result<Kept> {
    let ReversePieces {
        file,
        dates,
        end: size,
        ..
    } = remaining;
    let mut kept = Kept::default();
    let mut newest_first = Vec::new();
    let mut length = 0;
    let mut batch_size = FIRST_BATCH;
    let mut pieces_read = 0;

    while length <= max_bytes && kept.error.is_none() {
        let pieces = remaining
            .by_ref()
            .take(batch_size)
            .collect::<io::Result<Vec<_>>>()?;
        let Some(oldest) = pieces.last() else { break };
        let should_fold = length >= VERBATIM_BYTES;
        for lines in read_batch(file, &pieces, should_fold) {
            match lines {
                Ok(lines) => {
                    length += lines.len();
                    newest_first.push(lines);
                }
                Err(error) => {
                    kept.error = Some(error);
                    break;
                }
            }
        }

        let has_unread_beginning = oldest.start > 0;
        if has_unread_beginning && Instant::now() >= until {
            kept.left_out = Some(LeftOut::Beginning(size - oldest.start));
            break;
        }
        pieces_read += pieces.len();
        batch_size = next_batch_size(batch_size, pieces_read, length);
    }

    newest_first.reverse();
    kept.lines = newest_first.concat();
    Age::Unknown.drop_old(&mut kept.lines, dates);
    kept.keep_last(max_bytes);
    Ok(kept)
}

fn next_batch_size(last_size: usize, pieces_read: usize, kept_bytes: usize) -> usize {
    if kept_bytes >= VERBATIM_BYTES {
        return (2 * last_size).clamp(MAX_BATCH, MAX_FOLDED_BATCH);
    }

    // Each verbatim line is later redacted, parsed and checked, so read only as many pieces as are likely to be needed.
    let missing_bytes = VERBATIM_BYTES - kept_bytes;
    // The estimate assumes that the next pieces yield as many bytes each as those that were read.
    let estimate = (missing_bytes * pieces_read).div_ceil(kept_bytes.max(1));
    estimate.min(2 * last_size).min(MAX_BATCH)
}

/// Reads the relevant lines of the pieces in parallel. The results of the newest pieces come first.
fn read_batch(file: &File, pieces: &[Range<u64>], should_fold: bool) -> Vec<io::Result<Vec<u8>>> {
    let threads = thread::available_parallelism()
        .map_or(1, usize::from)
        .min(THREADS);
    thread::scope(|scope| {
        let shares = pieces.chunks(pieces.len().div_ceil(threads));
        let workers: Vec<_> = shares
            .map(|share| scope.spawn(move || read_share(file, share, should_fold)))
            .collect();
        let died = |_| vec![Err(io::Error::other("the reader failed"))];
        workers
            .into_iter()
            .flat_map(|worker| worker.join().unwrap_or_else(died))
            .collect()
    })
}

/// Reads one thread's pieces. If a piece fails, this returns the lines of the newer pieces, followed by the error.
fn read_share(
    file: &File,
    newest_first: &[Range<u64>],
    should_fold: bool,
) -> Vec<io::Result<Vec<u8>>> {
    let mut bytes = vec![0; PIECE];
    let mut kept = Kept::default();
    let mut folder = Folder::default();
    for piece in newest_first.iter().rev() {
        match read_piece(file, piece, &mut bytes) {
            Ok(piece) if should_fold => folder.add(piece),
            Ok(piece) => select(piece, &mut kept.lines),
            Err(error) => {
                // The pieces are read from the oldest on. Drop what came before the failure, so that the result has no hole.
                kept = Kept::failed(error);
                folder = Folder::default();
            }
        }

        // Dissimilar lines cannot be folded, so limit the memory by keeping only the newest.
        if folder.held() > MAX_BYTES_IN_FOLDER {
            std::mem::take(&mut folder).finish(&mut kept.lines);
            // Keep more than the limit, so that `read_back` still sees the excess and reports it.
            kept.keep_last(MAX_KEPT + PIECE);
        }
    }

    folder.finish(&mut kept.lines);
    std::iter::once(Ok(kept.lines))
        .chain(kept.error.map(Err))
        .collect()
}

fn read_piece<'a>(file: &File, piece: &Range<u64>, bytes: &'a mut [u8]) -> io::Result<&'a [u8]> {
    let bytes = &mut bytes[..(piece.end - piece.start) as usize];
    file.read_exact_at(bytes, piece.start)?;
    replace_carriage_returns(bytes);
    Ok(bytes)
}

/// In a text without any line feed, carriage returns end the lines. Elsewhere they are part of a message.
fn replace_carriage_returns(bytes: &mut [u8]) {
    if !bytes.contains(&b'\n') {
        for byte in bytes {
            if *byte == b'\r' {
                *byte = b'\n';
            }
        }
    }
}

/// Reads a decompressed stream, which can only be read forwards.
pub(super) fn read_from_start(file: impl Read, dates: &Dates, max_bytes: usize) -> Kept {
    let mut from = file.take(MAX_UNPACKED);
    let mut kept = Kept::default();
    let mut age = Age::Unknown;
    let mut piece = Vec::with_capacity(PIECE);
    loop {
        let before = piece.len();
        let room = (PIECE - before) as u64;
        let result = from.by_ref().take(room).read_to_end(&mut piece);
        replace_carriage_returns(&mut piece[before..]);
        // A read of nothing means the end, unless the piece had no room left.
        let is_end = result.as_ref().is_ok_and(|read| *read == 0 && room > 0);
        kept.error = result.err();
        let is_last = is_end || kept.error.is_some();

        // The last record may continue in the next piece, so hold it back.
        let cut = if is_last {
            piece.len()
        } else {
            dates.start_of_last_record(&piece).unwrap_or(piece.len())
        };
        let start = kept.lines.len();
        select(&piece[..cut], &mut kept.lines);
        if age != Age::Recent {
            age = kept.drop_old_lines(start, age, dates);
        }
        piece.drain(..cut);

        kept.fold_older();
        // Trimming moves all kept lines, so do it rarely.
        if is_last || kept.lines.len() >= max_bytes.saturating_mul(2) {
            kept.keep_last(max_bytes);
        }
        if is_last {
            break;
        }
    }

    let has_reached_unpack_limit = from.limit() == 0;
    if has_reached_unpack_limit {
        kept.left_out = Some(LeftOut::End);
    }
    kept
}

/// The timestamp of the last relevant line.
pub(super) fn last_time(file: &File, dates: &Dates) -> io::Result<Option<Timestamp>> {
    let mut bytes = vec![0; PIECE];
    for piece in ReversePieces::new(file, file.metadata()?.len(), dates) {
        let mut lines = Vec::new();
        select(read_piece(file, &piece?, &mut bytes)?, &mut lines);
        if let Some(at) = dates.last(&lines) {
            return Ok(Some(at));
        }
    }
    Ok(None)
}

/// The last timestamp that the engine itself wrote near the end of a file. It has a year, unlike most stamps of syslog.
pub(super) fn last_engine_time(file: &File, dates: &Dates) -> Option<Timestamp> {
    let mut bytes = vec![0; PIECE];
    ReversePieces::new(file, file.metadata().ok()?.len(), dates)
        .take(MAX_BATCH)
        .find_map(|piece| {
            let mut lines = Vec::new();
            select(read_piece(file, &piece.ok()?, &mut bytes).ok()?, &mut lines);
            let text = String::from_utf8_lossy(&lines);
            text.lines()
                .rev()
                // The engine writes its own timestamp as `time="2026-08-02T10:11:12Z"`.
                .filter(|line| line.contains("time=\""))
                .find_map(|line| dates.time_of(line))
        })
}

/// Yields the pieces of a file from its end backwards. Each piece begins at a line with a timestamp, if there is one nearby.
///
/// The iteration stops at a piece whose beginning and end are both too old. One of the two is not enough, because a host without
/// an RTC starts each boot with a time in the past.
struct ReversePieces<'a> {
    file: &'a File,
    dates: &'a Dates,
    /// The offset at which the next piece ends.
    end: u64,
    /// The timestamp of the line at `end`.
    time_at_end: Option<Timestamp>,
    /// How long a piece is; [`PIECE`] at most.
    length: u64,
}

impl Iterator for ReversePieces<'_> {
    type Item = io::Result<Range<u64>>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.end == 0 {
            return None;
        }
        let (start, at) = match self.find_piece_start() {
            Ok(found) => found,
            Err(error) => {
                self.end = 0;
                return Some(Err(error));
            }
        };
        if self.dates.is_too_old(at) && self.dates.is_too_old(self.time_at_end) {
            return None;
        }

        let piece = start..self.end;
        self.end = start;
        self.time_at_end = at;
        Some(Ok(piece))
    }
}

impl<'a> ReversePieces<'a> {
    fn new(file: &'a File, size: u64, dates: &'a Dates) -> Self {
        Self {
            file,
            dates,
            end: size,
            time_at_end: None,
            length: PIECE as u64,
        }
    }

    /// Finds the offset at which the next piece begins, and the timestamp of its first line.
    fn find_piece_start(&self) -> io::Result<(u64, Option<Timestamp>)> {
        let from = self.end.saturating_sub(self.length);
        let mut lookahead = vec![0; LOOKAHEAD_BYTES.min((self.end - from) as usize)];
        self.file.read_exact_at(&mut lookahead, from)?;
        replace_carriage_returns(&mut lookahead);

        let first_timestamp_from =
            |offset: usize| self.dates.timestamped_lines(&lookahead[offset..]).next();
        if from == 0 {
            return Ok((0, first_timestamp_from(0).map(|(_, at)| at)));
        }

        // Skip the rest of a partial line. If it has no end in sight, it is too long to be relevant.
        let line_feed = lookahead
            .iter()
            .position(|b| *b == b'\n')
            // A line feed in the last byte has no line after it, and could leave the piece empty.
            .filter(|line_feed| line_feed + 1 < lookahead.len());
        let first = line_feed.map_or(0, |line_feed| line_feed + 1);
        Ok(match first_timestamp_from(first) {
            Some((start, at)) => (from + (first + start) as u64, Some(at)),
            None => (from + first as u64, None),
        })
    }
}

/// The age of the last line that was seen. After the first recent line, all later lines are kept whatever their timestamps.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Age {
    Unknown,
    Old,
    Recent,
}

impl Age {
    /// Drops the old lines before the first recent one. A line without a timestamp is as old as the line before it.
    fn drop_old(mut self, lines: &mut Vec<u8>, dates: &Dates) -> Self {
        let mut line_end = 0;
        let mut old = 0;
        for line in lines.split_inclusive(|b| *b == b'\n') {
            line_end += line.len();
            match dates.time_of(&String::from_utf8_lossy(line)) {
                Some(time) if time >= dates.since => {
                    self = Self::Recent;
                    break;
                }
                Some(_) => self = Self::Old,
                None => {}
            }
            if self == Self::Old {
                old = line_end;
            }
        }
        lines.drain(..old);
        self
    }
}

impl Dates {
    fn is_too_old(&self, time: Option<Timestamp>) -> bool {
        let Some(time) = time else {
            return false;
        };
        time.checked_add(TIME_ZONE_MARGIN)
            .is_ok_and(|time| time < self.since)
    }

    /// The timestamp of the last line that has one.
    fn last(&self, lines: &[u8]) -> Option<Timestamp> {
        lines
            .rsplit(|b| *b == b'\n')
            .find_map(|line| self.time_of(&String::from_utf8_lossy(line)))
    }

    /// The timestamp of a line; `None` if the line is irrelevant or has none.
    fn time_of(&self, line: &str) -> Option<Timestamp> {
        let log = read("", line, &self.reading());
        match log.lines.first() {
            Some(line) => line.at,
            // A notice that lines were lost is relevant too.
            None => log.lost.first()?.at,
        }
    }

    /// Yields the offset and the timestamp of each line that has one, whichever program wrote it.
    fn timestamped_lines(&self, lines: &[u8]) -> impl Iterator<Item = (usize, Timestamp)> {
        let reading = self.reading();
        let mut end = 0;
        lines
            .split_inclusive(|b| *b == b'\n')
            .filter_map(move |line| {
                let start = end;
                end += line.len();
                Some((
                    start,
                    line_timestamp(&String::from_utf8_lossy(line), &reading)?,
                ))
            })
    }

    /// Finds the offset of the last line with a timestamp. The very first line does not count, because a cut before it would
    /// hold back the whole piece.
    fn start_of_last_record(&self, lines: &[u8]) -> Option<usize> {
        let mut end = lines.len();
        while let Some(before) = lines[..end].iter().rposition(|b| *b == b'\n') {
            let line = String::from_utf8_lossy(&lines[before + 1..end]);
            if line_timestamp(&line, &self.reading()).is_some() {
                return Some(before + 1);
            }
            end = before;
        }
        None
    }

    fn reading(&self) -> Reading {
        Reading {
            written: self.written,
            offset_seconds: self.offset_seconds,
            since: None,
        }
    }
}

#[cfg(test)]
mod tests;
