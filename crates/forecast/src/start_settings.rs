//! Finds the settings that take effect once a fix has removed the mistake that keeps dockerd from starting.
//!
//! They may have been written together with that mistake, and no engine may ever have used them.

use super::pending_settings::{
    STATE_HIDING_OPTIONS, STATE_OPTION_DEFAULTS, is_active_or_harmless, written_options,
};
use super::{Forecast, Impact, Loss, LossKind, MissingFacts, SimulatedState, Site};
use serde_json::{Map, Value};
use swarm_facts::{SignedDuration, Timestamp};
use swarm_model::engine_history::{EngineStart, engine_starts};
use swarm_model::phrase::join_names;

const LOG_TIME_TOLERANCE: SignedDuration = SignedDuration::from_secs(5);

/// Options that let no caller in, lead no client elsewhere, and hide no data. A flag has the same name, without a final `s`.
const NEUTRAL_OPTIONS: [&str; 13] = [
    "cgroup-parent",
    "containerd",
    "default-cgroupns-mode",
    "default-shm-size",
    "default-ulimits",
    "exec-opts",
    "init",
    "init-path",
    "log-opts",
    "mtu",
    "pidfile",
    "selinux-enabled",
    "userland-proxy-path",
];

pub(crate) fn add_losses(simulated: &SimulatedState<'_>, forecast: &mut Forecast) {
    let may_unblock_start = |impact: &Impact| {
        matches!(
            impact,
            Impact::WriteDaemonJson(_) | Impact::RemoveLiveRestoreFlag
        )
    };
    for site in simulated.sites_with(may_unblock_start) {
        let name = &site.name;
        let summary_if_unknown =
            format!("dockerd on {name} may get settings that it has not used so far");
        let answer = unblocked_settings(site, simulated);
        forecast.add_or_doubt(answer, LossKind::PendingSetting, name, &summary_if_unknown);
    }

    for (site, impact) in simulated.plan {
        if let Impact::UseStateFrom(written) = impact {
            forecast.add_all(outdated_state(*written, site));
        }
    }
}

/// If `data-root` is gone from the file, the default folder may still hold the data from before its move.
fn outdated_state(written: Timestamp, site: &Site<'_>) -> Option<Loss> {
    let log = site.host.and_then(|host| host.log.peek());
    let (name, written) = (&site.name, written + LOG_TIME_TOLERANCE);
    let is_later = |start: &EngineStart| start.as_member && start.started > written;
    let log_begins = log.and_then(|log| log.lines.iter().find_map(|line| line.at));

    let summary = if log.is_some_and(|log| engine_starts(log).iter().any(is_later)) {
        format!(
            "dockerd on {name} would start on a data root that it did not use at its last start, and so with old volumes and services"
        )
    } else if log_begins.is_none_or(|begins| begins > written) {
        format!(
            "the log of {name} does not reach back to the last start of dockerd, so its data root may be an old copy"
        )
    } else {
        return None;
    };
    Some(Loss::unknown(LossKind::PendingSetting, name, summary))
}

fn unblocked_settings(
    site: &Site<'_>,
    simulated: &SimulatedState<'_>,
) -> Result<Vec<Loss>, MissingFacts> {
    let host = site.facts()?;
    let mut options = written_options(host)?;
    let mut flags = Vec::new();
    for impact in simulated.impacts_on(site) {
        match impact {
            Impact::WriteDaemonJson(text) => {
                options = serde_json::from_str::<Map<_, _>>(text).unwrap_or_default();
            }
            Impact::StartWithFlag { name, value } => flags.push((name, Value::from(&**value))),
            _ => {}
        }
    }

    // While dockerd runs, a file that it accepts takes effect at its next start with or without the fix.
    let is_malformed = host
        .daemon_json
        .get()?
        .value
        .as_ref()
        .is_some_and(|file| file.parsed.is_err());
    let is_refused = is_malformed || simulated.has_impact_on(site, &Impact::CorrectOption);
    if !site.is_engine_down() && !is_refused {
        return Ok(Vec::new());
    }
    // `Impact::HideState` has judged these by the folders on disk. A data root that exists may still be an old copy.
    options.retain(|key, value| match key.as_str() {
        "data-root" => !STATE_OPTION_DEFAULTS
            .iter()
            .any(|(_, default)| value == default),
        key => !STATE_HIDING_OPTIONS.contains(&key),
    });

    let in_file = options
        .iter()
        .map(|(key, value)| (key, value, format!("\"{key}\": {value}")));
    let in_flags = flags.iter().map(|(name, value)| {
        let shown = format!("--{name} {}", value.as_str().unwrap_or_default());
        (*name, value, shown.trim_end().to_owned())
    });

    let (name, mut losses, mut doubtful) = (&site.name, Vec::new(), Vec::new());
    for (key, value, shown) in in_file.chain(in_flags) {
        if is_option(key, "hosts") {
            let summary = format!(
                "dockerd on {name} would start with {shown}, which opens its API to the network"
            );
            losses
                .extend(is_on_network(value).then(|| Loss::new(LossKind::Opening, name, summary)));
        } else if !NEUTRAL_OPTIONS.iter().any(|option| is_option(key, option))
            && is_active_or_harmless(key, value, host.info.peek()) != Some(true)
        {
            doubtful.push(shown);
        }
    }

    if !doubtful.is_empty() {
        let summary = format!(
            "dockerd on {name} would start with {}, which it may not have used so far",
            join_names(&doubtful)
        );
        losses.push(Loss::unknown(LossKind::PendingSetting, name, summary));
    }
    Ok(losses)
}

fn is_option(key_or_flag: &str, option: &str) -> bool {
    option == key_or_flag || option.strip_suffix('s') == Some(key_or_flag)
}

/// dockerd takes an address without a scheme for TCP.
fn is_on_network(hosts: &Value) -> bool {
    match hosts {
        Value::Array(all) => all.iter().any(is_on_network),
        Value::String(host) => !host.starts_with("unix://") && !host.starts_with("fd://"),
        _ => false,
    }
}
