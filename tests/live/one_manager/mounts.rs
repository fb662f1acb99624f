//! A fix from another mount namespace than that of dockerd.

use super::start_manager;
use crate::needs_a_lab;

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn a_fix_is_refused_where_a_mount_hides_the_files_of_the_engine() {
    needs_a_lab!();
    let lab = start_manager();
    let node = lab.node("node1");

    node.write_file("/etc/docker/daemon.json", "{}").unwrap();
    let fix = |mount: &str| {
        let script = format!(
            r#"{mount}; echo '{{"live-restore": true}}' > /etc/docker/daemon.json
            swarm-doctor fix engine/live-restore --yes --state-dir /root/state"#
        );
        node.exec(&["unshare", "--mount", "sh", "-ec", &script])
            .unwrap()
    };
    for mount in [
        "mount -t tmpfs tmpfs /etc/docker",
        "mount --bind $(mktemp) /etc/docker/daemon.json",
    ] {
        let output = fix(mount);
        assert_eq!(output.status.code(), Some(2), "{mount}: {output:?}");
        assert!(
            output.stderr.contains("here is not the /etc/docker"),
            "{mount}: {output:?}"
        );
        node.shell("test ! -e /root/state", &[]).unwrap();
    }
    // A namespace alone, as a systemd unit with PrivateTmp has it, hides nothing.
    let output = fix("true");
    assert!(output.stdout.contains("Fixed 1"), "{output:?}");
}
