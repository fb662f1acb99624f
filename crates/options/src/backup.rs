//! Arguments of `backup` and `restore`.

use super::{Receipts, Source};
use clap::Args;
use std::path::PathBuf;

/// Arguments of `backup`.
#[derive(Clone, Debug, Args)]
pub struct Backup {
    /// File to write [default: swarm-backup-HOST-TIME.tar.zst]
    #[arg(short, long, value_name = "PATH")]
    pub file: Option<PathBuf>,
    /// Overwrite an existing file
    #[arg(long)]
    pub force: bool,
    /// Stop dockerd for the copy
    ///
    /// It is refused if the other managers would lose their quorum. dockerd is started again in any case.
    #[arg(long)]
    pub stop: bool,
    /// Stop dockerd without asking
    #[arg(short, long, requires = "stop")]
    pub yes: bool,
    /// Accept the losses for which this value was printed
    #[arg(long, value_name = "backup=VALUE", requires = "yes")]
    pub confirm: Vec<String>,
    /// Data root of dockerd, for when it is down
    ///
    /// The default is the one in daemon.json. A running dockerd is asked instead.
    #[arg(long, value_name = "PATH")]
    pub data_root: Option<PathBuf>,
    /// Where the engine is.
    #[command(flatten)]
    pub source: Source,
    /// Where receipts are.
    #[command(flatten)]
    pub receipts: Receipts,
}

/// Arguments of `restore`.
#[derive(Clone, Debug, Args)]
pub struct Restore {
    /// File that `backup` wrote
    #[arg(value_name = "FILE")]
    pub file: PathBuf,
    /// Address of this host that the other nodes reach
    ///
    /// The default is the address in the backup, if this host has it.
    #[arg(long, value_name = "ADDRESS")]
    pub advertise_addr: Option<String>,
    /// Address of a manager that is permanently lost
    ///
    /// Needed if its host still answers, or if there is no route to it. Repeatable.
    #[arg(long, value_name = "ADDRESS")]
    pub lost: Vec<String>,
    /// Read the unlock key from standard input
    #[arg(long)]
    pub key_stdin: bool,
    /// Verify the file and show the plan; change nothing
    #[arg(long)]
    pub dry_run: bool,
    /// Do not ask; needs --confirm
    #[arg(short, long)]
    pub yes: bool,
    /// Allow it with --yes: restore=HOSTNAME
    #[arg(long, value_name = "restore=NODE")]
    pub confirm: Vec<String>,
    /// Data root of dockerd, for when it is down
    ///
    /// The default is the one in daemon.json. A running dockerd is asked instead.
    #[arg(long, value_name = "PATH")]
    pub data_root: Option<PathBuf>,
    /// Where the engine is.
    #[command(flatten)]
    pub source: Source,
    /// Where receipts are.
    #[command(flatten)]
    pub receipts: Receipts,
}
