//! Wraps and colours text for a terminal. All output goes through here, so that its control characters are always escaped.

use super::Terminal;
use super::text::{clean, columns, is_wider, split_at_column};
use std::borrow::Cow;
use std::io::{self, Write};
use std::rc::Rc;
use swarm_catalogue::Severity;

/// The limits of the page width. On a narrower page wrapping does more harm than good, and wider lines are hard to read.
const WIDTHS: std::ops::RangeInclusive<usize> = 40..=120;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Style {
    Plain,
    Bold,
    Faint,
    Red,
    Yellow,
    Green,
    Cyan,
}

impl Style {
    fn code(self) -> &'static str {
        match self {
            Self::Plain => "0",
            Self::Bold => "1",
            Self::Faint => "2",
            Self::Red => "1;31",
            Self::Yellow => "1;33",
            Self::Green => "32",
            Self::Cyan => "36",
        }
    }

    pub fn of(severity: Severity) -> Self {
        match severity {
            Severity::Error => Self::Red,
            Severity::Warning => Self::Yellow,
            Severity::Info => Self::Cyan,
        }
    }
}

/// Symbols that stand for a word, so that a report can be read without colour.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Symbol {
    Severity(Severity),
    Healthy,
    Unknown,
    Skipped,
    /// The separator between items on one line.
    Between,
}

/// A piece of text in one style.
#[derive(Clone, Debug)]
pub struct Span<'a> {
    style: Style,
    text: Cow<'a, str>,
    /// A solid span is not wrapped at its spaces. It is broken only if it is wider than a line.
    solid: bool,
    /// The URL that the span links to, on terminals that support links.
    link: Option<Rc<str>>,
}

impl<'a> Span<'a> {
    pub fn new(style: Style, text: impl Into<Cow<'a, str>>) -> Self {
        Self {
            style,
            text: text.into(),
            solid: false,
            link: None,
        }
    }

    pub fn plain(text: impl Into<Cow<'a, str>>) -> Self {
        Self::new(Style::Plain, text)
    }

    pub fn solid(style: Style, text: impl Into<Cow<'a, str>>) -> Self {
        Self {
            solid: true,
            ..Self::new(style, text)
        }
    }

    /// A span that links to the URL `page`.
    pub fn link(style: Style, text: &'a str, page: &str) -> Self {
        Self {
            link: Some(page.into()),
            ..Self::new(style, text)
        }
    }
}

/// A cleaned piece of a span.
#[derive(Clone)]
struct Stretch {
    style: Style,
    link: Option<Rc<str>>,
    text: String,
}

impl Stretch {
    fn space() -> Self {
        Self {
            style: Style::Plain,
            link: None,
            text: " ".into(),
        }
    }
}

/// The indentation of the first line, and that of the wrapped lines after it.
#[derive(Clone, Copy, Debug)]
pub struct Indent(pub usize, pub usize);

/// Writes lines that fit the page.
pub struct ReportWriter<'a> {
    out: &'a mut dyn Write,
    width: usize,
    color: bool,
    links: bool,
    pub ascii: bool,
}

/// The text between two places where a line may break. It can have several styles.
type Word = Vec<Stretch>;

/// A line that is being filled with words.
struct Line {
    indent: usize,
    stretches: Vec<Stretch>,
    /// The columns used so far, without the indentation.
    width: usize,
}

impl Line {
    fn new(indent: usize) -> Self {
        Self {
            indent,
            stretches: Vec::new(),
            width: 0,
        }
    }

    /// Appends `text` with the style and link of `like`. A single space takes the style of the text before it.
    fn push(&mut self, text: &str, like: &Stretch) {
        self.width += columns(text);
        match self.stretches.last_mut() {
            Some(last) if (last.style == like.style && last.link == like.link) || text == " " => {
                last.text.push_str(text)
            }
            _ => self.stretches.push(Stretch {
                style: like.style,
                link: like.link.clone(),
                text: text.to_owned(),
            }),
        }
    }
}

impl<'a> ReportWriter<'a> {
    pub fn new(out: &'a mut dyn Write, terminal: Terminal) -> Self {
        let Terminal {
            width,
            color,
            links,
            ascii,
        } = terminal;
        Self {
            out,
            width: usize::from(width).clamp(*WIDTHS.start(), *WIDTHS.end()),
            color,
            links,
            ascii,
        }
    }

    /// The number of columns that a line with this indentation has for text.
    pub fn room(&self, indent: usize) -> usize {
        self.width.saturating_sub(indent)
    }

    pub fn symbol(&self, symbol: Symbol) -> &'static str {
        match (symbol, self.ascii) {
            (Symbol::Severity(Severity::Error), false) => "✗",
            (Symbol::Severity(Severity::Error), true) => "x",
            (Symbol::Severity(Severity::Warning), _) => "!",
            (Symbol::Severity(Severity::Info), _) => "i",
            (Symbol::Healthy, false) => "✓",
            (Symbol::Healthy, true) => "+",
            (Symbol::Unknown, _) => "?",
            (Symbol::Skipped, _) => "-",
            (Symbol::Between, false) => "·",
            (Symbol::Between, true) => "|",
        }
    }

    pub fn clean<'t>(&self, text: &'t str) -> Cow<'t, str> {
        clean(text, self.ascii)
    }

    pub fn blank(&mut self) -> io::Result<()> {
        self.out.write_all(b"\n")
    }

    /// Writes one line without wrapping it. This is for commands, which could not be copied if they were wrapped.
    pub fn line(&mut self, indent: usize, style: Style, text: &str) -> io::Result<()> {
        let text = clean(text, self.ascii).into_owned();
        self.write_line(
            indent,
            &[Stretch {
                style,
                link: None,
                text,
            }],
        )
    }

    /// Writes spans on one line without wrapping it.
    pub fn whole(&mut self, spans: &[Span<'_>]) -> io::Result<()> {
        let line: Word = spans
            .iter()
            .map(|span| self.stretch(span, &clean(&span.text, self.ascii)))
            .collect();
        self.write_line(0, &line)
    }

    /// Writes items side by side, with a dot between them. Lines break only between items.
    pub fn items(&mut self, indent: Indent, items: Vec<Span<'_>>) -> io::Result<()> {
        let between = format!(" {}", self.symbol(Symbol::Between));
        let mut spans = Vec::new();
        let last = items.len().saturating_sub(1);
        for (index, item) in items.into_iter().enumerate() {
            spans.push(Span {
                solid: true,
                ..item
            });
            if index != last {
                spans.push(Span::solid(Style::Faint, between.clone()));
                spans.push(Span::plain(" "));
            }
        }
        self.flow(indent, &spans)
    }

    /// Writes prose, and wraps it at spaces.
    pub fn flow(&mut self, indent: Indent, spans: &[Span<'_>]) -> io::Result<()> {
        let Indent(first_indent, wrap_indent) = indent;
        let mut line = Line::new(first_indent);

        for word in self.split_into_words(spans) {
            if !line.stretches.is_empty() {
                let width: usize = word.iter().map(|stretch| columns(&stretch.text)).sum();
                let width_with_word = line.width + " ".len() + width;
                if width_with_word <= self.room(line.indent).max(1) {
                    line.push(" ", &Stretch::space());
                } else {
                    self.break_line(&mut line, wrap_indent)?;
                }
            }
            for stretch in &word {
                self.append(&mut line, stretch, wrap_indent)?;
            }
        }

        if !line.stretches.is_empty() {
            self.write_line(line.indent, &line.stretches)?;
        }
        Ok(())
    }

    /// Appends part of a word. A word that is wider than the page is split across lines.
    fn append(&mut self, line: &mut Line, stretch: &Stretch, wrap_indent: usize) -> io::Result<()> {
        let mut rest = stretch.text.as_str();
        loop {
            let room = self.room(line.indent);
            // An indentation may take up the whole page. A line then still gets one column, so that the loop ends.
            if !is_wider(rest, room.max(1).saturating_sub(line.width)) {
                line.push(rest, stretch);
                return Ok(());
            }

            // `head` has at least one character. If even that does not fit, it waits for the next line, unless this one is empty.
            let (head, tail) = split_at_column(rest, room.saturating_sub(line.width));
            if line.width == 0 || line.width + columns(head) <= room {
                line.push(head, stretch);
                rest = tail;
            }
            self.break_line(line, wrap_indent)?;
        }
    }

    fn break_line(&mut self, line: &mut Line, next_indent: usize) -> io::Result<()> {
        self.write_line(line.indent, &line.stretches)?;
        *line = Line::new(next_indent);
        Ok(())
    }

    fn stretch(&self, span: &Span<'_>, text: &str) -> Stretch {
        let link = if self.links { span.link.clone() } else { None };
        Stretch {
            style: span.style,
            link,
            text: text.to_owned(),
        }
    }

    fn split_into_words(&self, spans: &[Span<'_>]) -> Vec<Word> {
        let mut words: Vec<Word> = vec![Word::new()];
        for span in spans {
            let text = clean(&span.text, self.ascii);
            let pieces = if span.solid {
                vec![text.as_ref()]
            } else {
                text.split(' ').collect()
            };
            for (index, piece) in pieces.into_iter().enumerate() {
                // Only a space starts a word, so the first piece continues the last word of the previous span.
                if index > 0 {
                    words.push(Word::new());
                }
                if let Some(word) = words.last_mut() {
                    word.push(self.stretch(span, piece));
                }
            }
        }
        words
    }

    fn write_line(&mut self, indent: usize, line: &[Stretch]) -> io::Result<()> {
        let mut shown = " ".repeat(indent);
        for Stretch { style, link, text } in line.iter().filter(|stretch| !stretch.text.is_empty())
        {
            let styled = self.color && *style != Style::Plain && !text.trim().is_empty();
            // OSC 8 starts a link, and ends it with an empty URL.
            if let Some(link) = link {
                shown.push_str(&format!("\u{1b}]8;;{link}\u{1b}\\"));
            }
            if styled {
                shown.push_str(&format!("\u{1b}[{}m{text}\u{1b}[0m", style.code()));
            } else {
                shown.push_str(text);
            }
            if link.is_some() {
                shown.push_str("\u{1b}]8;;\u{1b}\\");
            }
        }
        writeln!(self.out, "{}", shown.trim_end())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn flowed(width: u16, color: bool, spans: &[Span<'_>]) -> String {
        let mut out = Vec::new();
        let terminal = Terminal {
            width,
            color,
            ..Terminal::PLAIN
        };
        ReportWriter::new(&mut out, terminal)
            .flow(Indent(2, 4), spans)
            .unwrap();
        String::from_utf8(out).unwrap()
    }

    #[test]
    fn a_text_leads_to_its_page_where_the_terminal_follows_links() {
        let shown = |links| {
            let mut out = Vec::new();
            let terminal = Terminal {
                links,
                ..Terminal::PLAIN
            };
            let span = Span::link(
                Style::Plain,
                "swarm/lost-quorum",
                "https://example.com/quorum",
            );
            ReportWriter::new(&mut out, terminal)
                .flow(Indent(0, 0), &[span])
                .unwrap();
            String::from_utf8(out).unwrap()
        };
        assert_eq!(shown(false), "swarm/lost-quorum\n");
        let link = "\u{1b}]8;;https://example.com/quorum\u{1b}\\";
        assert_eq!(
            shown(true),
            format!("{link}swarm/lost-quorum\u{1b}]8;;\u{1b}\\\n")
        );
    }

    #[test]
    fn no_line_is_wider_than_the_page() {
        let text = format!(
            "one 節点節点 {} {} end",
            "word ".repeat(40),
            "節".repeat(120)
        );
        for line in flowed(40, false, &[Span::plain(text)]).lines() {
            assert!(columns(line) <= 40, "{line}");
        }
    }

    #[test]
    fn nothing_is_lost_by_wrapping() {
        let text = format!("{} {}", "a bc def ".repeat(20).trim(), "x".repeat(200));
        let squeezed = |text: &str| text.replace([' ', '\n'], "");
        assert_eq!(
            squeezed(&flowed(40, false, &[Span::plain(text.as_str())])),
            squeezed(&text)
        );
    }

    #[test]
    fn colour_takes_no_room() {
        let text = "several words ".repeat(12);
        let spans = [
            Span::new(Style::Red, text.as_str()),
            Span::solid(Style::Bold, "and more"),
        ];
        let plain = flowed(60, false, &spans);
        let mut painted = flowed(60, true, &spans);
        assert!(painted.contains("\u{1b}[1;31m"));
        for code in ["\u{1b}[1;31m", "\u{1b}[1m", "\u{1b}[0m"] {
            painted = painted.replace(code, "");
        }
        let trimmed = |text: &str| {
            text.lines()
                .map(str::trim_end)
                .collect::<Vec<_>>()
                .join("\n")
        };
        assert_eq!(trimmed(&painted), trimmed(&plain));
    }

    #[test]
    fn a_solid_stretch_stays_together() {
        let lead = "x".repeat(30);
        let shown = flowed(
            40,
            false,
            &[
                Span::plain(lead),
                Span::plain(" "),
                Span::solid(Style::Plain, "kept as one"),
            ],
        );
        assert!(shown.ends_with("    kept as one\n"), "{shown}");
    }

    #[test]
    fn untrusted_text_cannot_paint() {
        assert_eq!(
            flowed(40, true, &[Span::plain("a\u{1b}[31mb")]),
            "  a\\u{1b}[31mb\n"
        );
    }
}
