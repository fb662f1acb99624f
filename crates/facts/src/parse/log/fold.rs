//! Shortens a long log by replacing most of a series of similar lines with their count.
//!
//! Each line gets a kind, which is shared by lines that differ only in times and IDs. Lines of one kind that follow each other
//! closely form a series. Of a series of 100 lines, the first 8 and the last 8 are kept, and the 9th is rewritten to count the 84
//! in between.

use super::kinds::Kinds;
use super::syslog::{self, Outer};
use super::{Reading, logrus, read, select};
use crate::parse::lossy;
use jiff::Timestamp;
use memchr::memmem;
use std::collections::VecDeque;

/// How many lines of a series are kept at its beginning, and again at its end.
const KEPT_AT_EACH_END: usize = 8;
/// A series that drops more lines than this is the routine of a busy engine, so fewer of its lines are kept.
const ROUTINE_THRESHOLD: u32 = 500;
const ROUTINE_KEPT_AT_EACH_END: usize = 2;
/// A series ends after so many bytes of other lines, so that each burst keeps its own beginning and end.
const MAX_GAP_BYTES: usize = 1 << 20;
/// Marks a line that the syslog daemon has already folded.
const REPETITION_MARK: &[u8] = b"message repeated ";

/// Folds lines that are all relevant, and appends the result.
pub fn fold(lines: &[u8], into: &mut Vec<u8>) {
    let mut folder = Folder::default();
    for line in select::lines(lines) {
        folder.add_line(line);
    }
    folder.finish(into);
}

/// Keeps the first and the last lines of each series of similar lines. One line replaces those between them, in the form that
/// rsyslog uses and [`read`] understands: `message repeated 812 times: [ text]`. The dropped lines are never parsed.
#[derive(Default)]
pub struct Folder {
    kinds: Kinds,
    /// The unfinished series of each kind, by the number of the kind.
    open_series: Vec<Series>,
    /// The lines that are certain to be written, in no order.
    kept: Vec<StoredLine>,
    /// The kind of the previous line, as long as that line is in an open series.
    previous_kind: Option<usize>,
    bytes_read: usize,
    bytes_stored: usize,
}

struct StoredLine {
    /// Its position in the input, which restores the order at the end.
    offset: usize,
    text: Vec<u8>,
}

/// Lines of one kind that follow each other closely.
#[derive(Default)]
struct Series {
    /// The first lines, and one more that is later rewritten to state the number of dropped lines. If that line cannot be rewritten,
    /// the series is not folded and all its lines go here.
    head: Vec<StoredLine>,
    /// The latest lines.
    tail: VecDeque<StoredLine>,
    dropped: u32,
    is_foldable: bool,
}

impl Folder {
    /// Adds the lines that [`select`](super::select()) takes from a piece of a log.
    pub fn add(&mut self, piece: &[u8]) {
        select::for_each_relevant_line(piece, |line| self.add_line(line));
    }

    /// Estimates how many bytes of lines are stored.
    pub fn held(&self) -> usize {
        self.bytes_stored
    }

    /// Appends the remaining lines in their original order.
    pub fn finish(mut self, into: &mut Vec<u8>) {
        for series in self.open_series {
            series.close(&mut self.kept);
        }
        self.kept.sort_by_key(|line| line.offset);
        for line in &self.kept {
            select::append_line(&line.text, into);
        }
    }

    fn add_line(&mut self, text: &[u8]) {
        let offset = self.bytes_read;
        self.bytes_read += text.len();
        // A line that is already folded has its own count, so it joins no series. Such a line never gets a shape, so the search
        // for the mark is needed only if no shape fits.
        let kind = match self.kinds.find_by_shape(text) {
            Some(kind) => kind,
            None if memmem::find(text, REPETITION_MARK).is_some() => {
                return self.keep_repetition(offset, text);
            }
            None => self.kinds.find_or_insert(text),
        };

        // Kinds are numbered consecutively, so a new kind has the next index.
        if kind == self.open_series.len() {
            self.open_series.push(Series::default());
        }
        self.previous_kind = Some(kind);

        let series = &mut self.open_series[kind];
        if series
            .latest()
            .is_some_and(|latest| offset - latest.offset > MAX_GAP_BYTES)
        {
            std::mem::take(series).close(&mut self.kept);
        }
        self.bytes_stored += series.push(offset, text);
    }

    /// Keeps a line that counts repetitions. `last message repeated` needs the line before it too.
    fn keep_repetition(&mut self, offset: usize, text: &[u8]) {
        if let Some(kind) = self.previous_kind.take()
            && syslog::repeats_last(&lossy(text))
        {
            self.kept.extend(self.open_series[kind].take_latest());
        }
        self.bytes_stored += text.len();
        self.kept.push(StoredLine {
            offset,
            text: text.to_vec(),
        });
    }
}

impl Series {
    fn latest(&self) -> Option<&StoredLine> {
        self.tail.back().or(self.head.last())
    }

    fn take_latest(&mut self) -> Option<StoredLine> {
        self.tail.pop_back().or_else(|| self.head.pop())
    }

    /// Adds a line, and returns by how many bytes the series has grown.
    fn push(&mut self, offset: usize, text: &[u8]) -> usize {
        let head_has_room = self.head.len() <= KEPT_AT_EACH_END;
        if head_has_room || !self.is_foldable {
            // Only the line right after the kept ones can carry the count, so that line decides for the series.
            self.is_foldable = self.head.len() == KEPT_AT_EACH_END && can_carry_count(text);
            self.head.push(StoredLine {
                offset,
                text: text.to_vec(),
            });
            return text.len();
        }

        // A full tail drops its oldest line.
        if self.tail.len() == KEPT_AT_EACH_END
            && let Some(mut oldest) = self.tail.pop_front()
        {
            // Most lines of a busy log come here, so the buffer is reused.
            oldest.offset = offset;
            text.clone_into(&mut oldest.text);
            self.tail.push_back(oldest);
            self.dropped += 1;
            return 0;
        }
        self.tail.push_back(StoredLine {
            offset,
            text: text.to_vec(),
        });
        text.len()
    }

    /// Writes the count into the last line of the head, and moves all lines to `kept`.
    fn close(mut self, kept: &mut Vec<StoredLine>) {
        if self.dropped > ROUTINE_THRESHOLD {
            self.shorten_ends_to(ROUTINE_KEPT_AT_EACH_END);
        }
        if self.dropped > 0
            && let Some(carrier) = self.head.last_mut()
            // The count includes the line that carries it.
            && let Some(text) = with_count(&carrier.text, self.dropped + 1)
        {
            carrier.text = text.into_bytes();
        }
        kept.extend(self.head);
        kept.extend(self.tail);
    }

    fn shorten_ends_to(&mut self, lines: usize) {
        // The head keeps one more line, which carries the count.
        while self.head.len() > lines + 1 {
            self.head.pop();
            self.dropped += 1;
        }
        while self.tail.len() > lines {
            self.tail.pop_front();
            self.dropped += 1;
        }
    }
}

fn can_carry_count(line: &[u8]) -> bool {
    const SAMPLE_COUNT: u32 = 2;
    with_count(line, SAMPLE_COUNT).is_some()
}

/// Rewrites a line as `message repeated N times`. Returns `None` if the parser would not read the count back.
fn with_count(line: &[u8], times: u32) -> Option<String> {
    let line = std::str::from_utf8(line)
        .ok()?
        .trim_end_matches(['\n', '\r']);
    let message = match Outer::parse(line) {
        Some(outer) => outer.text,
        // Without a syslog header, only logrus's text format is folded, and its JSON format is not.
        None if logrus::is_logrus(line) && !line.starts_with('{') => line,
        None => return None,
    };

    let header = line.strip_suffix(message)?;
    let folded = format!("{header}message repeated {times} times: [ {message}]\n");
    // Without a syslog header the parser knows the engine by earlier lines, so this one cannot be tried alone.
    if header.is_empty() {
        return Some(folded);
    }

    // Parse the folded line as a trial. The file name and the time do not matter for that.
    let reading = Reading {
        written: Timestamp::UNIX_EPOCH,
        offset_seconds: 0,
        since: None,
    };
    match &read("", &folded, &reading).lines[..] {
        [parsed] if parsed.repeated == times => Some(folded),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::system::log::Line;

    fn lines(log: &str) -> Vec<Line> {
        let written = "2026-08-03T00:00:00Z".parse().unwrap();
        read(
            "messages",
            log,
            &Reading {
                written,
                offset_seconds: 0,
                since: None,
            },
        )
        .lines
    }

    fn fold(log: &str) -> String {
        let mut folded = Vec::new();
        super::fold(log.as_bytes(), &mut folded);
        String::from_utf8(folded).unwrap()
    }

    /// A line a second, with this before the engine's own text.
    fn log(before: &str, message: impl Fn(i64) -> String) -> String {
        let line = |number| {
            let at = Timestamp::from_second(1_785_600_000 + number).unwrap();
            let stamp = if before.is_empty() {
                String::new()
            } else {
                at.strftime("%b %e %H:%M:%S ").to_string()
            };
            format!(
                "{stamp}{before}time=\"{at}\" level=error msg=\"{}\"\n",
                message(number)
            )
        };
        (0..1000).map(line).collect()
    }

    #[test]
    fn counts_stay_and_so_do_the_first_and_the_last() {
        for before in ["h dockerd[42]: ", "h docker.dockerd[42]: ", "h root: ", ""] {
            let log = log(before, |number| {
                format!("task {:025} of 192.0.2.{} failed", number, number % 3)
            });
            let short = fold(&log);
            assert!(
                short.lines().take(24).eq(log.lines().take(24))
                    && short.lines().last() == log.lines().last()
            );
            let (all, some) = (lines(&log), lines(&short));
            assert_eq!(some.len(), 3 * (2 * KEPT_AT_EACH_END + 1), "{before}");
            for peer in ["192.0.2.0", "192.0.2.1", "192.0.2.2"] {
                let count = |lines: &[Line]| -> u32 {
                    lines
                        .iter()
                        .filter(|line| line.message.contains(peer))
                        .map(|line| line.repeated)
                        .sum()
                };
                assert_eq!(count(&some), count(&all));
            }
        }
    }

    #[test]
    fn a_burst_keeps_its_ends_and_routine_only_its_count() {
        let line = |message: &str, number: usize| {
            format!("Aug  2 10:11:12 h dockerd[42]: {message} {number:025}\n")
        };
        let burst = |from: usize| (from..from + 30).map(|number| line("session failed", number));
        let routine = (0..20_000).map(|number| line("shim disconnected", number));
        let mut log: String = burst(0).chain(routine).chain(burst(30)).collect();
        log += "Aug  2 10:11:13 h last message repeated 5 times\n";
        let (mut folder, mut short) = (Folder::default(), Vec::new());
        folder.add(log.as_bytes());
        folder.finish(&mut short);
        let short = String::from_utf8(short).unwrap();
        assert!(
            [0, 29, 30, 59]
                .iter()
                .all(|number| short.contains(&line("session failed", *number))),
            "{short}"
        );
        let kept_and_counted = |start: &str| {
            let lines = lines(&short)
                .into_iter()
                .filter(|line| line.message.starts_with(start));
            lines.fold((0, 0), |(kept, all), line| (kept + 1, all + line.repeated))
        };
        let (_, session_failures) = kept_and_counted("session");
        assert_eq!(session_failures, 65);
        assert_eq!(
            kept_and_counted("shim"),
            (2 * ROUTINE_KEPT_AT_EACH_END + 1, 20_000)
        );
    }

    #[test]
    fn lines_that_differ_in_a_short_number_or_a_name_stay() {
        let names = ["alpha", "beta", "gamma"];
        let log = log("h dockerd[42]: ", |number| {
            format!("exit code {number:03} of {}", names[number as usize % 3])
        });
        assert_eq!(fold(&log), log);
    }

    #[test]
    fn statistics_of_gossip_differ_only_by_their_peers_and_their_health() {
        let log = log("h dockerd[42]: ", |number| {
            let figures = match number {
                500 => "healthscore:4 (connectivity issues)".to_owned(),
                _ => format!(
                    "netID:{number:025} leaving:false netPeers:{} entries:{} Queue qLen:{}+0 netMsg/s:{}",
                    if number == 400 { 7 } else { 3 },
                    number % 90,
                    number % 7,
                    number % 11
                ),
            };
            format!("NetworkDB stats h(3a5f0c2b7d11) - {figures}")
        });
        let short = fold(&log);
        assert!(
            short.contains("netPeers:7") && short.contains("healthscore:4"),
            "{short}"
        );
        let kept = lines(&short);
        assert_eq!(kept.len(), 2 * ROUTINE_KEPT_AT_EACH_END + 3);
        assert_eq!(kept.iter().map(|line| line.repeated).sum::<u32>(), 1000);
    }

    #[test]
    fn leaves_what_is_folded_or_cannot_be() {
        let repeated =
            "Aug  2 10:11:12 h dockerd[42]: x\nAug  2 10:11:13 h last message repeated 2 times\n"
                .repeat(50);
        let lost =
            "Aug  2 10:11:12 h systemd-journald[1]: Suppressed 1234 messages from docker.service\n"
                .repeat(50);
        let record = "{\"__REALTIME_TIMESTAMP\":\"1785658272123456\",\"SYSLOG_IDENTIFIER\":\"dockerd\",\"MESSAGE\":\"x\"}\n";
        for log in [repeated, lost, record.repeat(50)] {
            assert_eq!(fold(&log), log);
        }
    }
}
