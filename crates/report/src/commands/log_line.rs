//! The findings that a single log line leads to.

use crate::Terminal;
use std::io::{self, Write};
use swarm_model::{Finding, Remedy};
use swarm_terminal::writer::{Indent, ReportWriter, Span, Style};

/// Writes each finding with its remedy. The node that logged the line is unknown, so the steps name no node.
pub fn log_line(findings: &[Finding], terminal: Terminal, out: &mut dyn Write) -> io::Result<()> {
    let mut writer = ReportWriter::new(out, terminal);
    for finding in findings {
        let severity = Span::new(Style::of(finding.severity), finding.severity.as_str());
        writer.items(
            Indent(0, 2),
            vec![crate::check_link(Style::Bold, &finding.check), severity],
        )?;
        writer.flow(Indent(2, 2), &[Span::plain(finding.summary.as_str())])?;
        if let Some(remedy) = &finding.remedy {
            write_remedy(&mut writer, remedy)?;
        }
    }
    Ok(())
}

fn write_remedy(writer: &mut ReportWriter<'_>, remedy: &Remedy) -> io::Result<()> {
    let lead = Span::new(Style::Bold, "Remedy: ");
    writer.flow(Indent(2, 4), &[lead, Span::plain(remedy.title.as_ref())])?;
    for step in &remedy.steps {
        writer.flow(Indent(4, 4), &[Span::plain(step.text.clone())])?;
        for command in step.commands() {
            writer.line(6, Style::Cyan, &command)?;
        }
    }
    Ok(())
}
