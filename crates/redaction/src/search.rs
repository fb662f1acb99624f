//! Finds any of some hundred words, in any case. An automaton takes longer to build than a usual run searches.

use std::ops::Range;

/// How many first bytes of a word select the candidates.
const PREFIX: usize = 4;

/// The words, in at most 128 groups.
pub(super) struct Search {
    /// For each of the first bytes, by its value: one bit for each group with a word that fits.
    fitting: Vec<[u128; PREFIX]>,
    groups: Vec<Vec<&'static str>>,
}

impl Search {
    pub(super) fn new(mut words: Vec<&'static str>) -> Self {
        // A group of similar words fits few other texts.
        words.sort_by_key(|word| (word.len().min(PREFIX), *word));
        let size = words.len().div_ceil(u128::BITS as usize).max(1);
        let groups: Vec<Vec<&str>> = words.chunks(size).map(<[_]>::to_vec).collect();
        let mut fitting = vec![[0; PREFIX]; 256];
        for (group, words) in groups.iter().enumerate() {
            for (word, at) in words
                .iter()
                .flat_map(|word| (0..PREFIX).map(move |at| (word, at)))
            {
                let fit = |byte: u8| fitting[usize::from(byte)][at] |= 1 << group;
                match word.as_bytes().get(at) {
                    Some(byte) => [byte.to_ascii_lowercase(), byte.to_ascii_uppercase()]
                        .into_iter()
                        .for_each(fit),
                    None => (0..=u8::MAX).for_each(fit),
                }
            }
        }
        Self { fitting, groups }
    }

    /// The first word from this offset on.
    pub(super) fn find(&self, text: &[u8], from: usize) -> Option<Range<usize>> {
        let fitting = self.fitting.first_chunk::<256>()?;
        let fit = |groups: u128, (at, byte): (usize, &u8)| groups & fitting[usize::from(*byte)][at];
        (from..text.len()).find_map(|start| {
            let rest = &text[start..];
            let groups = match rest.first_chunk::<PREFIX>() {
                Some(first) => first.iter().enumerate().fold(u128::MAX, fit),
                None => fitting[usize::from(rest[0])][0],
            };
            (groups != 0)
                .then(|| self.first_word(rest, groups))?
                .map(|word| start..start + word.len())
        })
    }

    /// Whether the text begins with one of the words.
    pub(super) fn begins(&self, text: &[u8]) -> bool {
        let first = text.iter().take(PREFIX).enumerate();
        let groups = first.fold(u128::MAX, |groups, (at, byte)| {
            groups & self.fitting[usize::from(*byte)][at]
        });
        groups != 0 && self.first_word(text, groups).is_some()
    }

    /// A word of these groups with which the text begins.
    #[cold]
    fn first_word(&self, text: &[u8], mut groups: u128) -> Option<&'static str> {
        let begins = |word: &&str| {
            text.get(..word.len())
                .is_some_and(|it| it.eq_ignore_ascii_case(word.as_bytes()))
        };
        while let Some(words) = self.groups.get(groups.trailing_zeros() as usize) {
            if let Some(word) = words.iter().copied().find(begins) {
                return Some(word);
            }
            groups &= groups - 1;
        }
        None
    }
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
