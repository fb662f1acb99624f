//! What a plain command says right after a service was created.

use crate::needs_a_lab;

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn a_run_waits_for_its_crash_and_a_backup_names_its_volume() {
    needs_a_lab!();
    let lab = crate::one_manager::start_manager();
    let node = lab.node("node1");
    let create = "docker service create -qd --no-resolve-image --name store --mount src=orders,dst=/data lab/busybox:1 sh -c 'sleep 5; exit 1'
        until docker service ps store | grep -q 'Running.*Running'; do sleep 0.1; done";
    node.shell(create, &[]).unwrap();

    let run = node.exec(&["swarm-doctor", "run", "-o", "short"]).unwrap();
    assert!(
        matches!(run.status.code(), Some(1 | 3)) && run.stdout.contains("store"),
        "{}",
        run.stdout
    );

    let backup = node
        .shell("swarm-doctor backup -f /root/backup 2>&1", &[])
        .unwrap();
    assert!(backup.contains("orders"), "{backup}");
}
