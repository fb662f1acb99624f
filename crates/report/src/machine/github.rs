//! The report as annotations of a GitHub workflow. GitHub shows only ten of each kind, so the worst come first.

use crate::Format;
use crate::parts::tally::Tally;
use crate::parts::{evidence, finding};
use std::cmp::Reverse;
use std::io::{self, Write};
use swarm_diagnosis::judge::{Cause, Diagnosis};
use swarm_model::Severity;
use swarm_terminal::text::{clean, count, cut};

const MAX_MESSAGE_COLUMNS: usize = 4000;
const ASCII_ONLY: bool = false;

/// The report as annotations of a GitHub workflow.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Github;

impl Format for Github {
    fn render(&self, diagnosis: &Diagnosis, out: &mut dyn Write) -> io::Result<()> {
        let mut causes: Vec<_> = diagnosis.findings.iter().collect();
        causes.sort_by_key(|cause| Reverse(cause.finding.severity));
        for cause in causes {
            write_cause(cause, diagnosis, out)?;
        }
        write_summary(diagnosis, out)
    }
}

fn write_cause(cause: &Cause, diagnosis: &Diagnosis, out: &mut dyn Write) -> io::Result<()> {
    let finding = &cause.finding;
    let command = match finding.severity {
        Severity::Error => "error",
        Severity::Warning => "warning",
        Severity::Info => "notice",
    };
    let title = format!("{} on {}", finding.check, finding.subject);
    // The first line repeats the title.
    let lines = finding::render_plain_lines(cause, diagnosis.header.taken)?
        .into_iter()
        .skip(1);
    let text: Vec<String> = lines.map(|line| line.trim_end().to_owned()).collect();

    let place = evidence::file_location(finding, diagnosis)
        .map(|(file, line)| format!("file={},line={line},", escape_property(file)))
        .unwrap_or_default();
    // For example: `::error file=stack.yml,line=7,title=TITLE::MESSAGE`.
    writeln!(
        out,
        "::{command} {place}title={}::{}",
        escape_property(&title),
        escape_message(text.join("\n").trim())
    )
}

fn write_summary(diagnosis: &Diagnosis, out: &mut dyn Write) -> io::Result<()> {
    let incomplete: Vec<&str> = diagnosis
        .open()
        .map(|verdict| verdict.check.as_ref())
        .collect();
    if !incomplete.is_empty() {
        let text = format!(
            "{} incomplete: {}",
            count(incomplete.len(), "check"),
            incomplete.join(", ")
        );
        writeln!(
            out,
            "::warning title=swarm-doctor::{}",
            escape_message(&text)
        )?;
    }

    let mut lines = vec![Tally::new(diagnosis).line()];
    lines.extend(crate::parts::headline::caveats(diagnosis));
    lines.extend(diagnosis.notes.iter().map(|note| format!("Note: {note}")));
    writeln!(
        out,
        "::notice title=swarm-doctor::{}",
        escape_message(&lines.join("\n"))
    )
}

/// Escapes the message of an annotation, and keeps its line breaks.
fn escape_message(text: &str) -> String {
    let lines: Vec<_> = text
        .split('\n')
        .map(|line| clean(line, ASCII_ONLY))
        .collect();
    cut(&lines.join("\n"), MAX_MESSAGE_COLUMNS, ASCII_ONLY)
        .replace('%', "%25")
        .replace('\n', "%0A")
}

/// Escapes the value of a property, which a comma or a colon would end.
fn escape_property(text: &str) -> String {
    clean(text, ASCII_ONLY)
        .replace('%', "%25")
        .replace(':', "%3A")
        .replace(',', "%2C")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sample;

    #[test]
    fn nothing_but_commands_is_written_and_errors_come_first() {
        let mut out = Vec::new();
        Github.render(&sample::rich(), &mut out).unwrap();
        let shown = String::from_utf8(out).unwrap();
        let first = shown.lines().next().unwrap();
        assert!(
            first.starts_with("::error title=swarm/stale-advertise-addr on m3::raft knows"),
            "{shown}"
        );
        assert!(first.contains("%0A"), "{shown}");
        let kinds: Vec<_> = shown
            .lines()
            .map(|line| line.split(' ').next().unwrap_or_default())
            .collect();
        assert_eq!(
            kinds,
            ["::error", "::warning", "::warning", "::notice"],
            "{shown}"
        );
    }

    #[test]
    fn what_ends_a_message_or_a_property_is_escaped() {
        assert_eq!(escape_message("50%\n::error::x\r"), "50%25%0A::error::x\\r");
        assert_eq!(escape_property("a,b: c%\n::"), "a%2Cb%3A c%25⏎%3A%3A");
    }
}
