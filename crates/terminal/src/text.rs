//! Text made safe for a terminal. Names, labels and log lines come from the swarm: without this, the
//! name of a service could contain terminal escape sequences.

use std::borrow::Cow;
use std::fmt::{self, Write};
use swarm_facts::Timestamp;
use unicode_width::UnicodeWidthChar;

/// How many combining marks one letter may have. Real scripts need no more, and a pile of them covers the lines above.
const STACKED_MARKS: usize = 3;

/// Makes every character of a text visible. Control characters and those that reorder or hide their neighbours become
/// `\u{...}`, and a line break becomes a symbol.
///
/// With `ascii`, all other non-ASCII characters are escaped too, because a terminal in another encoding may take their
/// bytes for an escape sequence.
pub fn clean(text: &str, ascii: bool) -> Cow<'_, str> {
    let is_printable_ascii = text.bytes().all(|byte| matches!(byte, b' '..=b'~'));
    if is_printable_ascii {
        return Cow::Borrowed(text);
    }

    let mut shown = String::with_capacity(text.len() + 16);
    let mut marks = 0;
    for char in text.chars() {
        // Count the characters without width that follow each other, because they stack on one letter.
        marks = if columns_of(char) == 0 { marks + 1 } else { 0 };
        match char {
            '\n' if ascii => shown.push_str("\\n"),
            '\n' => shown.push('⏎'),
            // Our own messages use these symbols.
            '→' if ascii => shown.push_str("->"),
            '…' if ascii => shown.push_str("..."),
            '·' if ascii => shown.push('|'),
            '\t' => shown.push_str("\\t"),
            '\r' => shown.push_str("\\r"),
            _ if is_misleading(char) || marks > STACKED_MARKS || (ascii && !char.is_ascii()) => {
                // Writing into a String cannot fail.
                let _ = write!(shown, "\\u{{{:x}}}", u32::from(char));
            }
            _ => shown.push(char),
        }
    }
    Cow::Owned(shown)
}

/// Whether a character is a control character, reorders text, breaks a line or is invisible (`Default_Ignorable_Code_Point`).
pub fn is_misleading(char: char) -> bool {
    char.is_control()
        || is_noncharacter(char)
        || matches!(char,
            '\u{ad}' | '\u{34f}' | '\u{61c}' | '\u{115f}'..='\u{1160}' | '\u{17b4}'..='\u{17b5}'
            | '\u{180b}'..='\u{180f}' | '\u{200b}'..='\u{200f}' | '\u{2028}'..='\u{202e}'
            | '\u{2060}'..='\u{206f}' | '\u{3164}' | '\u{fe00}'..='\u{fe0f}' | '\u{feff}' | '\u{ffa0}'
            | '\u{fff0}'..='\u{fffb}' | '\u{1bca0}'..='\u{1bca3}' | '\u{1d173}'..='\u{1d17a}'
            | '\u{e0000}'..='\u{e0fff}')
}

/// Whether this is one of Unicode's noncharacters, which XML and HTML forbid.
fn is_noncharacter(char: char) -> bool {
    matches!(u32::from(char) & 0xffff, 0xfffe..=0xffff) || matches!(char, '\u{fdd0}'..='\u{fdef}')
}

/// Escapes text for an element or an attribute of XML or HTML. Control characters are escaped too, because XML allows few.
pub fn escape_markup(text: &str) -> String {
    let mut shown = String::with_capacity(text.len() + 16);
    for char in clean(text, false).chars() {
        match char {
            '&' => shown.push_str("&amp;"),
            '<' => shown.push_str("&lt;"),
            '>' => shown.push_str("&gt;"),
            '"' => shown.push_str("&quot;"),
            '\'' => shown.push_str("&#39;"),
            _ => shown.push(char),
        }
    }
    shown
}

/// Text that is safe on any terminal, because [`clean`] was applied to each of its lines. Errors hold their text in this type,
/// so that a hostile file cannot reach the terminal through an error message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Printable(String);

impl Printable {
    /// Makes a text printable. Line breaks stay.
    pub fn new(text: &str) -> Self {
        let lines: Vec<_> = text.split('\n').map(|line| clean(line, false)).collect();
        Self(lines.join("\n"))
    }

    /// Makes a text printable on one line.
    pub fn line(text: &str) -> Self {
        Self(clean(text, false).into_owned())
    }
}

impl fmt::Display for Printable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// How many columns a text takes on a terminal.
pub fn columns(text: &str) -> usize {
    text.chars().map(columns_of).sum()
}

/// Whether a text takes more than `limit` columns. Stops reading at the limit.
pub fn is_wider(text: &str, limit: usize) -> bool {
    let mut taken = 0;
    text.chars().any(|char| {
        taken += columns_of(char);
        taken > limit
    })
}

fn columns_of(char: char) -> usize {
    char.width().unwrap_or(0)
}

/// Splits off the longest prefix of at most `limit` columns. The prefix is only empty if the text is, so a loop terminates.
pub fn split_at_column(text: &str, limit: usize) -> (&str, &str) {
    let mut taken = 0;
    for (offset, char) in text.char_indices() {
        taken += columns_of(char);
        if taken > limit && offset > 0 {
            return text.split_at(offset);
        }
    }
    (text, "")
}

/// Shortens a text to `limit` columns by cutting out its middle, between words if possible. A log line has its source at the
/// start, and usually its reason at the end.
pub fn cut(text: &str, limit: usize, ascii: bool) -> Cow<'_, str> {
    if !is_wider(text, limit) {
        return Cow::Borrowed(text);
    }

    let ellipsis = if ascii { " ... " } else { " … " };
    let room = limit.saturating_sub(columns(ellipsis));
    // The start of the text gets two thirds of the room, and the end gets what is left.
    let (head, rest) = split_at_column(text, room * 2 / 3);
    let tail = last_columns(rest, room.saturating_sub(columns(head)));

    let head = whole_words_before(head, rest);
    let tail_start = text.len() - tail.len();
    let tail = whole_words_after(text.get(..tail_start).unwrap_or_default(), tail);
    Cow::Owned(format!(
        "{}{ellipsis}{}",
        head.trim_end(),
        tail.trim_start()
    ))
}

/// The longest suffix of at most `limit` columns.
fn last_columns(text: &str, limit: usize) -> &str {
    let mut width = columns(text);
    let mut chars = text.chars();
    while width > limit
        && let Some(dropped) = chars.next()
    {
        width -= columns_of(dropped);
    }
    chars.as_str()
}

/// Shortens a text to `limit` columns by cutting off its end, between words if possible.
pub fn cut_end(text: &str, limit: usize, ascii: bool) -> Cow<'_, str> {
    if !is_wider(text, limit) {
        return Cow::Borrowed(text);
    }

    let ellipsis = if ascii { " ..." } else { " …" };
    let (head, rest) = split_at_column(text, limit.saturating_sub(columns(ellipsis)));
    Cow::Owned(format!(
        "{}{ellipsis}",
        whole_words_before(head, rest).trim_end()
    ))
}

/// Removes the partial word at the end of `head`, unless that word is more than half of it.
fn whole_words_before<'t>(head: &'t str, rest: &str) -> &'t str {
    if rest.starts_with(' ') {
        return head;
    }
    match head.rfind(' ') {
        Some(offset) if offset >= head.len() / 2 => head.get(..offset).unwrap_or(head),
        _ => head,
    }
}

/// Removes the partial word at the start of `tail`, unless that word is more than half of it.
fn whole_words_after<'t>(before: &str, tail: &'t str) -> &'t str {
    if before.ends_with(' ') {
        return tail;
    }
    match tail.find(' ') {
        Some(offset) if offset <= tail.len() / 2 => tail.get(offset..).unwrap_or(tail),
        _ => tail,
    }
}

/// Adds a capital letter and a full stop. The first word is capitalised only if it is all letters, unlike an option or a path.
pub fn sentence(text: &str) -> String {
    let text = text.trim();
    let first = text.split(' ').next().unwrap_or_default();
    let mut chars = text.chars();
    let mut shown = match chars.next() {
        Some(char) if first.chars().all(|char| char.is_ascii_lowercase()) => {
            format!("{}{}", char.to_ascii_uppercase(), chars.as_str())
        }
        _ => text.to_owned(),
    };

    if !shown.is_empty() && !shown.ends_with(['.', '!', '?']) {
        shown.push('.');
    }
    shown
}

pub fn utc(time: Timestamp) -> String {
    time.strftime("%Y-%m-%d %H:%M:%S UTC").to_string()
}

/// Formats a duration in its two largest units: `1.5 s`, `2 min 5 s`, `3 h 20 min`, `4 d 1 h`.
pub fn duration(millis: u64) -> String {
    let seconds = millis / 1000;
    match seconds {
        0 => format!("{millis} ms"),
        1..10 => format!("{seconds}.{} s", millis % 1000 / 100),
        10..60 => format!("{seconds} s"),
        60..3_600 => in_two_units(seconds / 60, "min", seconds % 60, "s"),
        3_600..86_400 => in_two_units(seconds / 3_600, "h", seconds % 3_600 / 60, "min"),
        _ => in_two_units(seconds / 86_400, "d", seconds % 86_400 / 3_600, "h"),
    }
}

fn in_two_units(large: u64, large_unit: &str, small: u64, small_unit: &str) -> String {
    match small {
        0 => format!("{large} {large_unit}"),
        _ => format!("{large} {large_unit} {small} {small_unit}"),
    }
}

/// Formats a number with its noun in the singular or plural.
pub fn count(number: usize, noun: &str) -> String {
    if number == 1 {
        format!("1 {noun}")
    } else {
        format!("{number} {noun}s")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_escape_sequence_is_shown_and_not_obeyed() {
        assert_eq!(
            clean("a\u{1b}[2Jb\u{7}\u{9b}c", false),
            "a\\u{1b}[2Jb\\u{7}\\u{9b}c"
        );
    }

    #[test]
    fn markup_holds_no_element_and_no_forbidden_character() {
        assert_eq!(
            escape_markup("<script>a & \"b\"]]>'\u{b}\u{0}\u{ffff}\u{fdd0}\n"),
            "&lt;script&gt;a &amp; &quot;b&quot;]]&gt;&#39;\\u{b}\\u{0}\\u{ffff}\\u{fdd0}⏎"
        );
    }

    #[test]
    fn text_cannot_be_reordered_or_hidden() {
        assert_eq!(
            clean("a\u{202e}b\u{200b}c\u{feff}\u{2066}\u{e0041}", false),
            "a\\u{202e}b\\u{200b}c\\u{feff}\\u{2066}\\u{e0041}"
        );
    }

    #[test]
    fn a_line_break_does_not_break_the_line() {
        assert_eq!(
            clean("one\ntwo\r\tthree\u{2028}", false),
            "one⏎two\\r\\tthree\\u{2028}"
        );
        assert_eq!(clean("one\ntwo", true), "one\\ntwo");
    }

    #[test]
    fn letters_of_every_script_stay_as_they_are() {
        for text in ["Grüße", "節点一", "узел", "งาน", "नोड", "e\u{301}"] {
            assert_eq!(clean(text, false), text);
        }
    }

    #[test]
    fn an_ascii_terminal_gets_ascii() {
        assert_eq!(clean("Grüße \u{6db}", true), "Gr\\u{fc}\\u{df}e \\u{6db}");
    }

    #[test]
    fn an_ascii_terminal_gets_our_own_signs_in_ascii() {
        let text = "ports: 80:8080/tcp → 80:80/tcp · and…";
        assert_eq!(
            clean(text, true),
            "ports: 80:8080/tcp -> 80:80/tcp | and..."
        );
        assert_eq!(clean(text, false), text);
    }

    #[test]
    fn a_printable_text_keeps_its_lines_and_no_escape() {
        assert_eq!(
            Printable::new("a\u{1b}[2J\nb\r").to_string(),
            "a\\u{1b}[2J\nb\\r"
        );
    }

    #[test]
    fn a_pile_of_marks_is_taken_apart() {
        let pile = format!("a{}", "\u{301}".repeat(40));
        assert_eq!(clean(&pile, false).matches("\\u{301}").count(), 37);
    }

    #[test]
    fn what_is_cut_keeps_both_ends_and_fits() {
        let line = format!("begin {} end", "節".repeat(60));
        for ascii in [false, true] {
            let shown = cut(&line, 40, ascii);
            assert!(columns(&shown) <= 40, "{shown}");
            assert!(
                shown.starts_with("begin") && shown.ends_with(" end"),
                "{shown}"
            );
        }
        assert_eq!(cut("short", 40, false), "short");
    }

    #[test]
    fn what_is_cut_is_cut_between_words() {
        let line =
            "the swarm does not have a leader; make sure more than half of the managers are online";
        assert_eq!(
            cut(line, 50, false),
            "the swarm does not have a … are online"
        );
        assert_eq!(cut_end(line, 30, false), "the swarm does not have a …");
        assert_eq!(cut_end(line, 30, true), "the swarm does not have a ...");
        assert_eq!(cut_end(&"x".repeat(40), 10, false), "xxxxxxxx …");
    }

    #[test]
    fn an_impact_reads_as_a_sentence() {
        assert_eq!(
            sentence("Running tasks are not affected."),
            "Running tasks are not affected."
        );
        assert_eq!(
            sentence("--force-new-cluster removes the others."),
            "--force-new-cluster removes the others."
        );
        assert_eq!(sentence(""), "");
    }

    #[test]
    fn a_duration_has_its_two_largest_units() {
        let shown = [
            84,
            1_540,
            59_900,
            125_000,
            3_600_000,
            12_000_000,
            349_200_000,
        ]
        .map(duration);
        assert_eq!(
            shown,
            [
                "84 ms",
                "1.5 s",
                "59 s",
                "2 min 5 s",
                "1 h",
                "3 h 20 min",
                "4 d 1 h"
            ]
        );
    }

    #[test]
    fn splitting_always_moves_on() {
        assert_eq!(split_at_column("節点", 1), ("節", "点"));
        assert_eq!(split_at_column("abc", 2), ("ab", "c"));
        assert_eq!(split_at_column("", 2), ("", ""));
    }
}
