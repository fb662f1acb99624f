//! Decides which lines of a host's log concern Docker, by their tag (the program's name in syslog) and a few words.

use super::syslog::unfolded;
use super::{logrus, select};
use crate::system::log::Program;
use memchr::memmem::Finder;
use serde::Deserialize;
use std::sync::LazyLock;
use swarm_rows::{Row, embedded};

/// The rows of `words/host-log.toml`, which describes them.
#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
struct HostWords {
    /// Words that only serve the keyword search, such as `ocker`. They find candidate lines, and do not make a line relevant.
    searched: Row,
    kernel: Vec<Row>,
    unit: Row,
    mount: Row,
    rsyslog_lost: Row,
    journald_lost: Vec<Row<Program>>,
    crash: Row,
    echo: Row,
}

static WORDS: LazyLock<HostWords> =
    LazyLock::new(|| embedded(include_str!("../../../words/host-log.toml")));

/// The relevance of a line.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Relevance {
    /// A line of this program.
    Line(Program),
    /// A notice that lines are missing. `None` if they may be from any program.
    Lost(Option<Program>),
}

/// The relevance of a line, if it has any.
pub(super) fn relevance(tag: &str, text: &str) -> Option<Relevance> {
    if !may_be_relevant(tag.as_bytes()) {
        return None;
    }

    let line = |program| Some(Relevance::Line(program));
    match tag {
        "dockerd" | "docker" | "dockerd-current" | "docker-current" | "docker.dockerd"
        | "docker.service" => line(Program::Engine),
        "containerd" | "docker-containerd" | "docker-containerd-current" | "containerd.service" => {
            line(Program::Containerd)
        }
        // AppArmor loads so many profiles that each boot drops some audit records, so that loss is ignored.
        "kernel" if text.contains("kauditd_printk_skb") => None,
        "kernel" if text.contains(" callbacks suppressed") => {
            Some(Relevance::Lost(Some(Program::Kernel)))
        }
        "kernel" if WORDS.kernel.iter().any(|row| row.matches(text)) => line(Program::Kernel),
        "systemd" | "init.scope" if WORDS.unit.matches(text) || is_failed_mount(text) => {
            line(Program::Systemd)
        }
        // Since systemd 254, the process that is about to become dockerd logs as `(dockerd)`.
        _ if tag.starts_with('(') && WORDS.unit.matches(text) => line(Program::Systemd),
        // `logger` without a tag: an engine may be piped into it, and so may other programs.
        "root" if is_logrus_message(text) => line(Program::Engine),
        "journal" => journald_lost(text),
        _ if tag.starts_with("systemd-journal") => journald_lost(text),
        _ if tag.starts_with("rsyslogd") && WORDS.rsyslog_lost.matches(text) => {
            Some(Relevance::Lost(None))
        }
        _ => None,
    }
}

/// A quick test on the first bytes of a tag, which rules out most lines of a host's log.
///
/// Each tag in [`relevance`] must begin with one of these prefixes.
pub(super) fn may_be_relevant(tag: &[u8]) -> bool {
    matches!(
        tag,
        [b'(', ..]
            | [b'd', b'o', b'c', ..]
            | [b'c', b'o', b'n', ..]
            | [b'k', b'e', b'r', ..]
            | [b's', b'y', b's', ..]
            | [b'i', b'n', b'i', ..]
            | [b'r', b'o', b'o', ..]
            | [b'j', b'o', b'u', ..]
            | [b'r', b's', b'y', ..]
    )
}

/// The words of the keyword search. Every relevant syslog line has one of them, in its tag or its text.
///
/// The rows `unit` and `journald_lost` are not listed, because each line that they match has a word of `searched`.
pub(super) fn keywords() -> impl Iterator<Item = &'static str> {
    let rows = [&WORDS.searched]
        .into_iter()
        .chain(&WORDS.kernel)
        .chain([&WORDS.mount, &WORDS.rsyslog_lost]);
    rows.flat_map(Row::words)
}

/// Whether a line begins like the output of an engine that has crashed, or that has not set up its logger yet.
pub(super) fn begins_crash(line: &str) -> bool {
    WORDS.crash.matches(line)
}

/// Removes the lines that the engine logged because of our own earlier runs. The engine logs them when a run inspects a network. The last such
/// line stays, because it shows how recently the engine was logging.
pub fn without_echoes(lines: Vec<u8>) -> Vec<u8> {
    let finders: Vec<_> = WORDS.echo.words().map(Finder::new).collect();
    let has_echo = |text: &[u8]| finders.iter().any(|finder| finder.find(text).is_some());
    if !has_echo(&lines) {
        return lines;
    }

    let lines: Vec<_> = select::lines(&lines).collect();
    let last_echo = lines.iter().rposition(|line| has_echo(line)).unwrap_or(0);
    let (earlier, rest) = lines.split_at(last_echo);
    let kept: Vec<_> = earlier
        .iter()
        .filter(|line| !has_echo(line))
        .chain(rest)
        .copied()
        .collect();
    kept.concat()
}

/// Whether a message is in the engine's format, also if rsyslog has wrapped it in `message repeated N times`.
fn is_logrus_message(text: &str) -> bool {
    let (_times, message) = unfolded(text);
    logrus::is_logrus(message)
}

/// Whether systemd reports a path that it could not mount: `Failed to mount /srv.`, in newer versions
/// `Failed to mount srv.mount - /srv.`
fn is_failed_mount(text: &str) -> bool {
    WORDS.mount.matches(text) && text.contains('/')
}

fn journald_lost(text: &str) -> Option<Relevance> {
    Row::first(&WORDS.journald_lost, text).map(|row| Relevance::Lost(row.kind))
}

/// The number in a notice such as `Suppressed 12 messages` or `12 callbacks suppressed`.
pub(super) fn lost_count(text: &str) -> Option<u64> {
    let mut number = None;
    for word in text.split_ascii_whitespace() {
        if word.starts_with("messages") || word.starts_with("callbacks") {
            return number;
        }
        // In `Missed 12 kernel messages`, a word stands between the number and `messages`.
        if word != "kernel" {
            number = word.parse().ok();
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keeps_every_kernel_line_that_matters() {
        for text in WORDS.kernel.iter().flat_map(|row| &row.samples) {
            assert_eq!(
                relevance("kernel", text),
                Some(Relevance::Line(Program::Kernel)),
                "{text}"
            );
        }
        assert_eq!(
            relevance("kernel", "usb 1-1: new high-speed USB device"),
            None
        );
        assert_eq!(
            relevance("kernel", "br0: port 2(veth0) entered forwarding state"),
            None
        );
    }

    #[test]
    fn keeps_docker_units_and_failed_mounts_but_no_other_systemd_lines() {
        for text in WORDS.unit.samples.iter().chain(&WORDS.mount.samples) {
            assert_eq!(
                relevance("systemd", text),
                Some(Relevance::Line(Program::Systemd)),
                "{text}"
            );
        }
        for text in [
            "Started Session 5 of user root.",
            r"run-docker-runtime\x2drunc-moby-1f-runc.mount: Succeeded.",
            "var-lib-docker-overlay2-1f-merged.mount: Deactivated successfully.",
            "Dependency failed for Local File Systems.",
        ] {
            assert_eq!(relevance("systemd", text), None, "{text}");
        }
    }

    #[test]
    fn recognises_lost_lines_with_program_and_count() {
        let engine = Some(Relevance::Lost(Some(Program::Engine)));
        let kernel = Some(Relevance::Lost(Some(Program::Kernel)));
        for (tag, text, lost, count) in [
            (
                "systemd-journald",
                "Suppressed 1234 messages from docker.service",
                engine,
                Some(1234),
            ),
            (
                "journal",
                "Suppressed 7 messages from /system.slice/docker.service",
                engine,
                Some(7),
            ),
            (
                "systemd-journald",
                "Suppressed 1234 messages from nginx.service",
                None,
                Some(1234),
            ),
            (
                "systemd-journald",
                "Missed 12 kernel messages",
                kernel,
                Some(12),
            ),
            (
                "systemd-journald",
                "Forwarding to syslog missed 3 messages.",
                Some(Relevance::Lost(None)),
                Some(3),
            ),
            (
                "rsyslogd-2177",
                "imuxsock lost 33 messages from pid 9 due to rate-limiting",
                Some(Relevance::Lost(None)),
                Some(33),
            ),
            (
                "rsyslogd",
                "imjournal: begin to drop messages due to rate-limiting",
                Some(Relevance::Lost(None)),
                None,
            ),
            (
                "rsyslogd",
                "imjournal: 42 messages lost due to rate-limiting (20000 allowed within 600 seconds)",
                Some(Relevance::Lost(None)),
                Some(42),
            ),
            (
                "kernel",
                "net_ratelimit: 9 callbacks suppressed",
                kernel,
                Some(9),
            ),
            (
                "rsyslogd",
                "[origin software=\"rsyslogd\"] start",
                None,
                None,
            ),
        ] {
            assert_eq!(relevance(tag, text), lost, "{text}");
            assert_eq!(lost_count(text), count, "{text}");
        }
    }

    #[test]
    fn the_name_of_every_unit_contains_a_keyword() {
        for unit in WORDS.unit.words() {
            assert!(keywords().any(|word| unit.contains(word)), "{unit}");
        }
    }

    #[test]
    fn keeps_only_the_last_line_that_a_run_caused() {
        let echo = &WORDS.echo.samples[0];
        let log = format!("a\n{echo} 1\nb\n{echo} 2\n{echo} 3\nc");
        assert_eq!(
            without_echoes(log.into_bytes()),
            format!("a\nb\n{echo} 3\nc").as_bytes()
        );
        assert_eq!(without_echoes(b"a\nb\n".to_vec()), b"a\nb\n");
    }

    #[test]
    fn drops_other_programs() {
        for tag in [
            "sshd",
            "CRON",
            "",
            "4f66ad9c0b1e",
            "docker/4f66ad9c0b1e",
            "dockerd-rootless",
            "journal",
            "root",
        ] {
            assert_eq!(
                relevance(tag, "Started docker.service, time=\"x\" level=info"),
                None,
                "{tag}"
            );
        }
        let logrus = r#"time="2026-08-02T10:11:12Z" level=info msg=x"#;
        assert_eq!(
            relevance("root", logrus),
            Some(Relevance::Line(Program::Engine))
        );
    }

    #[test]
    fn keeps_the_samples_of_whole_lines_of_losses_and_of_crashes() {
        for line in &WORDS.searched.samples {
            let outer = crate::parse::log::syslog::Outer::parse(line).unwrap();
            assert!(relevance(outer.tag, outer.text).is_some(), "{line}");
        }
        for text in &WORDS.rsyslog_lost.samples {
            assert_eq!(
                relevance("rsyslogd", text),
                Some(Relevance::Lost(None)),
                "{text}"
            );
        }
        assert!(WORDS.crash.samples.iter().all(|line| begins_crash(line)));
    }
}
