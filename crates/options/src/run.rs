//! Arguments of the commands that examine a host or bundles.

use super::fixing::{Fixing, Level};
use super::fleet::Fleet;
use super::gate::Gate;
use super::output::{Output, TableOutput};
use super::source::Source;
use super::values;
use clap::{Arg, Args};
use std::path::PathBuf;
use std::time::Duration;

/// Arguments of `run`.
#[derive(Clone, Debug, Args)]
#[command(mut_arg("api_only", |option| option.conflicts_with_all(["all_nodes", "sites", "fix"])))]
pub struct Chosen {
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
    /// Also request the start page of each site
    ///
    /// The sites are those in the routes of the proxies. One that a request would wake, or that has a login or a rate limit, is left out.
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

/// Arguments of `preflight`.
#[derive(Clone, Debug, Args)]
#[command(mut_args = hide_fix_option)]
#[command(mut_arg("api_only", |option| option.conflicts_with_all(["join", "offline"])))]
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

/// Arguments of `serve`.
#[derive(Clone, Debug, Args)]
pub struct Serve {
    /// Where facts are collected from.
    #[command(flatten)]
    pub source: Source,
    /// Which other nodes are examined.
    #[command(flatten)]
    pub fleet: Fleet,
    /// Address and port to listen on
    ///
    /// The report describes the swarm in detail, so only this host can read it by default.
    #[arg(
        long,
        value_name = "ADDRESS:PORT",
        default_value = "127.0.0.1:9787",
        help_heading = "Server options"
    )]
    pub address: std::net::SocketAddr,
    /// Maximum age of a report before the checks run again
    #[arg(long, value_name = "DURATION", default_value = "30s", value_parser = values::duration, help_heading = "Server options")]
    pub fresh: Duration,
    /// Also request the start page of each site
    ///
    /// The sites are those in the routes of the proxies. One that a request would wake, or that has a login or a rate limit, is left out.
    #[arg(long, help_heading = "Source options")]
    pub sites: bool,
    /// Where changes are sent.
    #[command(flatten)]
    pub notify: super::Notify,
    /// Where the state of notifications is kept.
    #[command(flatten)]
    pub receipts: super::Receipts,
    /// Which findings fail the run.
    #[command(flatten)]
    pub gate: Gate,
}
