//! The output of commands and options other than the report of `run`.

pub(crate) mod difference;
pub(crate) mod explain;
pub(crate) mod list;
pub(crate) mod log_line;
pub(crate) mod matrix;
pub(crate) mod paste;
pub(crate) mod show;
pub(crate) mod stats;
pub(crate) mod timeline;
pub(crate) mod why;
