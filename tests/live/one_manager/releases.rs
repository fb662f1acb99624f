//! The promises of each release that need an engine.

use super::start_manager;
use crate::needs_a_lab;
use std::fs;
use std::path::Path;
use swarm_lab::Node;
use swarm_release::FAULTS;
use swarm_release::{entries, promised, sets};

const RECEIPTS: &str = "var/lib/swarm-doctor/receipts";

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn routes_and_the_input_of_programs_are_kept() {
    needs_a_lab!();
    let lab = start_manager();
    let node = lab.node("node1");

    // Some keys are there only where a container has a log.
    node.docker(&["run", "--network", "none", swarm_lab::IMAGE, "true"])
        .unwrap();
    let kept = swarm_release::live_interface(|words| node.exec(words)).unwrap();
    // Each release looks for large logs only where less than a fifth of the disk is free, and a lab is on the disk of its host.
    let is_low = "echo $(( $(stat -f -c '%a < %b / 5' /var/lib/docker) ))";
    let lists_logs = node.shell(is_low, &[]).unwrap().trim() == "1";
    let is_due = |line: &&String| {
        swarm_release::is_live(line) && (lists_logs || !line.contains(".largest_logs"))
    };
    for set in sets() {
        let promised = promised(&set);
        assert!(promised.contains("route /metrics 200"), "{}", set.display());
        let broken: Vec<_> = promised.difference(&kept).filter(is_due).collect();
        assert!(broken.is_empty(), "{} promises {broken:#?}", set.display());
    }
}

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn receipts_block_no_fix_and_are_undone() {
    needs_a_lab!();
    let lab = start_manager();
    let node = lab.node("node1");

    let doctor = |words: &[&str]| {
        let output = node.exec(&[&["swarm-doctor"], words].concat()).unwrap();
        (output.status.code(), output.stdout + &output.stderr)
    };
    for set in sets() {
        copy(&set.join("host"), "", node);
        restore_added_rule(&set, node);
        for (fault, receipt) in FAULTS.iter().zip(receipts(&set)) {
            // As a script calls it: without a terminal, and without --yes.
            for said in ["Undone:", "is rolled back already"] {
                let (exit, output) = doctor(&["undo", &receipt]);
                assert!(
                    exit == Some(0) && output.contains(said),
                    "{receipt}: {exit:?}: {output}"
                );
                node.shell(fault.present, &[]).unwrap();
            }
        }
        // With the receipts as the release closed them.
        copy(
            &set.join("host").join(RECEIPTS),
            &format!("/{RECEIPTS}"),
            node,
        );
        let (_, output) = doctor(&["fix", FAULTS[0].check, "--yes"]);
        assert!(output.contains("Fixed 1"), "{}: {output}", set.display());
        node.shell(
            "iptables -F INPUT; iptables -F OUTPUT; rm -r /var/lib/swarm-doctor",
            &[],
        )
        .unwrap();
    }
}

/// The id of the receipt of each fault.
fn receipts(set: &Path) -> [String; FAULTS.len()] {
    let folders = entries(&set.join("host").join(RECEIPTS));
    let ids: Vec<&str> = folders
        .iter()
        .filter_map(|folder| folder.file_name()?.to_str())
        .collect();
    let of = |check: &str| {
        ids.iter()
            .find(|id| id.ends_with(check.rsplit('/').next().unwrap()))
            .unwrap()
    };
    FAULTS.map(|fault| (*of(fault.check)).to_owned())
}

/// A set has no firewall. If its fix has put a rule in front of the fault, the node needs both.
fn restore_added_rule(set: &Path, node: &Node) {
    let journal = set.join("host").join(RECEIPTS).join(&receipts(set)[1]);
    let journal = fs::read_to_string(journal.join("journal")).unwrap_or_default();
    // Version 1 opened the port to the subnet, and later ones open it to the other node.
    for destination in ["192.0.2.0/24", "192.0.2.2"] {
        let rule = format!("iptables -I OUTPUT -d {destination} -p udp --dport 4789 -j ACCEPT");
        if journal.contains(&rule) {
            node.shell(&format!("{}; {rule}", FAULTS[1].make), &[])
                .unwrap();
        }
    }
}

fn copy(from: &Path, to: &str, node: &Node) {
    if from.is_file() {
        return node.write_file(to, fs::read(from).unwrap()).unwrap();
    }
    for entry in entries(from) {
        copy(
            &entry,
            &format!("{to}/{}", entry.file_name().unwrap().display()),
            node,
        );
    }
}

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn waiting_notifications_are_sent() {
    needs_a_lab!();
    let lab = start_manager();
    let node = lab.node("node1");

    const RECEIVE: &str = r#"
        rm -f /root/busybox /root/received
        docker run --rm --network none -v /root:/out lab/busybox:1 cp /bin/busybox /out
        (sleep 30 | /root/busybox nc -l -p 9788) > /root/received 2>&1 &
        SWARM_DOCTOR_NOTIFY=$1 swarm-doctor serve --state-dir /root/notify >/dev/null 2>&1 &
        trap "kill $!; wait $! || true" EXIT
        timeout 30 sh -c 'until grep -qs ended /root/received; do sleep 0.2; done'"#;
    let folders: Vec<_> = sets()
        .iter()
        .map(|set| set.join("notify"))
        .filter(|folder| folder.exists())
        .collect();
    assert!(!folders.is_empty());
    for state in folders.iter().flat_map(|folder| entries(folder)) {
        let name = state.file_name().unwrap().display();
        node.write_file(&format!("/root/notify/{name}"), fs::read(&state).unwrap())
            .unwrap();
        node.shell(RECEIVE, &[swarm_release::NOTIFY_URL]).unwrap();
    }
}
