//! The requirements of a lab on its host.

use std::env;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result};
use rustix::process::geteuid;

use crate::program::run;

/// The Debian packages that a lab needs on its host.
pub const APT_PACKAGES: [&str; 20] = [
    "docker.io",
    "iptables",
    "iproute2",
    "nftables",
    "firewalld",
    "dbus",
    "ufw",
    "tini",
    "rsyslog",
    "bsdutils",
    "util-linux",
    "mount",
    "hostname",
    "coreutils",
    "openssl",
    "strace",
    "conntrack",
    "ipset",
    "ipvsadm",
    "mmdebstrap",
];

const PROGRAMS: [&str; 23] = [
    "dockerd",
    "docker",
    "containerd",
    "runc",
    "iptables",
    "ip",
    "nft",
    "firewalld",
    "dbus-daemon",
    "ufw",
    "tini",
    "rsyslogd",
    "logger",
    "unshare",
    "nsenter",
    "setsid",
    "pivot_root",
    "mount",
    "hostname",
    "openssl",
    "strace",
    "conntrack",
    "ipset",
];

/// Operations that a kernel or a surrounding container may refuse; each is tried in new namespaces.
const ABILITIES: [(&str, &str); 5] = [
    ("namespaces", "true"),
    (
        "mounts",
        "mount -t tmpfs tmpfs /mnt && mount -t sysfs sysfs /mnt",
    ),
    (
        "overlay mounts",
        "mount -t tmpfs tmpfs /mnt && cd /mnt && mkdir a b c d && \
         mount -t overlay -o lowerdir=a,upperdir=b,workdir=c overlay d",
    ),
    (
        "a bridge with veth pairs",
        "ip link add br0 type bridge && ip link add veth0 type veth peer name veth1 && \
         ip link set veth0 master br0",
    ),
    ("VXLAN", "ip link add vxlan0 type vxlan id 1 dstport 4789"),
];

/// The missing requirements of a lab on this host; empty if a lab can run.
#[must_use]
pub fn missing() -> Vec<String> {
    if !geteuid().is_root() {
        return vec!["not root".to_owned()];
    }
    let absent = PROGRAMS.iter().filter(|name| !is_installed(name));
    let mut reasons: Vec<String> = absent.map(|name| format!("no {name}")).collect();
    if reasons.is_empty() {
        let spaces = [
            "--net", "--mount", "--uts", "--ipc", "--pid", "--fork", "sh", "-euc",
        ];
        for (what, script) in ABILITIES {
            if let Err(error) = run(Command::new("unshare").args(spaces).arg(script)) {
                reasons.push(format!("no {what}: {error:#}"));
            }
        }
    }
    reasons
}

/// What else is missing for a lab with systemd.
#[must_use]
pub fn missing_for_servers() -> Option<String> {
    (!is_installed("mmdebstrap")).then(|| "no mmdebstrap".to_owned())
}

pub(crate) fn is_installed(program: &str) -> bool {
    env::split_paths(&env::var_os("PATH").unwrap_or_default())
        .any(|dir| dir.join(program).is_file())
}

/// Whether the kernel has IPVS, which VIPs and the routing mesh need.
#[must_use]
pub fn balances() -> bool {
    Path::new("/proc/net/ip_vs").exists()
        || run(Command::new("modprobe").args(["--dry-run", "ip_vs"])).is_ok()
}

/// Whether the kernel accepts a security association for ESP, which encrypted overlays need.
///
/// # Errors
/// If `unshare` does not start.
pub fn encrypts() -> Result<bool> {
    let add = "ip xfrm state add src 192.0.2.1 dst 192.0.2.2 proto esp spi 1 enc cbc(aes) 0x00112233445566778899aabbccddeeff";
    let output = Command::new("unshare")
        .arg("--net")
        .args(add.split(' '))
        .output();
    Ok(output.context("failed to start unshare")?.status.success())
}
