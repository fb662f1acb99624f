//! Why dockerd or its containerd exits at startup, by the last log lines.

use super::panic::{is_database_panic, panicking_package};
use swarm_catalogue::{ErrorClass, ErrorMatch, ErrorSource};
use swarm_facts::Host;
use swarm_facts::log::{Line, Program};
use swarm_model::CheckContext;

/// The cause that the last log lines of a program name, if it is known.
pub(super) fn exit_cause(
    program: Program,
    messages: &str,
    host: &Host,
    ctx: &CheckContext<'_>,
) -> Option<ErrorMatch> {
    let source = if program == Program::Containerd {
        ErrorSource::ContainerdExit
    } else {
        ErrorSource::EngineExit
    };
    ctx.errors
        .find(source, messages)
        .map(|found| fill_in_host_details(found, host))
}

/// The cause for which containerd exited with this line, by its message or by the stack trace after it.
pub(super) fn containerd_cause(
    lines: &[Line],
    exit: &Line,
    host: &Host,
    ctx: &CheckContext<'_>,
) -> Option<ErrorMatch> {
    if let Some(cause) = exit_cause(Program::Containerd, &exit.message, host, ctx) {
        return Some(cause);
    }

    // The catalogue does not know the message, but a panic in the database code still shows a damaged database.
    let is_database_damaged = exit.message.starts_with("panic: ")
        && is_database_panic(exit, panicking_package(lines, exit));
    if !is_database_damaged {
        return None;
    }
    let row = ErrorSource::ContainerdExit
        .rows()
        .iter()
        .find(|row| row.kind == Some(ErrorClass::DamagedDatabase))?;
    Some(fill_in_host_details(
        ErrorMatch::of(row, &exit.message),
        host,
    ))
}

/// Fills the placeholders `{unit}` and `{config}` in the error's texts.
fn fill_in_host_details(found: ErrorMatch, host: &Host) -> ErrorMatch {
    let unit = Some(host.engine_service().name).filter(|name| !name.is_empty());
    found
        .with("unit", unit.as_deref().unwrap_or("docker"))
        .with("config", host.daemon_json_path())
}
