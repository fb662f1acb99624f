//! The steps and the risk of a remedy.

use super::text::sentence;
use super::writer::{Indent, ReportWriter, Span, Style};
use std::io;
use swarm_model::{Remedy, Risk, Step};

/// Writes steps, grouped by the node to run them on.
pub fn steps(writer: &mut ReportWriter<'_>, indent: usize, steps: &[Step]) -> io::Result<()> {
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
            let risk = format!("{} {warning}", risk_label(step.effect().risk()));
            writer.flow(Indent(hang + 2, hang + 2), &[Span::new(Style::Yellow, risk)])?;
        }
        for command in step.commands() {
            writer.line(hang + 2, Style::Cyan, &command)?;
        }
    }
    Ok(())
}

/// "Manual" says who applies a remedy, and is no risk.
pub fn risk_label(risk: Risk) -> String {
    match risk {
        Risk::Manual => "Manual step.".to_owned(),
        risk => format!("Risk: {}.", risk.as_str()),
    }
}

/// The risk of a remedy with its impact: `Risk: safe. Running tasks are not affected.`
pub fn risk_line(remedy: &Remedy) -> String {
    format!("{} {}", risk_label(remedy.risk()), sentence(&remedy.impact)).trim_end().to_owned()
}
