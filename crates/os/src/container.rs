//! Detects whether this process runs in a container, and lets it see the host from there.

use nix::sched::{CloneFlags, setns};
use nix::unistd::{chdir, chroot};
use std::fs::{File, read_link};
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use swarm_terminal::error::{ExpectedError, notice};

/// Files that Docker and Podman put into each container.
const MARKS: [&str; 2] = ["/.dockerenv", "/run/.containerenv"];
/// The mount point of the host's files, with `-v /:/host:ro,rslave`.
const HOST_FILES: &str = "/host";

static USES_HOST_FILES: AtomicBool = AtomicBool::new(false);

/// Whether the files of this process are those of a container.
pub fn is_container() -> bool {
    MARKS.iter().any(|mark| Path::new(mark).exists())
}

/// Lets a process in a container see its host. Call it before any thread is started.
///
/// With `--privileged --pid host`, it enters the host's namespaces. With `--pid host -v /:/host`, it uses the host's files.
/// Outside a container, or without `--pid host`, it does nothing.
pub fn use_host() {
    let mount_namespace = |process: &str| read_link(format!("/proc/{process}/ns/mnt")).ok();
    // Without `--pid host`, process 1 is the container's own. The host's process 1 has another namespace, or one that we may not read.
    if !is_container() || mount_namespace("1") == mount_namespace("self") {
        return;
    }

    let Err(denied) = enter_host() else { return };
    let is_host_mounted = Path::new(HOST_FILES).join("proc/1").exists();
    // If the chroot fails too, the facts of the host stay unknown.
    if is_host_mounted && chroot(HOST_FILES).and_then(|()| chdir("/")).is_ok() {
        USES_HOST_FILES.store(true, Ordering::Relaxed);
        notice(&format!(
            "{denied}; use docker run --privileged to complete all checks"
        ));
    }
}

/// Whether the host's files are seen through a mount. Such a mount can be read-only even if the file system is not.
pub fn uses_host_files() -> bool {
    USES_HOST_FILES.load(Ordering::Relaxed)
}

/// Enters the namespaces of the host's first process. This works only while the process has a single thread.
pub fn enter_host() -> Result<(), ExpectedError> {
    let kinds = [
        ("net", CloneFlags::CLONE_NEWNET),
        ("uts", CloneFlags::CLONE_NEWUTS),
        ("ipc", CloneFlags::CLONE_NEWIPC),
        // This has to come last, because it changes what `/proc` is.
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
