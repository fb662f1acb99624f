//! The steps and the risk of a remedy.

use super::text::sentence;
use super::writer::{Indent, ReportWriter, Span, Style};
use std::io;
use swarm_model::{Remedy, Risk, Step};

/// Writes steps, grouped by the node to run them on.
pub fn steps(writer: &mut ReportWriter<'_>, indent: usize, steps: &[Step]) -> io::Result<()> {
    // The order of the steps matters, so only consecutive ones are grouped.
    let repeats = |one: &Step, next: &Step| {
        one.target() != next.target()
            && one.text() == next.text()
            && one.commands() == next.commands()
    };
    let groups: Vec<&[Step]> = steps.chunk_by(repeats).collect();
    let is_numbered = groups
        .iter()
        .filter(|group| !group[0].is_alternative())
        .count()
        > 1;
    let (mut place, mut count) = (Vec::new(), 0);
    for group in groups {
        let step = &group[0];
        let nodes: Vec<String> = group.iter().map(|step| step.target().to_string()).collect();
        if place != nodes {
            place = nodes;
            writer.flow(
                Indent(indent + 2, indent + 4),
                &[
                    Span::plain("On "),
                    Span::new(Style::Bold, place.join(", then ")),
                    Span::plain(":"),
                ],
            )?;
        }
        // An alternative is no further step, and has no number.
        count += usize::from(!step.is_alternative());
        let number = if is_numbered && !step.is_alternative() {
            format!("{count}. ")
        } else {
            String::new()
        };
        let hang = indent + 4 + number.len();
        writer.flow(
            Indent(indent + 4, hang),
            &[Span::plain(number), Span::plain(labelled(step))],
        )?;
        // The risk above the steps is that of the first way.
        if let Some(warning) = step.effect().warning()
            && step.is_alternative()
            && step.effect().needs_two_facts()
        {
            let risk = format!("{} {warning}", risk_label(step.effect().risk()));
            writer.flow(
                Indent(hang + 2, hang + 2),
                &[Span::new(Style::Yellow, risk)],
            )?;
        }
        for command in step.commands() {
            writer.line(hang + 2, Style::Cyan, &command)?;
        }
    }
    Ok(())
}

/// Writes the losses of a remedy.
///
/// # Errors
/// If the output cannot be written.
pub fn losses(writer: &mut ReportWriter<'_>, indent: usize, remedy: &Remedy) -> io::Result<()> {
    for stated in &remedy.losses {
        loss(writer, indent, &stated.to_string(), &stated.commands)?;
    }
    Ok(())
}

/// Writes one loss, with the commands that avoid it.
///
/// # Errors
/// If the output cannot be written.
pub fn loss(
    writer: &mut ReportWriter<'_>,
    indent: usize,
    text: &str,
    commands: &[String],
) -> io::Result<()> {
    let lead = if commands.is_empty() {
        ""
    } else {
        " To avoid that, first run:"
    };
    writer.flow(
        Indent(indent, indent + 2),
        &[Span::new(Style::Red, text), Span::plain(lead)],
    )?;
    for command in commands {
        writer.line(indent + 4, Style::Cyan, command)?;
    }
    Ok(())
}

/// The text of a step, with a label in place of the "or" of an alternative.
fn labelled(step: &Step) -> String {
    let text = step.text();
    match text
        .strip_prefix("or, ")
        .or_else(|| text.strip_prefix("or "))
    {
        Some(way) if step.is_alternative() => format!("Alternative: {way}"),
        _ => text,
    }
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
    format!("{} {}", risk_label(remedy.risk()), sentence(&remedy.impact))
        .trim_end()
        .to_owned()
}
