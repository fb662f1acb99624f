//! What tests of every kind share: skips, samples of long sweeps, and isolation from this host.
//!
//! This crate depends on neither the product nor the lab, so any unit test can use it.
#![expect(clippy::disallowed_methods, reason = "tests start programs")]

mod paths;
mod program;
mod skip;
pub mod sweep;
mod unprivileged;

pub use paths::{build_folder, built_doctor, checkout};
pub use program::{Output, isolated};
pub use skip::{SKIPS, skip};
pub use unprivileged::unprivileged;
