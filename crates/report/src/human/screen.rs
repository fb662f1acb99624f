//! The default report: a line for each root cause, then the evidence and the remedy of the first one.
//!
//! To fit one screen, the report is rendered into a buffer with less and less detail until it is short enough.

use super::{head, ignored, service_map, summary};
use crate::parts::grouping::{Group, group_causes};
use crate::parts::headline::{Headline, headline};
use crate::parts::{evidence, remedy, verdicts};
use crate::{Detail, Page, Terminal};
use std::io::{self, Write};
use swarm_diagnosis::judge::Outcome;
use swarm_diagnosis::judge::{Cause, Diagnosis};
use swarm_model::vitals::Component;
use swarm_model::{Confidence, Effect, Evidence, Finding, Remedy, Severity, Subject};
use swarm_terminal::text::{columns, count};
use swarm_terminal::writer::{Indent, ReportWriter, Span, Style, Symbol};

/// The rows of a small terminal, without that of the prompt.
pub(super) const SCREEN_ROWS: usize = 23;
pub(super) const MAX_CAUSES: usize = 12;
/// This many causes are listed even if the report then does not fit.
const MIN_CAUSES: usize = 5;

/// How much is written, from least to most. No sentence is ever cut, and no step that the remedy needs is left out.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum DetailLevel {
    /// The causes, and the first way to fix the first one.
    Steps,
    /// Also one piece of evidence.
    Evidence,
    /// The alternative steps instead of the evidence.
    Alternatives,
    /// The evidence and the alternative steps.
    EvidenceAndAlternatives,
    /// Also blank lines and the tally.
    Spaced,
    /// More evidence, consequences and infos.
    Consequences,
    /// Also the map of the services.
    Map,
}

/// Writes as much as fits one screen.
pub(super) fn write(diagnosis: &Diagnosis, page: &Page, out: &mut dyn Write) -> io::Result<()> {
    let screen = Screen {
        diagnosis,
        page,
        headline: headline(diagnosis),
        groups: group_causes(&diagnosis.findings),
    };
    let (level, causes) = screen.choose_detail();
    screen.write(&mut ReportWriter::new(out, page.terminal), level, causes)
}

struct Screen<'a> {
    diagnosis: &'a Diagnosis,
    page: &'a Page,
    headline: Headline,
    groups: Vec<Group<'a>>,
}

impl Screen<'_> {
    /// Finds the highest level of detail, and the most causes, that fit the screen.
    fn choose_detail(&self) -> (DetailLevel, usize) {
        use DetailLevel::{
            Alternatives, Consequences, Evidence, EvidenceAndAlternatives, Map, Spaced, Steps,
        };

        let mut levels = vec![Map, Consequences, Spaced, EvidenceAndAlternatives];
        // A safe alternative, such as opening a port, is often the repair itself, so it is worth more than the evidence.
        if self.has_safe_alternative() {
            levels.push(Alternatives);
        }
        levels.push(Evidence);

        for level in levels {
            if self.fits(level, MAX_CAUSES) {
                return (level, MAX_CAUSES);
            }
        }
        for causes in (MIN_CAUSES..=MAX_CAUSES).rev() {
            if self.fits(Steps, causes) {
                return (Steps, causes);
            }
        }
        // Even the shortest form overflows the screen, so there is no point in dropping the evidence and the alternatives.
        (EvidenceAndAlternatives, MIN_CAUSES)
    }

    fn has_safe_alternative(&self) -> bool {
        let first = self.diagnosis.findings.first();
        let Some(remedy) = first.and_then(|cause| cause.finding.remedy.as_ref()) else {
            return false;
        };
        remedy
            .steps
            .iter()
            .any(|step| step.is_alternative && step.effect == Effect::Configures)
    }

    fn fits(&self, level: DetailLevel, causes: usize) -> bool {
        let plain = Terminal {
            color: false,
            links: false,
            ..self.page.terminal
        };
        let mut text = Vec::new();
        if self
            .write(&mut ReportWriter::new(&mut text, plain), level, causes)
            .is_err()
        {
            return false;
        }

        // Commands are not wrapped, so the terminal may break one line into several rows.
        let width = usize::from(plain.width).max(1);
        let rows: usize = String::from_utf8_lossy(&text)
            .lines()
            .map(|line| columns(line).div_ceil(width).max(1))
            .sum();
        rows <= SCREEN_ROWS
    }

    fn write(
        &self,
        writer: &mut ReportWriter<'_>,
        level: DetailLevel,
        max_causes: usize,
    ) -> io::Result<()> {
        let Self {
            diagnosis,
            page,
            headline,
            groups,
        } = self;
        let problems = groups.iter().filter(|group| group.is_problem()).count();
        // Infos and incomplete checks give way to errors and warnings if room is short.
        let shows_minor_items = problems == 0 || level >= DetailLevel::Consequences;

        head::write(writer, diagnosis, page.verbose)?;
        head::write_verdict(writer, headline, None)?;
        if let Some(group) = groups.first() {
            write_spacing(writer, level)?;
            let listed = if shows_minor_items {
                max_causes
            } else {
                problems.min(max_causes)
            };
            write_cause_list(writer, groups, listed)?;

            if level == DetailLevel::Map && has_calls_between_services(diagnosis) {
                writer.blank()?;
                service_map::write(writer, diagnosis, SCREEN_ROWS)?;
            }

            write_spacing(writer, level)?;
            self.write_evidence(writer, &group.first.finding, level)?;
            write_effect_and_remedy(writer, group.first, diagnosis, level)?;
        }

        // Unless an error was found, incomplete checks may decide the exit code, so they are listed however little room there is.
        if shows_minor_items || diagnosis.outcome() != Outcome::Unhealthy {
            verdicts::write_incomplete(writer, diagnosis, page.verbose)?;
        }
        ignored::write(writer, diagnosis, page.verbose)?;
        summary::write_remaining_steps(writer, diagnosis)?;
        if level >= DetailLevel::Spaced {
            writer.items(
                Indent(0, 2),
                summary::tally_items(diagnosis, page.elapsed_ms),
            )?;
        }
        summary::write_hints(writer, diagnosis, page)
    }

    fn write_evidence(
        &self,
        writer: &mut ReportWriter<'_>,
        finding: &Finding,
        level: DetailLevel,
    ) -> io::Result<()> {
        let max_pieces = match level {
            DetailLevel::Steps | DetailLevel::Alternatives => 0,
            DetailLevel::Consequences | DetailLevel::Map => 3,
            DetailLevel::Evidence | DetailLevel::EvidenceAndAlternatives | DetailLevel::Spaced => 1,
        };
        let pieces: Vec<Evidence> = finding
            .evidence()
            .iter()
            .filter(|piece| !finding.quotes(piece))
            .take(max_pieces)
            .cloned()
            .collect();

        let scope = if self.groups.len() > 1 {
            " for the first"
        } else {
            ""
        };
        let doubt = match finding.confidence {
            Confidence::High => String::new(),
            lower => format!(" (confidence {})", lower.as_str()),
        };
        let heading = Span::new(Style::Bold, format!("Evidence{scope}{doubt}:"));

        match &pieces[..] {
            [] => {}
            [piece] if level < DetailLevel::Spaced => {
                evidence::write_beside(writer, heading, piece)?
            }
            _ => {
                let detail = Detail {
                    verbose: false,
                    taken: self.diagnosis.header.taken,
                };
                writer.flow(Indent(0, 2), &[heading])?;
                evidence::write(writer, 2, &pieces, detail)?;
            }
        }
        if let Some(possible_deeper_cause) = &finding.unsettled {
            writer.flow(Indent(2, 2), &[Span::plain(possible_deeper_cause.as_str())])?;
        }
        Ok(())
    }
}

/// Writes one sentence for each of the first root causes.
pub(super) fn write_cause_list(
    writer: &mut ReportWriter<'_>,
    groups: &[Group<'_>],
    max_causes: usize,
) -> io::Result<()> {
    for group in groups.iter().take(max_causes) {
        let severity = group.first.severity();
        let symbol = Span::new(
            Style::of(severity),
            format!("{} ", writer.symbol(Symbol::Severity(severity))),
        );
        writer.flow(
            Indent(0, 2),
            &[symbol, Span::new(Style::Bold, group.sentence())],
        )?;
    }
    match groups.len().saturating_sub(max_causes) {
        0 => Ok(()),
        more => writer.line(
            2,
            Style::Faint,
            &format!("and {}", count(more, "more finding")),
        ),
    }
}

fn has_calls_between_services(diagnosis: &Diagnosis) -> bool {
    let mut services = diagnosis.services.iter().flat_map(|map| &map.services);
    services.any(|service| !service.calls.is_empty())
}

fn write_spacing(writer: &mut ReportWriter<'_>, level: DetailLevel) -> io::Result<()> {
    if level >= DetailLevel::Spaced {
        writer.blank()?;
    }
    Ok(())
}

/// The effect that takes a published port or a site down, if its own reason is known. It may be quicker to mend than the cause.
fn find_effect_on_visitors<'a>(cause: &'a Cause, diagnosis: &Diagnosis) -> Option<&'a Finding> {
    let serves_visitors = |name: &str| {
        diagnosis.vitals.iter().any(|vital| match &vital.component {
            Component::Port { workload, .. } => workload == name,
            Component::Route(route) => route.server == name,
            _ => false,
        })
    };
    cause.consequences.iter().find(|effect| {
        effect.severity == Severity::Error
            && effect.known_error.is_some()
            && effect.subject != cause.finding.subject
            && matches!(&effect.subject, Subject::Service(name) if serves_visitors(name))
    })
}

fn write_effect_and_remedy(
    writer: &mut ReportWriter<'_>,
    cause: &Cause,
    diagnosis: &Diagnosis,
    level: DetailLevel,
) -> io::Result<()> {
    let Cause {
        finding,
        consequences,
    } = cause;
    let on_visitors = find_effect_on_visitors(cause, diagnosis);
    let worst = consequences
        .first()
        .filter(|_| level >= DetailLevel::Consequences);
    if let Some(worst) = on_visitors.or(worst) {
        let more = if consequences.len() > 1 {
            format!(" (and {} more)", consequences.len() - 1)
        } else {
            String::new()
        };
        writer.flow(
            Indent(0, 2),
            &[
                Span::new(Style::Bold, "Effect: "),
                Span::plain(crate::parts::finding::sentence(worst) + &more),
            ],
        )?;
    }
    if let Some(effect) = on_visitors {
        crate::parts::finding::write_workaround(writer, 2, effect)?;
    }
    crate::parts::leads::write(writer, 0, finding)?;

    let Some(remedy) = &finding.remedy else {
        return Ok(());
    };
    let has_alternatives = remedy.steps.iter().any(|step| step.is_alternative);
    if has_alternatives && level < DetailLevel::Alternatives {
        write_without_alternatives(writer, remedy)
    } else {
        remedy::write(writer, 0, remedy)
    }
}

fn write_without_alternatives(writer: &mut ReportWriter<'_>, remedy: &Remedy) -> io::Result<()> {
    let mut shortened = remedy.clone();
    shortened.steps.retain(|step| !step.is_alternative);
    remedy::write(writer, 0, &shortened)?;
    writer.line(
        2,
        Style::Plain,
        "If that is not possible, -v shows another way.",
    )
}
