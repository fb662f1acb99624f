//! Options of fixes.

use super::output::Output;
use super::run::Run;
use super::source::Source;
use clap::{Args, ValueEnum};
use std::path::PathBuf;
use swarm_model::{Risk, Step};

/// How much a fix may affect.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub enum Level {
    /// Running tasks are not affected, and it can be undone.
    Safe,
    /// dockerd or tasks restart.
    Disruptive,
    /// Membership, quorum or state can be lost.
    Destructive,
}

impl Level {
    /// The level that a step needs.
    pub fn of(step: &Step) -> Self {
        match step.effect.risk() {
            // A manual step is never applied, so it needs no consent.
            Risk::Safe | Risk::Manual => Self::Safe,
            Risk::Disruptive => Self::Disruptive,
            Risk::Destructive => Self::Destructive,
        }
    }

    /// The name of the level, as `--fix=` takes it.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Safe => "safe",
            Self::Disruptive => "disruptive",
            Self::Destructive => "destructive",
        }
    }
}

/// Arguments of `fix`.
#[derive(Clone, Debug, Args)]
pub struct Fix {
    /// Id of the check, or an unambiguous part of it
    pub check: String,
    /// Highest risk that --yes applies
    #[arg(long, value_name = "LEVEL", help_heading = "Fix options")]
    pub level: Option<Level>,
    /// Write the fixes of services into this stack file too
    ///
    /// Shows the diff first, and keeps comments and layout. `undo` restores the file.
    #[arg(long = "stack", value_name = "PATH", conflicts_with_all = ["dry_run", "emit_script"], hide_short_help = true, help_heading = "Fix options")]
    pub stack_file: Option<PathBuf>,
    /// What a fix on another node asks of this one, as JSON
    #[arg(long, hide = true)]
    pub order: Option<String>,
    /// Where facts are collected from.
    #[command(flatten)]
    pub source: Source,
    /// How the report is written.
    #[command(flatten)]
    pub output: Output,
    /// How remedies are applied.
    #[command(flatten)]
    pub fixing: Fixing,
}

impl From<Fix> for Run {
    /// A fix examines what every run examines.
    fn from(fix: Fix) -> Self {
        let Fix {
            level,
            source,
            output,
            fixing,
            stack_file,
            ..
        } = fix;
        Self {
            source,
            output,
            fix: Some(level),
            fixing,
            stack_file,
            ..Self::default()
        }
    }
}

/// How remedies are applied.
#[derive(Clone, Debug, Default, Args)]
#[command(next_help_heading = "Fix options")]
pub struct Fixing {
    /// Apply without asking; above safe, name the level
    #[arg(short, long)]
    pub yes: bool,
    /// Print what would be done and change nothing
    #[arg(long)]
    pub dry_run: bool,
    /// Write the steps as a script and change nothing
    #[arg(long, value_name = "PATH", hide_short_help = true)]
    pub emit_script: Option<PathBuf>,
    /// Accept one decision with --yes (repeatable)
    ///
    /// A run without it prints the value, which fits only that change and its losses. For a destructive fix, NAME is the node
    /// or the cluster.
    #[arg(long, value_name = "CHECK=NAME", hide_short_help = true)]
    pub confirm: Vec<String>,
    /// Address of a manager that is permanently lost
    ///
    /// Needed where its host still answers. Repeatable.
    #[arg(long, value_name = "ADDRESS", hide_short_help = true)]
    pub lost: Vec<String>,
    /// Bundle of another manager to compare raft logs with
    ///
    /// A new cluster is only forced from the newest raft log. Repeatable.
    #[arg(long, value_name = "BUNDLE", hide_short_help = true)]
    pub compare: Vec<PathBuf>,
    /// Address that a forced new cluster advertises
    ///
    /// The default is the present one. If the only manager has moved to this address, the swarm is moved there too.
    #[arg(long, value_name = "ADDRESS", hide_short_help = true)]
    pub advertise_addr: Option<String>,
    /// Read the unlock key from standard input
    #[arg(long, hide_short_help = true)]
    pub key_stdin: bool,
    /// Read the join token from standard input
    #[arg(long, conflicts_with = "key_stdin", hide_short_help = true)]
    pub token_stdin: bool,
    /// Manager to join
    ///
    /// The default is one that this node remembers.
    #[arg(long, value_name = "ADDRESS", hide_short_help = true)]
    pub manager: Option<String>,
    /// Where receipts are.
    #[command(flatten)]
    pub receipts: Receipts,
}

/// How an undo is confirmed.
#[derive(Clone, Debug, Args)]
#[command(next_help_heading = "Fix options")]
pub struct Confirmation {
    /// Undo without asking; above safe, name the level
    ///
    /// Without a terminal, a safe undo needs no --yes.
    #[arg(short, long)]
    pub yes: bool,
    /// Highest level that --yes allows
    #[arg(long, value_name = "LEVEL")]
    pub level: Option<Level>,
    /// Accept a loss or a destructive undo with --yes (repeatable)
    #[arg(long, value_name = "RECEIPT=NODE", hide_short_help = true)]
    pub confirm: Vec<String>,
}

/// Where receipts are.
#[derive(Clone, Debug, Args)]
#[command(next_help_heading = "Fix options")]
pub struct Receipts {
    /// Directory for receipts of fixes, and sent notifications
    #[arg(
        long,
        value_name = "PATH",
        default_value = Receipts::DEFAULT,
        env = Receipts::VARIABLE,
        hide_env = true,
        hide_short_help = true
    )]
    pub state_dir: PathBuf,
}

impl Default for Receipts {
    /// The standard directory, whatever the environment says.
    fn default() -> Self {
        Self {
            state_dir: Self::DEFAULT.into(),
        }
    }
}

impl Receipts {
    const DEFAULT: &str = "/var/lib/swarm-doctor";
    const VARIABLE: &str = "SWARM_DOCTOR_STATE_DIR";

    /// The directory for a command that has no `--state-dir` option.
    pub fn from_environment() -> Self {
        match std::env::var_os(Self::VARIABLE) {
            Some(directory) => Self {
                state_dir: directory.into(),
            },
            None => Self::default(),
        }
    }

    /// The command that undoes the fix with this receipt.
    pub fn undo_command(&self, id: &str) -> String {
        let doctor = swarm_terminal::own_command();
        if self.state_dir == Self::from_environment().state_dir {
            return format!("{doctor} undo {id}");
        }

        let directory = swarm_model::shell_quote(&self.state_dir.to_string_lossy());
        format!("{doctor} undo {id} --state-dir {directory}")
    }
}
