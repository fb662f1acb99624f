//! `demo`: each recording names its trouble, and its repair ends as the real one did.

use crate::support::isolated::doctor;
use serde_json::Value;
use std::process::{Output, Stdio};

/// Each demo with its first cause, and an operation of its plan.
const DEMOS: [(&str, &str, &str); 7] = [
    (
        "ports",
        "host/firewall-drops-swarm",
        "... iptables -I INPUT",
    ),
    (
        "live-restore",
        "engine/live-restore",
        "... write /etc/docker/daemon.json",
    ),
    (
        "advertise",
        "swarm/stale-advertise-addr",
        "... docker swarm join",
    ),
    (
        "ingress",
        "network/ingress-missing",
        "... create the network docker_gwbridge",
    ),
    (
        "vip",
        "service/dependency-unreachable",
        "... update the service shop_client",
    ),
    (
        "nifi",
        "apps/binds-foreign-address",
        "... write /srv/nifi.properties",
    ),
    (
        "quorum",
        "swarm/lost-quorum",
        "... docker swarm init --force-new-cluster",
    ),
];

fn demo(words: &[&str]) -> Output {
    doctor()
        .arg("demo")
        .args(words)
        .stdin(Stdio::null())
        .output()
        .unwrap()
}

#[test]
fn each_recording_names_its_trouble_first() {
    for (name, check, _) in DEMOS {
        let report: Value = serde_json::from_slice(&demo(&[name, "-o", "json"]).stdout).unwrap();
        assert_eq!(report["findings"][0]["check"], check, "{name}");
    }

    let healthy = demo(&["healthy"]);
    assert_eq!(healthy.status.code(), Some(0));
    assert!(
        String::from_utf8(healthy.stdout)
            .unwrap()
            .contains("Healthy")
    );
}

#[test]
fn each_repair_is_planned_and_then_judged_by_the_later_facts() {
    for (name, _, operation) in DEMOS {
        let said = String::from_utf8(demo(&[name, "--fix"]).stdout).unwrap();

        assert!(said.starts_with("This is a recording"), "{said}");
        assert!(
            said.contains(operation) && said.contains("\nFixed 1"),
            "{said}"
        );
        assert!(!said.contains("the recording has no answer"), "{said}");
    }
}

#[test]
fn the_plain_demo_lists_the_others() {
    let plain = demo(&[]);
    let listed = String::from_utf8(plain.stderr).unwrap();

    assert_eq!(plain.status.code(), Some(1));
    for (name, ..) in DEMOS {
        assert!(listed.contains(name), "{listed}");
    }
}

#[test]
fn a_demo_without_a_repair_says_so() {
    for words in [&["why", "--fix"], &["ports", "web"]] {
        assert_eq!(demo(words).status.code(), Some(2), "{words:?}");
    }
}

#[test]
fn each_trouble_is_an_error_and_each_repair_ends_well() {
    for (name, ..) in DEMOS {
        assert_eq!(demo(&[name]).status.code(), Some(1), "{name}");
        let repaired = demo(&[name, "--fix"]);
        let said = String::from_utf8(repaired.stdout).unwrap();
        let (_, afterwards) = said.split_once("`run` said:").unwrap();
        let is_well = ["Healthy", "No fault found", "No errors or warnings"]
            .iter()
            .any(|words| afterwards.contains(words));
        assert!(is_well && repaired.status.success(), "{said}");
    }
}

#[test]
fn a_rule_can_be_tried_on_a_recording() {
    let folder = tempfile::tempdir().unwrap();
    let rule = "id = 'site/team'\ntitle = 'no team'\nseverity = 'error'\nsubject = 'service'\n\
                when = '!(\"team\" in service.labels)'\nmessage = '{service.name} has no team'\n";
    std::fs::write(folder.path().join("team.toml"), rule).unwrap();
    let tried = demo(&["healthy", "--checks", folder.path().to_str().unwrap()]);
    assert_eq!(tried.status.code(), Some(1));
    assert!(
        String::from_utf8(tried.stdout)
            .unwrap()
            .contains("has no team")
    );
}

#[test]
fn first_guesses_do_what_was_meant() {
    let folder = super::file_cases::folder();
    super::files::expect(&folder, &["nifi-loopback.yml"], 1, "stack/app-address");
    super::files::expect(&folder, &["demo", "--list"], 0, "live-restore");
    super::files::expect(&folder, &["explain", "4789"], 0, "vxlan-blocked");
}
