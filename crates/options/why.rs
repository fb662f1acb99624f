//! Arguments of `why`.

use super::{Fleet, Source, TableOutput};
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
    /// Where facts are collected from.
    #[command(flatten)]
    pub source: Source,
    /// Which other nodes are examined.
    #[command(flatten)]
    pub fleet: Fleet,
    /// Answer from a bundle instead (repeatable)
    #[arg(long, value_name = "PATH", conflicts_with_all = ["host", "context", "root", "all_nodes"], help_heading = "Source options")]
    pub bundle: Vec<PathBuf>,
    /// Also save the collected facts as a bundle
    #[arg(long, value_name = "PATH", conflicts_with = "bundle", help_heading = "Source options")]
    pub save: Option<PathBuf>,
    /// How the answer is written.
    #[command(flatten)]
    pub output: TableOutput,
}
