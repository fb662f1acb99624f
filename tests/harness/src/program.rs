//! Starts programs outside a lab, in namespaces where they see nothing of this host.

use std::process::{Command, ExitStatus};

/// Exit status and output of a program.
#[derive(Clone, Debug)]
pub struct Output {
    /// The exit status.
    pub status: ExitStatus,
    /// Standard output; invalid UTF-8 is replaced.
    pub stdout: String,
    /// Standard error; invalid UTF-8 is replaced.
    pub stderr: String,
}

impl Output {
    /// Whether the exit code is zero.
    #[must_use]
    pub fn success(&self) -> bool {
        self.status.success()
    }
}

/// A command that runs a program in new namespaces. The program ends with the command. Of the environment it inherits only
/// `PATH`: the locale, the time zone, `DOCKER_HOST` or `SUDO_UID` of a developer would change what it does.
pub fn isolated(program: impl AsRef<std::ffi::OsStr>) -> Command {
    let mut unshare = Command::new("unshare");
    unshare
        .env_clear()
        .env("PATH", std::env::var_os("PATH").unwrap_or_default());
    unshare.env("LC_ALL", "C.UTF-8").env("TZ", "UTC");
    if !rustix::process::geteuid().is_root() {
        unshare.args(["--user", "--map-root-user"]);
    }
    unshare.args(["--net", "--pid", "--fork", "--kill-child", "--mount-proc"]);
    unshare.arg(program);
    unshare
}
