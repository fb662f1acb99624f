//! Detects an engine that is not on this host, so that a fix does not change the wrong files.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use swarm_collect::{self, Options, SocketOwner};

/// The places that fixes write to. This process and dockerd must see the same ones, but a mount can hide each of them.
const SHARED: [&str; 9] = [
    "/etc",
    "/etc/docker",
    "/etc/docker/daemon.json",
    "/etc/firewalld",
    "/etc/modules-load.d",
    "/etc/sysctl.d",
    "/etc/ufw",
    "/var/lib",
    "/var/lib/docker",
];

/// Why changes by this process would not reach the host of the engine. `None` if they would.
pub(super) fn why_foreign(options: &Options) -> Option<String> {
    if options.root != Path::new("/") {
        return Some(format!(
            "the facts come from --root {}",
            options.root.display()
        ));
    }
    let Some(socket) = options.endpoint.local_socket() else {
        return Some(format!("{} may lead to another host", options.endpoint));
    };

    match SocketOwner::of(socket) {
        SocketOwner::OtherPidNamespace => Some(format!(
            "{} is served from another PID namespace",
            socket.display()
        )),
        SocketOwner::Program(name) => Some(format!(
            "{} is served by {name} and not by dockerd: it may be forwarded from another host",
            socket.display()
        )),
        SocketOwner::Engine(pid) => compare_with_dockerd(pid),
        // The socket does not show which process is the engine, so look for a dockerd, which may hang. If none runs, there is
        // nothing to compare, and the host counts as the right one.
        SocketOwner::ServiceManager | SocketOwner::Nobody => {
            compare_with_dockerd(swarm_collect::dockerd()?.pid)
        }
    }
}

/// Describes the difference if dockerd has another network or other files than this process.
/// A namespace or file of dockerd that cannot be read counts as no difference.
fn compare_with_dockerd(pid: u32) -> Option<String> {
    let engine_network = namespace(&pid.to_string(), "net");
    if engine_network.is_some() && engine_network != namespace("self", "net") {
        return Some(format!(
            "dockerd (pid {pid}) runs in another network namespace"
        ));
    }

    let engine_root = PathBuf::from(format!("/proc/{pid}/root"));
    for shared in paths_to_compare(pid) {
        let engine_file = file_id(&engine_root.join(shared.trim_start_matches('/')));
        if engine_file.is_some() && engine_file != file_id(Path::new(&shared)) {
            return Some(format!(
                "{shared} here is not the {shared} of dockerd (pid {pid})"
            ));
        }
    }
    None
}

fn paths_to_compare(pid: u32) -> Vec<String> {
    let process = swarm_collect::dockerd().filter(|process| process.pid == pid);
    let flag = |name| process.as_ref()?.flag(name);
    let config_file = flag("config-file");

    // PID 1 has the mounts of the host.
    let host_mounts = namespace("1", "mnt");
    let doctor_has_host_mounts = namespace("self", "mnt") == host_mounts;
    let engine_has_own_mounts = namespace(&pid.to_string(), "mnt") != host_mounts;
    // An engine with its own mounts, such as the snap, does not see some of the host's folders. Only the paths in its flags
    // are compared then. Without `--config-file` it uses /etc/docker, so the usual places are compared after all.
    let is_confined = config_file.is_some() && doctor_has_host_mounts && engine_has_own_mounts;

    let mut paths = if is_confined {
        Vec::new()
    } else {
        SHARED.to_vec()
    };
    paths.extend(config_file);
    paths.extend(flag("data-root"));
    // A relative path depends on the working directory of dockerd, so it cannot be compared.
    paths
        .into_iter()
        .filter(|path| path.starts_with('/'))
        .map(str::to_owned)
        .collect()
}

fn namespace(process: &str, kind: &str) -> Option<PathBuf> {
    fs::read_link(format!("/proc/{process}/ns/{kind}")).ok()
}

/// The device and the inode of a file.
fn file_id(path: &Path) -> Option<(u64, u64)> {
    let metadata = fs::metadata(path).ok()?;
    Some((metadata.dev(), metadata.ino()))
}
