//! What has to work in a swarm, and the terms in which checks report on it.
//!
//! [`vitals`] says what works, and [`conditions`] what is a root cause. The modules named after parts of a swarm work out from the facts what several
//! checks need to know. No check is here.

#[macro_use]
pub mod remedies;
pub mod requests;
pub mod settling;

mod check;
mod context;
mod finding;
mod firewall_change;
mod index;
mod listed;
mod released;
mod steps;
mod target;
mod thresholds;
mod withhold;

pub mod apps;
pub mod conditions;
pub mod data_root;
pub mod engine;
pub mod engine_history;
pub mod freshness;
pub mod links;
pub mod members;
pub mod networks;
pub mod paths;
pub mod phrase;
pub mod placement;
pub mod port_option;
pub mod program_output;
pub mod remedy;
pub mod service_change;
pub mod service_edit;
pub mod service_value;
pub mod tasks;
pub mod vitals;
pub mod workloads;

pub use check::{BuiltIn, Check, CheckResult, Grounds, Meta, Run, Str};
pub use conditions::{Condition, Role};
pub use context::{CheckContext, Interest};
pub use finding::{Confidence, Depth, Evidence, Finding, Findings, Flow, Subject};
pub use firewall_change::FirewallChange;
pub use index::Index;
pub use links::overlay_echo::OverlayEcho;
pub use links::table::{Path, paths};
pub use remedies::fit::fit_remedies;
pub use remedy::Remedy;
pub use service_change::ServiceChange;
pub use steps::{
    Command, Effect, Instruction, KnownRemedy, LineEdit, Properties, Repair, RuleChain,
    SYSCTL_FILE, Step, add_address,
};
pub use swarm_catalogue::claim::{Claim, Logged, ValueOrigin};
pub use swarm_catalogue::{Risk, Severity, shell_quote};
pub use swarm_facts::JsonRepair;
pub use target::Target;
pub use thresholds::Thresholds;

// For programs that were written against earlier releases.
#[doc(hidden)]
pub use self::{CheckContext as View, CheckResult as Judged};
