//! Helpers that know nothing about Docker.

pub mod encoding;
pub mod host_name;
pub(crate) mod json_repair;
pub mod json_strings;
pub(crate) mod only;
pub mod parallel;
pub(crate) mod text;
mod words;
