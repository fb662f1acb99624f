//! A plan as a person reads it.

use super::plan::Plan;
use crate::lasting::{Expiry, limit};
use std::io;
use swarm_facts::NodeName;
use swarm_model::{Evidence, Finding, Remedy, Risk};
use swarm_options::Level;
use swarm_terminal::text::sentence;
use swarm_terminal::writer::{Indent, ReportWriter, Span, Style};
use swarm_terminal::{Console, MessageKind, risk_line, steps};

/// Writes a plan: the finding, what would be done here with its risk, and what is left to do by hand.
pub fn plan(console: &Console, plan: &Plan, number: usize, difference: &[String]) {
    problem(console, &plan.finding, number);
    let Some(remedy) = &plan.finding.remedy else {
        return console
            .write(|writer| writer.flow(Indent(2, 2), &[Span::plain("No remedy is known.")]));
    };
    title(console, plan, remedy);
    console.write(|writer| {
        swarm_terminal::losses(writer, 2, remedy)?;
        if !plan.here.is_empty() {
            let level = plan.level();
            let style = match level {
                Level::Safe => Style::Green,
                Level::Disruptive => Style::Yellow,
                Level::Destructive => Style::Red,
            };
            let undo = if plan.is_final() {
                " It cannot be undone."
            } else {
                ""
            };
            let scope = match remedy.risk() {
                Risk::Disruptive if level == Level::Safe => {
                    " for the steps here, disruptive with the rest"
                }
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
            steps(writer, 0, &plan.here)?;
        }
        diff(writer, difference)?;
        if plan.lost_managers().is_none() && !plan.rest.is_empty() {
            let lead = if plan.here.is_empty() || plan.rest[0].is_alternative() {
                "By hand:"
            } else {
                "Then, by hand:"
            };
            writer.flow(Indent(2, 4), &[Span::plain(lead)])?;
            if plan.here.is_empty() {
                writer.flow(Indent(2, 4), &[Span::plain(risk_line(remedy))])?;
            }
            steps(writer, 0, &plan.rest)?;
        }
        Ok(())
    });
}

/// The title of the remedy. A last resort comes after the better ways.
pub(crate) fn title(console: &Console, plan: &Plan, remedy: &Remedy) {
    console.write(|writer| {
        if plan.lost_managers().is_some() && !plan.rest.is_empty() {
            writer.flow(
                Indent(2, 4),
                &[Span::plain("First try to bring the other managers back:")],
            )?;
            steps(writer, 0, &plan.rest)?;
        }
        writer.flow(
            Indent(2, 4),
            &[
                Span::new(Style::Bold, "Remedy: "),
                Span::plain(remedy.title.as_ref()),
            ],
        )
    });
}

pub(crate) fn evidence(console: &Console, finding: &Finding) {
    console.say(MessageKind::Plain, "Evidence:");
    console.lines(&finding.evidence().iter().map(shown).collect::<Vec<_>>());
}

/// One piece of evidence, with where it can be seen.
fn shown(evidence: &Evidence) -> String {
    match evidence {
        Evidence::Line {
            source, line, text, ..
        } => format!("{}:{line}: {text}", source.origin),
        Evidence::Value { source, shown } => format!("{}: {shown}", source.origin),
        Evidence::Absent { source, what } => format!("{}: absent: {what}", source.origin),
    }
}

pub(crate) fn problem(console: &Console, finding: &Finding, number: usize) {
    console.write(|writer| {
        writer.blank()?;
        let head = [
            Span::solid(
                Style::of(finding.severity),
                format!("{number} {}", finding.check),
            ),
            Span::plain(format!(" on {}", finding.subject)),
        ];
        writer.flow(Indent(0, 2), &head)?;
        writer.flow(Indent(2, 2), &[Span::plain(finding.summary.as_str())])
    });
}

pub(crate) fn changes(
    console: &Console,
    node: &NodeName,
    changes: &[String],
    difference: &[String],
) {
    console.write(|writer| {
        writer.flow(Indent(2, 4), &[Span::plain(format!("On {node}:"))])?;
        for change in changes {
            writer.flow(Indent(4, 6), &[Span::new(Style::Bold, change.as_str())])?;
        }
        diff(writer, &shortened(difference))
    });
}

/// Leaves out the middle of what a long line has in common with its replacement.
fn shortened(difference: &[String]) -> Vec<String> {
    const WIDTH: usize = 74;
    const KEPT: usize = 14;
    let cut = |common: &[char]| match common.len() {
        length if length > 2 * KEPT + 3 => format!(
            "{}...{}",
            String::from_iter(&common[..KEPT]),
            String::from_iter(&common[length - KEPT..])
        ),
        _ => String::from_iter(common),
    };
    let mut lines = difference.to_vec();
    for (at, pair) in difference.windows(2).enumerate() {
        let Some((old, new)) = pair[0].strip_prefix('-').zip(pair[1].strip_prefix('+')) else {
            continue;
        };
        let [old, new] = [old, new].map(|line| Vec::from_iter(line.chars()));
        let start = old
            .iter()
            .zip(&new)
            .take_while(|(old, new)| old == new)
            .count();
        let end = old[start..]
            .iter()
            .rev()
            .zip(new[start..].iter().rev())
            .take_while(|(old, new)| old == new)
            .count();
        if start > 0 && old.len().max(new.len()) >= WIDTH {
            let short = |sign: char, line: &[char]| {
                let (own, after) = line[start..].split_at(line.len() - start - end);
                format!(
                    "{sign}{}{}{}",
                    cut(&line[..start]),
                    String::from_iter(own),
                    cut(after)
                )
            };
            (lines[at], lines[at + 1]) = (short('-', &old), short('+', &new));
        }
    }
    lines
}

fn diff(writer: &mut ReportWriter<'_>, difference: &[String]) -> io::Result<()> {
    for line in difference {
        let style = match line.as_bytes().first() {
            Some(b'+') => Style::Green,
            Some(b'-') => Style::Red,
            _ => Style::Faint,
        };
        writer.line(6, style, line)?;
    }
    Ok(())
}

/// Says before a fix how long it will last.
pub(crate) fn duration(console: &Console, expiries: &[Expiry]) {
    let duration = match limit(expiries) {
        Some(limit) => Span::new(Style::Yellow, format!("{limit}.")),
        None => Span::plain("through reboots and deploys."),
    };
    console.write(|writer| writer.flow(Indent(2, 4), &[Span::plain("Lasts: "), duration]));
}

pub(crate) fn to_make_it_last(console: &Console, expiries: &[Expiry]) {
    for Expiry { advice, lines, .. } in expiries {
        console.say(
            MessageKind::Plain,
            &format!(
                "To make it last, {advice}{}",
                if lines.is_empty() { '.' } else { ':' }
            ),
        );
        console.lines(lines);
    }
}

/// Writes what a change will cost.
pub(crate) fn forecast(console: &Console, forecast: &swarm_checks::forecast::Forecast) {
    console.write(|writer| {
        for loss in &forecast.losses {
            swarm_terminal::loss(writer, 2, &loss.to_string(), &loss.commands)?;
        }
        for note in &forecast.notes {
            writer.flow(Indent(2, 4), &[Span::plain(note.as_str())])?;
        }
        Ok(())
    });
}
