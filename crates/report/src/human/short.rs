//! The short report: one line for each node that was not examined, each root cause and each note, and the tally.

use super::summary;
use crate::parts::grouping;
use crate::{Format, Page};
use std::io::{self, Write};
use swarm_diagnosis::judge::Diagnosis;
use swarm_model::{Finding, Severity};
use swarm_terminal::text::count;
use swarm_terminal::writer::{ReportWriter, Span, Style, Symbol};

/// The short report. Lines are not wrapped, so that they can be searched.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Short {
    /// The terminal and the level of detail.
    pub page: Page,
}

impl Format for Short {
    fn render(&self, diagnosis: &Diagnosis, out: &mut dyn Write) -> io::Result<()> {
        let mut writer = ReportWriter::new(out, self.page.terminal);
        for (subject, gap) in diagnosis.not_examined() {
            let lead = Span::new(
                Style::Yellow,
                format!("{} not examined", writer.symbol(Symbol::Unknown)),
            );
            writer.whole(&[lead, Span::plain(format!(" {subject}: {}", gap.why))])?;
        }

        for group in grouping::group_causes(&diagnosis.findings) {
            let cause = group.first;
            let finding = &cause.finding;
            let symbol = writer.symbol(Symbol::Severity(finding.severity));
            let mut parts = vec![format!(" {}: {}", finding.subject, finding.summary)];
            if !cause.consequences.is_empty() {
                parts.push(count(cause.consequences.len(), "consequence"));
            }
            parts.extend(group.describe_others());
            let (instruction, command) = describe_first_step(finding).unwrap_or_default();
            writer.whole(&[
                Span::new(
                    Style::of(finding.severity),
                    format!("{symbol} {}", finding.severity.as_str()),
                ),
                Span::plain(format!(" ({}) ", finding.confidence.as_str())),
                crate::check_link(Style::Bold, &finding.check),
                Span::plain(parts.join("; ")),
                Span::plain(instruction),
                Span::new(Style::Cyan, command),
            ])?;
        }

        for note in &diagnosis.notes {
            writer.whole(&[Span::new(Style::Bold, "Note: "), Span::plain(note.as_str())])?;
        }
        for caveat in crate::parts::headline::caveats(diagnosis) {
            writer.whole(&[Span::plain(caveat)])?;
        }

        let separator = Span::plain(format!(" {} ", writer.symbol(Symbol::Between)));
        let mut line = Vec::new();
        for item in summary::tally_items(diagnosis, self.page.elapsed_ms) {
            if !line.is_empty() {
                line.push(separator.clone());
            }
            line.push(item);
        }
        writer.whole(&line)
    }
}

/// Returns the text that introduces the first step, and the step's command.
///
/// A step with several commands is only described in words, because one of them alone may do nothing. An info calls for
/// no action, so it has no first step.
fn describe_first_step(finding: &Finding) -> Option<(String, String)> {
    if finding.severity <= Severity::Info {
        return None;
    }
    let remedy = finding.remedy.as_ref()?;
    let step = remedy.steps.first()?;

    // For example: " | step 1 of 3, on m1: ". If the remedy loses something, that warning comes first.
    let number = crate::parts::remedy::first_step_label(remedy)
        .map(|number| format!("{number}, "))
        .unwrap_or_default();
    let loss = remedy
        .losses_of_main_steps()
        .next()
        .map(|loss| format!(" | {loss}"))
        .unwrap_or_default();
    let place = format!("{loss} | {number}on {}: ", step.on);

    Some(match step.commands().as_slice() {
        [command] => (place, command.clone()),
        _ => (format!("{place}{}", step.text.clone()), String::new()),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sample;

    #[test]
    fn each_cause_is_one_line_with_its_first_command_and_the_tally_is_the_last() {
        let mut out = Vec::new();
        Short { page: Page::PLAIN }
            .render(&sample::rich(), &mut out)
            .unwrap();
        let shown = String::from_utf8(out).unwrap();
        let lines: Vec<&str> = shown.lines().collect();
        assert_eq!(lines.len(), sample::rich().findings.len() + 1, "{shown}");
        assert_eq!(
            lines[0],
            "✗ error (high) swarm/stale-advertise-addr m3: raft knows this manager as 192.0.2.3:2377, which no \
             interface holds; 7 consequences | step 1 of 3, on m1: docker node demote m3"
        );
        assert_eq!(
            lines.last(),
            Some(&"2 errors, 7 warnings · 1 check passed, 2 incomplete, 1 skipped")
        );
        assert!(
            !shown.contains('\u{1b}') && !shown.contains('\u{202e}'),
            "{shown}"
        );
    }
}
