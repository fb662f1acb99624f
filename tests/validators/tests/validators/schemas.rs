//! Each JSON document follows the schema that we publish for it.

use crate::doctor;
use serde_json::{Value, json};
use std::collections::HashSet;
use swarm_diagnosis::matrix::Matrix;
use swarm_diagnosis::policy::Policy;
use swarm_harness::sweep;
use swarm_report::{Format, JsonLines, MATRIX_SCHEMA, SCHEMA, SHOW_SCHEMA};
use swarm_support::{as_json, fixtures, host_with_log, recordings, sample, scenarios};
use swarm_validators::schema;

#[track_caller]
fn assert_valid(schema: &str, document: impl AsRef<[u8]>) {
    if let Some(reason) = schema::missing() {
        return swarm_harness::skip(&reason);
    }
    let document = str::from_utf8(document.as_ref()).unwrap();
    assert_eq!(schema::validate(schema, document), Ok(()));
}

#[track_caller]
fn assert_refused_for(key: &str, schema: &str, document: &Value) {
    if let Some(reason) = schema::missing() {
        return swarm_harness::skip(&reason);
    }
    let complaint = schema::validate(schema, &document.to_string()).unwrap_err();
    assert!(complaint.contains(key), "{complaint}");
}

#[test]
fn every_report_follows_the_schema() {
    for diagnosis in [
        sample::rich(),
        sample::healthy(),
        sample::warned(),
        sample::blind(),
        sample::crowd(),
    ] {
        assert_valid(SCHEMA, as_json(&diagnosis));
    }
}

#[test]
fn the_report_of_every_fixture_follows_the_schema() {
    let of_scenarios = sweep::in_turn(sweep::select(scenarios())).into_iter();
    let of_scenarios = of_scenarios.map(|scenario| as_json(scenario.diagnosis()));
    let of_recordings = sweep::in_turn(sweep::select(recordings()))
        .into_iter()
        .map(|path| {
            let (_, diagnosis) = swarm_diagnosis::offline(&[path], &Policy::default()).unwrap();
            as_json(&diagnosis)
        });

    // The validator is slow, and most entries of these lists are the same in all reports.
    let mut seen = HashSet::new();
    let mut reports = Vec::new();
    for text in of_scenarios.chain(of_recordings) {
        let mut report: Value = serde_json::from_str(&text).unwrap();
        for list in ["checks", "vitals", "peers", "findings"] {
            if let Some(entries) = report.get_mut(list).and_then(Value::as_array_mut) {
                entries.retain(|entry| seen.insert(entry.to_string()));
            }
        }
        reports.push(report);
    }

    let mut one: Value = serde_json::from_str(SCHEMA).unwrap();
    let keywords = one.as_object_mut().unwrap();
    keywords.remove("$id");
    let definitions = keywords.remove("$defs");
    let list = json!({ "$defs": definitions, "minItems": 1, "items": one });
    assert_valid(&list.to_string(), json!(reports).to_string());
}

#[test]
fn the_schema_knows_nothing_more_than_the_report_has() {
    let mut report: Value = serde_json::from_str(&as_json(&sample::rich())).unwrap();
    report["findings"][0]["cause_of"] = json!("nothing");
    assert_refused_for("cause_of", SCHEMA, &report);
}

#[test]
fn each_line_of_jsonl_follows_its_part_of_the_schema() {
    let mut lines = Vec::new();
    JsonLines.render(&sample::rich(), &mut lines).unwrap();
    let whole: Value = serde_json::from_str(SCHEMA).unwrap();

    for (kind, list) in [
        ("finding", "findings"),
        ("check", "checks"),
        ("peer", "peers"),
    ] {
        let mut items = Vec::new();
        for line in str::from_utf8(&lines).unwrap().lines() {
            let mut item: serde_json::Map<String, Value> = serde_json::from_str(line).unwrap();
            item.remove("schema");
            if item.remove("kind").unwrap() == kind {
                items.push(item);
            }
        }

        let part = json!({ "$defs": whole["$defs"], "minItems": 1, "items": whole["properties"][list]["items"] });
        assert_valid(&part.to_string(), json!(items).to_string());
    }
}

#[test]
fn a_matrix_follows_its_schema() {
    let alone = Matrix {
        peers: Vec::new(),
        why: Some("alone".into()),
        ..sample::matrix()
    };
    for matrix in [sample::matrix(), alone] {
        let mut document = Vec::new();
        swarm_report::matrix_json(&matrix, &mut document).unwrap();
        assert_valid(MATRIX_SCHEMA, document);
    }
}

#[test]
fn show_follows_its_schema_for_each_kind_of_object() {
    for name in ["api", "shop", "node1", "shop_default", "shop_spool"] {
        let mut show = doctor();
        show.args(["show", name, "-o", "json", "--bundle"])
            .arg(fixtures().join("site.tar.zst"));
        assert_valid(SHOW_SCHEMA, show.output().unwrap().stdout);
    }
}

#[test]
fn a_timeline_follows_its_schema() {
    let root = host_with_log("timeline/killed-and-rebooted.txt");
    let mut timeline = doctor();
    timeline
        .args(["timeline", "--since", "03:00 UTC", "-o", "json", "--root"])
        .arg(root.path());
    let document: Value = serde_json::from_slice(&timeline.output().unwrap().stdout).unwrap();

    let schema = swarm_report::timeline_schema();
    assert_valid(&schema, document.to_string());
    assert_refused_for("episodes", &schema, &document["episodes"][0]);
}
