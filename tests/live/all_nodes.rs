//! All nodes from one command, over ssh.

use crate::doctor::{Report, install, parsed, run_as};
use crate::needs_a_lab;
use std::thread::sleep;
use std::time::Duration;
use swarm_lab::{Lab, Node};

/// A run that ignored a shorter `--node-timeout` would take at least this long.
const DEFAULT_NODE_TIMEOUT: Duration = Duration::from_secs(20);

/// A manager and two workers, each with the doctor and an ssh server.
fn start_with_ssh() -> Lab {
    let lab = Lab::builder().managers(1).workers(2).up().unwrap();
    lab.nodes().iter().for_each(install);
    lab.start_ssh().unwrap();
    lab
}

fn all_nodes(node: &Node, flags: &[&str]) -> Report {
    run_as(
        node,
        &[&["--all-nodes", "--via", "ssh"], flags].concat(),
        None,
    )
}

/// Why nodes were not examined, by node.
fn not_examined(report: &Report) -> Vec<(String, String)> {
    let checks = report.json["checks"].as_array().unwrap();
    let check = checks
        .iter()
        .find(|check| check["id"] == "swarm/node-not-examined")
        .unwrap();
    let text = |value: &serde_json::Value| value.as_str().unwrap_or_default().to_owned();
    let unknown = check["unknown"].as_array().unwrap().iter();
    unknown
        .map(|it| (text(&it["subject"]["name"]), text(&it["reason"])))
        .collect()
}

/// The copies of the program and its processes that are on a node.
fn left(node: &Node) -> String {
    // The brackets keep this script from finding itself.
    let script = "ls -d /tmp/swarm[-]doctor.* /var/tmp/swarm[-]doctor.* /dev/shm/swarm[-]doctor.* 2>/dev/null || true; \
                  grep -l 'swarm[-]doctor' /proc/[0-9]*/cmdline 2>/dev/null || true";
    node.shell(script, &[]).unwrap()
}

/// A program that passes for swarm-doctor of this version until it collects.
fn impostor(node: &Node, collect: &str) {
    let script = format!(
        "#!/bin/sh\nif [ $1 = version ]; then exec /opt/swarm-doctor version; fi\n{collect}\n"
    );
    node.shell(
        "cp /usr/local/bin/swarm-doctor /opt/swarm-doctor && rm /usr/local/bin/swarm-doctor",
        &[],
    )
    .unwrap();
    node.write_file("/usr/local/bin/swarm-doctor", script)
        .unwrap();
    node.shell("chmod 755 /usr/local/bin/swarm-doctor", &[])
        .unwrap();
}

/// The key is only in the user's agent, and the name to log in with only in that user's configuration.
const WITH_AGENT: &str = r#"
ssh-add -q /home/admin/key
sudo -n /usr/local/bin/swarm-doctor "$@" --all-nodes --nodes 'node[12]' --node-timeout 60s -o json
"#;

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn under_sudo_one_connection_serves_the_whole_command() {
    needs_a_lab!();
    let lab = start_with_ssh();
    let [manager, worker] = ["node1", "node2"].map(|name| lab.node(name));

    manager.add_admin().unwrap();
    let give_to_admin = "echo 'admin ALL=(ALL) NOPASSWD: ALL' > /etc/sudoers; mv /root/.ssh /root/ssh; cd /home/admin
        cp /root/ssh/id_ed25519 key; cp /root/ssh/known_hosts .ssh; echo 'User root' > .ssh/config; chown -R 4000 .";
    manager.shell(give_to_admin, &[]).unwrap();
    manager
        .write_file(
            "/srv/urls.toml",
            r#"urls = ["http://a.example/", "http://b.example/"]"#,
        )
        .unwrap();
    let with_urls = ["run", "--config", "/srv/urls.toml"];
    let sudo = |words: &[&str]| {
        parsed(
            manager,
            &[
                &[
                    "env",
                    "HOME=/home/admin",
                    "ssh-agent",
                    "sh",
                    "-c",
                    WITH_AGENT,
                    "sh",
                ],
                words,
            ]
            .concat(),
            Some((4000, 4000)),
        )
    };
    let connections = || {
        worker
            .shell("set -- $(iptables -nvxL INPUT 1); printf $1", &[])
            .unwrap()
    };

    worker
        .shell("iptables -I INPUT -p tcp --dport 22 --syn", &[])
        .unwrap();
    assert_eq!(
        (not_examined(&sudo(&with_urls)), connections()),
        (vec![], "1".to_owned())
    );

    // The user and root try once each, and then the doctor backs off.
    worker.shell("iptables -D INPUT 1; iptables -I INPUT -p tcp --dport 22 --syn -j REJECT --reject-with tcp-reset", &[]).unwrap();
    assert_eq!(
        (not_examined(&sudo(&with_urls)).len(), connections()),
        (1, "2".to_owned())
    );
    let answer = sudo(&["why", "node1"]);
    assert!(
        answer.exit != 0 && answer.json.to_string().contains("Connection refused"),
        "{answer:?}"
    );
}

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn one_command_examines_every_node_over_ssh_and_leaves_nothing() {
    needs_a_lab!();
    let lab = Lab::builder().managers(1).workers(2).up().unwrap();
    lab.start_ssh().unwrap();
    let [node1, node2, node3] = ["node1", "node2", "node3"].map(|name| lab.node(name));

    // The others do not have the program: it is copied, and removed.
    install(node1);
    let report = all_nodes(node1, &["--node-timeout", "60s"]);
    assert_eq!(
        (report.causes(), report.exit),
        (vec![], 0),
        "{:#}",
        report.json["findings"]
    );
    assert_eq!(not_examined(&report), []);
    assert_eq!(
        report.json["nodes"],
        serde_json::json!(["node1", "node2", "node3"])
    );
    assert_eq!([left(node2), left(node3)], ["", ""]);
    let absent = |node: &Node| {
        !node
            .exec(&["test", "-e", "/root/.cache/swarm-doctor/swarm-doctor"])
            .unwrap()
            .success()
    };
    assert!(absent(node2) && absent(node3));

    // With --keep the next run finds the copy. From a file of hosts, with arguments for ssh.
    node1
        .write_file("/root/hosts", "192.0.2.1\nroot@node2 # the second\n")
        .unwrap();
    let hosts = [
        "--hosts",
        "/root/hosts",
        "--ssh",
        "-p 22 {addr}",
        "--keep",
        "--node-timeout",
        "60s",
    ];
    let report = all_nodes(node1, &hosts);
    assert_eq!((not_examined(&report), report.exit), (vec![], 0));
    assert_eq!(report.json["nodes"], serde_json::json!(["node1", "node2"]));
    assert!(!absent(node2) && left(node2).is_empty());
    let report = all_nodes(node1, &["--hosts", "/root/hosts", "--node-timeout", "60s"]);
    assert_eq!((not_examined(&report), report.exit), (vec![], 0));
    node2.remove_file("/root/.cache/swarm-doctor").unwrap();

    // A kill in the middle of the copy or of the collecting leaves nothing running, and nothing on disk.
    for after in [150, 700] {
        let words = ["swarm-doctor", "run", "--all-nodes", "--listen", "3s"];
        let mut killed = node1
            .command(&words)
            .unwrap()
            .into_std()
            .stdout(std::process::Stdio::null())
            .spawn()
            .unwrap();
        sleep(Duration::from_millis(after));
        let kill = "for exe in /proc/[0-9]*/exe; do case $(readlink $exe) in */swarm-doctor) pid=${exe#/proc/}; \
                    kill -9 ${pid%/exe};; esac; done";
        node1.shell(kill, &[]).unwrap();
        killed.wait().unwrap();
        let gone = || Ok([left(node1), left(node2), left(node3)] == ["", "", ""]);
        lab.wait(
            "end of what the killed run started",
            Duration::from_secs(30),
            gone,
        )
        .unwrap();
    }

    // From a worker, which has no node list: a manager that answers sends it.
    [node2, node3].into_iter().for_each(install);
    let rule = ["-p", "udp", "--dport", "4789", "-j", "DROP"];
    node3
        .exec(&[&["iptables", "-I", "INPUT"], &rule[..]].concat())
        .unwrap();
    let report = all_nodes(node2, &[]);
    assert_eq!(
        report.causes().first(),
        Some(&"host/firewall-drops-swarm"),
        "{}",
        report.first()
    );
    assert!(report.first().contains("node3"), "{}", report.first());
    assert_eq!(not_examined(&report), []);

    // An ssh:// address examines that host, alone or with its swarm.
    let report = run_as(node1, &["-H", "ssh://root@192.0.2.3:22"], None);
    assert_eq!(report.json["host"]["name"], "node3");
    assert_eq!(
        report.causes().first(),
        Some(&"host/firewall-drops-swarm"),
        "{}",
        report.first()
    );
    let report = all_nodes(node2, &["-H", "ssh://root@192.0.2.3"]);
    assert_eq!(
        report.json["nodes"],
        serde_json::json!(["node1", "node2", "node3"])
    );

    // Fixes are applied here and there, but only with a level and with consent.
    node1
        .exec(&[&["iptables", "-I", "INPUT"], &rule[..]].concat())
        .unwrap();
    let fix = [
        "swarm-doctor",
        "run",
        "--all-nodes",
        "--via",
        "ssh",
        "--fix=safe",
    ];
    assert!(!node1.exec(&fix).unwrap().success());
    assert_eq!(
        all_nodes(node1, &["--fix"]).causes(),
        ["host/firewall-drops-swarm"; 2]
    );
    let report = all_nodes(node1, &["--fix=safe", "--yes"]);
    assert!(
        report.causes().is_empty() && report.stderr.contains("Fixed 2"),
        "{}",
        report.stderr
    );
    for node in [node1, node3] {
        assert!(
            node.shell("swarm-doctor history", &[])
                .unwrap()
                .contains("host/firewall-drops-swarm")
        );
    }

    // One that hangs, one that sends half.
    impostor(node2, "sleep 1000");
    impostor(node3, "/opt/swarm-doctor \"$@\" | head -c 3000");
    let report = all_nodes(node1, &["--node-timeout", "4s"]);
    assert!(report.took < DEFAULT_NODE_TIMEOUT, "{:?}", report.took);
    assert_eq!(report.exit, 3, "{}", report.first());
    let missing = not_examined(&report);
    assert_eq!(
        missing[0],
        ("node2".to_owned(), "no answer within 4000 ms".to_owned())
    );
    assert!(
        missing[1].0 == "node3" && missing[1].1.contains("the bundle is damaged"),
        "{missing:?}"
    );
    let allowed = all_nodes(node1, &["--node-timeout", "4s", "--allow-unknown"]);
    assert_eq!((allowed.exit, not_examined(&allowed).len()), (0, 2));

    // One that is off.
    node3.power_off().unwrap();
    let report = all_nodes(node1, &["--node-timeout", "4s", "--nodes", "node[13]"]);
    let missing = not_examined(&report);
    assert_eq!(missing.len(), 1, "{missing:?}");
    assert_eq!(missing[0].0, "node3");
    let short = node1
        .shell(
            "swarm-doctor run --all-nodes --node-timeout 2s -o short || true",
            &[],
        )
        .unwrap();
    assert!(short.contains("not examined node3: "), "{short}");
    assert_ne!(report.exit, 0);
}

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn consent_covers_only_what_was_shown() {
    const FILE: &str = "/etc/docker/daemon.json";
    needs_a_lab!();
    let lab = start_with_ssh();
    let [manager, worker] = ["node1", "node2"].map(|name| lab.node(name));

    worker
        .write_file(FILE, r#"{"live-restore": true}"#)
        .unwrap();
    // The second run is shown the file as the first one has left it.
    for is_applied in [false, true] {
        let mut terminal =
            super::terminal::Session::running(manager, "swarm-doctor run --all-nodes --fix");
        terminal.sees("Apply this fix on node2?");
        worker
            .write_file(FILE, r#"{"live-restore": true, "debug": false}"#)
            .unwrap();
        terminal.types("y\n");
        terminal.sees(if is_applied {
            "Fixed 1"
        } else {
            "Fixed 0, 1 failed"
        });
        assert_eq!(terminal.exit_code() != Some(5), is_applied);
        assert_eq!(
            !worker.shell("cat $1", &[FILE]).unwrap().contains("true"),
            is_applied
        );
    }
}

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn a_fix_follows_its_cause_to_another_node() {
    needs_a_lab!();
    let lab = start_with_ssh();
    let [manager, worker] = ["node1", "node2"].map(|name| lab.node(name));

    worker
        .shell("iptables -I INPUT -p udp --dport 4789 -j DROP", &[])
        .unwrap();
    let mut terminal = super::terminal::Session::running(manager, "swarm-doctor run --fix");
    for question in [
        "Go on with all nodes, over ssh?",
        "Apply this fix on node2?",
    ] {
        terminal.sees(question);
        terminal.types("y\n");
    }
    terminal.sees("Fixed 1");
    assert_eq!(terminal.exit_code(), Some(0));
}

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn a_fix_and_its_safeguard_both_run_on_a_remote_manager() {
    needs_a_lab!();
    let lab = start_with_ssh();
    let [manager, worker] = ["node1", "node2"].map(|name| lab.node(name));

    // A worker that joins again leaves its label behind on its old entry.
    let label = "docker node update --label-add db=true node2";
    manager.shell(label, &[]).unwrap();
    let token = manager.docker(&["swarm", "join-token", "-q", "worker"]);
    let rejoin = "docker swarm leave && docker swarm join --token $1 192.0.2.1:2377";
    worker.shell(rejoin, &[&token.unwrap()]).unwrap();

    // The manager has to find the problem itself, and at first it gives the worker time to settle.
    let examine = "swarm-doctor run swarm/node-down || true";
    let has_stale_entry = || Ok(manager.shell(examine, &[])?.contains("listed twice"));
    lab.wait("the stale entry", Duration::from_secs(180), has_stale_entry)
        .unwrap();

    let output = crate::harm::decide(worker, "swarm/node-down --all-nodes --via ssh");

    assert!(output.contains("Fixed 1"), "{output}");
    let inspect = ["node", "inspect", "-f", "{{.Spec.Labels.db}}", "node2"];
    assert_eq!(manager.docker(&inspect).unwrap(), "true");
}

/// What runs with `--via swarm` left: services on the manager, containers on all nodes.
fn created(lab: &Lab) -> String {
    let services = lab
        .node("node1")
        .docker(&["service", "ls", "-q", "--filter", "label=swarm-doctor.run"])
        .unwrap();
    let containers = |node: &Node| {
        node.docker(&["ps", "-aq", "--filter", "name=swarm-doctor"])
            .unwrap()
    };
    let on = lab.nodes().iter().filter(|node| node.engine_answers());
    std::iter::once(services)
        .chain(on.map(containers))
        .collect()
}

fn nothing_left(lab: &Lab) {
    let empty = || Ok(created(lab).is_empty());
    lab.wait(
        "removal of what a run created",
        Duration::from_secs(30),
        empty,
    )
    .unwrap();
}

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn the_swarm_itself_examines_every_node_and_nothing_is_left() {
    needs_a_lab!();
    let lab = Lab::builder().managers(1).workers(2).up().unwrap();
    let [node1, node2, node3] = ["node1", "node2", "node3"].map(|name| lab.node(name));
    install(node1);
    lab.import_program(&swarm_harness::built_doctor(), "lab/doctor:1")
        .unwrap();
    let run = |flags: &[&str]| {
        let way = ["--all-nodes", "--via", "swarm", "--image", "lab/doctor:1"];
        run_as(node1, &[&way, flags].concat(), None)
    };

    let report = run(&[]);
    assert_eq!(
        (report.causes(), report.exit),
        (vec![], 0),
        "{:#}",
        report.json["findings"]
    );
    assert_eq!(not_examined(&report), []);
    assert_eq!(
        report.json["nodes"],
        serde_json::json!(["node1", "node2", "node3"])
    );
    assert!(
        report.stderr.contains("creating the service swarm-doctor-"),
        "{}",
        report.stderr
    );
    nothing_left(&lab);

    // The bundles come over 2377 alone; the fault is named on the node that has it.
    for node in [node2, node3] {
        node.shell(
            "for port in '-p tcp --dport 7946' '-p udp --dport 7946' '-p udp --dport 4789'; do \
                    iptables -I INPUT $port -j DROP; done",
            &[],
        )
        .unwrap();
    }
    let report = run(&[]);
    assert_eq!(not_examined(&report), [], "{}", report.stderr);
    assert!(
        report.causes().contains(&"host/firewall-drops-swarm"),
        "{:?}",
        report.causes()
    );
    for node in [node2, node3] {
        node.shell("iptables -F INPUT", &[]).unwrap();
    }

    // Signals end a run, and what it created goes with it; after a kill the next run removes it.
    for (signal, after) in [
        ("INT", 900),
        ("TERM", 1_500),
        ("HUP", 1_500),
        ("KILL", 600),
        ("KILL", 1_200),
        ("KILL", 2_500),
    ] {
        let words = [
            "swarm-doctor",
            "run",
            "--all-nodes",
            "--via",
            "swarm",
            "--image",
            "lab/doctor:1",
            "-q",
        ];
        let mut command = node1.command(&words).unwrap().into_std();
        let mut run = command.stdout(std::process::Stdio::null()).spawn().unwrap();
        sleep(Duration::from_millis(after));
        let script = "for exe in /proc/[0-9]*/exe; do case $(readlink $exe) in /usr/local/bin/swarm-doctor) pid=${exe#/proc/}; \
                      kill -$1 ${pid%/exe};; esac; done";
        node1.shell(script, &[signal]).unwrap();
        run.wait().unwrap();
        if signal != "KILL" {
            nothing_left(&lab);
        }
    }
    // What an engine leaves that is killed between the two containers, long before its time is over.
    let orphan = "docker create --name swarm-doctor-orphan -l swarm-doctor.run=0 -l swarm-doctor.until=99999999999 \
                  -l swarm-doctor.parent=0123456789ab lab/doctor:1 version";
    node2.shell(orphan, &[]).unwrap();
    assert_eq!(not_examined(&run(&[])), []);
    nothing_left(&lab);

    // One without the image and one that is drained; then one whose engine is stopped.
    node2.docker(&["image", "rm", "lab/doctor:1"]).unwrap();
    node1
        .docker(&["node", "update", "--availability", "drain", "node3"])
        .unwrap();
    let report = run(&["--node-timeout", "10s"]);
    let missing = not_examined(&report);
    assert_eq!(
        (report.exit, missing.len()),
        (3, 2),
        "{missing:?} {:?}",
        report.causes()
    );
    assert!(
        missing[0].0 == "node2" && missing[0].1.contains("No such image"),
        "{missing:?}"
    );
    assert!(
        missing[1].0 == "node3" && missing[1].1.contains("availability drain"),
        "{missing:?}"
    );
    node1
        .docker(&["node", "update", "--availability", "active", "node3"])
        .unwrap();
    node3.freeze_engine().unwrap();
    let report = run(&["--node-timeout", "5s", "--nodes", "node[13]"]);
    assert!(report.took < DEFAULT_NODE_TIMEOUT, "{:?}", report.took);
    let missing = not_examined(&report);
    assert!(missing.len() == 1 && missing[0].0 == "node3", "{missing:?}");
    assert_ne!(report.exit, 0);
    node3.thaw_engine().unwrap();
    nothing_left(&lab);
}

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn the_check_programs_of_the_first_node_run_too() {
    needs_a_lab!();
    let lab = Lab::builder().managers(1).workers(0).up().unwrap();
    let node = lab.node("node1");
    install(node);
    let rule = r#"
        id = "site/passes"
        title = "the program fails"
        healthy = "the program succeeds"
        severity = "error"
        program.command = ["/bin/true"]
    "#;
    let folder = "/srv/checks";
    node.shell(r#"mkdir -p "$1""#, &[folder]).unwrap();
    node.write_file(&format!("{folder}/passes.toml"), rule)
        .unwrap();

    let report = all_nodes(node, &["--checks", folder]);
    assert_eq!(report.status("site/passes"), "healthy", "{}", report.stderr);
}
