//! The checks without a finding: those that are incomplete and, with `-v`, those that were skipped or passed.

use super::incomplete::{Reason, reasons};
use std::collections::BTreeSet;
use std::io;
use swarm_diagnosis::judge::{Diagnosis, NOT_EXAMINED, Status, Verdict};
use swarm_terminal::text::{count, cut};
use swarm_terminal::writer::{Indent, ReportWriter, Span, Style, Symbol};

/// How many reasons are listed, unless `-v` asks for all.
const LISTED: usize = 5;

/// Writes what could not be checked, and why.
pub(super) fn unknown(
    writer: &mut ReportWriter<'_>,
    diagnosis: &Diagnosis,
    verbose: bool,
) -> io::Result<()> {
    // The report begins with the nodes that were not examined.
    let open: Vec<&Verdict> = diagnosis
        .open()
        .filter(|verdict| verdict.check != NOT_EXAMINED)
        .collect();
    if open.is_empty() {
        return Ok(());
    }
    writer.blank()?;
    let text = format!(
        "{}{}",
        count(open.len(), "check"),
        if verbose { "" } else { " (-v shows which)" }
    );
    writer.flow(
        Indent(0, 2),
        &[Span::new(Style::Bold, "Incomplete: "), Span::plain(text)],
    )?;
    if verbose {
        return open
            .iter()
            .try_for_each(|verdict| one_by_one(writer, verdict));
    }
    let reasons = reasons(diagnosis);
    for (Reason { what, advice }, checks) in reasons.iter().take(LISTED) {
        let what = cut(&writer.clean(what), writer.room(4) * 2, writer.ascii).into_owned();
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
    match reasons.len().saturating_sub(LISTED) {
        0 => Ok(()),
        more => writer.flow(
            Indent(4, 4),
            &[Span::plain(format!("and {}", count(more, "more reason")))],
        ),
    }
}

fn one_by_one(writer: &mut ReportWriter<'_>, verdict: &Verdict) -> io::Result<()> {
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

/// Writes one by one what was skipped and what passed.
pub(super) fn quiet(writer: &mut ReportWriter<'_>, diagnosis: &Diagnosis) -> io::Result<()> {
    let of = |status: Status| {
        diagnosis
            .verdicts
            .iter()
            .filter(move |verdict| verdict.status == status)
    };
    if of(Status::Skipped).next().is_some() {
        writer.blank()?;
        let text = "not applicable here, or not requested";
        writer.flow(
            Indent(0, 2),
            &[Span::new(Style::Bold, "Skipped: "), Span::plain(text)],
        )?;
        for verdict in of(Status::Skipped) {
            let reasons: BTreeSet<String> = verdict
                .unknown
                .iter()
                .map(|(_, gap)| gap.why.to_string())
                .collect();
            let symbol = Span::new(Style::Faint, format!("{} ", writer.symbol(Symbol::Skipped)));
            let id = Span::plain(format!("{}: ", verdict.check));
            let reasons = reasons.into_iter().collect::<Vec<_>>().join("; ");
            writer.flow(
                Indent(2, 4),
                &[symbol, id, Span::new(Style::Faint, reasons)],
            )?;
        }
    }
    if of(Status::Healthy).next().is_some() {
        writer.blank()?;
        writer.flow(Indent(0, 2), &[Span::new(Style::Bold, "Passed:")])?;
        for verdict in of(Status::Healthy) {
            let symbol = Span::new(Style::Green, format!("{} ", writer.symbol(Symbol::Healthy)));
            // A check without a phrase for health has a title that names the problem.
            let text = match verdict.healthy.as_ref() {
                "" => format!("not found: {}", verdict.title),
                healthy => healthy.to_owned(),
            };
            let id = Span::plain(format!("{}: ", verdict.check));
            writer.flow(Indent(2, 4), &[symbol, id, Span::new(Style::Faint, text)])?;
        }
    }
    Ok(())
}
