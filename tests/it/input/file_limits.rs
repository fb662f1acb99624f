//! A file just past each of its limits gets a refusal or a gap that names the limit, within a cap on memory and time.

use crate::commands::file_cases::gzip;
use crate::support::isolated::isolated;
use std::fs;
use std::path::Path;
use swarm_harness::sweep;

const STACK: &str = "services:\n  a:\n    image: a:1\n";
const READY: &str =
    "time=\"2026-04-02T09:30:01Z\" level=info msg=\"API listen on /run/docker.sock\"\n";

#[track_caller]
fn expect_in(folder: &Path, name: &str, content: impl AsRef<[u8]>, code: i32, words: &str) {
    fs::write(folder.join(name), content).unwrap();
    let output = isolated("prlimit")
        .args([
            "--data=500000000",
            "--cpu=120",
            env!("CARGO_BIN_EXE_swarm-doctor"),
        ])
        .args(["run", "-o", "short", &format!("./{name}")])
        .current_dir(folder)
        .output()
        .unwrap();
    let said = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    let is_right = said.contains(words) && !said.contains("docker refuses");
    assert!(
        output.status.code() == Some(code) && is_right,
        "{name}: {}: {said}",
        output.status
    );
}

#[track_caller]
fn expect(name: &str, content: impl AsRef<[u8]>, code: i32, words: &str) {
    expect_in(
        tempfile::tempdir().unwrap().path(),
        name,
        content,
        code,
        words,
    );
}

#[test]
fn settings() {
    let large = STACK.to_owned() + &"# a remark\n".repeat((1 << 20) / 11);
    expect("stack.yml", &large, 2, "larger than 1 MiB");
    expect("stack", &large, 2, "larger than 1 MiB");
    let blocks = "```\n{\"debug\": true}\n```\n".repeat(33);
    expect("paste.md", blocks, 3, "first 32 blocks");
}

#[test]
fn a_stack_with_its_aliases_followed() {
    let aliases = |seed: &str, levels| {
        let level = |at: usize| {
            format!(
                "x-{at}: &a{at} [{}]\n",
                vec![format!("*a{}", at - 1); 10].join(",")
            )
        };
        format!(
            "{STACK}x-0: &a0 {seed}\n{}",
            String::from_iter((1..=levels).map(level))
        )
    };
    let nested = |depth| format!("{STACK}x-a: {}{}\n", "[".repeat(depth), "]".repeat(depth));
    let ports = format!("{STACK}    ports: [{}]\n", ["1-4000:1-4000"; 126].join(","));

    expect("stack.yml", aliases(&"x".repeat(17_000), 3), 3, "16 MiB");
    expect("stack.yml", aliases("x", 6), 3, "1,000,000 values");
    expect("stack.yml", nested(199), 0, "No fault found");
    expect("stack.yml", nested(200), 3, "200 levels");
    expect("stack.yml", nested(5_000), 3, "200 levels");
    expect("stack.yml", ports, 3, "500000 ports");
}

#[test]
fn the_files_of_a_stack() {
    let folder = tempfile::tempdir().unwrap();
    let mut stack = STACK.to_owned() + "configs:\n";
    for number in 0..=1_000 {
        fs::write(folder.path().join(format!("{number}.yml")), "a: b").unwrap();
        stack += &format!("  c{number}: {{file: {number}.yml}}\n");
    }
    expect_in(
        folder.path(),
        "stack.yml",
        stack,
        3,
        "at most 1000 mounted files",
    );

    fs::write(folder.path().join("prod"), "#".repeat((256 << 10) + 1)).unwrap();
    let stack = "configs: {c: {file: prod}}\nservices:\n  a:\n    image: elasticsearch:8.15.0\n    \
                 configs: [{source: c, target: /usr/share/elasticsearch/config/elasticsearch.yml}]\n";
    expect_in(
        folder.path(),
        "stack.yml",
        stack,
        3,
        "prod is larger than the 256 KiB",
    );
}

#[test]
fn a_line_of_a_text() {
    let long = "a b ".repeat(16 << 10) + "c";
    expect("app.log", &long, 2, "line 1 is longer than 64 KiB");
    expect(
        "docker.log",
        READY.to_owned() + &long,
        3,
        "line 2 is longer than 64 KiB",
    );
}

#[test]
fn the_different_errors_of_a_text() {
    let padding = "a b ".repeat(2_000);
    let line = |number| format!("bind source path does not exist: /srv/{number} {padding}\n");
    expect(
        "app.log",
        String::from_iter((0..270).map(line)),
        1,
        "more than 2 MiB",
    );
}

#[test]
fn a_packed_text() {
    // A debug build needs many seconds to reach this limit, so a sample leaves it out.
    let mebibytes = if sweep::is_sampled() { 1 } else { 257 };
    let words = if sweep::is_sampled() {
        "longer than 64 KiB"
    } else {
        "larger than 256 MiB"
    };
    expect(
        "app.log.gz",
        gzip(&[b'a'; 1 << 20]).repeat(mebibytes),
        2,
        words,
    );
}

#[test]
fn indentation_that_only_docker_accepts() {
    let lists = (0..257).map(|it| format!("x-{it}:\n  k: [\n    a\n]\n"));
    let stack = STACK.to_owned() + &String::from_iter(lists);
    expect("stack.yml", stack, 3, "more than 256 lines");
    let deep = format!("{STACK}x-a:\n{}k: [\na\n]\n", " ".repeat(100));
    expect("stack.yml", deep, 0, "No fault found");
}

#[test]
fn lists_of_findings() {
    let errors = (0..21).map(|it| format!("bind source path does not exist: /srv/{it}\n"));
    expect("app.log", String::from_iter(errors), 1, "only the first 20");
    let entries = (0..21).map(|it| format!("10.0.1.{it} tasks.web{it}\n"));
    expect(
        "hosts",
        String::from_iter(entries),
        3,
        "only 20 wrong entries",
    );
}
