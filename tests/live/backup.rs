//! `backup` and `restore` on real swarms: what comes back, what they refuse, and what is left when they are interrupted.

use crate::crash::{CALLS, kills};
use crate::doctor::install;
use crate::needs_a_lab;
use std::time::Duration;
use swarm_bench::generated::restores::{Drill, Feature, LastChange, Programs};
use swarm_lab::{Lab, Node};

const FILE: &str = "/root/swarm.tar.zst";

/// Runs a script, and asserts its exit code and some of its words.
#[track_caller]
fn ends(node: &Node, script: &str, code: i32, words: &str) {
    let output = node
        .command(&["sh", "-c", script])
        .unwrap()
        .timeout(Duration::from_secs(300))
        .run()
        .unwrap();
    let said = format!("{} {}", output.stdout, output.stderr)
        .split_whitespace()
        .collect::<Vec<_>>()
        .join(" ");
    assert!(
        output.status.code() == Some(code) && said.contains(words),
        "{script}: {}: {said}",
        output.status
    );
}

/// The command gets a signal at its first call of this kind.
fn signalled(signal: &str, call: &str, command: &str) -> String {
    format!(
        "strace -f -b execve -qq -o /dev/null -e inject={call}:signal={signal}:when=1 {command}"
    )
}

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn the_last_change_and_the_root_ca_survive_a_move_and_a_new_node_can_use_the_swarm() {
    needs_a_lab!();
    use Feature::{DataRoot, EngineDown, MountPoint, OtherAddress, RotatedCa};
    let features = vec![RotatedCa, DataRoot, MountPoint, OtherAddress, EngineDown];
    let doctor = swarm_harness::built_doctor();
    let programs = Programs {
        backup: doctor.clone(),
        restore: doctor,
        engine: None,
    };
    Drill {
        features,
        last_change: LastChange::NewSecret,
    }
    .run(&programs)
    .unwrap();
}

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn a_backup_that_fails_keeps_the_good_file_and_leaves_no_keys_behind() {
    needs_a_lab!();
    let lab = Lab::builder().managers(1).up().unwrap();
    let node = lab.node("node1");
    install(node);
    let into_one_folder = "printf '%s\\n' a b c d | xargs -P4 -I@ swarm-doctor backup --state-dir /root/@ -f /root/@.tar.zst";
    ends(node, into_one_folder, 0, "Saved /root/d.tar.zst");
    let backup = format!("swarm-doctor backup --force -f {FILE}");
    let create =
        "docker service create -q --no-resolve-image --stop-grace-period 1s --update-monitor 1s";
    let stop = format!("{backup} --stop --yes");
    let with_data = format!(
        "{create} --name notes --mount dst=/data lab/busybox:1 sh -c 'date > /data/note; sleep 9999'"
    );
    node.shell(&with_data, &[]).unwrap();
    ends(
        node,
        &format!("{stop} --confirm backup=node1"),
        5,
        "it needs your decision",
    );

    let gone = "docker service rm notes; while docker ps | grep notes; do sleep 0.2; done";
    node.shell(gone, &[]).unwrap();
    ends(node, &stop, 0, "It has every change");
    let good = node.read_file(FILE).unwrap();

    lab.wait("a leader", Duration::from_secs(90), || {
        node.docker(&["node", "ls"]).map(|_| true)
    })
    .unwrap();
    ends(
        node,
        &signalled("INT", "fsync", &backup),
        130,
        "interrupted by SIGINT",
    );
    ends(
        node,
        &signalled("HUP", "fdatasync", &format!("{backup} --stop --yes")),
        129,
        "rolled back",
    );
    node.shell(
        "mkdir /small; mount -t tmpfs -o size=8k,mode=700 tmpfs /small",
        &[],
    )
    .unwrap();
    ends(
        node,
        &format!("{backup} --state-dir /small"),
        2,
        "in /small: No space left",
    );

    node.stop_engine().unwrap();
    ends(
        node,
        &backup,
        5,
        "may be out of date, because dockerd does not answer",
    );
    ends(
        node,
        "swarm-doctor backup -f /root/new",
        3,
        "may be out of date",
    );
    ends(
        node,
        "swarm-doctor restore /root/new --dry-run",
        0,
        "No leader confirmed this backup",
    );
    let damage = "printf damage | dd bs=1 seek=1000 conv=notrunc of=$(ls /var/lib/docker/swarm/raft/wal-v3-encrypted/*.wal)";
    node.shell(damage, &[]).unwrap();
    ends(node, &backup, 5, "has a wrong checksum");
    assert!(node.read_file(FILE).unwrap() == good);
    assert_eq!(
        node.shell(
            "find /root /small /var/lib/swarm-doctor -name '*.key' -o -name '*.partial'",
            &[]
        )
        .unwrap(),
        ""
    );

    let restore = format!("swarm-doctor restore {FILE} --yes --confirm restore=node1");
    // The state in the default folder is a leftover now.
    node.shell(
        r#"echo 'set -- "$@" --data-root /srv/docker' >> /etc/default/docker"#,
        &[],
    )
    .unwrap();
    ends(
        node,
        &restore,
        5,
        "dockerd keeps its swarm state in /srv/docker/swarm",
    );
    ends(
        node,
        &signalled("INT", "fdatasync", &restore),
        130,
        "rolled back",
    );
    assert_eq!(
        node.docker(&["info", "--format", "{{.Swarm.LocalNodeState}}"])
            .unwrap(),
        "inactive"
    );
}

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn a_later_manager_prevents_a_restore_and_replaces_no_backup_without_a_leader() {
    needs_a_lab!();
    let lab = Lab::builder().managers(1).nodes(1).up().unwrap();
    let (first, later) = (lab.node("node1"), lab.node("node2"));
    install(first);
    install(later);
    let wait_for = |field: &str, value: &str| {
        let shown = || first.docker(&["node", "inspect", "node2", "--format", field]);
        lab.wait(value, Duration::from_secs(90), || Ok(shown()? == value))
            .unwrap();
    };
    ends(first, "swarm-doctor backup -f /root/alone", 0, "Saved");
    let token = first
        .docker(&["swarm", "join-token", "-q", "worker"])
        .unwrap();
    later
        .docker(&["swarm", "join", "--token", &token, first.address()])
        .unwrap();
    wait_for("{{.Status.Addr}}", later.address());
    ends(
        first,
        "swarm-doctor backup -f /root/with-worker",
        0,
        "Saved",
    );
    first.docker(&["node", "promote", "node2"]).unwrap();
    wait_for("{{.ManagerStatus.Reachability}}", "reachable");
    let is_remembered = || {
        first
            .shell("grep 192.0.2.2 /var/lib/docker/swarm/state.json", &[])
            .map(|_| true)
    };
    lab.wait(
        "a remembered manager",
        Duration::from_secs(90),
        is_remembered,
    )
    .unwrap();
    lab.wait("a second manager", Duration::from_secs(90), || {
        later.docker(&["node", "ls"]).map(|_| true)
    })
    .unwrap();
    let backup = format!("swarm-doctor backup --force -f {FILE}");
    ends(later, &backup, 0, "Saved");
    let good = later.read_file(FILE).unwrap();

    first.kill_engine().unwrap();
    ends(
        first,
        "swarm-doctor restore /root/alone --dry-run",
        5,
        "the manager at 192.0.2.2 is running",
    );
    first.remove_file("/var/lib/docker/swarm").unwrap();
    ends(
        first,
        "swarm-doctor restore /root/with-worker --dry-run",
        5,
        "192.0.2.2 has become a manager",
    );
    ends(
        later,
        &backup,
        5,
        "may be out of date, because no leader confirmed it",
    );
    assert!(later.read_file(FILE).unwrap() == good);
}

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn a_swarm_comes_back_from_its_backup_on_another_host() {
    needs_a_lab!();
    let lab = Lab::builder().managers(3).nodes(1).up().unwrap();
    let (old, new) = (lab.node("node1"), lab.node("node4"));
    install(old);
    install(new);
    // As on a host with keepalived: the addresses of the managers can be bound here, and still are not this host's.
    new.shell("echo 1 > /proc/sys/net/ipv4/ip_nonlocal_bind", &[])
        .unwrap();
    let script = "docker swarm update --autolock=true; echo s3cret | docker secret create password -; echo a | docker config create site -
        docker network create -d overlay app
        docker service create -q --no-resolve-image --name web --network app --secret password --config site $1 sleep 9999";
    old.shell(script, &[swarm_lab::IMAGE]).unwrap();
    let key = old.docker(&["swarm", "unlock-key", "-q"]).unwrap();
    let said = old
        .shell(r#"swarm-doctor backup -f "$1"; stat -c %a "$1""#, &[FILE])
        .unwrap();
    assert!(said.contains("unlock") && said.ends_with("600"), "{said}");
    let restore = |content: &[u8], key: &str| {
        new.write_file(FILE, content).unwrap();
        let words = [
            "swarm-doctor",
            "restore",
            FILE,
            "--key-stdin",
            "--advertise-addr",
            new.address(),
        ];
        let command = new
            .command(&[&words[..], &["--yes", "--confirm", "restore=node4"]].concat())
            .unwrap();
        let output = command
            .stdin(key.as_bytes().to_vec())
            .timeout(Duration::from_secs(300))
            .run()
            .unwrap();
        (
            output.status.code().unwrap(),
            format!("{}{}", output.stdout, output.stderr),
        )
    };
    let archive = old.read_file(FILE).unwrap();
    let (code, said) = restore(&archive[..archive.len() / 2], &key);
    assert!(
        code == 2 && said.contains("cannot read the backup"),
        "{said}"
    );
    let (code, said) = restore(&archive, &key);
    assert!(
        code == 5 && said.contains("the manager at 192.0.2.1 is running"),
        "{said}"
    );
    assert_eq!(
        new.docker(&["info", "--format", "{{.Swarm.LocalNodeState}}"])
            .unwrap(),
        "inactive"
    );
    new.shell("ip link set eth0 down", &[]).unwrap();
    let (code, said) = restore(&archive, &key);
    assert!(
        code == 5 && said.contains("no working route") && said.contains("--lost 192.0.2.1"),
        "{said}"
    );
    new.shell("ip link set eth0 up", &[]).unwrap();

    lab.nodes()[..3]
        .iter()
        .for_each(|node| node.power_off().unwrap());
    new.shell("ip neigh flush all", &[]).unwrap();
    let (code, said) = restore(&archive, &key);
    assert!(
        code == 0 && said.contains("The manager at 192.0.2.3 did not answer."),
        "{said}"
    );
    let secret = || {
        new.shell(
            "docker exec $(docker ps -q) cat /site /run/secrets/password",
            &[],
        )
    };
    lab.wait("the task", Duration::from_secs(90), || {
        Ok(secret()? == "a\ns3cret")
    })
    .unwrap();
    let file = new
        .read_file("/var/lib/docker/swarm/certificates/swarm-node.key")
        .unwrap();
    assert!(
        String::from_utf8(file).unwrap().contains("ENCRYPTED"),
        "the engine locks its key again"
    );
}

/// Kills the command at each `step`-th call of these system calls, and calls `after` each time; returns the number of kills. With
/// a high `SWARM_DOCTOR_KILLS` it does so at every call that changes files or processes, which takes many minutes.
fn each_kill(
    node: &Node,
    command: &str,
    few: (&[&str], usize),
    before: &dyn Fn(),
    after: &dyn Fn(&str),
) -> usize {
    let (calls, step) = if kills() > 100 { (&CALLS[..], 1) } else { few };
    let script = r#"strace -f -b execve -qq -o /dev/null -e "$1" swarm-doctor $2"#;
    let is_killed = |call: &str, number: usize| {
        before();
        let option = format!("inject={call}:signal=KILL:when={number}");
        let run = node
            .command(&["sh", "-c", script, "sh", &option, command])
            .unwrap();
        let output = run.timeout(Duration::from_secs(300)).run().unwrap();
        after(&format!(
            "{call} {number}: {}{}",
            output.stdout, output.stderr
        ));
        !output.success()
    };
    calls
        .iter()
        .map(|call| {
            (1..)
                .step_by(step)
                .take_while(|number| is_killed(call, *number))
                .count()
        })
        .sum()
}

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn a_killed_backup_keeps_the_old_file_and_a_killed_restore_is_completed_by_the_next() {
    needs_a_lab!();
    let lab = Lab::builder().managers(1).up().unwrap();
    let node = lab.node("node1");
    install(node);
    node.shell(
        "docker service create -d --no-resolve-image --name kept --replicas 0 $1",
        &[swarm_lab::IMAGE],
    )
    .unwrap();
    let backup = format!("backup --force -f {FILE}");
    node.shell("swarm-doctor $1", &[&backup]).unwrap();
    let is_whole = |kill: &str| {
        let read = node
            .exec(&["swarm-doctor", "restore", FILE, "--dry-run"])
            .unwrap();
        assert!(
            format!("{}{}", read.stdout, read.stderr).contains("is complete"),
            "{kill}: {read:?}"
        );
    };
    assert!(each_kill(node, &backup, (&["fsync", "rename"], 1), &|| (), &is_whole) > 1);
    let left = "find /root /var/lib/swarm-doctor -name '*.partial' -o -name unpacked";
    assert_eq!(node.shell(left, &[]).unwrap(), "");

    let restore = format!("restore {FILE} --yes --confirm restore=node1");
    let lose = || drop(node.docker(&["swarm", "leave", "--force"]).unwrap());
    let completes = |kill: &str| {
        // It refuses where the first one had brought the swarm back.
        let second = node
            .command(&["sh", "-c", "swarm-doctor $0", &restore])
            .unwrap();
        let second = second.timeout(Duration::from_secs(300)).run().unwrap();
        let services = node
            .exec(&["docker", "service", "ls", "--format", "{{.Name}}"])
            .unwrap();
        assert_eq!(services.stdout, "kept\n", "{kill}: {second:?}");
        let history = node.exec(&["swarm-doctor", "history"]).unwrap().stdout;
        assert!(
            !history.contains("interrupted") && !history.contains("partly"),
            "{kill}: {history}"
        );
    };
    let count = each_kill(node, &restore, (&["fdatasync"], 4), &lose, &completes);
    println!("restore: {count} kills");
    assert!(count > 1);
    assert_eq!(node.shell(left, &[]).unwrap(), "");
}
