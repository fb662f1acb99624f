//! A preflight on a host that is no node.

use crate::isolated::{doctor, isolated};
use serde_json::Value;

/// A pipeline examines a stack file on a host without an engine: what is wrong with that host does not matter.
#[test]
fn a_stack_is_judged_by_its_file_where_no_swarm_is() {
    let root = tempfile::tempdir().unwrap();
    let file = root.path().join("stack.yml");
    let galera =
        "image: mariadb:11\n    command: --wsrep_cluster_address=gcomm://galera\n    deploy: {replicas: 3}";
    std::fs::write(&file, format!("services:\n  galera:\n    {galera}\n")).unwrap();
    let mut doctor = doctor();
    doctor.args(["preflight", "-o", "json", "-H", "unix:///nonexistent.sock", "--stack"]).arg(&file);
    let output = doctor.arg("--root").arg(root.path()).output().unwrap();
    let report: Value = serde_json::from_slice(&output.stdout).unwrap();
    let checks: Vec<&str> =
        report["findings"].as_array().unwrap().iter().filter_map(|it| it["check"].as_str()).collect();
    assert_eq!(checks, ["stack/app-address"], "{}", String::from_utf8_lossy(&output.stderr));
}

/// The first process is the host, and the doctor runs in a container that has other files and sees the processes of the host.
#[test]
fn a_stack_in_a_container_is_read_there_and_not_on_the_host() {
    let inside = r#"mount -t tmpfs none /run && touch /run/.containerenv && echo 'services: {a: {image: x}}' > /run/stack.yml &&
        "$0" preflight -o json -H unix:///nonexistent.sock --stack /run/stack.yml"#;
    let mut host = isolated("sh");
    host.args([
        "-c",
        r#"unshare --mount sh -c "$1" "$0"; exit $?"#,
        env!("CARGO_BIN_EXE_swarm-doctor"),
        inside,
    ]);
    let output = host.output().unwrap();
    let report: Value = serde_json::from_slice(&output.stdout).unwrap_or_default();
    let mut checks = report["checks"].as_array().into_iter().flatten();
    let is_judged = checks.any(|it| it["id"] == "stack/value-lost" && it["status"] == "healthy");
    assert!(is_judged, "{}", String::from_utf8_lossy(&output.stderr));
}
