//! Runs the checks on a pasted text. The text is their only fact, and is marked as an excerpt of a log.

use super::paste::{Entry, ORIGIN, Paste};
use super::time_order::{TimedLog, UNDATED};
use super::{Advice, ExplainedError};
use crate::judge::of_file::blank;
use std::collections::{BTreeMap, BTreeSet};
use std::panic::{AssertUnwindSafe, catch_unwind};
use swarm_catalogue::KnownErrors;
use swarm_checks::built_in;
use swarm_facts::log::Extent;
use swarm_facts::log::{Line, Log, Program};
use swarm_facts::{Fact, FactGroup, Snapshot, Source, Timestamp};
use swarm_model::{BuiltIn, Check as _, CheckContext, Evidence, Finding, Findings, Risk};

const UNNAMED_HOST: &str = "NODE";
/// The most hosts of a log file that are judged. [`engine_logs`] returns one extra, so that the caller sees the excess.
pub(super) const MAX_ENGINES: usize = 64;

/// Runs the checks on the lines of each host, as that host's log.
pub(super) fn explain_log(paste: &Paste, errors: KnownErrors) -> Vec<ExplainedError> {
    let entry_at = |number| {
        paste
            .entries
            .iter()
            .find(|entry| entry.numbers.binary_search(&number).is_ok())
    };

    let mut by_host = BTreeMap::<_, Vec<Line>>::new();
    for line in &paste.log.lines {
        by_host.entry(&line.host).or_default().push(line.clone());
    }
    let mut answers = Vec::new();
    for host_lines in by_host.into_values() {
        for finding in run_log_checks(host_lines, Extent::Pasted, errors) {
            if let Some(entry) = quoted_lines(&finding).find_map(entry_at) {
                answers.push(answer_from_finding(&finding, entry));
            }
        }
    }
    answers
}

/// The lines of an engine in a text.
pub(super) struct PastedLog {
    /// The text in the form that the log parser expects.
    pub(super) lines: String,
    pub(super) host: String,
    pub(super) end: Timestamp,
}

/// One log for each host whose engine wrote some of the paste.
pub(super) fn engine_logs(paste: &Paste) -> Vec<PastedLog> {
    let is_from_engine = |line: &Line| line.program == Program::Engine;
    // A line of `docker service logs` comes from a container, even if it has the engine's format.
    let mut outside_services = paste.entries.iter().filter(|entry| entry.service.is_none());
    if !outside_services.any(|entry| entry.logged.as_ref().is_some_and(is_from_engine)) {
        return Vec::new();
    }

    let end = paste.end.unwrap_or_else(Timestamp::now);
    let lines = &paste.log.lines;
    let mut hosts = BTreeSet::from_iter(
        lines
            .iter()
            .filter(|line| is_from_engine(line))
            .filter_map(writer_of),
    );
    if hosts.is_empty() {
        hosts.insert(UNNAMED_HOST);
    }

    let log_of = |host: &str| PastedLog {
        lines: without_other_hosts(&paste.log, host),
        host: host.to_owned(),
        end,
    };
    hosts
        .into_iter()
        .take(MAX_ENGINES + 1)
        .map(log_of)
        .collect()
}

/// The name of the host that wrote a line, without its domain, or `None` for `localhost`.
/// The same host may log as `localhost` while it boots, then as `node1`, and later as `node1.example.com`.
fn writer_of(line: &Line) -> Option<&str> {
    let host = line.host.as_deref()?;
    let is_address = host.parse::<std::net::IpAddr>().is_ok();
    let name = if is_address {
        host
    } else {
        host.split('.').next()?
    };
    (name != "localhost").then_some(name)
}

/// Empties the lines that other hosts wrote, so that the rest keep their numbers.
fn without_other_hosts(log: &TimedLog, host: &str) -> String {
    let foreign: BTreeSet<u32> = log
        .lines
        .iter()
        .filter(|line| writer_of(line).is_some_and(|writer| writer != host))
        .map(|line| line.number)
        .collect();
    log.text_with(|number| !foreign.contains(&number))
}

/// Runs the checks on a single message, regardless of how often it was logged.
pub(super) fn explain_message(entry: &Entry, errors: KnownErrors) -> Vec<ExplainedError> {
    let Some(mut line) = entry.to_log_line() else {
        return Vec::new();
    };
    line.at = line.at.or(Some(UNDATED));

    let mut answers = Vec::new();
    for finding in run_log_checks(vec![line], Extent::OneMessage, errors) {
        // One message does not prove the check's summary, so the answer only calls it a sign, with the finding's short form.
        let (Some(gist), Some(check)) = (&finding.gist, super::find_check(&finding.check)) else {
            answers.push(answer_from_finding(&finding, entry));
            continue;
        };
        let summary = match (super::sign_of(check), gist.as_str()) {
            (sign, "") => sign,
            (sign, gist) => format!("{sign}: {gist}"),
        };
        answers.push(ExplainedError {
            // A check that names no cause only reports a symptom.
            is_vague: check.links.explains.is_empty(),
            ..answer_with_summary(&finding, summary, entry)
        });
    }
    answers
}

/// The findings that quote one of the lines, which are all from one host.
fn run_log_checks(lines: Vec<Line>, extent: Extent, errors: KnownErrors) -> Vec<Finding> {
    let Some(taken) = lines.iter().filter_map(|line| line.at).max() else {
        return Vec::new();
    };
    let mut snapshot = Snapshot::from_bundle(&blank(
        lines[0].host.as_deref().unwrap_or(UNNAMED_HOST),
        taken,
    ));
    let source = Source {
        need: FactGroup::EngineLog,
        artifact: String::new(),
        origin: ORIGIN.into(),
    };

    if let Some(host) = snapshot.hosts.first_mut() {
        let value = Log {
            lines,
            lost: Vec::new(),
            ends: Some(taken),
            extent,
        };
        host.log = Fact::Seen(swarm_facts::Sourced { value, source });
    }

    let mut ctx = CheckContext::new(&snapshot);
    ctx.errors = errors;
    // A `remaining` check needs the findings of all other checks, which it would not get here.
    built_in()
        .filter(|check| !check.meta.remaining && check.meta.needs.contains(&FactGroup::EngineLog))
        .flat_map(|check| run_check(check, &ctx))
        .filter(|finding| quoted_lines(finding).next().is_some())
        .collect()
}

/// Discards the findings of a check that panics.
fn run_check(check: &'static BuiltIn, ctx: &CheckContext<'_>) -> Vec<Finding> {
    let mut out = Findings::new(&check.meta);
    match catch_unwind(AssertUnwindSafe(|| check.judge(ctx, &mut out))) {
        Ok(()) => out.found,
        Err(_) => Vec::new(),
    }
}

fn quoted_lines(finding: &Finding) -> impl Iterator<Item = u32> {
    finding
        .evidence()
        .iter()
        .filter_map(|evidence| match evidence {
            Evidence::Line { line, source, .. } if source.need == FactGroup::EngineLog => {
                Some(*line)
            }
            _ => None,
        })
}

/// Turns a finding into an answer. The remedy ends before the first step that is too risky to base on a text alone.
pub(super) fn answer_from_finding(finding: &Finding, entry: &Entry) -> ExplainedError {
    answer_with_summary(finding, finding.draft(), entry)
}

fn answer_with_summary(finding: &Finding, summary: String, entry: &Entry) -> ExplainedError {
    let mut answer = ExplainedError::new(
        super::find_check(&finding.check),
        finding.severity,
        summary,
        entry,
    );
    let Some(remedy) = &finding.remedy else {
        return answer;
    };
    for step in &remedy.steps {
        if remedy.risk() == Risk::Destructive || step.effect.needs_two_facts() {
            // Later steps may depend on the one that is left out.
            answer.is_withheld = true;
            break;
        }
        answer.effect = answer.effect.max(step.effect);
        let text = format!("On {}: {}", step.on, step.text);
        answer
            .advice
            .push(Advice::new(text, step.effect, step.commands()));
    }
    answer
}
