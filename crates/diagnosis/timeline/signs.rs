//! The lines of a log that tell of an episode. Their words are in `signs.toml`.

use facts::Timestamp;
use facts::log::{Line, Log, Program, has_part};
use serde::Deserialize;
use std::sync::LazyLock;

/// What a line says.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Kind {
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
struct Row {
    kind: Kind,
    /// The engine, unless it is named.
    program: Option<Program>,
    /// Whether the message has to begin with the first part.
    #[serde(default)]
    begins: bool,
    parts: Vec<String>,
    /// The value of a row that takes none from the line.
    says: Option<String>,
}

const FILE: &str = include_str!("signs.toml");

#[derive(Deserialize)]
struct File<T> {
    sign: Vec<T>,
}

/// A test reads the file, too.
static ROWS: LazyLock<Vec<Row>> =
    LazyLock::new(|| toml::from_str(FILE).map(|file: File<Row>| file.sign).unwrap_or_default());

/// A line that tells of an episode.
#[derive(Clone, Copy, Debug)]
pub(super) struct Sign<'a> {
    /// By the clock of the swarm.
    pub(super) at: Timestamp,
    pub(super) kind: Kind,
    pub(super) value: &'a str,
    pub(super) line: &'a Line,
}

/// The signs of a log, in its order.
pub(super) fn of(log: &Log, corrected: impl Fn(Timestamp) -> Timestamp) -> Vec<Sign<'_>> {
    // A crash is written without a time where dockerd logs to a file.
    let mut last = None;
    let signs = log.lines.iter().filter_map(|line| {
        last = line.at.or(last);
        let (kind, value) = meaning(line.program, &line.message)?;
        Some(Sign { at: corrected(last?), kind, value, line })
    });
    signs.collect()
}

/// Keeps the newest signs, and the lines that date a silence of dockerd: the first, the last, and those beside a sign.
pub(super) fn thin_out(lines: &mut Vec<Line>) {
    const MOST: usize = 1000;
    let is_sign: Vec<bool> =
        lines.iter().map(|line| meaning(line.program, &line.message).is_some()).collect();
    let mut keeps = (0..lines.len()).map(|at| {
        let is_edge = at == 0 || at + 1 == is_sign.len();
        is_edge || is_sign[at.saturating_sub(1)..].iter().take(3).any(|it| *it)
    });
    lines.retain(|_| keeps.next() == Some(true));
    lines.drain(..lines.len().saturating_sub(MOST));
    lines.shrink_to_fit();
}

fn meaning(program: Program, message: &str) -> Option<(Kind, &str)> {
    let mut rows = ROWS.iter().filter(|row| row.program.unwrap_or(Program::Engine) == program);
    rows.find_map(|row| {
        let first = row.parts.first()?;
        if if row.begins { !message.starts_with(first) } else { !has_part(message, first) } {
            return None;
        }
        let (mut value, mut rest) = ("", message);
        for part in &row.parts {
            (value, rest) = if part.is_empty() { (rest, "") } else { rest.split_once(part)? };
        }
        Some((row.kind, row.says.as_deref().unwrap_or(if row.parts.len() > 1 { value } else { "" })))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_sample_is_collected_and_selects_its_row() {
        #[derive(Deserialize)]
        struct Sample {
            sample: String,
            #[serde(default)]
            value: String,
        }
        let samples: File<Sample> = toml::from_str(FILE).unwrap();
        assert_eq!(samples.sign.len(), ROWS.len());
        for (row, Sample { sample, value }) in ROWS.iter().zip(&samples.sign) {
            let program = row.program.unwrap_or(Program::Engine);
            assert_eq!(
                meaning(program, sample),
                Some((row.kind, row.says.as_ref().unwrap_or(value).as_str()))
            );
            let tag = if program == Program::Engine {
                "dockerd".into()
            } else {
                format!("{program:?}").to_lowercase()
            };
            assert!(
                facts::parse::log::is_relevant(&format!("Aug  2 10:11:12 h {tag}: {sample}")),
                "{sample}"
            );
        }
    }
}
