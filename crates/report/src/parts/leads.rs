//! Leads: hints for further investigation if the exact cause of a finding is not known.

use std::io;
use swarm_model::{Finding, shell_quote};
use swarm_terminal::writer::{Indent, ReportWriter, Span, Style};

/// Writes the leads of a finding, and says so if its cause is not known.
pub(crate) fn write(
    writer: &mut ReportWriter<'_>,
    indent: usize,
    finding: &Finding,
) -> io::Result<()> {
    // Only a finding that shows just the symptom of a failing service needs more than its leads.
    let Some(service) = finding.unexplained_service() else {
        return write_list(writer, indent, &finding.leads);
    };

    let mut verdict = "The exact cause is not known.".to_owned();
    if !finding.working.is_empty() {
        verdict += &format!(" Seen to work: {}.", finding.working.join("; "));
    }
    writer.flow(Indent(indent, indent + 2), &[Span::plain(verdict)])?;
    write_list(writer, indent, &finding.leads)?;
    suggest_show_command(writer, indent, service)
}

pub(crate) fn write_list(
    writer: &mut ReportWriter<'_>,
    indent: usize,
    leads: &[String],
) -> io::Result<()> {
    for lead in leads {
        writer.flow(
            Indent(indent, indent + 2),
            &[Span::new(Style::Bold, "Lead: "), Span::plain(lead.as_str())],
        )?;
    }
    Ok(())
}

pub(crate) fn suggest_show_command(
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
