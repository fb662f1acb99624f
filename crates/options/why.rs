//! Arguments of `why`.

use super::{Scope, TableOutput};
use clap::Args;
use std::path::PathBuf;

/// Arguments of `why`.
#[derive(Clone, Debug, Args)]
pub struct Why {
    /// Service, stack, container, node, :PORT or URL
    #[arg(value_name = "WHAT")]
    pub subject: String,
    /// What the service or container connects to
    #[arg(value_name = "NAME:PORT")]
    pub target: Option<String>,
    /// For a URL, send no request and judge by the settings
    #[arg(long)]
    pub no_request: bool,
    /// What is examined.
    #[command(flatten)]
    pub scope: Scope,
    /// Also save the collected facts as a bundle
    #[arg(long, value_name = "PATH", conflicts_with = "bundle", help_heading = "Source options")]
    pub save: Option<PathBuf>,
    /// How the answer is written.
    #[command(flatten)]
    pub output: TableOutput,
}
