//! A finding for people: the root cause with its evidence and its remedy, and its consequences.

use super::{evidence, remedy};
use crate::{Detail, Terminal};
use std::io;
use swarm_diagnosis::judge::Cause;
use swarm_facts::Timestamp;
use swarm_model::{Confidence, Finding};
use swarm_terminal::text::count;
use swarm_terminal::writer::{Indent, ReportWriter, Span, Style, Symbol};

/// How many consequences of one check are shown unless `-v` asks for all: on a large swarm one cause has the same
/// consequence on every node.
const MAX_SHOWN: usize = 3;

/// The line width of text that is embedded in another format.
const PLAIN_WIDTH: u16 = 100;

/// Writes a root cause with its evidence, remedy and consequences.
pub(crate) fn write(
    writer: &mut ReportWriter<'_>,
    number: &str,
    cause: &Cause,
    detail: Detail,
) -> io::Result<()> {
    let finding = &cause.finding;
    let symbol = writer.symbol(Symbol::Severity(finding.severity));
    let head = vec![
        Span::new(
            Style::of(finding.severity),
            format!("{number}{symbol} {}", finding.severity.as_str()),
        ),
        crate::check_link(Style::Bold, &finding.check),
        Span::plain(finding.subject.to_string()),
        Span::plain(confidence(finding.confidence)),
    ];
    writer.items(Indent(0, 2), head)?;
    writer.flow(
        Indent(2, 2),
        &[Span::new(Style::Bold, finding.summary.as_str())],
    )?;

    writer.blank()?;
    writer.flow(Indent(2, 2), &[Span::new(Style::Bold, "Evidence:")])?;
    evidence::write(writer, 4, finding.evidence(), detail)?;
    if let Some(possible_deeper_cause) = &finding.unsettled {
        writer.flow(Indent(4, 4), &[Span::plain(possible_deeper_cause.as_str())])?;
    }
    super::leads::write(writer, 2, finding)?;

    if let Some(remedy) = &finding.remedy {
        writer.blank()?;
        remedy::write(writer, 2, remedy)?;
    }
    if !cause.consequences.is_empty() {
        writer.blank()?;
        write_consequences(writer, &cause.consequences, detail)?;
    }
    Ok(())
}

/// Writes an info finding on one line, for a report that has worse findings.
pub(crate) fn write_brief(writer: &mut ReportWriter<'_>, finding: &Finding) -> io::Result<()> {
    let symbol = format!("{} ", writer.symbol(Symbol::Severity(finding.severity)));
    let text = format!(
        " {} {}: {}",
        writer.symbol(Symbol::Between),
        finding.subject,
        finding.summary
    );
    let check = crate::check_link(Style::Plain, &finding.check);
    writer.flow(
        Indent(0, 2),
        &[
            Span::new(Style::of(finding.severity), symbol),
            check,
            Span::plain(text),
        ],
    )
}

/// Renders a cause as unstyled lines, for embedding in JUnit or a GitHub annotation.
pub(crate) fn render_plain_lines(cause: &Cause, taken: Timestamp) -> io::Result<Vec<String>> {
    let mut text = Vec::new();
    let terminal = Terminal {
        width: PLAIN_WIDTH,
        ..Terminal::PLAIN
    };
    let detail = Detail {
        verbose: false,
        taken,
    };

    write(
        &mut ReportWriter::new(&mut text, terminal),
        "",
        cause,
        detail,
    )?;
    Ok(String::from_utf8_lossy(&text)
        .lines()
        .map(str::to_owned)
        .collect())
}

pub(crate) fn confidence(confidence: Confidence) -> String {
    format!("confidence {}", confidence.as_str())
}

pub(crate) fn caused_by(cause: &Cause) -> String {
    format!(
        "caused by {} on {}",
        cause.finding.check, cause.finding.subject
    )
}

fn write_consequences(
    writer: &mut ReportWriter<'_>,
    consequences: &[Finding],
    detail: Detail,
) -> io::Result<()> {
    writer.flow(Indent(2, 2), &[Span::new(Style::Bold, "Consequences:")])?;
    for group in consequences.chunk_by(|previous, next| {
        previous.check == next.check && previous.severity == next.severity
    }) {
        // A line that says "1 more" takes as much room as the one it stands for.
        let shown = if detail.verbose || group.len() <= MAX_SHOWN + 1 {
            group.len()
        } else {
            MAX_SHOWN
        };
        for finding in group.iter().take(shown) {
            write_consequence(writer, finding, detail)?;
        }

        if let Some(first) = group.first()
            && group.len() > shown
        {
            let more = count(group.len() - shown, "more finding");
            let text = format!("and {more} of {} (-v shows all)", first.check);
            writer.flow(Indent(6, 6), &[Span::new(Style::Faint, text)])?;
        }
    }
    Ok(())
}

fn write_consequence(
    writer: &mut ReportWriter<'_>,
    finding: &Finding,
    detail: Detail,
) -> io::Result<()> {
    let symbol = format!("{} ", writer.symbol(Symbol::Severity(finding.severity)));
    let between = writer.symbol(Symbol::Between);
    let doubt = match finding.confidence {
        Confidence::High => String::new(),
        lower => format!(" ({})", confidence(lower)),
    };
    let text = format!(" {between} {}{doubt}: {}", finding.subject, finding.summary);
    let line = [
        Span::new(Style::of(finding.severity), symbol),
        crate::check_link(Style::Plain, &finding.check),
        Span::plain(text),
    ];
    writer.flow(Indent(4, 6), &line)?;
    write_workaround(writer, 6, finding)?;

    if detail.verbose {
        evidence::write(writer, 8, finding.evidence(), detail)?;
    }
    Ok(())
}

/// Says how a consequence can be avoided until its cause is repaired, if that is known.
pub(crate) fn write_workaround(
    writer: &mut ReportWriter<'_>,
    indent: usize,
    consequence: &Finding,
) -> io::Result<()> {
    let Some(advice) = consequence.workaround() else {
        return Ok(());
    };
    let lead = Span::new(Style::Bold, "Meanwhile: ");
    writer.flow(Indent(indent, indent + 2), &[lead, Span::plain(advice)])
}

/// A finding as one short sentence: without IDs, and after its subject unless it names that itself.
pub(crate) fn sentence(finding: &Finding) -> String {
    let text = finding.wording().text_without_ids();
    if finding.names_subject() {
        text
    } else {
        format!("{}: {text}", finding.subject)
    }
}
