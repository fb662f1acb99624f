//! Moves through a text, and finds where its words, values and quoted strings end.

use std::ops::Range;

/// Whether a word starts here; in a string, `\n` may stand before it.
pub(crate) fn starts_word(text: &str, pos: usize) -> bool {
    match text.as_bytes()[..pos] {
        [.., b'\\', _] => true,
        [.., before] => !before.is_ascii_alphanumeric(),
        [] => true,
    }
}

/// A position in a text, with a summary of its line so far, so that no rule has to scan the line again.
#[derive(Clone)]
pub(crate) struct Cursor<'t> {
    pub(crate) text: &'t str,
    pub(crate) pos: usize,
    pub(crate) line_start: usize,
    /// The position of the line's first byte that is neither a space nor one of `-<>#`.
    pub(crate) first_word: Option<usize>,
    /// Whether the line has a `[` or `{` so far.
    pub(crate) has_bracket: bool,
    /// How many colons the line has so far.
    pub(crate) colons: usize,
    /// The number of backslashes right before the position.
    backslashes: usize,
    /// For each level of nesting, whether a string is open. See [`nesting_level`].
    open: [bool; DEPTHS],
}

/// How many levels of strings inside strings are tracked.
const DEPTHS: usize = 16;

impl<'t> Cursor<'t> {
    /// Creates a cursor at the start of a line.
    pub(crate) fn new(text: &'t str, line_start: usize) -> Self {
        Self {
            text,
            pos: line_start,
            line_start,
            first_word: None,
            has_bracket: false,
            colons: 0,
            backslashes: 0,
            open: [false; DEPTHS],
        }
    }

    /// Moves forward to the position `to`.
    pub(crate) fn advance(&mut self, to: usize) {
        for (pos, byte) in (self.pos..to).zip(self.text.as_bytes()[self.pos..].iter().copied()) {
            if byte == b'\n' {
                *self = Self::new(self.text, pos + 1);
                continue;
            }

            if self.first_word.is_none() && !b" \t-<>#".contains(&byte) {
                self.first_word = Some(pos);
            }
            match byte {
                b'"' => {
                    let level = nesting_level(quote_depth(self.backslashes));
                    self.open[level] = !self.open[level];
                    // This quote also ends the strings that are nested in its string.
                    self.open[level + 1..].fill(false);
                }
                b'[' | b'{' => self.has_bracket = true,
                b':' => self.colons += 1,
                _ => {}
            }
            self.backslashes = if byte == b'\\' {
                self.backslashes + 1
            } else {
                0
            };
        }
        self.pos = to;
    }

    /// Whether a string of this depth is open at a position that is at or after the cursor, on the same line.
    pub(crate) fn is_open(&self, depth: usize, pos: usize) -> bool {
        let mut there = self.clone();
        there.advance(pos.max(self.pos));
        there.open[nesting_level(depth)]
    }

    /// Whether only spaces and list markers precede a position on its line. The position must not be after the cursor.
    pub(crate) fn is_first_word(&self, pos: usize) -> bool {
        self.first_word.is_none_or(|first| first >= pos)
    }

    pub(crate) fn is_list_item(&self) -> bool {
        const MAX_INDENT: usize = 200;
        let line = &self.text
            [self.line_start..self.text.floor_char_boundary(self.line_start + MAX_INDENT)];
        line.trim_start_matches([' ', '\t']).starts_with("- ")
    }
}

/// Converts the depth of a quote, which is the number of backslashes that escape it (0, 1, 3, 7), to its level (0, 1, 2, 3).
fn nesting_level(depth: usize) -> usize {
    ((depth + 1).trailing_zeros() as usize).min(DEPTHS - 1)
}

/// Finds the start of a list's next item: after a comma, or after `- ` on the next line.
fn next_item(text: &str, pos: usize) -> Option<usize> {
    let mark = skip_while(text, pos, |b| b.is_ascii_whitespace());
    let is_mark = text[mark..].starts_with(',')
        || (text[pos..mark].contains('\n') && text[mark..].starts_with("- "));
    is_mark.then(|| skip_while(text, mark + 1, |b| b.is_ascii_whitespace()))
}

/// The content of the next item in a list of double-quoted strings.
pub(crate) fn quoted_next_item(text: &str, closing_quote: &Quote) -> Option<Range<usize>> {
    let opening_quote = Quote::after(text, next_item(text, closing_quote.start)?)?;
    Some(opening_quote.content(text))
}

/// The list item after a bare or single-quoted one whose content ends at `end`.
pub(crate) fn bare_next_item(cursor: &Cursor<'_>, end: usize) -> Option<Range<usize>> {
    let after_quote = end + usize::from(cursor.text[end..].starts_with('\''));
    let start = next_item(cursor.text, after_quote)?;
    Some(value(cursor, start, |b| {
        b.is_ascii_whitespace() || b",]".contains(&b)
    }))
}

/// A [`value`] that ends at whitespace unless it is quoted.
pub(crate) fn word_value(cursor: &Cursor<'_>, start: usize) -> Range<usize> {
    value(cursor, start, |b| b.is_ascii_whitespace())
}

/// The value at `start`: the content of its quotes, or else everything up to `stop`.
pub(crate) fn value(cursor: &Cursor<'_>, start: usize, stop: impl Fn(u8) -> bool) -> Range<usize> {
    let text = cursor.text;
    if let Some(quote) = Quote::after(text, start) {
        // In `["TOKEN=","x"]` the quote ends the enclosing string, so the value is empty.
        let end = if quote.closes(cursor, start) {
            quote.start
        } else {
            quote.end(text, quote.start)
        };
        return quote.start..end;
    }
    if text[start..].starts_with('\'') {
        return start + 1..bare_end(text, start + 1, |b| b == b'\'');
    }

    let end = bare_end(text, start, stop);
    // Trailing punctuation more likely closes a list or a sentence than belongs to the value.
    let value = text[start..end].trim_end_matches([')', ']', '}', ',', ';', '\'', ' ']);
    start..start + value.len()
}

/// Finds the end of an unquoted value: at `stop`, at the end of the line, or at the end of an enclosing string.
pub(crate) fn bare_end(text: &str, start: usize, stop: impl Fn(u8) -> bool) -> usize {
    let bytes = text.as_bytes();
    let mut pos = start;
    while let Some(byte) = bytes.get(pos) {
        match byte {
            b'"' | b'\n' | b'\r' => break,
            b'\\' if matches!(bytes.get(pos + 1), Some(b'"' | b'n' | b'r' | b't')) => break,
            // An escaped backslash does not escape the next byte.
            b'\\' if bytes.get(pos + 1) == Some(&b'\\') => pos += 2,
            byte if stop(*byte) => break,
            _ => pos += 1,
        }
    }
    pos
}

/// A double quote, which may be escaped because its string is nested in other strings.
pub(crate) struct Quote {
    /// The number of backslashes that escape the quote: 0, 1, 3, 7 and so on for each level of nesting.
    pub(crate) depth: usize,
    /// The far side of the quote: its first byte for [`Self::before`], and the byte after it for [`Self::after`].
    pub(crate) start: usize,
}

impl Quote {
    /// Reads the quote that ends at a position.
    pub(crate) fn before(text: &str, end: usize) -> Option<Self> {
        let before = text[..end].strip_suffix('"')?;
        let depth = quote_depth(before.len() - before.trim_end_matches('\\').len());
        Some(Self {
            depth,
            start: before.len() - depth,
        })
    }

    /// Reads the quote that starts at a position.
    pub(crate) fn after(text: &str, pos: usize) -> Option<Self> {
        let quote = skip_while(text, pos, |b| b == b'\\');
        text[quote..].starts_with('"').then(|| Self {
            depth: quote_depth(quote - pos),
            start: quote + 1,
        })
    }

    /// Whether this quote closes an enclosing string instead of opening a value.
    pub(crate) fn closes(&self, cursor: &Cursor<'_>, pos: usize) -> bool {
        let after = cursor.text[self.start..].bytes().next();
        let ends = after.is_none_or(|b| b.is_ascii_whitespace() || b",:]}".contains(&b));
        ends && cursor.is_open(self.depth, pos)
    }

    /// The content of the string that this quote opens.
    pub(crate) fn content(&self, text: &str) -> Range<usize> {
        self.start..self.end(text, self.start)
    }

    /// Finds the matching closing quote, or else the end of the line.
    pub(crate) fn end(&self, text: &str, from: usize) -> usize {
        let mut backslashes = 0;
        for (pos, byte) in text.bytes().enumerate().skip(from) {
            match byte {
                b'\\' => backslashes += 1,
                // A shallower quote closes an enclosing string, and so this one too. A deeper quote is part of the content.
                b'"' if quote_depth(backslashes) <= self.depth => {
                    return pos - quote_depth(backslashes);
                }
                b'\n' | b'\r' => return pos,
                _ => backslashes = 0,
            }
        }
        text.len()
    }
}

/// How many of the backslashes before a quote escape it. The others are escaped backslashes.
///
/// Each level of nesting doubles the backslashes and adds one, so the depth is the run of ones at the low end of their count.
fn quote_depth(backslashes: usize) -> usize {
    (1 << backslashes.trailing_ones()) - 1
}

/// The range of the name that ends at `end`.
pub(crate) fn name_before(text: &str, end: usize) -> Range<usize> {
    text[..end].trim_end_matches(is_name_char).len()..end
}

pub(crate) fn is_name_char(char: char) -> bool {
    char.is_ascii_alphanumeric() || matches!(char, '_' | '-' | '.')
}

/// A faster `starts_with` for words that rarely match: the first byte alone rules out most texts.
pub(crate) fn begins(text: &str, word: &str) -> bool {
    text.as_bytes().first() == word.as_bytes().first() && text.starts_with(word)
}

/// Returns the position of the first byte that `accept` rejects. It must not stop inside a multi-byte character.
pub(crate) fn skip_while(text: &str, from: usize, mut accept: impl FnMut(u8) -> bool) -> usize {
    let rest = text.as_bytes().get(from..).unwrap_or_default();
    rest.iter()
        .position(|b| !accept(*b))
        .map_or(text.len(), |length| from + length)
}
