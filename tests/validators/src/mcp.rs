//! Talks to an MCP server through the official Python client.

use serde_json::{Value, json};
use std::process::Command;

/// A tool, its arguments, and a part of its answer or of its error.
pub type Call<'a> = (&'a str, Value, Result<&'a str, &'a str>);

/// Makes the calls and checks their answers. `None` where the client is not installed.
pub fn converse(mode: &str, server: &Command, calls: &[Call<'_>]) -> Option<Value> {
    let packages = crate::fetched("python");
    if !packages.is_dir() {
        swarm_harness::skip("no MCP client; `cargo xtask test` installs it");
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
    let mut client = Command::new("python3");
    client
        .env("PYTHONPATH", packages)
        .arg(swarm_harness::checkout().join("tests/mcp/client.py"))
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
