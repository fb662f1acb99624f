//! Commands that change the owner or the mode of files in a mount.
//!
//! They run in a container that has only that mount. A program can plant a symbolic link in its own folder, and on the node the
//! link could lead anywhere.

use crate::shell_quote;
use catalogue::claim::Mounted;
use facts::service::{Mount, Service};
use std::path::Path;

/// Folders of the node whose owners and modes must stay.
const SYSTEM_FOLDERS: &[&str] = &[
    "/bin",
    "/boot",
    "/dev",
    "/etc",
    "/lib",
    "/lib64",
    "/proc",
    "/run",
    "/sbin",
    "/sys",
    "/usr",
    "/var/lib/containerd",
    "/var/lib/docker",
    "/var/lib/dpkg",
    "/var/lib/rpm",
    "/var/lib/swarm-doctor",
    "/var/lib/systemd",
    "/var/log",
    "/var/run",
    "/var/snap/docker",
    "/var/spool",
];

/// Where the container of such a command has the mount.
const MOUNT_POINT: &str = "/mounted";

/// Whether a mount holds only the data of its service. `data_roots` are those of the examined engines.
pub(super) fn is_own_data(mount: &Mount, data_roots: &[String]) -> bool {
    // The source may be a template, and `-v` ends it at a colon.
    if mount.source.is_empty() || mount.source.contains("{{") || mount.source.contains(':') {
        return false;
    }
    match mount.kind.as_str() {
        // With options it is a share, or any folder of the node.
        "volume" => mount.options.is_empty(),
        "bind" => {
            let source = Path::new(&mount.source);
            // Not `/srv`, and not a whole home folder.
            let least_depth = if source.starts_with("/home") { 3 } else { 2 };
            let mut protected = SYSTEM_FOLDERS.iter().copied().chain(data_roots.iter().map(String::as_str));
            source.iter().count() > least_depth
                && source.iter().all(|part| part != ".." && part != ".ssh")
                && !protected
                    .any(|folder| source.starts_with(folder) || Path::new(folder).starts_with(source))
        }
        _ => false,
    }
}

/// Gives a folder below the mount point to the user of the service. The image knows the number of that user.
pub(super) fn chown(mount: &Mount, folder: &Path, service: &Service) -> String {
    let user = match service.user.as_str() {
        "" => {
            format!("\"$(docker image inspect -f '{{{{.Config.User}}}}' {})\"", shell_quote(&service.image))
        }
        user => shell_quote(user),
    };
    let path = Path::new(MOUNT_POINT).join(folder).display().to_string();
    format!("{} -R {user} {}", in_container("chown", mount, service), shell_quote(path.trim_end_matches('/')))
}

/// Takes a file away from all but its owner.
pub(super) fn make_private(file: &Mounted<'_>, service: &Service) -> String {
    let Mount { source, .. } = file.mount;
    // The specification names this very file. The line may also have named a mounted folder, which has to stay as it is.
    if file.below().as_os_str().is_empty() {
        return format!("test -f {0} && chmod 600 {0}", shell_quote(source));
    }
    format!("{} go= {}", in_container("chmod", file.mount, service), shell_quote(&file.under(MOUNT_POINT)))
}

fn in_container(program: &str, mount: &Mount, service: &Service) -> String {
    let (volume, image) =
        (shell_quote(&format!("{}:{MOUNT_POINT}", mount.source)), shell_quote(&service.image));
    format!("docker run --rm --network none --user root --entrypoint {program} -v {volume} {image}")
}
