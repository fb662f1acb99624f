//! The verdict, in one line.

use super::grouping::grouped;
use super::tally::Tally;
use swarm_diagnosis::judge::Diagnosis;
use swarm_model::Severity;
use swarm_terminal::text::count;
use swarm_terminal::writer::{Style, Symbol};

/// The verdict and what it rests on.
pub(super) struct Headline {
    pub(super) style: Style,
    pub(super) symbol: Symbol,
    pub(super) verdict: &'static str,
    pub(super) rest: String,
}

/// The headline of a diagnosis.
pub(super) fn headline(diagnosis: &Diagnosis) -> Headline {
    let tally = Tally::new(diagnosis);
    let found = tally.errors + tally.warnings;
    let causes = grouped(&diagnosis.findings)
        .iter()
        .filter(|group| group.is_problem())
        .count();
    let worst = diagnosis
        .all_findings()
        .map(|finding| finding.severity)
        .max();
    let incomplete = match tally.incomplete {
        0 => String::new(),
        number => format!(" {} incomplete.", count(number, "check")),
    };
    // A preflight that has a next step expects a host outside the swarm.
    let is_outside = diagnosis.header.is_outside_swarm && diagnosis.next.is_empty();
    let (style, symbol, verdict, rest) = match worst {
        Some(severity @ Severity::Error) => {
            let of = if found <= causes {
                String::new()
            } else {
                format!(" ({})", count(found, "finding"))
            };
            let first = if causes > 1 && incomplete.is_empty() {
                " Start with the first."
            } else {
                ""
            };
            let rest = format!(": {}{of}.{first}{incomplete}", count(causes, "root cause"));
            (Style::Red, Symbol::Severity(severity), "Unhealthy", rest)
        }
        _ if diagnosis.is_starting() => (
            Style::Yellow,
            Symbol::Unknown,
            "Starting",
            ": it is too early to tell. Run this again in a minute.".to_owned(),
        ),
        Some(severity) if is_outside => {
            let rest = format!(
                ": no errors on this host, {}.{incomplete}",
                tally.findings()
            );
            (
                Style::Yellow,
                Symbol::Severity(severity),
                "Not in a swarm",
                rest,
            )
        }
        Some(severity @ Severity::Warning) => (
            Style::Yellow,
            Symbol::Severity(severity),
            "No errors",
            format!(", {}.{incomplete}", tally.findings()),
        ),
        Some(severity @ Severity::Info) => {
            let rest = format!(", {}.{incomplete}", tally.findings());
            (
                Style::Cyan,
                Symbol::Severity(severity),
                "No errors or warnings",
                rest,
            )
        }
        None if !diagnosis.open_steps.is_empty() => {
            let rest = format!(
                ": {} left for you.{incomplete}",
                count(diagnosis.open_steps.len(), "step")
            );
            (
                Style::Yellow,
                Symbol::Severity(Severity::Warning),
                "Not finished",
                rest,
            )
        }
        // What was not seen is never called healthy.
        None if tally.incomplete > 0 => {
            let of = format!(
                "{} of {}",
                tally.incomplete,
                count(diagnosis.verdicts.len(), "check")
            );
            let rest = format!(": no problem found, but {of} did not complete.");
            (Style::Yellow, Symbol::Unknown, "Incomplete", rest)
        }
        None if tally.ignored > 0 => (
            Style::Plain,
            Symbol::Skipped,
            "No active findings",
            format!(" ({} ignored).", tally.ignored),
        ),
        None if tally.passed == 0 => (
            Style::Plain,
            Symbol::Skipped,
            "Nothing to check",
            ": no check applies here.".to_owned(),
        ),
        None if is_outside => {
            let rest = format!(
                ": only this host was examined, and {} passed.",
                count(tally.passed, "check")
            );
            (Style::Yellow, Symbol::Skipped, "Not in a swarm", rest)
        }
        None => (
            Style::Green,
            Symbol::Healthy,
            "Healthy",
            format!(": {} passed.", count(tally.passed, "check")),
        ),
    };
    let (verdict, rest) = match (&diagnosis.change, worst) {
        (None, _) => (verdict, rest),
        (Some(change), Some(Severity::Error)) => ("Do not", format!(" {change} yet.{incomplete}")),
        (Some(change), _) if tally.incomplete > 0 => (
            "Unknown",
            format!(" whether it is safe to {change}.{incomplete}"),
        ),
        (Some(change), Some(Severity::Warning)) => {
            ("Read the warnings", format!(" before you {change}."))
        }
        (Some(change), _) => ("Safe", format!(" to {change}.")),
    };
    Headline {
        style,
        symbol,
        verdict,
        rest,
    }
}
