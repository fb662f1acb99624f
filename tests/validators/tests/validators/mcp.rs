//! `mcp` on a bundle, driven by the official Python client.

use crate::doctor;
use serde_json::json;
use swarm_support::fixtures;
use swarm_validators::mcp::converse;

#[test]
fn each_tool_answers_in_both_revisions_and_survives_bad_arguments() {
    let calls = [
        ("fix", json!({}), Err("expected one of `run`, `why`")),
        ("show", json!({"name": 7}), Err("expected a string")),
        ("show", json!({"name": "/etc/passwd"}), Err("shop_api")),
        (
            "run",
            json!({"bundle": "/etc/passwd"}),
            Err("unknown field"),
        ),
        (
            "explain",
            json!({"text": "/etc/passwd"}),
            Ok("No known error"),
        ),
        ("run", json!({}), Ok("untrusted data")),
        (
            "why",
            json!({"what": "https://shop.example/api/products"}),
            Ok("DB_NAME"),
        ),
        ("show", json!({"name": "api"}), Ok("DB_PASSWORD=***")),
        (
            "logs",
            json!({"name": "api", "containing": "fatal"}),
            Ok("does not exist"),
        ),
        ("timeline", json!({"since": "1h"}), Ok("UTC")),
        (
            "explain",
            json!({"text": "no space left on device"}),
            Ok("host/disk-full"),
        ),
        (
            "preflight",
            json!({"change": "drain", "target": "node1"}),
            Ok("shop_"),
        ),
    ];
    let mut server = doctor();
    server
        .args(["mcp", "--bundle"])
        .arg(fixtures().join("site.tar.zst"));
    for (mode, year) in [("auto", "2026"), ("legacy", "2025")] {
        let Some(seen) = converse(mode, &server, &calls) else {
            return;
        };
        assert!(
            seen["revision"].as_str().unwrap().starts_with(year),
            "{}",
            seen["revision"]
        );
    }
}
