//! Remembers the secrets that a text names, because a line that is kept may repeat one from a line that is not.
//!
//! A log may name a token in each line, so only a hash of each secret is held.

use std::collections::{BTreeSet, HashSet};
use std::hash::{BuildHasher, RandomState};

/// Lines are searched in pieces of this size.
const PIECE_BYTES: usize = 64 << 10;
/// A longer secret is remembered in parts.
const MAX_PART_BYTES: usize = 128;

#[derive(Default)]
pub(super) struct NamedSecrets {
    piece: String,
    hasher: RandomState,
    hashes: HashSet<u64>,
    lengths: BTreeSet<usize>,
}

impl NamedSecrets {
    pub(super) fn add(&mut self, line: &str) {
        self.piece.extend([line, "\n"]);
        if self.piece.len() >= PIECE_BYTES {
            self.search();
        }
    }

    /// Lines that name each secret again that is in one of the `kept` lines, for the redaction.
    pub(super) fn into_lines<'a>(mut self, kept: impl Iterator<Item = &'a str>) -> String {
        self.search();
        if self.hashes.is_empty() {
            return String::new();
        }

        let words = BTreeSet::from_iter(kept.flat_map(str::split_whitespace));
        let found = BTreeSet::from_iter(words.into_iter().flat_map(|word| self.find_in(word)));
        found
            .into_iter()
            .flat_map(|it| ["\nPASSWORD=", it])
            .collect()
    }

    fn find_in<'a>(&self, word: &'a str) -> impl Iterator<Item = &'a str> {
        let parts = (0..word.len()).flat_map(move |start| {
            let lengths = self.lengths.range(..=word.len() - start);
            lengths.filter_map(move |length| word.get(start..start + length))
        });
        parts.filter(|part| self.hashes.contains(&self.hasher.hash_one(part)))
    }

    fn search(&mut self) {
        for mut rest in swarm_redaction::repeatable_secrets(&self.piece) {
            while !rest.is_empty() {
                // The last part must not be so short that ordinary words have it.
                let end = if rest.len() > MAX_PART_BYTES {
                    MAX_PART_BYTES / 2
                } else {
                    rest.len()
                };
                let (part, after) = rest.split_at(rest.floor_char_boundary(end));
                self.hashes.insert(self.hasher.hash_one(part));
                self.lengths.insert(part.len());
                rest = after;
            }
        }
        self.piece.clear();
    }
}
