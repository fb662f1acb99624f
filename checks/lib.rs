//! What can be wrong with a swarm: one pure check a file, over the facts in [`facts::Snapshot`].

#[macro_use]
mod check;
#[macro_use]
pub mod catalogue;
mod claim;
pub mod conditions;
mod engine_version;
mod file_edit;
mod finding;
mod firewall_change;
mod index;
mod model;
mod paths;
mod phrase;
mod placement;
mod port_option;
mod quote;
mod remedies;
mod remedy;
mod renamed;
mod service_change;
mod service_edit;
mod service_value;
mod steps;
mod target;
mod thresholds;
mod view;
mod withhold;

pub mod apps;
pub mod dns;
pub mod engine;
pub mod host;
pub mod interrupted_fix;
pub mod join;
pub mod network;
pub mod posture;
pub mod program_output;
pub mod service;
pub mod stack;
pub mod swarm;
pub mod what_if;
pub mod why;
mod workloads;

pub use check::{BuiltIn, Check, Judged, Meta, Run, Str};
pub use claim::{Claim, Logged, ValueOrigin};
pub use conditions::{Condition, Role};
pub use facts::JsonRepair;
pub use finding::{Confidence, Evidence, Finding, Findings, Flow, Severity, Subject};
pub use firewall_change::FirewallChange;
pub use index::Index;
pub use model::links::overlay_echo::OverlayEcho;
pub use model::links::table::{Path, paths};
pub use quote::shell_quote;
pub use remedies::fit::fit_remedies;
pub use remedy::{Remedy, Risk};
pub use renamed::{RENAMED, renamed};
pub use service_change::ServiceChange;
pub use steps::{Command, Effect, Instruction, SYSCTL_FILE, Step};
pub use target::Target;
pub use thresholds::Thresholds;
pub use view::View;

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
