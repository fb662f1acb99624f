//! The verdict, in one line.

use super::grouping::group_causes;
use super::tally::Tally;
use swarm_diagnosis::judge::Diagnosis;
use swarm_diagnosis::judge::{Extent, Outcome};
use swarm_facts::Vantage;
use swarm_model::Severity;
use swarm_model::phrase::join_names;
use swarm_terminal::text::count;
use swarm_terminal::writer::{Style, Symbol};

const MAX_REASONS: usize = 3;

/// A sentence that starts with the verdict, such as "Healthy", and continues with `rest`.
pub(crate) struct Headline {
    pub(crate) style: Style,
    pub(crate) symbol: Symbol,
    pub(crate) verdict: &'static str,
    pub(crate) rest: String,
}

impl Headline {
    /// The whole sentence, without styles.
    pub(crate) fn text(&self) -> String {
        format!("{}{}", self.verdict, self.rest)
    }
}

/// Puts the outcome of a diagnosis into words.
pub(crate) fn headline(diagnosis: &Diagnosis) -> Headline {
    let outcome = diagnosis.outcome();
    let tally = Tally::new(diagnosis);
    let has_unfinished_fix = !diagnosis.open_steps.is_empty();
    let (style, symbol) = match (outcome, diagnosis.worst_severity()) {
        (Outcome::Starting | Outcome::Incomplete, _) => (Style::Yellow, Symbol::Unknown),
        (_, Some(severity)) => (Style::of(severity), Symbol::Severity(severity)),
        (Outcome::OutsideSwarm, None) => (Style::Yellow, Symbol::Skipped),
        (Outcome::NoErrors, None) if has_unfinished_fix => {
            (Style::Yellow, Symbol::Severity(Severity::Warning))
        }
        (Outcome::Healthy | Outcome::NoFaultFound, None) if tally.passed > 0 => {
            (Style::Green, Symbol::Healthy)
        }
        // Either all findings are ignored, or no check applies.
        _ => (Style::Plain, Symbol::Skipped),
    };

    // If the user asked whether a planned change is safe, the headline answers that question.
    let (verdict, rest) = match &diagnosis.change {
        Some(change) => advice_on_change(change, outcome, &tally),
        None => describe_outcome(outcome, diagnosis, &tally),
    };
    Headline {
        style,
        symbol,
        verdict,
        rest,
    }
}

/// Returns the verdict and the rest of its sentence.
fn describe_outcome(
    outcome: Outcome,
    diagnosis: &Diagnosis,
    tally: &Tally,
) -> (&'static str, String) {
    let findings = tally.findings();
    let passed = count(tally.passed, "check");
    let scope = describe_scope(diagnosis);
    let found_in = if scope.is_empty() {
        String::new()
    } else {
        format!(" found{scope}")
    };

    match outcome {
        Outcome::Unhealthy => ("Unhealthy", describe_causes(diagnosis, tally)),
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
        // `NoErrors` means that something lesser remains: warnings, infos, ignored findings, or manual steps of a fix.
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
        // What remains is `NoFaultFound`: nothing was found, but only a part was examined.
        _ if tally.passed == 0 => ("Nothing to check", ": no check applies here.".to_owned()),
        _ => ("No fault found", format!("{scope}: {passed} passed.")),
    }
}

/// Says which part was examined, as a phrase to follow "No fault found". Empty if the whole node was examined.
fn describe_scope(diagnosis: &Diagnosis) -> String {
    let part = match &diagnosis.extent {
        Extent::Narrowed(words) => format!(" by the checks for {}", join_names(words)),
        Extent::Files(paths) => return format!(" in {}", join_names(paths)),
        _ => String::new(),
    };
    match diagnosis.header.vantage {
        Vantage::Api => part + " through the API",
        Vantage::Copy => part + " in the copied files",
        _ if diagnosis.header.is_idle_worker && part.is_empty() => " on this worker".to_owned(),
        _ => part,
    }
}

fn describe_causes(diagnosis: &Diagnosis, tally: &Tally) -> String {
    let causes = group_causes(&diagnosis.findings)
        .iter()
        .filter(|group| group.is_problem())
        .count();
    let errors_and_warnings = tally.errors + tally.warnings;

    // The number of findings is only worth a mention if it is higher than the number of causes.
    let findings = if errors_and_warnings <= causes {
        String::new()
    } else {
        format!(" ({})", count(errors_and_warnings, "finding"))
    };
    let advice = if causes > 1 && tally.incomplete == 0 {
        " Start with the first."
    } else {
        ""
    };
    let leader = if diagnosis.header.lacks_leader {
        "no leader seen, "
    } else {
        ""
    };
    format!(
        ": {leader}{}{findings}.{advice}{}",
        count(causes, "root cause"),
        describe_incomplete(tally)
    )
}

fn advice_on_change(change: &str, outcome: Outcome, tally: &Tally) -> (&'static str, String) {
    let incomplete = describe_incomplete(tally);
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

/// Introduces the next steps of a preflight without errors.
pub(crate) fn before_next_steps(diagnosis: &Diagnosis) -> &'static str {
    if Tally::new(diagnosis).warnings > 0 {
        "If you accept the warnings above, go on like this:"
    } else if diagnosis.open().next().is_some() {
        "No obstacle found by the complete checks. Next:"
    } else {
        "No obstacle found. Next:"
    }
}

fn describe_incomplete(tally: &Tally) -> String {
    match tally.incomplete {
        0 => String::new(),
        number => format!(" {} incomplete.", count(number, "check")),
    }
}

/// Caveats for formats that print only counts, so that "0 errors" is not mistaken for a healthy swarm.
pub(crate) fn caveats(diagnosis: &Diagnosis) -> Vec<String> {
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
