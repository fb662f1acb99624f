//! Groups log lines into kinds: lines of one kind differ only in times, identifiers and long numbers.
//!
//! Lines that differ in an address, a name or a short number such as an exit code are of different kinds. The counters in
//! gossip statistics are ignored, because no check reads them.
//!
//! A line's kind is found in one of two ways. The slow path finds the varying words and hashes the rest. Once a kind repeats, it
//! also gets a [`Shape`], which is a byte mask that recognises further lines of the same length without looking for words.

use super::syslog::Outer;
use foldhash::HashMap;
use foldhash::fast::FixedState;
use memchr::memmem;
use std::hash::{BuildHasher, Hasher};
use std::ops::Range;

/// The most shapes that a line is compared with.
const MAX_SHAPES: usize = 16;

/// How many bytes of a line are compared at once.
const CHUNK_BYTES: usize = size_of::<u64>();

/// Numbers the kinds of lines, from 0.
#[derive(Default)]
pub(super) struct Kinds {
    /// The number of each kind, by the hash of its fixed parts.
    numbers: HashMap<u64, usize>,
    /// The shapes of the kinds that came more than once, by the length of the line.
    shapes: HashMap<usize, Vec<Shape>>,
}

/// A line with its varying parts masked out. Comparing a line with a shape is much faster than finding its varying parts.
struct Shape {
    /// The chunks that have at least one fixed byte.
    chunks: Vec<Chunk>,
    number: usize,
}

struct Chunk {
    offset: usize,
    /// All ones for each fixed byte, and zero for each varying byte.
    mask: u64,
    expected: u64,
}

impl Shape {
    /// Returns `None` if the line is shorter than a chunk.
    fn from_line(line: &[u8], number: usize) -> Option<Self> {
        let last_offset = line.len().checked_sub(CHUNK_BYTES)?;
        let mut line_mask = vec![u8::MAX; line.len()];
        for_each_varying_part(line, |range| line_mask[range].fill(0));

        // Lines of different kinds begin alike, so the chunks are listed from the end, where a mismatch shows sooner. The chunk at
        // `last_offset` may overlap its neighbour, so that it ends with the line.
        let mut chunks = Vec::new();
        for offset in (0..last_offset)
            .step_by(CHUNK_BYTES)
            .chain([last_offset])
            .rev()
        {
            let mask = read_chunk(&line_mask, offset)?;
            if mask != 0 {
                chunks.push(Chunk {
                    offset,
                    mask,
                    expected: read_chunk(line, offset)? & mask,
                });
            }
        }
        Some(Self { chunks, number })
    }

    fn fits(&self, line: &[u8]) -> bool {
        self.chunks.iter().all(|chunk| {
            read_chunk(line, chunk.offset).is_some_and(|bytes| bytes & chunk.mask == chunk.expected)
        })
    }
}

fn read_chunk(bytes: &[u8], offset: usize) -> Option<u64> {
    bytes
        .get(offset..)?
        .first_chunk()
        .copied()
        .map(u64::from_ne_bytes)
}

impl Kinds {
    /// The fast path: the kind of a line that has the shape of earlier lines.
    pub(super) fn find_by_shape(&self, line: &[u8]) -> Option<usize> {
        self.shapes
            .get(&line.len())?
            .iter()
            .find(|shape| shape.fits(line))
            .map(|shape| shape.number)
    }

    /// The slow path: the kind of any line. A new kind gets the next number.
    pub(super) fn find_or_insert(&mut self, line: &[u8]) -> usize {
        let next_number = self.numbers.len();
        let number = *self.numbers.entry(kind_of(line)).or_insert(next_number);

        let is_repeated = number < next_number;
        let shapes = self.shapes.entry(line.len()).or_default();
        if is_repeated && shapes.len() < MAX_SHAPES {
            shapes.extend(Shape::from_line(line, number));
        }
        number
    }
}

/// A number that is the same for the lines of one kind from one host. A name such as `swarm-worker-01` looks like an identifier.
pub fn kind_on_host(line: &str) -> u64 {
    let host = Outer::parse(line).and_then(|outer| outer.host);
    let of_record = || {
        line.split_once("\"_HOSTNAME\":")?
            .1
            .split([',', '}'])
            .next()
    };
    let host = host.or_else(|| line.starts_with('{').then(of_record)?);
    FixedState::default().hash_one((kind_of(line.as_bytes()), host))
}

fn kind_of(line: &[u8]) -> u64 {
    let mut hasher = FixedState::default().build_hasher();
    let mut hashed_until = 0;
    for_each_varying_part(line, |range| {
        hasher.write(&line[hashed_until..range.start]);
        hashed_until = range.end;
    });
    hasher.write(&line[hashed_until..]);
    hasher.finish()
}

// One `u64` holds four 16-bit counters for the bytes of a word. Digits are counted in the lowest bits.
const LETTERS_SHIFT: u32 = 16;
const DOTS_SHIFT: u32 = 32;
const COLONS_SHIFT: u32 = 48;

/// The amount that each byte adds to the counters, or 0 if the byte ends a word.
///
/// A table avoids branches, which the processor would mispredict in random identifiers.
static COUNTER_INCREMENTS: [u64; 256] = {
    let mut increments = [0; 256];
    let mut byte = 0;
    while byte < increments.len() {
        increments[byte] = match byte as u8 {
            b'0'..=b'9' => 1,
            b'a'..=b'z' | b'A'..=b'Z' | b'-' | b'_' => 1 << LETTERS_SHIFT,
            b'.' => 1 << DOTS_SHIFT,
            b':' => 1 << COLONS_SHIFT,
            _ => 0,
        };
        byte += 1;
    }
    increments
};

/// Finds the times, identifiers, long numbers and counters of a line.
fn for_each_varying_part(line: &[u8], mut visit: impl FnMut(Range<usize>)) {
    let counters_start = find_gossip_counters(line);
    for_each_varying_word(&line[..counters_start.unwrap_or(line.len())], &mut visit);
    if let Some(start) = counters_start {
        visit(start..line.len());
    }
}

/// Where the counters begin in `NetworkDB stats node1(3a5f0c2b7d11) - netID:... leaving:false netPeers:3 entries:212 Queue qLen:0
/// netMsg/s:4`. The number of peers comes earlier in the line, so it still distinguishes kinds.
fn find_gossip_counters(line: &[u8]) -> Option<usize> {
    const ENTRIES: &[u8] = b" entries:";
    let start = memmem::find(line, b"NetworkDB stats ")?;
    Some(start + memmem::find(&line[start..], ENTRIES)? + ENTRIES.len())
}

fn for_each_varying_word(line: &[u8], mut visit: impl FnMut(Range<usize>)) {
    let increment = |byte: &u8| COUNTER_INCREMENTS[usize::from(*byte)];
    let mut offset = 0;
    // A word without a digit never varies, so skip to the word around the next digit.
    while let Some(digit) = line[offset..].iter().position(u8::is_ascii_digit) {
        let start = line[offset..offset + digit]
            .iter()
            .rposition(|byte| increment(byte) == 0)
            .map_or(offset, |end| offset + end + 1);

        // Walk to the end of the word, and count its digits, letters, dots and colons on the way.
        let mut packed_counts = 0_u64;
        offset = start;
        for increment in line[start..]
            .iter()
            .map(increment)
            .take_while(|increment| *increment != 0)
        {
            packed_counts = packed_counts.wrapping_add(increment);
            offset += 1;
        }
        if is_varying_word(packed_counts, offset - start) {
            visit(start..offset);
        }
    }
}

/// Whether a word that contains a digit is a time, an identifier or a long number.
fn is_varying_word(packed_counts: u64, length: usize) -> bool {
    // The length of a short Docker ID, such as `3a5f0c2b7d11`.
    const MIN_IDENTIFIER_LENGTH: usize = 12;
    // Shorter numbers, such as exit codes, distinguish kinds.
    const MIN_LONG_NUMBER_DIGITS: u16 = 4;

    let digits = packed_counts as u16;
    let letters = (packed_counts >> LETTERS_SHIFT) as u16;
    let dots = (packed_counts >> DOTS_SHIFT) as u16;

    let is_ipv4_address = letters == 0 && dots == 3;
    let is_identifier = length >= MIN_IDENTIFIER_LENGTH;
    let is_time_or_long_number = letters == 0 && digits >= MIN_LONG_NUMBER_DIGITS;
    !is_ipv4_address && (is_identifier || is_time_or_long_number)
}
