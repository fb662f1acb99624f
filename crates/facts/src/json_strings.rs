//! Replaces strings in JSON and leaves every other byte: lines keep their numbers, and a file with a mistake keeps it.

/// How many strings before a string are shown with it.
const REMEMBERED: usize = 2;

/// Decides what becomes of each part of a text.
pub trait Editor {
    /// A key of the object below `path`.
    fn key(&mut self, _path: &[String], _key: &str) -> Option<String> {
        None
    }
    /// A string below `path`; `before` are the last strings of the same list or object.
    fn string(&mut self, path: &[String], before: &[String], text: &str) -> Option<String>;
    /// Text outside of strings that is no JSON.
    fn stray(&mut self, _text: &str) -> Option<String> {
        None
    }
    /// What is added at the end of the object below `path`.
    fn end(&mut self, _path: &[String]) -> Option<String> {
        None
    }
}

/// An open list or object.
struct Open {
    /// The length of the path that leads to it.
    depth: usize,
    strings: Vec<String>,
}

/// The text as the editor wants it.
pub fn edited(text: &str, editor: &mut impl Editor) -> String {
    let mut out = String::with_capacity(text.len());
    let (mut path, mut open) = (
        Vec::new(),
        vec![Open {
            depth: 0,
            strings: Vec::new(),
        }],
    );
    let mut rest = text;
    while let Some(first) = rest.bytes().next() {
        let (token, after) = rest.split_at(length(rest));
        let replacement = match (first, open.last_mut()) {
            (b'{' | b'[', _) => {
                open.push(Open {
                    depth: path.len(),
                    strings: Vec::new(),
                });
                None
            }
            (b'}' | b']', Some(inner)) => {
                path.truncate(inner.depth);
                open.truncate((open.len() - 1).max(1));
                if first == b'}' {
                    editor.end(&path).map(|more| more + token)
                } else {
                    None
                }
            }
            (b'"', Some(inner)) => match unquoted(token) {
                Some(key) if after.trim_start().starts_with(':') => {
                    path.truncate(inner.depth);
                    let new = editor.key(&path, &key).filter(|new| *new != key);
                    path.push(key);
                    new.map(quoted)
                }
                Some(string) => {
                    let new = editor
                        .string(&path, &inner.strings, &string)
                        .filter(|new| *new != string);
                    inner
                        .strings
                        .drain(..(inner.strings.len() + 1).saturating_sub(REMEMBERED));
                    inner.strings.push(string);
                    new.map(quoted)
                }
                None => editor.stray(token),
            },
            _ if is_literal(token) => None,
            _ => editor.stray(token),
        };
        out.push_str(replacement.as_deref().unwrap_or(token));
        rest = after;
    }
    out
}

/// The length of the first token. A string without an end ends with its line.
fn length(text: &str) -> usize {
    let is_mark = |byte: u8| matches!(byte, b'{' | b'}' | b'[' | b']' | b',' | b':' | b'"' | b'\n');
    let bytes = text.as_bytes();
    match bytes[0] {
        b'"' => {
            let mut escaped = true;
            let end = bytes.iter().position(|byte| {
                let ends = *byte == b'\n' || *byte == b'"' && !escaped;
                escaped = *byte == b'\\' && !escaped;
                ends
            });
            end.map_or(text.len(), |at| at + 1)
        }
        first if is_mark(first) => 1,
        _ => bytes
            .iter()
            .position(|byte| is_mark(*byte))
            .unwrap_or(text.len()),
    }
}

fn is_literal(token: &str) -> bool {
    let word = token.trim().trim_start_matches('\u{feff}');
    matches!(word, "" | "," | ":" | "true" | "false" | "null") || word.parse::<f64>().is_ok()
}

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
