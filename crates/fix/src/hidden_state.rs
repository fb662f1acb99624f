//! Finds the setting in daemon.json with which dockerd would start without its containers and its swarm state.

use crate::context::FixContext;
use serde_json::Value;
use std::path::Path;
use swarm_forecast::Impact;

const DAEMON_JSON: &str = "/etc/docker/daemon.json";
const DEFAULT_DATA_ROOT: &str = "/var/lib/docker";

/// Any edit that makes dockerd accept the file brings all its other options into effect, at the next start at the latest.
pub(crate) fn add_impacts(
    impacts: &mut Vec<Impact>,
    starts_engine: bool,
    context: &FixContext<'_>,
) {
    let planned = impacts.iter().rev().find_map(|impact| match impact {
        Impact::WriteDaemonJson(text) => serde_json::from_str(text).ok(),
        _ => None,
    });
    let options = planned.or_else(|| starts_engine.then(|| present_options(context)));
    let setting = options.and_then(|options| hiding_setting(&options, context));
    impacts.extend(setting.map(|setting| Impact::HideState { setting }));
}

pub(crate) fn present_options(context: &FixContext<'_>) -> Value {
    let content = context.system.read(Path::new(DAEMON_JSON)).ok().flatten();
    serde_json::from_slice(&content.unwrap_or_default()).unwrap_or_default()
}

pub(crate) fn data_root(options: &Value) -> &Path {
    Path::new(options["data-root"].as_str().unwrap_or(DEFAULT_DATA_ROOT))
}

fn hiding_setting(options: &Value, context: &FixContext<'_>) -> Option<String> {
    let list = |folder: &Path| context.system.list(folder).unwrap_or_default();
    let root = data_root(options);
    let entries = list(root);

    // With remapped users, dockerd uses a folder below the data root, such as 100000.100000.
    let is_for_remapping = |entry: &String| {
        let ids = entry.split_once('.');
        ids.is_some_and(|(user, group)| user.parse::<u32>().is_ok() && group.parse::<u32>().is_ok())
    };
    let is_remapped = options["userns-remap"]
        .as_str()
        .is_some_and(|user| !user.is_empty());
    let drivers = list(&root.join("image"));
    let driver = options["storage-driver"].as_str();

    let key = if is_remapped {
        (!entries.iter().any(is_for_remapping)).then_some("userns-remap")?
    } else if options["data-root"].is_string() && !entries.iter().any(|entry| entry == "containers")
    {
        "data-root"
    } else {
        let is_new =
            !drivers.is_empty() && !drivers.iter().any(|used| Some(used.as_str()) == driver);
        (driver.is_some() && is_new).then_some("storage-driver")?
    };
    Some(format!("\"{key}\": {}", options[key]))
}
