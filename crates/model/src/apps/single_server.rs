//! Databases whose tasks are independent servers.

use super::workload::base_name;
use swarm_catalogue::programs::{PROGRAMS, contains_word};

/// Whether the tasks of a service are databases that know nothing of each other. `settings` are its variables, arguments and mounts.
pub fn is_single_server<'a>(image: &str, mut settings: impl Iterator<Item = &'a str>) -> bool {
    contains_word(&PROGRAMS.single, base_name(image)) && !settings.any(mentions_replication)
}

fn mentions_replication(setting: &str) -> bool {
    let setting = setting.to_lowercase();
    PROGRAMS
        .replication
        .iter()
        .any(|keyword| setting.contains(keyword))
}
