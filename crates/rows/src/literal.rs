//! Patterns that are only words, possibly with `(?-i)`, `^`, `$` and escaped punctuation. They are neither parsed nor compiled as
//! regular expressions.

use crate::text::Form;

const SPECIAL: &str = r"\.+*?()|[]{}^$";

#[derive(Clone, Debug)]
pub(super) struct Literal {
    /// In lower case, unless the pattern is case-sensitive.
    pub(super) words: String,
    is_case_sensitive: bool,
    at_start: bool,
    at_end: bool,
}

impl Literal {
    /// Returns `None` if the pattern needs a real regular expression.
    pub(super) fn parse(pattern: &str) -> Option<Self> {
        let is_case_sensitive = pattern.starts_with("(?-i)");
        let rest = pattern.strip_prefix("(?-i)").unwrap_or(pattern);
        let at_start = rest.starts_with('^');
        let rest = rest.strip_prefix('^').unwrap_or(rest);

        let mut words = String::with_capacity(rest.len());
        let mut at_end = false;
        let mut chars = rest.chars();
        while let Some(char) = chars.next() {
            match char {
                // The most common characters need none of the tests below.
                'a'..='z' | ' ' => words.push(char),
                // An escaped `\.` is a plain dot, but a class such as `\d` needs the regular expression.
                '\\' => words.push(chars.next().filter(|escaped| SPECIAL.contains(*escaped))?),
                '$' if chars.as_str().is_empty() => at_end = true,
                // Texts are only lowercased as ASCII, so other letters need the regular expression.
                _ if SPECIAL.contains(char) || !char.is_ascii() => return None,
                _ if is_case_sensitive => words.push(char),
                _ => words.push(char.to_ascii_lowercase()),
            }
        }

        (!words.is_empty()).then_some(Self {
            words,
            is_case_sensitive,
            at_start,
            at_end,
        })
    }

    pub(super) fn is_in(&self, form: &Form) -> bool {
        let text: &str = if self.is_case_sensitive {
            &form.written
        } else {
            form.lower()
        };
        match (self.at_start, self.at_end) {
            (true, true) => text == self.words,
            // Comparing the first byte alone is a shortcut that rules out nearly every text.
            (true, false) => {
                text.as_bytes().first() == self.words.as_bytes().first()
                    && text.starts_with(&self.words)
            }
            (false, true) => text.ends_with(&self.words),
            (false, false) => has_part(text, &self.words),
        }
    }
}

/// A faster [`str::contains`] for a part that is rarely there.
///
/// The standard library uses SIMD for parts of up to 32 bytes, but builds tables for longer ones, so the first 32 are tried first.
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
