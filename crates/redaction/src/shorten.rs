//! Shortens text without leaving the stump of a secret, which no later search would recognise.

use crate::withheld::ends_word;

/// The first `max_chars` characters of a text, or fewer: it is redacted first, and ends after a whole word.
pub fn shorten(text: &str, max_chars: usize) -> String {
    if text.chars().nth(max_chars).is_none() {
        return text.to_owned();
    }

    let text = crate::redact_output(text);
    let Some((limit, next)) = text.char_indices().nth(max_chars) else {
        return text.into_owned();
    };
    if ends_word(next) {
        return text[..limit].to_owned();
    }
    let whole_words = text[..limit].trim_end_matches(|char| !ends_word(char));
    whole_words.trim_end().to_owned()
}

#[cfg(test)]
mod tests {
    use super::shorten;

    #[test]
    fn no_limit_leaves_a_part_of_a_secret() {
        let line = r#"größe: hook tulip4noon for pg://ann:crocus@db and {"password":"daisy chain"} failed"#;
        for limit in 0..=line.chars().count() - 1 {
            let short = shorten(line, limit);
            assert!(short.chars().count() <= limit, "{short}");
            assert_eq!(short.contains("tu"), short.contains("tulip4noon"));
            assert!(!short.contains("cr") && !short.contains("da"), "{short}");
        }
        assert_eq!(shorten("one two three", 7), "one two");
        assert_eq!(shorten("one two three", 9), "one two");
    }
}
