//! Finds the places where a message repeats a secret without its name, as in `PASSWORD=x: cannot parse "x"`.

use crate::literals::{Literals, is_distinctive};
use crate::redact::secret_places;
use crate::withheld::runs;
use std::collections::BTreeSet;
use std::ops::Range;

/// A shorter word would be found in any text.
const MIN_LENGTH: usize = 4;
/// A part of a secret is looked for in other lines only if it is this long, which `sha256` is not.
const MIN_DISTANT_LENGTH: usize = 8;
/// How many bytes before and after a secret its plain words are looked for, within its line.
const REACH: usize = 1024;

/// Returns the repetitions, without the secrets that [`crate::redact`] finds itself.
pub(crate) fn find_repetitions(text: &str) -> Vec<Range<usize>> {
    let secrets = secret_places(text);
    let mut distinctive = Literals::default();
    let mut places = Vec::new();
    let mut whole_words = BTreeSet::new();
    for secret in &secrets {
        let value = secret_value(text, secret);
        let mut plain = BTreeSet::new();
        for word in runs(value).into_iter().map(|run| &value[run]) {
            if word.len() >= MIN_DISTANT_LENGTH && is_distinctive(word) {
                distinctive.texts_mut().insert(word.to_owned());
            } else if word.len() >= MIN_LENGTH && !is_common(word) {
                plain.insert(word);
            }
        }
        if is_distinctive(value) && !value.contains(['"', '\\', '\n']) {
            distinctive.texts_mut().insert(value.to_owned());
        }
        // The login of a URL is often the name of its host or its database as well.
        if !text[secret.end..].starts_with('@') {
            places.extend(find_nearby(&plain, text, secret));
            whole_words.extend(
                plain
                    .get(value)
                    .filter(|it| it.len() >= MIN_DISTANT_LENGTH)
                    .copied(),
            );
        }
    }
    places.extend(distinctive.places(text));
    places.extend(find_anywhere(whole_words, text));

    places.retain(|place| {
        let next = secrets.partition_point(|secret| secret.end <= place.start);
        secrets
            .get(next)
            .is_none_or(|secret| secret.start >= place.end)
    });
    places
}

/// The words of the secrets in a text that would be masked in its other lines too.
pub fn repeatable_secrets(text: &str) -> Vec<&str> {
    let mut found = Vec::new();
    for secret in secret_places(text) {
        let value = secret_value(text, &secret);
        let is_login = text[secret.end..].starts_with('@');
        let words = value.split([' ', '\t', '\n', '"', '\'', '\\']);
        found.extend(words.filter(|word| {
            is_distinctive(word)
                || (*word == value && word.len() >= MIN_DISTANT_LENGTH && !is_login)
        }));
    }
    found
}

/// Of `user:password@`, only the password is secret elsewhere.
fn secret_value<'t>(text: &'t str, secret: &Range<usize>) -> &'t str {
    let value = &text[secret.clone()];
    match value.split_once(':') {
        Some((_, password)) if text[secret.end..].starts_with('@') => password,
        _ => value,
    }
}

fn is_common(word: &str) -> bool {
    crate::is_ordinary(word) || word.parse::<u16>().is_ok() || crate::is_secret(word)
}

/// Finds secrets that are one plain word. One that is also a part of a name, as in `wordpress:6` or `shop_keycloak`, is public.
fn find_anywhere(mut words: BTreeSet<&str>, text: &str) -> Vec<Range<usize>> {
    if words.is_empty() {
        return Vec::new();
    }
    let mut places = runs(text);
    places.retain(|run| words.contains(&text[run.clone()]));
    for run in &places {
        let (before, after) = (&text[..run.start], &text[run.end..]);
        let has_tag = after
            .strip_prefix(':')
            .is_some_and(|tag| tag.starts_with(char::is_alphanumeric));
        if before.ends_with(['_', '/']) || after.starts_with(['_', '/']) || has_tag {
            words.remove(&text[run.clone()]);
        }
    }
    places.retain(|run| words.contains(&text[run.clone()]));
    places
}

fn find_nearby(words: &BTreeSet<&str>, text: &str, secret: &Range<usize>) -> Vec<Range<usize>> {
    if words.is_empty() {
        return Vec::new();
    }

    let floor = |pos| text.floor_char_boundary(pos);
    let (from, to) = (
        floor(secret.start.saturating_sub(REACH)),
        floor(secret.end + REACH),
    );
    let start = text[from..secret.start]
        .rfind('\n')
        .map_or(from, |pos| from + pos + 1);
    let end = text[secret.end..to]
        .find('\n')
        .map_or(to, |pos| secret.end + pos);
    runs(&text[start..end])
        .into_iter()
        .map(|run| start + run.start..start + run.end)
        .filter(|run| words.contains(&text[run.clone()]))
        .collect()
}

/// Finds the word after "password" in a sentence, if it is in quotes or no word of any language.
pub(crate) fn find_spoken_passwords(text: &str) -> Vec<Range<usize>> {
    const NAME: &str = "assword ";
    const QUOTES: [char; 3] = ['"', '\'', '\\'];

    let mut places = Vec::new();
    for pos in memchr::memmem::find_iter(text.as_bytes(), NAME) {
        let rest = &text[pos + NAME.len()..];
        let rest = ["is ", "was "]
            .iter()
            .find_map(|verb| rest.strip_prefix(verb))
            .unwrap_or(rest);
        let unquoted = rest.trim_start_matches(QUOTES);
        let word = unquoted.split(crate::withheld::ends_word).next();
        let word = word.unwrap_or_default();

        let is_quoted = unquoted.len() < rest.len() && unquoted[word.len()..].starts_with(QUOTES);
        let word = word.trim_end_matches(['.', ',', ':', ';', ')']);
        // `DB_PASSWORD_FILE` names a variable.
        let is_name = word.contains('_') && !word.contains(char::is_lowercase);
        if word.starts_with(char::is_alphanumeric)
            && !is_name
            && (is_quoted || is_distinctive(word))
        {
            let start = text.len() - unquoted.len();
            places.push(start..start + word.len());
        }
    }
    places
}

#[cfg(test)]
mod tests {
    use crate::redact_output;

    #[test]
    fn a_message_loses_each_repetition_of_a_secret() {
        for (text, masked) in [
            (
                r#"env "A_SECRET={{.Larch5Meadow}}x": at <.Larch5Meadow>: no field Larch5Meadow"#,
                r#"env "A_SECRET=***": at <.***>: no field ***"#,
            ),
            (
                r#"env "A_SECRET={{tulip}}": function "tulip" not defined"#,
                r#"env "A_SECRET=***": function "***" not defined"#,
            ),
            (
                "A_TOKEN=plum41tart\nrefused plum41tart",
                "A_TOKEN=***\nrefused ***",
            ),
            ("A_TOKEN=tulip\na tulip", "A_TOKEN=***\na tulip"),
            (
                "a try with password plum41tart, or password 'tulip' failed",
                "a try with password ***, or password '***' failed",
            ),
        ] {
            assert_eq!(redact_output(text), masked);
            assert_eq!(redact_output(masked), masked);
        }
    }

    #[test]
    fn names_and_sentences_stay() {
        for text in [
            r#"password authentication failed for user "ann""#,
            r#"["bad password ","tulip"]"#,
        ] {
            assert_eq!(redact_output(text), text);
        }
        let url = redact_output("pg://billing:billing@billing:5432 is down");
        assert!(url.ends_with("***@billing:5432 is down"), "{url}");
    }
}
