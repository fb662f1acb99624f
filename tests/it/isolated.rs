//! Starts the program outside a lab: in a pid and a network namespace of its own, where it sees nothing of this host.

use std::process::Command;

/// A command that runs a program in new namespaces. The program ends with the command. Of the environment it inherits only
/// `PATH`: the locale, the time zone, `DOCKER_HOST` or `SUDO_UID` of a developer would change what it does.
pub(crate) fn isolated(program: &str) -> Command {
    #[expect(clippy::disallowed_methods, reason = "the program itself is tested")]
    let mut unshare = Command::new("unshare");
    unshare
        .env_clear()
        .env("PATH", std::env::var_os("PATH").unwrap_or_default());
    unshare.env("LC_ALL", "C.UTF-8").env("TZ", "UTC");
    if !nix::unistd::geteuid().is_root() {
        unshare.args(["--user", "--map-root-user"]);
    }
    unshare.args([
        "--net",
        "--pid",
        "--fork",
        "--kill-child",
        "--mount-proc",
        program,
    ]);
    unshare
}

/// The doctor in new namespaces.
pub(crate) fn doctor() -> Command {
    isolated(env!("CARGO_BIN_EXE_swarm-doctor"))
}
