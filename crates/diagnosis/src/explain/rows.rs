//! Looks a message up in the catalogue of known errors.
//!
//! The catalogue has one table for each *place* ([`ErrorSource`]) in which a message can appear, such as a join or an image pull.
//! A check knows the place of its text. For a paste, the rows of [`ErrorSource::Context`] infer it from the surrounding words.

use super::paste::Entry;
use super::{Advice, ExplainedError, find_check, similar};
use swarm_catalogue::{ErrorMatch, ErrorSource, KnownErrors, Node, Row, When};
use swarm_facts::engine::EngineAction;
use swarm_facts::log::Level;
use swarm_model::{Command, Condition, Effect, Meta, Severity};

/// If the place is unknown, a row must match this many more characters than the general symptom does.
const MARGIN: usize = 12;
/// The margin for a place whose messages mean something else in other places: "cannot unmarshal" means a wrong option only when dockerd exits with it.
const WIDE_MARGIN: usize = 26;
/// How many characters a part of a message needs at least.
const MIN_FRAGMENT_LEN: usize = 20;
/// How many words a part of a message needs at least.
const MIN_FRAGMENT_WORDS: usize = 4;
/// How many characters of a fragment must also be in the row's pattern.
const MIN_SHARED_LEN: usize = 12;
/// A reason that is cut off after this many letters identifies nothing.
const MAX_STUB_LEN: usize = 3;
/// What stands before the guess for a message whose end is missing.
const IF_CUT_AS_USUAL: &str = "if the cut message goes on as usual: ";

/// Explains the output of a command, a proxy or a host.
pub(super) fn explain_output(entry: &Entry, errors: KnownErrors) -> Option<ExplainedError> {
    if !entry.command.is_empty() {
        let with_command = format!("$ {} {}", entry.command, entry.text);
        if let Some(found) = errors.find(ErrorSource::Command, &with_command) {
            return Some(answer_from_row(found, entry));
        }
    }

    let is_foreign_gossip =
        |row: &Row| entry.is_foreign && check_of(row).is_some_and(is_gossip_check);
    let row = errors
        .matching(ErrorSource::Output, &entry.text)
        .find(|row| !is_foreign_gossip(row))?;
    let found = ErrorMatch::of(row, &entry.text).when(When::ListedTwice, entry.is_listed_twice);
    Some(answer_from_row(found, entry))
}

fn check_of(row: &Row) -> Option<&'static Meta> {
    find_check(row.check.as_deref()?)
}

/// Whether a check is about the gossip of the engines. Other programs gossip with the same library, on the same port.
pub(super) fn is_gossip_check(check: &Meta) -> bool {
    use Condition::{GossipHealth, GossipJoin, GossipKeys, GossipPort};
    check
        .links
        .broken()
        .any(|condition| [GossipPort, GossipJoin, GossipHealth, GossipKeys].contains(&condition))
}

/// Guesses the meaning of a message that `docker service ps` or a pager has cut off.
pub(super) fn explain_truncated(entry: &Entry, errors: KnownErrors) -> Option<ExplainedError> {
    let is_cut_log_error = entry
        .logged
        .as_ref()
        .is_some_and(|line| line.truncated && line.level >= Level::Error);
    let text = match entry.text.strip_suffix('…') {
        Some(beginning) => beginning,
        None if is_cut_log_error => &entry.text,
        None => return None,
    };

    // A text that is cut right after a colon, as in `failed: no…`, could go on in many ways that the catalogue lacks.
    if text
        .rsplit_once(": ")
        .is_some_and(|(_, reason)| (1..=MAX_STUB_LEN).contains(&reason.len()))
    {
        return None;
    }
    // No guess is needed if the visible part already has a single meaning.
    if errors
        .find(ErrorSource::Symptom, &entry.text)
        .is_some_and(|symptom| !symptom.row.ambiguous)
    {
        return None;
    }

    let found = [ErrorSource::Output, ErrorSource::TaskStart]
        .into_iter()
        .find_map(|place| errors.begun(place, text))?;
    if is_ambiguous_beginning(text, found.row) {
        return None;
    }

    // A cause may end in placeholders, as in `… ({reason})`. Drop them, because their values were cut off.
    let cause = [" ({", ": {"]
        .iter()
        .fold(&*found.row.cause, |cause, detail| {
            cause.split(detail).next().unwrap_or(cause)
        });
    let summary = format!("{IF_CUT_AS_USUAL}{}", found.filled(cause));

    let mut answer = answer_from_row(found, entry);
    let service = entry.service.as_deref().unwrap_or("SERVICE");
    let command = if is_cut_log_error {
        "journalctl -u docker --no-pager -n 200".to_owned()
    } else {
        format!("docker service ps --no-trunc {service}")
    };
    let command = vec![format!("{command} | swarm-doctor explain")];
    answer.advice.insert(
        0,
        Advice::new(
            "Read the whole error before you change anything.".into(),
            Effect::Reads,
            command,
        ),
    );
    Some(ExplainedError { summary, ..answer })
}

/// Guesses the meaning of a program's error whose last letters were not copied.
pub(super) fn explain_cut_short(entry: &Entry, errors: KnownErrors) -> Option<ExplainedError> {
    if entry.program_level < Some(Level::Error) && !entry.is_daemon_response() {
        return None;
    }
    let found = errors.begun(ErrorSource::Symptom, &entry.text)?;
    Some(answer_with_proviso(IF_CUT_AS_USUAL, found, entry))
}

/// Whether other rows share the phrase that `row` matched, so that they differ only in the part that is cut off.
fn is_ambiguous_beginning(text: &str, row: &Row) -> bool {
    let text = text.to_ascii_lowercase();
    if !has_long_phrase_in(row, &text) {
        return false;
    }
    let Some(place) = row.place() else {
        return true;
    };
    place
        .rows()
        .iter()
        .filter(|other| has_long_phrase_in(other, &text))
        .count()
        > 1
}

fn has_long_phrase_in(row: &Row, text: &str) -> bool {
    let mut phrases = row.patterns.iter().flat_map(|pattern| &pattern.phrases);
    phrases.any(|phrase| phrase.len() >= MIN_FRAGMENT_LEN && text.contains(phrase))
}

/// Guesses the meaning of a message of which only some words were copied.
pub(super) fn explain_fragment(entry: &Entry, errors: KnownErrors) -> Option<ExplainedError> {
    let text = entry.text.trim_end_matches('.');
    if text.len() < MIN_FRAGMENT_LEN || text.split_whitespace().count() < MIN_FRAGMENT_WORDS {
        return None;
    }
    let found = errors.around(ErrorSource::Output, text)?;

    // A row's sample also has common words, such as an HTTP status, so the text must overlap the row's pattern.
    let lower = text.to_ascii_lowercase();
    let is_shared = |part: &[u8]| std::str::from_utf8(part).is_ok_and(|part| lower.contains(part));
    let mut phrases = found
        .row
        .patterns
        .iter()
        .flat_map(|pattern| &pattern.phrases);
    if !phrases.any(|phrase| phrase.as_bytes().windows(MIN_SHARED_LEN).any(is_shared)) {
        return None;
    }

    let proviso = "if this is a part of the usual message: ";
    Some(answer_with_proviso(proviso, found, entry))
}

/// Guesses the meaning of an engine error that was retyped, or that another release words a little differently.
pub(super) fn explain_similar(entry: &Entry, errors: KnownErrors) -> Option<ExplainedError> {
    if !entry.is_daemon_response() {
        return None;
    }
    let (row, sample) = similar::closest_sample(entry.error())?;
    // The sample must itself select its row in the catalogue that is in use.
    if errors.selected(row, sample).is_err() {
        return None;
    }

    let found = ErrorMatch::of(row, &entry.text);
    let proviso = "if this is the known message that it resembles: ";
    let answer = match ErrorSource::Context
        .rows()
        .iter()
        .find(|context| place_of(context) == row.place())
    {
        Some(context) => answer_in_context(
            context,
            &format!("{proviso}{}", context.cause),
            found,
            entry,
        ),
        None => answer_with_proviso(proviso, found, entry),
    };
    Some(ExplainedError {
        is_vague: true,
        ..answer
    })
}

/// Explains a message whose surrounding words show its place.
pub(super) fn explain_in_named_place(entry: &Entry, errors: KnownErrors) -> Option<ExplainedError> {
    errors
        .matching(ErrorSource::Context, &entry.context)
        .find_map(|context| {
            let found = find_in_place(context, entry, errors)?;
            Some(answer_in_context(context, &context.cause, found, entry))
        })
}

/// Explains lines that a terminal or an editor has wrapped, but only with a specific answer.
pub(super) fn explain_wrapped(entry: &Entry, errors: KnownErrors) -> Option<ExplainedError> {
    [explain_output, explain_in_named_place, explain_in_any_place]
        .iter()
        .filter_map(|find| find(entry, errors))
        .find(|answer| !answer.is_vague)
}

/// Whether a message selects the row of an answer, in the place of that row.
pub(super) fn selects(entry: &Entry, answer: &ExplainedError, errors: KnownErrors) -> bool {
    answer
        .row
        .is_some_and(|row| errors.selected(row, &entry.text).is_ok())
}

/// Looks for a known error inside an unknown message. Many rows match only at the beginning or the end of a text.
pub(super) fn explain_inner_error(entry: &Entry, errors: KnownErrors) -> Option<ExplainedError> {
    entry.inner_errors().find_map(|inner| {
        let mut found = [ErrorSource::Output, ErrorSource::Symptom]
            .into_iter()
            .filter_map(|place| errors.find(place, &inner.text));
        found.next().map(|found| answer_from_row(found, entry))
    })
}

/// Whether a context row stands for an action that can fail, such as a join or a pull.
fn is_step(context: &Row) -> bool {
    use ErrorSource::{Deployment, Join, Pull, Request, TaskStart};
    matches!(
        place_of(context),
        Some(Join | Request | Deployment | Pull | TaskStart)
    )
}

/// Names the step that failed with an unknown error of the engine or of a task. The reason is quoted, not explained.
pub(super) fn name_failed_step(entry: &Entry, errors: KnownErrors) -> Option<ExplainedError> {
    if !entry.is_daemon_response() && !entry.is_task_error {
        return None;
    }
    let context = errors
        .matching(ErrorSource::Context, &entry.context)
        .find(|context| is_step(context))?;

    let error = entry.error();
    // gRPC wraps a reason as `rpc error: code = Unknown desc = REASON`.
    let reason = error
        .split_once(" desc = ")
        .map_or(error, |(_, reason)| reason);
    let summary = ErrorMatch::of(context, "")
        .with("cause", reason)
        .filled(&context.cause);
    let check = check_of(context);

    let text =
        "The doctor does not know this reason. The log of dockerd may have more lines about it."
            .to_owned();
    let commands = vec!["journalctl -u docker --since -1h | swarm-doctor explain".to_owned()];
    let answer = ExplainedError::new(check, Severity::Error, summary, entry);
    Some(ExplainedError {
        advice: vec![Advice { text, commands }],
        is_vague: true,
        has_reason_elsewhere: !entry.is_task_error,
        ..answer
    })
}

/// Whether the words around a message show that dockerd or its unit wrote it.
pub(super) fn is_from_engine(entry: &Entry, errors: KnownErrors) -> bool {
    errors
        .matching(ErrorSource::Context, &entry.context)
        .any(|context| place_of(context) == Some(ErrorSource::EngineExit))
}

/// Whether a message is the answer of an engine or the error of a task. That engine has started.
pub(super) fn is_from_running_engine(entry: &Entry, errors: KnownErrors) -> bool {
    let is_task_error = |context| place_of(context) == Some(ErrorSource::TaskStart);
    entry.logged.is_none()
        && (entry.is_daemon_response()
            || errors
                .matching(ErrorSource::Context, &entry.context)
                .any(is_task_error))
}

/// Explains a message of unknown place, with the row that matches most of it, or else with its general symptom.
pub(super) fn explain_in_any_place(entry: &Entry, errors: KnownErrors) -> Option<ExplainedError> {
    let symptom = errors.find(ErrorSource::Symptom, &entry.text);
    let symptom_weight = symptom.as_ref().map_or(0, ErrorMatch::weight);
    let Some((context, found)) = find_best_place(entry, symptom_weight, errors) else {
        return symptom.map(|found| answer_from_row(found, entry));
    };

    let needs_engine = matches!(
        place_of(context),
        Some(ErrorSource::Component | ErrorSource::Join)
    );
    let assumes_engine_wrote_it =
        needs_engine && entry.logged.is_none() && !entry.is_daemon_response();
    Some(ExplainedError {
        assumes_engine_wrote_it,
        ..answer_in_context(context, &context.title, found, entry)
    })
}

/// Finds the place whose row beats the symptom by the most. The first of equal places wins.
fn find_best_place(
    entry: &Entry,
    symptom_weight: usize,
    errors: KnownErrors,
) -> Option<(&'static Row, ErrorMatch)> {
    let mut best = None;
    let mut best_lead = None;
    for context in ErrorSource::Context.rows() {
        if context.excludes(&entry.context) {
            continue;
        }
        let Some(found) = find_in_place(context, entry, errors) else {
            continue;
        };

        let margin = if context.ambiguous {
            WIDE_MARGIN
        } else {
            MARGIN
        };
        // The lead is `None`, which never wins, if the row does not beat the symptom by the margin.
        let lead = found.weight().checked_sub(symptom_weight + margin);
        if lead > best_lead {
            best_lead = lead;
            best = Some((context, found));
        }
    }
    best
}

/// The place that a context row stands for, which is the second part of its ID.
fn place_of(context: &Row) -> Option<ErrorSource> {
    let name = context.id.split('/').nth(1)?;
    ErrorSource::ALL
        .iter()
        .copied()
        .find(|place| place.name() == name)
}

/// Looks the message up in the place that `context` is named after. It skips catch-all rows, which have no weight, and
/// rows that need facts which only a check has.
fn find_in_place(context: &Row, entry: &Entry, errors: KnownErrors) -> Option<ErrorMatch> {
    let place = place_of(context)?;
    let found = [entry.error(), &entry.text]
        .into_iter()
        .filter_map(|text| errors.find(place, text));
    found
        .filter(|found| !found.row.checks_only)
        .find(|found| found.weight() > 0)
}

/// The answer of a row, with the check, the words and the commands that its place adds.
fn answer_in_context(
    context: &'static Row,
    summary_template: &str,
    found: ErrorMatch,
    entry: &Entry,
) -> ExplainedError {
    let found = found
        .with("unit", "docker")
        .with("config", "/etc/docker/daemon.json");
    let found = fill_in_service(found, entry);
    let context_match = fill_in_service(ErrorMatch::of(context, &entry.text), entry);

    let (remedy, commands) = harmless_remedy(&found);
    let context_match = context_match
        .with("cause", found.cause())
        .with("remedy", remedy);
    let commands = if commands.is_empty() {
        let (_, context_commands) = harmless_remedy(&context_match);
        context_commands
    } else {
        commands
    };

    let check = check_of(context);
    let summary = context_match.filled(summary_template);
    let answer = ExplainedError::new(check, Severity::Error, summary, entry);
    add_advice(answer, found.row, &context_match.remedy(), commands)
}

fn answer_from_row(found: ErrorMatch, entry: &Entry) -> ExplainedError {
    answer_with_proviso("", found, entry)
}

/// The answer of a row that is only a guess. The proviso stands before the cause.
fn answer_with_proviso(proviso: &str, found: ErrorMatch, entry: &Entry) -> ExplainedError {
    let row = found.row;
    let found = fill_in_service(found, entry);
    let check = check_of(row);
    let severity = row.severity.unwrap_or(Severity::Error);
    let summary = format!("{proviso}{}", found.cause());
    let answer = ExplainedError {
        meanings: found.meanings(),
        ..ExplainedError::new(check, severity, summary, entry)
    };
    let (remedy, commands) = harmless_remedy(&found);
    add_advice(answer, row, &remedy, commands)
}

/// The part of a row's remedy and commands that loses no state.
fn harmless_remedy(found: &ErrorMatch) -> (String, Vec<Command>) {
    let (remedy, commands) = match &found.row.harmless {
        Some(part) => (&part.remedy, &part.commands[..]),
        // A user's own row may name no harmless part. If its remedy is too risky to base on one text, omit the commands.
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

fn fill_in_service(found: ErrorMatch, entry: &Entry) -> ErrorMatch {
    match &entry.service {
        Some(service) => found.with("service", service),
        None => found,
    }
}

/// Adds the harmless part of the remedy of a row.
fn add_advice(
    mut answer: ExplainedError,
    row: &'static Row,
    remedy: &str,
    mut commands: Vec<Command>,
) -> ExplainedError {
    let is_partial = row.harmless.is_some() || row.effect.needs_two_facts();
    // `is_withheld` sends the user to a run on the node for the rest, but a refused deployment leaves nothing to find there.
    answer.is_withheld = is_partial && row.place() != Some(ErrorSource::Deployment);

    // A row that stops the engine relies on its check to start it again. There is no check here, so add the start.
    let last_engine_command = commands
        .iter()
        .rfind(|command| matches!(command, Command::Engine { .. }));
    if last_engine_command == Some(&EngineAction::Stop.into()) {
        commands.push(EngineAction::Start.into());
    }

    // An empty remedy gives no advice.
    if let Some((first_letter, rest)) = remedy.split_at_checked(1) {
        let text = match row.on {
            Node::Manager => format!("On a manager: {remedy}."),
            Node::Node => format!("{}{rest}.", first_letter.to_uppercase()),
        };
        let effect = if is_partial {
            Effect::Varies
        } else {
            row.effect
        };
        answer.effect = effect;
        answer.advice.push(Advice::new(
            text,
            effect,
            commands.iter().map(Command::line).collect(),
        ));
    }
    ExplainedError {
        row: Some(row),
        is_vague: row.ambiguous,
        has_reason_elsewhere: row.pointer,
        ..answer
    }
}
