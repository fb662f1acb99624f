//! The version of an engine, and its log.

pub(crate) mod copied_log;
pub(crate) mod engine_version;
pub(crate) mod regression_scope;
pub(crate) mod regressions;
