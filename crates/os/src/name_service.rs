//! Looks up hosts and users, also in the static binary.
//!
//! A static glibc would load the host's modules for `sss`, `systemd` or `myhostname`, which belong to another glibc and crash
//! it (rust-lang/rust#100711). So the static binary asks only the files and DNS itself, and leaves the rest to the host's `getent`.

use nix::unistd::{Uid, User};
use std::io::{self, Read as _};
use std::net::{IpAddr, ToSocketAddrs as _};
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

const IS_STATIC_GLIBC: bool = cfg!(all(target_env = "gnu", target_feature = "crt-static"));

const GETENT: &str = "/usr/bin/getent";
const GETENT_TIMEOUT: Duration = Duration::from_secs(3);
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// A user of this host or of its directory service.
#[derive(Debug, PartialEq, Eq)]
pub struct Account {
    pub name: String,
    pub uid: u32,
    /// The ID of the primary group.
    pub gid: u32,
    pub home: PathBuf,
}

/// Keeps a static glibc from loading modules. A program calls it before its first lookup, and before it starts a thread.
pub fn load_no_modules() {
    #[cfg(all(target_env = "gnu", target_feature = "crt-static"))]
    #[expect(unsafe_code, reason = "no crate wraps this function of glibc")]
    {
        use std::ffi::{c_char, c_int};
        unsafe extern "C" {
            fn __nss_configure_lookup(database: *const c_char, services: *const c_char) -> c_int;
        }

        // The services `files` and `dns` are part of glibc itself from 2.34 on.
        let built_in = [
            (c"hosts", c"files dns"),
            (c"passwd", c"files"),
            (c"group", c"files"),
            (c"initgroups", c"files"),
            (c"services", c"files"),
            (c"protocols", c"files"),
        ];
        for (database, services) in built_in {
            // SAFETY: both strings are static and end with a zero byte.
            unsafe { __nss_configure_lookup(database.as_ptr(), services.as_ptr()) };
        }
    }
}

/// Resolves a name as the other programs of this host do. This call blocks.
///
/// # Errors
/// If no source knows the name.
pub fn addresses(name: &str) -> io::Result<Vec<IpAddr>> {
    match (name, 0).to_socket_addrs() {
        Ok(found) => Ok(found.map(|addr| addr.ip()).collect()),
        Err(error) => {
            let found = parse_addresses(&run_getent("ahosts", name).unwrap_or_default());
            if found.is_empty() {
                Err(error)
            } else {
                Ok(found)
            }
        }
    }
}

pub fn user_by_id(uid: u32) -> Option<Account> {
    match User::from_uid(Uid::from_raw(uid)) {
        Ok(Some(user)) => Some(user.into()),
        _ => parse_account(&run_getent("passwd", &uid.to_string())?),
    }
}

pub fn user_by_name(name: &str) -> Option<Account> {
    match User::from_name(name) {
        Ok(Some(user)) => Some(user.into()),
        _ => parse_account(&run_getent("passwd", name)?),
    }
}

impl From<User> for Account {
    fn from(user: User) -> Self {
        Self {
            name: user.name,
            uid: user.uid.as_raw(),
            gid: user.gid.as_raw(),
            home: user.dir,
        }
    }
}

/// Returns the output of `getent`, or `None` if it cannot be run. A dynamic binary gets `None` too, because it has already
/// asked all modules itself.
fn run_getent(database: &str, key: &str) -> Option<String> {
    if !IS_STATIC_GLIBC {
        return None;
    }

    #[expect(
        clippy::disallowed_methods,
        reason = "only a program of the host can load its modules, and this one only reads"
    )]
    let mut command = Command::new(GETENT);
    command.args(["--", database, key]);
    command
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::null());
    let mut getent = command.spawn().ok()?;

    let deadline = Instant::now() + GETENT_TIMEOUT;
    while getent.try_wait().ok()?.is_none() {
        if Instant::now() >= deadline {
            getent.kill().ok()?;
        }
        std::thread::sleep(POLL_INTERVAL);
    }

    let mut answer = String::new();
    getent.stdout?.read_to_string(&mut answer).ok()?;
    Some(answer)
}

/// `getent ahosts` prints each address once for each type of socket.
fn parse_addresses(answer: &str) -> Vec<IpAddr> {
    let first_words = answer
        .lines()
        .filter_map(|line| line.split_whitespace().next());
    let mut found: Vec<IpAddr> = first_words.filter_map(|word| word.parse().ok()).collect();
    found.dedup();
    found
}

fn parse_account(answer: &str) -> Option<Account> {
    let fields: Vec<&str> = answer.lines().next()?.split(':').collect();
    let [name, _password, uid, gid, _comment, home, _shell] = fields[..] else {
        return None;
    };
    Some(Account {
        name: name.to_owned(),
        uid: uid.parse().ok()?,
        gid: gid.parse().ok()?,
        home: home.into(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_answers_of_getent_are_understood() {
        let hosts = "192.0.2.7       STREAM node7\n192.0.2.7       DGRAM  \nfe80::1 STREAM\n";
        let found: Vec<String> = parse_addresses(hosts)
            .iter()
            .map(IpAddr::to_string)
            .collect();
        assert_eq!(found, ["192.0.2.7", "fe80::1"]);

        let account =
            parse_account("ops@corp.example:*:1804001:1804000:Ops:/home/ops:/bin/bash\n").unwrap();
        assert_eq!(
            (account.uid, account.gid, account.home),
            (1_804_001, 1_804_000, "/home/ops".into())
        );
        assert_eq!(parse_account(""), None);
    }
}
