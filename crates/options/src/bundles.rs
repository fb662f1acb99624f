//! Arguments of the commands that show or save facts: `matrix`, `collect`, `diff` and `merge`.

use super::{Fleet, Gate, Output, Source, TableOutput};
use clap::Args;
use std::path::PathBuf;

/// Arguments of `matrix`.
#[derive(Clone, Debug, Default, Args)]
pub struct Matrix {
    /// Where facts are collected from.
    #[command(flatten)]
    pub source: Source,
    /// Which other nodes are examined.
    #[command(flatten)]
    pub fleet: Fleet,
    /// Show the paths of a bundle instead (repeatable)
    ///
    /// Of several bundles, the paths between all their nodes.
    #[arg(
        long,
        value_name = "PATH",
        conflicts_with_all = ["host", "context", "root", "all_nodes"],
        help_heading = "Source options"
    )]
    pub bundle: Vec<PathBuf>,
    /// How the table is written.
    #[command(flatten)]
    pub output: TableOutput,
}

/// Arguments of `collect`.
#[derive(Clone, Debug, Args)]
pub struct Collect {
    /// Where facts are collected from.
    #[command(flatten)]
    pub source: Source,
    /// Which other nodes are examined.
    #[command(flatten)]
    pub fleet: Fleet,
    /// Bundle to write, such as node1.tar.zst; - is stdout
    #[arg(short, long, value_name = "PATH", help_heading = "Bundle options")]
    pub file: PathBuf,
    /// Also collect the clocks of the other nodes
    #[arg(long, help_heading = "Bundle options")]
    pub clocks: bool,
    /// Keep only the last lines of each log
    #[arg(long, value_name = "NUMBER", help_heading = "Bundle options")]
    pub log_lines: Option<usize>,
    /// Replace names and addresses by pseudonyms
    ///
    /// `merge --anonymize` gives the bundles of several nodes the same pseudonyms.
    #[arg(long, conflicts_with = "all_nodes", help_heading = "Bundle options")]
    pub anonymize: bool,
    /// Send all values to stdout, for a run on another node
    #[arg(long, hide = true)]
    pub for_run: bool,
}

/// All arguments of `collect`.
#[derive(Clone, Debug, Args)]
pub struct CollectCommand {
    /// What is collected, and where it is written.
    #[command(flatten)]
    pub collect: Collect,
    /// Ask only the engine's API, for a run on another host
    #[arg(long, hide = true)]
    pub api_only: bool,
    /// List secrets and configs, for a preflight on another host
    #[arg(long, hide = true)]
    pub stored_objects: bool,
}

/// Arguments of `diff`.
#[derive(Clone, Debug, Args)]
pub struct Diff {
    /// The earlier bundle
    pub before: PathBuf,
    /// The later bundle
    pub after: PathBuf,
    /// How the table is written.
    #[command(flatten)]
    pub output: TableOutput,
}

/// Arguments of `merge`.
#[derive(Clone, Debug, Args)]
pub struct Merge {
    /// Bundles, each of one node or of several
    #[arg(value_name = "BUNDLE", required = true)]
    pub bundles: Vec<PathBuf>,
    /// Write one merged bundle instead of a report
    #[arg(short, long, value_name = "PATH")]
    pub file: Option<PathBuf>,
    /// Replace names and addresses by pseudonyms
    #[arg(long, requires = "file")]
    pub anonymize: bool,
    /// How the report is written.
    #[command(flatten)]
    pub output: Output,
    /// Which findings fail the run.
    #[command(flatten)]
    pub gate: Gate,
}
