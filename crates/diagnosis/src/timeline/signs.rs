//! Picks out the log lines that matter for the timeline, called signs. Their patterns are in `signs.toml`.

use serde::Deserialize;
use std::sync::LazyLock;
use swarm_facts::Timestamp;
use swarm_facts::log::{Line, Log, Program};
use swarm_rows::{Row, embedded};

/// What a line says.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum SignKind {
    Boot,
    Starting,
    Ready,
    StopSignal,
    Crash,
    StartFailed,
    Killed,
    MemoryLimit,
    OutOfMemory,
    MemberJoined,
    MemberGone,
    MemberLeaves,
    MemberSilent,
    SessionFailed,
    Registered,
    Expired,
    LeaderLost,
    Elected,
    LeaderChanged,
    TaskFailed,
    Trouble,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    engine: Vec<Row<SignKind>>,
    kernel: Vec<Row<SignKind>>,
    systemd: Vec<Row<SignKind>>,
}

fn rows_of(program: Program) -> &'static [Row<SignKind>] {
    static FILE: LazyLock<File> = LazyLock::new(|| embedded(include_str!("signs.toml")));
    match program {
        Program::Engine => &FILE.engine,
        Program::Kernel => &FILE.kernel,
        Program::Systemd => &FILE.systemd,
        Program::Containerd => &[],
    }
}

/// A log line that matters for the timeline.
#[derive(Clone, Copy, Debug)]
pub(super) struct Sign<'a> {
    /// By the clock of the swarm.
    pub(super) at: Timestamp,
    pub(super) kind: SignKind,
    /// The row's cause if it has one, or else the part that the pattern captures, such as a signal or a node ID.
    pub(super) value: &'a str,
    pub(super) line: &'a Line,
}

/// The signs of a log, in its order.
pub(super) fn find(log: &Log, corrected: impl Fn(Timestamp) -> Timestamp) -> Vec<Sign<'_>> {
    // If dockerd logs to a file, a crash has no timestamp, so it gets that of the line before.
    let mut last_time = None;
    let mut signs = Vec::new();
    for line in &log.lines {
        last_time = line.at.or(last_time);
        if let Some((kind, value)) = classify(line.program, &line.message)
            && let Some(time) = last_time
        {
            signs.push(Sign {
                at: corrected(time),
                kind,
                value,
                line,
            });
        }
    }
    signs
}

/// Shortens a log to its signs and the lines that show when dockerd was silent: the first, the last, and those beside a sign.
/// Of these, only the newest are kept.
pub(super) fn thin_out(lines: &mut Vec<Line>) {
    const MAX_LINES: usize = 1000;
    let is_sign: Vec<bool> = lines
        .iter()
        .map(|line| Row::first(rows_of(line.program), &line.message).is_some())
        .collect();

    let mut index = 0;
    lines.retain(|_| {
        let is_edge = index == 0 || index + 1 == is_sign.len();
        let keep = is_edge || is_sign[index - 1..=index + 1].contains(&true);
        index += 1;
        keep
    });
    lines.drain(..lines.len().saturating_sub(MAX_LINES));
    lines.shrink_to_fit();
}

fn classify(program: Program, message: &str) -> Option<(SignKind, &str)> {
    let row = Row::first(rows_of(program), message)?;
    let value = || {
        row.patterns
            .iter()
            .find_map(|pattern| pattern.value("value", message))
    };
    Some((
        row.kind?,
        row.cause.as_deref().or_else(value).unwrap_or_default(),
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_sample_is_collected_and_gives_its_kind_and_value() {
        let mut values = Vec::new();
        for (program, tag) in [
            (Program::Engine, "dockerd"),
            (Program::Kernel, "kernel"),
            (Program::Systemd, "systemd"),
        ] {
            for row in rows_of(program) {
                for sample in &row.samples {
                    assert!(
                        swarm_facts::parse::log::is_relevant(&format!(
                            "Aug  2 10:11:12 h {tag}: {sample}"
                        )),
                        "{sample}"
                    );
                    let (kind, value) = classify(program, sample).unwrap();
                    assert_eq!(Some(kind), row.kind, "{sample}");
                    match &row.cause {
                        Some(cause) => assert_eq!(value, cause),
                        None if value.is_empty() => {}
                        None => values.push(value),
                    }
                }
            }
        }
        assert_eq!(
            values,
            [
                "terminated",
                "2d312ea882fd/192.0.2.4",
                "799e0095c942/192.0.2.4",
                "dbc8cfbe87b8/192.0.2.1",
                "799e0095c942",
                "192.0.2.3",
                "4ja0n2cs35lvvgux5kbf2r1kh",
                "3rcmrua0bjvdmpwjdhcqzmjbk",
                "33b3f9ac83b9a897",
                "33b3f9ac83b9a897",
                "1165dcf1b976c8d3",
                "java",
                "dockerd",
                "9/KILL"
            ]
        );
    }
}
