//! Why the swarm component of an engine ends: one row per cause, found by its error.

use regex::Regex;
use std::sync::LazyLock;

/// A known cause. `PLACE` is the path or the listen address in the error.
pub(super) struct ComponentCause {
    /// A part of the error.
    pattern: &'static str,
    /// The state, as it follows "the swarm component does not run: ".
    state: &'static str,
    /// What to do before dockerd is restarted.
    text: &'static str,
    commands: &'static [&'static str],
}

const CAUSES: &[ComponentCause] = &[
    ComponentCause {
        pattern: "address already in use",
        state: "another program listens on PLACE, the port of the managers",
        text: "find the program; stop it or give it another port",
        commands: &["ss -ltnp 'sport = :2377'"],
    },
    ComponentCause {
        pattern: "bind: cannot assign requested address",
        state: "it has to listen on PLACE, which is no address of this host",
        text: "give the host that address again. If the manager advertises another address, it can listen on all addresses \
               instead: stop dockerd, and set ListenAddr to 0.0.0.0:2377 in docker-state.json",
        commands: &[
            "ip -brief addr",
            "ip addr add ADDRESS/PREFIX dev INTERFACE",
            "cat /var/lib/docker/swarm/docker-state.json",
        ],
    },
    ComponentCause {
        pattern: "no space left on device",
        state: "the file system of PLACE is full",
        text: "free space or inodes on that file system",
        commands: &["df -h PLACE", "df -i PLACE"],
    },
    ComponentCause {
        pattern: "read-only file system",
        state: "the file system of PLACE is mounted read-only",
        text: "find out in the kernel log why it is read-only, repair it, and mount it again",
        commands: &["findmnt -T PLACE", "dmesg | grep -iE 'I/O error|remount'"],
    },
    ComponentCause {
        pattern: "permission denied",
        state: "it may not access PLACE",
        text: "find out what denies the access to root: a wrong SELinux label, as after a restored backup, or an immutable file",
        commands: &["ls -lZ PLACE; lsattr -d PLACE", "restorecon -Rv /var/lib/docker/swarm"],
    },
    ComponentCause {
        pattern: "operation not permitted",
        state: "it may not write PLACE, as for an immutable file",
        text: "remove the attribute i (immutable) or a (append only) from the files, and find what set it, such as a hardening script",
        commands: &["lsattr -d PLACE", "chattr -R -ia /var/lib/docker/swarm"],
    },
    ComponentCause {
        pattern: "cannot allocate memory",
        state: "it cannot allocate memory, mostly because worker/tasks.db has grown too large to be mapped",
        text: "if the file has hundreds of MiB, stop dockerd and move it away: the managers send the tasks again; else free memory",
        commands: &["ls -lh /var/lib/docker/swarm/worker/tasks.db", "free -m"],
    },
    ComponentCause {
        pattern: "find local IP address",
        state: "this host had no route to the manager through which it joined the swarm",
        text: "bring up the interface or the route; if that happens late at boot, let dockerd start after it; if the addresses of the \
               nodes changed, restore them, or stop dockerd and set RemoteAddr in docker-state.json to the new address of a manager",
        commands: &["ip route", "cat /var/lib/docker/swarm/docker-state.json"],
    },
    ComponentCause {
        pattern: "certificate has expired or is not yet valid",
        state: "a certificate of the swarm is expired or not yet valid by the clock of this host",
        text: "compare the time here with that of a manager, and synchronise the wrong clock; if a join failed, repeat it",
        commands: &["date -u", "timedatectl set-ntp true"],
    },
];

impl ComponentCause {
    /// The cause that an error names, if it is known.
    pub(super) fn of(error: &str) -> Option<&'static Self> {
        let is_filled = |cause: &Self| !cause.state.contains("PLACE") || place(error).is_some();
        CAUSES.iter().find(|cause| error.contains(cause.pattern) && is_filled(cause))
    }

    /// The state with the place from the error.
    pub(super) fn state(&self, error: &str) -> String {
        fill(self.state, error)
    }

    pub(super) fn text(&self) -> &'static str {
        self.text
    }

    pub(super) fn commands(&self, error: &str) -> Vec<String> {
        self.commands.iter().map(|command| fill(command, error)).collect()
    }
}

fn fill(text: &str, error: &str) -> String {
    text.replace("PLACE", place(error).unwrap_or("PLACE"))
}

/// The listen address in an error, or the path.
pub(super) fn place(error: &str) -> Option<&str> {
    static PLACE: LazyLock<Option<Regex>> =
        LazyLock::new(|| Regex::new(r"listen tcp (?<addr>\S+): |(?<path>/[\w./-]*\w)").ok());
    let found = PLACE.as_ref()?.captures(error)?;
    found.name("addr").or_else(|| found.name("path")).map(|place| place.as_str())
}

#[cfg(test)]
mod tests {
    use super::ComponentCause;

    #[test]
    fn names_the_place_of_the_error() {
        let state =
            |error: &str| ComponentCause::of(error).map(|cause| cause.state(error)).unwrap_or_default();
        assert!(state("cannot allocate memory").contains("tasks.db"));
        assert!(state("could not find local IP address: network is unreachable").contains("no route"));
        assert!(state("x509: certificate has expired or is not yet valid").contains("clock"));
        let listen = "manager stopped: failed to listen on remote API address: listen tcp 0.0.0.0:2377: bind: address already in use";
        assert_eq!(state(listen), "another program listens on 0.0.0.0:2377, the port of the managers");
        let key = "open /var/lib/docker/swarm/certificates/swarm-node.key: permission denied";
        assert_eq!(state(key), "it may not access /var/lib/docker/swarm/certificates/swarm-node.key");
        assert_eq!(state("dial tcp 192.0.2.1:2377: connect: cannot assign requested address"), "");
        assert_eq!(state("manager stopped: context canceled"), "");
    }
}
