//! The steps of a remedy.

use super::writer::{Indent, ReportWriter, Span, Style};
use checks::Step;
use std::io;

/// Writes steps, grouped by the node to run them on.
pub(crate) fn steps(writer: &mut ReportWriter<'_>, indent: usize, steps: &[Step]) -> io::Result<()> {
    let mut node = None;
    for (at, step) in steps.iter().enumerate() {
        // The order of the steps matters, so only consecutive ones are grouped.
        if node != Some(step.target()) {
            node = Some(step.target());
            let place =
                [Span::plain("On "), Span::new(Style::Bold, step.target().to_string()), Span::plain(":")];
            writer.flow(Indent(indent + 2, indent + 4), &place)?;
        }
        // An alternative is no further step, and has no number.
        let number = match step {
            Step::Alternative { .. } => String::new(),
            _ if steps.iter().filter(|step| !step.is_alternative()).count() < 2 => String::new(),
            _ => format!("{}. ", steps[..=at].iter().filter(|step| !step.is_alternative()).count()),
        };
        let hang = indent + 4 + number.len();
        writer.flow(Indent(indent + 4, hang), &[Span::plain(number), Span::plain(step.text())])?;
        // The risk above the steps is that of the first way.
        if let Some(warning) =
            step.effect().warning().filter(|_| step.is_alternative() && step.effect().needs_two_facts())
        {
            let risk = format!("Risk: {}. {warning}", step.effect().risk().as_str());
            writer.flow(Indent(hang + 2, hang + 2), &[Span::new(Style::Yellow, risk)])?;
        }
        for command in step.commands() {
            writer.line(hang + 2, Style::Cyan, &command)?;
        }
    }
    Ok(())
}
