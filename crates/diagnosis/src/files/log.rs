//! `run FILE` for a log. An engine's log is judged by the state at its end, and any other log by its known errors.

use super::{bundle_with, combine, judge_file, judge_results};
use crate::explain::{ExplainedError, MAX_ENGINES, PastedLog, engine_logs, explain};
use crate::judge::{Diagnosis, Outcome};
use crate::policy::Policy;
use swarm_facts::artifact::EngineLog;
use swarm_facts::{FactGroup, Source};
use swarm_model::{Check, Evidence, Findings, Severity, Subject, Target};
use swarm_terminal::error::ExpectedError;

const SCOPE: &str = "known errors; it cannot show that the node works now, and `explain` describes each of its messages";

/// Examines a log. Returns `None` if the text has neither a line of dockerd nor a known error.
///
/// # Errors
/// If too many hosts wrote it.
pub fn examine_log(
    path: &str,
    content: &[u8],
    policy: &Policy,
) -> Result<Option<Diagnosis>, ExpectedError> {
    let logs = engine_logs(content);
    if logs.len() > MAX_ENGINES {
        return Err(ExpectedError::usage(format!(
            "{path} has the lines of more than {MAX_ENGINES} engines; select those of a few hosts with grep"
        )));
    }
    Ok(judge_log(path, content, logs, policy))
}

fn judge_log(
    path: &str,
    content: &[u8],
    logs: Vec<PastedLog>,
    policy: &Policy,
) -> Option<Diagnosis> {
    let mut from_checks = logs
        .into_iter()
        .map(|log| judge_engine_log(path, log, policy))
        .reduce(combine);
    if let Some(diagnosis) = &mut from_checks {
        diagnosis.extent = crate::judge::Extent::Files(vec![path.to_owned()]);
    }
    // The checks have the last word if they found an outage, or something that the user ignores and that a single message
    // would bring up again.
    let is_decided = from_checks.as_ref().is_some_and(|diagnosis| {
        diagnosis.outcome() == Outcome::Unhealthy || !diagnosis.ignored.is_empty()
    });
    if is_decided {
        return from_checks;
    }

    // The checks found no outage, so look up the single messages too.
    let explained = explain(content, policy.catalogue.errors).ok()?;
    let results = findings_from_errors(&explained.answers, from_checks.as_ref(), path);
    let from_messages = (!results.is_empty()).then(|| judge_results(path, results, SCOPE, policy));
    let mut diagnosis = from_checks
        .into_iter()
        .chain(from_messages)
        .reduce(combine)?;
    diagnosis.extent = crate::judge::Extent::Files(vec![path.to_owned()]);
    if explained.unread_lines > 0 {
        diagnosis.notes.push(format!(
            "the first {} lines of {path} were not read",
            explained.unread_lines
        ));
    }
    Some(diagnosis)
}

/// Reports the known errors that still last at the end of the log, and that no check has reported.
///
/// `from_checks` is `None` if the log is not that of an engine.
fn findings_from_errors(
    errors: &[ExplainedError],
    from_checks: Option<&Diagnosis>,
    path: &str,
) -> Vec<Findings<'static>> {
    let mut results = Vec::new();
    for error in errors.iter().filter(|error| error.over.is_none()) {
        let is_reported = from_checks
            .into_iter()
            .flat_map(Diagnosis::all_findings)
            .any(|finding| finding.check == error.id());
        let is_engine_log = from_checks.is_some();
        let severity = if is_engine_log {
            error.severity_in_engine_log()
        } else {
            Some(error.severity)
        };
        if !is_reported && let Some(severity) = severity {
            add_finding(error, severity, path, &mut results);
        }
    }
    results
}

fn judge_engine_log(path: &str, log: PastedLog, policy: &Policy) -> Diagnosis {
    let checks = swarm_checks::built_in()
        .filter(|check| check.meta.needs.contains(&FactGroup::EngineLog))
        .map(|check| check as &dyn Check);
    let mut bundle = bundle_with::<EngineLog>(path, log.lines.into_bytes(), log.end);
    bundle.manifest.host = log.host.as_str().into();
    judge_file(path, bundle, checks, SCOPE, policy)
}

fn add_finding(
    error: &ExplainedError,
    severity: Severity,
    path: &str,
    results: &mut Vec<Findings<'static>>,
) {
    let check = error
        .check
        .unwrap_or(swarm_checks::service::UNEXPLAINED_FAILURE);
    let position = results
        .iter()
        .position(|out| out.meta.id == check.id)
        .unwrap_or_else(|| {
            results.push(Findings::new(check));
            results.len() - 1
        });

    let source = Source {
        need: FactGroup::EngineLog,
        artifact: String::new(),
        origin: path.to_owned(),
    };
    let evidence = Evidence::Line {
        source,
        line: error.line,
        at: None,
        text: error.quote.clone(),
    };
    results[position]
        .report(Subject::Node(path.into()), &error.summary, evidence)
        .severity(severity)
        .remedy(swarm_model::remedy!(
            "shared/explain-file",
            Target::Described("this host"),
            message = error.quote
        ));
}
