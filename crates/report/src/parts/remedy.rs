//! A remedy for people: what to do, its risk, and which commands to run on which node.

use crate::{risk_label, steps};
use std::io;
use swarm_model::{Remedy, Risk};
use swarm_terminal::text::sentence;
use swarm_terminal::writer::{Indent, ReportWriter, Span, Style};

pub(crate) fn write(
    writer: &mut ReportWriter<'_>,
    indent: usize,
    remedy: &Remedy,
) -> io::Result<()> {
    let lead = Span::new(Style::Bold, "Remedy: ");
    writer.flow(
        Indent(indent, indent + 2),
        &[lead, Span::plain(remedy.title.as_ref())],
    )?;

    let style = match remedy.risk() {
        Risk::Safe => Style::Green,
        Risk::Disruptive | Risk::Manual => Style::Yellow,
        Risk::Destructive => Style::Red,
    };
    let risk = [
        Span::solid(style, risk_label(remedy.risk())),
        Span::plain(if remedy.impact.is_empty() { "" } else { " " }),
        Span::plain(sentence(&remedy.impact)),
    ];
    writer.flow(Indent(indent + 2, indent + 2), &risk)?;

    crate::losses(writer, indent + 2, remedy)?;
    steps(writer, indent, &remedy.steps)
}

/// Returns a label such as `step 1 of 3`, if the remedy has several steps before its alternatives.
pub(crate) fn first_step_label(remedy: &Remedy) -> Option<String> {
    let steps = remedy
        .steps
        .iter()
        .take_while(|step| !step.is_alternative)
        .count();
    (steps > 1).then(|| format!("step 1 of {steps}"))
}
