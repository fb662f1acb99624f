//! `backup` on a locked swarm of three managers, the loss of all of them, and `restore` on a host with another address;
//! and both commands when they are killed.

use crate::live::crash::{CALLS, kills};
use crate::live::doctor::install;
use crate::live::needs_a_lab;
use lab::{Lab, Node};
use std::time::Duration;

const FILE: &str = "/root/swarm.tar.zst";

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn a_swarm_comes_back_from_its_backup_on_another_host() {
    needs_a_lab!();
    let lab = Lab::builder().managers(3).nodes(1).up().unwrap();
    let (old, new) = (lab.node("node1"), lab.node("node4"));
    install(old);
    install(new);
    let script = "docker swarm update --autolock=true; echo s3cret | docker secret create password -; echo a | docker config create site -
        docker network create -d overlay app
        docker service create -q --no-resolve-image --name web --network app --secret password --config site $1 sleep 9999";
    old.shell(script, &[lab::IMAGE]).unwrap();
    let key = old.docker(&["swarm", "unlock-key", "-q"]).unwrap();
    let said = old.shell(r#"swarm-doctor backup -f "$1"; stat -c %a "$1""#, &[FILE]).unwrap();
    assert!(said.contains("unlock key of") && said.ends_with("600"), "{said}");
    let restore = |content: &[u8], key: &str| {
        new.write_file(FILE, content).unwrap();
        let words = ["swarm-doctor", "restore", FILE, "--key-stdin", "--advertise-addr", new.address()];
        let command = new.command(&[&words[..], &["--yes", "--confirm", "restore=node4"]].concat()).unwrap();
        let output = command.stdin(key.as_bytes().to_vec()).timeout(Duration::from_secs(300)).run().unwrap();
        (output.status.code().unwrap(), format!("{}{}", output.stdout, output.stderr))
    };
    let archive = old.read_file(FILE).unwrap();
    let (code, said) = restore(&archive[..archive.len() / 2], &key);
    assert!(code == 2 && said.contains("cannot read the backup"), "{said}");
    let (code, said) = restore(&archive, &key);
    assert!(code == 5 && said.contains("the manager at 192.0.2.1 is running"), "{said}");
    assert_eq!(new.docker(&["info", "--format", "{{.Swarm.LocalNodeState}}"]).unwrap(), "inactive");

    lab.nodes()[..3].iter().for_each(|node| node.power_off().unwrap());
    new.shell("ip neigh flush all", &[]).unwrap();
    let (code, said) = restore(&archive, &key);
    assert_eq!(code, 0, "{said}");
    let secret = || new.shell("docker exec $(docker ps -q) cat /site /run/secrets/password", &[]);
    lab.wait("the task", Duration::from_secs(90), || Ok(secret()? == "a\ns3cret")).unwrap();
    let file = new.read_file("/var/lib/docker/swarm/certificates/swarm-node.key").unwrap();
    assert!(String::from_utf8(file).unwrap().contains("ENCRYPTED"), "the engine locks its key again");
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
        let run = node.command(&["sh", "-c", script, "sh", &option, command]).unwrap();
        let output = run.timeout(Duration::from_secs(300)).run().unwrap();
        after(&format!("{call} {number}: {}{}", output.stdout, output.stderr));
        !output.success()
    };
    calls.iter().map(|call| (1..).step_by(step).take_while(|number| is_killed(call, *number)).count()).sum()
}

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn a_killed_backup_keeps_the_old_file_and_a_killed_restore_is_completed_by_the_next() {
    needs_a_lab!();
    let lab = Lab::builder().managers(1).up().unwrap();
    let node = lab.node("node1");
    install(node);
    node.shell("docker service create -d --no-resolve-image --name kept --replicas 0 $1", &[lab::IMAGE])
        .unwrap();
    let backup = format!("backup --force -f {FILE}");
    node.shell("swarm-doctor $1", &[&backup]).unwrap();
    let is_whole = |kill: &str| {
        let read = node.exec(&["swarm-doctor", "restore", FILE, "--dry-run"]).unwrap();
        assert!(format!("{}{}", read.stdout, read.stderr).contains("is complete"), "{kill}: {read:?}");
    };
    assert!(each_kill(node, &backup, (&["fsync", "rename"], 1), &|| (), &is_whole) > 1);
    let left = "find /root /var/lib/swarm-doctor -name '*.partial' -o -name unpacked";
    assert_eq!(node.shell(left, &[]).unwrap(), "");

    let restore = format!("restore {FILE} --yes --confirm restore=node1");
    let lose = || drop(node.docker(&["swarm", "leave", "--force"]).unwrap());
    let completes = |kill: &str| {
        // It refuses where the first one had brought the swarm back.
        let second = node.command(&["sh", "-c", "swarm-doctor $0", &restore]).unwrap();
        let second = second.timeout(Duration::from_secs(300)).run().unwrap();
        let services = node.exec(&["docker", "service", "ls", "--format", "{{.Name}}"]).unwrap();
        assert_eq!(services.stdout, "kept\n", "{kill}: {second:?}");
        let history = node.exec(&["swarm-doctor", "history"]).unwrap().stdout;
        assert!(!history.contains("interrupted") && !history.contains("partly"), "{kill}: {history}");
    };
    let count = each_kill(node, &restore, (&["fdatasync"], 4), &lose, &completes);
    println!("restore: {count} kills");
    assert!(count > 1);
    assert_eq!(node.shell(left, &[]).unwrap(), "");
}
