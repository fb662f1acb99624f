//! Options of examining all nodes of the swarm.

use super::values;
use clap::{Args, ValueEnum};
use std::num::NonZeroUsize;
use std::path::PathBuf;
use std::time::Duration;

/// The default of `--parallel`.
const PARALLEL: NonZeroUsize = NonZeroUsize::new(32).unwrap();

/// Which nodes are examined besides this one, and how they are reached.
#[derive(Clone, Debug, Args)]
#[command(next_help_heading = "All nodes options")]
pub struct Fleet {
    /// Examine all nodes of the swarm and judge them as one
    #[arg(long, conflicts_with = "root", help_heading = "Source options")]
    pub all_nodes: bool,
    /// How the other nodes are reached
    #[arg(
        long,
        value_name = "WAY",
        default_value = "auto",
        hide_short_help = true,
        requires = "all_nodes"
    )]
    pub via: Via,
    /// Only nodes whose name or address matches (repeatable)
    ///
    /// `*` stands for any characters and `?` for one, such as `worker-*`.
    #[arg(long, value_name = "PATTERN", value_parser = glob::Pattern::new, hide_short_help = true, requires = "all_nodes")]
    pub nodes: Vec<glob::Pattern>,
    /// Timeout per node
    #[arg(
        long,
        value_name = "DURATION",
        default_value = "20s",
        value_parser = values::duration,
        hide_short_help = true,
        requires = "all_nodes"
    )]
    pub node_timeout: Duration,
    /// How many nodes are examined at the same time over ssh
    #[arg(long, value_name = "NUMBER", default_value_t = PARALLEL, hide_short_help = true, requires = "all_nodes")]
    pub parallel: NonZeroUsize,
    /// Arguments of ssh, such as 'admin@{addr}'
    ///
    /// The last word is the destination. {addr} is the address of the node, {name} its hostname. The configuration of ssh
    /// applies. The default is {addr}, with the user and the port of an ssh:// address in --host.
    #[arg(
        long,
        value_name = "ARGUMENTS",
        value_parser = parse_ssh_arguments,
        allow_hyphen_values = true,
        hide_short_help = true,
        requires = "all_nodes"
    )]
    pub ssh: Option<SshArguments>,
    /// File with the hosts, one per line, instead of the node list
    #[arg(
        long,
        value_name = "PATH",
        hide_short_help = true,
        requires = "all_nodes"
    )]
    pub hosts: Option<PathBuf>,
    /// Image with this version as its entrypoint, for --via swarm
    #[arg(
        long,
        value_name = "IMAGE",
        hide_short_help = true,
        requires = "all_nodes"
    )]
    pub image: Option<String>,
    /// Send the registry login for --image to the nodes
    #[arg(long, hide_short_help = true, requires = "image")]
    pub with_registry_auth: bool,
    /// Leave the copied program on the nodes for the next run
    #[arg(long, hide_short_help = true, requires = "all_nodes")]
    pub keep: bool,
}

impl Default for Fleet {
    /// This node only.
    fn default() -> Self {
        Self {
            all_nodes: false,
            via: Via::Auto,
            nodes: Vec::new(),
            node_timeout: Duration::from_secs(20),
            parallel: PARALLEL,
            ssh: None,
            hosts: None,
            image: None,
            with_registry_auth: false,
            keep: false,
        }
    }
}

/// How other nodes are reached.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Via {
    /// swarm if --image is given and a manager answers, else ssh
    Auto,
    /// By a service that runs --image once on each node
    Swarm,
    /// With the ssh program of this host
    Ssh,
}

/// The arguments of ssh with placeholders; the last one is the destination.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SshArguments(pub Vec<String>);

impl Default for SshArguments {
    fn default() -> Self {
        Self(vec!["{addr}".to_owned()])
    }
}

/// Parses the arguments of ssh, split as a shell does it.
fn parse_ssh_arguments(text: &str) -> Result<SshArguments, String> {
    let words = shlex::split(text).ok_or("a quote is not closed")?;
    match words.last() {
        Some(last) if last.contains("{addr}") || last.contains("{name}") => Ok(SshArguments(words)),
        _ => Err("the last word is expected to be a destination with {addr} or {name}, such as admin@{addr}"
            .into()),
    }
}
