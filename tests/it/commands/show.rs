//! `show` for each kind of object of the recorded site.

use crate::support::isolated::doctor;
use swarm_support::fixtures;

fn show(arguments: &[&str]) -> (Option<i32>, String) {
    let output = doctor()
        .args(["show", "--bundle"])
        .arg(fixtures().join("site.tar.zst"))
        .args(arguments)
        .output()
        .unwrap();
    (
        output.status.code(),
        String::from_utf8([output.stdout, output.stderr].concat()).unwrap(),
    )
}

#[test]
fn each_kind_has_its_facts_in_each_format() {
    for (name, fact) in [
        ("api", "DB_NAME=store to DB_NAME=shop"),
        ("shop", "shop_cache"),
        ("node1", "docker_gwbridge"),
        ("shop_default", "10.0.1.0/24"),
        ("shop_spool", "/spool"),
    ] {
        for format in ["table", "markdown", "json"] {
            let (exit, text) = show(&[name, "-o", format]);
            assert!(exit == Some(0) && text.contains(fact), "{name}: {text}");
        }
    }
}

#[test]
fn a_wrong_name_gets_the_right_one() {
    let (exit, text) = show(&["shop_apj"]);
    assert!(exit == Some(2) && text.contains("shop_api"), "{text}");
}

#[test]
fn no_title_closes_the_block_of_markdown() {
    use swarm_diagnosis::show::{FactSheet, Section};
    let section = Section {
        title: "/etc/```.conf".into(),
        rows: Vec::new(),
        omitted: 0,
        untrusted: true,
    };
    let sheet = FactSheet {
        kind: "service",
        name: "```".into(),
        taken: Default::default(),
        sections: vec![section],
    };
    let mut text = Vec::new();
    swarm_doctor::report::show_markdown(&sheet, &mut text).unwrap();
    assert_eq!(String::from_utf8(text).unwrap().matches("```").count(), 2);
}
