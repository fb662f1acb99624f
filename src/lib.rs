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

pub use diagnosis::{demo, diff, explain, judge, matrix, policy, timeline};
pub use examine::{fleet, request};
pub use os::watchdog;
pub use rules::check_id;
pub use terminal::{error, exit};
pub use {bundle, collect, examine, fix, rules, terminal};
