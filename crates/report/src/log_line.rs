//! What checks report because of one line of a log.

use super::Terminal;
use std::io::{self, Write};
use swarm_model::Finding;
use swarm_terminal::writer::{Indent, ReportWriter, Span, Style};

/// Writes each finding with what to do. The line is known, and not its node, so that the steps name none.
pub fn log_line(findings: &[Finding], terminal: Terminal, out: &mut dyn Write) -> io::Result<()> {
    let mut writer = ReportWriter::new(out, terminal);
    for finding in findings {
        let severity = Span::new(Style::of(finding.severity), finding.severity.as_str());
        writer.items(
            Indent(0, 2),
            vec![super::linked(Style::Bold, &finding.check), severity],
        )?;
        writer.flow(Indent(2, 2), &[Span::plain(finding.summary.as_str())])?;
        let Some(remedy) = &finding.remedy else {
            continue;
        };
        let lead = Span::new(Style::Bold, "Remedy: ");
        writer.flow(Indent(2, 4), &[lead, Span::plain(remedy.title.as_ref())])?;
        for step in &remedy.steps {
            writer.flow(Indent(4, 4), &[Span::plain(step.text())])?;
            for command in step.commands() {
                writer.line(6, Style::Cyan, &command)?;
            }
        }
    }
    Ok(())
}
