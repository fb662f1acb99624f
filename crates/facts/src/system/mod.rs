//! A node's operating system: its interfaces, kernel, packages and logs.

pub mod errno;
pub mod host;
pub mod log;
pub mod upgrade;
