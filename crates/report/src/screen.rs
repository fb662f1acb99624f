//! The default report: a line for each root cause, then the evidence and the remedy of the first one.

use super::grouping::{Group, grouped};
use super::headline::{Headline, headline};
use super::{
    Detail, Page, Terminal, evidence, head, ignored, remedy, service_map, summary, verdicts,
};
use std::io::{self, Write};
use swarm_diagnosis::judge::Outcome;
use swarm_diagnosis::judge::{Cause, Diagnosis};
use swarm_model::{Confidence, Effect, Evidence, Remedy, Step};
use swarm_terminal::text::{columns, count};
use swarm_terminal::writer::{Indent, ReportWriter, Span, Style, Symbol};

/// The rows of a small terminal, without that of the prompt.
pub(super) const SCREEN: usize = 23;
pub(super) const MAX_CAUSES: usize = 12;
/// So many causes are listed even if the report does not fit then.
const MIN_CAUSES: usize = 5;

/// How much is written. No sentence is ever cut, and no step that the remedy needs is left out.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum DetailLevel {
    /// The causes, and the first way to fix the first one.
    Steps,
    /// Also one piece of evidence.
    Evidence,
    /// The other ways instead of the evidence.
    Ways,
    /// Both.
    Alternatives,
    /// Also blank lines and the tally.
    Spaced,
    /// More evidence, consequences and infos.
    Consequences,
    /// Also the map of the services.
    Map,
}

/// Writes as much as fits one screen. A remedy that is too long for any level keeps its evidence and its alternatives.
pub(super) fn write(diagnosis: &Diagnosis, page: &Page, out: &mut dyn Write) -> io::Result<()> {
    use DetailLevel::{Alternatives, Consequences, Evidence, Map, Spaced, Steps, Ways};
    let screen = Screen {
        diagnosis,
        page,
        headline: headline(diagnosis),
        groups: grouped(&diagnosis.findings),
    };
    // A safe alternative, such as opening a port, is often the repair itself. It is worth more than the evidence.
    let mut steps = diagnosis
        .findings
        .iter()
        .take(1)
        .flat_map(|cause| &cause.finding.remedy)
        .flat_map(|remedy| &remedy.steps);
    let ways = steps
        .any(|step| step.is_alternative() && step.effect() == Effect::Configures)
        .then_some(Ways);
    let levels = [Map, Consequences, Spaced, Alternatives]
        .into_iter()
        .chain(ways)
        .chain([Evidence])
        .map(|level| (level, MAX_CAUSES));
    let fewer_causes = (MIN_CAUSES..=MAX_CAUSES)
        .rev()
        .map(|causes| (Steps, causes));
    let fitting = levels
        .chain(fewer_causes)
        .find(|(level, causes)| screen.fits(*level, *causes));
    let (level, causes) = fitting.unwrap_or((Alternatives, MIN_CAUSES));
    screen.write(&mut ReportWriter::new(out, page.terminal), level, causes)
}

struct Screen<'a> {
    diagnosis: &'a Diagnosis,
    page: &'a Page,
    headline: Headline,
    groups: Vec<Group<'a>>,
}

impl Screen<'_> {
    fn fits(&self, level: DetailLevel, causes: usize) -> bool {
        let (mut text, plain) = (
            Vec::new(),
            Terminal {
                color: false,
                links: false,
                ..self.page.terminal
            },
        );
        // Commands are not wrapped, so the terminal breaks them.
        let rows = |line: &str| {
            columns(line)
                .div_ceil(usize::from(plain.width).max(1))
                .max(1)
        };
        self.write(&mut ReportWriter::new(&mut text, plain), level, causes)
            .is_ok()
            && String::from_utf8_lossy(&text)
                .lines()
                .map(rows)
                .sum::<usize>()
                <= SCREEN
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
        let space = |writer: &mut ReportWriter<'_>| {
            if level >= DetailLevel::Spaced {
                writer.blank()
            } else {
                Ok(())
            }
        };
        let problems = groups.iter().filter(|group| group.is_problem()).count();
        let shows_rest = problems == 0 || level >= DetailLevel::Consequences;
        head::write(writer, diagnosis, false)?;
        head::verdict(writer, headline, None)?;
        if let Some(group) = groups.first() {
            space(writer)?;
            list(
                writer,
                groups,
                if shows_rest {
                    max_causes
                } else {
                    problems.min(max_causes)
                },
            )?;
            let mut services = diagnosis.services.iter().flat_map(|map| &map.services);
            if level == DetailLevel::Map && services.any(|service| !service.calls.is_empty()) {
                writer.blank()?;
                service_map::write(writer, diagnosis, SCREEN)?;
            }
            space(writer)?;
            details(writer, group.first, groups.len() > 1, diagnosis, level)?;
        }
        // An exit code of 3 always comes with its reason.
        if shows_rest || diagnosis.outcome() != Outcome::Unhealthy {
            verdicts::unknown(writer, diagnosis, false)?;
        }
        ignored::write(writer, diagnosis, false)?;
        summary::go_on(writer, diagnosis)?;
        if level >= DetailLevel::Spaced {
            writer.items(Indent(0, 2), summary::tally(diagnosis, page.elapsed_ms))?;
        }
        summary::hints(writer, diagnosis, page)
    }
}

/// The sentences of the first root causes.
pub(super) fn list(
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
            &[
                symbol,
                Span::new(Style::Bold, evidence::without_ids(&group.sentence())),
            ],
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

fn details(
    writer: &mut ReportWriter<'_>,
    cause: &Cause,
    has_others: bool,
    diagnosis: &Diagnosis,
    level: DetailLevel,
) -> io::Result<()> {
    let Cause {
        finding,
        consequences,
    } = cause;
    let is_new = |piece: &&Evidence| match piece {
        Evidence::Value { shown, .. } => !shown
            .split_once(": ")
            .is_some_and(|(_, rest)| rest.len() > 20 && finding.summary.contains(rest)),
        _ => true,
    };
    let pieces: Vec<Evidence> = finding
        .evidence()
        .iter()
        .filter(is_new)
        .take(match level {
            DetailLevel::Steps | DetailLevel::Ways => 0,
            DetailLevel::Consequences | DetailLevel::Map => 3,
            _ => 1,
        })
        .cloned()
        .collect();
    let doubt = if finding.confidence == Confidence::High {
        String::new()
    } else {
        format!(" (confidence {})", finding.confidence.as_str())
    };
    let lead = Span::new(
        Style::Bold,
        format!(
            "Evidence{}{doubt}:",
            if has_others { " for the first" } else { "" }
        ),
    );
    match &pieces[..] {
        [] => {}
        [piece] if level < DetailLevel::Spaced => evidence::write_beside(writer, lead, piece)?,
        _ => {
            writer.flow(Indent(0, 2), &[lead])?;
            evidence::write(
                writer,
                2,
                &pieces,
                Detail {
                    verbose: false,
                    taken: diagnosis.header.taken,
                },
            )?;
        }
    }
    finding
        .unsettled
        .iter()
        .try_for_each(|unsettled| writer.flow(Indent(2, 2), &[Span::plain(unsettled.as_str())]))?;
    if let Some(worst) = consequences.first()
        && level >= DetailLevel::Consequences
    {
        let more = if consequences.len() > 1 {
            format!(" (and {} more)", consequences.len() - 1)
        } else {
            String::new()
        };
        writer.flow(
            Indent(0, 2),
            &[
                Span::new(Style::Bold, "Effect: "),
                Span::plain(summary::sentence(worst) + &more),
            ],
        )?;
    }
    super::leads::write(writer, 0, finding)?;
    match &finding.remedy {
        Some(remedy)
            if level < DetailLevel::Ways && remedy.steps.iter().any(Step::is_alternative) =>
        {
            let steps = remedy
                .steps
                .iter()
                .filter(|step| !step.is_alternative())
                .cloned()
                .collect();
            remedy::write(
                writer,
                0,
                &Remedy {
                    steps,
                    ..remedy.clone()
                },
            )?;
            writer.line(
                2,
                Style::Plain,
                "If that is not possible, -v shows another way.",
            )
        }
        Some(remedy) => remedy::write(writer, 0, remedy),
        None => Ok(()),
    }
}
