//! Removes secrets from artifacts.

pub mod messages;
pub mod redact;
mod tasks;
