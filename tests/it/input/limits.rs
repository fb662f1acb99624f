//! Input past its limit gets a clear answer, and a signal ends a run that is busy.

use crate::support::isolated::{doctor, isolated};
use serde_json::Value;
use std::io::Write as _;
use std::path::Path;
use std::process::Output;
use swarm_support::fixtures;
use tempfile::TempDir;

/// A folder that stands for the root of a host without an engine.
struct Root(TempDir);

impl Root {
    fn new() -> Self {
        Self(tempfile::tempdir().unwrap())
    }

    fn write(&self, name: &str, content: impl AsRef<[u8]>) -> String {
        let path = self.0.path().join(name);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(&path, content).unwrap();
        path.display().to_string()
    }

    fn run(&self, words: &[&str]) -> Output {
        doctor()
            .args(words)
            .args(["-o", "json", "--root"])
            .arg(self.0.path())
            .output()
            .unwrap()
    }

    /// The summaries of the findings of one check on a stack file.
    fn findings(&self, compose: &str, check: &str) -> Vec<String> {
        let report =
            report(&self.run(&["preflight", "--stack", &self.write("stack.yml", compose)]));
        let findings = report["findings"]
            .as_array()
            .unwrap()
            .iter()
            .filter(|it| it["check"] == check);
        findings
            .map(|it| it["summary"].as_str().unwrap().to_owned())
            .collect()
    }
}

fn report(output: &Output) -> Value {
    let parsed = serde_json::from_slice(&output.stdout);
    assert!(
        parsed.is_ok(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
    parsed.unwrap()
}

fn verdict(output: &Output, check: &str) -> Value {
    report(output)["checks"]
        .as_array()
        .unwrap()
        .iter()
        .find(|it| it["id"] == check)
        .unwrap()
        .clone()
}

#[track_caller]
fn assert_unknown(verdict: &Value, reason: &str) {
    assert!(
        verdict["status"] == "unknown" && verdict.to_string().contains(reason),
        "{verdict}"
    );
}

fn bundle() -> String {
    fixtures()
        .join("healthy/one-manager/node1")
        .display()
        .to_string()
}

fn rule(when: &str) -> String {
    format!(
        "id = 'site/r'\ntitle = 't'\nseverity = 'error'\nsubject = 'swarm'\nmessage = 'm'\nwhen = '''{when}'''\n"
    )
}

/// The verdict of a rule on a bundle.
fn judged(when: &str, bundle: &str) -> Value {
    let root = Root::new();
    root.write("r.toml", rule(when));
    let mut run = doctor();
    run.args([
        "run", "site/r", "-o", "json", "--bundle", bundle, "--checks",
    ])
    .arg(root.0.path());
    verdict(&run.output().unwrap(), "site/r")
}

#[test]
fn a_file_without_an_end_is_refused() {
    let bundle = bundle();
    let files = [
        (&["run", "--bundle", &bundle, "--baseline"][..], "64 MiB"),
        (&["run", "--bundle", &bundle, "--config"], "1 MiB"),
        (
            &[
                "run",
                "--all-nodes",
                "--via",
                "ssh",
                "-H",
                "unix:///nonexistent.sock",
                "--hosts",
            ],
            "1 MiB",
        ),
        (
            &["preflight", "--join", "192.0.2.1", "--token-file"],
            "64 KiB",
        ),
    ];
    for (words, limit) in files {
        let output = doctor().args(words).arg("/dev/zero").output().unwrap();
        let error = String::from_utf8_lossy(&output.stderr);
        assert!(
            error.contains(&format!("/dev/zero: larger than {limit}")),
            "{words:?}: {error}"
        );
        assert_eq!(output.status.code(), Some(2), "{words:?}");
    }
}

#[test]
fn a_configuration_is_read_to_its_last_entry_and_not_to_any_depth() {
    let root = Root::new();
    let error = |text: String| {
        let output = root.run(&["run", "--config", &root.write("c.toml", text)]);
        assert_eq!(output.status.code(), Some(2));
        String::from_utf8(output.stderr).unwrap()
    };
    let entry = "[[ignore]]\ncheck='swarm/node-down'\nreason='r'\n";
    let many = error(entry.repeat(20_000) + &entry.replace("'r'", "''"));
    assert!(
        many.contains("c.toml:60001: a reason is expected"),
        "{many}"
    );
    let deep = error(format!("checks = {}{}", "[".repeat(81), "]".repeat(81)));
    assert!(deep.contains("recurs"), "{deep}");
}

#[test]
fn a_daemon_json_with_too_many_keys_is_unknown() {
    let root = Root::new();
    let keys: Vec<String> = (0..70_000)
        .map(|number| format!("\"k{number}\":1"))
        .collect();
    root.write("etc/docker/daemon.json", format!("{{{}}}", keys.join(",")));
    let check = "engine/daemon-json-refused";
    assert_unknown(
        &verdict(&root.run(&["run", check]), check),
        "more than 500 keys",
    );
}

#[test]
fn a_daemon_json_that_is_too_large_for_the_doctor_is_unknown() {
    let root = Root::new();
    root.write(
        "etc/docker/daemon.json",
        format!("{{{}}}", " ".repeat(2 << 20)),
    );
    let check = "engine/daemon-json-malformed";
    assert_unknown(&verdict(&root.run(&["run", check]), check), "1 MiB");
}

#[test]
fn a_range_of_ports_is_one_conflict() {
    let service = |name: &str, range: &str| {
        format!("  {name}:\n    image: x\n    ports: ['{range}:{range}/udp']\n")
    };
    let compose = format!(
        "services:\n{}{}",
        service("a", "10000-14000"),
        service("b", "12000-15000")
    );
    assert_eq!(
        Root::new().findings(&compose, "stack/port-conflict"),
        ["12000-14000/udp is published twice, by a on line 4 and by b on line 7"]
    );
}

#[test]
fn a_rule_that_builds_too_much_is_unknown() {
    let lists = format!(".map(a, [{}])", ["a"; 200].join(",")).repeat(4);
    assert_unknown(
        &judged(
            &format!("size(nodes) > 0 && size([1]{lists}) > 0"),
            &bundle(),
        ),
        "values are put into",
    );
    let texts = format!(".map(a, {})", ["a"; 9].join("+")).repeat(3);
    let when = format!(
        "size(nodes) > 0 && [{}].all(n, size(['{}']{texts}) > 0)",
        ["1"; 200].join(","),
        "x".repeat(2000)
    );
    assert_unknown(&judged(&when, &bundle()), "values are put into");
}

#[test]
fn a_pattern_in_a_loop_is_compiled_once() {
    // Compiling it for each of the 10,000 texts would exceed the budget.
    let list = format!("[{}]", ["'a'"; 100].join(","));
    let when = format!(
        "size(nodes) > 0 && {list}.all(a, {list}.all(b, b.matches('^[a-z]+$') && !matches(a, 'b')))"
    );
    assert_eq!(judged(&when, &bundle())["status"], "error");
}

#[test]
fn a_rule_sees_a_value_unless_the_bundle_withholds_it() {
    let root = Root::new();
    let mut whole = swarm_support::folder_bundle(Path::new(&bundle()));
    let services =
        r#"[{"ID": "a", "Spec": {"TaskTemplate": {"ContainerSpec": {"Env": ["A=tiger"]}}}}]"#;
    whole
        .artifacts
        .insert("engine/services.json".into(), services.into());
    root.write(
        "whole/manifest.json",
        serde_json::to_vec(&whole.manifest).unwrap(),
    );
    whole
        .artifacts
        .iter()
        .for_each(|(name, content)| drop(root.write(&format!("whole/{name}"), content)));
    let stored = root.write("stored.tar.zst", "");
    swarm_doctor::bundle::write(&whole, Path::new(&stored)).unwrap();
    let when = "services.exists(s, s.env['A'] == 'tiger')";
    assert_eq!(
        judged(when, &root.0.path().join("whole").display().to_string())["status"],
        "error"
    );
    assert_unknown(&judged(when, &stored), "does not store a value");
    assert_eq!(
        judged("services.exists(s, s.env['A'] != '')", &stored)["status"],
        "error"
    );
}

#[test]
fn a_check_that_finds_nothing_in_a_damaged_log_is_unknown() {
    let line = |ago: i64, text: &str| {
        let time = jiff::Timestamp::now() - jiff::SignedDuration::from_secs(ago);
        format!(
            "{} node1 dockerd[9]: time=\"{time}\" {text}\n",
            time.strftime("%b %e %H:%M:%S")
        )
    };
    let mut packer = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::default());
    let failures =
        (0..38).map(|at| line(376 - at * 10, "level=error msg=\"agent: session failed\""));
    packer
        .write_all(failures.collect::<String>().as_bytes())
        .unwrap();
    let mut packed = packer.finish().unwrap();
    let (root, check) = (Root::new(), "swarm/session-failed");
    for (file, text) in [
        ("comm", "dockerd"),
        ("cmdline", "dockerd\0"),
        ("stat", "9 (dockerd) S 1"),
    ] {
        root.write(&format!("proc/9/{file}"), text);
    }
    root.write("var/log/messages", line(5, "level=info msg=\"x\""));
    root.write("var/log/messages.1.gz", &packed);
    assert_eq!(
        verdict(&root.run(&["run", check]), check)["status"],
        "error"
    );
    packed[20..50].fill(0);
    root.write("var/log/messages.1.gz", &packed);
    assert_unknown(&verdict(&root.run(&["run", check]), check), "messages.1.gz");
}

/// The doctor reads a stack file from a pipe that stays open, on the thread that handles signals.
#[test]
fn a_signal_ends_a_run_whose_thread_is_blocked() {
    let script = r#"mkfifo "$1/pipe"; "$0" preflight --stack "$1/pipe" -o "$2" & exec 3> "$1/pipe"; kill -TERM $!; wait $!"#;
    for (format, code) in [("short", 143), ("nagios", 3)] {
        let root = Root::new();
        let mut shell = isolated("timeout");
        shell.args([
            "-s",
            "KILL",
            "120",
            "sh",
            "-c",
            script,
            env!("CARGO_BIN_EXE_swarm-doctor"),
        ]);
        assert_eq!(
            shell
                .arg(root.0.path())
                .arg(format)
                .status()
                .unwrap()
                .code(),
            Some(code)
        );
    }
}
