//! What runs on the other side of ssh, and with which rights.

use super::start_manager;
use crate::doctor::run_as;
use crate::needs_a_lab;

/// The script that ssh starts on a node.
const SCRIPT: &str = include_str!("../../../crates/examine/src/fleet/remote.sh");

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn sudo_is_used_only_where_it_needs_no_password() {
    needs_a_lab!();
    let lab = start_manager();
    lab.start_ssh().unwrap();
    let node = lab.node("node1");

    node.add_admin().unwrap();
    for (without_password, unprivileged) in [
        ("/usr/bin/uptime", true),
        ("/usr/local/bin/swarm-doctor collect *", false),
    ] {
        let rules = format!("admin ALL=(ALL) ALL\nadmin ALL=(root) NOPASSWD: {without_password}\n");
        node.write_file("/etc/sudoers", rules).unwrap();
        // sudo works, and lists the command in both cases.
        let list = node
            .command(&["sudo", "-n", "-l", "swarm-doctor", "collect"])
            .unwrap()
            .user(4000, 4000)
            .run()
            .unwrap();
        assert!(list.success(), "{list:?}");
        let report = run_as(node, &["-H", "ssh://admin@localhost"], None);
        assert_eq!(
            report.json["host"]["unprivileged"], unprivileged,
            "{without_password}"
        );
    }
}

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn an_unknown_and_a_changed_host_key_each_get_their_next_step() {
    needs_a_lab!();
    let lab = start_manager();
    lab.start_ssh().unwrap();
    let node = lab.node("node1");

    for (known_host, advice) in [
        ("", "compare the fingerprint"),
        ("* $(ssh-keygen -yf id_ed25519)", "ssh-keygen -R"),
    ] {
        let write = format!("cd /root/.ssh; echo \"{known_host}\" > known_hosts");
        node.shell(&write, &[]).unwrap();
        let run = ["swarm-doctor", "run", "-H", "ssh://root@localhost"];
        let refusal = node.exec(&run).unwrap();
        let said = Vec::from_iter(refusal.stderr.split_whitespace()).join(" ");

        assert_eq!(refusal.status.code(), Some(2), "{said}");
        assert!(said.contains(advice), "{said}");
    }
}

/// The script gets a small program here: each copy of swarm-doctor takes seconds.
#[test]
#[ignore = "live: cargo xtask live NAME"]
fn a_saved_copy_runs_only_if_it_is_intact_and_protected() {
    const SAVED: &str = "/root/.cache/swarm-doctor/swarm-doctor";
    const PROGRAM: &str = "#!/bin/sh\n[ $1 = version ] && echo other || echo ran $0\n";
    needs_a_lab!();
    let lab = start_manager();
    lab.start_ssh().unwrap();
    let node = lab.node("node1");

    let digest = node
        .command(&["sha256sum"])
        .unwrap()
        .stdin(PROGRAM)
        .run()
        .unwrap()
        .stdout;
    let input = format!("\n{}\n{PROGRAM}", digest.split(' ').next().unwrap());
    // Whether the program was copied, and whether it ran from the cache.
    let exchange = || {
        let words = [
            "sh",
            "-c",
            SCRIPT,
            "swarm-doctor",
            "other ",
            std::env::consts::ARCH,
            "100",
            "keep",
            "collect",
        ];
        let output = node
            .command(&words)
            .unwrap()
            .env("HOME", "/root")
            .stdin(input.clone())
            .run()
            .unwrap();
        assert!(
            output.success() && output.stdout.contains("ran /"),
            "{output:?}"
        );
        (
            output.stdout.contains("swarm-doctor: send"),
            output.stdout.contains(&format!("ran {SAVED}")),
        )
    };
    for (change, expected) in [
        ("true", (false, true)),
        ("echo '# changed' >> $1", (true, true)),
        ("chmod 777 $1", (true, true)),
        ("chown 65534 $1", (true, true)),
        ("mv $1 /tmp/target; ln -s /tmp/target $1", (true, true)),
        ("chmod 777 ${1%/*}", (true, false)),
        ("chown 65534 /root/.cache", (true, false)),
    ] {
        node.remove_file("/root/.cache").unwrap();
        assert_eq!(exchange(), (true, true));
        node.shell(change, &[SAVED]).unwrap();
        assert_eq!(exchange(), expected, "{change}");
    }
}
