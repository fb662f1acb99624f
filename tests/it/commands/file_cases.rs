//! Files as users bring them, each with its right answer.

use super::files::{doctor_in, expect};
use std::fs;
use std::io::Write as _;
use std::path::PathBuf;
use swarm_support::fixtures;

/// Each file in `fixtures/files/cases`, with the exit code of `run` and words of its report.
pub(crate) const CASES: [(&str, i32, &[&str]); 22] = [
    ("ingress-missing.log", 1, &["network/ingress-missing"]),
    ("client-error.log", 1, &["network/vxlan-conflict"]),
    ("no-memory.log", 1, &["host/out-of-memory"]),
    ("gossip-udp.log", 1, &["network/gossip-port-blocked"]),
    (
        "systemctl-status.txt",
        1,
        &["engine/unreachable", "journalctl -u docker"],
    ),
    ("cut-error.txt", 1, &["has the port"]),
    ("live-restore.log", 1, &["engine/live-restore"]),
    (
        "removed-options.json",
        0,
        &[
            "23 and later refuse to start with \"graph\"",
            "\"cluster-store\", because",
        ],
    ),
    (
        "nested-type.json",
        1,
        &["engine/daemon-json-refused", "must be a whole number"],
    ),
    (
        "iptables-and-open-api.json",
        0,
        &[
            "warning · host/iptables-disabled",
            "warning · engine/api-exposed",
        ],
    ),
    (
        "proxies-only.json",
        0,
        &["No fault found", "needs engine 23.0.0"],
    ),
    (
        "pasted-daemon-json.txt",
        1,
        &["engine/live-restore", "txt:3:"],
    ),
    ("fenced-stack.md", 1, &["stack/port-conflict", "md:5:"]),
    (
        "nifi-loopback.yml",
        1,
        &["listens only on 127.0.0.1", "NIFI_WEB_HTTP_HOST=0.0.0.0"],
    ),
    ("rabbitmq-mnesia.yml", 0, &["No fault found"]),
    (
        "container-id.properties",
        0,
        &["warning", "a container ID that no new task has"],
    ),
    (
        "port-variable.properties",
        1,
        &["write a plain number: nifi.web.http.port=8080"],
    ),
    ("capitals.properties", 1, &["apps/binds-loopback"]),
    (
        "joined-lines.properties",
        1,
        &["nifi.web.https.host=flow1 ****"],
    ),
    (
        "lan.hosts",
        0,
        &["No fault found", "whether a VIP is overridden for dc1"],
    ),
    (
        "tabs.hosts",
        0,
        &[
            ":1: 127.0.0.1 localhost node1",
            "make line 1 `127.0.0.1 localhost`",
        ],
    ),
    ("annotation.json", 1, &["On this host:"]),
];

pub(crate) fn folder() -> PathBuf {
    fixtures().join("files/cases")
}

fn case(name: &str) -> String {
    fs::read_to_string(folder().join(name)).unwrap()
}

pub(crate) fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut packed = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    packed.write_all(bytes).unwrap();
    packed.finish().unwrap()
}

/// Runs the doctor on one file with this content.
pub(crate) fn answer(command: &str, name: &str, content: impl AsRef<[u8]>) -> (i32, String) {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join(name), content).unwrap();
    doctor_in(folder.path(), &[command, &format!("./{name}")])
}

#[track_caller]
pub(crate) fn expect_of(name: &str, content: impl AsRef<[u8]>, code: i32, words: &str) {
    let answer = answer("run", name, content);
    assert!(answer.0 == code && answer.1.contains(words), "{answer:?}");
}

#[test]
fn each_case_gets_its_answer() {
    for (name, code, words) in CASES {
        let (exit, report) = doctor_in(&folder(), &["run", name]);
        let has_words = words.iter().all(|words| report.contains(words));
        assert!(exit == code && has_words, "{name}: {exit} {report}");
        assert!(
            !report.contains("Lichen8Storm") && !report.contains("run again"),
            "{report}"
        );
    }
}

#[test]
fn annotations_name_the_file_and_its_line() {
    for (name, line) in [
        ("annotation.json", 2),
        ("tabs.hosts", 1),
        ("client-error.log", 2),
    ] {
        let (_, github) = doctor_in(&folder(), &["run", name, "-o", "github"]);
        assert!(
            github.contains(&format!(" file={name},line={line},")),
            "{github}"
        );
        let (_, sarif) = doctor_in(&folder(), &["run", name, "-o", "sarif"]);
        let place = format!(r#""uri": "{name}" }}, "region": {{ "startLine": {line} "#);
        assert!(sarif.contains(&place), "{sarif}");
    }
}

#[test]
fn a_compressed_file_is_unpacked() {
    let log = case("live-restore.log");
    let xz = fs::read(folder().join("live-restore.log.xz")).unwrap();
    let zstd = zstd::encode_all(log.as_bytes(), 1).unwrap();
    for packed in [gzip(log.as_bytes()), zstd, xz] {
        expect_of("messages.1", &packed, 1, "engine/live-restore");
        assert!(
            answer("explain", "messages.1", &packed)
                .1
                .starts_with("engine/live-restore")
        );
        expect_of(
            "messages.1",
            &packed[..packed.len() / 2],
            2,
            "cannot unpack",
        );
    }
}

#[test]
fn a_log_of_any_size_is_read_whole() {
    let other = format!(
        "Mar  6 15:07:19 node1 sshd[9]: {}\n",
        "Accepted publickey. ".repeat(50)
    );
    let (padding, log) = (
        other.repeat((17 << 20) / other.len()),
        case("live-restore.log"),
    );
    for content in [
        gzip((log.clone() + &padding).as_bytes()),
        (padding + &log).into_bytes(),
    ] {
        let (code, report) = answer("run", "messages", content);
        assert!(
            code == 1 && report.contains("engine/live-restore"),
            "{report}"
        );
    }
}

#[test]
fn what_cannot_be_read_has_its_own_error() {
    let folder = tempfile::tempdir().unwrap();
    fs::create_dir(folder.path().join("attic")).unwrap();
    fs::write(folder.path().join("empty.log"), "\n").unwrap();
    let bundle = fixtures().join("demo.tar.zst");
    for command in ["run", "explain", "preflight"] {
        for (name, words) in [
            ("./attic", "is a folder"),
            ("./attic/x", "No such file"),
            ("empty.log", "is empty"),
            (bundle.to_str().unwrap(), "--bundle"),
        ] {
            expect(folder.path(), &[command, name], 2, words);
        }
    }
    for (name, words) in [
        ("attic", "is a folder"),
        ("cellar/x", "No such file"),
        ("netwrok/x", "no check"),
    ] {
        expect(folder.path(), &["run", name], 2, words);
    }
}

#[test]
fn an_env_file_that_is_too_large_is_named() {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("stack.yml"), case("large-env-file.yml")).unwrap();
    fs::write(folder.path().join("big.env"), "NAME=value\n".repeat(30_000)).unwrap();
    expect(
        folder.path(),
        &["run", "stack.yml"],
        3,
        "big.env is larger than the 256 KiB",
    );
}

#[test]
fn a_single_nifi_has_to_answer_at_its_published_port() {
    let stack = case("nifi-loopback.yml");
    for (host, code, words) in [
        ("LOCALHOST.", 1, "listens only on LOCALHOST."),
        ("10.0.1.5", 1, "each task gets another address"),
        ("flow1", 1, "binds only its hostname"),
        ("NIFI.", 1, "resolves to the VIP"),
        ("0.0.0.0", 0, "No fault found"),
    ] {
        expect_of("stack.yml", stack.replace("127.0.0.1", host), code, words);
    }
    let by_default = stack.replace("      NIFI_WEB_HTTP_HOST: 127.0.0.1\n", "");
    expect_of(
        "stack.yml",
        &by_default,
        1,
        "set NIFI_WEB_HTTP_HOST=0.0.0.0",
    );
    let unpublished = by_default.replace("    ports: [\"8080:8080\"]\n", "");
    expect_of("stack.yml", unpublished, 0, "No fault found");
}

#[test]
fn a_mounted_file_is_read_where_it_is_at_hand() {
    let folder = tempfile::tempdir().unwrap();
    let properties = folder.path().join("nifi.properties");
    fs::write(&properties, case("capitals.properties")).unwrap();
    let stack = format!(
        "services:\n  nifi:\n    image: apache/nifi:1.27.0\n    ports: [8080:8080]\n    volumes:\n      - {}:/opt/nifi/nifi-current/conf/nifi.properties\n",
        properties.display()
    );
    expect_of(
        "stack.yml",
        stack,
        1,
        "nifi.properties:1: nifi.web.http.host=LOCALHOST",
    );
}

#[test]
fn an_error_below_settings_counts_too() {
    let paste = "$ cat daemon.json\n{\"debug\": true}\n".to_owned() + &case("client-error.log");
    expect_of("paste.txt", &paste, 1, "network/vxlan-conflict");
    assert!(
        answer("explain", "paste.txt", &paste)
            .1
            .starts_with("network/vxlan-conflict")
    );
}

#[test]
fn the_role_of_the_node_ranks_the_causes() {
    let text = b"network shop_net declared as external, but could not be found";
    let errors = swarm_catalogue::KnownErrors::BUILT_IN;
    let mut explained = swarm_doctor::explain::explain(text, errors).unwrap();
    assert!(explained.depends_on_role());
    for is_manager in [true, false] {
        explained.rank_for_role(is_manager);
        let first = &explained.answers[0].meanings[0].cause;
        assert_eq!(first.contains("this is a worker"), !is_manager, "{first}");
    }
}

#[test]
fn an_error_that_a_healthy_engine_has_survived_is_a_warning_in_both_commands() {
    let log = fs::read(fixtures().join("healthy/one-manager/node1/log/messages")).unwrap();
    expect_of("messages", &log, 0, "warning · service/image-unavailable");
    assert!(!answer("explain", "messages", &log).1.contains("· error"));
}
