//! Recent lines of the kernel and the engine.

use swarm_catalogue::{ErrorClass, has_error};
use swarm_facts::SignedDuration;
use swarm_facts::log::{Line, Log, Program, has_part};
use swarm_model::CheckContext;

/// The kernel's lines that are younger than `max_age`, newest first.
pub(super) fn recent_kernel_lines<'a>(
    log: &'a Log,
    ctx: &CheckContext<'_>,
    max_age: SignedDuration,
) -> impl Iterator<Item = &'a Line> {
    let now = log.now(ctx.snapshot.taken);
    let is_recent = move |line: &&Line| {
        line.program == Program::Kernel
            && line.at.is_some_and(|at| now.duration_since(at) < max_age)
    };
    log.lines.iter().rev().filter(is_recent)
}

/// Whether a line or its error field contains a text.
pub(super) fn contains(line: &Line, text: &str) -> bool {
    has_part(&line.message, text) || has_part(line.error(), text)
}

/// Whether a line or its error field is a sign of this kind.
pub(super) fn line_shows(line: &Line, kind: ErrorClass) -> bool {
    has_error(kind, &line.message) || has_error(kind, line.error())
}
