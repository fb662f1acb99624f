//! A preflight on a host that is no node.

use crate::support::isolated::{doctor, isolated};
use serde_json::Value;

/// A pipeline examines a stack file on a host without an engine: what is wrong with that host does not matter.
#[test]
fn a_stack_is_judged_by_its_file_where_no_swarm_is() {
    let root = tempfile::tempdir().unwrap();
    let file = root.path().join("stack.yml");
    let galera = "image: mariadb:11\n    command: --wsrep_cluster_address=gcomm://galera\n    deploy: {replicas: 3}";
    std::fs::write(&file, format!("services:\n  galera:\n    {galera}\n")).unwrap();
    let mut doctor = doctor();
    doctor
        .args([
            "preflight",
            "-o",
            "json",
            "-H",
            "unix:///nonexistent.sock",
            "--stack",
        ])
        .arg(&file);
    let output = doctor.arg("--root").arg(root.path()).output().unwrap();
    let report: Value = serde_json::from_slice(&output.stdout).unwrap();
    let checks: Vec<&str> = report["findings"]
        .as_array()
        .unwrap()
        .iter()
        .filter_map(|it| it["check"].as_str())
        .collect();
    assert_eq!(
        checks,
        ["stack/app-address"],
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
}

/// The first process is the host, and the doctor runs in a container that has other files and sees the processes of the host.
#[test]
fn a_stack_in_a_container_is_read_there_and_not_on_the_host() {
    let inside = r#"mount -t tmpfs none /run && touch /run/.containerenv && echo 'services: {a: {image: x}}' > /run/stack.yml &&
        "$0" preflight -o json -H unix:///nonexistent.sock --stack /run/stack.yml"#;
    let mut host = isolated("sh");
    host.args([
        "-c",
        r#"unshare --mount sh -c "$1" "$0"; exit $?"#,
        env!("CARGO_BIN_EXE_swarm-doctor"),
        inside,
    ]);
    let output = host.output().unwrap();
    let report: Value = serde_json::from_slice(&output.stdout).unwrap_or_default();
    let mut checks = report["checks"].as_array().into_iter().flatten();
    let is_judged =
        checks.any(|check| check["id"] == "stack/value-lost" && check["status"] == "healthy");
    assert!(is_judged, "{}", String::from_utf8_lossy(&output.stderr));
}

/// Writes the files, and runs an offline preflight in their folder. The first is also standard input.
fn offline(files: &[(&str, &str)], arguments: &[&str]) -> (Option<i32>, String) {
    let folder = tempfile::tempdir().unwrap();
    for (name, text) in files {
        std::fs::write(folder.path().join(name), text).unwrap();
    }
    let input = std::fs::File::open(folder.path().join(files[0].0)).unwrap();
    let mut doctor = doctor();
    doctor
        .current_dir(folder.path())
        .env("DOCKER_CONTEXT", "absent")
        .stdin(input);
    let output = doctor
        .args(["preflight", "--offline"])
        .args(arguments)
        .output()
        .unwrap();
    (
        output.status.code(),
        String::from_utf8([output.stdout, output.stderr].concat()).unwrap(),
    )
}

const WEB: &str = "services:\n  web:\n    image: nginx:1.27\n";

#[test]
fn a_good_stack_of_two_files_passes_offline() {
    let files = [
        ("base.yml", WEB),
        ("prod.yml", "services:\n  web:\n    deploy: {replicas: 2}\n"),
    ];
    let (code, report) = offline(
        &files,
        &[
            "--stack",
            "-",
            "--stack",
            "prod.yml",
            "--fail-on",
            "warning",
        ],
    );
    assert_eq!(code, Some(0), "{report}");
}

#[test]
fn annotations_point_at_the_line_of_the_later_file_as_it_was_given() {
    let files = [
        ("base.yml", WEB),
        ("prod.yml", "services:\n  web:\n    deploy: {replica: 2}\n"),
    ];
    let report = |format| {
        offline(
            &files,
            &["--stack", "base.yml", "--stack", "./prod.yml", "-o", format],
        )
        .1
    };
    assert!(
        report("github").starts_with("::error file=prod.yml,line=3,"),
        "{}",
        report("github")
    );
    let sarif: Value = serde_json::from_str(&report("sarif")).unwrap();
    let place = &sarif["runs"][0]["results"][0]["locations"][0]["physicalLocation"];
    assert_eq!(
        (
            &place["artifactLocation"]["uri"],
            &place["region"]["startLine"]
        ),
        (&"prod.yml".into(), &3.into())
    );
}

#[test]
fn a_secret_is_checked_and_never_printed_or_saved() {
    let saved = tempfile::tempdir().unwrap();
    let saved = saved.path().join("bundle.tar.zst");
    for (value, check) in [
        ("Xy7$Qk2m", "value-lost"),
        ("Xy7$!x", "malformed"),
        ("@Xy7", "malformed"),
        ("${PW:?}", "variable-unset"),
    ] {
        let later = format!("services:\n  web:\n    environment:\n      DB_PASSWORD: {value}\n");
        let arguments = [
            "--stack",
            "a.yml",
            "--stack",
            "b.yml",
            "-v",
            "--save",
            saved.to_str().unwrap(),
        ];
        let (code, report) = offline(&[("a.yml", WEB), ("b.yml", &later)], &arguments);
        assert_eq!(code, Some(1), "{report}");
        assert!(
            report.contains(&format!("explain stack/{check}")) && report.contains("b.yml:4"),
            "{report}"
        );
        let bundle = zstd::decode_all(std::fs::File::open(&saved).unwrap()).unwrap();
        let all = report + &String::from_utf8_lossy(&bundle);
        assert!(!all.contains("Xy7") && !all.contains("Qk2m"), "{all}");
    }
}

#[test]
fn a_lost_variable_is_an_error_and_a_name_that_another_stack_may_have_is_a_warning() {
    let stack = "services:\n  web:\n    image: a:1\n    environment: [DB_HOST=db, 'PORT:80']\n  db:\n    image: b:1\n    \
        networks: [back]\nnetworks:\n  back:\n  default: {external: true, name: proxy}\n";
    let (code, report) = offline(&[("a.yml", stack)], &["--stack", "a.yml"]);
    assert_eq!(code, Some(1), "{report}");
    assert!(
        report.contains("warning · stack/name-unresolved")
            && report.contains("error · stack/value-lost"),
        "{report}"
    );
}

#[test]
fn a_variable_that_looks_optional_is_a_warning_where_a_dotenv_file_has_it() {
    let stack = (
        "a.yml",
        "services:\n  web:\n    image: nginx:${TAG:-1}\n    environment: ['SITE=${SITE}']\n",
    );
    let arguments = ["--stack", "a.yml", "--fail-on", "warning"];
    assert_eq!(offline(&[stack], &arguments).0, Some(0));
    let (code, report) = offline(&[stack, (".env", "SITE=a\n")], &arguments);
    assert!(
        code == Some(4) && report.contains("/.env; set +a\n"),
        "{report}"
    );
}

#[test]
fn a_default_is_not_taken_for_the_setting_of_a_file_that_was_not_read() {
    let stack = "services:\n  flow:\n    image: apache/nifi:1.1.0\n    ports: ['8085:8085']\n    \
        volumes: ['./nifi.properties:/opt/nifi/conf/nifi.properties']\n";
    let (code, report) = offline(&[("a.yml", stack)], &["--stack", "a.yml"]);
    assert!(
        code == Some(0) && report.contains("nifi.properties"),
        "{report}"
    );
    let files = [
        ("a.yml", stack),
        ("nifi.properties", "nifi.web.http.port=8080\n"),
    ];
    assert_eq!(offline(&files, &["--stack", "a.yml"]).0, Some(1));
}
