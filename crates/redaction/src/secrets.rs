//! Secrets that are known by their value, such as the passwords of one service.

use crate::literals::{Literals, is_distinctive};
use crate::marks::{find_removed, replace_ranges};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};

/// A shorter value would be found in any text.
const MIN_LENGTH: usize = 4;
/// The characters that are percent-encoded in a URL (RFC 3986, section 2.3).
const RESERVED: &AsciiSet = &NON_ALPHANUMERIC
    .remove(b'-')
    .remove(b'.')
    .remove(b'_')
    .remove(b'~');

/// Values to remove from any text, even if they are escaped in a string or encoded in a URL.
#[derive(Clone, Default)]
pub struct Secrets(Literals);

impl Secrets {
    /// Whether no secret is known.
    pub fn is_empty(&self) -> bool {
        self.0.texts().is_empty()
    }

    /// Adds one value, with the parts of it that a program may print alone.
    pub fn add(&mut self, value: &str) {
        for line in value.lines().map(str::trim) {
            self.add_with_encodings(line);
            self.add_with_encodings(line.trim_matches(['"', '\'']));

            // The password of `user:password`, and the token of `Bearer token`.
            let credential = line
                .strip_prefix("Bearer ")
                .or(line.split_once(':').map(|(_, password)| password));
            if let Some(credential) = credential
                && !credential.contains(' ')
            {
                self.add_with_encodings(credential);
            }

            // The engine's error about a template quotes a single field or function of it.
            if line.contains("{{") {
                for run in crate::withheld::runs(line) {
                    self.add_with_encodings(&line[run]);
                }
            }

            // A URL parser ends the password at one of these characters, and quotes the start of it as an invalid port.
            if let Some((start, _)) = credential.unwrap_or(line).split_once(['#', '/', '?'])
                && is_distinctive(start)
                && !start.contains([':', ' '])
            {
                self.add_with_encodings(start);
            }
        }
    }

    /// Adds what [`crate::redact`] took out of a text.
    pub fn add_removed(&mut self, whole: &str, redacted: &str) {
        for place in find_removed(whole, redacted) {
            self.add(&whole[place]);
        }
    }

    /// Adds the secrets of another set.
    pub fn extend(&mut self, others: &Self) {
        self.0.texts_mut().extend(others.0.texts().iter().cloned());
    }

    /// Forgets the values that this text shows anyway.
    pub fn forget_those_in(&mut self, public: &str) {
        self.0.forget_those_in(public);
    }

    /// Forgets the values that `is_forgotten` selects, among those that could appear in a text by chance.
    pub fn forget_plain_words(&mut self, is_forgotten: impl Fn(&str) -> bool) {
        self.0
            .texts_mut()
            .retain(|value| is_distinctive(value) || !is_forgotten(value));
    }

    /// Forgets all values but those that `is_kept` selects.
    pub fn retain(&mut self, is_kept: impl Fn(&str) -> bool) {
        self.0.texts_mut().retain(|value| is_kept(value));
    }

    /// Whether a text contains any of the secrets.
    pub fn are_in(&self, text: &str) -> bool {
        !self.0.places(text).is_empty()
    }

    /// Replaces each secret in a text with `***`.
    pub fn mask(&self, text: &str) -> String {
        replace_ranges(text, self.0.places(text), "***")
    }

    fn add_with_encodings(&mut self, value: &str) {
        // A common word is not masked: "*** authentication failed" would lose its meaning, and show that the password is `password`.
        let is_common = value.chars().all(char::is_alphabetic)
            && (crate::is_ordinary(value) || value.eq_ignore_ascii_case("password"));
        let may_be_port = value.parse::<u16>().is_ok();
        if value.len() < MIN_LENGTH || is_common || may_be_port {
            return;
        }

        let escape = |text: &str| text.replace('\\', r"\\").replace('"', "\\\"");
        let forms = [
            value.to_owned(),
            escape(value),
            // As Go writes JSON.
            escape(value)
                .replace('&', r"\u0026")
                .replace('<', r"\u003c")
                .replace('>', r"\u003e"),
            utf8_percent_encode(value, RESERVED).to_string(),
            percent_decode_str(value).decode_utf8_lossy().into_owned(),
        ];
        self.0
            .texts_mut()
            .extend(forms.into_iter().filter(|form| form.len() >= MIN_LENGTH));
    }
}

#[cfg(test)]
mod tests {
    use super::Secrets;

    #[test]
    fn a_value_is_found_in_each_form_and_a_common_word_stays() {
        for (setting, line, masked) in [
            (
                "A_PASSWORD=Made-up-2020!",
                "refused Made-up-2020!.",
                "refused ***.",
            ),
            (
                "A_PASSWORD=tulip",
                "tulips, tulip and\\ntulip",
                "tulips, *** and\\n***",
            ),
            (
                "A_PASSWORD=tulip@noon",
                "GET /?p=tulip%40noon",
                "GET /?p=***",
            ),
            (
                "URL=pg://ann:tulip%40noon@db/x",
                "ann at db: tulip@noon",
                "ann at db: ***",
            ),
            (
                "URL=pg://ann:plum41tart#q@db/x",
                r#"invalid port ":plum41tart" after"#,
                r#"invalid port ":***" after"#,
            ),
            (
                "A_PASSWORD=password",
                "password authentication failed",
                "password authentication failed",
            ),
            ("A_TOKEN=5432", "db:5432", "db:5432"),
        ] {
            let mut secrets = Secrets::default();
            secrets.add_removed(setting, &crate::redact(setting));
            assert_eq!(secrets.mask(line), masked);
        }
    }
}
