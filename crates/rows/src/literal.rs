//! Patterns that are only words, possibly with `(?-i)`, `^`, `$` and escaped punctuation. They are neither parsed nor compiled as
//! regular expressions.

use crate::text::Form;

const SPECIAL: &str = r"\.+*?()|[]{}^$";

#[derive(Debug)]
pub(super) struct Literal {
    /// In lower case, unless the case counts.
    pub(super) words: String,
    case_counts: bool,
    at_start: bool,
    at_end: bool,
}

impl Literal {
    pub(super) fn parse(pattern: &str) -> Option<Self> {
        let (case_counts, rest) = pattern
            .strip_prefix("(?-i)")
            .map_or((false, pattern), |rest| (true, rest));
        let (at_start, rest) = rest
            .strip_prefix('^')
            .map_or((false, rest), |rest| (true, rest));
        let (mut words, mut at_end) = (String::with_capacity(rest.len()), false);
        let mut chars = rest.chars();
        while let Some(char) = chars.next() {
            match char {
                'a'..='z' | ' ' => words.push(char),
                '\\' => words.push(chars.next().filter(|escaped| SPECIAL.contains(*escaped))?),
                '$' if chars.as_str().is_empty() => at_end = true,
                // Only ASCII letters are put in lower case.
                _ if SPECIAL.contains(char) || !char.is_ascii() => return None,
                _ => words.push(if case_counts {
                    char
                } else {
                    char.to_ascii_lowercase()
                }),
            }
        }
        (!words.is_empty()).then_some(Self {
            words,
            case_counts,
            at_start,
            at_end,
        })
    }

    pub(super) fn is_in(&self, form: &Form) -> bool {
        let text: &str = if self.case_counts {
            &form.written
        } else {
            form.lower()
        };
        match (self.at_start, self.at_end) {
            (true, true) => text == self.words,
            // The first byte decides for nearly every text.
            (true, false) => {
                text.as_bytes().first() == self.words.as_bytes().first()
                    && text.starts_with(&self.words)
            }
            (false, true) => text.ends_with(&self.words),
            (false, false) => has_part(text, &self.words),
        }
    }
}

/// [`str::contains`] for a part that is rarely there. The standard library searches with SIMD for up to 32 bytes, and prepares
/// tables for each longer search.
pub fn has_part(text: &str, part: &str) -> bool {
    text.len() >= part.len()
        && part.get(..32).is_none_or(|start| text.contains(start))
        && text.contains(part)
}

#[cfg(test)]
mod tests {
    use super::Literal;

    #[test]
    fn it_matches_what_the_regular_expression_does() {
        for pattern in [
            "Wal",
            "(?-i)WAL",
            "^wal",
            "wal$",
            "(?-i)^wal$",
            r"a\.b",
            r"wal\$",
            r"\[wal\]$",
        ] {
            let regex = regex::Regex::new(&format!("(?i){pattern}")).unwrap();
            for text in [
                "wal", "WAL", "a wal", "wall", "wal\n", "a.b", "axb", "wal$", "[Wal]", "",
            ] {
                let found = Literal::parse(pattern)
                    .unwrap()
                    .is_in(&crate::Text::line(text).given);
                assert_eq!(found, regex.is_match(text), "{pattern} in {text:?}");
            }
        }
        for pattern in ["", "^$", "a|b", r"a\d", "a$b", "a\\", "é"] {
            assert!(Literal::parse(pattern).is_none(), "{pattern}");
        }
    }
}
