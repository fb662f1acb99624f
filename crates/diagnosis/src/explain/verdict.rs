//! The one verdict on a log or another text, in the forms of both `explain` and `run FILE`.
//!
//! The checks judge the state of each engine at the end of its log. If they find the cause of an outage, that comes first. Otherwise
//! the known errors of the text keep their order.

use super::by_checks::{MAX_ENGINES, PastedLog, answer_from_finding, engine_logs};
use super::paste::{Entry, Paste};
use super::{Explained, ExplainedError, LogText, has_engine_lines, look_up, order};
use crate::judge::of_file::{bundle_with, combine, judge_file_after, judge_results};
use crate::judge::{Cause, Diagnosis, Extent, Outcome};
use crate::policy::Policy;
use swarm_facts::artifact::EngineLog;
use swarm_facts::{Fact, FactGroup, Snapshot, Source};
use swarm_model::{
    Check, Condition, Effect, Evidence, Finding, Findings, Remedy, Severity, Step, Subject, Target,
};
use swarm_terminal::error::ExpectedError;

const UNKNOWN_ERRORS_CHECK: &str = "engine/unexplained-errors";
const SCOPE: &str = "known errors; it cannot show that the node works now";

/// Both forms name the same cause first, with the same severity.
pub struct JudgedText {
    pub explained: Explained,
    /// `None` if the text has neither a line of dockerd nor a known error.
    pub diagnosis: Option<Diagnosis>,
}

/// # Errors
/// If too many hosts wrote the text.
pub fn judge_text(
    name: &str,
    text: &LogText,
    policy: &Policy,
) -> Result<JudgedText, ExpectedError> {
    let paste = Paste::read(text)
        .map_err(|error| ExpectedError::usage(format!("a bug in swarm-doctor: {error}")))?;
    let logs = engine_logs(&paste);
    if logs.len() > MAX_ENGINES {
        return Err(ExpectedError::usage(format!(
            "{name} has the lines of more than {MAX_ENGINES} engines; select those of a few hosts with grep"
        )));
    }

    let mut explained = look_up(&paste, !logs.is_empty(), policy.catalogue.errors);
    explained.unread.clone_from(&text.unread);
    explained.left_out.extend(text.left_out.iter().cloned());
    let is_from_dockerd = !logs.is_empty() && has_engine_lines(&paste, policy.catalogue.errors);
    let judge = |log| judge_engine_log(name, log, &paste, is_from_dockerd, policy);
    let of_engines = logs.into_iter().map(judge).reduce(combine);
    if let Some(of_engines) = &of_engines {
        adopt_findings(&mut explained.answers, of_engines, &paste);
    }

    let diagnosis = add_known_errors(of_engines, &explained.answers, name, policy).map(|judged| {
        let mut output = judged.output;
        output.add_pasted(quoted_output(&paste, &explained.answers));
        let mut notes = judged.notes;
        notes.extend(
            explained
                .left_out
                .iter()
                .map(|what| format!("{name}: {what}")),
        );
        Diagnosis {
            notes,
            findings: arranged_like(&explained.answers, judged.findings),
            extent: Extent::Files(vec![name.to_owned()]),
            output,
            ..judged
        }
    });
    Ok(JudgedText {
        explained,
        diagnosis,
    })
}

/// The messages of applications that the answers are about.
fn quoted_output<'a>(paste: &'a Paste, answers: &[ExplainedError]) -> Vec<&'a String> {
    let mut quoted = Vec::new();
    for entry in &paste.entries {
        let is_of_application =
            entry.is_foreign || (entry.service.is_some() && !entry.is_task_error);
        if is_of_application
            && answers
                .iter()
                .any(|answer| entry.numbers.contains(&answer.line))
        {
            quoted.push(&entry.quote);
        }
    }
    quoted
}

/// Unless the log `is_from_dockerd`, its last words may be those of any program, and do not show that the engine is down.
fn judge_engine_log(
    origin: &str,
    log: PastedLog,
    paste: &Paste,
    is_from_dockerd: bool,
    policy: &Policy,
) -> Diagnosis {
    let checks = swarm_checks::built_in()
        .filter(|check| check.meta.needs.contains(&FactGroup::EngineLog))
        .filter(|check| is_from_dockerd || !check.meta.links.shows.contains(&Condition::Engine))
        .map(|check| check as &dyn Check);
    let mut bundle = bundle_with::<EngineLog>(origin, log.lines.into_bytes(), log.end);
    bundle.manifest.host = log.host.as_str().into();
    let restore_numbers = |snapshot: &mut Snapshot| {
        for host in &mut snapshot.hosts {
            if let Fact::Seen(log) = &mut host.log {
                paste.log.restore_numbers(&mut log.value);
            }
        }
    };
    judge_file_after(restore_numbers, origin, bundle, checks, SCOPE, policy)
}

/// Gives each root cause that the checks found an answer with its severity, because the checks have seen the whole log.
fn adopt_findings(answers: &mut Vec<ExplainedError>, diagnosis: &Diagnosis, paste: &Paste) {
    for cause in &diagnosis.findings {
        let finding = &cause.finding;
        let mut known = answers.iter_mut();
        match known.find(|answer| answer.id() == finding.check) {
            Some(answer) => {
                answer.severity = cause.severity();
                answer.over = None;
            }
            // `explain` has a list of its own for the errors that nothing knows.
            None if cause.severity() == Severity::Info || finding.check == UNKNOWN_ERRORS_CHECK => {
            }
            None => {
                let mut answer = answer_from_finding(finding, &entry_of(finding, paste));
                answer.severity = cause.severity();
                answers.push(answer);
            }
        }
    }

    let outage = diagnosis
        .findings
        .first()
        .filter(|cause| cause.severity() == Severity::Error);
    let at = outage.and_then(|cause| answers.iter().position(|it| is_same(it, &cause.finding)));
    // That dockerd is down says less than any error that gives a reason.
    if let Some(at) = at
        && !(answers[at].claims_engine_is_down() && answers[0].severity == Severity::Error)
    {
        answers[..=at].rotate_right(1);
    }
    order::mark_consequences(answers);
}

/// The message that a finding quotes first, or else the last one of the text.
fn entry_of(finding: &Finding, paste: &Paste) -> Entry {
    let quoted = finding.evidence().iter().find_map(|piece| match piece {
        Evidence::Line { line, text, .. } => Some(Entry {
            numbers: vec![*line],
            quote: text.clone(),
            ..Entry::default()
        }),
        _ => None,
    });
    quoted
        .or_else(|| paste.entries.last().cloned())
        .unwrap_or_default()
}

/// Reports the answers that no check has reported. Beside an outage, only errors are worth that.
fn add_known_errors(
    mut of_engines: Option<Diagnosis>,
    answers: &[ExplainedError],
    origin: &str,
    policy: &Policy,
) -> Option<Diagnosis> {
    let ignored = of_engines.iter().flat_map(|diagnosis| &diagnosis.ignored);
    let ignored = Vec::from_iter(ignored.map(|ignored| ignored.finding.check.clone()));
    let is_ignored = |answer: &ExplainedError| ignored.iter().any(|id| id == answer.id());
    let is_first_ignored = answers.first().is_some_and(is_ignored);

    let is_settled = |answer: &ExplainedError| {
        of_engines.as_ref().is_some_and(|diagnosis| {
            let is_outage = diagnosis.outcome() == Outcome::Unhealthy;
            let least = if is_outage {
                Severity::Error
            } else {
                Severity::Warning
            };
            answer.severity < least
                || diagnosis
                    .all_findings()
                    .any(|finding| finding.check == answer.id())
        })
    };
    let is_wanted = |answer: &&ExplainedError| {
        !(is_settled(answer) || is_ignored(answer) || (is_first_ignored && answer.follows))
    };
    let results = Vec::from_iter(
        answers
            .iter()
            .filter(is_wanted)
            .map(|answer| report(answer, origin)),
    );

    // A check that wanted more lines has its answer now.
    for verdict in of_engines
        .iter_mut()
        .flat_map(|diagnosis| &mut diagnosis.verdicts)
    {
        if results.iter().any(|out| out.meta.id == verdict.check) {
            verdict.unknown.clear();
        }
    }
    // Each is judged alone, because the text has already decided which follows from which.
    let of_messages = results
        .into_iter()
        .map(|out| judge_results(origin, vec![out], SCOPE, policy));
    of_engines.into_iter().chain(of_messages).reduce(combine)
}

/// Sorts the causes like their answers, and puts those that follow from the first below it.
fn arranged_like(answers: &[ExplainedError], mut causes: Vec<Cause>) -> Vec<Cause> {
    let position = |cause: &Cause| {
        answers
            .iter()
            .position(|answer| is_same(answer, &cause.finding))
    };
    causes.sort_by_cached_key(|cause| position(cause).unwrap_or(usize::MAX));
    if causes.first().and_then(position) != Some(0) {
        return causes;
    }

    let follows = |cause: &mut Cause| position(cause).is_some_and(|at| answers[at].follows);
    for Cause {
        mut finding,
        consequences,
    } in Vec::from_iter(causes.extract_if(1.., follows))
    {
        finding.remedy = None;
        causes[0].consequences.push(finding);
        causes[0].consequences.extend(consequences);
    }
    causes
}

fn report(error: &ExplainedError, origin: &str) -> Findings<'static> {
    let check = error
        .check
        .unwrap_or(swarm_checks::service::UNEXPLAINED_FAILURE);
    let mut out = Findings::new(check);
    let evidence = Evidence::Line {
        source: Source {
            need: FactGroup::EngineLog,
            artifact: String::new(),
            origin: origin.to_owned(),
        },
        line: error.line,
        at: None,
        text: error.quote.clone(),
    };
    out.report(Subject::Node(origin.into()), &error.summary, evidence)
        .severity(error.severity)
        .remedy(remedy_of(error));
    out
}

/// The possible causes and the advice that `explain` prints.
fn remedy_of(error: &ExplainedError) -> Remedy {
    let node = Target::Described("the node that logged it");
    let tests = error.meanings.iter().map(|meaning| {
        let fix = meaning.remedy.iter().map(|fix| format!(" Fix: {fix}"));
        let text = format!(
            "a possible cause: {}{}",
            meaning.cause,
            String::from_iter(fix)
        );
        let commands = meaning.commands.iter().map(|command| command.line());
        Step::manual(node.clone(), Effect::Varies, text, commands)
    });
    let advice = error.advice.iter().map(|advice| {
        Step::manual(
            node.clone(),
            error.effect,
            &advice.text,
            advice.commands.clone(),
        )
    });
    let steps = Vec::from_iter(tests.chain(advice));
    if steps.is_empty() {
        return swarm_model::remedy!("shared/examine-node-of-log", node);
    }
    let impact = "This rests on the text alone; `swarm-doctor run` examines the node.";
    Remedy::new("Follow the advice for this message", impact, steps)
}

/// Whether both are about the same problem. A row without a check is known by its line.
fn is_same(answer: &ExplainedError, finding: &Finding) -> bool {
    let quotes_its_line =
        |piece: &Evidence| matches!(piece, Evidence::Line { line, .. } if *line == answer.line);
    match answer.check {
        Some(check) => check.id == finding.check,
        None => finding.evidence().iter().any(quotes_its_line),
    }
}
