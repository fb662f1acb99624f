//! The name under which ssh knows the key of a host, so that the host can be held to that key at a new address.

use super::account::Account;
use std::process::Stdio;
use tokio::process::Command;

/// The options that accept only the key which `account` knows for `destination`. `None` if ssh cannot read its configuration.
pub(super) async fn demand_key_of(destination: &[String], account: Account) -> Option<Vec<String>> {
    #[expect(
        clippy::disallowed_methods,
        reason = "only ssh knows what its configuration means, and -G connects to nothing"
    )]
    let mut command = Command::new("ssh");
    command.arg("-G").args(destination).stdin(Stdio::null());
    account.apply(&mut command);
    let settings = command.kill_on_drop(true).output().await.ok()?.stdout;

    let name = known_name(&String::from_utf8_lossy(&settings))?;
    let alias = format!("HostKeyAlias={name}");
    let options = ["-o", &alias, "-o", "StrictHostKeyChecking=yes"];
    Some(options.map(str::to_owned).into())
}

/// The name of a host in `known_hosts`, from the output of `ssh -G`.
fn known_name(settings: &str) -> Option<String> {
    let value = |key: &str| {
        let mut lines = settings.lines();
        lines.find_map(|line| line.strip_prefix(key)?.strip_prefix(' '))
    };
    Some(match (value("hostkeyalias"), value("port")?) {
        (Some(alias), _) => alias.to_owned(),
        (None, "22") => value("hostname")?.to_owned(),
        (None, port) => format!("[{}]:{port}", value("hostname")?),
    })
}

#[cfg(test)]
mod tests {
    use super::known_name;

    #[test]
    fn a_key_is_known_by_its_alias_or_by_host_and_port() {
        let name = |more: &str| known_name(&format!("host a\nhostname 192.0.2.3\n{more}")).unwrap();
        assert_eq!(name("port 22\n"), "192.0.2.3");
        assert_eq!(name("port 2222\n"), "[192.0.2.3]:2222");
        assert_eq!(name("port 2222\nhostkeyalias three\n"), "three");
    }
}
