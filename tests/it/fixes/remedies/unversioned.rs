//! Receipts from before format 1. Those in `fixtures/releases/` have two kinds of operations; for all others the journal of
//! each remedy is rewritten here as that format recorded it.

use super::{RECEIPTS, block_on, cases, trial};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::path::Path;
use swarm_doctor::fix::Interrupts;
use swarm_doctor::fix::system::System;

/// How an unversioned journal says to revert an operation.
fn undo_of(operation: &Value) -> Value {
    let get = |pointer: &str| operation.pointer(pointer).cloned().unwrap_or_default();
    let renamed = |kind: &str, mut fields: Value| {
        fields["kind"] = kind.into();
        fields
    };
    match operation["kind"].as_str().unwrap() {
        "file" => json!({
            "kind": "file", "path": get("/path"), "backup": get("/before/file"),
            "before": get("/before/digest"), "after": get("/after/digest"),
        }),
        "firewall" if get("/inverse/nft-insert").is_object() => {
            renamed("nft-put", get("/inverse/nft-insert"))
        }
        "firewall" if get("/inverse/nft-delete").is_object() => {
            renamed("nft-take", get("/inverse/nft-delete"))
        }
        "firewall" => {
            let kept = operation["store"]["files"].as_array().map(|files| {
                let files: Vec<_> = files
                    .iter()
                    .map(|file| json!([file[0], file[1]["file"]]))
                    .collect();
                json!({"files": files, "asked": get("/store/list"), "answer": get("/store/rules")})
            });
            json!({
                "kind": "run", "argv": get("/inverse/run"), "kept": kept,
                "needed": get("/applied/succeeds"), "unneeded": get("/applied/ends-with-no"),
            })
        }
        "sysctl" | "module" | "address" | "availability" => operation.clone(),
        "engine" if get("/action") == "restart" || get("/action") == "stop" => {
            json!({"kind": "running"})
        }
        "service" => {
            json!({"kind": "service", "id": get("/id"), "before": get("/before/file"), "after": get("/after/file")})
        }
        "ingress-remove" => json!({"kind": "ingress-as-before", "network": get("/network")}),
        "ingress-create" => json!({"kind": "ingress"}),
        "demote" => json!({"kind": "promotion", "id": get("/id")}),
        "forget" | "leave" => json!({"kind": "state", "place": get("/state")}),
        "node-remove" | "new-cluster" => json!({"kind": "final", "why": "there is no way back"}),
        _ => json!({"kind": "stays"}),
    }
}

/// Rewrites the one receipt of a host; the kinds of its operations.
fn rewrite(system: &dyn System, closed: bool) -> Vec<String> {
    let receipts = Path::new(RECEIPTS);
    let path = receipts
        .join(&system.list(receipts).unwrap()[0])
        .join("journal");
    let text = String::from_utf8(system.read(&path).unwrap().unwrap()).unwrap();
    system.truncate(&path, 0).unwrap();
    let mut kinds = Vec::new();
    for line in text.lines() {
        let event: Value = serde_json::from_str(line.split_once(' ').unwrap().1).unwrap();
        let old = match event["event"].as_str().unwrap() {
            "begun" => {
                json!({"event": "begun", "at": event["at"], "check": "a/b", "subject": "node1", "title": "t", "tool": "0.1.0"})
            }
            "applying" => {
                json!({"event": "acting", "text": "t", "undo": undo_of(&event["operation"])})
            }
            "applied" => json!({"event": "acted"}),
            _ if closed => json!({"event": "closed", "outcome": "healed"}),
            _ => continue,
        };
        kinds.extend(old["undo"]["kind"].as_str().map(str::to_owned));
        system.append(&path, format!("{old}\n").as_bytes()).unwrap();
    }
    kinds
}

#[test]
fn a_closed_receipt_is_undone_and_an_open_one_is_rolled_back_to_the_byte() {
    let mut kinds = BTreeSet::new();
    for case in cases() {
        for closed in [true, false] {
            let (name, system) = (&case.name, case.system());
            let trial = trial(&system, &Interrupts::default());
            let before = system.state(Path::new(RECEIPTS));
            if block_on(trial.apply(&case.steps)).unwrap().is_none() {
                continue;
            }
            let recorded = rewrite(&system, closed);
            let reverts = recorded
                .iter()
                .any(|kind| !["stays", "running"].contains(&kind.as_str()));
            kinds.extend(recorded);
            let recovered = block_on(trial.recover()).unwrap();
            assert_eq!(recovered.is_none(), closed, "{name}");
            let undone = block_on(trial.undo());
            assert_eq!(block_on(trial.recover()).unwrap(), None, "{name}");
            assert_eq!(undone.is_err(), case.is_final(), "{name}: {undone:?}");
            if reverts && !case.is_final() {
                let mut after = system.state(Path::new(RECEIPTS));
                after.keep_engine_of(&before);
                assert!(
                    after == before,
                    "{name}:\nbefore {before:#?}\nafter {after:#?}"
                );
            }
        }
    }
    assert_eq!(kinds.len(), 16, "{kinds:?}");
}
