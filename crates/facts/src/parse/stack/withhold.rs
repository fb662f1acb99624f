//! Keeps the structure of a compose file, and of its values only what cannot be a secret.

use super::redact::{Level, edited};
use super::yaml::indented;
use swarm_redaction::{Harmless, WITHHELD};

/// The keys below which all is a value.
const VALUES: &str =
    "args command content driver_opts entrypoint environment labels options sysctls test";
/// The keys of names, numbers and choices of the compose format.
const STRUCTURE: &str = "aliases attachable build cap_add cap_drop cgroup_parent condition config configs consistency constraints \
    container_name context cpus delay depends_on devices disable dns dns_opt dns_search dockerfile domainname driver enable_ipv6 \
    endpoint_mode env_file expose external external_links extra_hosts failure_action file gateway gid hard hostname image init \
    internal interval ip_range ipc ipv4_address ipv6_address isolation kind links mac_address max_attempts max_failure_ratio \
    max_replicas_per_node mem_limit memory mode monitor name network_mode networks order parallelism pid pids ports privileged \
    propagation protocol published read_only replicas restart retries secrets security_opt shm_size size soft source spread \
    start_interval start_period stop_grace_period stop_signal subnet subpath target template_driver timeout tmpfs type uid ulimits \
    user userns_mode version volumes volumes_from window working_dir";

/// The compose file with marks for all that may be a secret, and with empty comments. Lines keep their numbers.
pub fn withhold(text: &str, harmless: &mut Harmless) -> String {
    let text = indented(text);
    let value =
        |levels: &[Level], value: &str| kept(harmless, levels, value).filter(|kept| kept != value);
    match edited(&text, value, |_| "#".to_owned()) {
        Some(kept) => kept.into_owned(),
        // A plain word for the mark, which YAML reads as an alias: the file keeps the error that it has.
        None => harmless.file(&text).replace(WITHHELD, "withheld"),
    }
}

fn kept(harmless: &mut Harmless, levels: &[Level], value: &str) -> Option<String> {
    let is_among = |list: &str, key: &str| list.split_whitespace().any(|other| other == key);
    let keys: Vec<&str> = levels
        .iter()
        .filter(|it| it.mapping)
        .filter_map(|it| it.last.as_deref())
        .collect();
    // The second key is the name of a service or a resource, unless the first one is an extension.
    let own = if keys.first().is_some_and(|key| key.starts_with("x-")) {
        1
    } else {
        2
    };
    let is_value = keys.iter().skip(own).any(|key| is_among(VALUES, key));
    let key = keys.last().copied().unwrap_or_default();
    let items = levels
        .last()
        .filter(|level| !level.mapping)
        .map(|level| level.items.as_slice());
    let is_named = keys
        .iter()
        .skip(own)
        .rev()
        .skip(1)
        .any(|key| is_among(VALUES, key));
    Some(match (key, items) {
        (_, None) if is_named => harmless.value(key, value),
        ("entrypoint" | "test", None | Some([])) => harmless.command(value),
        ("command" | "entrypoint" | "test", _) => {
            harmless.argument(items.unwrap_or_default(), value)
        }
        _ if !is_value
            && keys
                .iter()
                .rev()
                .take(2)
                .any(|key| matches!(*key, "extra_hosts" | "ulimits")) =>
        {
            return None;
        }
        _ if !is_value && is_among(STRUCTURE, key) => return None,
        (_, Some(_)) if value.contains('=') || is_value => harmless.entry(value),
        (_, Some(items)) => harmless.argument(items, value),
        (_, None) => harmless.value(key, value),
    })
}
