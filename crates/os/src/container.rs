//! The container that this process may run in, and the host behind it.

use nix::sched::{CloneFlags, setns};
use nix::unistd::{chdir, chroot};
use std::fs::{File, read_link};
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use swarm_terminal::error::{ExpectedError, notice};

/// Files that Docker and Podman put into each container.
const MARKS: [&str; 2] = ["/.dockerenv", "/run/.containerenv"];
/// Where a container has the files of its host, with `-v /:/host:ro,rslave`.
const HOST_FILES: &str = "/host";
/// Whether they are used.
static USES_HOST_FILES: AtomicBool = AtomicBool::new(false);

/// Whether the files of this process are those of a container.
pub fn is_container() -> bool {
    MARKS.iter().any(|mark| Path::new(mark).exists())
}

/// Makes a process in a container see its host, as far as the container may: with `--privileged --pid host` it enters the
/// namespaces of the host, with `--pid host -v /:/host` it uses the files of the host. Does nothing outside a container and
/// in one that does not see the processes of its host. Only a process with one thread can do it.
pub fn use_host() {
    let mounts = |process: &str| read_link(format!("/proc/{process}/ns/mnt")).ok();
    // A container may read this of its own first process, and needs a right for that of the host.
    if !is_container() || mounts("1") == mounts("self") {
        return;
    }
    let Err(denied) = enter_host() else { return };
    // If that is denied as well, what the container does not show is unknown.
    if Path::new(HOST_FILES).join("proc/1").exists()
        && chroot(HOST_FILES).and_then(|()| chdir("/")).is_ok()
    {
        USES_HOST_FILES.store(true, Ordering::Relaxed);
        notice(&format!(
            "{denied}; use docker run --privileged to complete all checks"
        ));
    }
}

/// Whether the files are those of the host, mounted into this container: such a mount can be read-only while the file system
/// is not.
pub fn uses_host_files() -> bool {
    USES_HOST_FILES.load(Ordering::Relaxed)
}

/// Enters the namespaces of the host's first process. Only a process with one thread can.
pub fn enter_host() -> Result<(), ExpectedError> {
    let kinds = [
        ("net", CloneFlags::CLONE_NEWNET),
        ("uts", CloneFlags::CLONE_NEWUTS),
        ("ipc", CloneFlags::CLONE_NEWIPC),
        // The last one: after it /proc is another one.
        ("mnt", CloneFlags::CLONE_NEWNS),
    ];
    for (name, kind) in kinds {
        let path = format!("/proc/1/ns/{name}");
        let failed = |error: &dyn std::fmt::Display| {
            ExpectedError::usage(format!("cannot enter {path}: {error}"))
        };
        let namespace = File::open(&path).map_err(|error| failed(&error))?;
        setns(namespace, kind).map_err(|error| failed(&error))?;
    }
    Ok(())
}
