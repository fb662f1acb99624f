//! Reads dockerd: its API, process, service, files and log.

pub(crate) mod api;
pub(crate) mod endpoint;
pub(crate) mod flags;
mod headers;
pub(crate) mod log;
pub(crate) mod log_driver;
pub(crate) mod namespaces;
pub(crate) mod process;
pub(crate) mod raft;
pub(crate) mod service;
pub(crate) mod settings;
pub(crate) mod swarm_config;
pub(crate) mod swarm_state;
