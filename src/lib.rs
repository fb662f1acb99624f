//! A doctor for Docker Swarm: collect, parse, judge, report.
//!
//! [`examine`], [`bundle`] and [`report`] are the entry points for other programs. The other modules are internal to the
//! workspace, except for the types that these three take and return; see `docs/compatibility.md`.

mod atomic_file;
pub mod bundle;
pub mod check_id;
pub mod cli;
pub mod collect;
pub mod commands;
mod container;
pub mod demo;
pub mod diff;
pub mod error;
pub mod examine;
pub mod exit;
pub mod explain;
pub mod fix;
pub mod fleet;
mod input;
mod json_strings;
pub mod judge;
pub mod matrix;
mod messages;
pub mod pager;
pub mod policy;
pub mod preflight;
mod process_group;
mod redact;
pub mod report;
pub mod request;
pub mod rules;
pub mod serve;
mod sha256;
mod spelling;
pub mod terminal;
pub mod timeline;
mod toml_place;
mod version;
pub mod watch;
pub mod watchdog;
pub mod what_if;
pub mod why;
