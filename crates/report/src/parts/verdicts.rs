//! The checks without a finding: those that are incomplete and, with `-v`, those that were skipped or passed.

use super::incomplete::{Reason, reasons};
use std::collections::BTreeSet;
use std::io;
use swarm_diagnosis::judge::{Diagnosis, NOT_EXAMINED, Status, Verdict};
use swarm_terminal::text::{count, cut};
use swarm_terminal::writer::{Indent, ReportWriter, Span, Style, Symbol};

/// How many reasons are listed, unless `-v` asks for all.
const MAX_LISTED: usize = 5;
const MAX_LINES_PER_REASON: usize = 2;

/// Writes what could not be checked, and why.
pub(crate) fn write_incomplete(
    writer: &mut ReportWriter<'_>,
    diagnosis: &Diagnosis,
    verbose: bool,
) -> io::Result<()> {
    // Nodes that were not examined are already listed at the top of the report.
    let incomplete: Vec<&Verdict> = diagnosis
        .open()
        .filter(|verdict| verdict.check != NOT_EXAMINED)
        .collect();
    if incomplete.is_empty() {
        return Ok(());
    }

    writer.blank()?;
    let text = format!(
        "{}{}",
        count(incomplete.len(), "check"),
        if verbose { "" } else { " (-v shows which)" }
    );
    writer.flow(
        Indent(0, 2),
        &[Span::new(Style::Bold, "Incomplete: "), Span::plain(text)],
    )?;

    if verbose {
        for verdict in incomplete {
            write_incomplete_check(writer, verdict)?;
        }
        return Ok(());
    }
    write_reasons(writer, diagnosis)
}

fn write_reasons(writer: &mut ReportWriter<'_>, diagnosis: &Diagnosis) -> io::Result<()> {
    let reasons = reasons(diagnosis);
    let columns_per_line = writer.room(4);
    let max_columns = columns_per_line * MAX_LINES_PER_REASON;
    for (Reason { what, advice }, checks) in reasons.iter().take(MAX_LISTED) {
        let what = cut(&writer.clean(what), max_columns, writer.ascii).into_owned();
        // With a single reason, the heading already gives the number of checks.
        let number = if reasons.len() > 1 {
            format!("{}: ", count(*checks, "check"))
        } else {
            String::new()
        };
        let line = [
            Span::new(
                Style::Yellow,
                format!("{} ", writer.symbol(Symbol::Unknown)),
            ),
            Span::plain(format!("{number}{what}")),
            Span::plain(
                advice
                    .map(|advice| format!("; {advice}"))
                    .unwrap_or_default(),
            ),
        ];
        writer.flow(Indent(2, 4), &line)?;
    }

    match reasons.len().saturating_sub(MAX_LISTED) {
        0 => Ok(()),
        more => writer.flow(
            Indent(4, 4),
            &[Span::plain(format!("and {}", count(more, "more reason")))],
        ),
    }
}

fn write_incomplete_check(writer: &mut ReportWriter<'_>, verdict: &Verdict) -> io::Result<()> {
    let symbol = Span::new(
        Style::Yellow,
        format!("{} ", writer.symbol(Symbol::Unknown)),
    );
    let id = Span::plain(format!("{}: ", verdict.check));
    writer.flow(
        Indent(2, 4),
        &[symbol, id, Span::new(Style::Faint, verdict.title.as_ref())],
    )?;
    for (subject, gap) in verdict.open() {
        let line = format!("{subject}: {}: {}", gap.source.origin, gap.why);
        writer.flow(Indent(4, 6), &[Span::new(Style::Faint, line)])?;
    }
    Ok(())
}

pub(crate) fn write_skipped_and_passed(
    writer: &mut ReportWriter<'_>,
    diagnosis: &Diagnosis,
) -> io::Result<()> {
    if diagnosis.count(Status::Skipped) > 0 {
        writer.blank()?;
        let text = "not applicable here, or not requested";
        writer.flow(
            Indent(0, 2),
            &[Span::new(Style::Bold, "Skipped: "), Span::plain(text)],
        )?;
        for verdict in with_status(diagnosis, Status::Skipped) {
            let symbol = Span::new(Style::Faint, format!("{} ", writer.symbol(Symbol::Skipped)));
            let id = Span::plain(format!("{}: ", verdict.check));
            let reasons = describe_skipped(verdict);
            writer.flow(
                Indent(2, 4),
                &[symbol, id, Span::new(Style::Faint, reasons)],
            )?;
        }
    }

    if diagnosis.count(Status::Healthy) > 0 {
        writer.blank()?;
        writer.flow(Indent(0, 2), &[Span::new(Style::Bold, "Passed:")])?;
        for verdict in with_status(diagnosis, Status::Healthy) {
            let symbol = Span::new(Style::Green, format!("{} ", writer.symbol(Symbol::Healthy)));
            let text = describe_passed(verdict);
            let id = Span::plain(format!("{}: ", verdict.check));
            writer.flow(Indent(2, 4), &[symbol, id, Span::new(Style::Faint, text)])?;
        }
    }
    Ok(())
}

pub(crate) fn with_status(diagnosis: &Diagnosis, status: Status) -> impl Iterator<Item = &Verdict> {
    diagnosis
        .verdicts
        .iter()
        .filter(move |verdict| verdict.status == status)
}

pub(crate) fn describe_skipped(verdict: &Verdict) -> String {
    let reasons: BTreeSet<String> = verdict
        .unknown
        .iter()
        .map(|(_, gap)| gap.why.to_string())
        .collect();
    Vec::from_iter(reasons).join("; ")
}

pub(crate) fn describe_passed(verdict: &Verdict) -> String {
    // A check may have no text for passing. Its title names the problem, so that has to be negated.
    match verdict.healthy.as_ref() {
        "" => format!("not found: {}", verdict.title),
        healthy => healthy.to_owned(),
    }
}
