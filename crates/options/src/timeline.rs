//! Arguments of `timeline`.

use super::{Fleet, Moment, Source, TableOutput};
use clap::Args;
use std::path::PathBuf;

/// Arguments of `timeline`.
#[derive(Clone, Debug, Args)]
// The flattened `Source` has its own --since, a duration that says how far back the log is read. It is renamed and hidden here,
// so that `from` can take the flag. How far back the log is read then follows from `from`.
#[command(mut_arg("since", |arg| arg.long("log-since").hide(true)))]
pub struct Timeline {
    /// Start: 2h, 03:00, 'yesterday 22:00' or RFC 3339
    ///
    /// Times are local unless they end in UTC or an offset. The default is 24 hours before the end.
    #[arg(long = "since", value_name = "TIME", allow_hyphen_values = true)]
    pub from: Option<Moment>,
    /// End, in the same forms [default: now]
    #[arg(long, value_name = "TIME", allow_hyphen_values = true)]
    pub until: Option<Moment>,
    /// Also print the log lines and events of each episode
    #[arg(short, long)]
    pub verbose: bool,
    /// Where facts are collected from.
    #[command(flatten)]
    pub source: Source,
    /// Which other nodes are examined.
    #[command(flatten)]
    pub fleet: Fleet,
    /// Read a bundle instead (repeatable)
    #[arg(long, value_name = "PATH", conflicts_with_all = ["host", "context", "root", "all_nodes"], help_heading = "Source options")]
    pub bundle: Vec<PathBuf>,
    /// Also save the collected facts as a bundle
    #[arg(
        long,
        value_name = "PATH",
        conflicts_with = "bundle",
        help_heading = "Source options"
    )]
    pub save: Option<PathBuf>,
    /// How the timeline is written.
    #[command(flatten)]
    pub output: TableOutput,
}
