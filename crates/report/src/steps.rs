//! Prints the steps, the losses and the risk of a remedy.

use std::io;
use swarm_model::{Remedy, Risk, Step};
use swarm_terminal::text::sentence;
use swarm_terminal::writer::{Indent, ReportWriter, Span, Style};

/// Writes steps, grouped by the node to run them on.
pub fn steps(writer: &mut ReportWriter<'_>, indent: usize, steps: &[Step]) -> io::Result<()> {
    // The order of the steps matters, so only consecutive ones are grouped.
    let groups: Vec<&[Step]> = steps.chunk_by(is_same_on_other_node).collect();
    let main_steps = groups.iter().filter(|group| !group[0].is_alternative);
    let is_numbered = main_steps.count() > 1;

    let mut previous_nodes = Vec::new();
    let mut count = 0;
    for group in groups {
        let nodes: Vec<String> = group.iter().map(|step| step.on.to_string()).collect();
        if nodes != previous_nodes {
            write_nodes(writer, indent, &nodes)?;
            previous_nodes = nodes;
        }

        // An alternative is not a further step, so it has no number.
        let step = &group[0];
        let number = if is_numbered && !step.is_alternative {
            count += 1;
            format!("{count}. ")
        } else {
            String::new()
        };
        write_step(writer, indent, &number, step)?;
    }
    Ok(())
}

fn is_same_on_other_node(step: &Step, next: &Step) -> bool {
    step.on != next.on && step.text.clone() == next.text && step.commands() == next.commands()
}

fn write_nodes(writer: &mut ReportWriter<'_>, indent: usize, nodes: &[String]) -> io::Result<()> {
    let heading = [
        Span::plain("On "),
        Span::new(Style::Bold, nodes.join(", then ")),
        Span::plain(":"),
    ];
    writer.flow(Indent(indent + 2, indent + 4), &heading)
}

fn write_step(
    writer: &mut ReportWriter<'_>,
    indent: usize,
    number: &str,
    step: &Step,
) -> io::Result<()> {
    let text_indent = indent + 4 + number.len();
    writer.flow(
        Indent(indent + 4, text_indent),
        &[Span::plain(number), Span::plain(labelled_text(step))],
    )?;

    // The risk that is printed above the steps covers only the main ones, so a risky alternative states its own.
    let is_high_risk = step.effect.needs_two_facts();
    if let Some(warning) = step.effect.warning()
        && step.is_alternative
        && is_high_risk
    {
        let risk = format!("{} {warning}", risk_label(step.effect.risk()));
        writer.flow(
            Indent(text_indent + 2, text_indent + 2),
            &[Span::new(Style::Yellow, risk)],
        )?;
    }

    for command in step.commands() {
        writer.line(text_indent + 2, Style::Cyan, &command)?;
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
fn labelled_text(step: &Step) -> String {
    let text = step.text.clone();
    match text
        .strip_prefix("or, ")
        .or_else(|| text.strip_prefix("or "))
    {
        Some(way) if step.is_alternative => format!("Alternative: {way}"),
        _ => text,
    }
}

/// Labels a risk. `Manual` only says who applies a remedy, so it is not called a risk.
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
