//! The last lines of a report: the tally, and what to do next.

use crate::Page;
use crate::parts::tally::Tally;
use crate::steps;
use std::io;
use swarm_diagnosis::judge::{Diagnosis, Status};
use swarm_model::{Remedy, Risk, Severity};
use swarm_terminal::text::duration;
use swarm_terminal::writer::{Indent, ReportWriter, Span, Style};

/// How to see more, and how to apply the first remedy.
pub(super) fn write_hints(
    writer: &mut ReportWriter<'_>,
    diagnosis: &Diagnosis,
    page: &Page,
) -> io::Result<()> {
    write_open_look(writer, diagnosis)?;
    suggest_sudo(writer, diagnosis)?;
    let Some(first) = diagnosis.findings.first() else {
        return Ok(());
    };

    let check = &first.finding.check;
    // `explain` finds a user's own check only with the folder that defines it. The checks of planned changes, whose IDs
    // start with `change/`, are part of the program too, but are not in the list of built-in checks.
    let folder = if crate::is_built_in(check) || check.starts_with("change/") {
        ""
    } else {
        " [--checks DIR]"
    };
    let flag = if page.verbose { "" } else { "add -v, or run " };
    writer.flow(
        Indent(0, 2),
        &[Span::new(
            Style::Faint,
            format!("More: {flag}swarm-doctor explain {check}{folder}"),
        )],
    )?;

    if first.severity() > Severity::Info && can_fix_on_this_host(page) {
        writer.flow(
            Indent(0, 2),
            &[
                Span::plain("To apply the remedy (it asks first): "),
                Span::solid(Style::Cyan, fix_command(diagnosis)),
            ],
        )?;
    }
    Ok(())
}

fn can_fix_on_this_host(page: &Page) -> bool {
    page.here.is_some_and(|here| here.fixable)
}

fn fix_command(diagnosis: &Diagnosis) -> String {
    let program = if diagnosis.header.unprivileged {
        "sudo swarm-doctor"
    } else {
        swarm_terminal::own_command()
    };
    format!("{program} run --fix")
}

/// Writes the steps that a fix has left for the user, and the steps that follow a successful preflight.
pub(super) fn write_remaining_steps(
    writer: &mut ReportWriter<'_>,
    diagnosis: &Diagnosis,
) -> io::Result<()> {
    if !diagnosis.open_steps.is_empty() {
        writer.blank()?;
        writer.flow(
            Indent(0, 2),
            &[Span::new(Style::Bold, "To finish the fix:")],
        )?;
        steps(writer, 0, &diagnosis.open_steps)?;
    }

    if diagnosis.next.is_empty() {
        return Ok(());
    }
    writer.blank()?;
    let lead = crate::parts::headline::before_next_steps(diagnosis);
    writer.flow(Indent(0, 2), &[Span::new(Style::Bold, lead)])?;
    steps(writer, 0, &diagnosis.next)
}

/// Suggests sudo if some facts could not be read without root.
pub(super) fn suggest_sudo(writer: &mut ReportWriter<'_>, diagnosis: &Diagnosis) -> io::Result<()> {
    // sudo only helps on the node itself. Elsewhere, it would at most change which engine is asked.
    let runs_on_node = diagnosis.header.vantage == swarm_facts::Vantage::Node;
    let has_denied_facts = crate::parts::incomplete::describe_denied_facts(diagnosis).is_some();
    if !runs_on_node || !has_denied_facts {
        return Ok(());
    }

    let text = Span::plain(
        "run this command again with sudo. The cause may be in what only root can read.",
    );
    writer.flow(Indent(0, 2), &[Span::new(Style::Bold, "Next: "), text])
}

/// Names the first look that the run has left out, and how to take it.
pub(super) fn write_open_look(
    writer: &mut ReportWriter<'_>,
    diagnosis: &Diagnosis,
) -> io::Result<()> {
    match crate::parts::open_looks::describe(diagnosis) {
        Some(text) => writer.flow(Indent(0, 2), &[Span::plain(text)]),
        None => Ok(()),
    }
}

/// The numbers, and how long the run took.
pub(super) fn tally_items(diagnosis: &Diagnosis, elapsed_ms: Option<u64>) -> Vec<Span<'static>> {
    let tally = Tally::new(diagnosis);
    let worst = diagnosis.worst_severity();
    let mut items = Vec::new();
    if !tally.findings().is_empty() {
        items.push(Span::new(
            worst.map_or(Style::Plain, Style::of),
            tally.findings(),
        ));
    }

    // If there are findings, only they are coloured.
    let style = match (worst, tally.incomplete) {
        (None, 0) if diagnosis.count(Status::Healthy) > 0 => Style::Green,
        (None, 1..) => Style::Yellow,
        _ => Style::Plain,
    };
    items.push(Span::new(style, tally.checks()));
    items.extend(elapsed_ms.map(|elapsed| Span::plain(duration(elapsed))));
    items
}

/// Suggests `--fix` if it can do the first step. Otherwise writes that step in full, because a part of it may be useless or harmful.
pub(super) fn write_first_step(
    writer: &mut ReportWriter<'_>,
    remedy: &Remedy,
    diagnosis: &Diagnosis,
    page: &Page,
) -> io::Result<()> {
    if let Some(step) = &diagnosis.next_after_fix {
        return write_next(writer, step, "");
    }
    let Some(step) = remedy.steps.first() else {
        return Ok(());
    };
    if can_fix_on_this_host(page) {
        let text = Span::plain(format!(
            "{} ({}). This shows the plan and asks first:",
            remedy.title,
            remedy.risk().as_str()
        ));
        writer.flow(Indent(0, 2), &[Span::new(Style::Bold, "Next: "), text])?;
        return writer.line(2, Style::Cyan, &fix_command(diagnosis));
    }

    for loss in remedy.losses_of_main_steps() {
        crate::loss(writer, 0, &loss.to_string(), &loss.commands)?;
    }
    if let swarm_model::remedy::Basis::Guess { doubt, .. } = &remedy.basis {
        crate::loss(writer, 0, &format!("Your decision: {doubt}."), &[])?;
    }

    let mut notes = Vec::from_iter(crate::parts::remedy::first_step_label(remedy));
    if matches!(remedy.risk(), Risk::Disruptive | Risk::Destructive) {
        notes.push(format!("{} remedy", remedy.risk().as_str()));
    }
    let aside = if notes.is_empty() {
        String::new()
    } else {
        format!(" ({})", notes.join(", "))
    };

    write_next(writer, step, &aside)
}

fn write_next(
    writer: &mut ReportWriter<'_>,
    step: &swarm_model::Step,
    aside: &str,
) -> io::Result<()> {
    let lead = Span::new(Style::Bold, format!("Next, on {}{aside}: ", step.on));
    writer.flow(Indent(0, 2), &[lead, Span::plain(step.text.clone())])?;
    for command in step.commands() {
        writer.line(4, Style::Cyan, &command)?;
    }
    Ok(())
}
