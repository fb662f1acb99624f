//! Filters a line chunk by chunk, and tracks which name or option each value belongs to.
//!
//! A chunk is the text between two spaces, such as `--hosts=db1,db2`. [`DELIMITERS`] split it into words.

use super::forms::{is_among, is_identifier, is_plain, runs};
use super::kind::ValueKind;
use super::{ATOM, Harmless, Syntax, WITHHELD, is_variable};

const DELIMITERS: &str = "\"'`,;=()[]{}<>|&\\?#";

/// What the words so far say about the next one.
pub(super) struct Context {
    /// The kind of the whole value.
    outer: ValueKind,
    /// The kind that the last name or option gives to the words after it.
    named: Option<ValueKind>,
    /// Whether the next word is a program or a directive.
    is_first: bool,
    /// How many bytes at the end of the line cannot be part of a value.
    tail_bytes: usize,
    syntax: Syntax,
}

impl Context {
    pub(super) fn new(outer: ValueKind, syntax: Syntax) -> Self {
        Self {
            outer,
            named: None,
            is_first: syntax == Syntax::Command,
            tail_bytes: 0,
            syntax,
        }
    }

    fn start_line(&mut self, line: &str) {
        if self.syntax == Syntax::File {
            // A directive is a word with an argument after it, as in `listen 80`.
            let mut words = line.split_whitespace();
            let starts_with_letter = words
                .next()
                .is_some_and(|word| word.starts_with(char::is_alphabetic));
            self.is_first = starts_with_letter && words.next().is_some();
        }
        let values =
            line.trim_end_matches(|char: char| !char.is_ascii_alphanumeric() && char != ATOM);
        self.tail_bytes = line.len() - values.len();
    }

    /// The kind of the next word. Inside a secret, names change nothing.
    fn kind(&self) -> ValueKind {
        match self.outer {
            ValueKind::Secret => ValueKind::Secret,
            outer => self.named.unwrap_or(outer),
        }
    }
}

/// A word with the text around it.
struct Word<'a> {
    text: &'a str,
    /// Whether a `<` precedes the word.
    opens_tag: bool,
    rest_of_chunk: &'a str,
    /// The part of the line after the chunk.
    rest_of_line: &'a str,
}

impl Word<'_> {
    fn name(&self) -> &str {
        self.text.strip_suffix(':').unwrap_or(self.text)
    }

    /// The text after the word and its closing quote.
    fn following(&self) -> &str {
        if self.rest_of_chunk.is_empty() {
            self.rest_of_line.trim_start()
        } else {
            self.rest_of_chunk.trim_start_matches(['"', '\'', '\\'])
        }
    }

    /// Whether the punctuation around the word makes it the name of a value.
    fn is_key(&self, context: &Context) -> bool {
        let name = self.name();
        let rest = self.rest_of_chunk;
        let following = self.following();
        let has_value = rest.len() + self.rest_of_line.len() > context.tail_bytes;

        // Base64 also ends in `=`, so without a value only a name such as `DB_HOST=` counts.
        let is_assignment = following.starts_with('=') && (has_value || is_variable(name));
        let is_json_key = !rest.is_empty() && following.starts_with(':');
        let is_yaml_key = rest.is_empty() && self.text.ends_with(':');
        let is_call = rest.starts_with('(') && name.starts_with(char::is_uppercase);
        let is_xml_tag = rest.starts_with('>') && (self.opens_tag || name.starts_with('/'));
        is_assignment || is_json_key || is_yaml_key || is_call || is_xml_tag
    }
}

impl Harmless {
    /// Appends the harmless parts of a line to `kept`.
    pub(super) fn filter_line(&mut self, context: &mut Context, line: &str, kept: &mut String) {
        context.start_line(line);
        let is_location =
            context.syntax == Syntax::File && line.trim_start().starts_with("location ");

        let mut rest = line;
        while let Some(start) = rest.find(|char: char| !char.is_whitespace()) {
            let end = rest[start..]
                .find(char::is_whitespace)
                .map_or(rest.len(), |length| start + length);
            let chunk = self.filter_chunk(context, &rest[start..end], &rest[end..]);

            // One mark for several words hides how many there are.
            let repeats_mark = chunk == WITHHELD && kept.ends_with(WITHHELD);
            if !repeats_mark {
                kept.push_str(&rest[..start]);
                kept.push_str(&chunk);
            }
            // nginx allows a block on one line, so a directive follows the brace: `location / { proxy_pass http://api; }`.
            context.is_first |= is_location && chunk == "{";
            rest = &rest[end..];
        }
        kept.push_str(rest);
    }

    fn filter_chunk(&mut self, context: &mut Context, chunk: &str, rest_of_line: &str) -> String {
        let precedes_program =
            context.syntax == Syntax::Command && is_among("&& || | ; exec", chunk);
        if precedes_program {
            context.is_first = true;
            context.named = None;
            return chunk.to_owned();
        }

        let mut rest = chunk.trim_start_matches(is_delimiter);
        let inner = rest.trim_end_matches(is_delimiter);
        let leading = &chunk[..chunk.len() - rest.len()];
        let trailing = &rest[inner.len()..];
        let has_login = chunk.contains('@');

        let mut kept = String::new();
        let mut has_value = false;
        let mut withholds_word = false;
        let mut keeps_long_word = false;
        while rest.len() > trailing.len() {
            let (text, rest_of_chunk) =
                rest.split_at(rest.find(is_delimiter).unwrap_or(rest.len()));
            let word = Word {
                text,
                opens_tag: chunk[..chunk.len() - rest.len()].ends_with('<'),
                rest_of_chunk,
                rest_of_line,
            };
            rest = rest_of_chunk.trim_start_matches(is_delimiter);
            let delimiters = &rest_of_chunk[..rest_of_chunk.len() - rest.len()];

            let mut harmless = self.keep_as_key(context, &word);
            let is_value = harmless.is_none();
            if is_value {
                has_value |= runs(text).next().is_some() || text.contains(ATOM);
                harmless = self.filter_word(context.kind(), text);

                if delimiters.contains(['>', '&', '|', '}', ')']) {
                    // The value of an attribute or an option ends here.
                    context.named = None;
                } else if text.contains("://") && rest_of_chunk.starts_with(',') && !has_login {
                    // More hosts follow, as in `gcomm://db1,db2`. In a URL with a login, the comma may be part of the password.
                    context.named = Some(ValueKind::Host);
                }
            }

            withholds_word |= harmless.is_none();
            keeps_long_word |= harmless.as_ref().is_some_and(|word| word.len() > 2);
            kept += &harmless.unwrap_or_else(|| self.withhold(text));
            if !rest.is_empty() {
                kept.push_str(delimiters);
            }
        }

        // A name applies to one value, so the next chunk starts without it.
        if has_value && !expects_more(chunk, &kept) {
            context.named = None;
        }
        // The punctuation and digits between withheld words are part of the same secret.
        if withholds_word && !keeps_long_word {
            kept = self.withhold(inner);
        }
        format!("{leading}{kept}{trailing}")
    }

    /// Keeps a program, a directive, an option, or the name of the next value. Returns `None` if the word is a value.
    fn keep_as_key(&mut self, context: &mut Context, word: &Word<'_>) -> Option<String> {
        let is_first = std::mem::take(&mut context.is_first);
        let following = word.following();
        let is_assigned = following.starts_with('=');

        // After a secret name, a word is taken for the secret unless it clearly starts another setting.
        let may_be_short_flag = word.text.len() <= "-v".len();
        let may_start_setting = word.text.starts_with("--") || may_be_short_flag || is_assigned;
        let follows_secret_name = context.named == Some(ValueKind::Secret);
        if context.outer == ValueKind::Secret || (follows_secret_name && !may_start_setting) {
            return None;
        }

        // The value of `user` is normally withheld as a login, but not in `user nginx;`.
        if context.syntax == Syntax::File
            && word.text == "user"
            && begins_with_system_account(following)
        {
            context.named = None;
            return Some(word.text.to_owned());
        }
        if let Some(flag) = self.filter_flag(word.text, is_assigned) {
            context.named = Some(ValueKind::new(flag_name(word.text), self.is_setting));
            return Some(flag);
        }

        let is_key = word.is_key(context);
        if !is_key && !is_first {
            return None;
        }
        let name = word.name();
        let looks_like_address = (name.contains(':') && !is_assigned) || name.contains("://");
        if looks_like_address || !is_identifier(name) {
            return None;
        }

        // A key or a directive describes the value after it. The name of a program says nothing about its arguments.
        if is_key || context.syntax == Syntax::File {
            context.named = Some(ValueKind::new(name, self.is_setting));
        }
        (is_key || is_plain_path(name)).then(|| word.text.to_owned())
    }
}

fn is_delimiter(char: char) -> bool {
    DELIMITERS.contains(char)
}

/// Whether the next chunk continues a list, or is the value of a name or flag that ends this one.
fn expects_more(chunk: &str, kept: &str) -> bool {
    chunk.ends_with([',', '=', ':']) || kept.split(is_delimiter).next_back().is_some_and(is_flag)
}

/// Strips the dashes, and the letter before a property such as `-Dserver.port` or `-Enode.name`.
fn flag_name(flag: &str) -> &str {
    let name = flag.trim_start_matches('-');
    match name.strip_prefix(['D', 'E']) {
        Some(property) if property.contains('.') => property,
        _ => name,
    }
}

fn is_plain_path(path: &str) -> bool {
    path.split('/')
        .all(|part| part.is_empty() || is_plain(part))
}

/// Whether the first word is an account under which a server runs. Such an account is not used for logins.
fn begins_with_system_account(text: &str) -> bool {
    let mut rests = ["nginx", "nobody", "www-data"]
        .into_iter()
        .filter_map(|account| text.strip_prefix(account));
    rests.any(|rest| rest.starts_with([' ', ';', '\n']))
}

fn is_flag(word: &str) -> bool {
    word.starts_with('-')
}
