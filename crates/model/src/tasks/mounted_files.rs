//! Commands that read files in a mount, or change their owner or mode.
//!
//! The commands run in a container that has only that mount. This matters because a program can plant a symbolic link in its own
//! folder, and on the node that link could lead anywhere.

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

/// Whether a mount holds only the data of its service. `data_roots` are the examined engines' own folders, such as
/// `/var/lib/docker`, which a bind mount must not overlap.
pub(super) fn is_own_data(mount: &Mount, data_roots: &[String]) -> bool {
    if !has_plain_source(mount) {
        return false;
    }
    match mount.kind.as_str() {
        // With options, a volume may be a network share or any folder of the node.
        "volume" => mount.options.is_empty(),
        "bind" => is_data_folder(Path::new(&mount.source), data_roots),
        _ => false,
    }
}

fn is_data_folder(folder: &Path, data_roots: &[String]) -> bool {
    // Neither a top-level folder such as `/srv` nor a whole home folder qualifies. `/` is a component too, so `/srv` has depth 2.
    let max_shared_depth = if folder.starts_with("/home") { 3 } else { 2 };
    let is_deep_enough = folder.iter().count() > max_shared_depth;
    let has_unsafe_part = folder.iter().any(|part| part == ".." || part == ".ssh");
    let overlaps_system = SYSTEM_FOLDERS
        .iter()
        .map(Path::new)
        .chain(data_roots.iter().map(Path::new))
        .any(|protected| folder.starts_with(protected) || protected.starts_with(folder));

    is_deep_enough && !has_unsafe_part && !overlaps_system
}

/// Whether `docker run -v` can take the source. It expands no template, and ends the source at a colon.
fn has_plain_source(mount: &Mount) -> bool {
    !(mount.source.is_empty() || mount.source.contains("{{") || mount.source.contains(':'))
}

/// The other services whose data lies inside or around a mount, each with the source that it mounts.
pub(super) fn services_sharing<'a>(
    mount: &Mount,
    service: &Service,
    services: &'a [Service],
) -> Vec<(&'a str, &'a Path)> {
    let folder = Path::new(&mount.source);
    let mut found = Vec::new();
    for other in services {
        // A change of owner does no harm to a service with the same user.
        let has_same_user = !other.user.is_empty() && other.user == service.user;
        if other.id == service.id || has_same_user {
            continue;
        }

        for other_mount in &other.mounts {
            // The other service may mount the same folder of the node through a volume whose option `device` names it.
            let device = if mount.kind == "bind" {
                other_mount.options.get("device")
            } else {
                None
            };
            let source = Path::new(device.unwrap_or(&other_mount.source));
            let is_inside = source.starts_with(folder);
            // A mount further up counts only if it is a data folder. A monitoring agent that mounts `/`, for example, does not.
            let is_around = folder.starts_with(source) && is_own_data(other_mount, &[]);
            if is_inside || is_around {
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

/// Gives a folder below the mount point to the service's user, whose name the image resolves.
pub(super) fn chown_command(
    mount: &Mount,
    folder: &Path,
    extent: Extent,
    service: &Service,
) -> String {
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
    // With `-h`, chown changes a symbolic link itself, and not its target.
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

/// Makes a file accessible only to its owner.
pub(super) fn make_private(file: &Mounted<'_>, service: &Service) -> String {
    let Mount { source, .. } = file.mount;
    // The mount itself may be a folder, which must keep its mode, hence `test -f`.
    if is_mount_point(file) {
        return format!("test -f {0} && chmod 600 {0}", shell_quote(source));
    }
    format!(
        "{} go= {}",
        in_container("chmod", file.mount, service),
        shell_quote(&file.under(MOUNT_POINT))
    )
}

/// Prints lines of a file in a bind mount, with these sed options. The image gets no access that its service lacks.
/// Returns `None` if no command can name the mount.
pub fn print_lines(file: &Mounted<'_>, options: &str, service: &Service) -> Option<String> {
    if !has_plain_source(file.mount) {
        return None;
    }
    // A container cannot replace its mount point with a link, so that path is safe to read on the node.
    if is_mount_point(file) {
        return Some(format!("sed {options} {}", shell_quote(&file.mount.source)));
    }

    let user = match service.user.as_str() {
        "" => String::new(),
        user => format!(" --user {}", shell_quote(user)),
    };
    let volume = shell_quote(&format!("{}:{MOUNT_POINT}:ro", file.mount.source));
    let image = shell_quote(&service.image);
    let path = shell_quote(&file.under(MOUNT_POINT));
    Some(format!(
        "docker run --rm --network none{user} --entrypoint sed -v {volume} {image} {options} {path}"
    ))
}

/// Makes the program that a specification names executable. Returns `None` if no command is safe.
pub fn make_executable(file: &Mounted<'_>, service: &Service) -> Option<String> {
    let can_plant_link = !file.mount.read_only && !is_mount_point(file);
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

fn is_mount_point(file: &Mounted<'_>) -> bool {
    file.below().as_os_str().is_empty()
}

fn in_container(program: &str, mount: &Mount, service: &Service) -> String {
    let volume = shell_quote(&format!("{}:{MOUNT_POINT}", mount.source));
    let image = shell_quote(&service.image);
    format!("docker run --rm --network none --user root --entrypoint {program} -v {volume} {image}")
}
