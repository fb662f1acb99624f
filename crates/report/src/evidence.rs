//! Evidence for people: where it was read, when it was logged, and what it is.

use super::Detail;
use std::io;
use swarm_facts::stack::STANDARD_INPUT;
use swarm_facts::{FactGroup, Timestamp};
use swarm_model::{Evidence, Finding};
use swarm_terminal::text::{columns, count, cut, duration, utc};
use swarm_terminal::writer::{Indent, ReportWriter, Span, Style};

/// How many pieces a report shows unless `-v` asks for all; checks give the most important ones first.
const MAX_SHOWN: usize = 6;
/// How many lines of the page one piece may take, unless `-v` asks for all.
const LINES: usize = 3;

/// Writes the evidence of one finding.
pub(super) fn write(
    writer: &mut ReportWriter<'_>,
    indent: usize,
    evidence: &[Evidence],
    detail: Detail,
) -> io::Result<()> {
    let shown = if detail.verbose { evidence.len() } else { MAX_SHOWN };
    for piece in evidence.iter().take(shown) {
        one(writer, indent, piece, detail)?;
    }
    match evidence.len().saturating_sub(shown) {
        0 => Ok(()),
        more => {
            let text = format!("and {} of evidence (-v shows all)", count(more, "more piece"));
            writer.flow(Indent(indent, indent), &[Span::new(Style::Faint, text)])
        }
    }
}

/// Writes one piece in the line of its heading, without the time of a log line.
pub(super) fn write_beside(
    writer: &mut ReportWriter<'_>,
    heading: Span<'_>,
    piece: &Evidence,
) -> io::Result<()> {
    let text = match piece {
        Evidence::Line { source, line, text, .. } => format!(" {}:{line}: {text}", source.origin),
        Evidence::Value { shown, .. } => format!(" {}", without_task_ids(shown)),
        Evidence::Absent { source, what } => format!(" {}: {what}", source.origin),
    };
    let text = shortened(&text, 2, writer);
    writer.flow(Indent(0, 2), &[heading, Span::plain(text)])
}

/// Where a piece was read; of a line of a log also when it was logged, and how long before the run.
pub(super) fn origin(evidence: &Evidence, taken: Timestamp) -> String {
    match evidence {
        Evidence::Line { source, line, at, .. } => {
            let logged = at.map(|at| format!(" at {}{}", utc(at), age(at, taken))).unwrap_or_default();
            format!("{}:{line}{logged}", source.origin)
        }
        Evidence::Value { source, .. } | Evidence::Absent { source, .. } => source.origin.clone(),
    }
}

/// The file and line of a stack that a finding is about, with the path as it was given.
pub(super) fn in_stack(finding: &Finding) -> Option<(&str, u32)> {
    finding.evidence().iter().find_map(|piece| match piece {
        Evidence::Line { source, line, .. }
            if source.need == FactGroup::Stack && source.origin != STANDARD_INPUT =>
        {
            Some((source.origin.trim_start_matches("./"), *line))
        }
        _ => None,
    })
}

/// What a piece shows. What is absent is described as such: `no process dockerd`, `permission denied`.
pub(super) fn text(evidence: &Evidence) -> &str {
    match evidence {
        Evidence::Line { text, .. }
        | Evidence::Value { shown: text, .. }
        | Evidence::Absent { what: text, .. } => text.trim_end(),
    }
}

/// ` (2 min 5 s before the run)`; empty where the clocks disagree.
fn age(at: Timestamp, taken: Timestamp) -> String {
    match u64::try_from(taken.as_millisecond() - at.as_millisecond()) {
        Ok(millis) => format!(" ({} before the run)", duration(millis)),
        Err(_) => String::new(),
    }
}

fn one(writer: &mut ReportWriter<'_>, indent: usize, evidence: &Evidence, detail: Detail) -> io::Result<()> {
    // The manager's lists speak for themselves.
    if let Evidence::Value { source, shown } = evidence
        && matches!(source.need, FactGroup::Tasks | FactGroup::Services | FactGroup::Nodes)
        && !detail.verbose
    {
        let text = shortened(&without_task_ids(shown), indent + 2, writer);
        return writer.flow(Indent(indent, indent + 2), &[Span::plain(text)]);
    }
    let origin = match evidence {
        // How the rules were read from the kernel is nothing to look up.
        Evidence::Value { source, .. } if source.need == FactGroup::Firewall && !detail.verbose => {
            format!("{}: ", source.need.name())
        }
        _ => format!("{}: ", origin(evidence, detail.taken)),
    };
    let text = writer.clean(text(evidence)).into_owned();
    let beside = columns(&writer.clean(&origin)) + columns(&text) <= writer.room(indent);
    if beside {
        let spans = [Span::new(Style::Faint, origin), Span::plain(text)];
        return writer.flow(Indent(indent, indent + 2), &spans);
    }
    // A long text starts on a new line.
    writer.flow(Indent(indent, indent + 2), &[Span::new(Style::Faint, origin.trim_end())])?;
    let text = if detail.verbose { text } else { shortened(&text, indent + 2, writer) };
    writer.flow(Indent(indent + 2, indent + 2), &[Span::plain(text)])
}

/// As much of a piece as fits into its lines of the page.
fn shortened(text: &str, indent: usize, writer: &ReportWriter<'_>) -> String {
    cut(&writer.clean(text), writer.room(indent) * LINES, writer.ascii).into_owned()
}

fn without_task_ids(text: &str) -> String {
    const ID_LENGTH: usize = 25;
    let mut parts = text.split("task ");
    let mut short = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let after_word = part.trim_start_matches(|char: char| char.is_ascii_alphanumeric());
        short.extend(if part.len() - after_word.len() == ID_LENGTH {
            ["task", after_word]
        } else {
            ["task ", part]
        });
    }
    short
}

#[cfg(test)]
mod tests {
    use super::*;
    use swarm_facts::Source;

    #[test]
    fn a_line_of_a_log_comes_with_its_time_and_age() {
        let at = |text: &str| text.parse::<Timestamp>().unwrap();
        let line = |at| Evidence::Line {
            source: Source { need: FactGroup::EngineLog, artifact: "a".into(), origin: "journal".into() },
            line: 7,
            at,
            text: "x".into(),
        };
        let taken = at("2026-03-01T03:12:44Z");
        assert_eq!(
            origin(&line(Some(at("2026-03-01T03:10:39.5Z"))), taken),
            "journal:7 at 2026-03-01 03:10:39 UTC (2 min 4 s before the run)"
        );
        assert_eq!(
            origin(&line(Some(at("2026-03-01T04:00:00Z"))), taken),
            "journal:7 at 2026-03-01 04:00:00 UTC"
        );
        assert_eq!(origin(&line(None), taken), "journal:7");
    }
}
