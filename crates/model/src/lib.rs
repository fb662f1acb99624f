//! The vocabulary of swarm-doctor's checks, and the analysis that several checks share.
//!
//! A [`Check`] reads the facts of a swarm through a [`CheckContext`], and adds a [`Finding`] to [`Findings`] for each problem.
//! A finding has a [`Subject`], some [`Evidence`], and usually a [`Remedy`] that consists of [`Step`]s. The checks themselves are in
//! the `swarm-checks` crate. To write one, begin with [`check!`] and [`Findings::report`].
//!
//! Two modules turn findings into a diagnosis:
//!
//! - [`vitals`] measures what works, from the facts alone.
//! - [`conditions`] knows how faults spread, and so separates root causes from their consequences.
//!
//! Most other modules interpret the facts about one part of a swarm:
//!
//! - [`engine`] and [`members`]: dockerd, and the identity and membership of nodes.
//! - [`links`] and [`networks`]: the paths between nodes, and the overlay networks on top of them.
//! - [`tasks`], [`workloads`] and [`apps`]: services, their tasks and the programs inside.
//! - [`paths`](mod@paths) and [`requests`]: connections between services, and HTTP requests through a proxy.
//!
//! [`remedies`] has the tables of remedies, and builds those that several checks offer.

#[macro_use]
#[doc(hidden)]
pub mod headline;
#[macro_use]
pub mod remedies;

mod check;
mod context;
mod finding;
mod firewall_change;
mod index;
mod kernel_effect;
mod listed;
mod look;
mod steps;
mod target;
mod thresholds;
mod withhold;

pub mod apps;
pub mod conditions;
pub mod data_root;
pub mod engine;
pub mod engine_history;
pub mod firewall;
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
pub mod requests;
pub mod service_change;
pub mod service_edit;
pub mod service_value;
pub mod settling;
#[doc(hidden)]
pub mod stack_files;
pub mod tasks;
pub mod vitals;
pub mod workloads;

pub use check::{BuiltIn, Check, CheckResult, EvidenceKind, Meta, Run, Str};
pub use conditions::{CausalLinks, Condition};
pub use context::{CheckContext, Interest};
pub use finding::{
    Clause, Confidence, Evidence, ExplanationDepth, Finding, Findings, Flow, Subject, Twin,
};
pub use firewall_change::{FirewallChange, FirewallPurpose};
pub use headline::Headline;
pub use index::Index;
pub use kernel_effect::KernelEffect;
pub use links::overlay_echo::OverlayEcho;
pub use links::table::{Path, paths};
pub use look::{Look, Wanted};
pub use remedies::fit::with_fitted_remedy;
pub use remedy::Remedy;
pub use service_change::{ServiceChange, UpdateOption};
pub use steps::{
    Change, Command, Consent, Effect, FileEdit, KnownRemedy, LineEdit, Properties, RuleChain,
    SYSCTL_FILE, Step, add_address,
};
pub use swarm_catalogue::claim::{Claim, Logged, ValueOrigin};
pub use swarm_catalogue::{Risk, Severity, shell_quote};
pub use swarm_facts::JsonRepair;
pub use target::Target;
pub use thresholds::Thresholds;
