//! A fix asks the installed dockerd before and after it changes daemon.json.

use crate::doctor::install;
use crate::needs_a_lab;
use std::path::Path;
use swarm_lab::{Engine, Lab, Node};

const FILE: &str = "/etc/docker/daemon.json";

/// Writes the file and runs the fix; returns the output in one line, and the file afterwards.
fn fix(node: &Node, text: &str) -> (String, String) {
    node.write_file(FILE, text).unwrap();
    let output = node
        .exec(&["swarm-doctor", "fix", "engine/daemon-json-refused", "--yes"])
        .unwrap();
    let said = format!("{} {}", output.stdout, output.stderr);
    let file = String::from_utf8(node.read_file(FILE).unwrap()).unwrap();
    (said.split_whitespace().collect::<Vec<_>>().join(" "), file)
}

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn the_installed_dockerd_decides_whether_a_key_is_wrong() {
    needs_a_lab!();
    let lab = Lab::builder().managers(1).engines(&["forky"]).up().unwrap();
    let node = lab.node("node1");
    install(node);
    // As after an upgrade of the package: the running engine is older than the installed one.
    node.stop_engine().unwrap();
    node.install(&Path::new(Engine::find("trixie").unwrap().root()).join("usr/sbin/dockerd"))
        .unwrap();
    node.start_engine(&[]).unwrap();

    let valid_and_wrong = r#"{"ip-forward-no-drop": true, "nosuch-option": 1}"#;
    let (said, file) = fix(node, valid_and_wrong);
    assert!(
        said.contains(r#"dockerd --validate accepts "ip-forward-no-drop""#),
        "{said}"
    );
    assert_eq!(file, valid_and_wrong);

    let twice_wrong = r#"{"log-level": "loud", "nosuch-option": 1}"#;
    let (said, file) = fix(node, twice_wrong);
    assert!(
        said.contains("dockerd --validate rejects the changed file") && said.contains("loud"),
        "{said}"
    );
    assert_eq!(file, twice_wrong);

    let (said, file) = fix(node, r#"{"log-level": "warn", "nosuch-option": 1}"#);
    assert!(said.contains("Fixed: "), "{said}");
    assert_eq!(file, r#"{"log-level": "warn"}"#);
}
