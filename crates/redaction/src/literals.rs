//! Searches for a set of strings that is only known at run time.

use aho_corasick::{AhoCorasick, AhoCorasickKind};
use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::OnceLock;

/// The automaton is built at the first search, and dropped whenever the strings may change.
#[derive(Clone, Default)]
pub(crate) struct Literals {
    texts: BTreeSet<String>,
    automaton: OnceLock<Option<AhoCorasick>>,
}

impl Literals {
    pub(crate) fn texts(&self) -> &BTreeSet<String> {
        &self.texts
    }

    pub(crate) fn texts_mut(&mut self) -> &mut BTreeSet<String> {
        self.automaton.take();
        &mut self.texts
    }

    /// Forgets the strings that occur in this text.
    pub(crate) fn forget_those_in(&mut self, text: &str) {
        for place in self.places(text) {
            self.texts_mut().remove(&text[place]);
        }
    }

    /// Finds all occurrences in a text. A short string counts only as a whole word.
    pub(crate) fn places(&self, text: &str) -> Vec<Range<usize>> {
        const MIN_SUBSTRING_LENGTH: usize = 12;
        if self.texts.is_empty() || text.is_empty() {
            return Vec::new();
        }

        let Some(automaton) = self.automaton.get_or_init(|| self.build_automaton()) else {
            // There are too many to search for, so the whole text counts as found.
            return std::iter::once(0..text.len()).collect();
        };

        let mut places: Vec<Range<usize>> = Vec::new();
        for found in automaton.find_overlapping_iter(text) {
            if found.len() >= MIN_SUBSTRING_LENGTH
                || (is_word_boundary(text, found.start()) && is_word_boundary(text, found.end()))
            {
                places.push(found.range());
            }
        }
        places
    }

    fn build_automaton(&self) -> Option<AhoCorasick> {
        // A DFA would take longer to build than all searches of a run.
        AhoCorasick::builder()
            .kind(Some(AhoCorasickKind::ContiguousNFA))
            .build(&self.texts)
            .ok()
    }
}

impl PartialEq for Literals {
    fn eq(&self, other: &Self) -> bool {
        self.texts == other.texts
    }
}

impl Eq for Literals {}

/// An escape such as `\n` or `%3D` does not count as part of the next word.
fn is_word_boundary(text: &str, pos: usize) -> bool {
    match text.as_bytes().split_at(pos) {
        ([.., b'\\', _] | [.., b'%', _, _], _) => true,
        ([.., before], [after, ..]) => {
            !before.is_ascii_alphanumeric() || !after.is_ascii_alphanumeric()
        }
        _ => true,
    }
}

/// Whether a word is too unusual to appear in a sentence by chance, so that it can be replaced everywhere.
pub(crate) fn is_distinctive(word: &str) -> bool {
    let has_digit = word.contains(char::is_numeric);
    if !word.contains(char::is_alphabetic) {
        // Digits with separators could be a date or an address.
        return word.len() >= 8 && word.chars().all(char::is_numeric);
    }

    // An exclamation mark at the end may only end a sentence.
    let has_symbol = word
        .trim_end_matches('!')
        .contains(['!', '@', '#', '^', '+', '~']);
    let is_compound = word.trim_matches('-').matches(['-', '_']).count() >= 2;
    // Paths and domains are long too, but are not unusual.
    let is_long = word.len() >= 20 && !word.contains(['.', '/']);
    word.len() >= 6 && (has_digit || has_symbol || is_compound || is_long)
}
