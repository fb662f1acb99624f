//! Identifies the node's operating system, kernel, hostname and time zone.

use crate::host::files::{collect_file, read, read_in, unmounted_gap};
use crate::{Artifact, ArtifactLocation, Session};
use jiff::tz::TimeZone;
use std::path::Path;
use swarm_facts::bundle::ArtifactStatus;
use swarm_facts::host::OsRelease;
use swarm_facts::{Timestamp, artifact};

/// The name of a host whose hostname is unknown.
pub(crate) const UNKNOWN_HOSTNAME: &str = "unknown";

/// The operating system, the kernel and the name of the node.
pub(crate) async fn collect_os_release(session: &Session) -> Vec<Artifact> {
    let mut place = ArtifactLocation::of::<artifact::OsRelease>("/etc/os-release");
    let mut file = collect_file::<artifact::OsRelease>(session, Path::new("/etc/os-release")).await;
    if file.entry.status == ArtifactStatus::Absent {
        file = collect_file::<artifact::OsRelease>(session, Path::new("/usr/lib/os-release")).await;
    }

    // A container without the node's file still shares its kernel, so that part is worth collecting.
    let is_unmounted = unmounted_gap(session, Path::new("/etc/os-release")).is_some();
    if let ArtifactStatus::Failed { .. } = &file.entry.status
        && !is_unmounted
    {
        return vec![file];
    }

    place.origin = file.entry.origin;
    let text = String::from_utf8_lossy(file.content.as_deref().unwrap_or_default()).into_owned();
    vec![place.collected_as_json(&operating_system(&text, &session.options.root))]
}

/// The hostname of the system with this root directory.
pub(crate) fn hostname(root: &Path) -> String {
    if root == Path::new("/") {
        return nix::unistd::gethostname()
            .unwrap_or_default()
            .to_string_lossy()
            .into_owned();
    }

    let file = read_in(root, Path::new("/etc/hostname")).ok().flatten();
    let text = file
        .map(|read| String::from_utf8_lossy(&read.content).into_owned())
        .unwrap_or_default();
    text.lines()
        .map(str::trim)
        .find(|line| !line.is_empty() && !line.starts_with('#'))
        .unwrap_or(UNKNOWN_HOSTNAME)
        .into()
}

/// Returns the UTC offset in seconds from `/etc/localtime` below `root`, or from this machine's if `root` lacks the file.
///
/// `TimeZone::system` would search the zone database for the zone's name, which takes milliseconds.
pub(crate) fn utc_offset(root: &Path, at: Timestamp) -> i32 {
    let zone = |root: &Path| {
        let file = read_in(root, Path::new("/etc/localtime")).ok()??;
        TimeZone::tzif("local", &file.content).ok()
    };
    zone(root)
        .or_else(|| zone(Path::new("/")))
        .map_or(0, |zone| zone.to_offset(at).seconds())
}

fn operating_system(text: &str, root: &Path) -> OsRelease {
    let mut os = OsRelease {
        hostname: hostname(root),
        pretty_name: os_release_value(text, "PRETTY_NAME"),
        id: os_release_value(text, "ID"),
        id_like: os_release_value(text, "ID_LIKE")
            .split_whitespace()
            .map(str::to_owned)
            .collect(),
        kernel: String::new(),
        in_container: in_container(),
        container: None,
        kernel_replaced: None,
        machine_digest: None,
    };

    let is_running_system = root == Path::new("/");
    if is_running_system {
        if let Ok(uname) = nix::sys::utsname::uname() {
            os.kernel = uname.release().to_string_lossy().into_owned();
        }
        os.container = container_manager();
        os.kernel_replaced = kernel_replaced(root);
        os.machine_digest = machine_digest();
    }
    os
}

fn os_release_value(text: &str, key: &str) -> String {
    let value = text
        .lines()
        .rev()
        .find_map(|line| line.trim().strip_prefix(key)?.strip_prefix('='));
    value.map(unquote).unwrap_or_default()
}

/// A short digest of the machine ID, because the ID itself is confidential (machine-id(5)).
fn machine_digest() -> Option<String> {
    const MACHINE_ID_DIGITS: usize = 32;
    const DIGEST_DIGITS: usize = 16;
    let file = read(Path::new("/etc/machine-id")).ok()??;
    let id = file.content.trim_ascii();
    if id.len() != MACHINE_ID_DIGITS {
        return None;
    }
    Some(
        swarm_os::sha256::of([b"swarm-doctor ", id].concat())
            .chars()
            .take(DIGEST_DIGITS)
            .collect(),
    )
}

/// Unquotes a value of os-release as a shell does.
fn unquote(value: &str) -> String {
    let quote = value.chars().next().filter(|c| ['"', '\''].contains(c));
    let inner = quote
        .and_then(|quote| value.strip_prefix(quote)?.strip_suffix(quote))
        .unwrap_or(value);
    if quote == Some('\'') {
        return inner.to_owned();
    }

    let mut unescaped = String::new();
    let mut chars = inner.chars();
    while let Some(char) = chars.next() {
        if char == '\\' {
            unescaped.extend(chars.next());
        } else {
            unescaped.push(char);
        }
    }
    unescaped
}

/// Whether this process is outside the initial pid namespace, which has a fixed inode number.
fn in_container() -> bool {
    const PROC_PID_INIT_INO: u32 = 0xEFFF_FFFC;
    let initial = format!("pid:[{PROC_PID_INIT_INO}]");
    std::fs::read_link("/proc/self/ns/pid").is_ok_and(|namespace| namespace != Path::new(&initial))
}

/// The container manager that started the system, such as `lxc`, as systemd and process 1 record it.
fn container_manager() -> Option<String> {
    let recorded = std::fs::read_to_string("/run/systemd/container").unwrap_or_default();
    if !recorded.trim().is_empty() {
        return Some(recorded.trim().to_owned());
    }

    let environment = std::fs::read("/proc/1/environ").unwrap_or_default();
    let mut variables = environment.split(|byte| *byte == 0);
    if let Some(name) = variables.find_map(|variable| variable.strip_prefix(b"container=")) {
        return (!name.is_empty()).then(|| String::from_utf8_lossy(name).into_owned());
    }

    // OpenVZ has `/proc/vz` on the host and in its guests, but `/proc/bc` only on the host.
    let is_openvz_guest = Path::new("/proc/vz").exists() && !Path::new("/proc/bc").exists();
    is_openvz_guest.then(|| "openvz".to_owned())
}

/// Whether a package update has removed the modules of the running kernel. Returns `None` if the kernel loads no modules, or if
/// the system has none at all, as in a container.
fn kernel_replaced(root: &Path) -> Option<bool> {
    if !root.join("proc/modules").exists() {
        return None;
    }

    let release = std::fs::read_to_string(root.join("proc/sys/kernel/osrelease")).ok()?;
    let modules = root.join("lib/modules");
    let kernels = std::fs::read_dir(&modules).ok()?;
    if modules.join(release.trim()).exists() {
        return Some(false);
    }
    let has_other_kernel = kernels
        .flatten()
        .any(|entry| entry.path().join("modules.dep").exists());
    has_other_kernel.then_some(true)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_kernel_without_its_module_directory_was_replaced() {
        let root = tempfile::tempdir().unwrap();
        let put = |path: &str, text: &str| {
            let path = root.path().join(path);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, text).unwrap();
        };
        put("proc/sys/kernel/osrelease", "6.1.0-9-amd64\n");
        assert_eq!(kernel_replaced(root.path()), None);
        put("proc/modules", "");
        assert_eq!(kernel_replaced(root.path()), None);
        put("lib/modules/6.1.0-10-amd64/modules.dep", "");
        assert_eq!(kernel_replaced(root.path()), Some(true));
        put("lib/modules/6.1.0-9-amd64/modules.dep", "");
        assert_eq!(kernel_replaced(root.path()), Some(false));
    }

    #[test]
    fn reads_os_release() {
        let text = "NAME=x\nID=rocky\nID_LIKE=\"rhel centos fedora\"\nPRETTY_NAME='Rocky 9'\nBUILD_ID=\"a\\$b\"\n";
        let os = operating_system(text, Path::new("/"));
        assert_eq!(
            (os.id.as_str(), os.pretty_name.as_str()),
            ("rocky", "Rocky 9")
        );
        assert_eq!(os.id_like, ["rhel", "centos", "fedora"]);
        assert!(!os.kernel.is_empty() && !os.hostname.is_empty());
        assert_eq!(unquote("\"a\\$b\""), "a$b");
        assert_eq!(operating_system("", Path::new("/nonexistent")).kernel, "");
    }
}
