//! Helpers for the checks of engine options that swarm mode refuses.

use swarm_facts::engine::DaemonJson;
use swarm_facts::engine::EngineAction;
use swarm_facts::swarm::LocalState;
use swarm_facts::{Gap, Host, Sourced};
use swarm_model::{Change, Evidence, Remedy, Step};

/// The line of daemon.json that sets an option to this value.
pub(super) fn quote_option(
    daemon_json: &Sourced<Option<DaemonJson>>,
    file: &DaemonJson,
    key: &str,
    value: &str,
) -> Evidence {
    match file.text.line_of_key(key) {
        Some(line) => Evidence::line(
            daemon_json,
            line,
            file.text.line(line).unwrap_or_default().trim(),
        ),
        None => Evidence::value(daemon_json, format!("{key}: {value}")),
    }
}

/// Whether the host is in a swarm. Falls back to the state files if the engine does not answer.
pub(super) fn is_swarm_member(host: &Host) -> Result<bool, Gap> {
    if let Ok(info) = host.info.get() {
        return Ok(info.swarm.state != LocalState::Inactive);
    }
    // A daemon.json that is examined on its own is assumed to be meant for a swarm node.
    Ok(host.vantage() == swarm_facts::Vantage::File || host.swarm_state.get()?.is_some())
}

/// The step that removes the option's flag if it is set `by_flag`, and otherwise sets `key` in daemon.json to `json`.
pub(super) fn option_change(host: &Host, by_flag: bool, key: &str, json: &str) -> Step {
    if by_flag {
        // The step deletes the flag with `sed`. A switch looks like `--live-restore` or `--live-restore=true`, and any other
        // option like `--firewall-backend=nftables` or `--firewall-backend nftables`.
        let is_switch = json == "false";
        let value_pattern = if is_switch {
            "(=[a-z]+)?"
        } else {
            "[= ][a-z]+"
        };
        let shell_flag = format!("--{key}{value_pattern}");
        return step!("engine/remove-flag", host, key, shell_flag);
    }

    Step::new(
        &host.name,
        Change::EditJson {
            file: host.daemon_json_path(),
            pointer: format!("/{key}"),
            to: Some(json.into()),
            rejected: false,
        },
    )
}

/// Adds the change, and the step that makes dockerd use it. The remedy's text about its impact assumes that dockerd is
/// started or restarted, so that text is replaced if a reload or nothing is enough.
pub(super) fn with_change_and_load(mut remedy: Remedy, change: Step, load: Option<Step>) -> Remedy {
    if load
        .as_ref()
        .is_none_or(|step| step.change.is_engine(EngineAction::Reload))
    {
        // Without a text of its own, a remedy gets that of its effect.
        remedy.impact = "".into();
    }
    remedy.then([change]).then(load)
}
