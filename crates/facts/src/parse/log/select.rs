//! Selects the relevant lines of a large log by searching for keywords, so that most of the log is never split into lines.
//!
//! The search works only if lines have a syslog header (an "outer layer"), because the program's tag in that header is a keyword.
//! Other logs are read line by line. Relevant lines come in bursts, so after each hit the next lines are classified by comparing
//! their header with that of the last engine line, until the burst ends.

use super::relevance::{keywords, may_be_relevant, relevance};
use super::syslog::{self, Outer};
use super::{LineFilter, Reading, journal, logrus, stamp};
use crate::parse::lossy;
use aho_corasick::packed::Searcher;
use jiff::Timestamp;
use memchr::{memchr, memrchr};
use std::sync::LazyLock;

/// Finds the keywords, of which every relevant syslog line has one. `None` if the processor lacks the SIMD instructions.
static SEARCH: LazyLock<Option<Searcher>> = LazyLock::new(|| Searcher::new(keywords()));

/// How many lines at the start of a piece are sampled to decide whether it has syslog headers.
const SAMPLE_LINES: usize = 20;

/// After this many irrelevant lines in a row, scanning goes back from single lines to the keyword search.
const MAX_IRRELEVANT_LINES: usize = 16;

/// Adds the lines of a piece of a log that [`read`](super::read) can use. The piece has to consist of whole lines.
pub fn select(piece: &[u8], into: &mut Vec<u8>) {
    for_each_relevant_line(piece, |line| append_line(line, into));
}

/// Calls `visit` for each line that [`select`] takes.
pub(super) fn for_each_relevant_line(piece: &[u8], visit: impl FnMut(&[u8])) {
    if mostly_has_syslog_headers(piece)
        && let Some(search) = SEARCH.as_ref()
    {
        scan_by_keywords(piece, search, visit);
    } else {
        scan_every_line(piece, visit);
    }
}

fn scan_every_line(piece: &[u8], mut visit: impl FnMut(&[u8])) {
    let mut filter = LineFilter::default();
    for line in lines(piece) {
        // An engine that writes to the file itself begins nearly every line like this.
        let is_relevant = if line.starts_with(b"time=\"") {
            filter.takes_engine_line()
        } else {
            filter.takes(&lossy(line))
        };
        if is_relevant {
            visit(line);
        }
    }
}

/// Jumps to the next line with a keyword, and reads on from there while relevant lines keep coming.
fn scan_by_keywords(piece: &[u8], search: &Searcher, mut visit: impl FnMut(&[u8])) {
    let mut offset = 0;
    let mut engine_prefix = EnginePrefix::default();
    while let Some(keyword) = search.find_in(piece, (offset..piece.len()).into()) {
        // Move to the start of the line that has the keyword.
        if let Some(line_break) = memrchr(b'\n', &piece[offset..keyword.start()]) {
            offset += line_break + 1;
        }

        let mut irrelevant_lines = 0;
        for line in lines(&piece[offset..]) {
            let sender = engine_prefix.sender(line);
            let has_burst_ended = irrelevant_lines > MAX_IRRELEVANT_LINES;
            // A line of unknown origin may continue the previous line. If that was irrelevant, the keyword search takes over again.
            let may_continue_irrelevant_line = sender == Sender::Unknown && irrelevant_lines > 0;
            if has_burst_ended || may_continue_irrelevant_line {
                break;
            }
            offset += line.len();

            let is_relevant = match sender {
                Sender::Engine => true,
                Sender::Irrelevant => false,
                Sender::DependsOnText if search.find(line).is_none() => false,
                Sender::DependsOnText | Sender::Unknown => super::is_relevant(&lossy(line)),
            };
            if !is_relevant {
                irrelevant_lines += 1;
                continue;
            }

            irrelevant_lines = 0;
            if sender != Sender::Engine {
                // The date or the pid may have changed, so try this line as the new reference.
                engine_prefix = EnginePrefix::parse(line).unwrap_or(engine_prefix);
            }
            visit(line);
        }
    }
}

/// The prefix of the last engine line. Comparing with it classifies the next lines without parsing them.
#[derive(Clone, Copy, Default)]
struct EnginePrefix<'a> {
    /// The start of the stamp, such as `2026-08-02` or `Aug  2 10:`, which changes rarely.
    date: [u8; 10],
    stamp_length: usize,
    /// From the end of the stamp to the tag: ` node1 `. Empty before the first line of the engine.
    host: &'a [u8],
    /// From the stamp to the message: ` node1 dockerd[42]: `.
    host_and_tag: &'a [u8],
}

/// What the beginning of a line says about its program.
#[derive(Clone, Copy, PartialEq)]
enum Sender {
    Engine,
    /// No line of the program is relevant.
    Irrelevant,
    /// Only its words can make the line relevant.
    DependsOnText,
    /// The line may be a part of the one before.
    Unknown,
}

impl<'a> EnginePrefix<'a> {
    fn parse(line: &'a [u8]) -> Option<Self> {
        let text = std::str::from_utf8(line).ok()?;
        // The offsets below assume a line that begins with its stamp, unlike `<30>1 2026-…`, and that ends with a message.
        let outer = Outer::parse(text)
            .filter(|outer| !outer.text.is_empty() && text.starts_with(outer.stamp))?;
        // Only a program that is relevant even with an empty message can serve as the reference.
        let is_always_relevant = relevance(outer.tag, "").is_some();
        if !is_always_relevant {
            return None;
        }

        let stamp_length = outer.stamp.len();
        let header_after_stamp = text.get(stamp_length..text.len() - outer.text.len())?;
        let host_and_tag = header_after_stamp.as_bytes();
        let host = &host_and_tag[..header_after_stamp.rfind(outer.tag)?];
        Some(Self {
            date: *line[..stamp_length].first_chunk()?,
            stamp_length,
            host,
            host_and_tag,
        })
    }

    fn sender(&self, line: &[u8]) -> Sender {
        let has_seen_engine_line = !self.host.is_empty();
        if !has_seen_engine_line || line.first_chunk() != Some(&self.date) {
            return Sender::Unknown;
        }
        let rest = line.get(self.stamp_length..).unwrap_or_default();
        if rest.starts_with(self.host_and_tag) {
            return Sender::Engine;
        }

        // The line may be `last message repeated N times`. Testing the last byte first rules out most lines quickly.
        let text = line.trim_ascii_end();
        if matches!(text, [.., b's' | b'e'])
            && (text.ends_with(b" times") || text.ends_with(b" time"))
        {
            return Sender::Unknown;
        }

        // If the engine's lines name no host, the word after the stamp may be this line's host instead of its tag, so it proves nothing.
        let has_host = self.host.len() > " ".len();
        // The tag must follow the host directly. After further spaces, `may_be_relevant` would test the wrong bytes.
        match rest.strip_prefix(self.host) {
            Some(tag @ [first, ..])
                if first.is_ascii_graphic() && !may_be_relevant(tag) && has_host =>
            {
                Sender::Irrelevant
            }
            _ => Sender::DependsOnText,
        }
    }
}

/// The time of a line from any program, if the line has one.
pub fn line_timestamp(line: &str, reading: &Reading) -> Option<Timestamp> {
    let line = syslog::trimmed(line);
    if journal::is_record(line) {
        return journal::Record::read(line)?.at();
    }

    let (header_stamp, engine_time) = match Outer::parse(line) {
        Some(outer) if outer.repeats().is_some() => return None,
        // A relevant line may also have the time that the engine wrote, which takes precedence over the header's stamp.
        Some(outer) if relevance(outer.tag, outer.text).is_some() => (
            stamp::Stamp::parse(outer.stamp),
            logrus::Inner::read(outer.text).at,
        ),
        Some(outer) => (stamp::Stamp::parse(outer.stamp), None),
        None if logrus::is_logrus(line) => (None, logrus::Inner::read(line).at),
        None => return None,
    };
    stamp::Calendar::new(reading.written, reading.offset_seconds).resolve(header_stamp, engine_time)
}

fn mostly_has_syslog_headers(piece: &[u8]) -> bool {
    let mut with_header = 0;
    let mut without_header = 0;
    for line in lines(piece).take(SAMPLE_LINES) {
        match Outer::parse(syslog::trimmed(&lossy(line))) {
            Some(_) => with_header += 1,
            None => without_header += 1,
        }
    }
    with_header >= without_header
}

/// Splits into lines, each including its line break.
pub(super) fn lines(mut piece: &[u8]) -> impl Iterator<Item = &[u8]> {
    std::iter::from_fn(move || {
        let length = memchr(b'\n', piece).map_or(piece.len(), |end| end + 1);
        let line = &piece[..length];
        piece = &piece[length..];
        (length > 0).then_some(line)
    })
}

/// After a power loss, a log has zeros in place of the lines that never reached the disk.
fn leading_zeros(line: &[u8]) -> usize {
    line.iter().take_while(|b| **b == 0).count()
}

pub(super) fn append_line(line: &[u8], into: &mut Vec<u8>) {
    into.extend_from_slice(&line[leading_zeros(line)..]);
    if line.last() != Some(&b'\n') {
        into.push(b'\n');
    }
}
