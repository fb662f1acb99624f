//! The end of a log file: as many of its last lines as are wanted, at a cost that grows with the time span and not with the file.

use super::mebibytes;
use jiff::SignedDuration;
use std::fs::File;
use std::io::{self, Read};
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::thread;
use std::time::Instant;
use swarm_facts::Timestamp;
use swarm_facts::parse::log::{Folder, Reading, fold, read, select, written};

/// The most that is kept of one file.
pub(super) const MAX_KEPT: usize = 8 << 20;

/// How much of the end is kept as it is, at least. Before that, lines that are alike are folded: a busy day has far more than
/// [`MAX_KEPT`].
const WHOLE: usize = 1 << 20;

/// Maximum uncompressed size of one compressed file, which can only be read from its beginning.
const MAX_UNPACKED: u64 = 256 << 20;

/// How much is read at a time. It should fit in the cache of a core.
const PIECE: usize = 1 << 20;

/// How many pieces are read before it is asked whether that is enough: at first, and at most.
const AT_ONCE: (usize, usize) = (2, 16);

/// The same at most for pieces that are folded, of which little is stored.
const FOLDED_AT_ONCE: usize = 64;

/// The most threads that read. Each folds its share by itself, so more of them keep more lines.
const THREADS: usize = 4;

/// How much is read to find a line with a time. The longest line of rsyslog has half of it.
const GLANCE: usize = 16 << 10;

/// How much too early a piece of a file has to end before it is left out: the zone of its clock may have changed since.
const TIME_ZONE_MARGIN: SignedDuration = SignedDuration::from_hours(1);

/// What is needed to decide whether a line of a file is too old.
#[derive(Clone, Copy, Debug)]
pub(super) struct Dates {
    pub(super) since: Timestamp,
    pub(super) written: Timestamp,
    pub(super) offset_seconds: i32,
}

/// What was kept of a file.
#[derive(Debug, Default)]
pub(super) struct Kept {
    /// The lines that can be used, as they stand in the file.
    pub(super) lines: Vec<u8>,
    /// What a limit left out.
    pub(super) left_out: Option<LeftOut>,
    /// What ended the reading early.
    pub(super) error: Option<io::Error>,
    /// How many bytes of the lines are folded.
    folded: usize,
}

/// What a limit left out.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum LeftOut {
    /// What stands before the last so many bytes, which is all that there was time for.
    Beginning(u64),
    /// What would stand behind the part that was unpacked.
    End,
    /// The older of the lines that can be used.
    OlderLines,
}

impl LeftOut {
    /// It in words.
    pub(super) fn of(self, path: &Path, most_kept: usize) -> String {
        let name = path.display();
        match self {
            Self::Beginning(read) => {
                format!(
                    "there was time to read only the last {} of {name}",
                    mebibytes(read as usize)
                )
            }
            Self::End => {
                format!(
                    "only the first {} of {name} were unpacked",
                    mebibytes(MAX_UNPACKED as usize)
                )
            }
            Self::OlderLines => {
                format!(
                    "only the last {} of engine lines in {name} were kept",
                    mebibytes(most_kept)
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

    /// Nothing, for an error.
    pub(super) fn failed(error: io::Error) -> Self {
        Self {
            error: Some(error),
            ..Self::default()
        }
    }

    /// Folds what stands before the part that is kept as it is, once that is worth it.
    fn fold_older(&mut self) {
        let Some(old) = self
            .lines
            .len()
            .checked_sub(WHOLE)
            .filter(|old| *old >= self.folded + WHOLE)
        else {
            return;
        };
        let Some(end) = self.lines[..old].iter().rposition(|b| *b == b'\n') else {
            return;
        };
        let rest = self.lines.split_off(end + 1);
        let old = self.lines.split_off(self.folded.min(end + 1));
        fold(&old, &mut self.lines);
        self.folded = self.lines.len();
        self.lines.extend(rest);
    }

    /// Drops the oldest lines that there is no room for.
    fn keep_last(&mut self, most: usize) {
        let Some(excess) = self
            .lines
            .len()
            .checked_sub(most)
            .filter(|excess| *excess > 0)
        else {
            return;
        };
        // A line that ends just where the excess does is all of the excess.
        let end = self.lines.iter().skip(excess - 1).position(|b| *b == b'\n');
        let end = end.map_or(self.lines.len(), |end| excess + end);
        self.lines.drain(..end);
        self.folded = self.folded.saturating_sub(end);
        self.left_out = Some(LeftOut::OlderLines);
    }
}

/// What is wanted of a file that can be read from anywhere. No more of it is read after `until`.
pub(super) fn end_of(file: &File, dates: &Dates, most: usize, until: Instant) -> io::Result<Kept> {
    let size = file.metadata()?.len();
    read_back(Back::new(file, size, dates), most, until)
}

fn read_back(mut back: Back<'_>, most: usize, until: Instant) -> io::Result<Kept> {
    let (file, size, dates) = (back.file, back.end, back.dates);
    let mut kept = Kept::default();
    let (mut newest_first, mut length) = (Vec::new(), 0);
    let (mut number, mut read) = (AT_ONCE.0, 0);
    while length <= most && kept.error.is_none() {
        let pieces = back.by_ref().take(number).collect::<io::Result<Vec<_>>>()?;
        let Some(oldest) = pieces.last() else { break };
        for lines in selected(file, &pieces, length >= WHOLE) {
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
        if oldest.start > 0 && Instant::now() >= until {
            kept.left_out = Some(LeftOut::Beginning(size - oldest.start));
            break;
        }
        read += pieces.len();
        number = match WHOLE.checked_sub(length).filter(|missing| *missing > 0) {
            // Each line that is not folded is redacted, parsed and judged, so no more of them are read than are likely to be missing.
            Some(missing) => (missing * read)
                .div_ceil(length.max(1))
                .min(2 * number)
                .min(AT_ONCE.1),
            None => (2 * number).clamp(AT_ONCE.1, FOLDED_AT_ONCE),
        };
    }
    newest_first.reverse();
    kept.lines = newest_first.concat();
    Age::Unknown.drop_old(&mut kept.lines, dates);
    kept.keep_last(most);
    Ok(kept)
}

/// The lines that can be used, those of the newest pieces first.
fn selected(file: &File, pieces: &[Range<u64>], folded: bool) -> Vec<io::Result<Vec<u8>>> {
    let threads = thread::available_parallelism()
        .map_or(1, usize::from)
        .min(THREADS);
    thread::scope(|scope| {
        let shares = pieces.chunks(pieces.len().div_ceil(threads));
        let workers: Vec<_> = shares
            .map(|share| scope.spawn(move || together(file, share, folded)))
            .collect();
        let died = |_| vec![Err(io::Error::other("the reader failed"))];
        workers
            .into_iter()
            .flat_map(|worker| worker.join().unwrap_or_else(died))
            .collect()
    })
}

/// The lines back to the newest piece that could not be read, and then its error.
fn together(file: &File, newest_first: &[Range<u64>], folded: bool) -> Vec<io::Result<Vec<u8>>> {
    let (mut bytes, mut kept, mut folder) = (vec![0; PIECE], Kept::default(), Folder::default());
    for piece in newest_first.iter().rev() {
        match read_piece(file, piece, &mut bytes) {
            Ok(piece) if folded => folder.add(piece),
            Ok(piece) => select(piece, &mut kept.lines),
            Err(error) => (kept, folder) = (Kept::failed(error), Folder::default()),
        }
        // Lines that are not alike stay, and of them only the newest are wanted.
        if folder.held() > 2 * PIECE {
            std::mem::take(&mut folder).finish(&mut kept.lines);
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
        bytes
            .iter_mut()
            .filter(|byte| **byte == b'\r')
            .for_each(|byte| *byte = b'\n');
    }
}

/// What is wanted of a file that can only be read from its beginning.
pub(super) fn unpacked(file: impl Read, dates: &Dates, most: usize) -> Kept {
    let mut from = file.take(MAX_UNPACKED);
    let mut kept = Kept::default();
    let mut age = Age::Unknown;
    let mut piece = Vec::with_capacity(PIECE);
    loop {
        let before = piece.len();
        let room = (PIECE - before) as u64;
        let result = from.by_ref().take(room).read_to_end(&mut piece);
        replace_carriage_returns(&mut piece[before..]);
        let is_end = result.as_ref().is_ok_and(|read| *read == 0 && room > 0);
        kept.error = result.err();
        let is_last = is_end || kept.error.is_some();
        let cut = if is_last {
            piece.len()
        } else {
            dates.last_start(&piece).unwrap_or(piece.len())
        };
        let start = kept.lines.len();
        select(&piece[..cut], &mut kept.lines);
        if age != Age::Wanted {
            let mut lines = kept.lines.split_off(start);
            let all = lines.len();
            age = age.drop_old(&mut lines, dates);
            if lines.len() < all {
                // Nor was anything before it younger.
                kept.lines.clear();
                kept.folded = 0;
            }
            kept.lines.append(&mut lines);
        }
        piece.drain(..cut);
        kept.fold_older();
        // Not at every piece: each time moves all that is kept.
        if is_last || kept.lines.len() >= most.saturating_mul(2) {
            kept.keep_last(most);
        }
        if is_last {
            break;
        }
    }
    if from.limit() == 0 {
        kept.left_out = Some(LeftOut::End);
    }
    kept
}

/// The timestamp of the last relevant line.
pub(super) fn last_time(file: &File, dates: &Dates) -> io::Result<Option<Timestamp>> {
    let mut bytes = vec![0; PIECE];
    for piece in Back::new(file, file.metadata()?.len(), dates) {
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
    Back::new(file, file.metadata().ok()?.len(), dates)
        .take(AT_ONCE.1)
        .find_map(|piece| {
            let mut lines = Vec::new();
            select(read_piece(file, &piece.ok()?, &mut bytes).ok()?, &mut lines);
            let text = String::from_utf8_lossy(&lines);
            text.lines()
                .rev()
                .filter(|line| line.contains("time=\""))
                .find_map(|line| dates.of(line))
        })
}

/// The pieces of a file from its end on. Each begins with a line that has a time, if there is one near.
///
/// They end where a piece is too old, which it is if both its beginning and its end are. One is not enough: a host without an
/// RTC starts each boot with a time in the past.
struct Back<'a> {
    file: &'a File,
    dates: &'a Dates,
    /// Where the last piece begins.
    end: u64,
    /// When its first line was written.
    next: Option<Timestamp>,
    /// How long a piece is; [`PIECE`] at most.
    length: u64,
}

impl Iterator for Back<'_> {
    type Item = io::Result<Range<u64>>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.end == 0 {
            return None;
        }
        let (start, at) = match self.start() {
            Ok(found) => found,
            Err(error) => {
                self.end = 0;
                return Some(Err(error));
            }
        };
        let is_old = |at: Option<Timestamp>| {
            at.is_some_and(|at| {
                at.checked_add(TIME_ZONE_MARGIN)
                    .is_ok_and(|at| at < self.dates.since)
            })
        };
        if is_old(at) && is_old(self.next) {
            return None;
        }
        let piece = start..self.end;
        (self.end, self.next) = (start, at);
        Some(Ok(piece))
    }
}

impl<'a> Back<'a> {
    fn new(file: &'a File, size: u64, dates: &'a Dates) -> Self {
        Self {
            file,
            dates,
            end: size,
            next: None,
            length: PIECE as u64,
        }
    }

    /// Where the piece before begins, and when its first line was written.
    fn start(&self) -> io::Result<(u64, Option<Timestamp>)> {
        let from = self.end.saturating_sub(self.length);
        let mut glance = vec![0; GLANCE.min((self.end - from) as usize)];
        self.file.read_exact_at(&mut glance, from)?;
        replace_carriage_returns(&mut glance);
        let starts = |first: usize| self.dates.starts(&glance[first..]).next();
        if from == 0 {
            return Ok((0, starts(0).map(|(_, at)| at)));
        }
        // First comes the rest of a line; without an end it is longer than any line of use.
        let end = glance
            .iter()
            .position(|b| *b == b'\n')
            .filter(|end| end + 1 < glance.len());
        let first = end.map_or(0, |end| end + 1);
        Ok(match starts(first) {
            Some((start, at)) => (from + (first + start) as u64, Some(at)),
            None => (from + first as u64, None),
        })
    }
}

/// Whether the last line was too old. Once one was not, the order of the file decides and no clock.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Age {
    Unknown,
    Old,
    Wanted,
}

impl Age {
    /// Drops the lines up to the last one before the first that is wanted. One without a time is as old as the one before.
    fn drop_old(mut self, lines: &mut Vec<u8>, dates: &Dates) -> Self {
        let (mut at, mut old) = (0, 0);
        for line in lines.split_inclusive(|b| *b == b'\n') {
            at += line.len();
            match dates.of(&String::from_utf8_lossy(line)) {
                Some(time) if time >= dates.since => {
                    self = Self::Wanted;
                    break;
                }
                Some(_) => self = Self::Old,
                None => {}
            }
            if self == Self::Old {
                old = at;
            }
        }
        lines.drain(..old);
        self
    }
}

impl Dates {
    /// The timestamp of the last line that has one.
    fn last(&self, lines: &[u8]) -> Option<Timestamp> {
        lines
            .rsplit(|b| *b == b'\n')
            .find_map(|line| self.of(&String::from_utf8_lossy(line)))
    }

    /// The timestamp of a line; `None` if the line is irrelevant or has none.
    fn of(&self, line: &str) -> Option<Timestamp> {
        let log = read("", line, &self.reading());
        log.lines
            .first()
            .map(|line| line.at)
            .or_else(|| log.lost.first().map(|lost| lost.at))
            .flatten()
    }

    /// The lines of any program that have a time: where they start, and the time.
    fn starts(&self, lines: &[u8]) -> impl Iterator<Item = (usize, Timestamp)> {
        let reading = self.reading();
        let mut end = 0;
        lines
            .split_inclusive(|b| *b == b'\n')
            .filter_map(move |line| {
                let start = end;
                end += line.len();
                Some((start, written(&String::from_utf8_lossy(line), &reading)?))
            })
    }

    /// Where the last line starts that has a time, but for the first one.
    fn last_start(&self, lines: &[u8]) -> Option<usize> {
        let mut end = lines.len();
        while let Some(before) = lines[..end].iter().rposition(|b| *b == b'\n') {
            if written(
                &String::from_utf8_lossy(&lines[before + 1..end]),
                &self.reading(),
            )
            .is_some()
            {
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
