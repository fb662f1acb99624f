//! The engine and its configuration.

pub(crate) mod api_exposed;
mod api_version_too_old;
mod containerd_unresponsive;
mod crashed;
mod daemon_json_malformed;
mod daemon_json_refused;
mod directives;
mod exit_cause;
mod exit_reason;
mod file_limit_reached;
mod incompatible_option;
mod known_errors;
mod known_regression;
mod lifecycle;
mod live_restore;
pub(crate) mod loopback_registry_unlisted;
mod memory_high;
mod nftables_backend;
mod not_enabled;
mod panic;
mod second_engine;
mod starts;
mod stop_signal_denied;
mod task_database_large;
mod unexplained_errors;
mod unit_refused;
mod unjudged_lines;
mod unreachable;
mod value_form;
mod version_skew;

use swarm_model::BuiltIn;

pub use directives::{is_daemon_option, note_on_new_options, resembles_daemon_option};
pub use exit_reason::log_shows_failed_engine;
pub use known_errors::{Known, known_line};
pub use known_regression::{regressions_behind, with_regressions};
pub use unreachable::lacks_docker;

/// The checks that can judge a daemon.json without its host.
pub const OF_DAEMON_JSON: &[&BuiltIn] = &[
    &daemon_json_malformed::CHECK,
    &daemon_json_refused::CHECK,
    &live_restore::CHECK,
    &nftables_backend::CHECK,
];

pub const CHECKS: &[&BuiltIn] = &[
    &unit_refused::CHECK,
    &daemon_json_malformed::CHECK,
    &daemon_json_refused::CHECK,
    &live_restore::CHECK,
    &nftables_backend::CHECK,
    &containerd_unresponsive::CHECK,
    &second_engine::CHECK,
    &unreachable::CHECK,
    &file_limit_reached::CHECK,
    &memory_high::CHECK,
    &task_database_large::CHECK,
    &api_exposed::CHECK,
    &api_version_too_old::CHECK,
    &crashed::CHECK,
    &stop_signal_denied::CHECK,
    &not_enabled::CHECK,
    &version_skew::CHECK,
    &known_regression::CHECK,
    &loopback_registry_unlisted::CHECK,
    &unexplained_errors::CHECK,
];
