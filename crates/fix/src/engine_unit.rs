//! Asks systemd about the unit of dockerd.

use crate::context::FixContext;
use crate::system::ServiceManager;
use std::time::Duration;
use swarm_forecast::Impact;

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

/// What systemd runs with dockerd, apart from its runtime. If systemd does not answer, it starts no dockerd either.
pub(crate) fn started_with_engine(context: &FixContext<'_>) -> Vec<Impact> {
    let Some(engine) = unit_name(context) else {
        return Vec::new();
    };
    let hook = property(&engine, "ExecStartPost", context).filter(|commands| !commands.is_empty());
    let hook = hook.map(|_| "ExecStartPost".to_owned());

    let wanted = property(&engine, "Wants", context);
    let is_started = |unit: &&str| {
        unit.ends_with(".service")
            && *unit != "containerd.service"
            && property(unit, "LoadState", context).is_some_and(|state| state == "loaded")
            && property(unit, "ActiveState", context).is_none_or(|state| state != "active")
    };
    let units = wanted.iter().flat_map(|units| units.split_whitespace());
    units
        .filter(is_started)
        .map(str::to_owned)
        .chain(hook)
        .map(|name| {
            Impact::Unknown(format!(
                "systemd runs {name} with dockerd, and it may do its work again"
            ))
        })
        .collect()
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
