//! `run FILE` examines the user's own files, however they were saved.

use std::fs;
use std::path::Path;
use swarm_support::fixtures;

/// Each file in `fixtures/files`, with the exit code and words of its report.
const SAMPLES: [(&str, i32, &str); 5] = [
    ("daemon.json", 1, "live restore is on"),
    ("nifi.properties", 1, "nifi.web.http.host is blank"),
    ("messages", 1, "ingress"),
    ("hosts", 0, "whether a VIP is overridden for nifi1"),
    ("stack.yml", 1, "resolves to the VIP"),
];

/// Returns the exit code, and the report or else the error.
pub(crate) fn doctor_in(folder: &Path, arguments: &[&str]) -> (i32, String) {
    let output = crate::support::isolated::doctor()
        .current_dir(folder)
        .env("COLUMNS", "900")
        .args(arguments)
        .output()
        .unwrap();
    let text = String::from_utf8(if output.stdout.is_empty() {
        output.stderr
    } else {
        output.stdout
    })
    .unwrap();
    (
        output.status.code().unwrap(),
        Vec::from_iter(text.split_whitespace()).join(" "),
    )
}

#[track_caller]
pub(crate) fn expect(folder: &Path, arguments: &[&str], code: i32, words: &str) {
    let answer = doctor_in(folder, arguments);
    assert!(
        answer.0 == code && answer.1.contains(words) && !answer.1.contains("Healthy"),
        "{arguments:?}: {answer:?}"
    );
}

fn sample(name: &str) -> String {
    fs::read_to_string(fixtures().join("files").join(name)).unwrap()
}

fn as_people_save_it(text: &str) -> Vec<Vec<u8>> {
    let marked = format!("\u{feff}{}", text.replace('\n', "\r\n"));
    let indented = format!("    {}", text.replace('\n', "\n    "));
    vec![
        text.into(),
        text.replace('\n', "\r").into(),
        indented.into(),
        marked.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        marked.into(),
    ]
}

#[test]
fn each_kind_is_recognised_by_its_content() {
    let folder = tempfile::tempdir().unwrap();
    for (name, code, words) in SAMPLES {
        for (content, mounted) in as_people_save_it(&sample(name))
            .into_iter()
            .zip(as_people_save_it(&sample("nifi.properties")))
        {
            fs::write(folder.path().join("copy.txt"), content).unwrap();
            fs::write(folder.path().join("nifi.properties"), mounted).unwrap();
            expect(folder.path(), &["run", "copy.txt"], code, words);
        }
        expect(folder.path(), &["explain", "copy.txt"], code, words);
    }
}

#[test]
fn a_sound_file_is_named_with_what_it_was_checked_for() {
    let folder = tempfile::tempdir().unwrap();
    fs::write(
        folder.path().join("daemon.json"),
        r#"{"live-restore": false}"#,
    )
    .unwrap();
    expect(
        folder.path(),
        &["run", "daemon.json"],
        0,
        "No fault found in daemon.json",
    );
    expect(folder.path(), &["run", "daemon.json"], 0, "was checked for");

    fs::write(folder.path().join("messages"), sample("messages")).unwrap();
    expect(
        folder.path(),
        &["run", "daemon.json", "messages"],
        1,
        "ingress",
    );
}

#[test]
fn a_file_that_cannot_be_examined_is_an_error() {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("notes.txt"), "Buy milk.\n").unwrap();
    fs::write(
        folder.path().join("nifi.properties"),
        sample("nifi.properties") + &"# padding\n".repeat(110_000),
    )
    .unwrap();

    expect(
        folder.path(),
        &["run", "notes.txt"],
        2,
        "is not a daemon.json",
    );
    expect(folder.path(), &["run", "./daemon.json"], 2, "No such file");
    expect(
        folder.path(),
        &["run", "nifi.properties"],
        2,
        "larger than 1 MiB",
    );
    expect(
        folder.path(),
        &["run", "notes.txt", "--fix"],
        2,
        "examined alone",
    );
}

#[test]
fn a_stack_does_not_pass_with_a_configuration_that_was_not_read() {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("stack.yml"), sample("stack.yml")).unwrap();
    fs::write(
        folder.path().join("nifi.properties"),
        sample("nifi.properties") + &"# padding\n".repeat(30_000),
    )
    .unwrap();
    expect(
        folder.path(),
        &["run", "stack.yml"],
        3,
        "larger than the 256 KiB",
    );
}

#[test]
fn a_copied_host_answers_for_a_topic() {
    let root = swarm_support::host_with_log("files/messages");
    expect(
        root.path(),
        &["run", "--root", ".", "ingress"],
        1,
        "ingress",
    );

    fs::create_dir_all(root.path().join("etc/docker")).unwrap();
    fs::write(
        root.path().join("etc/docker/daemon.json"),
        " ".repeat(2 << 20),
    )
    .unwrap();
    fs::remove_dir_all(root.path().join("var")).unwrap();
    expect(
        root.path(),
        &["run", "--root", ".", "live-restore"],
        3,
        "larger than the 1 MiB",
    );
}

#[test]
fn a_log_is_judged_by_how_it_ends() {
    let line = |level: &str, message: &str| {
        format!("time=\"2026-04-02T09:30:01Z\" level={level} msg=\"{message}\"\n")
    };
    let started = line("info", "Starting up")
        + &line(
            "warning",
            r#"git source cannot be enabled: exec: \"git\": executable file not found in $PATH"#,
        )
        + &line("info", "API listen on /run/docker.sock");
    let stopped = started.clone()
        + &line("info", "Processing signal 'terminated'")
        + &line("info", "Daemon shutdown complete");

    let folder = tempfile::tempdir().unwrap();
    for (log, code, words) in [
        (started, 0, "No fault found"),
        (stopped, 3, "ends with dockerd stopped"),
    ] {
        fs::write(folder.path().join("docker.log"), log).unwrap();
        expect(folder.path(), &["run", "docker.log"], code, words);
    }
}

#[test]
fn each_engine_in_a_log_counts_and_no_other_program_does() {
    let line = |host: &str, text: &str| format!("Apr  2 09:30:01 {host} {text}\n");
    let info = |host: &str, message: &str| {
        line(
            host,
            &format!(r#"dockerd[7]: time="2026-04-02T09:30:01Z" level=info msg="{message}""#),
        )
    };
    let ready = info("node2", "Starting up") + &info("node2", "API listen on /run/docker.sock");
    let died = info("node1", "Starting up")
        + &line(
            "node1",
            "dockerd[7]: failed to start cluster component: --live-restore daemon configuration is incompatible with swarm mode",
        );
    let foreign = line(
        "node2",
        "modprobe[3]: modprobe: FATAL: Module overlay not found in directory /lib/modules/6.1.0",
    );

    let folder = tempfile::tempdir().unwrap();
    let answer_for = |log: String| {
        fs::write(folder.path().join("central.log"), log).unwrap();
        doctor_in(folder.path(), &["run", "central.log"])
    };

    assert_eq!(answer_for(died.replace("node1", "localhost") + &ready).0, 0);
    assert_eq!(
        answer_for(died.replace("node1", "node2.example.com") + &ready).0,
        0
    );

    let (code, report) = answer_for(died + &ready);
    assert!(
        code == 1 && report.contains("node1") && !report.contains("node2"),
        "{report}"
    );
    assert_eq!(answer_for(foreign + &ready).0, 0);

    let crowd = (0..65)
        .map(|number| info(&format!("node{number}"), "Starting up"))
        .collect();
    assert_eq!(answer_for(crowd).0, 2);
}

#[test]
fn a_word_of_a_title_means_a_file_only_if_that_can_be_examined() {
    let folder = tempfile::tempdir().unwrap();
    let run = |word: &str| {
        let mut doctor = crate::support::isolated::doctor();
        let output = doctor.current_dir(&folder).args(["run", word]).output();
        let output = output.unwrap();
        (
            output.status.code(),
            String::from_utf8(output.stderr).unwrap(),
        )
    };

    for word in ["traefik", "disk", "certificate"] {
        let (code_without_file, _) = run(word);
        fs::write(folder.path().join(word), "notes for the next shift\n").unwrap();
        let (code, notice) = run(word);
        assert_eq!(code, code_without_file, "{word}");
        assert!(
            notice.contains(&format!("{word} selects checks")),
            "{notice}"
        );
    }

    fs::copy(
        fixtures().join("files/stack.yml"),
        folder.path().join("restore"),
    )
    .unwrap();
    let (code, notice) = run("restore");
    assert_eq!(code, Some(1));
    assert!(notice.contains("restore is taken for the file"), "{notice}");
}

#[test]
fn a_daemon_json_for_a_new_engine_is_no_error() {
    let folder = tempfile::tempdir().unwrap();
    for (content, words) in [
        (
            r#"{"firewall-backend": "nftables"}"#,
            "only from engine 29.10.0, or from 29.6.0 with",
        ),
        (
            r#"{"apparmor-profile": "/etc/docker/profile", "enable-extensions": []}"#,
            "No fault found",
        ),
    ] {
        fs::write(folder.path().join("daemon.json"), content).unwrap();
        expect(folder.path(), &["run", "daemon.json"], 0, words);
    }
}
