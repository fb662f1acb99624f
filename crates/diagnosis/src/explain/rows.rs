//! Looks a message up in the catalogue. A check knows the place of its text; here the words around it have to show that.

use super::paste::Entry;
use super::{Advice, ExplainedError, meta, similar};
use swarm_catalogue::{ErrorMatch, ErrorSource, KnownErrors, Node, Row, When};
use swarm_facts::engine::EngineAction;
use swarm_facts::log::Level;
use swarm_model::{Command, Condition, Effect, Meta, Severity};

/// How many characters more than a symptom a row has to match where nothing shows its place.
const MARGIN: usize = 12;
/// The same for a place whose rows rely on it: "cannot unmarshal" means a wrong option only when dockerd exits with it.
const WIDE_MARGIN: usize = 26;
/// How many characters a part of a message needs at least.
const FRAGMENT: usize = 20;
/// How many of them have to be words that the row demands.
const SHARED: usize = 12;
/// How many letters of a reason that is cut off say nothing.
const LETTERS: usize = 3;

/// What a command, a proxy or a host says with this message.
pub(super) fn of_output(entry: &Entry, errors: KnownErrors) -> Option<ExplainedError> {
    let of_command = || {
        errors.find(
            ErrorSource::Command,
            &format!("$ {} {}", entry.command, entry.text),
        )
    };
    let found = Some(entry)
        .filter(|it| !it.command.is_empty())
        .and_then(|_| of_command());
    let of_output = || {
        let mut rows = errors.matching(ErrorSource::Output, &entry.text);
        let row = rows.find(|row| {
            !entry.is_foreign
                || !row
                    .check
                    .as_deref()
                    .and_then(meta)
                    .is_some_and(is_of_gossip)
        });
        row.map(|row| {
            ErrorMatch::of(row, &entry.text).when(When::ListedTwice, entry.is_listed_twice)
        })
    };
    found.or_else(of_output).map(|found| answer(found, entry))
}

/// Whether a check is about the gossip of the engines. Other programs gossip with the same library, on the same port.
pub(super) fn is_of_gossip(check: &Meta) -> bool {
    use Condition::{GossipHealth, GossipJoin, GossipKeys, GossipPort};
    check
        .role
        .broken()
        .any(|it| [GossipPort, GossipJoin, GossipHealth, GossipKeys].contains(&it))
}

/// What a message probably means of which `docker service ps` or a pager shows only the beginning.
pub(super) fn of_cut(entry: &Entry, errors: KnownErrors) -> Option<ExplainedError> {
    let is_logged = entry
        .logged
        .as_ref()
        .is_some_and(|line| line.truncated && line.level >= Level::Error);
    let text = entry
        .text
        .strip_suffix('…')
        .or(is_logged.then_some(&entry.text))?;
    // The first letters of a reason fit many more messages than the catalogue has.
    if text
        .rsplit_once(": ")
        .is_some_and(|(_, reason)| (1..=LETTERS).contains(&reason.len()))
    {
        return None;
    }
    if errors
        .find(ErrorSource::Symptom, &entry.text)
        .is_some_and(|it| !it.row.ambiguous)
    {
        return None;
    }
    let found = [ErrorSource::Output, ErrorSource::TaskStart]
        .into_iter()
        .find_map(|place| errors.begun(place, text))?;
    // Rows that begin with the same words differ only in what is cut off.
    let lower = text.to_ascii_lowercase();
    let has_words = |row: &Row| {
        let mut phrases = row.patterns.iter().flat_map(|pattern| &pattern.phrases);
        phrases.any(|phrase| phrase.len() >= FRAGMENT && lower.contains(phrase))
    };
    if has_words(found.row)
        && found
            .row
            .place()?
            .rows()
            .iter()
            .filter(|row| has_words(row))
            .count()
            > 1
    {
        return None;
    }
    // The details at the end of the cause are in the part that is cut off.
    let cause = [" ({", ": {"]
        .iter()
        .fold(&*found.row.cause, |cause, detail| {
            cause.split(detail).next().unwrap_or(cause)
        });
    let summary = format!(
        "if the cut message goes on as usual: {}",
        found.filled(cause)
    );
    let mut answer = answer(found, entry);
    let service = entry.service.as_deref().unwrap_or("SERVICE");
    let whole = if is_logged {
        "journalctl -u docker --no-pager -n 200".to_owned()
    } else {
        format!("docker service ps --no-trunc {service}")
    };
    let whole = vec![format!("{whole} | swarm-doctor explain")];
    answer.advice.insert(
        0,
        Advice::new(
            "Read the whole error before you change anything.".into(),
            Effect::Reads,
            whole,
        ),
    );
    Some(ExplainedError { summary, ..answer })
}

/// What a message probably means of which only some words were copied.
pub(super) fn of_fragment(entry: &Entry, errors: KnownErrors) -> Option<ExplainedError> {
    let text = entry.text.trim_end_matches('.');
    if text.len() < FRAGMENT || text.split_whitespace().count() < 4 {
        return None;
    }
    // A sample also has words that many other messages have, such as an HTTP status.
    let lower = text.to_ascii_lowercase();
    let is_shared = |part: &[u8]| std::str::from_utf8(part).is_ok_and(|part| lower.contains(part));
    let has_words = |found: &ErrorMatch| {
        let mut phrases = found
            .row
            .patterns
            .iter()
            .flat_map(|pattern| &pattern.phrases);
        phrases.any(|phrase| phrase.as_bytes().windows(SHARED).any(is_shared))
    };
    let answer = answer(
        errors.around(ErrorSource::Output, text).filter(has_words)?,
        entry,
    );
    Some(ExplainedError {
        summary: format!("if this is a part of the usual message: {}", answer.summary),
        ..answer
    })
}

/// What an answer of the engine probably means that was typed again, or that another release words a little differently.
pub(super) fn of_similar(entry: &Entry, errors: KnownErrors) -> Option<ExplainedError> {
    let (row, sample) = entry
        .is_answer()
        .then(|| similar::sample(entry.error()))??;
    let found = ErrorMatch::of(row, &entry.text);
    let answer = match ErrorSource::Context
        .rows()
        .iter()
        .find(|it| place_of(it) == row.place())
    {
        Some(context) => within(context, &context.cause, found, entry),
        None => answer(found, entry),
    };
    let summary = format!(
        "if this is the known message that it resembles: {}",
        answer.summary
    );
    errors
        .selected(row, sample)
        .is_ok()
        .then_some(ExplainedError {
            summary,
            is_vague: true,
            ..answer
        })
}

/// What the message means in a place that the words around it show.
pub(super) fn of_named_place(entry: &Entry, errors: KnownErrors) -> Option<ExplainedError> {
    errors
        .matching(ErrorSource::Context, &entry.context)
        .find_map(|context| {
            let found = in_place(context, entry, errors)?;
            Some(within(context, &context.cause, found, entry))
        })
}

/// What lines mean that a terminal or an editor has wrapped, if that is certain.
pub(super) fn of_wrapped(entry: &Entry, errors: KnownErrors) -> Option<ExplainedError> {
    [of_output, of_named_place, of_any_place]
        .iter()
        .filter_map(|find| find(entry, errors))
        .find(|it| !it.is_vague)
}

/// Whether a message selects the row of an answer, in the place of that row.
pub(super) fn selects(entry: &Entry, answer: &ExplainedError, errors: KnownErrors) -> bool {
    answer
        .row
        .is_some_and(|row| errors.selected(row, &entry.text).is_ok())
}

/// What a known error means inside words that nothing knows. Many rows want their words at the beginning or the end of a text.
pub(super) fn of_inner_error(entry: &Entry, errors: KnownErrors) -> Option<ExplainedError> {
    entry.inner_errors().find_map(|inner| {
        let mut found = [ErrorSource::Output, ErrorSource::Symptom]
            .into_iter()
            .filter_map(|it| errors.find(it, &inner.text));
        found.next().map(|found| answer(found, entry))
    })
}

/// Which step failed, for an answer of the engine or an error of a task that nothing knows. Its reason is quoted, not explained.
pub(super) fn of_known_step(entry: &Entry, errors: KnownErrors) -> Option<ExplainedError> {
    let is_step = |context: &&Row| {
        matches!(
            place_of(context),
            Some(
                ErrorSource::Join
                    | ErrorSource::Request
                    | ErrorSource::Deployment
                    | ErrorSource::Pull
                    | ErrorSource::TaskStart
            )
        )
    };
    if !entry.is_answer() && !entry.is_of_task {
        return None;
    }
    let context = errors
        .matching(ErrorSource::Context, &entry.context)
        .find(is_step)?;
    let error = entry.error();
    let reason = error
        .split_once(" desc = ")
        .map_or(error, |(_, reason)| reason);
    let summary = ErrorMatch::of(context, "")
        .with("cause", reason)
        .filled(&context.cause);
    let check = context.check.as_deref().and_then(meta);
    let text =
        "The doctor does not know this reason. The log of dockerd may have more lines about it."
            .to_owned();
    let commands = vec!["journalctl -u docker --since -1h | swarm-doctor explain".to_owned()];
    let answer = ExplainedError::new(check, Severity::Error, summary, entry);
    Some(ExplainedError {
        advice: vec![Advice { text, commands }],
        is_vague: true,
        is_pointer: !entry.is_of_task,
        ..answer
    })
}

/// Whether the words around a message show that dockerd or its unit wrote it.
pub(super) fn is_of_engine(entry: &Entry, errors: KnownErrors) -> bool {
    errors
        .matching(ErrorSource::Context, &entry.context)
        .any(|context| place_of(context) == Some(ErrorSource::EngineExit))
}

/// Whether a message is the answer of an engine or the error of a task. That engine has started.
pub(super) fn is_of_running_engine(entry: &Entry, errors: KnownErrors) -> bool {
    let is_of_task = |context| place_of(context) == Some(ErrorSource::TaskStart);
    entry.logged.is_none()
        && (entry.is_answer()
            || errors
                .matching(ErrorSource::Context, &entry.context)
                .any(is_of_task))
}

/// What the message means where nothing shows its place: the row that matches most of it, or else its symptom.
pub(super) fn of_any_place(entry: &Entry, errors: KnownErrors) -> Option<ExplainedError> {
    let symptom = errors.find(ErrorSource::Symptom, &entry.text);
    let least = symptom.as_ref().map_or(0, ErrorMatch::weight);
    let candidates = ErrorSource::Context
        .rows()
        .iter()
        .filter(|row| !row.excludes(&entry.context))
        .filter_map(|context| {
            let found = in_place(context, entry, errors)?;
            let margin = if context.ambiguous {
                WIDE_MARGIN
            } else {
                MARGIN
            };
            Some((found.weight().checked_sub(least + margin)?, context, found))
        });
    match candidates.rev().max_by_key(|(excess, ..)| *excess) {
        Some((_, context, found)) => {
            let is_of_engine = matches!(
                place_of(context),
                Some(ErrorSource::Component | ErrorSource::Join)
            );
            let is_assumed = is_of_engine && entry.logged.is_none() && !entry.is_answer();
            Some(ExplainedError {
                is_assumed,
                ..within(context, &context.title, found, entry)
            })
        }
        None => symptom.map(|found| answer(found, entry)),
    }
}

fn place_of(context: &Row) -> Option<ErrorSource> {
    let name = context.id.split('/').nth(1)?;
    ErrorSource::ALL
        .iter()
        .copied()
        .find(|place| place.name() == name)
}

/// The row for the message in the place that a row of the context is named after. One that matches any text knows nothing.
fn in_place(context: &Row, entry: &Entry, errors: KnownErrors) -> Option<ErrorMatch> {
    let place = place_of(context)?;
    let found = [entry.error(), &entry.text]
        .into_iter()
        .filter_map(|text| errors.find(place, text));
    found
        .filter(|it| !it.row.checks_only)
        .find(|it| it.weight() > 0)
}

/// The answer of a row, with the check, the words and the commands that its place adds.
fn within(context: &'static Row, lead: &str, found: ErrorMatch, entry: &Entry) -> ExplainedError {
    let found = found
        .with("unit", "docker")
        .with("config", "/etc/docker/daemon.json");
    let found = of_service(found, entry);
    let around = of_service(ErrorMatch::of(context, &entry.text), entry);
    let (remedy, commands) = harmless(&found);
    let around = around.with("cause", found.cause()).with("remedy", remedy);
    let commands = if commands.is_empty() {
        harmless(&around).1
    } else {
        commands
    };
    let check = context.check.as_deref().and_then(meta);
    let answer = ExplainedError::new(check, Severity::Error, around.filled(lead), entry);
    advised(answer, found.row, &around.remedy(), commands)
}

fn answer(found: ErrorMatch, entry: &Entry) -> ExplainedError {
    let (row, found) = (found.row, of_service(found, entry));
    let (check, severity) = (
        row.check.as_deref().and_then(meta),
        row.severity.unwrap_or(Severity::Error),
    );
    let answer = ExplainedError {
        meanings: found.meanings(),
        ..ExplainedError::new(check, severity, found.cause(), entry)
    };
    let (remedy, commands) = harmless(&found);
    advised(answer, row, &remedy, commands)
}

/// The remedy of a row with its commands, as far as they lose no state.
fn harmless(found: &ErrorMatch) -> (String, Vec<Command>) {
    let (remedy, commands) = match &found.row.harmless {
        Some(part) => (&part.remedy, &part.commands[..]),
        // A row of a user may lack the harmless part.
        None if found.row.effect.needs_two_facts() => (&found.row.remedy, &[][..]),
        None => (&found.row.remedy, &found.row.commands[..]),
    };
    (
        found.filled(remedy),
        commands
            .iter()
            .map(|command| found.command(command))
            .collect(),
    )
}

fn of_service(found: ErrorMatch, entry: &Entry) -> ErrorMatch {
    entry
        .service
        .iter()
        .fold(found, |found, service| found.with("service", service))
}

/// Adds the harmless part of the remedy of a row.
fn advised(
    mut answer: ExplainedError,
    row: &'static Row,
    remedy: &str,
    mut commands: Vec<Command>,
) -> ExplainedError {
    let is_partial = row.harmless.is_some() || row.effect.needs_two_facts();
    // A refused deployment leaves nothing that a run could find.
    answer.is_withheld = is_partial && row.place() != Some(ErrorSource::Deployment);
    // A check adds the start to the commands of a row; here nothing else does.
    if commands
        .iter()
        .rfind(|command| matches!(command, Command::Engine { .. }))
        == Some(&EngineAction::Stop.into())
    {
        commands.push(EngineAction::Start.into());
    }
    if let Some((first, rest)) = remedy.split_at_checked(1) {
        let text = match row.on {
            Node::Manager => format!("On a manager: {remedy}."),
            Node::Node => format!("{}{rest}.", first.to_uppercase()),
        };
        let effect = if is_partial {
            Effect::Varies
        } else {
            row.effect
        };
        answer.advice.push(Advice::new(
            text,
            effect,
            commands.iter().map(Command::line).collect(),
        ));
    }
    ExplainedError {
        row: Some(row),
        is_vague: row.ambiguous,
        is_pointer: row.pointer,
        ..answer
    }
}
