//! `--debug` explains a run on standard error, and leaves the report alone.

use crate::support::isolated::doctor;

#[test]
fn the_log_gives_the_ranking_and_the_report_stays_the_same() {
    let plain = doctor().args(["demo", "-o", "json"]).output().unwrap();
    let logged = doctor()
        .args(["--debug", "demo", "-o", "json"])
        .output()
        .unwrap();
    assert_eq!(
        (plain.status, &plain.stdout),
        (logged.status, &logged.stdout)
    );

    let report: serde_json::Value = serde_json::from_slice(&plain.stdout).unwrap();
    let first = format!(
        "cause 1 is {}",
        report["findings"][0]["check"].as_str().unwrap()
    );
    assert!(
        String::from_utf8_lossy(&logged.stderr).contains(&first),
        "{logged:?}"
    );
    assert!(!String::from_utf8_lossy(&plain.stderr).contains(&first));
}

#[test]
fn the_log_gives_the_outcome_of_each_collector_without_secrets() {
    let root = tempfile::Builder::new()
        .suffix(" token=planted")
        .tempdir()
        .unwrap();
    std::fs::create_dir(root.path().join("etc")).unwrap();
    std::fs::write(root.path().join("etc/hosts"), "127.0.0.1 localhost\n").unwrap();
    let output = doctor()
        .args(["run", "--debug", "--root"])
        .arg(root.path())
        .output()
        .unwrap();
    let log = String::from_utf8_lossy(&output.stderr);
    for words in [
        "hosts: 20 bytes took=",
        "collect engine/ping.json: not applicable",
        "token=***",
    ] {
        assert!(log.contains(words), "no {words} in {log}");
    }
    assert!(!log.contains("planted"), "{log}");
}
