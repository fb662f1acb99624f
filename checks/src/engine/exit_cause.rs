//! Why dockerd or its containerd exits at startup, by the last log lines.

use super::panic::{is_of_database, package};
use swarm_catalogue::{ErrorMatch, ErrorSource, Kind};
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
    let place = if program == Program::Containerd {
        ErrorSource::ContainerdExit
    } else {
        ErrorSource::EngineExit
    };
    ctx.errors
        .find(place, messages)
        .map(|found| on_host(found, host))
}

/// The cause for which containerd exited with this line, by its message or by the stack trace after it.
pub(super) fn containerd_cause(
    lines: &[Line],
    exit: &Line,
    host: &Host,
    ctx: &CheckContext<'_>,
) -> Option<ErrorMatch> {
    exit_cause(Program::Containerd, &exit.message, host, ctx).or_else(|| {
        let of_database =
            exit.message.starts_with("panic: ") && is_of_database(exit, package(lines, exit));
        let row = ErrorSource::ContainerdExit
            .rows()
            .iter()
            .find(|row| row.kind == Some(Kind::DamagedDatabase))?;
        of_database.then(|| on_host(ErrorMatch::of(row, &exit.message), host))
    })
}

fn on_host(found: ErrorMatch, host: &Host) -> ErrorMatch {
    let unit = Some(host.engine_service().name).filter(|name| !name.is_empty());
    found
        .with("unit", unit.as_deref().unwrap_or("docker"))
        .with("config", host.daemon_json_path())
}
