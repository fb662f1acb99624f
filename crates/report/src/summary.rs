//! The last lines of a report, which are what an operator sees on a small screen: the tally, the first root cause with its
//! proof, and what to do next. The most important stands last.

use super::grouping::{grouped, is_problem};
use super::tally::Tally;
use super::{Page, evidence};
use std::io;
use swarm_diagnosis::judge::{Diagnosis, Status};
use swarm_model::{Finding, Remedy, Risk, Severity, Subject};
use swarm_terminal::text::{columns, count, cut_end, duration};
use swarm_terminal::writer::{Indent, ReportWriter, Span, Style, Symbol};

/// How many further root causes are listed.
const LISTED: usize = 5;

/// Writes the last lines. `repeat` where the first root cause is no longer on the screen.
pub(super) fn write(
    writer: &mut ReportWriter<'_>,
    diagnosis: &Diagnosis,
    page: &Page,
    repeat: bool,
) -> io::Result<()> {
    // The time is not worth a second line.
    let fits = |elapsed: &u64| {
        columns(&format!("{} · {}", Tally::new(diagnosis).line(), duration(*elapsed))) <= writer.room(0)
    };
    let tally = tally(diagnosis, page.elapsed_ms.filter(fits));
    writer.items(Indent(0, 2), tally)?;
    other_nodes(writer, diagnosis)?;
    let problems = grouped(&diagnosis.findings).filter(|group| is_problem(group));
    let problems: Vec<&Finding> = problems.filter_map(|group| Some(&group.first()?.finding)).collect();
    let Some((first, others)) = problems.split_first() else { return as_root(writer, diagnosis) };
    if repeat {
        rows(writer, others)?;
        cause(writer, first, diagnosis)?;
    }
    writer.flow(
        Indent(0, 2),
        &[Span::new(Style::Faint, format!("More: swarm-doctor explain {}", first.check))],
    )?;
    match &first.remedy {
        Some(remedy) if first.severity > Severity::Info => next(writer, remedy, diagnosis, page),
        _ => Ok(()),
    }
}

/// The next step where nothing was found, and root would see more.
pub(super) fn as_root(writer: &mut ReportWriter<'_>, diagnosis: &Diagnosis) -> io::Result<()> {
    if super::incomplete::denied(diagnosis).is_none() {
        return Ok(());
    }
    let text = Span::plain("run this command again with sudo. The cause may be in what only root can read.");
    writer.flow(Indent(0, 2), &[Span::new(Style::Bold, "Next: "), text])
}

/// The summary, behind its subject unless it names that itself.
pub(super) fn sentence(finding: &Finding) -> String {
    let subject = finding.subject.to_string();
    let names = |name: &str| finding.summary.split([' ', ',', ':', '\'']).any(|word| word == name);
    let is_named = match &finding.subject {
        Subject::Cluster => true,
        Subject::Link { from, to } => names(&from.to_string()) && names(&to.to_string()),
        Subject::Service(name) => names(name),
        _ => names(&subject),
    };
    if is_named { finding.summary.clone() } else { format!("{subject}: {}", finding.summary) }
}

/// Says where tasks were not examined, unless an error was found without them.
pub(super) fn other_nodes(writer: &mut ReportWriter<'_>, diagnosis: &Diagnosis) -> io::Result<()> {
    let nodes = diagnosis.header.other_task_nodes;
    if nodes == 0
        || diagnosis.not_examined().next().is_some()
        || diagnosis.all_findings().any(|finding| finding.severity == Severity::Error)
    {
        return Ok(());
    }
    let text = format!("Tasks on {} were not examined: run with --all-nodes.", count(nodes, "other node"));
    writer.flow(Indent(0, 2), &[Span::plain(text)])
}

/// The numbers, and how long the run took.
pub(super) fn tally(diagnosis: &Diagnosis, elapsed_ms: Option<u64>) -> Vec<Span<'static>> {
    let tally = Tally::new(diagnosis);
    let worst = diagnosis.all_findings().map(|finding| finding.severity).max();
    let mut items = Vec::new();
    if !tally.findings().is_empty() {
        items.push(Span::new(worst.map_or(Style::Plain, Style::of), tally.findings()));
    }
    let style = match (worst, tally.incomplete) {
        (None, 0) if diagnosis.count(Status::Healthy) > 0 => Style::Green,
        (None, 1..) => Style::Yellow,
        _ => Style::Plain,
    };
    items.push(Span::new(style, tally.checks()));
    items.extend(elapsed_ms.map(|elapsed| Span::plain(duration(elapsed))));
    items
}

/// One line for each further root cause: its number, where, and as much of its summary as fits.
fn rows(writer: &mut ReportWriter<'_>, others: &[&Finding]) -> io::Result<()> {
    for (number, finding) in (2..).zip(others.iter().take(LISTED)) {
        let lead = format!("Cause {number} {} ", writer.symbol(Symbol::Severity(finding.severity)));
        let text = writer.clean(&sentence(finding)).into_owned();
        let text = cut_end(&text, writer.room(columns(&lead)), writer.ascii).into_owned();
        writer.whole(&[Span::new(Style::of(finding.severity), lead), Span::plain(text)])?;
    }
    match others.len().saturating_sub(LISTED) {
        0 => Ok(()),
        more => writer.flow(Indent(2, 4), &[Span::plain(format!("and {}", count(more, "more cause")))]),
    }
}

/// The whole sentence of the first root cause, and its first piece of evidence.
fn cause(writer: &mut ReportWriter<'_>, first: &Finding, diagnosis: &Diagnosis) -> io::Result<()> {
    let lead = format!("Cause 1 {} ", writer.symbol(Symbol::Severity(first.severity)));
    let text = Span::new(Style::Bold, sentence(first));
    writer.flow(Indent(0, 2), &[Span::new(Style::of(first.severity), lead), text])?;
    let detail = super::Detail { verbose: false, taken: diagnosis.header.taken };
    evidence::write(writer, 2, first.evidence().get(..1).unwrap_or_default(), detail)
}

/// What to do first: `--fix` where it does that, or else the whole first step. A part of a step may do nothing, or harm.
fn next(
    writer: &mut ReportWriter<'_>,
    remedy: &Remedy,
    diagnosis: &Diagnosis,
    page: &Page,
) -> io::Result<()> {
    let Some(step) = remedy.steps.first() else { return Ok(()) };
    if page.here.is_some_and(|here| here.fixable) {
        let text = Span::plain(format!(
            "{} ({}). This shows the plan and asks first:",
            remedy.title,
            remedy.risk().as_str()
        ));
        writer.flow(Indent(0, 2), &[Span::new(Style::Bold, "Next: "), text])?;
        let sudo = if diagnosis.header.unprivileged { "sudo " } else { "" };
        return writer.line(2, Style::Cyan, &format!("{sudo}swarm-doctor run --fix"));
    }
    let mut notes = Vec::from_iter(super::remedy::first_of(remedy));
    if matches!(remedy.risk(), Risk::Disruptive | Risk::Destructive) {
        notes.push(format!("{} remedy", remedy.risk().as_str()));
    }
    let notes = if notes.is_empty() { String::new() } else { format!(" ({})", notes.join(", ")) };
    let lead = Span::new(Style::Bold, format!("Next, on {}{notes}: ", step.target()));
    writer.flow(Indent(0, 2), &[lead, Span::plain(step.text())])?;
    step.commands().iter().try_for_each(|command| writer.line(4, Style::Cyan, command))
}
