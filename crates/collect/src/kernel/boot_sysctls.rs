//! The kernel settings that files set at each boot.

use crate::engine::namespaces::Scope;
use crate::{Artifact, Session};
use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use swarm_facts::artifact;
use swarm_facts::host::Sysctls;

/// A file hides those of the same name in the folders before it.
const FOLDERS: [&str; 4] = ["lib", "usr/lib", "usr/local/lib", "etc"];
/// These are applied after all others.
const LAST_FILES: [&str; 2] = ["etc/sysctl.conf", "etc/ufw/sysctl.conf"];
const FORWARD: &str = "net.ipv4.ip_forward";

pub(crate) async fn collect_boot_sysctls(session: &Session) -> Vec<Artifact> {
    let read = || Ok(read_below(Path::new("/")));
    session
        .collect_in::<artifact::BootSysctls>(Scope::Kernel, "sysctl.d, sysctl.conf", read)
        .await
}

fn read_below(root: &Path) -> Sysctls {
    let folders = FOLDERS.map(|folder| root.join(folder).join("sysctl.d"));
    let entries = folders.iter().flat_map(fs::read_dir).flatten().flatten();
    let by_name = BTreeMap::from_iter(entries.map(|entry| (entry.file_name(), entry.path())));
    let files = by_name.into_values();
    let files = files.filter(|path| path.extension().is_some_and(|it| it == "conf"));

    let mut settings = Sysctls::default();
    for text in files
        .chain(LAST_FILES.map(|file| root.join(file)))
        .flat_map(fs::read_to_string)
    {
        for (key, value) in text.lines().filter_map(|line| line.split_once('=')) {
            // A leading `-` says that the setting may fail.
            let key = key.trim().trim_start_matches('-').replace('/', ".");
            if key == FORWARD || key == "net.ipv4.conf.all.forwarding" {
                settings
                    .0
                    .insert(FORWARD.to_owned(), value.trim().to_owned());
            }
        }
    }
    settings
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_file_decides_and_a_comment_does_not() {
        let root = tempfile::tempdir().unwrap();
        let after_writing = |path: &str, text: &str| {
            let path = root.path().join(path);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
            read_below(root.path()).value(FORWARD).map(str::to_owned)
        };
        assert_eq!(
            after_writing("etc/sysctl.conf", "#net.ipv4.ip_forward=1"),
            None
        );
        assert_eq!(
            after_writing("usr/lib/sysctl.d/50.conf", "net/ipv4/ip_forward = 1").unwrap(),
            "1"
        );
        assert_eq!(
            after_writing("etc/sysctl.d/10.conf", "net.ipv4.ip_forward=0").unwrap(),
            "1"
        );
        assert_eq!(after_writing("etc/sysctl.d/50.conf", "").unwrap(), "0");
    }
}
