//! The commands and options beside a plain `run`.

mod demo;
mod explain;
pub(crate) mod file_cases;
pub(crate) mod files;
mod monitoring;
mod policy;
mod preflight;
mod rules;
mod show;
mod timeline;
mod topics;
mod what_if;
mod why;
