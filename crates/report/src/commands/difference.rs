//! What changed between two bundles, for people and for programs.

use serde::Serialize;
use std::io::{self, Write};
use swarm_diagnosis::diff::{Change, Difference, KnownFinding, PRESENT, Side};
use swarm_model::Severity;
use swarm_terminal::Terminal;
use swarm_terminal::text::{count, cut, utc};
use swarm_terminal::writer::{Indent, ReportWriter, Span, Style, Symbol};

/// Keys may be added to this format, but never renamed or removed.
const SCHEMA_ID: &str = "swarm-doctor.diff/v1";
const MAX_VALUE_COLUMNS: usize = 200;

#[derive(Serialize)]
struct Document<'a> {
    schema: &'static str,
    version: &'static str,
    #[serde(flatten)]
    difference: &'a Difference,
    /// The older name of `resolved`.
    gone: &'a [KnownFinding],
    /// The older name of `unchanged`.
    still: &'a [KnownFinding],
}

/// Writes the difference for programs.
pub fn json(difference: &Difference, out: &mut dyn Write) -> io::Result<()> {
    let document = Document {
        schema: SCHEMA_ID,
        version: env!("CARGO_PKG_VERSION"),
        difference,
        gone: &difference.resolved,
        still: &difference.unchanged,
    };
    crate::machine::json::write_pretty(&document, out)
}

/// Writes the difference for people: new findings, resolved findings, and changed facts.
pub fn table(difference: &Difference, terminal: Terminal, out: &mut dyn Write) -> io::Result<()> {
    let mut writer = ReportWriter::new(out, terminal);
    write_side(&mut writer, "before", &difference.before)?;
    write_side(&mut writer, "after ", &difference.after)?;
    for note in &difference.notes {
        let symbol = format!("{} ", writer.symbol(Symbol::Severity(Severity::Warning)));
        writer.flow(
            Indent(0, 2),
            &[
                Span::new(Style::of(Severity::Warning), symbol),
                Span::plain(note.as_str()),
            ],
        )?;
    }

    write_findings(&mut writer, "New findings:", &difference.new)?;
    write_findings(&mut writer, "Resolved findings:", &difference.resolved)?;
    write_changes(&mut writer, &difference.changes)?;

    writer.blank()?;
    let tally = [
        (difference.new.len(), "new"),
        (difference.resolved.len(), "resolved"),
        (difference.unchanged.len(), "unchanged"),
    ];
    let mut tally: Vec<Span<'_>> = tally
        .iter()
        .map(|(number, word)| Span::plain(format!("{number} {word}")))
        .collect();
    tally.push(Span::plain(format!(
        "{} changed",
        count(difference.changes.len(), "fact")
    )));
    writer.items(Indent(0, 2), tally)
}

fn write_side(writer: &mut ReportWriter<'_>, label: &str, side: &Side) -> io::Result<()> {
    let taken = format!("taken {}", utc(side.taken));
    let nodes = match side.nodes.as_slice() {
        [node] => node.to_string(),
        several => count(several.len(), "node"),
    };
    writer.items(
        Indent(0, 2),
        vec![
            Span::new(Style::Bold, label.to_owned()),
            Span::plain(nodes),
            Span::plain(taken),
        ],
    )
}

fn write_findings(
    writer: &mut ReportWriter<'_>,
    title: &str,
    findings: &[KnownFinding],
) -> io::Result<()> {
    if findings.is_empty() {
        return Ok(());
    }

    writer.blank()?;
    writer.flow(Indent(0, 2), &[Span::new(Style::Bold, title)])?;
    for finding in findings {
        let severity = match finding.severity {
            "error" => Severity::Error,
            "warning" => Severity::Warning,
            _ => Severity::Info,
        };
        let lead = Span::new(
            Style::of(severity),
            format!("{} ", writer.symbol(Symbol::Severity(severity))),
        );
        let follows = if finding.consequence {
            " (consequence)"
        } else {
            ""
        };
        let text = format!(" on {}{follows}: {}", finding.subject, finding.summary);
        writer.flow(
            Indent(2, 4),
            &[
                lead,
                crate::check_link(Style::Plain, &finding.check),
                Span::plain(text),
            ],
        )?;
    }
    Ok(())
}

fn write_changes(writer: &mut ReportWriter<'_>, changes: &[Change]) -> io::Result<()> {
    for group in changes.chunk_by(|a, b| a.area == b.area && a.node == b.node) {
        let Some(first) = group.first() else {
            continue;
        };
        writer.blank()?;
        let title = format!("{} of {}:", first.area.name(), first.node);
        writer.flow(Indent(0, 2), &[Span::new(Style::Bold, title)])?;
        for change in group {
            write_change(writer, change)?;
        }
    }
    Ok(())
}

fn write_change(writer: &mut ReportWriter<'_>, change: &Change) -> io::Result<()> {
    let shorten =
        |value: &str| cut(&writer.clean(value), MAX_VALUE_COLUMNS, writer.ascii).into_owned();
    // Some facts are only present or absent, so they have no value to show.
    let (style, sign, text) = match (change.before.as_deref(), change.after.as_deref()) {
        (None, Some(PRESENT)) => (Style::Green, "+", String::new()),
        (None, Some(after)) => (Style::Green, "+", format!(": {}", shorten(after))),
        (Some(PRESENT), None) => (Style::Red, "-", String::new()),
        (Some(before), None) => (Style::Red, "-", format!(": {}", shorten(before))),
        (before, after) => {
            let before = before.map(shorten).unwrap_or_default();
            let after = after.map(shorten).unwrap_or_default();
            (Style::Yellow, "~", format!(": {before} -> {after}"))
        }
    };

    let key = shorten(&change.key);
    let line = [
        Span::new(style, format!("{sign} ")),
        Span::plain(format!("{key}{text}")),
    ];
    writer.flow(Indent(2, 6), &line)
}
