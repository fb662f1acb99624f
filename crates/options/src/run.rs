//! Arguments of `run`.

use super::{Fixing, Fleet, Gate, Level, Output, Source, values};
use clap::Args;
use std::path::PathBuf;
use std::time::Duration;

/// Arguments of `run`.
#[derive(Clone, Debug, Args)]
#[command(mut_arg("api_only", |option| option.conflicts_with_all(["all_nodes", "fix"])))]
pub struct RunCommand {
    /// Only these topics, checks or files; `!` excludes a check
    ///
    /// The topics are ports, firewall, 2377, 7946, 4789, live-restore, advertise, ingress, vip, hosts, nifi and quorum. `swarm-doctor list` prints the ids and categories. A file is a daemon.json, a log, a nifi.properties, a hosts file or a stack.
    #[arg(value_name = "CHECK")]
    pub checks: Vec<String>,
    /// The options.
    #[command(flatten)]
    pub run: Run,
    /// With --fix, recover a swarm that has no leader
    ///
    /// It has all the guards of that fix, and refuses on a swarm with a leader.
    #[arg(
        long,
        requires = "fix",
        help_heading = "Fix options",
        hide_short_help = true
    )]
    pub force_new_cluster: bool,
    /// What has to be seen.
    #[command(flatten)]
    pub coverage: crate::Coverage,
}

/// Options of `run`.
#[derive(Clone, Debug, Default, Args)]
pub struct Run {
    /// Where facts are collected from.
    #[command(flatten)]
    pub source: Source,
    /// Which other nodes are examined.
    #[command(flatten)]
    pub fleet: Fleet,
    /// Examine a bundle instead of this host (repeatable)
    ///
    /// Several bundles are judged as one swarm.
    #[arg(
        long,
        value_name = "PATH",
        conflicts_with_all = ["host", "context", "root", "all_nodes"],
        help_heading = "Source options"
    )]
    pub bundle: Vec<PathBuf>,
    /// Also save the collected facts as a bundle
    #[arg(
        long,
        value_name = "PATH",
        conflicts_with = "bundle",
        help_heading = "Source options",
        hide_short_help = true
    )]
    pub save: Option<PathBuf>,
    /// Fail unless each site can be requested
    ///
    /// Sites are requested anyway. This also waits for a slow one at once, and overrides `requests = false` and a choice of checks.
    #[arg(long, conflicts_with = "bundle", help_heading = "Source options")]
    pub sites: bool,
    /// How the report is written.
    #[command(flatten)]
    pub output: Output,
    /// Which findings fail the run.
    #[command(flatten)]
    pub gate: Gate,
    /// Retry until the run passes or the time is over
    ///
    /// The last run gives the report and the exit code.
    #[arg(
        long,
        value_name = "DURATION",
        value_parser = values::duration,
        conflicts_with_all = ["bundle", "watch", "fix", "dry_run", "emit_script"],
        help_heading = "Repeat options"
    )]
    pub wait: Option<Duration>,
    /// Run again at this interval and print changes
    ///
    /// Until it is interrupted.
    #[arg(
        long,
        value_name = "DURATION",
        value_parser = values::duration,
        conflicts_with_all = ["bundle", "fix", "dry_run", "emit_script"],
        help_heading = "Repeat options"
    )]
    pub watch: Option<Duration>,
    /// Where changes are sent.
    #[command(flatten)]
    pub notify: super::Notify,
    /// Print how long each fact and check took
    #[arg(long, hide_short_help = true, help_heading = "Output options")]
    pub stats: bool,
    /// Apply remedies, the root cause first
    ///
    /// Asks before each one. With --yes it applies those up to LEVEL without asking.
    #[arg(long, value_name = "LEVEL", num_args = 0..=1, require_equals = true, help_heading = "Fix options")]
    pub fix: Option<Option<Level>>,
    /// Write the fixes of services into this stack file too
    ///
    /// Shows the diff first, and keeps comments and layout. `undo` restores the file.
    #[arg(long = "stack", value_name = "PATH", requires = "fix", conflicts_with_all = ["dry_run", "emit_script"], hide_short_help = true, help_heading = "Fix options")]
    pub stack_file: Option<PathBuf>,
    /// How remedies are applied.
    #[command(flatten)]
    pub fixing: Fixing,
}
