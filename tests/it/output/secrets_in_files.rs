//! A secret stays hidden where a text is cut, repeats it, or takes it for something else.

use crate::commands::files::doctor_in;
use serde_json::{Value, json};
use std::fs;
use swarm_doctor::examine::diagnose_hosts;
use swarm_doctor::judge::ExaminedHost;
use swarm_doctor::policy::{Policy, Selection};
use swarm_doctor::rules::Catalogue;
use swarm_support::{as_json, fixtures, folder_bundle};

const FORMATS: [&str; 9] = [
    "human", "short", "json", "jsonl", "junit", "sarif", "github", "markdown", "html",
];

/// Runs the doctor on a file in each format. Each report has to name the check, and lack the secret.
#[track_caller]
fn assert_hidden(name: &str, content: &str, check: &str, secret: &str) {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join(name), content).unwrap();
    for format in FORMATS {
        let (_, report) = doctor_in(folder.path(), &["run", &format!("./{name}"), "-o", format]);
        assert!(
            report.contains(check) && !report.contains(secret),
            "{report}"
        );
    }
}

#[test]
fn an_error_that_repeats_a_password_loses_it_twice() {
    for secret in ["Larch5Meadow", "larchmeadow"] {
        let line = format!(
            r#"time="2026-09-14T07:41:12.204Z" level=error msg="Handler for POST /v1.47/services/create returned error: rpc error: code = InvalidArgument desc = expansion failed: expanding env failed: expanding env \"SMTP_SECRET={{{{.{secret}}}}}x\": template: expansion:1:2: executing \"expansion\" at <.{secret}>: can't evaluate field {secret} in type *template.Context""#
        );
        assert_hidden("docker.log", &line, "stack/template-refused", secret);
    }
}

#[test]
fn a_login_behind_a_host_is_not_quoted() {
    for value in ["edge2 (admin / medlar)", "edge2 # medlar", "=admin:medlar"] {
        let file = format!("nifi.web.http.port=8081\nnifi.remote.input.host={value}\n");
        assert_hidden("nifi.properties", &file, "apps/setting-malformed", "medlar");
    }
}

#[test]
fn a_bundle_keeps_no_password_that_yaml_takes_for_an_anchor_or_a_tag() {
    let folder = tempfile::tempdir().unwrap();
    for value in ["&sorrel", "!sorrel", "&sorrel x", "*sorrel", "!!sorrel"] {
        let stack = format!(
            "x-a: &a\n  DB_PASS: {value}\n  OTHER: {value}\nservices:\n  b:\n    image: b:1\n    environment: *a\n"
        );
        fs::write(folder.path().join("stack.yml"), stack).unwrap();
        let arguments = [
            "preflight",
            "stack.yml",
            "--offline",
            "--save",
            "saved.tar.zst",
        ];
        doctor_in(folder.path(), &arguments);

        let packed = fs::read(folder.path().join("saved.tar.zst")).unwrap();
        let saved = zstd::decode_all(packed.as_slice()).unwrap();
        let saved = String::from_utf8_lossy(&saved);
        assert!(
            saved.contains("DB_PASS") && !saved.contains("sorrel"),
            "{value}"
        );
    }
}

#[test]
fn a_rule_cuts_a_value_only_after_it_is_masked() {
    const RULE: &str = r#"
        id = "house/labels"
        title = "a service has labels"
        severity = "error"
        subject = "service"
        when = '"about" in service.labels'
        message = "{service.labels}"
        evidence = ["service.labels"]
        remedy = { text = "Remove {service.labels}" }"#;
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("labels.toml"), RULE).unwrap();
    let catalogue = Catalogue::load(&[folder.path().to_owned()]).unwrap();
    assert!(catalogue.faults.is_empty(), "{:?}", catalogue.faults);
    let policy = Policy::of_checks(catalogue, Selection::default());

    // The token straddles each of the limits in turn.
    for words in [10, 44, 88, 93, 1018] {
        let mut bundle = folder_bundle(&fixtures().join("healthy/one-manager/node1"));
        let content = bundle.artifacts.get_mut("engine/services.json").unwrap();
        let mut services: Value = serde_json::from_slice(content).unwrap();
        services[0]["Spec"]["Labels"] =
            json!({"about": "web ".repeat(words), "hook": "m2x9c4v7b1n8k5j3h6g0f2d9s4a7q1w8e5r3"});
        *content = services.to_string().into_bytes();

        let (_, diagnosis) =
            diagnose_hosts(vec![ExaminedHost::collected(bundle)], &policy).unwrap();
        let finding = diagnosis
            .all_findings()
            .find(|finding| finding.check == "house/labels");
        assert!(finding.unwrap().summary.len() < 500);
        assert!(!as_json(&diagnosis).contains("m2x9"), "{words}");
    }
}

#[test]
fn a_password_that_another_key_of_a_stack_repeats_is_masked() {
    for secret in ["Larch5Meadow", "larchmeadow"] {
        let stack = format!(
            "services:\n  a:\n    image: a:1\n    environment:\n      DB_PASSWORD: {secret}\n    deploy:\n      mode: {secret} # {secret}\n"
        );
        assert_hidden("stack.yml", &stack, "stack/malformed", secret);
    }
}

#[test]
fn a_secret_is_masked_however_many_others_a_text_names() {
    let others = String::from_iter((0..5_000).map(|it| format!("A_TOKEN=plum{it}tart\n")));
    for named in [
        "DB_PASSWORD=Hazel7Brook",
        "$ echo -n \"Hazel7Brook\" | docker secret create db -",
        "$ printf '%s' Hazel7Brook | docker secret create db -",
    ] {
        let text = format!(
            "{others}{named}\n{}bind source path does not exist: /srv/Hazel7Brook\n",
            others.replace("plum", "pear")
        );
        assert_hidden("a.log", &text, "/srv/", "Hazel");
    }
}
