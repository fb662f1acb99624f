//! The lines of a large log that can be used, found by their words: the rest of the log is never split into lines.

use super::relevance::{may_be_relevant, relevance, searched};
use super::syslog::{self, Outer};
use super::{LineFilter, Reading, journal, logrus, stamp};
use crate::parse::lossy;
use aho_corasick::packed::Searcher;
use jiff::Timestamp;
use memchr::{memchr, memrchr};
use std::sync::LazyLock;

/// Every line behind an outer layer that can be used has one of these. `None` on processors without the instructions for it.
static SEARCH: LazyLock<Option<Searcher>> = LazyLock::new(|| Searcher::new(searched()));

/// How many lines tell whether a piece of a log has outer layers.
const SAMPLE: usize = 20;

/// After so many lines of other programs, the next relevant one is searched by its words and no longer line by line.
const NEAR: usize = 16;

/// Adds the lines of a piece of a log that [`read`](super::read) can use. The piece has to consist of whole lines.
pub fn select(piece: &[u8], into: &mut Vec<u8>) {
    relevant(piece, |line| add(line, into));
}

/// Finds those lines.
pub(super) fn relevant(piece: &[u8], mut found: impl FnMut(&[u8])) {
    let search = if has_outer_layers(piece) {
        SEARCH.as_ref()
    } else {
        None
    };
    let Some(search) = search else {
        let mut filter = LineFilter::default();
        // An engine that writes to the file itself begins nearly each line like this.
        let mut takes = |line: &[u8]| {
            if line.starts_with(b"time=\"") {
                filter.takes_engine_line()
            } else {
                filter.takes(&lossy(line))
            }
        };
        return lines(piece).filter(|line| takes(line)).for_each(found);
    };
    let (mut at, mut engine) = (0, Head::default());
    while let Some(word) = search.find_in(piece, (at..piece.len()).into()) {
        let start = memrchr(b'\n', &piece[at..word.start()]).map_or(at, |end| at + end + 1);
        at = start;
        // What follows a line may be a part of it: a crash, or how often it was repeated.
        let (mut follows, mut others) = (true, 0);
        for line in lines(&piece[start..]) {
            let sender = engine.sender(line);
            if others > NEAR || sender == Sender::Unknown && !follows {
                break;
            }
            at += line.len();
            follows = match sender {
                Sender::Engine => true,
                Sender::Irrelevant => false,
                Sender::Other if search.find(line).is_none() => false,
                Sender::Other | Sender::Unknown => super::is_relevant(&lossy(line)),
            };
            others = if follows { 0 } else { others + 1 };
            if follows {
                if sender != Sender::Engine {
                    engine = Head::parse(line).unwrap_or(engine);
                }
                found(line);
            }
        }
    }
}

/// How a line of the engine began. The next lines are told apart by it, without parsing them.
#[derive(Clone, Copy, Default)]
struct Head<'a> {
    /// The part of the stamp that changes once an hour at most.
    date: [u8; 10],
    /// Where the stamp ends.
    stamp: usize,
    /// From there to the tag: ` node1 `. Empty before the first line of the engine.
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
    Other,
    /// The line may be a part of the one before.
    Unknown,
}

impl<'a> Head<'a> {
    fn parse(line: &'a [u8]) -> Option<Self> {
        let text = std::str::from_utf8(line).ok()?;
        let outer =
            Outer::open(text).filter(|it| !it.text.is_empty() && text.starts_with(it.stamp))?;
        // Only such a program is relevant whatever it says.
        relevance(outer.tag, "")?;
        let stamp = outer.stamp.len();
        let sender = text.get(stamp..text.len() - outer.text.len())?;
        let host_and_tag = sender.as_bytes();
        let host = &host_and_tag[..sender.rfind(outer.tag)?];
        Some(Self {
            date: *line[..stamp].first_chunk()?,
            stamp,
            host,
            host_and_tag,
        })
    }

    fn sender(&self, line: &[u8]) -> Sender {
        if self.host.is_empty() || line.first_chunk() != Some(&self.date) {
            return Sender::Unknown;
        }
        let rest = line.get(self.stamp..).unwrap_or_default();
        if rest.starts_with(self.host_and_tag) {
            return Sender::Engine;
        }
        let text = line.trim_ascii_end();
        if matches!(text, [.., b's' | b'e'])
            && (text.ends_with(b" times") || text.ends_with(b" time"))
        {
            return Sender::Unknown;
        }
        // Without a host in the engine's lines, what stands there may be the host of another line.
        match rest.strip_prefix(self.host) {
            Some(tag @ [b'!'..=b'~', ..]) if !may_be_relevant(tag) && self.host.len() > 1 => {
                Sender::Irrelevant
            }
            _ => Sender::Other,
        }
    }
}

/// When a line was written, whichever program wrote it; `None` for one that does not tell.
pub fn written(line: &str, reading: &Reading) -> Option<Timestamp> {
    let line = syslog::trimmed(line);
    if journal::is_record(line) {
        return journal::Record::read(line)?.at();
    }
    let (outer, inner) = match Outer::open(line) {
        Some(outer) if outer.repeats().is_some() => return None,
        // The engine's own time is the better one.
        Some(outer) if relevance(outer.tag, outer.text).is_some() => (
            stamp::Stamp::parse(outer.stamp),
            logrus::Inner::read(outer.text).at,
        ),
        Some(outer) => (stamp::Stamp::parse(outer.stamp), None),
        None if logrus::is_logrus(line) => (None, logrus::Inner::read(line).at),
        None => return None,
    };
    stamp::Calendar::new(reading.written, reading.offset_seconds).settle(outer, inner)
}

fn has_outer_layers(piece: &[u8]) -> bool {
    let (mut with, mut without) = (0, 0);
    for line in lines(piece).take(SAMPLE) {
        match Outer::open(syslog::trimmed(&lossy(line))) {
            Some(_) => with += 1,
            None => without += 1,
        }
    }
    with >= without
}

/// The lines with their ends.
pub(super) fn lines(mut piece: &[u8]) -> impl Iterator<Item = &[u8]> {
    std::iter::from_fn(move || {
        let length = memchr(b'\n', piece).map_or(piece.len(), |end| end + 1);
        let line = &piece[..length];
        piece = &piece[length..];
        (length > 0).then_some(line)
    })
}

/// A host that lost power leaves zeros where lines were that never reached the disk.
fn zeros(line: &[u8]) -> usize {
    line.iter().take_while(|b| **b == 0).count()
}

pub(super) fn add(line: &[u8], into: &mut Vec<u8>) {
    into.extend_from_slice(&line[zeros(line)..]);
    if line.last() != Some(&b'\n') {
        into.push(b'\n');
    }
}
