//! The data of a service that stays on its node.

use std::path::Path;
use swarm_facts::service::{Mount, Service};

/// Paths that serve the same purpose on each node.
const SYSTEM: [&str; 8] = [
    "/dev",
    "/etc/localtime",
    "/etc/timezone",
    "/proc",
    "/run",
    "/sys",
    "/var/lib/docker",
    "/var/run",
];

/// Where the data is; the more certain loss sorts last.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum LocalData<'a> {
    /// A folder or a disk of the node, behind which there may be shared storage.
    Path(&'a str),
    /// A volume in the data root of the engine.
    Volume(&'a str),
}

/// The data that a task of the service is most certain to lose on another node.
pub(super) fn local_data(service: &Service) -> Option<LocalData<'_>> {
    service.mounts.iter().filter_map(behind_mount).max()
}

fn behind_mount(mount: &Mount) -> Option<LocalData<'_>> {
    match (mount.kind.as_str(), mount.driver.as_str()) {
        ("bind", _) => in_folder(&mount.source),
        ("volume", "" | "local") => behind_volume(mount),
        _ => None,
    }
}

/// The driver `local` passes its options `device`, `type` and `o` to mount(2).
fn behind_volume(mount: &Mount) -> Option<LocalData<'_>> {
    let Some(device) = mount.options.get("device") else {
        // A volume without a name does not outlive its task on any node.
        return (!mount.source.is_empty()).then_some(LocalData::Volume(&mount.source));
    };
    let option = |name: &str| mount.options.get(name).map_or("", String::as_str);
    if option("o")
        .split(',')
        .any(|flag| matches!(flag, "bind" | "rbind"))
    {
        return in_folder(device);
    }
    let names_server = device.contains(":/") || device.starts_with("//");
    let is_remote =
        names_server || matches!(option("type"), "nfs" | "nfs4" | "cifs" | "smb3" | "ceph");
    (!is_remote && option("type") != "tmpfs").then_some(LocalData::Path(device))
}

fn in_folder(path: &str) -> Option<LocalData<'_>> {
    let is_system = path == "/"
        || SYSTEM
            .iter()
            .any(|folder| Path::new(path).starts_with(folder));
    (!is_system).then_some(LocalData::Path(path))
}
