//! Starts the program outside a lab: in a pid and a network namespace of its own, where it sees nothing of this host.

use std::process::Command;

/// A command that runs a program in new namespaces. The program ends with the command.
pub(crate) fn isolated(program: &str) -> Command {
    #[expect(clippy::disallowed_methods, reason = "the program itself is tested")]
    let mut unshare = Command::new("unshare");
    if !nix::unistd::geteuid().is_root() {
        unshare.args(["--user", "--map-root-user"]);
    }
    unshare.args(["--net", "--pid", "--fork", "--kill-child", "--mount-proc", program]);
    unshare
}

/// The doctor in new namespaces.
pub(crate) fn doctor() -> Command {
    isolated(env!("CARGO_BIN_EXE_swarm-doctor"))
}
