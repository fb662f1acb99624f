//! What hosts write that a lab cannot: kernel logs, BusyBox's syslog, and the errors of an old runc.

use crate::support::isolated::doctor;
use serde_json::Value;
use swarm_support::fixtures;

/// The root causes in a copied log, where dockerd is killed at the limit of its unit at 03:00 and these lines follow.
fn causes_after_kill(later: &[&str]) -> Vec<Value> {
    let kill = [
        "03:00:00 h kern.err kernel: Memory cgroup out of memory: Killed process 9 (dockerd) total-vm:1kB",
        "03:00:00 h daemon.warn systemd[1]: docker.service: Main process exited, code=killed, status=9/KILL",
        r#"03:00:05 h daemon.info dockerd[10]: time="2026-04-02T03:00:05Z" level=info msg="Starting up""#,
        r#"03:00:07 h daemon.info dockerd[10]: time="2026-04-02T03:00:07Z" level=info msg="API listen on /run/docker.sock""#,
    ];
    let lines: Vec<String> = kill
        .iter()
        .chain(later)
        .map(|line| format!("Apr  2 {line}\n"))
        .collect();
    let root = tempfile::tempdir().unwrap();
    std::fs::create_dir_all(root.path().join("var/log")).unwrap();
    std::fs::write(root.path().join("var/log/messages"), lines.concat()).unwrap();
    let output = doctor()
        .args(["run", "-o", "json", "--root"])
        .arg(root.path())
        .output()
        .unwrap();
    serde_json::from_slice::<Value>(&output.stdout).unwrap()["findings"]
        .as_array()
        .unwrap()
        .clone()
}

#[test]
fn a_kill_at_the_limit_of_the_unit_is_one_cause_that_ages() {
    let boot = "03:02:00 h kern.notice kernel: Linux version 6.12.117";
    let stats = r#"03:43:00 h daemon.info dockerd[10]: time="2026-04-02T03:43:00Z" level=info msg="NetworkDB stats""#;
    for (later, severity) in [
        (None, "error"),
        (Some(boot), "warning"),
        (Some(stats), "warning"),
    ] {
        let causes = causes_after_kill(later.as_slice());
        assert_eq!(causes.len(), 1, "{causes:#?}");
        assert_eq!(causes[0]["severity"], severity, "{later:?}");
        assert_eq!(causes[0]["consequences"][0]["check"], "engine/crashed");
        assert!(
            causes[0]["remedy"].to_string().contains("MemoryMax"),
            "{}",
            causes[0]
        );
    }
}

#[test]
fn an_old_runc_is_one_cause_for_all_services() {
    let path = fixtures().join("runc-too-old.tar.zst");
    let diagnosis = swarm_doctor::examine::diagnose(&swarm_doctor::bundle::read(&path).unwrap());
    let errors = diagnosis
        .findings
        .iter()
        .filter(|cause| cause.severity() == swarm_model::Severity::Error);
    let summaries: Vec<&str> = errors.map(|cause| cause.finding.summary.as_str()).collect();
    assert_eq!(
        summaries,
        ["srv1 cannot start 3 services because runc is too old for this engine"]
    );

    for service in ["shop_app", "shop_redis", "shop_web"] {
        let output = doctor()
            .args(["why", service, "--bundle"])
            .arg(&path)
            .output()
            .unwrap();
        let answer = String::from_utf8(output.stdout).unwrap();
        assert!(
            answer.contains("Cause: srv1 cannot start 3 services"),
            "{answer}"
        );
    }
}
