//! Which lines of a log are alike: they differ only in times, identifiers and long numbers.
//!
//! Addresses, names and short numbers such as exit codes count: lines that differ in them are no repetitions. The
//! counters in the statistics of gossip do not count, because no check reads them.

use foldhash::HashMap;
use foldhash::fast::FixedState;
use memchr::memmem;
use std::hash::{BuildHasher, Hasher};
use std::ops::Range;

/// The most shapes that a line is compared with.
const SHAPES: usize = 16;

/// How many bytes of a line are compared at once.
const WORD: usize = size_of::<u64>();

/// Numbers the kinds of lines, from 0.
#[derive(Default)]
pub(super) struct Kinds {
    numbers: HashMap<u64, usize>,
    /// The kinds that came more than once, by the length of the line.
    shapes: HashMap<usize, Vec<Shape>>,
}

/// A line with holes where it varies. Comparing with it takes a fraction of the time of finding the holes.
struct Shape {
    /// Without those that are all hole.
    words: Vec<Word>,
    number: usize,
}

/// Some bytes of a shape.
struct Word {
    at: usize,
    /// All ones for a byte that counts, else 0.
    mask: u64,
    masked: u64,
}

impl Shape {
    /// `None` for a line that is shorter than a word.
    fn find(line: &[u8], number: usize) -> Option<Self> {
        let last = line.len().checked_sub(WORD)?;
        let mut holes = vec![u8::MAX; line.len()];
        varying(line, |word| holes[word].fill(0));
        // Lines begin alike, so the comparison starts at their end.
        let places = (0..last).step_by(WORD).chain([last]).rev();
        let words = places.filter_map(|at| {
            let mask = word(&holes, at).filter(|mask| *mask != 0)?;
            Some(Word {
                at,
                mask,
                masked: word(line, at)? & mask,
            })
        });
        Some(Self {
            words: words.collect(),
            number,
        })
    }

    fn fits(&self, line: &[u8]) -> bool {
        self.words
            .iter()
            .all(|it| word(line, it.at).is_some_and(|bytes| bytes & it.mask == it.masked))
    }
}

fn word(bytes: &[u8], at: usize) -> Option<u64> {
    bytes
        .get(at..)?
        .first_chunk()
        .copied()
        .map(u64::from_ne_bytes)
}

impl Kinds {
    /// The number of a line that has the shape of earlier ones.
    pub(super) fn known(&self, line: &[u8]) -> Option<usize> {
        self.shapes
            .get(&line.len())?
            .iter()
            .find(|shape| shape.fits(line))
            .map(|shape| shape.number)
    }

    /// The number of any line.
    pub(super) fn number(&mut self, line: &[u8]) -> usize {
        let (mut kind, mut hashed) = (FixedState::default().build_hasher(), 0);
        varying(line, |word| {
            kind.write(&line[hashed..word.start]);
            hashed = word.end;
        });
        kind.write(&line[hashed..]);
        let next = self.numbers.len();
        let number = *self.numbers.entry(kind.finish()).or_insert(next);
        let shapes = self.shapes.entry(line.len()).or_default();
        if number < next && shapes.len() < SHAPES {
            shapes.extend(Shape::find(line, number));
        }
        number
    }
}

/// What a byte adds to the counts of digits, letters, points and colons of a word, 16 bits each; 0 for a byte that ends the word.
/// With a table, the digits and letters of an identifier cause no branch that the processor has to guess.
static CLASSES: [u64; 256] = {
    let (mut classes, mut byte) = ([0; 256], 0);
    while byte < classes.len() {
        classes[byte] = match byte as u8 {
            b'0'..=b'9' => 1,
            b'a'..=b'z' | b'A'..=b'Z' | b'-' | b'_' => 1 << 16,
            b'.' => 1 << 32,
            b':' => 1 << 48,
            _ => 0,
        };
        byte += 1;
    }
    classes
};

/// Finds the times, identifiers, long numbers and counters of a line.
fn varying(line: &[u8], mut found: impl FnMut(Range<usize>)) {
    let counters = counters(line);
    varying_words(&line[..counters.unwrap_or(line.len())], &mut found);
    if let Some(start) = counters {
        found(start..line.len());
    }
}

/// Where the counters begin in `NetworkDB stats node1(3a5f0c2b7d11) - netID:... leaving:false netPeers:3 entries:212 Queue qLen:0
/// netMsg/s:4`. The number of peers stands before them.
fn counters(line: &[u8]) -> Option<usize> {
    const ENTRIES: &[u8] = b" entries:";
    let start = memmem::find(line, b"NetworkDB stats ")?;
    Some(start + memmem::find(&line[start..], ENTRIES)? + ENTRIES.len())
}

fn varying_words(line: &[u8], mut found: impl FnMut(Range<usize>)) {
    let class = |byte: &u8| CLASSES[usize::from(*byte)];
    let mut at = 0;
    // A word without a digit always counts.
    while let Some(digit) = line[at..].iter().position(u8::is_ascii_digit) {
        let start = line[at..at + digit]
            .iter()
            .rposition(|byte| class(byte) == 0)
            .map_or(at, |end| at + end + 1);
        let mut counts = 0_u64;
        at = start;
        for class in line[start..]
            .iter()
            .map(class)
            .take_while(|class| *class != 0)
        {
            counts = counts.wrapping_add(class);
            at += 1;
        }
        let (digits, letters, points) =
            (counts as u16, (counts >> 16) as u16, (counts >> 32) as u16);
        let length = at - start;
        let is_address = letters == 0 && points == 3;
        let is_time = length == 8 && letters == 0 && digits == 6;
        let is_long = length >= 12 || letters == 0 && digits >= 4;
        if !is_address && (is_long || is_time) {
            found(start..at);
        }
    }
}
