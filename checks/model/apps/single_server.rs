//! Databases of which each task is a server of its own.

use super::workload::base_name;

/// Images of databases that share nothing with other servers unless they are configured to.
const SINGLE: &[&str] =
    &["couchdb", "influxdb", "mariadb", "mongo", "mysql", "postgis", "postgres", "timescaledb"];
/// Parts of the settings with which they do, in lower case.
const REPLICATION: &[&str] =
    &["repl", "cluster", "wsrep", "galera", "patroni", "primary", "master", "slot", "repmgr", "standby"];

/// Whether the tasks of a service are databases that know nothing of each other. `settings` are its variables, arguments and mounts.
pub(crate) fn is_single_server<'a>(image: &str, mut settings: impl Iterator<Item = &'a str>) -> bool {
    SINGLE.contains(&base_name(image))
        && !settings.any(|setting| {
            let setting = setting.to_lowercase();
            REPLICATION.iter().any(|part| setting.contains(part))
        })
}
