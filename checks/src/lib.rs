//! What can be wrong with a swarm: one pure check a file, over the facts in [`swarm_facts::Snapshot`].

#[macro_use(check, edit, remedy, step)]
extern crate swarm_model;

pub mod apps;
pub mod dns;
pub mod engine;
pub mod files;
pub mod forecast;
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

// The types of a finding, under the names that earlier releases gave them.
pub use renamed::{RENAMED, renamed};
pub use swarm_model::{
    BuiltIn, Check, CheckContext, Confidence, Evidence, Finding, Findings, Meta, Remedy, Risk,
    Severity, Step, Str, Subject, Target, Thresholds,
};

// For programs that were written against earlier releases.
#[doc(hidden)]
pub use self::CheckContext as View;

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

/// The checks from whose findings those of this check may follow directly.
pub fn possible_causes(check: &Meta) -> Vec<&str> {
    swarm_model::conditions::possible_causes(check, built_in().map(|other| &other.meta))
}
