//! The regressions of an engine, and its log.

pub mod copied_log;
pub mod ipvs_family;
pub mod local_registries;
pub mod regression_scope;
pub mod regressions;
pub mod tested;
