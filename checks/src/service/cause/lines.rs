//! Looks up the lines of a program that keeps running.

use swarm_catalogue::claim::Writer;
use swarm_model::paths::RunningWorkload;
use swarm_model::tasks::exit_output::{Explained, explain_last_lines};
use swarm_model::{CheckContext, Remedy};

/// What to do about a known error of a service or a plain container that keeps running.
pub(in crate::service) fn remedy_for(
    cause: &Explained<'_>,
    workload: &RunningWorkload<'_>,
    ctx: &CheckContext<'_>,
) -> Remedy {
    let title = format!("Fix the error that {} logs", workload.name);
    if workload.is_plain() {
        return cause.container_remedy(title, workload.name, workload.node());
    }
    cause.remedy(title, workload.name, workload.service, workload.node(), ctx)
}

/// The known error in the lines of a running program, unless its specification rules that out.
pub(in crate::service) fn known_cause<'l>(
    lines: &'l [String],
    workload: &RunningWorkload<'_>,
    ctx: &CheckContext<'_>,
) -> Option<Explained<'l>> {
    explain_last_lines(lines, Writer::Running, ctx.errors).filter(|cause| {
        !workload
            .service
            .is_some_and(|service| cause.is_contradicted_by(service))
    })
}

/// A line of a log without the date and the time at its start.
pub(in crate::service) fn without_time(line: &str) -> &str {
    const MIN_LENGTH: usize = "12:00:00".len();
    // The date and the time may be separate words, as in `2025/01/31 12:00:00`.
    const MAX_WORDS: usize = 2;

    let is_time = |word: &str| {
        word.len() >= MIN_LENGTH
            && word
                .chars()
                .all(|char| char.is_ascii_digit() || "-/:.,TZ+[]".contains(char))
    };
    let length: usize = line
        .split_inclusive(' ')
        .take(MAX_WORDS)
        .take_while(|word| is_time(word.trim_end()))
        .map(str::len)
        .sum();
    &line[length..]
}
