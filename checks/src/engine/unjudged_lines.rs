//! Reports error lines in a copied log that belong to a check that needs a running engine.
//! That check cannot run on a copy, so the line is the only evidence.

use super::{Known, known_line};
use crate::built_in;
use std::collections::BTreeMap;
use swarm_catalogue::KnownErrors;
use swarm_facts::log::{Level, Line, Log, Program};
use swarm_facts::{FactGroup, Host, Sourced};
use swarm_model::freshness;
use swarm_model::{Confidence, Evidence, Finding, Findings, Severity, Target};

/// Reports the last error line for each check that could not run. `found` are the findings of the other checks.
pub(super) fn report(host: &Host, log: &Sourced<Log>, found: &[Finding], out: &mut Findings<'_>) {
    for (check, line) in last_error_per_check(log) {
        let Some(meta) = built_in()
            .map(|built_in| &built_in.meta)
            .find(|meta| meta.id == check)
        else {
            continue;
        };
        let evidence = Evidence::log(log, line);

        // A check that reads the log can judge the line itself.
        let reads_log = meta.needs.contains(&FactGroup::EngineLog);
        // A check with an empty `explains` list reports a symptom. Other checks read the log for its cause.
        let only_shows_failure = meta.links.explains.is_empty();
        let is_reported = found
            .iter()
            .any(|other| other.check == check || other.evidence().contains(&evidence));
        if reads_log || only_shows_failure || is_reported {
            continue;
        }

        let summary = format!("the log shows that {}: {}", meta.title, line.text());
        let finding = out.report(host, summary, evidence);
        finding
            .severity(Severity::Warning)
            .confidence(Confidence::Medium)
            .remedy(remedy!("engine/run-check", Target::AnyManager, check));
    }
}

/// The last recent error line for each check, by the ID of the check that judges such lines.
fn last_error_per_check(log: &Log) -> BTreeMap<&'static str, &Line> {
    let mut errors = BTreeMap::new();
    // Only a copied log has an end time. On a live host the checks run themselves.
    let Some(end) = log.ends else { return errors };

    for line in &log.lines {
        let is_engine_error = line.program == Program::Engine && line.level >= Level::Error;
        if is_engine_error
            && line.age(end) <= freshness::RECENT.as_secs()
            && let Some(Known::JudgedBy(check)) = known_line(line, KnownErrors::BUILT_IN)
        {
            errors.insert(check, line);
        }
    }
    errors
}
