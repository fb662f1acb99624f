//! The life of a server with systemd, on bundles that were recorded there.

use swarm_checks::what_if::Change;
use swarm_diagnosis::diagnose_snapshot;
use swarm_doctor::judge::Diagnosis;
use swarm_doctor::policy::{Policy, Selection};
use swarm_doctor::rules::Catalogue;
use swarm_facts::engine::{EngineProcess, UnitMistake, UnitMistakeKind};
use swarm_facts::{Fact, SignedDuration, Snapshot};
use swarm_model::{Check, CheckContext, Finding, Findings, Severity, Step};
use swarm_support::fixtures;
use swarm_terminal::exit::{ExitCode, FailOn};

fn examine(name: &str, edit: impl FnOnce(&mut Snapshot)) -> (Snapshot, Diagnosis) {
    let bundle =
        swarm_doctor::bundle::read(&fixtures().join(format!("servers/{name}.tar.zst"))).unwrap();
    let mut snapshot = Snapshot::from_bundle(&bundle);
    edit(&mut snapshot);
    // What is true of the hosts that they were recorded on.
    let excluded = [
        "!host/ipvs-missing",
        "!host/out-of-memory",
        "!host/clock-not-synchronised",
    ]
    .map(str::to_owned);
    let policy = Policy::from(Selection::of(&excluded, "a test", &Catalogue::default()).unwrap());
    let diagnosis = diagnose_snapshot(&snapshot, &bundle.manifest, &policy);
    (snapshot, diagnosis)
}

/// Each root cause that is more than an info, as its check and its commands.
fn causes(diagnosis: &Diagnosis) -> Vec<String> {
    let line = |finding: &Finding| {
        let steps = finding.remedy.iter().flat_map(|remedy| &remedy.steps);
        format!(
            "{}: {}",
            finding.check,
            steps
                .flat_map(Step::commands)
                .collect::<Vec<_>>()
                .join("; ")
        )
    };
    let problems = diagnosis
        .findings
        .iter()
        .filter(|cause| cause.severity() > Severity::Info);
    problems.map(|cause| line(&cause.finding)).collect()
}

fn engine(snapshot: &mut Snapshot) -> &mut EngineProcess {
    let Fact::Seen(engine) = &mut snapshot.hosts[0].engine else {
        unreachable!("each bundle has the process")
    };
    &mut engine.value
}

/// Adds the time of the boot to a bundle that lacks it.
fn note_boot(snapshot: &mut Snapshot) {
    let engine = engine(snapshot);
    engine.booted = engine.containerd.as_ref().unwrap()[0].started;
}

#[test]
fn the_unit_that_has_to_start_is_the_only_cause() {
    for (name, cause) in [
        (
            "containerd-stopped",
            "engine/containerd-unresponsive: systemctl start containerd",
        ),
        (
            "containerd-stopped-manager",
            "engine/containerd-unresponsive: systemctl start containerd",
        ),
        (
            "start-limit",
            "engine/live-restore: grep -n live-restore /etc/docker/daemon.json; systemctl reset-failed docker; systemctl start docker",
        ),
        (
            "live-restore-stale",
            "engine/unreachable: systemctl reset-failed docker; systemctl start docker",
        ),
    ] {
        assert_eq!(causes(&examine(name, |_| {}).1), [cause], "{name}");
    }
}

#[test]
fn a_closed_port_follows_from_the_stopped_engine_of_its_node() {
    let (_, diagnosis) = examine("port-of-booting-worker", |_| {});
    let checks: Vec<&str> = diagnosis.findings[0]
        .findings()
        .map(|finding| &*finding.check)
        .collect();
    assert_eq!(
        checks,
        ["network/peer-unreachable", "service/port-unreachable"]
    );
}

#[test]
fn an_engine_that_is_not_enabled_is_named_beside_a_changed_address() {
    let causes = causes(&examine("disabled-and-new-address", note_boot).1);
    let enable = "engine/not-enabled: systemctl enable docker.service; systemctl start docker";
    assert!(causes.iter().any(|cause| cause == enable), "{causes:#?}");
    assert!(
        causes
            .iter()
            .any(|cause| cause.starts_with("swarm/stale-advertise-addr")),
        "{causes:#?}"
    );
}

#[test]
fn a_boot_gets_time_to_start_an_enabled_engine_and_to_turn_on_forwarding() {
    let after = |minutes| {
        let edit = |snapshot: &mut Snapshot| {
            note_boot(snapshot);
            engine(snapshot).service.as_mut().unwrap().disabled = false;
            snapshot.taken += SignedDuration::from_mins(minutes);
        };
        examine("disabled", edit).1
    };
    assert!(
        after(0).is_starting() && causes(&after(0)).is_empty(),
        "{:?}",
        causes(&after(0))
    );
    assert_eq!(
        causes(&after(5)),
        ["engine/unreachable: systemctl start docker"]
    );
}

#[test]
fn a_swarm_that_is_still_settling_is_neither_broken_nor_healthy() {
    for name in [
        "reboots-as-crashes",
        "worker-booted",
        "worker-returned",
        "manager-returning",
        "leader-rebooting",
        "leader-powerless",
        "leader-just-lost",
        "worker-registered",
        "log-read-early",
        "manager-log-read-early",
        "worker-without-networks",
        "manager-without-session",
        "power-lost-twice",
        "engine-setting-up",
        "before-the-engine",
        "rebooted-twice",
    ] {
        let (_, diagnosis) = examine(name, |_| {});
        assert_eq!(causes(&diagnosis), [""; 0], "{name}");
        assert!(diagnosis.is_starting(), "{name}");
        assert_eq!(
            diagnosis.exit_code(FailOn::Error, false),
            ExitCode::Unknown,
            "{name}"
        );
    }
}

#[test]
fn what_does_not_mend_itself_becomes_an_error() {
    for name in ["worker-returned", "manager-returning", "leader-rebooting"] {
        let (_, diagnosis) = examine(name, |snapshot| {
            snapshot.taken += SignedDuration::from_mins(4)
        });
        assert_eq!(
            diagnosis.exit_code(FailOn::Error, false),
            ExitCode::Errors,
            "{name}"
        );
    }
}

#[test]
fn managers_that_hang_elect_no_leader() {
    let (_, diagnosis) = examine("leader-rebooting", |snapshot| {
        let Fact::Seen(probes) = &mut snapshot.hosts[0].probes else {
            unreachable!("the bundle has probes")
        };
        probes
            .value
            .iter_mut()
            .for_each(|probe| probe.answered_by = None);
    });
    assert!(
        diagnosis
            .all_findings()
            .any(|finding| finding.check == "swarm/lost-quorum")
    );
}

#[test]
fn a_rebooting_peer_has_neither_a_blocked_port_nor_a_lossy_path() {
    for name in [
        "worker-booting",
        "manager-booting",
        "worker-not-missed-yet",
        "worker-switching-off",
    ] {
        let causes = causes(&examine(name, |_| {}).1);
        assert!(
            matches!(&causes[..], [cause] if cause.starts_with("network/peer-unreachable")),
            "{causes:#?}"
        );
    }
}

#[test]
fn a_forwarding_entry_that_engine_29_could_not_add_counts_once_a_probe_fails() {
    let found = causes(&examine("forwarding-entry-refused", |_| {}).1);
    assert!(
        matches!(&found[..], [cause] if cause.starts_with("network/fdb-stale")),
        "{found:#?}"
    );

    let (_, unprobed) = examine("forwarding-entry-refused", |snapshot| {
        let Fact::Seen(clients) = &mut snapshot.hosts[0].clients else {
            unreachable!("it has clients")
        };
        clients.value.clear();
    });
    assert!(
        unprobed
            .all_findings()
            .all(|finding| finding.check != "network/fdb-stale")
    );
}

#[test]
fn a_refused_unit_stands_in_the_way_of_a_reboot() {
    let mistake = UnitMistake {
        kind: UnitMistakeKind::SecondCommand,
        file: "/etc/a.conf".into(),
        line: 2,
    };
    let (snapshot, _) = examine("worker-returned", |snapshot| {
        engine(snapshot).unit_mistake = Some(mistake)
    });
    let reboot = Change::Reboot(snapshot.hosts[0].own_id().unwrap());
    let predictions = reboot.predictions();
    let check = predictions
        .iter()
        .find(|check| check.meta().id == "change/node-stays-down")
        .unwrap();
    let mut out = Findings::new(check.meta());
    check.judge(&CheckContext::new(&snapshot), &mut out);
    assert!(
        out.found[0].draft().contains("two ExecStart="),
        "{:?}",
        out.found
    );
}
