//! Takes the words that were withheld from values out of texts that quote those values.
//!
//! Most withheld words are no secrets, and some are plain English. A distinctive word is replaced wherever it stands. Any other
//! word is replaced only beside the words that it has around it in its value.

use crate::WITHHELD;
use crate::literals::{Literals, is_distinctive};
use crate::marks::{marked, removed};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::ops::Range;

/// How many runs of letters and digits in a row show that a text quotes a value. Three, as in "does not exist", can be chance.
const PHRASE: usize = 4;
/// A shorter word is no secret.
const SHORTEST: usize = 4;

/// What [`crate::Harmless`] withheld.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Withheld {
    words: Literals,
    /// Runs in a row, joined by blanks, and which of them are withheld.
    phrases: BTreeMap<String, [bool; PHRASE]>,
    /// The first run of each phrase.
    beginnings: BTreeSet<String>,
    /// Values of one word with nothing before them. They form a phrase with the argument that follows.
    alone: BTreeSet<String>,
}

impl Withheld {
    /// Whether nothing was withheld.
    pub fn is_empty(&self) -> bool {
        self.words.texts().is_empty() && self.phrases.is_empty()
    }

    /// Adds what was withheld elsewhere.
    pub fn extend(&mut self, other: &Self) {
        self.words
            .texts_mut()
            .extend(other.words.texts().iter().cloned());
        for (phrase, withheld) in &other.phrases {
            self.add_phrase(phrase.clone(), withheld.iter().copied());
        }
    }

    /// Forgets the distinctive words that this text shows anyway.
    pub fn forget_words_in(&mut self, shown: &str) {
        self.words.forget_those_in(shown);
    }

    /// Forgets the phrases that this text shows anyway.
    pub fn forget_phrases_in(&mut self, shown: &str) {
        for (phrase, _) in self.phrases_in(shown) {
            self.phrases.remove(&phrase);
        }
    }

    /// The same without the short phrases, such as a name with its value.
    pub fn forget_sentences_in(&mut self, shown: &str) {
        for (phrase, _) in self.phrases_in(shown) {
            if phrase.split(' ').count() == PHRASE {
                self.phrases.remove(&phrase);
            }
        }
    }

    /// The text with [`WITHHELD`] in place of the withheld words.
    pub fn mask(&self, text: &str) -> String {
        marked(text, self.places(text), WITHHELD)
    }

    /// Where a text has withheld words. The places may overlap.
    pub fn places(&self, text: &str) -> Vec<Range<usize>> {
        let mut places = self.words.places(text);
        places.extend(
            self.phrases_in(text)
                .into_iter()
                .flat_map(|(_, places)| places),
        );
        // A line that was cut may end in the middle of a word.
        for (end, _) in text.match_indices('…') {
            let begun = text[..end]
                .rsplit(|char| ends_word(char) || "…=:,(".contains(char))
                .next()
                .unwrap_or_default();
            let next = self.words.texts().range(begun.to_owned()..).next();
            if begun.len() >= SHORTEST && next.is_some_and(|word| word.starts_with(begun)) {
                places.push(end - begun.len()..end);
            }
        }
        places
    }

    /// Learns from a value and what is kept of it. `before` is its name, or the arguments before it.
    pub(crate) fn learn(&mut self, before: &str, whole: &str, kept: &str) {
        if whole == kept && self.alone.is_empty() {
            return;
        }
        let mut is_withheld = vec![false; whole.len()];
        for place in removed(whole, kept) {
            let mut start = place.start;
            for piece in whole[place].split_inclusive(ends_word) {
                let word = piece.trim_end_matches(ends_word);
                is_withheld[start..start + word.len()]
                    .fill(word.len() >= SHORTEST && !self.learn_word(word));
                start += piece.len();
            }
        }
        // One `name=word` of a longer value, such as an option of a mount, may be quoted alone.
        for pair in runs(whole).windows(2) {
            if is_withheld[pair[1].start] && &whole[pair[0].end..pair[1].start] == "=" {
                self.add_phrase(
                    whole[pair[0].start..pair[1].end].replace('=', " "),
                    [false, true],
                );
            }
        }
        let mut row: Vec<(&str, bool)> = Vec::new();
        row.extend(
            runs(before)
                .into_iter()
                .map(|run| &before[run])
                .map(|run| (run, self.alone.contains(run))),
        );
        row.extend(
            runs(whole)
                .into_iter()
                .map(|run| (&whole[run.clone()], is_withheld[run.start])),
        );
        if let [(only, true)] = row[..] {
            self.alone.insert(only.to_owned());
        }
        for window in row.windows(row.len().clamp(2, PHRASE)) {
            let (runs, withheld): (Vec<&str>, Vec<bool>) = window.iter().copied().unzip();
            if withheld.contains(&true) {
                self.add_phrase(runs.join(" "), withheld);
            }
        }
    }

    /// Learns a word if it is distinctive, and returns whether it is.
    pub(crate) fn learn_word(&mut self, word: &str) -> bool {
        let word = word.trim_matches(['.', ',', ':', ';', '(', ')', '[', ']', '{', '}']);
        let is_learnt = is_distinctive(word);
        if is_learnt {
            self.words.texts_mut().insert(word.to_owned());
        }
        is_learnt
    }

    fn add_phrase(&mut self, phrase: String, withheld: impl IntoIterator<Item = bool>) {
        self.beginnings
            .extend(phrase.split(' ').next().map(str::to_owned));
        for (known, new) in self
            .phrases
            .entry(phrase)
            .or_default()
            .iter_mut()
            .zip(withheld)
        {
            *known |= new;
        }
    }

    /// The phrases in a text, each with the places of its withheld runs.
    fn phrases_in(&self, text: &str) -> Vec<(String, Vec<Range<usize>>)> {
        let mut found = Vec::new();
        let runs = if self.phrases.is_empty() {
            Vec::new()
        } else {
            runs(text)
        };
        for (at, first) in runs.iter().enumerate() {
            let Some(mut phrase) = self.beginnings.get(&text[first.clone()]).cloned() else {
                continue;
            };
            for next in runs[at..].iter().take(PHRASE).skip(1) {
                phrase.push(' ');
                phrase.push_str(&text[next.clone()]);
                let Some(withheld) = self.phrases.get(&phrase) else {
                    continue;
                };
                let places = runs[at..]
                    .iter()
                    .zip(withheld)
                    .filter(|(_, is_withheld)| **is_withheld);
                found.push((phrase.clone(), places.map(|(run, _)| run.clone()).collect()));
            }
        }
        found
    }
}

/// Shows none of the words.
impl fmt::Debug for Withheld {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(WITHHELD)
    }
}

/// Quotes end a word as blanks do, because each program escapes them in its own way.
fn ends_word(char: char) -> bool {
    char.is_whitespace() || "\"'\\".contains(char)
}

/// The places of the runs of letters and digits, without escapes such as `\n`.
fn runs(text: &str) -> Vec<Range<usize>> {
    let mut runs: Vec<Range<usize>> = Vec::new();
    for (at, char) in text
        .char_indices()
        .filter(|(_, char)| char.is_alphanumeric())
    {
        match runs.last_mut() {
            Some(run) if run.end == at => run.end += char.len_utf8(),
            _ if "nrt".contains(char) && text[..at].ends_with('\\') => {}
            _ => runs.push(at..at + char.len_utf8()),
        }
    }
    runs
}

#[cfg(test)]
mod tests {
    use crate::Harmless;

    #[test]
    fn a_quoted_value_loses_what_was_withheld_and_a_sentence_stays() {
        let mut harmless = Harmless::new([], |_| false);
        harmless.entry("NOTE=tulip");
        harmless.entry("OTHER=MADE-UP-WORD");
        let arguments = ["crocus", "db:5433", "daisy"].map(str::to_owned);
        for (at, argument) in arguments.iter().enumerate() {
            harmless.argument(&arguments[..at], argument);
        }
        for (text, masked) in [
            ("it has NOTE=\"tulip\"", "it has NOTE=\"****\""),
            (
                "refused MADE-UP-WORD, and MADE-UP-W…",
                "refused ****, and ****…",
            ),
            ("'crocus' 'db:5433' 'daisy'", "'****' 'db:5433' '****'"),
            ("a tulip is no daisy", "a tulip is no daisy"),
        ] {
            assert_eq!(harmless.withheld().mask(text), masked);
        }
    }
}
