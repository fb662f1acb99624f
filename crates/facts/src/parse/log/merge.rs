//! Joins the logs of several files into one.

use crate::system::log::{Line, Log, LostLines, Program};
use jiff::Timestamp;
use std::collections::{BTreeMap, HashMap};

/// Merges logs in chronological order.
///
/// A line without a time stays after its predecessor. So does a line whose time is the predecessor's without the fraction: the lines
/// of a crash have only syslog's `10:11:12`, and must not be sorted before the engine's last line at `10:11:12.345`.
///
/// A line that two files have, as with journald and rsyslog side by side, is kept once. A line that one file has twice is kept twice.
pub fn merge(logs: Vec<Log>) -> Log {
    let (lines, lost) = logs.into_iter().map(|log| (log.lines, log.lost)).unzip();
    Log {
        lines: merge_items(lines, line_key),
        lost: merge_items(lost, lost_lines_key),
        ..Log::default()
    }
}

/// The parts that identify an item across files.
struct Key<'a> {
    at: Option<Timestamp>,
    program: Option<Program>,
    text: &'a str,
    pid: Option<u32>,
    fields: Option<&'a BTreeMap<String, String>>,
}

fn line_key(line: &Line) -> Key<'_> {
    let Line {
        at, program, pid, ..
    } = *line;
    Key {
        at,
        program: Some(program),
        text: &line.message,
        pid,
        fields: Some(&line.fields),
    }
}

fn lost_lines_key(lost: &LostLines) -> Key<'_> {
    Key {
        at: lost.at,
        program: lost.program,
        text: &lost.text,
        pid: None,
        fields: None,
    }
}

impl Key<'_> {
    /// Compares two items with the same program and text. Not every file keeps the pid.
    fn is_same_event(&self, other: &Self) -> bool {
        let same_time = self.at.is_some() && self.at == other.at;
        let same_process = self.pid.is_none() || other.pid.is_none() || self.pid == other.pid;
        same_time && same_process && self.fields == other.fields
    }
}

/// The kept items with the same time, program and text.
#[derive(Default)]
struct SameText<'a> {
    kept: Vec<Kept<'a>>,
    /// For each log, how many items at the start of `kept` are already known to be in that log. Skipping them keeps a very frequent
    /// line from taking quadratic time.
    skippable_by_log: HashMap<usize, usize>,
}

/// An item that is kept.
struct Kept<'a> {
    key: Key<'a>,
    /// The logs that contain it.
    sources: Vec<usize>,
}

impl<'a> SameText<'a> {
    /// Records an item from the log `source`. Returns `false` if it is a copy of an item from another log.
    fn insert(&mut self, key: Key<'a>, source: usize) -> bool {
        let skipped = self.skippable_by_log.entry(source).or_default();
        *skipped += self.kept[*skipped..]
            .iter()
            .take_while(|kept| kept.sources.contains(&source))
            .count();

        // An item without a time is never a copy.
        if key.at.is_some() {
            for kept in &mut self.kept[*skipped..] {
                if !kept.sources.contains(&source) && key.is_same_event(&kept.key) {
                    kept.sources.push(source);
                    return false;
                }
            }
        }
        self.kept.push(Kept {
            key,
            sources: vec![source],
        });
        true
    }
}

struct Entry<T> {
    sort_time: Timestamp,
    /// The index of the item's log.
    source: usize,
    item: T,
}

/// Gives each item a time to sort by, sorts the items, and drops the copies among those with the same time.
fn merge_items<T>(logs: Vec<Vec<T>>, key: for<'a> fn(&'a T) -> Key<'a>) -> Vec<T> {
    let mut items = Vec::with_capacity(logs.iter().map(Vec::len).sum());
    for (source, log) in logs.into_iter().enumerate() {
        // Undated items at the start of a log are sorted with its first dated item.
        let mut last_time = log
            .iter()
            .find_map(|item| key(item).at)
            .unwrap_or(Timestamp::MIN);
        for item in log {
            if let Some(at) = key(&item).at
                && !may_be_same_moment(last_time, at)
            {
                last_time = at;
            }
            items.push(Entry {
                sort_time: last_time,
                source,
                item,
            });
        }
    }
    items.sort_by_key(|entry| entry.sort_time);

    let mut is_copy = Vec::with_capacity(items.len());
    for moment in items.chunk_by(|a, b| a.sort_time == b.sort_time) {
        mark_copies(moment, key, &mut is_copy);
    }
    items
        .into_iter()
        .zip(is_copy)
        .filter(|(_, is_copy)| !is_copy)
        .map(|(entry, _)| entry.item)
        .collect()
}

/// Whether a stamp in whole seconds may denote the same moment as a finer one.
fn may_be_same_moment(fine: Timestamp, coarse: Timestamp) -> bool {
    coarse.subsec_nanosecond() == 0 && fine.as_second() == coarse.as_second()
}

/// Appends to `is_copy`, for each item of one moment, whether it was already taken from another log. If one log has a line twice and
/// another has it three times, three are kept.
fn mark_copies<T>(moment: &[Entry<T>], key: for<'a> fn(&'a T) -> Key<'a>, is_copy: &mut Vec<bool>) {
    if moment.len() == 1 {
        is_copy.push(false);
        return;
    }

    let mut groups: HashMap<(Option<Program>, &str), SameText<'_>> = HashMap::new();
    for entry in moment {
        let key = key(&entry.item);
        let group = groups.entry((key.program, key.text)).or_default();
        let is_new = group.insert(key, entry.source);
        is_copy.push(!is_new);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::parse::log::{Reading, read};

    fn log(file: &str, text: &str) -> Log {
        let reading = Reading {
            written: "2026-08-03T00:00:00Z".parse().unwrap(),
            offset_seconds: 0,
            since: None,
        };
        read(file, text, &reading)
    }

    fn messages(log: &Log) -> Vec<&str> {
        log.lines.iter().map(|line| line.message.as_str()).collect()
    }

    #[test]
    fn leaves_a_stamp_in_whole_seconds_where_it_stands() {
        let text = "Aug  2 10:00:00 h dockerd[1]: time=\"2026-08-02T10:00:00.4Z\" level=info msg=\"Starting up\"\n\
                    Aug  2 10:00:00 h dockerd[1]: panic: b\nAug  2 09:59:59 h dockerd[1]: set back";
        assert_eq!(
            messages(&merge(vec![log("messages", text)])),
            ["set back", "Starting up", "panic: b"]
        );
    }

    #[test]
    fn puts_rotated_files_in_order_whatever_their_names() {
        let new = log(
            "messages",
            "Aug  2 10:00:00 h dockerd: c\nAug  2 11:00:00 h dockerd: d",
        );
        let old = log(
            "messages-20260802",
            "Aug  1 10:00:00 h dockerd: a\nAug  1 11:00:00 h dockerd: b",
        );
        assert_eq!(messages(&merge(vec![new, old])), ["a", "b", "c", "d"]);
    }

    #[test]
    fn leaves_lines_without_a_time_behind_the_one_before() {
        let raw = log(
            "docker.log",
            "goroutine 0 [x]:\ntime=\"2026-08-02T10:00:00Z\" level=info msg=a\npanic: b\n\tc\ntime=\"2026-08-02T12:00:00Z\" level=info msg=e",
        );
        let other = log(
            "messages",
            "Aug  2 09:00:00 h kernel: IPVS: first\nAug  2 11:00:00 h kernel: IPVS: d",
        );
        let merged = merge(vec![other, raw]);
        assert_eq!(
            messages(&merged),
            [
                "IPVS: first",
                "goroutine 0 [x]:",
                "a",
                "panic: b",
                "\tc",
                "IPVS: d",
                "e"
            ]
        );
    }

    #[test]
    fn keeps_a_line_of_two_files_once() {
        let inner = "time=\"2026-08-02T10:00:00.5Z\" level=info msg=a";
        let one = log("messages", &format!("Aug  2 10:00:00 h dockerd: {inner}"));
        let two = log(
            "syslog",
            &format!("2026-08-02T10:00:00.6Z h dockerd[7]: {inner} x=1"),
        );
        let three = log(
            "journal",
            &format!("2026-08-02T10:00:00.7Z h dockerd[7]: {inner}"),
        );
        assert_eq!(messages(&merge(vec![one, two, three])), ["a", "a"]);
    }

    #[test]
    fn keeps_a_repeated_line_of_one_file() {
        let text = "Aug  2 10:00:00 h kernel: IPVS: a\nAug  2 10:00:00 h kernel: IPVS: a";
        assert_eq!(
            merge(vec![log("messages", text), log("syslog", text)])
                .lines
                .len(),
            2
        );
        let pids = "Aug  2 10:00:00 h dockerd[1]: a\n";
        let others = "Aug  2 10:00:00 h dockerd[2]: a\n";
        assert_eq!(
            merge(vec![log("messages", pids), log("syslog", others)])
                .lines
                .len(),
            2
        );
    }

    #[test]
    fn joins_lost_lines_too() {
        let text =
            "Aug  2 10:00:00 h systemd-journald[1]: Suppressed 5 messages from docker.service";
        assert_eq!(
            merge(vec![log("messages", text), log("syslog", text)])
                .lost
                .len(),
            1
        );
    }

    #[test]
    fn joins_a_line_that_is_there_very_often() {
        let text = "panic: x\n".repeat(30_000);
        let reading = Reading {
            written: Timestamp::UNIX_EPOCH,
            offset_seconds: 0,
            since: None,
        };
        let log = || read("docker.log", &text, &reading);
        assert_eq!(merge(vec![log(), log()]).lines.len(), 60_000);
        let text = "time=\"2026-08-02T10:11:12Z\" level=info msg=x\n".repeat(30_000);
        let log = || read("docker.log", &text, &reading);
        assert_eq!(merge(vec![log(), log()]).lines.len(), 30_000);
    }
}
