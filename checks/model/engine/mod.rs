//! The regressions of an engine, and its log.

pub(crate) mod copied_log;
pub(crate) mod data_root;
pub(crate) mod ipvs_family;
pub(crate) mod regression_scope;
pub(crate) mod regressions;
