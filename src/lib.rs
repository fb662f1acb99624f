//! A doctor for Docker Swarm: collect, parse, judge, report.
//!
//! [`examine`], [`bundle`] and [`report`] are the entry points for other programs. The other modules are internal to the
//! workspace, except for the types that these three take and return; see `docs/compatibility.md`.

pub mod cli;
pub mod commands;
pub mod debug_log;
pub mod pager;
pub mod preflight;
pub mod report;
pub mod serve;
pub mod watch;
pub mod what_if;
pub mod why;

pub use swarm_diagnosis::{demo, diff, explain, judge, matrix, policy, timeline};
pub use swarm_examine::{fleet, request};
pub use swarm_os::watchdog;
pub use swarm_rules::check_id;
pub use swarm_terminal::{error, exit};
pub use {
    swarm_bundle as bundle, swarm_collect as collect, swarm_examine as examine, swarm_fix as fix,
    swarm_rules as rules, swarm_terminal as terminal,
};
