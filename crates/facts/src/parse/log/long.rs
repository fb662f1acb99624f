//! Tests the reader with long generated logs in every format. It must find exactly the engine lines that were planted.

use super::{LineFilter, Reading, read, select};
use crate::system::log::{Level, Line, Program};
use std::fmt::Write as _;
use swarm_fuzz::Mutator;

/// The Unix time at which the log begins. The lines are a second apart.
const BEGINNING: i64 = 1_785_600_000;

/// An engine line that the reader is expected to find.
struct Planted {
    number: u32,
    second: i64,
    level: Level,
    message: String,
    repeated: u32,
}

struct GeneratedLog {
    text: String,
    planted: Vec<Planted>,
}

impl GeneratedLog {
    /// Generates a log of at least `bytes` bytes, in which about one line in `one_in` is from the engine.
    fn new(seed: u64, bytes: usize, one_in: usize) -> Self {
        let mut dice = Mutator::new(seed);
        let mut log = Self {
            text: String::new(),
            planted: Vec::new(),
        };
        let mut number = 0;
        let mut second = BEGINNING;
        while log.text.len() < bytes {
            number += 1;
            second += 1;
            if dice.below(one_in) == 0 {
                log.add_engine_line(&mut dice, &mut number, second);
            } else {
                log.add_other_line(&mut dice, second);
            }
        }
        log
    }

    fn add_engine_line(&mut self, dice: &mut Mutator, number: &mut u32, second: i64) {
        let peer = format!("192.0.2.{}", dice.below(250));
        let (level, word, short) = [
            (Level::Error, "error", "ERRO"),
            (Level::Warning, "warning", "WARN"),
            (Level::Info, "info", "INFO"),
        ][dice.below(3)];

        let message = match dice.below(4) {
            0 => format!(
                "Failed to join memberlist [{peer}] on retry: 1 error occurred:\n\t* \"{peer}\"\n"
            ),
            1 => format!("Node {number:x}/{peer}, joined gossip cluster"),
            2 => format!("memberlist: Suspect é{number} has failed, no acks received"),
            _ => format!("Initializing Libnetwork Agent Remote-addr-list=[{peer}]"),
        };

        let inner = match dice.below(4) {
            0 => format!(
                r#"{{"level":"{word}","msg":{},"time":"{}"}}"#,
                serde_json::to_string(&message).unwrap(),
                stamp(second, "%Y-%m-%dT%H:%M:%SZ")
            ),
            1 => format!(
                "{short}[{}] {:<44} ",
                stamp(second, "%Y-%m-%dT%H:%M:%SZ"),
                one_line(&message)
            ),
            // 17.03 leaves a space at the end.
            2 => format!(
                "time=\"{}\" level={word} msg={message:?} ",
                stamp(second, "%Y-%m-%dT%H:%M:%S.000000000Z")
            ),
            _ => format!(
                "time=\"{}\" level={word} msg={message:?} module=node/agent",
                stamp(second, "%Y-%m-%dT%H:%M:%S.000000000Z")
            ),
        };

        let is_terminal_format = inner.starts_with(short);
        let message = if is_terminal_format {
            one_line(&message)
        } else {
            message
        };

        let (line, repeated) = Self::wrap_in_outer_layer(dice, &inner, second);
        self.planted.push(Planted {
            number: *number,
            second,
            level,
            message,
            repeated,
        });
        // The format with `last message repeated` takes a second line.
        *number += line.matches('\n').count() as u32;
        writeln!(self.text, "{line}").unwrap();
    }

    /// Picks a syslog or journal format. Returns the text, and how many messages it stands for.
    fn wrap_in_outer_layer(dice: &mut Mutator, inner: &str, second: i64) -> (String, u32) {
        let tag = ["dockerd", "dockerd-current", "docker", "docker.dockerd"][dice.below(4)];
        let mut repeated = 1;
        let line = match dice.below(10) {
            0 => format!("{} h {tag}[12]: {inner}", stamp(second, "%b %e %H:%M:%S")),
            1 => format!("{} h {tag}: {inner}", stamp(second, "%b %e %H:%M:%S")),
            2 => format!(
                "{} h {tag}[12]: {inner}",
                stamp(second, "%Y-%m-%dT%H:%M:%S.123456+00:00")
            ),
            3 => format!(
                "<30>1 {} h {tag} 12 - - {inner}",
                stamp(second, "%Y-%m-%dT%H:%M:%S.123456Z")
            ),
            4 => format!(
                "{} h {tag}[12]: {inner}",
                stamp(second, "%a %Y-%m-%d %H:%M:%S UTC")
            ),
            5 => format!("{second}.123456 h {tag}[12]: {inner}"),
            6 => {
                let record = serde_json::json!({
                    "__REALTIME_TIMESTAMP": format!("{second}000000"), "SYSLOG_IDENTIFIER": "dockerd",
                    "_PID": "12", "PRIORITY": "6", "MESSAGE": inner,
                });
                record.to_string()
            }
            7 => {
                let record = serde_json::json!({
                    "__REALTIME_TIMESTAMP": format!("{second}000000"), "SYSLOG_IDENTIFIER": "dockerd",
                    "_PID": "12", "MESSAGE": inner.as_bytes(),
                });
                record.to_string()
            }
            8 => {
                repeated = 5;
                let stamp = stamp(second, "%b %e %H:%M:%S");
                format!("{stamp} h {tag}[12]: message repeated 5 times: [ {inner}]")
            }
            _ => {
                repeated = 3;
                let stamp = stamp(second, "%b %e %H:%M:%S");
                format!("{stamp} h {tag}[12]: {inner}\n{stamp} h last message repeated 2 times")
            }
        };
        (line, repeated)
    }

    /// Adds a line of another program. Some of these resemble engine lines.
    fn add_other_line(&mut self, dice: &mut Mutator, second: i64) {
        let at = stamp(second, "%b %e %H:%M:%S");
        let inner = "time=\"2026-08-02T10:11:12Z\" level=error msg=\"agent: session failed\"";
        let line = match dice.below(8) {
            0 => format!("{at} h sshd[{second}]: Accepted publickey for dockerd from 192.0.2.7"),
            1 => format!("{at} h CRON[1]: (root) CMD (docker system prune)"),
            2 => format!("{at} h systemd[1]: Started Session {second} of user root."),
            3 => format!("{at} h kernel: usb 1-1: new device {second}"),
            // A container whose log driver is syslog, or journald.
            4 => format!("{at} h 4f66ad9c0b1e[812]: {inner}"),
            5 => format!(
                r#"{{"SYSLOG_IDENTIFIER":"dockerd","CONTAINER_ID":"4f66ad9c0b1e","MESSAGE":{inner:?}}}"#
            ),
            6 => format!("{at} h traefik: {inner}"),
            _ => format!(
                "{at} h NetworkManager[701]: <info>  [{second}.1] device (veth1a2b3c4): carrier"
            ),
        };
        writeln!(self.text, "{line}").unwrap();
    }

    /// Line numbers match only if the log was not filtered.
    fn assert_line_numbers(&self, lines: &[Line]) {
        for (line, planted) in lines.iter().zip(&self.planted) {
            assert_eq!(line.number, planted.number);
        }
    }

    /// Compares the lines that were read with the planted ones, apart from their line numbers.
    fn assert_matches(&self, lines: &[Line]) {
        assert_eq!(lines.len(), self.planted.len());
        for (line, planted) in lines.iter().zip(&self.planted) {
            let seen = (
                line.level,
                line.message.as_str(),
                line.repeated,
                line.program,
            );
            let expected = (
                planted.level,
                planted.message.as_str(),
                planted.repeated,
                Program::Engine,
            );
            assert_eq!(seen, expected, "line {}", planted.number);
            assert_eq!(
                line.at.map(|at| at.as_second()),
                Some(planted.second),
                "line {}",
                planted.number
            );
        }
    }
}

fn stamp(second: i64, form: &str) -> String {
    jiff::Timestamp::from_second(second)
        .unwrap()
        .strftime(form)
        .to_string()
}

/// The terminal format does not escape line breaks, so its messages must not have any.
fn one_line(message: &str) -> String {
    message.split_whitespace().collect::<Vec<_>>().join(" ")
}

fn reading(log: &GeneratedLog) -> Reading {
    let written =
        jiff::Timestamp::from_second(BEGINNING + log.text.lines().count() as i64).unwrap();
    Reading {
        written,
        offset_seconds: 0,
        since: None,
    }
}

fn filtered(text: &str) -> String {
    let mut filter = LineFilter::default();
    text.split_inclusive('\n')
        .filter(|line| filter.takes(line))
        .collect()
}

#[test]
fn finds_in_a_long_log_just_what_was_put_there() {
    for (seed, one_in) in [(1, 2), (2, 10), (3, 100)] {
        let log = GeneratedLog::new(seed, 300_000, one_in);
        assert!(log.planted.len() > 5);
        let lines = read("messages", &log.text, &reading(&log)).lines;
        log.assert_matches(&lines);
        log.assert_line_numbers(&lines);

        // The filter keeps exactly the planted lines, and their `last message repeated` lines.
        let kept = filtered(&log.text);
        log.assert_matches(&read("messages", &kept, &reading(&log)).lines);
        // Only the format with a `last message repeated` line stands for three messages.
        let repetition_lines = log
            .planted
            .iter()
            .filter(|planted| planted.repeated == 3)
            .count();
        assert_eq!(kept.lines().count(), log.planted.len() + repetition_lines);

        let mut selected = Vec::new();
        select(log.text.as_bytes(), &mut selected);
        assert_eq!(String::from_utf8(selected).unwrap(), kept);
    }
}
