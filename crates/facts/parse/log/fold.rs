//! Shortens a long log: of lines that are alike only some are kept, with the number of the others.

use super::kinds::Kinds;
use super::syslog::{self, Outer};
use super::{Reading, logrus, read, select};
use crate::parse::lossy;
use jiff::Timestamp;
use memchr::memmem;
use std::collections::VecDeque;

/// How many lines of a series are kept as they are, at its beginning and again at its end.
const EACH: usize = 8;

/// A series of more lines is the routine of a busy engine, and of it only so many are kept at each end.
const ROUTINE: (u32, usize) = (500, 2);

/// After so many bytes of other lines a series is over, so that each burst keeps its beginning and its end.
const PAUSE: usize = 1 << 20;

/// What a syslog daemon writes that folds lines itself.
const FOLDED: &[u8] = b"message repeated ";

/// Adds the lines of a part of a log, which have to be relevant ones, as a [`Folder`] leaves them.
pub fn fold(lines: &[u8], into: &mut Vec<u8>) {
    let mut folder = Folder::default();
    select::lines(lines).for_each(|line| folder.line(line));
    folder.finish(into);
}

/// Where many lines are alike, the first and the last of them stay, and one stands for those between, as rsyslog writes it:
/// `message repeated 812 times: [ text]`. [`read`] takes it for as many lines. The others are never parsed or stored.
#[derive(Default)]
pub struct Folder {
    kinds: Kinds,
    /// The present series of each kind.
    series: Vec<Series>,
    /// What is left of the series that are over.
    kept: Vec<Placed>,
    /// The kind of the last line, unless that is in `kept`.
    last: Option<usize>,
    /// How many bytes were added.
    at: usize,
    held: usize,
}

/// A line with its position among all that were added.
type Placed = (usize, Vec<u8>);

/// Lines of one kind that follow each other closely.
#[derive(Default)]
struct Series {
    /// The first lines, with the one that stands for the dropped ones; all of them where none can.
    first: Vec<Placed>,
    last: VecDeque<Placed>,
    dropped: u32,
    is_foldable: bool,
}

impl Folder {
    /// Adds the lines that [`select`](super::select()) takes of a piece of a log.
    pub fn add(&mut self, piece: &[u8]) {
        select::relevant(piece, |line| self.line(line));
    }

    /// About how many bytes of lines it has stored.
    pub fn held(&self) -> usize {
        self.held
    }

    /// Adds what is left of the lines, in their order.
    pub fn finish(mut self, into: &mut Vec<u8>) {
        self.series.into_iter().for_each(|series| series.end(&mut self.kept));
        self.kept.sort_by_key(|(at, _)| *at);
        self.kept.iter().for_each(|(_, line)| select::add(line, into));
    }

    fn line(&mut self, line: &[u8]) {
        let at = self.at;
        self.at += line.len();
        let number = match self.kinds.known(line) {
            Some(number) => number,
            None if memmem::find(line, FOLDED).is_some() => return self.repetition(at, line),
            None => self.kinds.number(line),
        };
        if number == self.series.len() {
            self.series.push(Series::default());
        }
        self.last = Some(number);
        let series = &mut self.series[number];
        if series.last.back().or(series.first.last()).is_some_and(|(last, _)| at - last > PAUSE) {
            std::mem::take(series).end(&mut self.kept);
        }
        self.held += series.add(at, line);
    }

    /// Keeps a line that counts repetitions, and the one before if it refers to that.
    fn repetition(&mut self, at: usize, line: &[u8]) {
        if let Some(number) = self.last.take().filter(|_| syslog::repeats_last(&lossy(line))) {
            let series = &mut self.series[number];
            self.kept.extend(series.last.pop_back().or_else(|| series.first.pop()));
        }
        self.held += line.len();
        self.kept.push((at, line.to_vec()));
    }
}

impl Series {
    /// Returns how many more bytes it stores.
    fn add(&mut self, at: usize, line: &[u8]) -> usize {
        if self.first.len() <= EACH || !self.is_foldable {
            self.is_foldable = self.first.len() == EACH && folded(line, 2).is_some();
            self.first.push((at, line.to_vec()));
            return line.len();
        }
        let oldest = if self.last.len() == EACH { self.last.pop_front() } else { None };
        let (added, mut bytes) = oldest.map_or((line.len(), Vec::new()), |(_, bytes)| (0, bytes));
        self.dropped += u32::from(added == 0);
        bytes.clear();
        bytes.extend_from_slice(line);
        self.last.push_back((at, bytes));
        added
    }

    fn end(mut self, kept: &mut Vec<Placed>) {
        if self.dropped > 0 {
            let each = if self.dropped > ROUTINE.0 { ROUTINE.1 } else { EACH };
            let surplus = self.first.drain(each + 1..).len()
                + self.last.drain(..self.last.len().saturating_sub(each)).len();
            let times = self.dropped + surplus as u32 + 1;
            if let Some((_, line)) = self.first.last_mut()
                && let Some(folded) = folded(line, times)
            {
                *line = folded.into_bytes();
            }
        }
        kept.extend(self.first.into_iter().chain(self.last));
    }
}

/// A line that stands for so many; `None` if it would not be read as that.
fn folded(line: &[u8], times: u32) -> Option<String> {
    let line = std::str::from_utf8(line).ok()?.trim_end_matches(['\n', '\r']);
    let text = match Outer::open(line) {
        Some(outer) => outer.text,
        None if logrus::is_logrus(line) && !line.starts_with('{') => line,
        None => return None,
    };
    let before = line.strip_suffix(text)?;
    let folded = format!("{before}message repeated {times} times: [ {text}]\n");
    let reading = Reading { written: Timestamp::UNIX_EPOCH, offset_seconds: 0, since: None };
    // An engine without an outer layer is known by the lines before.
    let is_read = before.is_empty()
        || matches!(&read("", &folded, &reading).lines[..], [line] if line.repeated == times);
    is_read.then_some(folded)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::log::Line;

    fn lines(log: &str) -> Vec<Line> {
        let written = "2026-08-03T00:00:00Z".parse().unwrap();
        read("messages", log, &Reading { written, offset_seconds: 0, since: None }).lines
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
            let stamp =
                if before.is_empty() { String::new() } else { at.strftime("%b %e %H:%M:%S ").to_string() };
            format!("{stamp}{before}time=\"{at}\" level=error msg=\"{}\"\n", message(number))
        };
        (0..1000).map(line).collect()
    }

    #[test]
    fn counts_stay_and_so_do_the_first_and_the_last() {
        for before in ["h dockerd[42]: ", "h docker.dockerd[42]: ", "h root: ", ""] {
            let log = log(before, |number| format!("task {:025} of 192.0.2.{} failed", number, number % 3));
            let short = fold(&log);
            assert!(
                short.lines().take(24).eq(log.lines().take(24)) && short.lines().last() == log.lines().last()
            );
            let (all, some) = (lines(&log), lines(&short));
            assert_eq!(some.len(), 3 * (2 * EACH + 1), "{before}");
            for peer in ["192.0.2.0", "192.0.2.1", "192.0.2.2"] {
                let count = |lines: &[Line]| -> u32 {
                    lines.iter().filter(|line| line.message.contains(peer)).map(|line| line.repeated).sum()
                };
                assert_eq!(count(&some), count(&all));
            }
        }
    }

    #[test]
    fn a_burst_keeps_its_ends_and_routine_only_its_count() {
        let line =
            |message: &str, number: usize| format!("Aug  2 10:11:12 h dockerd[42]: {message} {number:025}\n");
        let burst = |from: usize| (from..from + 30).map(|number| line("session failed", number));
        let routine = (0..20_000).map(|number| line("shim disconnected", number));
        let mut log: String = burst(0).chain(routine).chain(burst(30)).collect();
        log += "Aug  2 10:11:13 h last message repeated 5 times\n";
        let (mut folder, mut short) = (Folder::default(), Vec::new());
        folder.add(log.as_bytes());
        folder.finish(&mut short);
        let short = String::from_utf8(short).unwrap();
        assert!(
            [0, 29, 30, 59].iter().all(|number| short.contains(&line("session failed", *number))),
            "{short}"
        );
        let of = |start: &str| {
            let lines = lines(&short).into_iter().filter(|line| line.message.starts_with(start));
            lines.fold((0, 0), |(kept, all), line| (kept + 1, all + line.repeated))
        };
        assert_eq!((of("session").1, of("shim")), (65, (2 * ROUTINE.1 + 1, 20_000)));
    }

    #[test]
    fn what_differs_in_more_than_numbers_stays() {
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
        assert!(short.contains("netPeers:7") && short.contains("healthscore:4"), "{short}");
        let kept = lines(&short);
        assert_eq!(kept.len(), 2 * ROUTINE.1 + 3);
        assert_eq!(kept.iter().map(|line| line.repeated).sum::<u32>(), 1000);
    }

    #[test]
    fn leaves_what_is_folded_or_cannot_be() {
        let repeated =
            "Aug  2 10:11:12 h dockerd[42]: x\nAug  2 10:11:13 h last message repeated 2 times\n".repeat(50);
        let lost = "Aug  2 10:11:12 h systemd-journald[1]: Suppressed 1234 messages from docker.service\n"
            .repeat(50);
        let record = "{\"__REALTIME_TIMESTAMP\":\"1785658272123456\",\"SYSLOG_IDENTIFIER\":\"dockerd\",\"MESSAGE\":\"x\"}\n";
        for log in [repeated, lost, record.repeat(50)] {
            assert_eq!(fold(&log), log);
        }
    }
}
