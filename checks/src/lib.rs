//! The built-in checks: everything that the doctor knows can be wrong with a swarm.
//!
//! A check is a pure function. It reads the facts of a [`swarm_facts::Snapshot`] through a [`CheckContext`], and adds a
//! [`Finding`], with its [`Evidence`] and [`Remedy`], to [`Findings`]. If a fact that it needs could not be collected, it returns
//! that [`swarm_facts::Gap`] instead of guessing.
//!
//! Each check has its own file, named after its id. The file opens with a `check!` block, which holds the users' documentation
//! and names the facts that the check needs. The `CHECKS` list of its folder registers it, and [`built_in`] joins those lists.
//!
//! To begin, read `host/loopback_down.rs` for a minimal check, and `engine/live_restore.rs` for one with several sources.

#[macro_use(check, edit, headline, remedy, step)]
extern crate swarm_model;

pub mod apps;
pub mod dns;
pub mod engine;
pub mod files;
pub mod host;
pub mod interrupted_fix;
pub mod join;
pub mod network;
pub mod posture;
mod renamed;
pub mod service;
pub mod stack;
pub mod swarm;
pub mod temporary_fix;
mod vital;
pub mod what_if;

use std::sync::LazyLock;

pub use renamed::{RENAMED, renamed};

use swarm_model::{BuiltIn, Meta};

/// Every built-in check. Findings of one severity are shown in this order.
pub fn built_in() -> impl Iterator<Item = &'static BuiltIn> {
    [
        join::CHECKS,
        stack::CHECKS,
        swarm::CHECKS,
        engine::CHECKS,
        network::CHECKS,
        apps::CHECKS,
        dns::CHECKS,
        service::CHECKS,
        host::CHECKS,
        posture::CHECKS,
    ]
    .into_iter()
    .flatten()
    .copied()
}

/// The same checks, in the form that a forecast takes.
pub static BUILT_IN: LazyLock<Vec<&BuiltIn>> = LazyLock::new(|| built_in().collect());

/// The ids of the checks whose findings can directly cause a finding of `check`.
pub fn possible_causes(check: &Meta) -> Vec<&str> {
    swarm_model::conditions::possible_causes(check, built_in().map(|other| &other.meta))
}
