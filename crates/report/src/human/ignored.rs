//! Ignored findings with the reason, and notes on the run.

use std::io;
use swarm_diagnosis::judge::{Diagnosis, Ignored};
use swarm_terminal::text::count;
use swarm_terminal::writer::{Indent, ReportWriter, Span, Style, Symbol};

pub(super) fn write(
    writer: &mut ReportWriter<'_>,
    diagnosis: &Diagnosis,
    verbose: bool,
) -> io::Result<()> {
    write_ignored_findings(writer, diagnosis)?;
    write_notes(writer, diagnosis, verbose)
}

fn write_ignored_findings(writer: &mut ReportWriter<'_>, diagnosis: &Diagnosis) -> io::Result<()> {
    if !diagnosis.ignored.is_empty() {
        writer.blank()?;
        let text = count(diagnosis.ignored.len(), "finding");
        writer.flow(
            Indent(0, 2),
            &[Span::new(Style::Bold, "Ignored: "), Span::plain(text)],
        )?;
    }

    for Ignored { finding, why } in &diagnosis.ignored {
        let between = writer.symbol(Symbol::Between);
        let line = [
            Span::plain(format!(
                "{} ",
                writer.symbol(Symbol::Severity(finding.severity))
            )),
            crate::check_link(Style::Plain, &finding.check),
            Span::plain(format!(
                " {between} {}: {}",
                finding.subject, finding.summary
            )),
        ];
        writer.flow(Indent(2, 4), &line)?;

        let until = why
            .until
            .map(|until| format!("until {until}, "))
            .unwrap_or_default();
        let why = format!("{} ({until}{})", why.reason, why.by);
        writer.flow(Indent(4, 6), &[Span::new(Style::Faint, why)])?;
    }
    Ok(())
}

fn write_notes(
    writer: &mut ReportWriter<'_>,
    diagnosis: &Diagnosis,
    verbose: bool,
) -> io::Result<()> {
    if verbose && !diagnosis.notes.is_empty() {
        writer.blank()?;
    }
    for note in &diagnosis.notes {
        let lists_selected_checks = diagnosis.selection.as_ref() == Some(note);
        if lists_selected_checks && !verbose {
            continue;
        }
        writer.flow(
            Indent(0, 2),
            &[
                Span::new(Style::Bold, "Note: "),
                Span::plain(format!("{note}.")),
            ],
        )?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use crate::{Format as _, Human, Page, sample};
    use swarm_diagnosis::judge::Ignored;
    use swarm_diagnosis::policy::IgnoreReason;

    #[test]
    fn ignored_findings_are_shown_with_the_reason_and_never_called_healthy() {
        let mut diagnosis = sample::warned();
        let until = Some("2027-01-31".parse().unwrap());
        let why = IgnoreReason {
            reason: "a third comes".into(),
            until,
            by: "--ignore".into(),
        };
        diagnosis.ignored.push(Ignored {
            finding: diagnosis.findings.remove(0).finding,
            why,
        });
        diagnosis.notes.push("something was left out".into());
        let mut shown = Vec::new();
        Human { page: Page::PLAIN }
            .render(&diagnosis, &mut shown)
            .unwrap();
        let shown = String::from_utf8(shown).unwrap();
        for part in [
            "- No active findings (1 ignored).",
            "Ignored: 1 finding",
            "a third comes (until 2027-01-31, --ignore)",
            "Note: something was left out.",
        ] {
            assert!(shown.contains(part), "{part:?} is missing in\n{shown}");
        }
        assert!(!shown.contains("Healthy"), "{shown}");
        assert!(
            shown.ends_with("\n1 ignored · 1 check passed\n") || shown.contains("1 ignored · "),
            "{shown}"
        );
    }
}
