//! Finds any of a set of texts that is known only at run time.

use aho_corasick::{AhoCorasick, AhoCorasickKind};
use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::OnceLock;

/// The texts. Their automaton is built for the first search.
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

    /// Forgets those that this text has.
    pub(crate) fn forget_those_in(&mut self, text: &str) {
        for place in self.places(text) {
            self.texts_mut().remove(&text[place]);
        }
    }

    /// Where they stand in a text. A short one counts only as a whole word.
    pub(crate) fn places(&self, text: &str) -> Vec<Range<usize>> {
        const LONG: usize = 12;
        if self.texts.is_empty() || text.is_empty() {
            return Vec::new();
        }
        // A DFA would take longer to build than all searches of a run.
        let build = || {
            AhoCorasick::builder()
                .kind(Some(AhoCorasickKind::ContiguousNFA))
                .build(&self.texts)
                .ok()
        };
        let Some(automaton) = self.automaton.get_or_init(build) else {
            // There are too many to search for, so any part of the text may be one.
            return std::iter::once(0..text.len()).collect();
        };
        let mut places: Vec<Range<usize>> = Vec::new();
        for found in automaton.find_overlapping_iter(text) {
            if found.len() >= LONG || is_edge(text, found.start()) && is_edge(text, found.end()) {
                places.push(found.range());
            }
        }
        places
    }
}

impl PartialEq for Literals {
    fn eq(&self, other: &Self) -> bool {
        self.texts == other.texts
    }
}

impl Eq for Literals {}

/// Whether no word goes on across this offset. An escape such as `\n` or `%3D` is no part of a word.
fn is_edge(text: &str, at: usize) -> bool {
    match text.as_bytes().split_at(at) {
        ([.., b'\\', _] | [.., b'%', _, _], _) => true,
        ([.., before], [after, ..]) => {
            !before.is_ascii_alphanumeric() || !after.is_ascii_alphanumeric()
        }
        _ => true,
    }
}

/// Whether a word cannot be in a sentence by chance, so that it can be replaced wherever it stands.
pub(crate) fn is_distinctive(word: &str) -> bool {
    let has_digit = word.contains(char::is_numeric);
    if !word.contains(char::is_alphabetic) {
        // Dates and addresses have separators.
        return word.len() >= 8 && word.chars().all(char::is_numeric);
    }
    let has_symbol = word
        .trim_end_matches('!')
        .contains(['!', '@', '#', '^', '+', '~']);
    let is_compound = word.trim_matches('-').matches(['-', '_']).count() >= 2;
    let is_long = word.len() >= 20 && !word.contains(['.', '/']);
    word.len() >= 6 && (has_digit || has_symbol || is_compound || is_long)
}
