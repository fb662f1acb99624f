//! Parses a log file in two passes: the first parses each line, and the second goes backwards to complete the timestamps.
//!
//! A line's outer layer is the header that syslog or the journal adds. An engine that writes to the file itself has none.

use super::escape::unescape_controls;
use super::journal::{self, Message, Record};
use super::logrus::{self, Inner};
use super::relevance::{Relevance, begins_crash, lost_count, relevance};
use super::stamp::{Calendar, Stamp};
use super::syslog::{self, Outer, unfolded};
use crate::system::log::{Line, Log, LostLines, Program};
use jiff::Timestamp;

/// What is needed to date the lines of a log file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Reading {
    /// When the file was last written; dates the lines without a year. Now, if unknown.
    pub written: Timestamp,
    /// The offset of the log's clock from UTC in seconds, for stamps without a zone. Engine lines beside them are more
    /// reliable and take precedence.
    pub offset_seconds: i32,
    /// Older lines are left out.
    pub since: Option<Timestamp>,
}

/// Reads a log file, or the part of it that a [`LineFilter`](super::LineFilter) kept.
///
/// The lines keep the order of the file. Lines of other programs and lines that cannot be parsed are left out.
pub fn read(file: &str, text: &str, reading: &Reading) -> Log {
    let mut reader = FileReader {
        file,
        items: Vec::new(),
        previous_index: None,
        engine_owns_file: false,
    };
    for (line, number) in text.lines().zip(1..) {
        reader.add_line(number, syslog::trimmed(line));
    }
    reader.finish(reading)
}

/// A file that is being read.
struct FileReader<'a> {
    file: &'a str,
    items: Vec<(Option<Stamp>, Item)>,
    /// The index in `items` of the previous line, if that line was kept.
    previous_index: Option<usize>,
    /// Whether an engine writes to the file directly, so that any line may be its own.
    engine_owns_file: bool,
}

enum Item {
    Line(Line),
    LostLines(LostLines),
}

/// The position and the outer layer of a message.
struct Origin<'a> {
    number: u32,
    stamp: Option<Stamp>,
    host: Option<&'a str>,
    pid: Option<u32>,
    /// Whether the outer layer has cut off the end of the message.
    is_cut: bool,
}

impl FileReader<'_> {
    fn add_line(&mut self, number: u32, line: &str) {
        if line.is_empty() || syslog::is_separator(line) {
            return;
        }

        let previous_index = self.previous_index.take();
        if journal::is_record(line) {
            if journal::is_relevant(line) {
                self.add_journal_record(number, line);
            }
        } else if let Some(outer) = Outer::parse(line) {
            // A syslog header shows that the engine is not writing to the file directly.
            self.engine_owns_file = false;
            match outer.repeats() {
                Some(times) => self.add_repetitions(previous_index, times),
                None => self.add_syslog_line(number, &outer),
            }
        } else {
            self.add_bare_line(number, line);
        }
    }

    /// A line with an outer layer of syslog or `journalctl`.
    fn add_syslog_line(&mut self, number: u32, outer: &Outer<'_>) {
        let Some(relevance) = relevance(outer.tag, outer.text) else {
            return;
        };
        let stamp = Stamp::parse(outer.stamp);
        let origin = Origin {
            number,
            stamp,
            host: outer.host,
            pid: outer.pid,
            is_cut: false,
        };
        self.add_message(origin, relevance, outer.text);
    }

    /// A line of `journalctl -o json`.
    fn add_journal_record(&mut self, number: u32, line: &str) {
        let Some(record) = Record::read(line) else {
            return;
        };
        let host = record.host();
        let origin = Origin {
            number,
            stamp: record.at().map(Stamp::Exact),
            host: host.as_deref(),
            pid: record.pid(),
            is_cut: record.is_cut(),
        };

        match record.message() {
            Some(Message::Text(text)) => {
                if let Some(relevance) = relevance(&record.tag(), &text) {
                    self.add_message(origin, relevance, &text);
                }
            }
            Some(Message::TooLong) => {
                // The text is missing, so only the tag can show that the message mattered.
                if let Some(Relevance::Line(program)) = relevance(&record.tag(), "") {
                    let count = Some(1);
                    self.add_lost_lines(
                        origin,
                        Some(program),
                        count,
                        "a message too long for journalctl without --all",
                    );
                }
            }
            None => {}
        }
    }

    /// A line without an outer layer, or with an unknown one.
    fn add_bare_line(&mut self, number: u32, line: &str) {
        let origin = Origin {
            number,
            stamp: None,
            host: None,
            pid: None,
            is_cut: false,
        };
        let engine = Relevance::Line(Program::Engine);
        // After one line that is clearly the engine's, the following lines count as its own too, such as those of a stack trace.
        if logrus::is_logrus(line) || logrus::is_terminal(line) || begins_crash(line) {
            self.engine_owns_file = true;
        }

        if self.engine_owns_file {
            self.add_message(origin, engine, line);
        } else if let Some(at) = line.find("time=\"")
            && line[..at].contains("docker")
            && line[at..].contains("\" level=")
        {
            // An unknown header that mentions docker precedes an engine line, so drop the header.
            self.add_message(origin, engine, &line[at..]);
        }
    }

    fn add_message(&mut self, origin: Origin<'_>, relevance: Relevance, text: &str) {
        let program = match relevance {
            Relevance::Line(program) => program,
            Relevance::Lost(program) => {
                return self.add_lost_lines(origin, program, lost_count(text), text);
            }
        };

        let (repeated, text) = unfolded(text);
        let inner = match program {
            Program::Kernel => Inner::plain(without_uptime(text)),
            Program::Systemd => Inner::plain(text),
            Program::Engine | Program::Containerd => Inner::read(text),
        };

        self.previous_index = Some(self.items.len());
        self.items.push((
            origin.stamp,
            Item::Line(Line {
                file: self.file.to_owned(),
                number: origin.number,
                at: inner.at,
                host: origin.host.map(str::to_owned),
                program,
                pid: origin.pid,
                level: inner.level,
                message: inner.message,
                fields: inner.fields,
                repeated,
                truncated: inner.truncated || origin.is_cut,
            }),
        ));
    }

    fn add_lost_lines(
        &mut self,
        origin: Origin<'_>,
        program: Option<Program>,
        count: Option<u64>,
        text: &str,
    ) {
        let text = unescape_controls(text).trim_end().to_owned();
        let lost = LostLines {
            file: self.file.to_owned(),
            number: origin.number,
            at: None,
            program,
            count,
            text,
        };
        self.items.push((origin.stamp, Item::LostLines(lost)));
    }

    /// Adds the count of a `last message repeated N times` to the previous line, if that line was kept.
    fn add_repetitions(&mut self, previous_index: Option<usize>, times: u32) {
        if let Some(index) = previous_index
            && let Some((_, Item::Line(line))) = self.items.get_mut(index)
        {
            line.repeated = line.repeated.saturating_add(times);
        }
        // A further `last message repeated` refers to the same line.
        self.previous_index = previous_index;
    }

    /// Dates the lines, and drops those before `reading.since`.
    fn finish(mut self, reading: &Reading) -> Log {
        let mut calendar = Calendar::new(reading.written, reading.offset_seconds);
        for (stamp, item) in self.items.iter_mut().rev() {
            let at = item.time_mut();
            *at = calendar.resolve(*stamp, *at);
        }

        let mut log = Log::default();
        // A line without a time is as old as the one before.
        let mut last_time = None;
        for (_, mut item) in self.items {
            last_time = item.time_mut().or(last_time);
            if let (Some(at), Some(since)) = (last_time, reading.since)
                && at < since
            {
                continue;
            }
            match item {
                Item::Line(line) => log.lines.push(line),
                Item::LostLines(lost) => log.lost.push(lost),
            }
        }
        log
    }
}

impl Item {
    fn time_mut(&mut self) -> &mut Option<Timestamp> {
        match self {
            Self::Line(line) => &mut line.at,
            Self::LostLines(lost) => &mut lost.at,
        }
    }
}

/// The kernel's message without the `[12345.678901] ` that klogd leaves before it.
fn without_uptime(text: &str) -> &str {
    if let Some(rest) = text.strip_prefix('[')
        && let Some((uptime, message)) = rest.split_once("] ")
        && uptime
            .bytes()
            .all(|byte| matches!(byte, b'0'..=b'9' | b'.' | b' '))
    {
        return message;
    }
    text
}
