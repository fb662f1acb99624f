//! Takes the words that were withheld from values out of texts that quote those values.
//!
//! Most withheld words are not secrets, and some are plain English. So only a distinctive word is replaced everywhere. Any other
//! word is replaced only in a phrase, that is, next to the same words that surround it in its value.

use crate::WITHHELD;
use crate::literals::{Literals, is_distinctive};
use crate::marks::{find_removed, replace_ranges};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::ops::Range;

/// How many runs of letters and digits in a row show that a text quotes a value. Three, as in "does not exist", can be chance.
const PHRASE_LENGTH: usize = 4;
/// A shorter word is not treated as a secret.
const MIN_WORD_LENGTH: usize = 4;

/// The words and phrases that [`crate::Harmless`] withheld.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Withheld {
    words: Literals,
    /// Each phrase is a few consecutive runs of letters and digits, joined by blanks. Its flags say which runs are withheld.
    phrases: BTreeMap<String, [bool; PHRASE_LENGTH]>,
    /// The first run of each phrase.
    beginnings: BTreeSet<String>,
    /// Values of one word with nothing before them. They form a phrase with the argument that follows.
    single_words: BTreeSet<String>,
    /// Whether it has the words of whole lines, in which neighbours share one mark.
    has_lines: bool,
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

    /// Like [`Self::forget_phrases_in`], but keeps short phrases, such as a name with its value.
    pub fn forget_sentences_in(&mut self, shown: &str) {
        for (phrase, _) in self.phrases_in(shown) {
            if phrase.split(' ').count() == PHRASE_LENGTH {
                self.phrases.remove(&phrase);
            }
        }
    }

    /// Replaces the withheld words in a text with [`WITHHELD`].
    pub fn mask(&self, text: &str) -> String {
        let mut places = self.places(text);
        if self.has_lines {
            join_neighbours(&mut places, text);
        }
        replace_ranges(text, places, WITHHELD)
    }

    /// Learns the words of a line of output that are missing in `kept`, so that a text that quotes any part of it loses them.
    #[doc(hidden)]
    pub fn learn_line(&mut self, line: &str, kept: &str) {
        /// A check may quote only a few words of a line.
        const QUOTE_LENGTH: usize = 3;

        self.has_lines = true;
        let kept: BTreeSet<&str> = runs(kept).into_iter().map(|run| &kept[run]).collect();
        let words: Vec<&str> = runs(line).into_iter().map(|run| &line[run]).collect();
        if let [only] = words[..]
            && !kept.contains(only)
            && !crate::is_ordinary(only)
        {
            self.words.texts_mut().insert(only.to_owned());
        }
        for window in words.windows(words.len().clamp(2, QUOTE_LENGTH)) {
            let withheld = Vec::from_iter(window.iter().map(|word| !kept.contains(word)));
            if withheld.contains(&true) {
                self.add_phrase(window.join(" "), withheld);
            }
        }
    }

    /// Finds the withheld words in a text. The ranges may overlap.
    pub fn places(&self, text: &str) -> Vec<Range<usize>> {
        let mut places = self.words.places(text);
        places.extend(
            self.phrases_in(text)
                .into_iter()
                .flat_map(|(_, places)| places),
        );

        // A line that was cut may end in the middle of a word.
        for (end, _) in text.match_indices('…') {
            let fragment = text[..end]
                .rsplit(|char| ends_word(char) || "…=:,(".contains(char))
                .next()
                .unwrap_or_default();
            // The words are sorted, so if any word starts with the fragment, the next one in order does.
            let next = self.words.texts().range(fragment.to_owned()..).next();
            if fragment.len() >= MIN_WORD_LENGTH
                && next.is_some_and(|word| word.starts_with(fragment))
            {
                places.push(end - fragment.len()..end);
            }
        }
        places
    }

    /// Learns the words of `whole` that are missing in `kept`. `before` is the value's name, or the argument before it.
    pub(crate) fn learn(&mut self, before: &str, whole: &str, kept: &str) {
        // Even a value that is kept whole forms a phrase if the argument before it was a withheld single word.
        if whole == kept && self.single_words.is_empty() {
            return;
        }

        let is_withheld = self.learn_words(whole, kept);
        self.learn_assignments(whole, &is_withheld);
        self.learn_phrases(before, whole, &is_withheld);
    }

    /// Learns the distinctive words. Returns for each byte whether it is in one of the other withheld words, which need a phrase.
    fn learn_words(&mut self, whole: &str, kept: &str) -> Vec<bool> {
        let mut is_withheld = vec![false; whole.len()];
        for place in find_removed(whole, kept) {
            let mut start = place.start;
            for piece in whole[place].split_inclusive(ends_word) {
                let word = piece.trim_end_matches(ends_word);
                let is_long_enough = word.len() >= MIN_WORD_LENGTH;
                let is_learnt = is_long_enough && self.learn_word(word);
                let needs_phrase = is_long_enough && !is_learnt;
                is_withheld[start..start + word.len()].fill(needs_phrase);
                start += piece.len();
            }
        }
        is_withheld
    }

    /// One `name=word` of a longer value, such as an option of a mount, may be quoted alone.
    fn learn_assignments(&mut self, whole: &str, is_withheld: &[bool]) {
        for pair in runs(whole).windows(2) {
            if let [name, word] = pair
                && is_withheld[word.start]
                && &whole[name.end..word.start] == "="
            {
                let phrase = whole[name.start..word.end].replace('=', " ");
                self.add_phrase(phrase, [false, true]);
            }
        }
    }

    fn learn_phrases(&mut self, before: &str, whole: &str, is_withheld: &[bool]) {
        // Each run, and whether it is withheld.
        let mut sequence: Vec<(&str, bool)> = Vec::new();
        for run in runs(before) {
            let word = &before[run];
            sequence.push((word, self.single_words.contains(word)));
        }
        for run in runs(whole) {
            sequence.push((&whole[run.clone()], is_withheld[run.start]));
        }

        if let [(only, true)] = sequence[..] {
            self.single_words.insert(only.to_owned());
        }
        // A short value is one phrase as a whole, but a phrase has at least two runs.
        for window in sequence.windows(sequence.len().clamp(2, PHRASE_LENGTH)) {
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
        let flags = self.phrases.entry(phrase).or_default();
        for (known, new) in flags.iter_mut().zip(withheld) {
            *known |= new;
        }
    }

    /// The phrases in a text, each with the places of its withheld runs.
    fn phrases_in(&self, text: &str) -> Vec<(String, Vec<Range<usize>>)> {
        if self.phrases.is_empty() {
            return Vec::new();
        }

        let mut found = Vec::new();
        let runs = runs(text);
        for (pos, first) in runs.iter().enumerate() {
            let Some(mut phrase) = self.beginnings.get(&text[first.clone()]).cloned() else {
                continue;
            };
            for next in runs[pos..].iter().take(PHRASE_LENGTH).skip(1) {
                phrase.push(' ');
                phrase.push_str(&text[next.clone()]);
                let Some(withheld) = self.phrases.get(&phrase) else {
                    continue;
                };
                let places = runs[pos..]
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

/// Extends each place to the next one, if only blanks and punctuation lie between them.
fn join_neighbours(places: &mut [Range<usize>], text: &str) {
    places.sort_by_key(|place| place.start);
    for index in 1..places.len() {
        let between = places[index - 1].end..places[index].start;
        let next_start = between.end;
        if text
            .get(between)
            .is_some_and(|between| !between.contains(char::is_alphanumeric))
        {
            places[index - 1].end = next_start;
        }
    }
}

/// Quotes end a word as blanks do, because each program escapes them in its own way.
pub(crate) fn ends_word(char: char) -> bool {
    char.is_whitespace() || "\"'\\".contains(char)
}

/// The places of the runs of letters and digits, without escapes such as `\n`.
pub(crate) fn runs(text: &str) -> Vec<Range<usize>> {
    let mut runs: Vec<Range<usize>> = Vec::new();
    for (pos, char) in text
        .char_indices()
        .filter(|(_, char)| char.is_alphanumeric())
    {
        match runs.last_mut() {
            Some(run) if run.end == pos => run.end += char.len_utf8(),
            _ if "nrt".contains(char) && text[..pos].ends_with('\\') => {}
            _ => runs.push(pos..pos + char.len_utf8()),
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
        for (pos, argument) in arguments.iter().enumerate() {
            harmless.argument(&arguments[..pos], argument);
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

    #[test]
    fn a_quoted_line_keeps_only_its_kept_words() {
        let mut withheld = super::Withheld::default();
        withheld.learn_line("10:07 ERROR no card 41 11 for ann", "**** ERROR ****");
        withheld.learn_line("tulip", "****");
        for (text, masked) in [
            (
                "it logs: ERROR no card 41 11 for ann",
                "it logs: ERROR ****",
            ),
            (
                "its last line: tulip; no card",
                "its last line: ****; no card",
            ),
        ] {
            assert_eq!(withheld.mask(text), masked);
        }
    }
}
