//! The report formats for programs.

pub(crate) mod github;
pub(crate) mod json;
pub(crate) mod jsonl;
pub(crate) mod junit;
pub(crate) mod nagios;
pub(crate) mod prometheus;
pub(crate) mod sarif;
