//! The changes that `preflight` predicts.

use clap::Args;

/// A planned change.
#[derive(Clone, Debug, Default, Args)]
#[group(id = "change", multiple = false, conflicts_with_all = ["join", "stack"])]
pub struct Change {
    /// Check whether this node can be drained
    #[arg(long, value_name = "NODE")]
    pub drain: Option<String>,
    /// Check whether this node can be rebooted
    #[arg(long, value_name = "NODE")]
    pub reboot: Option<String>,
    /// Check whether the engines can be upgraded to this version
    #[arg(long, value_name = "VERSION")]
    pub upgrade: Option<String>,
}

impl Change {
    /// Whether the user has named a change.
    pub fn is_asked(&self) -> bool {
        self.drain.is_some() || self.reboot.is_some() || self.upgrade.is_some()
    }
}
