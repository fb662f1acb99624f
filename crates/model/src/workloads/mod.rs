//! Rules about the settings of a service, which apply both to stack files and to running services.
//!
//! A rule reads a [`Workload`] and returns [`Flaw`]s. The `stack` checks show those at lines of the file, and `service/setting-wrong`
//! shows them for running services, with the command that corrects each.

pub mod caddy;
pub mod data_folder;
pub mod engine_access;
pub mod secrets;
pub mod variables;
mod view;

pub use view::{Setting, Workload};

use crate::ServiceChange;
use crate::{Confidence, Severity};

/// Judges one service; the slice has all services of its file or swarm.
pub type Rule = fn(&Workload<'_>, &[Workload<'_>]) -> Vec<Flaw>;

/// All rules, each with its severity for a running service. It is only a warning if the setting may be unused.
pub const RULES: [(Rule, Severity); 4] = [
    (caddy::flaws, Severity::Error),
    (data_folder::flaws, Severity::Warning),
    (engine_access::flaws, Severity::Error),
    (secrets::flaws, Severity::Warning),
];

/// A setting that cannot work.
pub struct Flaw {
    pub summary: String,
    /// The settings that show it, the wrong one first.
    pub settings: Vec<Setting<String>>,
    pub confidence: Confidence,
    /// The title of the remedy.
    pub title: String,
    /// What to change in the stack file, at the line of the first setting.
    pub edit: String,
    /// What to do for a running service, and the change for it.
    pub update: (String, Option<ServiceChange>),
}
