//! The local user that ssh runs as. Under sudo, the keys, known hosts and configuration are usually those of the invoking user.

use nix::unistd::geteuid;
use std::ffi::{OsStr, OsString};
use std::os::unix::ffi::OsStrExt as _;
use swarm_os::name_service::user_by_id;
use tokio::process::Command;

/// The most processes between the user's shell and this one: sudo twice, a root shell, a script, the docker command.
const MAX_ANCESTORS: usize = 8;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Account {
    /// The user of this process.
    Own,
    /// The user who ran sudo. ssh gives up root, because that user's configuration can start programs.
    Invoking { uid: u32, gid: u32 },
}

impl Account {
    /// The accounts to try, the more promising one first.
    pub(super) fn candidates() -> Vec<Self> {
        match Self::caller_of_sudo() {
            None => vec![Self::Own],
            Some(caller) if root_has_ssh_files() => vec![Self::Own, caller],
            Some(caller) => vec![caller, Self::Own],
        }
    }

    fn caller_of_sudo() -> Option<Self> {
        let uid = std::env::var("SUDO_UID").ok()?.parse().ok()?;
        let gid = std::env::var("SUDO_GID").ok()?.parse().ok()?;
        let has_become_root = uid != 0 && geteuid().is_root();
        if !has_become_root {
            return None;
        }
        Some(Self::Invoking { uid, gid })
    }

    pub(super) fn name(self) -> String {
        let uid = match self {
            Self::Own => geteuid().as_raw(),
            Self::Invoking { uid, .. } => uid,
        };
        user_by_id(uid).map_or_else(|| format!("user {uid}"), |user| user.name)
    }

    /// Makes a command run as this user.
    pub(super) fn apply(self, command: &mut Command) {
        let Self::Invoking { uid, gid } = self else {
            return;
        };
        command.uid(uid).gid(gid);

        // ssh finds its files without these variables, but a ProxyCommand may not.
        if let Some(user) = user_by_id(uid) {
            command
                .env("HOME", user.home)
                .env("USER", &user.name)
                .env("LOGNAME", &user.name);
        }

        if let Some(socket) = std::env::var_os("SSH_AUTH_SOCK").or_else(agent_before_sudo) {
            command.env("SSH_AUTH_SOCK", socket);
        }
    }
}

/// Whether root has a key or a configuration for ssh.
fn root_has_ssh_files() -> bool {
    let Some(files) = user_by_id(0).and_then(|root| root.home.join(".ssh").read_dir().ok()) else {
        return false;
    };
    files
        .flatten()
        .map(|file| file.file_name())
        .any(|name| name == "config" || name.as_bytes().starts_with(b"id_"))
}

/// The socket of the invoking user's agent. sudo does not pass the variable on, but has it in its own environment.
fn agent_before_sudo() -> Option<OsString> {
    let sudo = crate::sudo::find_sudo_ancestor(MAX_ANCESTORS)?;
    let environment = std::fs::read(format!("/proc/{sudo}/environ")).ok()?;
    let socket = environment
        .split(|byte| *byte == 0)
        .find_map(|variable| variable.strip_prefix(b"SSH_AUTH_SOCK="))?;
    Some(OsStr::from_bytes(socket).to_owned())
}
