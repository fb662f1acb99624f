//! An engine logs for days and recovers from most errors. So a known error in its log counts by when it was last logged, and by
//! whether the user has picked it out.

use super::ExplainedError;
use super::paste::Paste;
use swarm_facts::SignedDuration;
use swarm_facts::log::Level;
use swarm_model::Severity;

/// An error that was not logged this near to the end of the log may be over.
const MAX_AGE: SignedDuration = SignedDuration::from_mins(2);
/// More different lines of the engine than this were not picked by hand.
const MAX_PICKED_MESSAGES: usize = 20;

pub(super) fn weigh(answers: &mut [ExplainedError], paste: &Paste) {
    let entries = paste.entries.iter();
    let ready = entries.filter(|entry| entry.text.starts_with("API listen on"));
    let ready_line = ready
        .filter_map(|entry| entry.numbers.last().copied())
        .max();

    let logged = paste.entries.iter().filter(|entry| entry.logged.is_some());
    let is_whole_log = ready_line.is_some() || logged.count() > MAX_PICKED_MESSAGES;

    for answer in answers {
        let ready_afterwards = ready_line.filter(|ready| answer.last_line < *ready);
        if answer.claims_engine_is_down() {
            answer.over = ready_afterwards;
        }
        let is_old = paste
            .end
            .zip(answer.last_logged)
            .is_some_and(|(end, logged)| end.duration_since(logged) > MAX_AGE);
        // The checks have seen all of such a log, and the engine has carried on after the message.
        let is_survived = is_whole_log && answer.level.is_some_and(|level| level < Level::Fatal);
        let is_passing_symptom = answer.is_vague && answer.is_below_error_level();
        // The engine logs such symptoms for each optional part that it cannot start, and for each election.
        let is_routine = is_passing_symptom
            && (ready_afterwards.is_some()
                || (is_whole_log && answer.level < Some(Level::Warning)));

        let at_most = if answer.over.is_some() || is_routine {
            Severity::Info
        } else if is_old || is_survived || is_passing_symptom || ready_afterwards.is_some() {
            Severity::Warning
        } else {
            Severity::Error
        };
        answer.severity = answer.severity.min(at_most);
    }
}
