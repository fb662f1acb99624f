//! Asks systemd about the unit of dockerd.

use crate::context::FixContext;
use crate::system::ServiceManager;
use std::time::Duration;

const SYSTEMCTL_TIMEOUT: Duration = Duration::from_secs(10);

/// The running services that systemd stops or restarts with dockerd. `None` if systemd does not answer.
pub(crate) fn bound_units(context: &FixContext<'_>) -> Option<Vec<String>> {
    let Some(engine) = unit_name(context) else {
        return Some(Vec::new());
    };
    let mut bound = Vec::new();
    for relation in ["RequiredBy", "BoundBy", "ConsistsOf"] {
        let units = property(&engine, relation, context)?;
        for unit in units
            .split_whitespace()
            .filter(|unit| !unit.ends_with(".socket"))
        {
            if property(unit, "ActiveState", context)? == "active" {
                bound.push(unit.to_owned());
            }
        }
    }
    bound.sort();
    bound.dedup();
    Some(bound)
}

/// Whether dockerd has ended with an error, and not because somebody has stopped it.
pub(crate) fn has_failed(context: &FixContext<'_>) -> bool {
    let state = unit_name(context).and_then(|unit| property(&unit, "ActiveState", context));
    matches!(state.as_deref(), Some("failed" | "activating"))
}

/// For how many seconds dockerd has run, before it ended.
pub(crate) fn last_lifetime(context: &FixContext<'_>) -> Option<i64> {
    const MICROSECONDS_PER_SECOND: i64 = 1_000_000;

    let unit = unit_name(context)?;
    let time = |name| property(&unit, name, context)?.parse::<i64>().ok();
    let lifetime =
        time("ExecMainExitTimestampMonotonic")? - time("ExecMainStartTimestampMonotonic")?;
    (lifetime > 0).then_some(lifetime / MICROSECONDS_PER_SECOND)
}

fn unit_name(context: &FixContext<'_>) -> Option<String> {
    match context.system.service_manager()? {
        ServiceManager::Systemd { unit, .. } => Some(unit),
        _ => None,
    }
}

/// systemd before version 230 has no `--value`, so the line is split here.
fn property(unit: &str, name: &str, context: &FixContext<'_>) -> Option<String> {
    let argv = ["systemctl", "show", "--property", name, "--", unit].map(str::to_owned);
    let line = context.system.run(&argv, SYSTEMCTL_TIMEOUT).ok()?;
    Some(
        line.trim()
            .split_once('=')
            .map_or("", |(_, value)| value)
            .to_owned(),
    )
}
