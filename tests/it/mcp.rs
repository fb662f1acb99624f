//! `mcp` on a bundle, driven by the official Python client.

#![expect(
    clippy::unwrap_used,
    reason = "a failed conversation has to stop the test"
)]

use crate::isolated::doctor;
use crate::support::fixtures;
use serde_json::{Value, json};
use std::path::Path;
use std::process::Command;

/// A tool, its arguments, and a part of its answer or of its error.
pub(crate) type Call<'a> = (&'a str, Value, Result<&'a str, &'a str>);

/// Makes the calls and checks their answers. `None` where the client is not installed.
pub(crate) fn converse(mode: &str, server: &Command, calls: &[Call<'_>]) -> Option<Value> {
    let packages = Path::new(env!("CARGO_TARGET_TMPDIR")).with_file_name("debug/consumers/python");
    if !packages.is_dir() {
        swarm_lab::skip("no MCP client; `cargo xtask test` installs it");
        return None;
    }
    let asked = Value::from_iter(
        calls
            .iter()
            .map(|(tool, arguments, _)| json!([tool, arguments])),
    );
    let variables = server
        .get_envs()
        .filter_map(|(name, value)| Some(format!("{}={}", name.display(), value?.display())));
    #[expect(clippy::disallowed_methods, reason = "the client is a program")]
    let mut client = Command::new("python3");
    client
        .env("PYTHONPATH", packages)
        .arg(fixtures().with_file_name("tests/mcp/client.py"))
        .args([mode, &asked.to_string()]);
    let output = client
        .args(["env", "-i"])
        .args(variables)
        .arg(server.get_program())
        .args(server.get_args())
        .output()
        .unwrap();
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );

    let seen: Value = serde_json::from_slice(&output.stdout).unwrap();
    for (number, (tool, arguments, expected)) in calls.iter().enumerate() {
        let (answer, Ok(words) | Err(words)) = (&seen["answers"][number], expected);
        let text = answer["text"].as_str().unwrap();
        assert!(
            answer["is_error"] == expected.is_err() && text.contains(words) && text.len() < 16_000,
            "{tool} {arguments}: {text}"
        );
    }
    for (tool, is_read_only) in seen["read_only"].as_object().unwrap() {
        assert!(
            is_read_only == true && calls.iter().any(|(called, ..)| called == tool),
            "{tool}"
        );
    }
    Some(seen)
}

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
