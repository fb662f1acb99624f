//! Withholding against the samples in `corpus/`.

use swarm_fuzz::fuzz;
use swarm_redaction::{Harmless, redact};

const VALUES: &str = include_str!("../corpus/values.txt");
const NEEDED: &str = include_str!("../corpus/needed.txt");
/// Secrets as people and programs make them.
const SECRETS: [&str; 9] = [
    "hunter2",
    "correcthorse",
    "Summer2024",
    "tiger-lily-moon",
    "hunTer01QzXw9",
    "839201748392",
    "9f86d081884c7d659a2feaa0c55ad015",
    "c0ffee00-1234-4321-8888-0123456789ab",
    "Zm9vYmFy/c2VjcmV0+dGhpbmc",
];

fn samples(text: &str) -> impl Iterator<Item = String> {
    text.lines()
        .filter(|line| !line.starts_with("## "))
        .map(|line| line.replace('⏎', "\n"))
}

fn harmless() -> Harmless {
    Harmless::new(["billing".to_owned()], |_| false)
}

#[test]
fn a_secret_of_any_shape_is_withheld() {
    let mut left = Vec::new();
    for sample in samples(VALUES) {
        for secret in SECRETS {
            let entry = sample.replace('§', secret);
            let kept = harmless().entry(&entry);
            assert_eq!(harmless().entry(&kept), kept, "twice is as once: {entry}");
            let value = entry.strip_prefix("X=").unwrap_or_default();
            let argument = harmless().argument(&["tool".to_owned()], value);
            // Even the start of a secret must not be left.
            if kept.contains(&secret[..6]) || argument.contains(&secret[..6]) {
                left.push(format!("{entry}\n  -> {kept}"));
            }
        }
    }
    assert!(left.is_empty(), "{}", left.join("\n"));
}

#[test]
fn what_checks_need_stays() {
    let mut changed = Vec::new();
    for entry in samples(NEEDED) {
        let json = serde_json::json!([entry]).to_string();
        let kept = harmless().entry(&entry);
        if kept != entry || redact(&json) != json {
            changed.push(format!("{entry}\n  -> {kept}\n  -> {}", redact(&json)));
        }
    }
    assert!(changed.is_empty(), "{}", changed.join("\n"));
}

#[test]
fn a_url_keeps_its_server() {
    let json = r#"["AUTH_DB=postgres://bob:hunter2@auth:5432/x"]"#;
    assert_eq!(redact(json), r#"["AUTH_DB=postgres://***@auth:5432/***"]"#);
    assert_eq!(
        harmless().entry("X=amqp://bob:hunter2@mq:5672/"),
        "X=amqp://****@mq:5672/"
    );
}

#[test]
fn output_loses_the_words_that_were_withheld() {
    let mut harmless = harmless();
    harmless.command("tool hunter2");
    assert_eq!(
        harmless.output("exec tool\\nhunter2: not found"),
        "exec tool\\n****: not found"
    );
}

#[test]
fn the_work_grows_with_the_length_of_a_value() {
    for shape in [
        "\u{fffd}=",
        "- = ",
        "a=",
        "a://b,",
        "{ ",
        "${A:-",
        "a/",
        "a:",
        "user=",
    ] {
        swarm_fuzz::assert_linear(shape, |text| {
            harmless().value("X", text);
            harmless().file(text);
        });
    }
}

#[test]
fn the_account_of_a_server_stays_and_a_login_does_not() {
    for line in [
        "daemon off; user nobody nogroup; pid /tmp/nginx.pid;",
        "user  nginx;",
        "user www-data;",
    ] {
        assert_eq!(harmless().file(&redact(line)), line);
    }
    assert_eq!(harmless().file("user alice;"), "user ****;");
    assert_eq!(harmless().file("user nobody hunter2;"), "user nobody ****;");
}

#[test]
fn fuzz_withholding() {
    let seeds: Vec<_> = samples(VALUES).chain(samples(NEEDED)).collect();
    fuzz("withholding", 2_000, &seeds, |bytes| {
        let text = String::from_utf8_lossy(bytes);
        harmless().entry(&text);
        harmless().command(&text);
        assert_eq!(
            harmless().file(&text).matches('\n').count(),
            text.matches('\n').count(),
            "{text}"
        );
    });
}
