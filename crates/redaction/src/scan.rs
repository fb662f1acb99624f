//! Moves through a text, and finds where its words, values and quoted strings end.

use std::ops::Range;

/// Whether a word starts here; in a string, `\n` may stand before it.
pub(crate) fn starts_word(text: &str, at: usize) -> bool {
    match text.as_bytes()[..at] {
        [.., b'\\', _] => true,
        [.., before] => !before.is_ascii_alphanumeric(),
        [] => true,
    }
}

/// A place in a text, with what is known about its line so far: no rule has to read the line again from its start.
#[derive(Clone)]
pub(crate) struct Cursor<'t> {
    pub(crate) text: &'t str,
    pub(crate) at: usize,
    /// Where the line starts.
    pub(crate) line: usize,
    /// Where the first byte of the line is that is neither a space nor one of `-<>#`.
    pub(crate) first_word: Option<usize>,
    /// The line has a `[` or `{` so far.
    pub(crate) has_bracket: bool,
    /// How many colons the line has so far.
    pub(crate) colons: usize,
    backslashes: usize,
    /// For each depth of quotes (0, 1, 3, 7, ...), whether a string of that depth is open.
    open: [bool; DEPTHS],
}

/// How deep strings in strings are followed.
const DEPTHS: usize = 16;

impl<'t> Cursor<'t> {
    /// A place where a line starts.
    pub(crate) fn new(text: &'t str, line: usize) -> Self {
        Self {
            text,
            at: line,
            line,
            first_word: None,
            has_bracket: false,
            colons: 0,
            backslashes: 0,
            open: [false; DEPTHS],
        }
    }

    /// Moves to a later place.
    pub(crate) fn advance(&mut self, to: usize) {
        for (at, byte) in (self.at..to).zip(self.text.as_bytes()[self.at..].iter().copied()) {
            if byte == b'\n' {
                *self = Self::new(self.text, at + 1);
                continue;
            }
            if self.first_word.is_none() && !b" \t-<>#".contains(&byte) {
                self.first_word = Some(at);
            }
            match byte {
                b'"' => {
                    let depth = level(depth(self.backslashes));
                    self.open[depth] = !self.open[depth];
                    // This quote also ends the strings inside its own.
                    self.open[depth + 1..].fill(false);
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
        self.at = to;
    }

    /// Whether a string of this depth is open at a place of this line that is not before the cursor.
    pub(crate) fn is_open(&self, depth: usize, at: usize) -> bool {
        let mut there = self.clone();
        there.advance(at.max(self.at));
        there.open[level(depth)]
    }

    /// The line up to a place that is not after the cursor has only spaces and list marks.
    pub(crate) fn is_first_word(&self, at: usize) -> bool {
        self.first_word.is_none_or(|first| first >= at)
    }

    pub(crate) fn is_list_item(&self) -> bool {
        const INDENT: usize = 200;
        let line = &self.text[self.line..floor(self.text, self.line + INDENT)];
        line.trim_start_matches([' ', '\t']).starts_with("- ")
    }
}

/// The number of a depth: 0, 1, 3, 7 are 0, 1, 2, 3.
fn level(depth: usize) -> usize {
    ((depth + 1).trailing_zeros() as usize).min(DEPTHS - 1)
}

/// The last character boundary that is not after `at`.
pub(crate) fn floor(text: &str, at: usize) -> usize {
    (0..=at.min(text.len()))
        .rev()
        .find(|at| text.is_char_boundary(*at))
        .unwrap_or(0)
}

/// Where the next item of a list begins: behind a comma, or as `- item` on the next line.
pub(crate) fn next_item(text: &str, at: usize) -> Option<usize> {
    let mark = run(text, at, |b| b.is_ascii_whitespace());
    let is_mark = text[mark..].starts_with(',')
        || text[at..mark].contains('\n') && text[mark..].starts_with("- ");
    is_mark.then(|| run(text, mark + 1, |b| b.is_ascii_whitespace()))
}

/// The value that starts here: what is between its quotes, or all until `stop`.
pub(crate) fn value(here: &Cursor<'_>, start: usize, stop: impl Fn(u8) -> bool) -> Range<usize> {
    let text = here.text;
    if let Some(quote) = Quote::after(text, start) {
        let end = if quote.closes(here, start) {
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
    // What closes a list or a sentence is hardly a part of it.
    start
        ..start
            + text[start..end]
                .trim_end_matches([')', ']', '}', ',', ';', '\'', ' '])
                .len()
}

/// Where a value without quotes ends: at `stop`, at the line's end, or where a string ends that it is in.
pub(crate) fn bare_end(text: &str, start: usize, stop: impl Fn(u8) -> bool) -> usize {
    let bytes = text.as_bytes();
    let mut at = start;
    while let Some(byte) = bytes.get(at) {
        match byte {
            b'"' | b'\n' | b'\r' => break,
            b'\\' if matches!(bytes.get(at + 1), Some(b'"' | b'n' | b'r' | b't')) => break,
            // The backslash of a pair says nothing of what follows the pair.
            b'\\' if bytes.get(at + 1) == Some(&b'\\') => at += 2,
            byte if stop(*byte) => break,
            _ => at += 1,
        }
    }
    at
}

/// A double quote with the backslashes before it, which tell how deep in other strings it stands: none, one,
/// three, seven.
pub(crate) struct Quote {
    pub(crate) depth: usize,
    /// Where it begins if it closes, where the value begins if it opens.
    pub(crate) start: usize,
}

impl Quote {
    /// The quote that ends here.
    pub(crate) fn before(text: &str, end: usize) -> Option<Self> {
        let before = text[..end].strip_suffix('"')?;
        let depth = depth(before.len() - before.trim_end_matches('\\').len());
        Some(Self {
            depth,
            start: before.len() - depth,
        })
    }

    /// The quote that begins here.
    pub(crate) fn after(text: &str, at: usize) -> Option<Self> {
        let quote = run(text, at, |b| b == b'\\');
        text[quote..].starts_with('"').then(|| Self {
            depth: depth(quote - at),
            start: quote + 1,
        })
    }

    /// Whether this quote, at the start of a value, rather ends a string around it.
    pub(crate) fn closes(&self, here: &Cursor<'_>, at: usize) -> bool {
        let after = here.text[self.start..].bytes().next();
        let ends = after.is_none_or(|b| b.is_ascii_whitespace() || b",:]}".contains(&b));
        ends && here.is_open(self.depth, at)
    }

    /// Where the quote begins that closes this one, or else the line's end.
    pub(crate) fn end(&self, text: &str, from: usize) -> usize {
        let mut backslashes = 0;
        for (at, byte) in text.bytes().enumerate().skip(from) {
            match byte {
                b'\\' => backslashes += 1,
                // A quote of less depth closes a string around; one of more has been escaped within.
                b'"' if depth(backslashes) <= self.depth => return at - depth(backslashes),
                b'\n' | b'\r' => return at,
                _ => backslashes = 0,
            }
        }
        text.len()
    }
}

/// How many of the backslashes before a quote are its own; the others are pairs that stand for backslashes.
fn depth(backslashes: usize) -> usize {
    (1 << backslashes.trailing_ones()) - 1
}

/// The name that ends here.
pub(crate) fn name_before(text: &str, end: usize) -> Range<usize> {
    let is_of_name = |c: char| c.is_ascii_alphanumeric() || matches!(c, '_' | '-' | '.');
    text[..end].trim_end_matches(is_of_name).len()..end
}

/// Whether a text begins with a word. Most do not even have its first byte, which is cheaper to compare than all.
pub(crate) fn begins(text: &str, word: &str) -> bool {
    text.as_bytes().first() == word.as_bytes().first() && text.starts_with(word)
}

/// Where the bytes end that are alike from here on. They have to be ASCII.
pub(crate) fn run(text: &str, from: usize, mut alike: impl FnMut(u8) -> bool) -> usize {
    let rest = text.as_bytes().get(from..).unwrap_or_default();
    rest.iter()
        .position(|b| !alike(*b))
        .map_or(text.len(), |length| from + length)
}
