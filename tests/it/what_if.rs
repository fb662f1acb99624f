//! `preflight --drain`, `--reboot` and `--upgrade` on recorded swarms.

#![expect(clippy::unwrap_used, clippy::panic, reason = "a wrong fixture must fail the test")]

use facts::service::Mount;
use facts::{Fact, Snapshot};
use std::path::Path;
use swarm_doctor::cli::Change;
use swarm_doctor::examine::members;
use swarm_doctor::exit::{ExitCode, FailOn};
use swarm_doctor::judge::Diagnosis;
use swarm_doctor::policy::Policy;
use swarm_doctor::what_if::predict;

fn predicted(base: &str, change: &Change, edit: impl FnOnce(&mut Snapshot)) -> Diagnosis {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("fixtures/healthy").join(base);
    let mut members = members(&[path]).unwrap();
    edit(&mut members[0].snapshot);
    predict(change, members, &Policy::default()).unwrap()
}

fn lines(diagnosis: &Diagnosis) -> String {
    diagnosis.all_findings().map(|it| format!("{} {}\n", it.severity.as_str(), it.summary)).collect()
}

/// The prediction for draining node1, where `shop_db` runs, after a change of that service.
fn drained(edit: impl FnOnce(&mut facts::service::Service)) -> Diagnosis {
    predicted("stack-on-29/node1", &Change { drain: Some("node1".into()), ..Change::default() }, |snapshot| {
        let Fact::Seen(services) = &mut snapshot.services else { panic!("no services") };
        for service in &mut services.value {
            service.placement.constraints.clear();
            service.mounts.clear();
        }
        edit(services.value.iter_mut().find(|service| service.name == "shop_db").unwrap());
    })
}

#[test]
fn a_drain_without_an_error_ends_with_its_steps() {
    let diagnosis = drained(|_| ());
    assert!(
        lines(&diagnosis).contains("warning shop_db would be down until its task has started"),
        "{}",
        lines(&diagnosis)
    );
    assert_eq!(diagnosis.exit_code(FailOn::Error, false), ExitCode::Healthy);
    assert!(diagnosis.next[0].commands()[0].contains("--availability drain"));
}

#[test]
fn a_pinned_service_and_a_local_volume_stop_a_drain() {
    let pinned = drained(|db| db.placement.constraints.push("node.hostname==node1".into()));
    assert!(
        lines(&pinned)
            .contains("error without node1, shop_db would run 0 of 1 tasks: no other node satisfies")
    );
    assert!(pinned.next.is_empty());
    let volume = Mount { kind: "volume".into(), source: "data".into(), ..Mount::default() };
    assert!(
        lines(&drained(|db| db.mounts.push(volume.clone())))
            .contains("its local volume data would stay on node1")
    );
    let shared = Mount { options: [("device".into(), ":/export".into())].into(), ..volume };
    assert!(!lines(&drained(|db| db.mounts.push(shared))).contains("volume"));
}

#[test]
fn a_manager_may_reboot_only_while_the_others_have_a_quorum() {
    let reboot = Change { reboot: Some("node1".into()), ..Change::default() };
    assert!(!lines(&predicted("three-managers/node1", &reboot, |_| ())).contains("managers would be left"));
    let diagnosis = predicted("three-managers/node1", &reboot, |snapshot| {
        let Fact::Seen(nodes) = &mut snapshot.nodes else { panic!("no nodes") };
        let other = nodes.value.iter_mut().find(|node| node.name.as_str() == "node3").unwrap();
        other.manager.as_mut().unwrap().reachable = false;
    });
    assert!(
        lines(&diagnosis).contains("error without node1, 1 of 3 managers would be left"),
        "{}",
        lines(&diagnosis)
    );
}

#[test]
fn an_upgrade_finds_the_client_that_the_new_engine_rejects() {
    let to = |version: &str| {
        let upgrade = Change { upgrade: Some(version.into()), ..Change::default() };
        lines(&predicted("client-and-server/node1", &upgrade, |snapshot| {
            let Fact::Seen(version) = &mut snapshot.hosts[0].version else { panic!("no version") };
            (version.value.engine, version.value.min_api) = ("28.0.0".into(), "1.24".into());
            let Fact::Seen(services) = &mut snapshot.services else { panic!("no services") };
            services.value[0].image = "traefik:v2.10.4".into();
            services.value[0]
                .mounts
                .push(Mount { source: "/var/run/docker.sock".into(), ..Mount::default() });
        }))
    };
    assert!(to("29.1").contains("1.44"), "{}", to("29.1"));
    assert!(!to("28.5.2").contains("API"), "{}", to("28.5.2"));
}

#[test]
fn a_worker_cannot_tell() {
    let drain = Change { drain: Some("node2".into()), ..Change::default() };
    let diagnosis = predicted("one-manager/node2", &drain, |_| ());
    assert_eq!(diagnosis.exit_code(FailOn::Error, false), ExitCode::Unknown);
    assert!(diagnosis.next.is_empty());
}
