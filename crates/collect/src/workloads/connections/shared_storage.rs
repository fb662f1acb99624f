//! Finds out whether the files behind a mount are on storage that other nodes can mount too.

use crate::host::files::Mount;
use crate::{Session, spawn_detached};
use std::path::{Path, PathBuf};
use swarm_facts::artifact;
use swarm_facts::host::is_network_file_system;

/// Whether a path of the node is on a network file system. False if that cannot be seen.
pub(super) async fn is_shared(session: &Session, path: &str) -> bool {
    if session.off_node_gap().is_some() {
        return false;
    }
    let engine = session.fact::<artifact::EngineProcess>().await.peek();
    let Some(dockerd) = engine.and_then(|engine| engine.running()) else {
        return false;
    };

    // This process may have other mounts than dockerd.
    let table = format!("/proc/{}/mountinfo", dockerd.pid);
    let path = PathBuf::from(path);
    spawn_detached(move || {
        let mountinfo = swarm_os::proc_table::text(&table).unwrap_or_default();
        // A link may lead onto a share, or off it.
        let real = path.canonicalize();
        Ok(real.is_ok_and(|real| is_on_network_mount(&real, &mountinfo)))
    })
    .await
    .unwrap_or(false)
}

fn is_on_network_mount(path: &Path, mountinfo: &str) -> bool {
    Mount::find(mountinfo, path).is_some_and(|mount| is_network_file_system(mount.kind))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_innermost_mount_decides() {
        let mountinfo = "\
22 1 8:1 / / rw - ext4 /dev/sda1 rw
30 22 0:50 / /mnt/share rw - nfs4 192.0.2.9:/export rw
31 30 8:17 / /mnt/share/scratch rw - xfs /dev/sdb1 rw";
        for (path, is_shared) in [
            ("/mnt/share/site", true),
            ("/mnt/share/scratch/site", false),
            ("/mnt/shared", false),
        ] {
            let found = is_on_network_mount(Path::new(path), mountinfo);
            assert_eq!(found, is_shared, "{path}");
        }
    }
}
