//! The options of the commands as types, and nothing that acts on them.
//!
//! Begin with [`Run`]. It is made of groups that other commands share: [`Source`] and [`Fleet`] say where the facts come from,
//! [`Output`] how the report is written, [`Gate`] which findings fail the run, and [`Fixing`] how remedies are applied. clap derives
//! the parser from these types, so the comment on an option is its help text.
//!
//! `Default` gives what an empty command line gives, without reading the environment.

#![warn(missing_docs)]

mod backup;
mod bundles;
mod change;
mod coverage;
mod fixing;
mod fleet;
mod gate;
mod moment;
mod notify;
mod output;
mod preflight;
mod relay;
mod run;
mod serve;
mod show;
mod source;
#[cfg(test)]
mod tests;
mod timeline;
mod values;
mod why;

use clap::Args;
use std::path::PathBuf;

pub use backup::{Backup, Restore};
pub use bundles::{Collect, CollectCommand, Diff, Matrix, Merge};
pub use change::Change;
pub use coverage::Coverage;
pub use fixing::{Confirmation, Fix, Fixing, Level, Receipts};
pub use fleet::{Fleet, SshArguments, Via};
pub use gate::Gate;
pub use moment::local_zone;
pub use moment::{Day, Moment};
pub use notify::Notify;
pub use output::{Format, Layout, Output, TableOutput, Wanted, When};
pub use preflight::{Join, Preflight, Stack};
pub use relay::Relay;
pub use run::{Run, RunCommand};
pub use serve::Serve;
pub use show::{Scope, SheetFormat, Show};
pub use source::{App, Sites, Source};
pub use timeline::Timeline;
pub use values::duration;
pub use why::{WhyArgs, WhyCommand, WhyOutput};

/// The path of the configuration file, unless another one is named.
pub const CONFIGURATION: &str = "/etc/swarm-doctor.toml";

/// Folders with rules.
#[derive(Clone, Debug, Default, Args)]
pub struct RuleFolders {
    /// Folder with rules of your own (repeatable)
    ///
    /// Those in /etc/swarm-doctor/checks.d are always read. See docs/rules.
    #[arg(long = "checks", id = "rule_folders", value_name = "DIR")]
    pub rules: Vec<PathBuf>,
}
