//! Evidence for people: where it was read, when it was logged, and what it is.

use crate::Detail;
use std::io;
use swarm_diagnosis::judge::{Diagnosis, Extent};
use swarm_facts::stack::STANDARD_INPUT;
use swarm_facts::{FactGroup, Source, Timestamp};
use swarm_model::{Evidence, Finding, Headline};
use swarm_terminal::text::{columns, count, cut, duration, utc};
use swarm_terminal::writer::{Indent, ReportWriter, Span, Style};

/// How many pieces a report shows unless `-v` asks for all; checks give the most important ones first.
const MAX_SHOWN: usize = 6;
/// How many lines of the page one piece may take, unless `-v` asks for all.
const MAX_LINES_PER_PIECE: usize = 3;

/// Writes the evidence of one finding.
pub(crate) fn write(
    writer: &mut ReportWriter<'_>,
    indent: usize,
    evidence: &[Evidence],
    detail: Detail,
) -> io::Result<()> {
    let shown = if detail.verbose {
        evidence.len()
    } else {
        MAX_SHOWN
    };
    for piece in evidence.iter().take(shown) {
        write_piece(writer, indent, piece, detail)?;
    }

    match evidence.len().saturating_sub(shown) {
        0 => Ok(()),
        more => {
            let text = format!(
                "and {} of evidence (-v shows all)",
                count(more, "more piece")
            );
            writer.flow(Indent(indent, indent), &[Span::new(Style::Faint, text)])
        }
    }
}

/// Writes one piece in the line of its heading, without the time of a log line.
pub(crate) fn write_beside(
    writer: &mut ReportWriter<'_>,
    heading: Span<'_>,
    piece: &Evidence,
) -> io::Result<()> {
    let text = match piece {
        Evidence::Line {
            source, line, text, ..
        } => format!(" {}:{line}: {text}", source.origin),
        Evidence::Value { shown, .. } => format!(" {}", without_ids(shown)),
        Evidence::Absent { source, what, .. } => format!(" {}: {what}", plain_name(source)),
    };
    let text = shorten(&text, 2, writer);
    writer.flow(Indent(0, 2), &[heading, Span::plain(text)])
}

/// Says where evidence was read. For a log line, adds when it was logged and how long before the run.
pub(crate) fn origin(evidence: &Evidence, taken: Timestamp) -> String {
    match evidence {
        Evidence::Line {
            source, line, at, ..
        } => {
            let logged = at
                .map(|at| format!(" at {}{}", utc(at), format_age(at, taken)))
                .unwrap_or_default();
            format!("{}:{line}{logged}", source.origin)
        }
        Evidence::Value { source, .. } | Evidence::Absent { source, .. } => source.origin.clone(),
    }
}

/// The user's file and the line that a finding is about, with the path as it was given.
///
/// A text that was piped in has no file to point to.
pub(crate) fn file_location<'a>(
    finding: &'a Finding,
    diagnosis: &'a Diagnosis,
) -> Option<(&'a str, u32)> {
    let named: &[String] = match &diagnosis.extent {
        Extent::Files(paths) => paths,
        _ => &[],
    };
    let quoted = finding.evidence().iter().find_map(|piece| match piece {
        Evidence::Line { source, line, .. }
            if source.need == FactGroup::Stack || named.contains(&source.origin) =>
        {
            Some((source.origin.as_str(), *line))
        }
        _ => None,
    });
    let only_file = match named {
        [path] => Some((path.as_str(), 1)),
        _ => None,
    };
    let (path, line) = quoted.or(only_file)?;
    (path != STANDARD_INPUT && path != "-").then(|| (path.trim_start_matches("./"), line))
}

/// The content of the evidence. Something absent is described in words: `no process dockerd`, `permission denied`.
pub(crate) fn text(evidence: &Evidence) -> &str {
    match evidence {
        Evidence::Line { text, .. }
        | Evidence::Value { shown: text, .. }
        | Evidence::Absent { what: text, .. } => text.trim_end(),
    }
}

/// Formats an age such as ` (2 min 5 s before the run)`. Returns an empty string if the clocks disagree.
fn format_age(at: Timestamp, taken: Timestamp) -> String {
    match u64::try_from(taken.as_millisecond() - at.as_millisecond()) {
        Ok(millis) => format!(" ({} before the run)", duration(millis)),
        Err(_) => String::new(),
    }
}

fn write_piece(
    writer: &mut ReportWriter<'_>,
    indent: usize,
    evidence: &Evidence,
    detail: Detail,
) -> io::Result<()> {
    let (origin, text) = if detail.verbose {
        (
            format!("{}: ", origin(evidence, detail.taken)),
            text(evidence).to_owned(),
        )
    } else {
        (
            short_origin(evidence, detail.taken),
            without_ids(text(evidence)),
        )
    };
    let text = writer.clean(&text).into_owned();
    // The short origin is empty if the text already names its service or node.
    if origin.is_empty() {
        let text = shorten(&text, indent + 2, writer);
        return writer.flow(Indent(indent, indent + 2), &[Span::plain(text)]);
    }

    let fits_on_one_line = columns(&writer.clean(&origin)) + columns(&text) <= writer.room(indent);
    if fits_on_one_line {
        let spans = [Span::new(Style::Faint, origin), Span::plain(text)];
        return writer.flow(Indent(indent, indent + 2), &spans);
    }

    // A long text starts on a new line.
    writer.flow(
        Indent(indent, indent + 2),
        &[Span::new(Style::Faint, origin.trim_end())],
    )?;
    let text = if detail.verbose {
        text
    } else {
        shorten(&text, indent + 2, writer)
    };
    writer.flow(Indent(indent + 2, indent + 2), &[Span::plain(text)])
}

/// Cuts the text to [`MAX_LINES_PER_PIECE`] lines.
fn shorten(text: &str, indent: usize, writer: &ReportWriter<'_>) -> String {
    cut(
        &writer.clean(text),
        writer.room(indent) * MAX_LINES_PER_PIECE,
        writer.ascii,
    )
    .into_owned()
}

/// The short form of [`origin`], with a colon. Only `-v` shows how a fact was read from the engine or the kernel.
fn short_origin(evidence: &Evidence, taken: Timestamp) -> String {
    use FactGroup::{Apps, Connections, Nodes, Services, Tasks};
    match evidence {
        Evidence::Line { .. } => format!("{}: ", origin(evidence, taken)),
        // The text of this evidence already names its service or node.
        Evidence::Value {
            source:
                Source {
                    need: Apps | Connections | Nodes | Services | Tasks,
                    ..
                },
            ..
        } => String::new(),
        Evidence::Value { source, .. } | Evidence::Absent { source, .. } => {
            format!("{}: ", plain_name(source))
        }
    }
}

/// Names an answer of the engine or the kernel by its topic, and a file by its path.
fn plain_name(source: &Source) -> String {
    use FactGroup::{
        Conntrack, Containers, Disk, Firewall, Info, Interfaces, Neighbours, Networks, Nodes,
        Overlays, Ping, Routes, Services, Sockets, Swarm, Tasks, Version,
    };
    let what = match source.need {
        Conntrack | Containers | Disk | Firewall | Info | Interfaces | Neighbours | Networks
        | Nodes | Overlays | Ping | Routes | Services | Sockets | Swarm | Tasks | Version => {
            source.need.name()
        }
        _ => return source.origin.clone(),
    };
    match source.node() {
        Some(node) => format!("{what} on {node}"),
        None => what.to_owned(),
    }
}

fn without_ids(text: &str) -> String {
    Headline::with_ids(text).text_without_ids()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_of_a_log_comes_with_its_time_and_age() {
        let at = |text: &str| text.parse::<Timestamp>().unwrap();
        let line = |at| Evidence::Line {
            source: Source {
                need: FactGroup::EngineLog,
                artifact: "a".into(),
                origin: "journal".into(),
            },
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
