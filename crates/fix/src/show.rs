//! A plan as a person reads it.

use super::plan::Plan;
use swarm_model::Risk;
use swarm_options::Level;
use swarm_terminal::text::sentence;
use swarm_terminal::writer::{Indent, Span, Style};
use swarm_terminal::{Console, risk_line, steps};

/// Writes a plan: the finding, what would be done here with its risk, and what is left to do by hand. Without
/// operations, the steps of the remedy are shown.
pub fn plan(console: &Console, plan: &Plan, number: usize, operations: &[String], difference: &[String]) {
    console.write(|writer| {
        let (check, subject) = plan.key();
        let style = Style::of(plan.finding.severity);
        writer.blank()?;
        let head = [Span::solid(style, format!("{number} {check}")), Span::plain(format!(" on {subject}"))];
        writer.flow(Indent(0, 2), &head)?;
        writer.flow(Indent(2, 2), &[Span::plain(plan.finding.summary.as_str())])?;
        let Some(remedy) = &plan.finding.remedy else {
            return writer.flow(Indent(2, 2), &[Span::plain("No remedy is known.")]);
        };
        let is_last_resort = plan.lost_managers().is_some();
        if is_last_resort && !plan.rest.is_empty() {
            writer.flow(Indent(2, 4), &[Span::plain("First try to bring the other managers back:")])?;
            steps(writer, 0, &plan.rest)?;
        }
        let title = [Span::new(Style::Bold, "Remedy: "), Span::plain(remedy.title.as_ref())];
        writer.flow(Indent(2, 4), &title)?;
        if !plan.here.is_empty() {
            let level = plan.level();
            let style = match level {
                Level::Safe => Style::Green,
                Level::Disruptive => Style::Yellow,
                Level::Destructive => Style::Red,
            };
            let undo = if plan.is_final() { " It cannot be undone." } else { "" };
            let scope = match remedy.risk() {
                Risk::Disruptive if level == Level::Safe => " for the steps here, disruptive with the rest",
                _ => "",
            };
            let risk = [
                Span::plain("Risk: "),
                Span::solid(style, format!("{}{scope}.", level.as_str())),
                Span::plain(if remedy.impact.is_empty() { "" } else { " " }),
                Span::plain(sentence(&remedy.impact)),
                Span::plain(undo),
            ];
            writer.flow(Indent(2, 4), &risk)?;
            if operations.is_empty() {
                steps(writer, 0, &plan.here)?;
            }
            // The operations as they are run.
            for (at, operation) in operations.iter().enumerate() {
                writer.flow(Indent(4, 7), &[Span::plain(format!("{}. {operation}", at + 1))])?;
            }
        }
        for line in difference {
            let style = match line.as_bytes().first() {
                Some(b'+') => Style::Green,
                Some(b'-') => Style::Red,
                _ => Style::Faint,
            };
            writer.line(6, style, line)?;
        }
        if !is_last_resort && !plan.rest.is_empty() {
            let lead = if plan.here.is_empty() { "By hand:" } else { "Then, by hand:" };
            writer.flow(Indent(2, 4), &[Span::plain(lead)])?;
            if plan.here.is_empty() {
                writer.flow(Indent(2, 4), &[Span::plain(risk_line(remedy))])?;
            }
            steps(writer, 0, &plan.rest)?;
        }
        Ok(())
    });
}
