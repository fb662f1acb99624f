//! Commands that read files in a mount, or change their owner or mode.
//!
//! They run in a container that has only that mount. A program can plant a symbolic link in its own folder, and on the node the
//! link could lead anywhere.

use crate::shell_quote;
use std::path::Path;
use swarm_catalogue::claim::Mounted;
use swarm_facts::service::{Mount, Service};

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
    if !has_plain_source(mount) {
        return false;
    }
    match mount.kind.as_str() {
        // With options it is a share, or any folder of the node.
        "volume" => mount.options.is_empty(),
        "bind" => {
            let source = Path::new(&mount.source);
            // Not `/srv`, and not a whole home folder.
            let least_depth = if source.starts_with("/home") { 3 } else { 2 };
            let mut protected = SYSTEM_FOLDERS
                .iter()
                .copied()
                .chain(data_roots.iter().map(String::as_str));
            source.iter().count() > least_depth
                && source.iter().all(|part| part != ".." && part != ".ssh")
                && !protected.any(|folder| {
                    source.starts_with(folder) || Path::new(folder).starts_with(source)
                })
        }
        _ => false,
    }
}

/// The source may be a template, and `-v` ends it at a colon.
fn has_plain_source(mount: &Mount) -> bool {
    !(mount.source.is_empty() || mount.source.contains("{{") || mount.source.contains(':'))
}

/// The other services whose data lies in a mount or around it, each with the source that it mounts. Left out are those that have the
/// same user, and those that mount a whole part of the node, as monitors do.
pub(super) fn neighbours<'a>(
    mount: &Mount,
    service: &Service,
    all: &'a [Service],
) -> Vec<(&'a str, &'a Path)> {
    let own = Path::new(&mount.source);
    let mut found = Vec::new();
    for other in all {
        if other.id == service.id || !other.user.is_empty() && other.user == service.user {
            continue;
        }
        for its in &other.mounts {
            // A volume can be a folder of the node.
            let device = if mount.kind == "bind" {
                its.options.get("device")
            } else {
                None
            };
            let source = Path::new(device.unwrap_or(&its.source));
            if source.starts_with(own) || own.starts_with(source) && is_own_data(its, &[]) {
                found.push((other.name.as_str(), source));
            }
        }
    }
    found
}

/// What gets a new owner.
#[derive(Clone, Copy)]
pub(super) enum Extent {
    FolderAlone,
    WithContents,
}

/// Gives a folder below the mount point to the user of the service. The image knows the number of that user.
pub(super) fn chown(mount: &Mount, folder: &Path, extent: Extent, service: &Service) -> String {
    let user = match service.user.as_str() {
        "" => {
            format!(
                "\"$(docker image inspect -f '{{{{.Config.User}}}}' {})\"",
                shell_quote(&service.image)
            )
        }
        user => shell_quote(user),
    };
    let path = Path::new(MOUNT_POINT).join(folder).display().to_string();
    let option = match extent {
        Extent::FolderAlone => "-h",
        Extent::WithContents => "-R",
    };
    format!(
        "{} {option} {user} {}",
        in_container("chown", mount, service),
        shell_quote(path.trim_end_matches('/'))
    )
}

/// Takes a file away from all but its owner.
pub(super) fn make_private(file: &Mounted<'_>, service: &Service) -> String {
    let Mount { source, .. } = file.mount;
    // The specification names this very file. The line may also have named a mounted folder, which has to stay as it is.
    if file.below().as_os_str().is_empty() {
        return format!("test -f {0} && chmod 600 {0}", shell_quote(source));
    }
    format!(
        "{} go= {}",
        in_container("chmod", file.mount, service),
        shell_quote(&file.under(MOUNT_POINT))
    )
}

/// Prints lines of a file in a bind mount with these options of sed; `None` where no command can name the mount. The image gets no
/// access that its service lacks.
pub fn print_lines(file: &Mounted<'_>, options: &str, service: &Service) -> Option<String> {
    if !has_plain_source(file.mount) {
        return None;
    }
    // A container cannot replace its mount point with a link.
    if file.below().as_os_str().is_empty() {
        return Some(format!("sed {options} {}", shell_quote(&file.mount.source)));
    }
    let user = match service.user.as_str() {
        "" => String::new(),
        user => format!(" --user {}", shell_quote(user)),
    };
    let volume = shell_quote(&format!("{}:{MOUNT_POINT}:ro", file.mount.source));
    let (image, path) = (
        shell_quote(&service.image),
        shell_quote(&file.under(MOUNT_POINT)),
    );
    Some(format!(
        "docker run --rm --network none{user} --entrypoint sed -v {volume} {image} {options} {path}"
    ))
}

/// Lets the program that a specification names be executed; `None` where no command is safe.
pub fn make_executable(file: &Mounted<'_>, service: &Service) -> Option<String> {
    let can_plant_link = !file.mount.read_only && !file.below().as_os_str().is_empty();
    if !can_plant_link {
        return Some(format!(
            "chmod +x {}",
            shell_quote(&file.under(&file.mount.source))
        ));
    }
    let path = shell_quote(&file.under(MOUNT_POINT));
    is_own_data(file.mount, &[])
        .then(|| format!("{} +x {path}", in_container("chmod", file.mount, service)))
}

fn in_container(program: &str, mount: &Mount, service: &Service) -> String {
    let (volume, image) = (
        shell_quote(&format!("{}:{MOUNT_POINT}", mount.source)),
        shell_quote(&service.image),
    );
    format!("docker run --rm --network none --user root --entrypoint {program} -v {volume} {image}")
}
