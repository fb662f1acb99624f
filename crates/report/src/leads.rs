//! What a report has in place of a cause.

use std::io;
use swarm_model::{Finding, shell_quote};
use swarm_terminal::writer::{Indent, ReportWriter, Span, Style};

/// Writes the leads of a finding, and says so if its cause is not known.
pub(super) fn write(
    writer: &mut ReportWriter<'_>,
    indent: usize,
    finding: &Finding,
) -> io::Result<()> {
    let Some(service) = finding.unexplained_service() else {
        return list(writer, indent, &finding.leads);
    };
    let mut verdict = "The exact cause is not known.".to_owned();
    if !finding.working.is_empty() {
        verdict += &format!(" Seen to work: {}.", finding.working.join("; "));
    }
    writer.flow(Indent(indent, indent + 2), &[Span::plain(verdict)])?;
    list(writer, indent, &finding.leads)?;
    hand_over(writer, indent, service)
}

pub(super) fn list(
    writer: &mut ReportWriter<'_>,
    indent: usize,
    leads: &[String],
) -> io::Result<()> {
    leads.iter().try_for_each(|lead| {
        writer.flow(
            Indent(indent, indent + 2),
            &[Span::new(Style::Bold, "Lead: "), Span::plain(lead.as_str())],
        )
    })
}

pub(super) fn hand_over(
    writer: &mut ReportWriter<'_>,
    indent: usize,
    service: &str,
) -> io::Result<()> {
    let command = Span::solid(
        Style::Cyan,
        format!("swarm-doctor show {}", shell_quote(service)),
    );
    writer.flow(
        Indent(indent, indent + 2),
        &[
            Span::plain("All facts, for a colleague or an assistant: "),
            command,
        ],
    )
}
