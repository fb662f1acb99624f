//! Prints plans, their diffs and their forecasts.
//!
//! `plan.here` holds the steps that `--fix` applies, and `plan.rest` those that are left to the user.
//! `Indent(2, 4)` indents the first line by two columns, and the lines that it wraps into by four.

use crate::error::FixError;
use crate::lasting::{RevertReason, describe_duration};
use crate::plan::Plan;
use std::io;
use swarm_facts::NodeName;
use swarm_model::{Evidence, Finding, Remedy, Risk};
use swarm_options::Level;
use swarm_report::{risk_line, steps};
use swarm_terminal::text::sentence;
use swarm_terminal::writer::{Indent, ReportWriter, Span, Style};
use swarm_terminal::{Console, MessageKind};

const DIFF_INDENT: usize = 6;

/// Writes a plan: the finding, what would be done here with its risk, and what is left to do by hand.
pub fn plan(console: &Console, plan: &Plan, number: usize, difference: &[String]) {
    problem(console, &plan.finding, number);
    let Some(remedy) = &plan.finding.remedy else {
        console.write(|writer| writer.flow(Indent(2, 2), &[Span::plain("No remedy is known.")]));
        return;
    };

    title(console, plan, remedy);
    console.write(|writer| {
        swarm_report::losses(writer, 2, remedy)?;
        if !plan.here.is_empty() {
            write_risk(writer, plan, remedy)?;
            steps(writer, 0, &plan.here)?;
        }
        write_diff(writer, difference)?;

        // For a forced cluster, the title has already listed the other steps.
        let forces_cluster = plan.lost_managers().is_some();
        if !forces_cluster && !plan.rest.is_empty() {
            write_manual_steps(writer, plan, remedy)?;
        }
        Ok(())
    });
}

fn write_risk(writer: &mut ReportWriter<'_>, plan: &Plan, remedy: &Remedy) -> io::Result<()> {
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
    writer.flow(Indent(2, 4), &risk)
}

fn write_manual_steps(
    writer: &mut ReportWriter<'_>,
    plan: &Plan,
    remedy: &Remedy,
) -> io::Result<()> {
    let lead = if plan.here.is_empty() {
        // The risk is otherwise printed above the automatic steps.
        risk_line(remedy)
    } else if plan.rest[0].is_alternative {
        // An alternative replaces the automatic steps instead of following them.
        "By hand:".to_owned()
    } else {
        "Then, by hand:".to_owned()
    };
    writer.flow(Indent(2, 4), &[Span::plain(lead)])?;
    steps(writer, 0, &plan.rest)
}

/// Prints the title of the remedy. A forced cluster is the last resort, so the gentler steps are listed before it.
pub(crate) fn title(console: &Console, plan: &Plan, remedy: &Remedy) {
    console.write(|writer| {
        let forces_cluster = plan.lost_managers().is_some();
        if forces_cluster && !plan.rest.is_empty() {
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
    let lines: Vec<_> = finding.evidence().iter().map(format_evidence).collect();
    console.lines(&lines);
}

fn format_evidence(evidence: &Evidence) -> String {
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
        write_diff(writer, &shorten_diff(difference))
    });
}

/// Shortens each long line of a diff that is directly followed by its replacement.
fn shorten_diff(difference: &[String]) -> Vec<String> {
    let mut lines = difference.to_vec();
    for (index, pair) in difference.windows(2).enumerate() {
        if let Some(old) = pair[0].strip_prefix('-')
            && let Some(new) = pair[1].strip_prefix('+')
            && let Some((old, new)) = elide_common_parts(old, new)
        {
            lines[index] = format!("-{old}");
            lines[index + 1] = format!("+{new}");
        }
    }
    lines
}

/// Shortens the common prefix and suffix of two lines. `None` if the lines fit, or begin differently.
fn elide_common_parts(old: &str, new: &str) -> Option<(String, String)> {
    // A line of 80 columns, without the indentation of a diff.
    const WIDTH: usize = 80 - DIFF_INDENT;

    let old: Vec<char> = old.chars().collect();
    let new: Vec<char> = new.chars().collect();
    let prefix = count_equal(old.iter(), new.iter());
    if prefix == 0 || old.len().max(new.len()) < WIDTH {
        return None;
    }
    let suffix = count_equal(old[prefix..].iter().rev(), new[prefix..].iter().rev());

    Some((
        elide_ends(&old, prefix, suffix),
        elide_ends(&new, prefix, suffix),
    ))
}

fn count_equal<'a, I: Iterator<Item = &'a char>>(old: I, new: I) -> usize {
    old.zip(new).take_while(|(old, new)| old == new).count()
}

fn elide_ends(line: &[char], prefix: usize, suffix: usize) -> String {
    let (start, rest) = line.split_at(prefix);
    let (changed, end) = rest.split_at(rest.len() - suffix);
    elide_middle(start) + &String::from_iter(changed) + &elide_middle(end)
}

fn elide_middle(text: &[char]) -> String {
    const KEPT_AT_EACH_END: usize = 14;

    if text.len() <= 2 * KEPT_AT_EACH_END + "...".len() {
        return String::from_iter(text);
    }
    format!(
        "{}...{}",
        String::from_iter(&text[..KEPT_AT_EACH_END]),
        String::from_iter(&text[text.len() - KEPT_AT_EACH_END..])
    )
}

fn write_diff(writer: &mut ReportWriter<'_>, difference: &[String]) -> io::Result<()> {
    for line in difference {
        let style = match line.as_bytes().first() {
            Some(b'+') => Style::Green,
            Some(b'-') => Style::Red,
            _ => Style::Faint,
        };
        writer.line(DIFF_INDENT, style, line)?;
    }
    Ok(())
}

/// Prints how long a fix will last.
pub(crate) fn duration(console: &Console, expiries: &[RevertReason]) {
    let duration = match describe_duration(expiries) {
        Some(limit) => Span::new(Style::Yellow, format!("{limit}.")),
        None => Span::plain("through reboots and deploys."),
    };
    console.write(|writer| writer.flow(Indent(2, 4), &[Span::plain("Lasts: "), duration]));
}

pub(crate) fn to_make_it_last(console: &Console, expiries: &[RevertReason]) {
    for RevertReason { advice, lines, .. } in expiries {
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
pub(crate) fn forecast(console: &Console, forecast: &swarm_forecast::Forecast) {
    console.write(|writer| {
        for loss in &forecast.losses {
            swarm_report::loss(writer, 2, &loss.to_string(), &loss.commands)?;
        }
        if let Some(look) = forecast.losses.iter().find_map(|loss| loss.wanted.as_ref()) {
            let text = format!("To look at {look} first, {}.", look.advice());
            writer.flow(Indent(2, 4), &[Span::plain(text)])?;
        }
        for note in &forecast.notes {
            writer.flow(Indent(2, 4), &[Span::plain(note.as_str())])?;
        }
        Ok(())
    });
}

/// Says why the user is asked again.
pub(crate) fn outdated(console: &Console, why: &FixError) {
    console.say(MessageKind::Bad, &format!("Not applied yet: {why}."));
}
