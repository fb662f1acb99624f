//! The doctor in a container: it sees what the container was given, and does not take the rest for damage.

use crate::doctor::{Report, install, parsed, run};
use crate::needs_a_lab;
use swarm_lab::{Lab, Node};

const IMAGE: &str = "lab/doctor:1";
/// What --privileged gives, as far as an engine inside a lab may give it.
const PRIVILEGED: [&str; 13] = [
    "--security-opt",
    "seccomp=unconfined",
    "--cap-add",
    "SYS_ADMIN",
    "--cap-add",
    "SYS_PTRACE",
    "--cap-add",
    "NET_ADMIN",
    "--cap-add",
    "DAC_READ_SEARCH",
    "--cap-add",
    "SYSLOG",
    "--pid=host",
];

fn in_container(node: &Node, flags: &[&str]) -> Report {
    parsed(
        node,
        &[
            &["docker", "run", "--rm"],
            flags,
            &[IMAGE, "run", "-o", "json"],
        ]
        .concat(),
        None,
    )
}

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn a_container_sees_its_host_or_says_how() {
    needs_a_lab!();
    let lab = Lab::builder().managers(1).workers(1).up().unwrap();
    let node = lab.node("node1");
    install(node);
    lab.import_program(&swarm_harness::built_doctor(), IMAGE)
        .unwrap();
    node.shell("iptables -I INPUT -p udp --dport 4789 -j DROP", &[])
        .unwrap();

    let host = run(node);
    assert!(!host.causes().is_empty());
    let whole = in_container(node, &PRIVILEGED);
    assert_eq!(
        (whole.causes(), whole.exit),
        (host.causes(), host.exit),
        "{}",
        whole.stderr
    );

    // Without a right to enter the namespaces of the host, its files are used.
    let socket = "/var/run/docker.sock:/var/run/docker.sock";
    let files = in_container(
        node,
        &["--pid=host", "--network=host", "-v", "/:/host:ro,rslave"],
    );
    assert_eq!(
        (files.causes(), files.exit),
        (vec![], 3),
        "{:#}",
        files.json["findings"]
    );
    assert!(files.stderr.contains("--privileged"), "{}", files.stderr);
    assert_eq!(files.json["host"]["name"], "node1");

    for flags in [&["-v", socket][..], &["--pid=host"], &[]] {
        let report = in_container(node, flags);
        assert_eq!(
            (report.causes(), report.exit),
            (vec![], 3),
            "{flags:?}: {:#}",
            report.json["findings"]
        );
        assert!(
            report.json["checks"]
                .to_string()
                .contains("docker run --rm --privileged --pid host")
        );
    }
}
