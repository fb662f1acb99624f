//! On servers: a fix outlasts a reboot.

use super::doctor::run;
use super::needs_a_lab;
use std::time::Duration;
use swarm_lab::{Lab, Node};

const LIMIT: Duration = Duration::from_secs(150);

fn servers(workers: usize) -> Lab {
    let lab = Lab::builder()
        .managers(1)
        .workers(workers)
        .systemd(true)
        .up()
        .unwrap();
    lab.install_doctor(&swarm_harness::built_doctor()).unwrap();
    lab
}

fn reboot(node: &Node) {
    node.reboot().unwrap();
    node.wait_for_boot().unwrap();
}

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn a_second_address_outlasts_a_reboot() {
    needs_a_lab!();
    let lab = servers(1);
    let manager = lab.node("node1");
    manager
        .shell(
            "sed -i s,2.1/,2.11/, /etc/systemd/network/10-eth0.network",
            &[],
        )
        .unwrap();
    reboot(manager);
    let is_found = || {
        Ok(manager
            .exec(&["swarm-doctor", "run"])?
            .stdout
            .contains("ip route prepend"))
    };
    lab.wait("the stale address", LIMIT, is_found).unwrap();
    let said = crate::harm::decide(manager, "");
    assert!(
        said.contains("Fixed: ") && !said.contains("only for now"),
        "{said}"
    );

    reboot(manager);
    assert!(
        manager
            .shell("ip route get 192.0.2.2", &[])
            .unwrap()
            .contains("src 192.0.2.1 ")
    );
    let passes = lab.wait("a report without errors", LIMIT, || {
        Ok(run(manager).exit == 0)
    });
    assert!(passes.is_ok(), "{}", run(manager).first());
}

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn a_disabled_engine_is_started_and_enabled() {
    needs_a_lab!();
    let lab = servers(0);
    let node = lab.node("node1");
    let fail_to_start = r#"systemctl disable --now docker docker.socket
        echo "$1" > /etc/docker/daemon.json; systemctl start docker || systemctl stop docker docker.socket; sleep 2"#;
    for (options, then) in [
        (
            r#"{"hosts": ["unix:///run/other.sock"]}"#,
            "rm /etc/docker/daemon.json",
        ),
        (r#"{"live-restore": true}"#, "true"),
    ] {
        node.shell(&format!("{fail_to_start}; {then}"), &[options])
            .unwrap();
        let mut said = crate::harm::decide(node, "");
        // Starting and enabling may be two decisions.
        if swarm_bench::printed_confirmation(&said).is_some() {
            said = crate::harm::decide(node, "");
        }
        assert!(
            said.contains("Fixed: ") && node.shell("systemctl is-enabled docker", &[]).is_ok(),
            "{said}"
        );
    }
}
