//! The default report: a line for each root cause, then the evidence and the remedy of the first one.

use super::grouping::{elsewhere, grouped, is_problem};
use super::{Detail, Page, evidence, ignored, remedy, service_map, summary, timeline, verdicts};
use std::io;
use swarm_diagnosis::judge::{Cause, Diagnosis};
use swarm_model::{Confidence, Evidence};
use swarm_terminal::text::count;
use swarm_terminal::writer::{Indent, ReportWriter, Span, Style, Symbol};

const MAX_CAUSES: usize = 12;

/// How much is written. No sentence is ever cut.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum DetailLevel {
    /// Only the title of the remedy, so that many causes stay on the screen.
    Least,
    /// One piece of evidence.
    Little,
    /// More evidence, consequences and infos.
    Some,
    /// Also the map of the services.
    Plenty,
}

pub(super) fn write(
    writer: &mut ReportWriter<'_>,
    diagnosis: &Diagnosis,
    room: DetailLevel,
) -> io::Result<()> {
    let groups: Vec<&[Cause]> = grouped(&diagnosis.findings).collect();
    let problems = groups.iter().filter(|group| is_problem(group)).count();
    let listed =
        if room <= DetailLevel::Little && problems > 0 { problems } else { groups.len() }.min(MAX_CAUSES);
    for group in &groups[..listed] {
        line(writer, group)?;
    }
    if listed < groups.len() {
        writer.line(2, Style::Faint, &format!("and {}", count(groups.len() - listed, "more finding")))?;
    }
    if room == DetailLevel::Plenty
        && diagnosis
            .services
            .as_ref()
            .is_some_and(|map| map.services.iter().any(|service| !service.calls.is_empty()))
    {
        writer.blank()?;
        service_map::write(writer, diagnosis, usize::MAX)?;
    }
    if let Some(first) = diagnosis.findings.first() {
        if room > DetailLevel::Least {
            writer.blank()?;
        }
        details(writer, first, groups.len() > 1, diagnosis, room)?;
    }
    if problems == 0 || room > DetailLevel::Little {
        verdicts::unknown(writer, diagnosis, false)?;
    }
    if room > DetailLevel::Least {
        timeline::mention(writer, diagnosis.timeline.as_ref())?;
    }
    ignored::write(writer, diagnosis)
}

/// The last lines: the counts, and where to go on.
pub(super) fn end(
    writer: &mut ReportWriter<'_>,
    diagnosis: &Diagnosis,
    page: &Page,
    room: DetailLevel,
) -> io::Result<()> {
    summary::other_nodes(writer, diagnosis)?;
    summary::as_root(writer, diagnosis)?;
    if room > DetailLevel::Least {
        writer.items(Indent(0, 2), summary::tally(diagnosis, page.elapsed_ms))?;
    }
    let Some(first) = diagnosis.findings.first() else { return Ok(()) };
    writer.flow(
        Indent(0, 2),
        &[Span::new(
            Style::Faint,
            if room == DetailLevel::Least {
                "Add -v for the commands of each remedy.".to_owned()
            } else {
                format!("More: add -v, or run swarm-doctor explain {}", first.finding.check)
            },
        )],
    )?;
    if is_problem(std::slice::from_ref(first)) && page.here.is_some_and(|here| here.fixable) {
        let command =
            format!("{}swarm-doctor run --fix", if diagnosis.header.unprivileged { "sudo " } else { "" });
        writer.flow(
            Indent(0, 2),
            &[Span::plain("To apply the remedy (it asks first): "), Span::solid(Style::Cyan, command)],
        )?;
    }
    Ok(())
}

/// The sentence of a root cause.
fn line(writer: &mut ReportWriter<'_>, group: &[Cause]) -> io::Result<()> {
    let Some(cause) = group.first() else { return Ok(()) };
    let symbol = Span::new(
        Style::of(cause.severity()),
        format!("{} ", writer.symbol(Symbol::Severity(cause.severity()))),
    );
    let others = elsewhere(group, "").map(|others| format!(". {others}")).unwrap_or_default();
    writer.flow(
        Indent(0, 2),
        &[symbol, Span::new(Style::Bold, summary::sentence(&cause.finding)), Span::plain(others)],
    )
}

fn details(
    writer: &mut ReportWriter<'_>,
    cause: &Cause,
    has_others: bool,
    diagnosis: &Diagnosis,
    room: DetailLevel,
) -> io::Result<()> {
    let Cause { finding, consequences } = cause;
    let is_new = |piece: &&Evidence| match piece {
        Evidence::Value { shown, .. } => {
            !shown.split_once(": ").is_some_and(|(_, rest)| rest.len() > 20 && finding.summary.contains(rest))
        }
        _ => true,
    };
    let pieces: Vec<Evidence> = finding
        .evidence()
        .iter()
        .filter(is_new)
        .take(if room <= DetailLevel::Little { 1 } else { 3 })
        .cloned()
        .collect();
    let doubt = if finding.confidence == Confidence::High {
        String::new()
    } else {
        format!(" (confidence {})", finding.confidence.as_str())
    };
    if !pieces.is_empty() {
        writer.flow(
            Indent(0, 2),
            &[Span::new(
                Style::Bold,
                format!("Evidence{}{doubt}:", if has_others { " for the first" } else { "" }),
            )],
        )?;
    }
    evidence::write(writer, 2, &pieces, Detail { verbose: false, taken: diagnosis.header.taken })?;
    finding
        .unsettled
        .iter()
        .try_for_each(|unsettled| writer.flow(Indent(2, 2), &[Span::plain(unsettled.as_str())]))?;
    if let Some(worst) = consequences.first().filter(|_| room > DetailLevel::Little) {
        let more = if consequences.len() > 1 {
            format!(" (and {} more)", consequences.len() - 1)
        } else {
            String::new()
        };
        writer.flow(
            Indent(0, 2),
            &[Span::new(Style::Bold, "Effect: "), Span::plain(summary::sentence(worst) + &more)],
        )?;
    }
    match &finding.remedy {
        Some(remedy) if room == DetailLevel::Least => {
            writer.flow(Indent(0, 2), &[Span::new(Style::Bold, "Remedy: "), Span::plain(&*remedy.title)])
        }
        Some(remedy) => remedy::write(writer, 0, remedy),
        None => Ok(()),
    }
}
