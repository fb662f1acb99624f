//! Finds settings that were written after dockerd started, and that a restart or a reload would activate as a side effect.

use super::{Forecast, Impact, Loss, LossKind, MissingFacts, SimulatedState, Site};
use serde_json::{Map, Value};
use std::collections::BTreeSet;
use swarm_facts::engine::{Info, Process};
use swarm_facts::inventory::HostPort;
use swarm_facts::{Gap, Host, SignedDuration, Timestamp};
use swarm_model::engine::local_registries::refused_registries;
use swarm_model::phrase::join_names;

/// Options that change neither which containers dockerd finds, nor how they are connected, nor where images come from.
/// `live-restore` has its own check.
const HARMLESS_OPTIONS: [&str; 11] = [
    "builder",
    "debug",
    "experimental",
    "live-restore",
    "log-format",
    "log-level",
    "max-concurrent-downloads",
    "max-concurrent-uploads",
    "max-download-attempts",
    "raw-logs",
    "shutdown-timeout",
];

/// Options whose removal hides all containers and the swarm state, each with its default.
pub(crate) const STATE_OPTION_DEFAULTS: [(&str, &str); 2] =
    [("data-root", "/var/lib/docker"), ("userns-remap", "")];

/// Options with which dockerd looks for its containers and images in another place.
pub(crate) const STATE_HIDING_OPTIONS: [&str; 3] = ["data-root", "storage-driver", "userns-remap"];

/// Options that a reload applies, and that matter. Source: moby `daemon/reload.go`.
const RELOADED_OPTIONS: [&str; 9] = [
    "allow-nondistributable-artifacts",
    "authorization-plugins",
    "default-ipc-mode",
    "default-runtime",
    "default-shm-size",
    "insecure-registries",
    "labels",
    "registry-mirrors",
    "runtimes",
];

/// dockerd treats these as insecure registries by itself.
const LOOPBACK_SUBNETS: [&str; 2] = ["127.0.0.0/8", "::1/128"];

pub(crate) fn add_losses(simulated: &SimulatedState<'_>, forecast: &mut Forecast) {
    let kind = LossKind::PendingSetting;
    for site in simulated.restarted_sites() {
        let name = &site.name;
        let summary_if_unknown =
            format!("the settings with which dockerd on {name} would start could not be read");
        forecast.add_or_doubt(
            activated_by_restart(site, simulated),
            kind,
            name,
            &summary_if_unknown,
        );
    }

    for (site, impact) in simulated.plan {
        let answer = match impact {
            Impact::ReloadEngine => activated_by_reload(site),
            Impact::WriteDaemonJson(text) => activated_by_rename(text, site).map(Vec::from_iter),
            Impact::HideState { setting } => Ok(vec![hidden_state(setting, site)]),
            _ => continue,
        };
        let name = &site.name;
        let summary_if_unknown =
            format!("dockerd on {name} may get settings that it has not used so far");
        forecast.add_or_doubt(answer, kind, name, &summary_if_unknown);
    }
}

/// If daemon.json has changed since dockerd read it, compares each option with `docker info`. An option that differs is a
/// certain loss. An option that `docker info` does not show, or an edited systemd unit, is a possible one.
fn activated_by_restart(
    site: &Site<'_>,
    simulated: &SimulatedState<'_>,
) -> Result<Vec<Loss>, MissingFacts> {
    let name = &site.name;
    let host = site.facts()?;
    let unknown = |summary| Loss::unknown(LossKind::PendingSetting, name, summary);
    let engine = host.engine.get()?;
    let file = &host.daemon_json.get()?.value;
    let Some(process) = engine.running() else {
        return Ok(Vec::new());
    };

    let mut losses = Vec::new();
    let is_unit_edited_since_start =
        process.started.is_some() && is_after_start(engine.unit_written, process);
    if is_unit_edited_since_start {
        losses.push(unknown(format!(
            "the unit or an environment file of dockerd on {name} was edited after its start, and a restart activates that"
        )));
    }

    let is_in_effect = match file {
        Some(file) => {
            process.started.and(file.written).is_some() && !is_after_start(file.written, process)
        }
        // There is no daemon.json now, but it may have been removed after dockerd started.
        None => !is_after_start(engine.settings_changed, process),
    };
    if is_in_effect {
        return Ok(losses);
    }

    let registries = refused_registries(host, simulated.ctx.known_services()).unwrap_or_default();
    if !registries.is_empty() {
        losses.push(unknown(format!(
            "daemon.json on {name} was edited after dockerd started, so a restart may end its pulls from {}",
            join_names(&registries)
        )));
    }

    let written = written_options(host)?;
    if !written.contains_key("ip") && process.flag("ip").is_none() {
        losses.extend(ports_of_default_address(host)?);
    }

    let mut unverified = Vec::new();
    for (key, value) in options_untouched_by_plan(written, process, site, simulated) {
        match is_active_or_harmless(&key, &value, host.info.peek()) {
            Some(true) => {}
            Some(false) => {
                let summary = format!(
                    "a restart of dockerd on {name} would activate \"{key}\": {value}, which differs from the running engine"
                );
                losses.push(Loss::new(LossKind::PendingSetting, name, summary));
            }
            None => unverified.push(key),
        }
    }

    if !unverified.is_empty() {
        losses.push(unknown(format!(
            "daemon.json on {name} was edited after dockerd started, so a restart may change {}",
            join_names(&unverified)
        )));
    }
    Ok(losses)
}

/// The kernel cuts the time of the boot to whole seconds, so a process seems up to a second older than it is.
fn is_after_start(written: Option<Timestamp>, process: &Process) -> bool {
    written > process.started.map(|at| at + SignedDuration::from_secs(1))
}

fn hidden_state(setting: &str, site: &Site<'_>) -> Loss {
    let summary = format!(
        "with {setting}, dockerd on {} starts without its containers and volumes, and may be out of the swarm",
        site.name
    );
    Loss::new(LossKind::PendingSetting, &site.name, summary)
}

/// A port that is bound to one address, although its container names none, shows that the engine still has an `ip`.
fn ports_of_default_address(host: &Host) -> Result<Vec<Loss>, Gap> {
    let inventory = host.inventory.get()?;
    let names_address = |name: &str| {
        let mut plain = inventory.plain.iter();
        plain.any(|container| container.name == name && container.names_host_address)
    };
    let ports = inventory.ports.iter().flatten();
    let bound = ports.filter(|port| !port.addr.is_unspecified() && !names_address(&port.workload));
    let to_loss = |port: &HostPort| {
        let summary = format!(
            "daemon.json on {} no longer has \"ip\": \"{}\", so a restart opens {}/{} of {} on all addresses",
            host.name, port.addr, port.port, port.protocol, port.workload
        );
        Loss::new(LossKind::Opening, &port.workload, summary)
    };
    Ok(bound.map(to_loss).collect())
}

/// A reload applies some settings at once. With new labels, swarm stops the tasks whose constraints no longer hold.
fn activated_by_reload(site: &Site<'_>) -> Result<Vec<Loss>, MissingFacts> {
    let name = &site.name;
    let host = site.facts()?;
    let engine = host.engine.get()?;
    let (Some(process), Some(file)) = (engine.running(), &host.daemon_json.get()?.value) else {
        return Ok(Vec::new());
    };
    let info = &host.info.get()?.value;
    let is_edited = !engine.accepted(file);

    let mut options = written_options(host)?;
    options.retain(|key, _| RELOADED_OPTIONS.contains(&key.as_str()));
    // If dockerd started after the last edit of the file, only an earlier reload can have given it other labels.
    options.retain(|key, _| is_edited || key == "labels");
    // With a `--label` flag, the labels in the file cannot be compared with those of the running engine.
    options.retain(|key, _| key != "labels" || process.flag("label").is_none());
    // A reload keeps other options that the file no longer has, but not this one.
    if is_edited && process.flag("authorization-plugin").is_none() {
        options
            .entry("authorization-plugins")
            .or_insert(Value::Array(Vec::new()));
    }

    let kind = LossKind::PendingSetting;
    let to_loss = |(key, value): (&String, &Value)| match is_active_or_harmless(
        key,
        value,
        Some(info),
    ) {
        Some(true) => None,
        Some(false) => {
            let summary = format!(
                "a reload of dockerd on {name} would activate \"{key}\": {value}, which differs from the running engine"
            );
            Some(Loss::new(kind, name, summary))
        }
        None => {
            let summary = format!(
                "daemon.json on {name} was edited after dockerd started, so a reload may change {key}"
            );
            Some(Loss::unknown(kind, name, summary))
        }
    };
    Ok(options.iter().filter_map(to_loss).collect())
}

/// Correcting the spelling of a key brings a setting into effect that the engine has never had.
fn activated_by_rename(planned: &str, site: &Site<'_>) -> Result<Option<Loss>, MissingFacts> {
    let host = site.facts()?;
    let written = written_options(host)?;
    let planned: Map<String, Value> = serde_json::from_str(planned).unwrap_or_default();

    for (key, value) in &planned {
        let mut removed = written
            .iter()
            .filter(|(old_key, _)| !planned.contains_key(*old_key));
        let is_renamed =
            !written.contains_key(key) && removed.any(|(_, old_value)| old_value == value);

        let is_default = STATE_OPTION_DEFAULTS
            .iter()
            .any(|(option, default)| option == key && value == default);
        let may_hide_state = !is_default && STATE_HIDING_OPTIONS.contains(&key.as_str());
        // If the engine does not show the option, assume harm only if the option could hide the containers and images.
        let is_safe =
            is_active_or_harmless(key, value, host.info.peek()).unwrap_or(!may_hide_state);
        if is_renamed && !is_safe {
            let summary = format!(
                "dockerd on {} would start with \"{key}\": {value}, which it has not used so far",
                site.name
            );
            return Ok(Some(Loss::new(
                LossKind::PendingSetting,
                &site.name,
                summary,
            )));
        }
    }
    Ok(None)
}

/// An invalid file sets no option. The `soundness` module reports that dockerd refuses it.
pub(crate) fn written_options(host: &Host) -> Result<Map<String, Value>, Gap> {
    let file = host.daemon_json.get()?.value.as_ref();
    let options = file.and_then(|file| file.parsed.as_ref().ok());
    Ok(options.cloned().unwrap_or_default())
}

/// The options of the next start, without those that the plan itself sets or removes.
fn options_untouched_by_plan(
    written: Map<String, Value>,
    process: &Process,
    site: &Site<'_>,
    simulated: &SimulatedState<'_>,
) -> Map<String, Value> {
    let mut options = written.clone();
    // An option that was removed from the file returns to its default, unless a flag sets it.
    for (key, default) in STATE_OPTION_DEFAULTS {
        if process.flag(key).is_none() {
            options.entry(key).or_insert(default.into());
        }
    }

    for impact in simulated.impacts_on(site) {
        if let Impact::WriteDaemonJson(text) = impact {
            let planned: Value = serde_json::from_str(text).unwrap_or_default();
            options.retain(|key, _| planned.get(key) == written.get(key));
        }
    }
    options
}

/// Whether the running engine has this value already, or it does no harm. `None` if the engine does not show it.
pub(crate) fn is_active_or_harmless(key: &str, value: &Value, info: Option<&Info>) -> Option<bool> {
    if HARMLESS_OPTIONS.contains(&key)
        || (key == "log-driver" && matches!(value.as_str()?, "json-file" | "local" | "journald"))
    {
        return Some(true);
    }

    let info = info?;
    let is_remapped = info
        .security_options
        .iter()
        .any(|option| option.contains("name=userns"));
    Some(match key {
        "data-root" => {
            // With remapped users, `docker info` shows a folder below the data root, such as /var/lib/docker/100000.100000.
            let root = if is_remapped {
                info.data_root.rsplit_once('/')?.0
            } else {
                &info.data_root
            };
            value.as_str()?.trim_end_matches('/') == root
        }
        "userns-remap" => {
            let wants_remapping = !value.as_str()?.is_empty();
            wants_remapping == is_remapped
        }
        "storage-driver" => *value == info.storage_driver,
        "firewall-backend" => info.firewall_backend.as_ref()?.starts_with(value.as_str()?),
        "features" => value["containerd-snapshotter"].as_bool()? == info.containerd_store,
        "labels" => has_same_entries(value, &info.labels)?,
        "authorization-plugins" => has_same_entries(value, &info.reloadable.authorization_plugins)?,
        "insecure-registries" => has_same_entries(value, &info.reloadable.insecure_registries)?,
        "registry-mirrors" => has_same_entries(value, &info.reloadable.registry_mirrors)?,
        "default-runtime" => *value == info.reloadable.default_runtime,
        _ => return None,
    })
}

/// The engine shows a registry without `http://` or `https://`, and a mirror with a slash at its end.
fn has_same_entries(written: &Value, active: &[String]) -> Option<bool> {
    fn normalize<'a>(entries: impl Iterator<Item = &'a str>) -> BTreeSet<&'a str> {
        let own = entries.filter(|entry| !LOOPBACK_SUBNETS.contains(entry));
        own.map(|entry| entry.trim_end_matches('/')).collect()
    }
    let active = normalize(active.iter().map(String::as_str));
    let written = normalize(written.as_array()?.iter().filter_map(Value::as_str));
    let as_shown = |entry: &&'_ str| match entry.split_once("://") {
        Some((_, name)) if active.contains(name) => name.to_owned(),
        _ => (*entry).to_owned(),
    };
    Some(
        BTreeSet::from_iter(written.iter().map(as_shown))
            .iter()
            .eq(active.iter()),
    )
}
