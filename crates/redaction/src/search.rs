//! Searches for a few hundred words at once, ignoring case. Building an automaton would take longer than all searches of a usual run.
//!
//! The words are split into at most 128 groups, each with one bit. A table lookup for each of the first bytes at a position
//! rules out most groups, and only the words of the remaining groups are compared.

use std::ops::Range;

/// How many first bytes of a word select the candidates.
const PREFIX: usize = 4;

pub(super) struct Search {
    /// `masks[byte][index]` has the bits of the groups in which a word allows this byte at this index.
    masks: Vec<[u128; PREFIX]>,
    groups: Vec<Vec<&'static str>>,
}

impl Search {
    pub(super) fn new(mut words: Vec<&'static str>) -> Self {
        // Sorting puts similar words in the same group, which then has fewer false candidates.
        words.sort_by_key(|word| (word.len().min(PREFIX), *word));
        let size = words.len().div_ceil(u128::BITS as usize).max(1);
        let groups: Vec<Vec<&str>> = words.chunks(size).map(<[_]>::to_vec).collect();

        let mut masks = vec![[0; PREFIX]; 256];
        for (group, words) in groups.iter().enumerate() {
            for word in words {
                add_word(&mut masks, word, 1 << group);
            }
        }
        Self { masks, groups }
    }

    /// Finds the first word at or after `from`.
    pub(super) fn find(&self, text: &[u8], from: usize) -> Option<Range<usize>> {
        // With a fixed size, the lookups need no bounds checks.
        let masks = self.masks.first_chunk::<256>()?;
        for start in from..text.len() {
            let rest = &text[start..];
            let mut groups = masks[usize::from(rest[0])][0];
            if let Some(prefix) = rest.first_chunk::<PREFIX>() {
                for index in 1..PREFIX {
                    groups &= masks[usize::from(prefix[index])][index];
                }
            }

            if groups != 0
                && let Some(word) = self.first_word(rest, groups)
            {
                return Some(start..start + word.len());
            }
        }
        None
    }

    /// Whether the text begins with one of the words.
    pub(super) fn begins(&self, text: &[u8]) -> bool {
        let mut groups = u128::MAX;
        for (index, byte) in text.iter().take(PREFIX).enumerate() {
            groups &= self.masks[usize::from(*byte)][index];
        }
        groups != 0 && self.first_word(text, groups).is_some()
    }

    /// A word of these groups with which the text begins.
    #[cold]
    fn first_word(&self, text: &[u8], mut groups: u128) -> Option<&'static str> {
        // Once no bit is left, `trailing_zeros` is 128, which is past the last group.
        while let Some(words) = self.groups.get(groups.trailing_zeros() as usize) {
            if let Some(word) = words
                .iter()
                .find(|word| starts_with_ignore_case(text, word))
            {
                return Some(word);
            }
            // Clear the lowest bit.
            groups &= groups - 1;
        }
        None
    }
}

fn add_word(masks: &mut [[u128; PREFIX]], word: &str, group_bit: u128) {
    for index in 0..PREFIX {
        if let Some(byte) = word.as_bytes().get(index) {
            masks[usize::from(byte.to_ascii_lowercase())][index] |= group_bit;
            masks[usize::from(byte.to_ascii_uppercase())][index] |= group_bit;
        } else {
            // Any byte may follow a short word.
            for mask in masks.iter_mut() {
                mask[index] |= group_bit;
            }
        }
    }
}

fn starts_with_ignore_case(text: &[u8], word: &str) -> bool {
    text.get(..word.len())
        .is_some_and(|start| start.eq_ignore_ascii_case(word.as_bytes()))
}

#[cfg(test)]
mod tests {
    use super::Search;

    #[test]
    fn finds_each_word_in_any_case_up_to_the_last_byte() {
        let numbered = (0..300).map(|number| &*format!("k{number}ey").leak());
        let words: Vec<&str> = numbered.chain(["@", "-p", "eyJ", "secret"]).collect();
        let search = Search::new(words.clone());
        for word in words {
            for end in ["", " ", " and more"] {
                let text = format!("@ secre {}{end}", word.to_uppercase());
                assert_eq!(
                    search.find(text.as_bytes(), 1),
                    Some(8..8 + word.len()),
                    "{text}"
                );
                assert!(
                    search.begins(&text.as_bytes()[8..]) && !search.begins(&text.as_bytes()[7..]),
                    "{text}"
                );
            }
        }
        assert_eq!(search.find(b"k1e secre -", 0), None);
    }
}
