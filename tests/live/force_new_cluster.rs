//! Re-creating a cluster with `--force-new-cluster`: refused on a manager with an older raft log than another one, the
//! script in the receipt restores the previous swarm, and gossip works afterwards.

use crate::doctor::install;
use crate::needs_a_lab;
use std::time::Duration;
use swarm_lab::{Lab, Node};

const BUNDLE: &str = "/run/node2.tar.zst";

fn fix(node: &Node, flags: &[&str]) -> String {
    let fix = [
        "swarm-doctor",
        "fix",
        "swarm/lost-quorum",
        "--level",
        "destructive",
        "--yes",
    ];
    let confirm = ["--confirm", "swarm/lost-quorum=node1"];
    let command = node.command(&[&fix[..], &confirm, flags].concat()).unwrap();
    let output = command.timeout(Duration::from_secs(400)).run().unwrap();
    format!("{}{}", output.stdout, output.stderr)
}

/// The output in one line.
fn flat(output: &str) -> String {
    output.split_whitespace().collect::<Vec<_>>().join(" ")
}

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn an_older_raft_log_is_refused_and_the_receipt_restores_the_previous_swarm() {
    needs_a_lab!();
    let lab = Lab::builder().managers(3).up().unwrap();
    let (node, other) = (lab.node("node1"), lab.node("node2"));
    install(node);
    install(other);
    let create = |on: &Node, name: &str| {
        let words = [
            "service",
            "create",
            "-q",
            "--detach",
            "--no-resolve-image",
            "--name",
            name,
            swarm_lab::IMAGE,
        ];
        on.docker(&[&words[..], &["sleep", "100000"]].concat())
            .unwrap();
    };
    create(node, "early");
    let list_services = |on: &Node| on.exec(&["docker", "service", "ls"]).unwrap();
    node.stop_engine().unwrap();
    let minute = Duration::from_secs(60);
    lab.wait("a leader", minute, || Ok(list_services(other).success()))
        .unwrap();
    // The other managers commit another entry without node1, and are lost afterwards.
    create(other, "late");
    other
        .exec(&["swarm-doctor", "run", "--save", BUNDLE])
        .unwrap();
    let bundle = other.read_file(BUNDLE).unwrap();
    other.power_off().unwrap();
    lab.node("node3").power_off().unwrap();
    node.start_engine(&[]).unwrap();
    node.write_file(BUNDLE, bundle).unwrap();
    lab.wait("no leader", minute, || {
        Ok(list_services(node).stderr.contains("leader"))
    })
    .unwrap();

    let said = flat(&fix(node, &["--compare", BUNDLE]));
    assert!(
        said.contains("Not applied: the manager node2 has a newer raft log"),
        "{said}"
    );
    let said = fix(node, &[]);
    let flatly = flat(&said);
    assert!(
        flatly.contains("It cannot be undone") && !flatly.contains("swarm-doctor undo"),
        "{said}"
    );
    assert!(flatly.contains("cannot be seen from here"), "{said}");
    assert!(
        flatly.contains("The new cluster is led by node1 at 192.0.2.1 and has 1 service."),
        "{said}"
    );
    assert_eq!(
        node.docker(&["service", "ls", "--format", "{{.Name}}"])
            .unwrap(),
        "early"
    );

    node.shell(
        "sh /var/lib/swarm-doctor/receipts/*/restore-old-state.sh",
        &[],
    )
    .unwrap();
    for former in [other, lab.node("node3")] {
        former.power_on().unwrap();
        former.start_engine(&[]).unwrap();
    }
    let names = || node.exec(&["docker", "service", "ls", "--format", "{{.Name}}"]);
    lab.wait("the old swarm", Duration::from_secs(180), || {
        let said = names()?.stdout;
        let ready = node
            .exec(&[
                "docker",
                "node",
                "ls",
                "--format",
                "{{.Status}} {{.ManagerStatus}}",
            ])?
            .stdout;
        let whole = ready
            .lines()
            .filter(|line| *line == "Ready Reachable" || *line == "Ready Leader")
            .count()
            == 3;
        Ok(whole && said.contains("early") && said.contains("late"))
    })
    .unwrap();
}

/// Holds 7946/tcp until the swarm has a leader and its engine has failed to take the port.
const HOLD_GOSSIP_PORT: &str = r#"
    openssl s_server -nocert -quiet -accept 7946 &
    until docker node ls; do sleep 1; done
    sleep 8
    kill $!
"#;

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn an_engine_whose_gossip_is_dead_in_the_new_cluster_is_restarted_and_the_root_ca_stays() {
    needs_a_lab!();
    let lab = Lab::builder().managers(2).up().unwrap();
    let node = lab.node("node1");
    install(node);
    let minute = Duration::from_secs(60);
    node.docker(&["swarm", "ca", "--rotate", "--quiet"])
        .unwrap();
    let format = "{{with .Swarm.Cluster}}{{.RootRotationInProgress}} {{.TLSInfo.TrustRoot}}{{end}}";
    let root_ca = || node.docker(&["info", "--format", format]).unwrap();
    let rotated = root_ca();
    lab.node("node2").power_off().unwrap();
    node.stop_engine().unwrap();
    node.shell(
        r#"setsid --fork sh -c "$1" < /dev/null > /dev/null 2>&1"#,
        &[HOLD_GOSSIP_PORT],
    )
    .unwrap();
    let listener = || node.shell("ss -Hltnp sport = 7946", &[]);
    lab.wait("a taken port", minute, || {
        Ok(listener()?.contains("openssl"))
    })
    .unwrap();
    node.start_engine(&[]).unwrap();
    lab.wait("no leader", minute, || {
        Ok(node
            .exec(&["docker", "node", "ls"])?
            .stderr
            .contains("leader"))
    })
    .unwrap();
    let starts = || node.log().matches("msg=\"Starting up\"").count();
    let before = starts();

    let said = fix(node, &[]);
    assert!(flat(&said).contains("The new cluster is led by"), "{said}");
    assert_eq!(root_ca(), rotated);
    assert_eq!(starts() - before, 1, "{said}");
    assert!(listener().unwrap().contains("dockerd"), "{said}");
    node.docker(&[
        "network",
        "create",
        "--driver",
        "overlay",
        "--attachable",
        "app",
    ])
    .unwrap();
    node.docker(&["run", "--rm", "--network", "app", swarm_lab::IMAGE, "true"])
        .unwrap();
}
