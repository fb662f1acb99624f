//! Masks every value of a compose file that might be a secret, and keeps the file's structure.

use super::properties::{Anchors, mask_properties};
use super::rewrite::{Level, rewrite_values};
use super::yaml::normalise_whitespace;
use swarm_redaction::{Harmless, WITHHELD};

/// The keys under which users put arbitrary values.
const FREE_FORM_KEYS: &str =
    "args command content driver_opts entrypoint environment labels options sysctls test";
/// The keys whose values are names, numbers or fixed choices, and therefore not secret.
const STRUCTURAL_KEYS: &str = "aliases attachable build cap_add cap_drop cgroup_parent condition config configs consistency constraints \
    container_name context cpus delay depends_on devices disable dns dns_opt dns_search dockerfile domainname driver enable_ipv6 \
    endpoint_mode env_file expose external external_links extra_hosts failure_action file gateway gid hard hostname image init \
    internal interval ip_range ipc ipv4_address ipv6_address isolation kind links mac_address max_attempts max_failure_ratio \
    max_replicas_per_node mem_limit memory mode monitor name network_mode networks order parallelism pid pids ports privileged \
    propagation protocol published read_only replicas restart retries secrets security_opt shm_size size soft source spread \
    start_interval start_period stop_grace_period stop_signal subnet subpath target template_driver timeout tmpfs type uid ulimits \
    user userns_mode version volumes volumes_from window working_dir";

/// Masks all possible secrets, renames anchors and empties all comments. Lines keep their numbers.
pub fn withhold(text: &str, harmless: &mut Harmless) -> String {
    let text = mask_properties(&normalise_whitespace(text), Anchors::All);
    let mask_if_needed = |levels: &[Level], value: &str| {
        mask_value(harmless, levels, value).filter(|masked| masked != value)
    };
    match rewrite_values(&text, mask_if_needed, |_comment| "#".to_owned()) {
        Some(masked) => masked.into_owned(),
        // A file that is not valid YAML, or whose structure would change, is masked as plain text. YAML would read the
        // mask `****` as an alias, so a plain word takes its place, and the file keeps its original syntax error.
        None => harmless.file(&text).replace(WITHHELD, "withheld"),
    }
}

/// Masks a value according to its place in the file. Returns `None` for a value that is part of the file's structure.
///
/// `levels` are the mappings and lists around the value, outermost first. Each method of `harmless` masks one form of text, and
/// keeps only the parts that are known not to be secret.
fn mask_value(harmless: &mut Harmless, levels: &[Level], value: &str) -> Option<String> {
    let keys: Vec<&str> = levels.iter().filter_map(Level::current_key).collect();
    let key = keys.last().copied().unwrap_or_default();
    // `None` unless the value is an item of a list.
    let earlier_items = levels.last().and_then(Level::recent_items);

    // Skip the first two keys, such as `services` and `web`. Below an `x-` key, the options begin one level earlier.
    let is_extension = keys.first().is_some_and(|key| key.starts_with("x-"));
    let option_keys = keys.iter().skip(if is_extension { 1 } else { 2 });
    let is_free_form = option_keys.clone().any(|key| has_word(FREE_FORM_KEYS, key));
    // A key below a free-form key is the user's own, such as a variable in `environment`.
    let is_key_chosen_by_user = option_keys
        .rev()
        .skip(1)
        .any(|key| has_word(FREE_FORM_KEYS, key));

    // A key directly below `extra_hosts` or `ulimits` names a host or a limit, so `STRUCTURAL_KEYS` cannot list it.
    let is_host_or_limit = keys
        .iter()
        .rev()
        .take(2)
        .any(|key| matches!(*key, "extra_hosts" | "ulimits"));
    let is_structure = !is_free_form && (is_host_or_limit || has_word(STRUCTURAL_KEYS, key));

    match (key, earlier_items) {
        (_, None) if is_key_chosen_by_user => Some(harmless.value(key, value)),
        // The whole command, or its first item, begins with the name of a program.
        ("entrypoint" | "test", None | Some([])) => Some(harmless.command(value)),
        ("command" | "entrypoint" | "test", items) => {
            Some(harmless.argument(items.unwrap_or_default(), value))
        }
        _ if is_structure => None,
        // A list item such as `NAME=value`.
        (_, Some(_)) if value.contains('=') || is_free_form => Some(harmless.entry(value)),
        (_, Some(items)) => Some(harmless.argument(items, value)),
        (_, None) => Some(harmless.value(key, value)),
    }
}

fn has_word(list: &str, word: &str) -> bool {
    list.split_whitespace().any(|other| other == word)
}
