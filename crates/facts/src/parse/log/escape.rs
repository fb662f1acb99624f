//! Removes the escaping from log text: Go's quoting, rsyslog's octal escapes and terminal colours.

use regex::Regex;
use std::borrow::Cow;
use std::sync::LazyLock;

/// A double-quoted value, with its escapes decoded.
pub(super) struct Quoted<'a> {
    pub(super) value: Cow<'a, str>,
    /// What follows the closing quote.
    pub(super) rest: &'a str,
    /// Whether there was a closing quote.
    pub(super) closed: bool,
}

/// Decodes a value that Go's `%q` quoted. `text` starts after the opening quote.
pub(super) fn unquote(text: &str) -> Quoted<'_> {
    let bytes = text.as_bytes();
    let mut value = Vec::new();
    // Everything before this offset is already in `value`.
    let mut copied_until = 0;
    let mut offset = 0;
    while let Some(next) = bytes[offset..]
        .iter()
        .position(|b| matches!(b, b'"' | b'\\'))
    {
        offset += next;
        if bytes[offset] == b'"' {
            return Quoted {
                value: finish_value(text, value, copied_until, offset),
                rest: &text[offset + 1..],
                closed: true,
            };
        }
        value.extend_from_slice(&bytes[copied_until..offset]);
        offset += 1 + decode_escape(&text[offset + 1..], &mut value);
        copied_until = offset;
    }

    Quoted {
        value: finish_value(text, value, copied_until, text.len()),
        rest: "",
        closed: false,
    }
}

/// Appends the rest of the value. A value without escapes is borrowed instead of copied.
fn finish_value(text: &str, mut value: Vec<u8>, copied_until: usize, end: usize) -> Cow<'_, str> {
    let has_escapes = copied_until > 0;
    if !has_escapes {
        return Cow::Borrowed(&text[..end]);
    }
    value.extend_from_slice(&text.as_bytes()[copied_until..end]);
    Cow::Owned(match String::from_utf8(value) {
        Ok(value) => value,
        Err(broken) => String::from_utf8_lossy(broken.as_bytes()).into_owned(),
    })
}

/// Decodes the escape that follows a backslash, and returns its length.
fn decode_escape(text: &str, into: &mut Vec<u8>) -> usize {
    let Some(kind) = text.chars().next() else {
        return 0;
    };
    let simple = match kind {
        'a' => b'\x07',
        'b' => b'\x08',
        't' => b'\t',
        'n' => b'\n',
        'v' => b'\x0b',
        'f' => b'\x0c',
        'r' => b'\r',
        'x' | 'u' | 'U' => return decode_hex_escape(text, into),
        other => {
            into.extend_from_slice(other.encode_utf8(&mut [0; 4]).as_bytes());
            return other.len_utf8();
        }
    };
    into.push(simple);
    1
}

/// `xNN` is a raw byte, which Go writes for invalid UTF-8. `uNNNN` and `UNNNNNNNN` are characters.
///
/// Returns the length of the escape. If its digits are invalid, only the letter is consumed, and it is kept as text.
fn decode_hex_escape(text: &str, into: &mut Vec<u8>) -> usize {
    let digits = match text.as_bytes()[0] {
        b'x' => 2,
        b'u' => 4,
        _ => 8,
    };
    let hex = text
        .get(1..=digits)
        .filter(|hex| hex.bytes().all(|b| b.is_ascii_hexdigit()));
    let Some(number) = hex.and_then(|hex| u32::from_str_radix(hex, 16).ok()) else {
        into.push(text.as_bytes()[0]);
        return 1;
    };

    match u8::try_from(number) {
        Ok(byte) if text.starts_with('x') => into.push(byte),
        _ => {
            let char = char::from_u32(number).unwrap_or(char::REPLACEMENT_CHARACTER);
            into.extend_from_slice(char.encode_utf8(&mut [0; 4]).as_bytes());
        }
    }
    1 + digits
}

/// Puts control characters back that rsyslog wrote as `#012` (`$EscapeControlCharactersOnReceive`).
///
/// Other numbers stay, because rsyslog escapes nothing else and `#123` is more likely an issue number.
pub(super) fn unescape_controls(text: &str) -> Cow<'_, str> {
    let mut plain = String::new();
    let mut rest = text;
    while let Some(offset) = rest.find('#') {
        let (before, from) = rest.split_at(offset);
        plain.push_str(before);
        match from.get(1..4).and_then(parse_octal_control) {
            Some(char) => {
                plain.push(char);
                rest = &from[4..];
            }
            None => {
                plain.push('#');
                rest = &from[1..];
            }
        }
    }

    let has_no_hash_sign = plain.is_empty();
    if has_no_hash_sign {
        return Cow::Borrowed(text);
    }
    plain.push_str(rest);
    Cow::Owned(plain)
}

fn parse_octal_control(octal: &str) -> Option<char> {
    if !octal.bytes().all(|b| matches!(b, b'0'..=b'7')) {
        return None;
    }
    let char = char::from(u8::from_str_radix(octal, 8).ok()?);
    char.is_ascii_control().then_some(char)
}

/// Removes what only a terminal reads: colours such as `ESC[1;31m`, its modes, and the title of its window.
pub fn without_colours(text: &str) -> Cow<'_, str> {
    static SEQUENCE: LazyLock<Result<Regex, regex::Error>> =
        LazyLock::new(|| Regex::new(r"\x1b(?:\[(?:[0-9;?]*[A-Za-z])?|\][^\x07\n]*\x07)"));
    if text.contains('\x1b')
        && let Ok(sequence) = &*SEQUENCE
    {
        return sequence.replace_all(text, "");
    }
    Cow::Borrowed(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn value(text: &str) -> String {
        unquote(text).value.into_owned()
    }

    #[test]
    fn undoes_every_escape_of_go() {
        assert_eq!(
            value(r#"a\"b\\c\nd\te\rf\a\b\f\v""#),
            "a\"b\\c\nd\te\rf\u{7}\u{8}\u{c}\u{b}"
        );
        assert_eq!(value(r#"\u00e9\U0001F600é\x41""#), "é😀éA");
        assert_eq!(value(r#"\xff\xfeok""#), "\u{fffd}\u{fffd}ok");
        assert_eq!(value(r#"\xc3\xa9""#), "é");
    }

    #[test]
    fn copies_nothing_without_an_escape() {
        assert!(matches!(
            unquote(r#"plain" rest"#),
            Quoted {
                value: Cow::Borrowed("plain"),
                rest: " rest",
                closed: true
            }
        ));
    }

    #[test]
    fn takes_a_missing_quote_or_half_an_escape_as_they_are() {
        assert!(!unquote("cut he").closed);
        assert_eq!(value("cut\\"), "cut");
        assert_eq!(value("cut\\u12"), "cutu12");
        assert_eq!(value("cut\\xé\\q\""), "cutxéq");
        assert_eq!(value("\\ud800\\UFFFFFFFF\""), "\u{fffd}\u{fffd}");
    }

    #[test]
    fn puts_back_control_characters_and_no_other() {
        assert_eq!(unescape_controls("a#012b#011c#033[0m"), "a\nb\tc\u{1b}[0m");
        assert_eq!(unescape_controls("#177"), "\u{7f}");
        assert_eq!(
            unescape_controls("issue #123, #1, #999, ##, #é1, #"),
            "issue #123, #1, #999, ##, #é1, #"
        );
        assert!(matches!(unescape_controls("plain"), Cow::Borrowed(_)));
    }

    #[test]
    fn takes_colours_out() {
        assert_eq!(
            without_colours("\u{1b}[36mINFO\u{1b}[0m[0001] \u{1b}[1;31mx\u{1b}[0m"),
            "INFO[0001] x"
        );
        assert_eq!(without_colours("cut\u{1b}[3"), "cut3");
    }
}
