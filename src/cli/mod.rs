//! The command line: its options, and nothing that acts on them.

mod help;
mod order;
mod plugin;

use clap::{CommandFactory as _, FromArgMatches as _, Parser, Subcommand, ValueEnum};
use std::ffi::OsString;
use std::path::{Path, PathBuf};

pub use help::{OVERVIEW, RUN_OVERVIEW, suggestion};
pub use order::ordered;
pub use plugin::{Invocation, invocation};
pub use swarm_options::*;

/// Diagnose a Docker Swarm: root cause, evidence, remedy
///
/// Finds the root cause of a broken Docker Swarm, shows the evidence, and prints the commands that fix it. Without a
/// command it runs `run`. Options may stand before or after the command.
#[derive(Debug, Parser)]
#[command(
    name = "swarm-doctor",
    version,
    after_help = EXIT_CODES,
    after_long_help = AFTER_LONG_HELP,
    max_term_width = 100,
    subcommand_required = true
)]
pub struct Cli {
    /// The command.
    #[command(subcommand)]
    pub command: Command,
    /// Log collectors, probes and ranking to standard error
    #[arg(long, global = true, hide_short_help = true, display_order = 900)]
    pub debug: bool,
}

/// Parses a command line, whose first word is the name of the program.
pub fn parse_arguments(arguments: &[OsString]) -> Result<Cli, clap::Error> {
    let mut parser = help::with_overviews(Cli::command(), arguments);
    let matches = parser.try_get_matches_from_mut(arguments)?;
    Cli::from_arg_matches(&matches).map_err(|error| error.format(&mut parser))
}

macro_rules! exit_codes {
    () => {
        "Exit codes:
  0    no finding at or above --fail-on, and every check is complete
  1    at least one error
  2    usage error, or a file that cannot be read or written
  3    a check is incomplete, and nothing worse was found
  4    warnings only, with --fail-on warning
  5    a fix was refused, was not agreed to, or failed
  130  interrupted; 129 by SIGHUP, and 143 by SIGTERM"
    };
}

const EXIT_CODES: &str = exit_codes!();

const AFTER_LONG_HELP: &str = concat!(
    exit_codes!(),
    "

Environment:
  DOCKER_HOST, DOCKER_CONTEXT, SWARM_JOIN_TOKEN
  SWARM_DOCTOR_SINCE, _TIMEOUT, _CHECK_TIMEOUT, _LISTEN     source options
  SWARM_DOCTOR_OUTPUT, _COLOR                               output options
  SWARM_DOCTOR_FAIL_ON, _ALLOW_UNKNOWN, _BASELINE, _CONFIG  gate options
  SWARM_DOCTOR_REQUIRE_SWARM                                gate options
  SWARM_DOCTOR_STATE_DIR                                    receipts of fixes
  SWARM_DOCTOR_NOTIFY                                       notifications
  SWARM_DOCTOR_TOKEN                                        reports of serve
  NO_COLOR, CLICOLOR_FORCE, FORCE_COLOR, COLUMNS, PAGER"
);

/// The commands.
#[derive(Debug, Subcommand)]
pub enum Command {
    /// Examine this node, or bundles, and report problems
    ///
    /// Read-only unless --fix is given.
    #[command(visible_alias = "check")]
    Run(Box<RunCommand>),
    /// Show why a service, connection or URL does not work
    ///
    /// One line for each thing that has to hold, then the cause and the remedy. Examples: `why shop_web`, `why shop`, `why node2`,
    /// `why shop_web db:5432`, `why :443`, `why https://shop.example.com/api`. Exits with 0 if all holds, 1 if not, 3 if that is
    /// unknown.
    Why(Box<WhyCommand>),
    /// Show all facts about a service, node, network or volume
    ///
    /// For a service: its settings, last update, tasks, connections, limits, data, log and configs. Values that may be secrets are
    /// withheld. Examples: `show web`, `show node2 --all-nodes`, `show shop -o markdown`.
    Show(Box<Show>),
    /// Give an assistant read-only tools over MCP
    ///
    /// A server of the Model Context Protocol on standard input and output, such as `ssh node1 sudo swarm-doctor mcp`.
    Mcp(Box<Scope>),
    /// Show what happened: outages, elections, updates
    ///
    /// Each episode with its start, end, cause and effect, from the logs, the history of tasks and the events of the engine.
    /// Example: `timeline --since 02:30 --until 03:30 --all-nodes`. Exits with 3 if a log could not be read.
    Timeline(Box<Timeline>),
    /// Apply the remedy of one check
    ///
    /// Like `run --fix` for a single check. Without a check, it is `run --fix`.
    #[command(override_usage = "swarm-doctor fix [OPTIONS] [CHECK]")]
    Fix(Fix),
    /// Roll back a fix
    Undo {
        /// Receipt of the fix; at a terminal, the default is the last
        receipt: Option<String>,
        /// Where facts are collected from.
        #[command(flatten)]
        source: Source,
        /// Where receipts are.
        #[command(flatten)]
        receipts: Receipts,
        /// How it is confirmed.
        #[command(flatten)]
        confirmation: Confirmation,
    },
    /// List the fixes that were applied on this node
    History(Receipts),
    /// Save the swarm state of this manager
    ///
    /// Services, networks, secrets, configs and nodes; not the data in volumes. The engine keeps running. The file holds the
    /// keys of the swarm.
    Backup(Box<Backup>),
    /// Re-create a swarm on this host from a backup
    ///
    /// For a swarm that has lost all its managers. It refuses while one of them runs, and keeps the state that it replaces.
    Restore(Box<Restore>),
    /// Check a join, deployment, drain, reboot or upgrade first
    ///
    /// Changes nothing, neither on this host nor on the manager. Without --join and --stack it checks this host, and on a
    /// manager prints how another host joins. `preflight FILE` is short for `preflight --stack FILE`.
    #[command(override_usage = "swarm-doctor preflight [FILE] [OPTIONS]")]
    Preflight(Box<Preflight>),
    /// Show the network paths to the other nodes by layer
    ///
    /// Each path is ok, broken, or unknown with the reason. Without --listen it captures gossip for at most 30 s.
    Matrix(Matrix),
    /// Report on a recording of a broken swarm; needs no engine
    ///
    /// `demo NAME --fix` plays the repair: the real plan, forecast and dialogue, on the recorded facts. Nothing on this host is changed.
    Demo {
        /// The recorded trouble, or a command to try on a web site
        #[arg(value_name = "DEMO")]
        command: Option<Demonstrated>,
        /// What `why` or `show` is asked about
        name: Option<String>,
        /// Play the repair of the trouble
        #[arg(long)]
        fix: bool,
        /// Answer each question of the repair with yes
        #[arg(short, long, requires = "fix")]
        yes: bool,
        /// List the recordings
        #[arg(long, conflicts_with_all = ["command", "fix"])]
        list: bool,
        /// Rules to try on the recording.
        #[command(flatten)]
        rules: RuleFolders,
        /// How the report is written.
        #[command(flatten)]
        output: Output,
    },
    /// Save what a run would collect as a bundle
    ///
    /// Known secrets are removed. The output of applications can have others; --anonymize keeps only its known words.
    Collect(CollectCommand),
    /// Compare two bundles: findings and facts
    Diff(Diff),
    /// Judge bundles as one swarm, or merge them into one
    Merge(Merge),
    /// Serve reports and metrics over HTTP
    ///
    /// /report, /metrics, /health/SERVICE and /healthz. Without --notify the checks run on request only.
    Serve(Serve),
    /// List the checks
    List {
        /// List only this category or topic, such as ingress
        category: Option<String>,
        /// Also list the facts that each check reads
        #[arg(short, long)]
        verbose: bool,
        /// Print JSON
        #[arg(long, conflicts_with = "verbose")]
        json: bool,
        /// Where rules are.
        #[command(flatten)]
        rules: RuleFolders,
    },
    /// Explain a check, an error message or a log
    ///
    /// For a check: why it matters, and how to fix it. For a text: its root cause, and what to do. Examples: `explain lost-quorum`,
    /// `explain 'no suitable node'`, `explain 137`, `explain docker.log`, `journalctl -u docker | swarm-doctor explain`.
    Explain {
        /// Id of a check, a text, a file, or - for standard input
        #[arg(value_name = "WHAT", allow_hyphen_values = true)]
        check: Option<String>,
        /// A text, a file or -, even if a check has that name
        #[arg(
            long,
            value_name = "TEXT",
            conflicts_with = "check",
            allow_hyphen_values = true
        )]
        log: Option<String>,
        /// Where rules are.
        #[command(flatten)]
        rules: RuleFolders,
    },
    /// Check, test and start rules: checks of your own
    ///
    /// A rule is a TOML file in /etc/swarm-doctor/checks.d or in a folder that --checks names. See docs/rules.
    #[command(subcommand)]
    Rules(Rules),
    /// Write a commented configuration file
    Init {
        /// File to write
        #[arg(value_name = "PATH", default_value = CONFIGURATION)]
        file: PathBuf,
        /// Overwrite an existing file
        #[arg(long)]
        force: bool,
    },
    /// Print the JSON Schema of a document
    Schema {
        /// The document
        #[arg(value_name = "DOCUMENT", default_value = "report")]
        of: Document,
    },
    /// Print a completion script for a shell
    ///
    /// Such as `source <(swarm-doctor completions bash)`. It completes check ids, docker contexts and receipts.
    Completions {
        /// The shell
        shell: clap_complete::Shell,
    },
    /// Print the manual page of the program or of a command
    Man {
        /// The command
        #[arg(value_name = "COMMAND")]
        of: Option<String>,
    },
    /// Print the version, the commit and the target
    Version,
    /// Let the engine of this node start `collect-host`
    #[command(
        hide = true,
        override_usage = "swarm-doctor relay [OPTIONS] -- [ARGUMENT]..."
    )]
    Relay(Relay),
    /// Enter the namespaces of the host and collect
    #[command(hide = true)]
    CollectHost(Box<Collect>),
}

impl Command {
    /// The output options, if the command prints a report.
    pub fn output(&self) -> Option<&Output> {
        match self {
            Self::Run(chosen) => Some(&chosen.run.output),
            Self::Fix(fix) => Some(&fix.output),
            Self::Preflight(preflight) => Some(&preflight.output),
            Self::Merge(merge) => Some(&merge.output),
            Self::Demo { output, .. } => Some(output),
            _ => None,
        }
    }

    /// The options that name the engine. Returns `None` if the command examines only bundles, files or a directory.
    pub fn live_source(&self) -> Option<&Source> {
        let source = match self {
            Self::Run(chosen) if chosen.run.bundle.is_empty() => &chosen.run.source,
            Self::Matrix(matrix) if matrix.bundle.is_empty() => &matrix.source,
            Self::Why(why) if why.question.scope.bundle.is_empty() => &why.question.scope.source,
            Self::Show(show) if show.scope.bundle.is_empty() => &show.scope.source,
            Self::Mcp(scope) if scope.bundle.is_empty() => &scope.source,
            Self::Timeline(timeline) if timeline.bundle.is_empty() => &timeline.source,
            Self::Fix(fix) => &fix.source,
            Self::Undo { source, .. } => source,
            Self::Backup(backup) => &backup.source,
            Self::Restore(restore) => &restore.source,
            Self::Preflight(preflight)
                if preflight.bundle.is_empty() && !preflight.stack.offline =>
            {
                &preflight.source
            }
            Self::Collect(command) => &command.collect.source,
            Self::Serve(serve) => &serve.source,
            _ => return None,
        };
        let reads_a_directory = source.root != Path::new("/");
        (!reads_a_directory).then_some(source)
    }

    /// Whether the command examines or changes the host that it runs on.
    pub fn is_about_this_host(&self) -> bool {
        let needs_host = match self {
            // `history` has no source, but it reads the receipts on this host.
            Self::History(_) => return true,
            Self::Run(chosen) => !chosen.coverage.api_only,
            Self::Why(why) => !why.coverage.api_only,
            Self::Collect(collect) => !collect.api_only,
            // A stack file needs no right on the host.
            Self::Preflight(preflight) => {
                !preflight.coverage.api_only && preflight.stack.files.is_empty()
            }
            _ => true,
        };
        needs_host && self.live_source().is_some()
    }
}

/// What `demo` can show.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Demonstrated {
    /// A firewall drops the traffic of the overlay networks
    Ports,
    /// dockerd does not start, because of live-restore
    LiveRestore,
    /// A worker advertises an address that it no longer has
    Advertise,
    /// A worker has no ingress network
    Ingress,
    /// /etc/hosts and the VIP of a service disagree
    Vip,
    /// NiFi binds the VIP of its service
    Nifi,
    /// One of two managers is gone, and the leader with it
    Quorum,
    /// A swarm that works
    Healthy,
    /// Follow a request that fails
    Why,
    /// Show the service at which it fails
    Show,
}

/// What is done with rules.
#[derive(Debug, Subcommand)]
pub enum Rules {
    /// Check whether rule files are valid
    ///
    /// Files that name each other's rules as causes are checked together.
    Lint {
        /// Rule files, or folders of them
        #[arg(value_name = "FILE", required = true)]
        files: Vec<PathBuf>,
    },
    /// Run each rule of a folder on its bundles
    ///
    /// The bundles of NAME.toml are in the folder NAME: on those that begin with `fires` the rule must have a finding, on
    /// those that begin with `silent` none.
    Test {
        /// Folder with rules
        #[arg(value_name = "DIR")]
        folder: PathBuf,
    },
    /// Write a commented rule
    New {
        /// File to write
        #[arg(value_name = "FILE")]
        file: PathBuf,
    },
}

/// The documents with a schema.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Document {
    /// The report of `run`, `preflight`, `merge` and `demo`
    Report,
    /// The table of `matrix`
    Matrix,
    /// The facts that rules read
    Facts,
    /// The answer of a program that is a check
    Answer,
    /// The episodes of `timeline`
    Timeline,
    /// The facts of `show`
    Show,
}

/// The names of the commands that `--help` lists.
pub fn command_names() -> Vec<String> {
    Cli::command()
        .get_subcommands()
        .filter(|command| !command.is_hide_set())
        .map(|command| command.get_name().to_owned())
        .collect()
}

/// Every page of help, as `--help` prints it on a terminal of 100 columns.
pub fn help_pages() -> String {
    let mut cli = Cli::command().term_width(100);
    cli.build();

    let mut pages = format!(
        "$ swarm-doctor --help\n{OVERVIEW}\n$ swarm-doctor run --help\n{}\n$ swarm-doctor help\n{}",
        help::RUN_OVERVIEW,
        cli.render_long_help()
    );
    for command in cli.get_subcommands() {
        let name = command.get_name();
        if name != "help" && !command.is_hide_set() {
            let page = command.clone().term_width(100).render_long_help();
            pages.push_str(&format!("\n$ swarm-doctor help {name}\n{page}"));
        }
    }

    let lines: Vec<&str> = pages.lines().map(str::trim_end).collect();
    lines.join("\n") + "\n"
}

#[cfg(test)]
mod tests;
