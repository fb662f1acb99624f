//! Reads a file that the user names, plain or compressed. Only a log can be too large to be held, so such a file is read like the
//! log of a node.

use super::packing::Packing;
use super::tail::{self, Dates, Kept, LeftOut};
use jiff::SignedDuration;
use std::fs::File;
use std::io::{self, Cursor, Read, Seek as _, SeekFrom};
use std::path::Path;
use std::time::{Duration, Instant};
use swarm_facts::Timestamp;
use swarm_facts::file::{Content, Coverage};

/// A text up to this size is kept whole.
const MAX_WHOLE_BYTES: u64 = 16 << 20;
/// So much is kept of a larger text in which no engine wrote.
const END_BYTES: usize = 1 << 20;
/// As in a run on a node, counted from the last line.
const LOOK_BACK: SignedDuration = SignedDuration::from_hours(24);
const READ_TIMEOUT: Duration = Duration::from_secs(30);
/// Enough to recognise each kind of compression.
const MAGIC_BYTES: u64 = 6;

/// Reads a file, or standard input for `-`.
pub fn read_named_file(path: &Path) -> io::Result<Content> {
    if path == Path::new("-") {
        let (start, rest) = split_start(io::stdin().lock())?;
        return read_stream(start, rest);
    }

    let (start, file) = split_start(File::open(path)?)?;
    let metadata = file.metadata()?;
    if metadata.len() > MAX_WHOLE_BYTES && Packing::of_content(&start).is_none() {
        let written = Timestamp::try_from(metadata.modified()?).unwrap_or(Timestamp::MAX);
        return read_large_file(file, written);
    }
    read_stream(start, file)
}

fn split_start<R: Read>(mut from: R) -> io::Result<(Vec<u8>, R)> {
    let mut start = Vec::new();
    from.by_ref().take(MAGIC_BYTES).read_to_end(&mut start)?;
    Ok((start, from))
}

fn read_large_file(mut file: File, written: Timestamp) -> io::Result<Content> {
    let mut dates = all_dates(written);
    // The engine's own stamp has a year. Those of syslog get theirs from the time of the last write, which a copy has lost.
    if let Some(last) = tail::last_engine_time(&file, &dates) {
        dates.written = last.saturating_add(LOOK_BACK * 30).unwrap_or(written);
    }
    if let Some(last) = tail::last_time(&file, &dates)? {
        dates.since = last.saturating_sub(LOOK_BACK).unwrap_or(Timestamp::MIN);
    }
    let kept = tail::read_from_end(&file, &dates, tail::MAX_KEPT, Instant::now() + READ_TIMEOUT)?;

    let mut end = Vec::new();
    file.seek(SeekFrom::End(-(END_BYTES as i64)))?;
    file.take(END_BYTES as u64).read_to_end(&mut end)?;
    excerpt(kept, &end)
}

fn read_stream(start: Vec<u8>, rest: impl Read) -> io::Result<Content> {
    let packing = Packing::of_content(&start);
    let raw = Cursor::new(start).chain(rest);
    let mut text = match packing {
        Some(packing) => packing.unpack(raw)?,
        None => Box::new(raw),
    };

    let mut bytes = Vec::new();
    text.by_ref()
        .take(MAX_WHOLE_BYTES + 1)
        .read_to_end(&mut bytes)?;
    if bytes.len() as u64 <= MAX_WHOLE_BYTES {
        return Ok(Content {
            bytes,
            coverage: Coverage::Whole,
            was_packed: packing.is_some(),
        });
    }

    let mut text = KeepingEnd {
        from: Cursor::new(bytes).chain(text),
        end: Vec::new(),
    };
    let kept = tail::read_from_start(&mut text, &all_dates(Timestamp::now()), tail::MAX_KEPT);
    excerpt(kept, &text.end)
}

fn all_dates(written: Timestamp) -> Dates {
    Dates {
        since: Timestamp::MIN,
        written,
        offset_seconds: 0,
    }
}

/// The lines of the engine and the kernel, or else the whole lines in `end`.
fn excerpt(kept: Kept, end: &[u8]) -> io::Result<Content> {
    if let Some(error) = kept.error {
        return Err(error);
    }
    // The newest lines decide, so a text whose end was not reached gets no verdict.
    if kept.left_out == Some(LeftOut::End) {
        return Err(io::Error::other(format!(
            "larger than {} MiB, the limit for a stream or an unpacked file; pass its end, as with tail -n 20000",
            tail::MAX_UNPACKED >> 20
        )));
    }

    let (bytes, coverage) = if kept.lines.is_empty() {
        let end = &end[end.len().saturating_sub(END_BYTES)..];
        let line_feed = end.iter().position(|byte| *byte == b'\n');
        (
            end[line_feed.map_or(0, |at| at + 1)..].to_vec(),
            Coverage::End,
        )
    } else {
        (kept.lines, Coverage::EngineLines)
    };
    Ok(Content {
        bytes,
        coverage,
        was_packed: false,
    })
}

/// Remembers at least the last [`END_BYTES`] that were read through it.
struct KeepingEnd<R> {
    from: R,
    end: Vec<u8>,
}

impl<R: Read> Read for KeepingEnd<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.from.read(buffer)?;
        if self.end.len() > 2 * END_BYTES {
            self.end.drain(..self.end.len() - END_BYTES);
        }
        self.end.extend(&buffer[..count]);
        Ok(count)
    }
}
