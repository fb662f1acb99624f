//! Replaces strings in JSON and keeps all other bytes, so that line numbers and syntax errors stay as they are.

/// How many preceding strings [`Editor::string`] gets as context.
const CONTEXT_STRINGS: usize = 2;

/// Callbacks for the parts of a JSON text. Each returns a replacement, or `None` to keep the part.
pub trait Editor {
    /// A key of the object below `path`.
    fn key(&mut self, _path: &[String], _key: &str) -> Option<String> {
        None
    }
    /// A string below `path`; `before` are the last strings of the same list or object.
    fn string(&mut self, path: &[String], before: &[String], text: &str) -> Option<String>;
    /// Text that is not valid JSON.
    fn stray(&mut self, _text: &str) -> Option<String> {
        None
    }
    /// Returns the text to insert before the closing brace of the object below `path`.
    fn end(&mut self, _path: &[String]) -> Option<String> {
        None
    }
}

/// A list or object that has not been closed yet.
#[derive(Default)]
struct Scope {
    /// The length of the path that leads to this scope.
    depth: usize,
    recent_strings: Vec<String>,
}

/// The position in the document.
#[derive(Default)]
struct Cursor {
    /// The keys that lead to the current value, outermost first.
    path: Vec<String>,
    scope: Scope,
    outer_scopes: Vec<Scope>,
}

/// Applies `editor` to a JSON text.
pub fn edit_json(text: &str, editor: &mut impl Editor) -> String {
    let mut out = String::with_capacity(text.len());
    let mut cursor = Cursor::default();
    let mut rest = text;
    while !rest.is_empty() {
        let (token, after) = rest.split_at(token_length(rest));
        let replacement = cursor.edit_token(token, after, editor);
        out.push_str(replacement.as_deref().unwrap_or(token));
        rest = after;
    }
    out
}

impl Cursor {
    /// Moves past `token`, and returns its replacement if it has one. `after` is the text that follows the token.
    fn edit_token(&mut self, token: &str, after: &str, editor: &mut impl Editor) -> Option<String> {
        match token.as_bytes()[0] {
            b'{' | b'[' => {
                self.open_scope();
                None
            }
            b']' => {
                self.close_scope();
                None
            }
            b'}' => {
                self.close_scope();
                editor.end(&self.path).map(|addition| addition + token)
            }
            b'"' => match unquoted(token) {
                Some(key) if after.trim_start().starts_with(':') => self.edit_key(key, editor),
                Some(string) => self.edit_string(string, editor),
                None => editor.stray(token),
            },
            _ if is_punctuation_or_literal(token) => None,
            _ => editor.stray(token),
        }
    }

    fn open_scope(&mut self) {
        self.outer_scopes.push(std::mem::take(&mut self.scope));
        self.scope.depth = self.path.len();
    }

    fn close_scope(&mut self) {
        self.path.truncate(self.scope.depth);
        if let Some(outer) = self.outer_scopes.pop() {
            self.scope = outer;
        }
    }

    fn edit_key(&mut self, key: String, editor: &mut impl Editor) -> Option<String> {
        // This key takes the place of the previous key of the same object.
        self.path.truncate(self.scope.depth);
        let replacement = editor.key(&self.path, &key).filter(|new| *new != key);
        self.path.push(key);
        replacement.map(quoted)
    }

    fn edit_string(&mut self, string: String, editor: &mut impl Editor) -> Option<String> {
        let recent = &mut self.scope.recent_strings;
        let replacement = editor
            .string(&self.path, recent, &string)
            .filter(|new| *new != string);

        if recent.len() == CONTEXT_STRINGS {
            recent.remove(0);
        }
        recent.push(string);
        replacement.map(quoted)
    }
}

/// The length of the first token of a text that is not empty.
fn token_length(text: &str) -> usize {
    let is_delimiter =
        |byte: u8| matches!(byte, b'{' | b'}' | b'[' | b']' | b',' | b':' | b'"' | b'\n');
    let bytes = text.as_bytes();
    match bytes[0] {
        b'"' => string_length(bytes),
        first if is_delimiter(first) => 1,
        _ => bytes
            .iter()
            .position(|byte| is_delimiter(*byte))
            .unwrap_or(text.len()),
    }
}

/// The length of a string with its quotes. An unterminated string ends with its line.
fn string_length(bytes: &[u8]) -> usize {
    let mut is_escaped = false;
    for (index, &byte) in bytes.iter().enumerate().skip(1) {
        if byte == b'\n' || (byte == b'"' && !is_escaped) {
            return index + 1;
        }
        is_escaped = byte == b'\\' && !is_escaped;
    }
    bytes.len()
}

/// Whether a token is whitespace, a separator, a number, a boolean or null.
fn is_punctuation_or_literal(token: &str) -> bool {
    let word = token.trim().trim_start_matches('\u{feff}');
    matches!(word, "" | "," | ":" | "true" | "false" | "null") || word.parse::<f64>().is_ok()
}

/// The content of a string token. `None` if it is unterminated or has an invalid escape.
fn unquoted(token: &str) -> Option<String> {
    if token.contains('\\') {
        serde_json::from_str(token).ok()
    } else {
        Some(token.strip_prefix('"')?.strip_suffix('"')?.to_owned())
    }
}

fn quoted(text: String) -> String {
    serde_json::Value::from(text).to_string()
}
