//! Runs iptables, nft, firewall-cmd or ufw.

use super::to_argv;
use crate::context::FixContext;
use crate::error::Result;
use std::time::Duration;

/// The time limit of one program; firewalld writes and loads its rules before it answers.
const COMMAND_TIMEOUT: Duration = Duration::from_secs(30);

pub(super) fn run(argv: &[String], context: &FixContext<'_>) -> Result<String> {
    context.system.run(argv, COMMAND_TIMEOUT)
}

/// The command that lists ufw's rules, in the form of the commands that add them.
pub(super) fn ufw_list_command() -> Vec<String> {
    to_argv(&["ufw", "show", "added"])
}
