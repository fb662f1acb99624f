//! An engine logs for days and recovers from most errors. So a known error in its log counts by when it was last logged.

use super::ExplainedError;
use super::paste::Paste;
use swarm_facts::SignedDuration;
use swarm_facts::log::Level;
use swarm_model::Severity;

/// An error that was not logged this near to the end of the log may be over.
const MAX_AGE: SignedDuration = SignedDuration::from_mins(2);

pub(super) fn weigh(answers: &mut [ExplainedError], paste: &Paste) {
    let mut lines = paste.log.lines.iter().enumerate();
    let ready = lines.rfind(|(_, line)| line.is_engine_ready());

    for answer in answers {
        let ready_afterwards =
            ready.filter(|(turn, _)| answer.last_turn.is_some_and(|last| last < *turn));
        if answer.is_of_start() {
            answer.over = ready_afterwards.map(|(_, line)| line.number);
        }
        let is_old = paste
            .end
            .zip(answer.last_logged)
            .is_some_and(|(end, logged)| end.duration_since(logged) > MAX_AGE);
        // The checks have seen the engine's whole life, and it has carried on after the message. A task has not.
        let is_survived = ready.is_some()
            && !answer.is_task_failure
            && answer.last_turn.is_some()
            && answer.level.is_none_or(|level| level < Level::Fatal)
            && !answer.is_of_start();
        let is_passing_symptom = answer.is_vague && answer.is_below_error_level();
        // The engine logs such symptoms for each optional part that it cannot start, and for each election.
        let is_routine = is_passing_symptom
            && (ready_afterwards.is_some() || answer.level < Some(Level::Warning));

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
