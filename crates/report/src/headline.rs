//! The verdict, in one line.

use super::grouping::grouped;
use super::tally::Tally;
use swarm_diagnosis::judge::Diagnosis;
use swarm_diagnosis::judge::{Extent, Outcome};
use swarm_facts::Vantage;
use swarm_model::Severity;
use swarm_model::phrase::join_names;
use swarm_terminal::text::count;
use swarm_terminal::writer::{Style, Symbol};

const MAX_REASONS: usize = 3;

/// The verdict and what it rests on.
pub(super) struct Headline {
    pub(super) style: Style,
    pub(super) symbol: Symbol,
    pub(super) verdict: &'static str,
    pub(super) rest: String,
}

impl Headline {
    /// The whole sentence, without styles.
    pub(super) fn text(&self) -> String {
        format!("{}{}", self.verdict, self.rest)
    }
}

/// Puts the outcome of a diagnosis into words.
pub(super) fn headline(diagnosis: &Diagnosis) -> Headline {
    let (outcome, tally) = (diagnosis.outcome(), Tally::new(diagnosis));
    let (style, symbol) = match (outcome, diagnosis.worst_severity()) {
        (Outcome::Starting | Outcome::Incomplete, _) => (Style::Yellow, Symbol::Unknown),
        (_, Some(severity)) => (Style::of(severity), Symbol::Severity(severity)),
        (Outcome::OutsideSwarm, None) => (Style::Yellow, Symbol::Skipped),
        (Outcome::NoErrors, None) if !diagnosis.open_steps.is_empty() => {
            (Style::Yellow, Symbol::Severity(Severity::Warning))
        }
        (Outcome::Healthy | Outcome::NoFaultFound, None) if tally.passed > 0 => {
            (Style::Green, Symbol::Healthy)
        }
        _ => (Style::Plain, Symbol::Skipped),
    };

    let (verdict, rest) = match &diagnosis.change {
        Some(change) => advice_on_change(change, outcome, &tally),
        None => describe(outcome, diagnosis, &tally),
    };
    Headline {
        style,
        symbol,
        verdict,
        rest,
    }
}

fn describe(outcome: Outcome, diagnosis: &Diagnosis, tally: &Tally) -> (&'static str, String) {
    let (findings, passed, scope) = (
        tally.findings(),
        count(tally.passed, "check"),
        scope(diagnosis),
    );
    let found_in = if scope.is_empty() {
        String::new()
    } else {
        format!(" found{scope}")
    };

    match outcome {
        Outcome::Unhealthy => ("Unhealthy", count_causes(diagnosis, tally)),
        Outcome::Starting => (
            "Starting",
            ": it is too early to tell. Run this again in a minute.".to_owned(),
        ),
        Outcome::Incomplete => {
            let found = if diagnosis.findings.is_empty() {
                "no problem found".to_owned()
            } else {
                format!("no errors and {findings}")
            };
            let checks = count(diagnosis.verdicts.len(), "check");
            (
                "Incomplete",
                format!(
                    ": {found}, but {} of {checks} did not complete.",
                    tally.incomplete
                ),
            )
        }
        Outcome::OutsideSwarm if findings.is_empty() => (
            "Not in a swarm",
            format!(": only this host was examined, and {passed} passed."),
        ),
        Outcome::OutsideSwarm => (
            "Not in a swarm",
            format!(": no errors on this host, {findings}."),
        ),
        Outcome::NoErrors if tally.warnings > 0 => {
            ("No errors", format!("{found_in}, {findings}."))
        }
        Outcome::NoErrors if tally.infos > 0 => {
            ("No errors or warnings", format!("{found_in}, {findings}."))
        }
        Outcome::NoErrors if diagnosis.open_steps.is_empty() => (
            "No active findings",
            format!(" ({} ignored).", tally.ignored),
        ),
        Outcome::NoErrors => (
            "Not finished",
            format!(
                ": {} left for you.",
                count(diagnosis.open_steps.len(), "step")
            ),
        ),
        Outcome::Healthy => ("Healthy", format!(": {passed} passed.")),
        _ if tally.passed == 0 => ("Nothing to check", ": no check applies here.".to_owned()),
        _ => ("No fault found", format!("{scope}: {passed} passed.")),
    }
}

/// The part that was examined, as it follows "No fault found". It is empty for all of a node.
fn scope(diagnosis: &Diagnosis) -> String {
    let part = match &diagnosis.extent {
        Extent::Narrowed(words) => format!(" by the checks for {}", join_names(words)),
        Extent::Files(paths) => return format!(" in {}", join_names(paths)),
        _ => String::new(),
    };
    match diagnosis.header.vantage {
        Vantage::Api => part + " through the API",
        Vantage::Copy => part + " in the copied files",
        _ => part,
    }
}

fn count_causes(diagnosis: &Diagnosis, tally: &Tally) -> String {
    let causes = grouped(&diagnosis.findings)
        .iter()
        .filter(|group| group.is_problem())
        .count();
    let found = tally.errors + tally.warnings;

    let findings = if found <= causes {
        String::new()
    } else {
        format!(" ({})", count(found, "finding"))
    };
    let advice = if causes > 1 && tally.incomplete == 0 {
        " Start with the first."
    } else {
        ""
    };
    format!(
        ": {}{findings}.{advice}{}",
        count(causes, "root cause"),
        count_incomplete(tally)
    )
}

fn advice_on_change(change: &str, outcome: Outcome, tally: &Tally) -> (&'static str, String) {
    let incomplete = count_incomplete(tally);
    match outcome {
        Outcome::Unhealthy => ("Do not", format!(" {change} yet.{incomplete}")),
        Outcome::Starting | Outcome::Incomplete => (
            "Unknown",
            format!(" whether it is safe to {change}.{incomplete}"),
        ),
        _ if tally.warnings > 0 => ("Read the warnings", format!(" before you {change}.")),
        Outcome::NoFaultFound => (
            "No obstacle found",
            format!(" in what could be seen, if you {change}."),
        ),
        _ => ("Safe", format!(" to {change}.")),
    }
}

fn count_incomplete(tally: &Tally) -> String {
    match tally.incomplete {
        0 => String::new(),
        number => format!(" {} incomplete.", count(number, "check")),
    }
}

/// What a format that prints only counts has to add, so that they are not mistaken for health.
pub(super) fn reservations(diagnosis: &Diagnosis) -> Vec<String> {
    match diagnosis.outcome() {
        Outcome::Starting | Outcome::Incomplete => {
            let reasons = super::incomplete::reasons(diagnosis)
                .into_iter()
                .take(MAX_REASONS);
            reasons
                .map(|(reason, _)| format!("Incomplete: {reason}"))
                .collect()
        }
        Outcome::OutsideSwarm | Outcome::NoFaultFound => vec![headline(diagnosis).text()],
        _ => Vec::new(),
    }
}
