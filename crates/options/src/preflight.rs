//! Arguments of `preflight`.

use super::{Fixing, Fleet, Gate, Level, Output, Source, values};
use clap::{Arg, Args};
use std::path::PathBuf;
use std::time::Duration;

/// Arguments of `preflight`.
#[derive(Clone, Debug, Args)]
#[command(mut_args = hide_fix_option)]
#[command(mut_arg("api_only", |option| option.conflicts_with_all(["join", "offline"])))]
#[command(mut_arg("all_nodes", |option| {
    option
        .requires("change")
        .conflicts_with_all(["api_only", "bundle", "join", "stack"])
}))]
pub struct Preflight {
    /// The change to predict.
    #[command(flatten)]
    pub change: super::Change,
    /// The swarm to join.
    #[command(flatten)]
    pub join: Join,
    /// The stack to deploy.
    #[command(flatten)]
    pub stack: Stack,
    /// What has to be seen.
    #[command(flatten)]
    pub coverage: crate::Coverage,
    /// Where facts are collected from.
    #[command(flatten)]
    pub source: Source,
    /// Which other nodes are examined for a change.
    #[command(flatten)]
    pub fleet: Fleet,
    /// Examine a bundle that --save wrote (repeatable)
    #[arg(
        long,
        value_name = "PATH",
        conflicts_with_all = ["host", "context", "root", "join", "stack", "save", "wait", "watch"],
        help_heading = "Source options"
    )]
    pub bundle: Vec<PathBuf>,
    /// Also save the collected facts as a bundle
    #[arg(long, value_name = "PATH", help_heading = "Source options")]
    pub save: Option<PathBuf>,
    /// How the report is written.
    #[command(flatten)]
    pub output: Output,
    /// Which findings fail the run.
    #[command(flatten)]
    pub gate: Gate,
    /// Retry until the run passes or the time is over
    #[arg(long, value_name = "DURATION", value_parser = values::duration, help_heading = "Repeat options")]
    pub wait: Option<Duration>,
    /// Run again at this interval and print changes
    #[arg(
        long,
        value_name = "DURATION",
        value_parser = values::duration,
        conflicts_with = "wait",
        help_heading = "Repeat options"
    )]
    pub watch: Option<Duration>,
    /// Print how long each fact and check took
    #[arg(long, hide_short_help = true, help_heading = "Output options")]
    pub stats: bool,
    /// No effect: a preflight changes nothing
    #[arg(long, value_name = "LEVEL", num_args = 0..=1, require_equals = true, help_heading = "Fix options")]
    pub fix: Option<Option<Level>>,
    /// Accepted for scripts that pass them, and without effect.
    #[command(flatten)]
    pub fixing: Fixing,
}

/// Hides the options of fixes from the help, because they have no effect on a preflight.
fn hide_fix_option(option: Arg) -> Arg {
    let hidden = option.is_hide_set() || option.get_help_heading() == Some("Fix options");
    option.hide(hidden)
}

/// The swarm that a preflight is for.
#[derive(Clone, Debug, Args)]
#[command(next_help_heading = "Join options")]
pub struct Join {
    /// Check whether this host can join this manager's swarm
    #[arg(
        id = "join",
        long = "join",
        value_name = "MANAGER[:PORT]",
        conflicts_with = "stack"
    )]
    pub manager: Option<String>,
    /// Join token [env: SWARM_JOIN_TOKEN]
    ///
    /// A file or the environment keeps it out of the process list.
    #[arg(long, value_name = "TOKEN")]
    pub token: Option<String>,
    /// File with the join token
    #[arg(long, value_name = "PATH", conflicts_with = "token")]
    pub token_file: Option<PathBuf>,
    /// Print the token in the join command
    #[arg(long)]
    pub show_token: bool,
}

/// The stack that a preflight is for.
#[derive(Clone, Debug, Args)]
#[command(next_help_heading = "Stack options")]
pub struct Stack {
    /// Check whether this stack file can be deployed (repeatable)
    ///
    /// Several files are merged as `docker stack deploy -c A -c B` merges them. - is standard input.
    #[arg(id = "stack", long = "stack", value_name = "PATH")]
    pub files: Vec<PathBuf>,
    /// Check the stack files alone, without an engine
    ///
    /// For CI and commit hooks. Exits with 0 unless the files have an error.
    #[arg(long, requires = "stack", conflicts_with_all = ["host", "context", "root"])]
    pub offline: bool,
    /// Name to deploy the stack under
    #[arg(long = "stack-name", value_name = "NAME", requires = "stack")]
    pub name: Option<String>,
}
