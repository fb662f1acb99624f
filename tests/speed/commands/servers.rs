//! The commands that keep running: `serve` and `mcp`.

use super::{Cost, Row, measure};
use serde_json::{Value, json};
use std::io::{BufRead as _, BufReader, Write as _};
use std::process::Stdio;
use std::time::Instant;
use swarm_lab::Node;

/// Starts `serve`, lets it examine a few times, and prints the KiB that it holds then.
const START_SERVER: &str = r#"
    swarm-doctor serve --fresh 2s >/dev/null 2>&1 &
    echo $! > /run/serve.pid
    until curl -so /dev/null http://127.0.0.1:9787/metrics; do sleep 0.1; done
    sleep 12
    awk '/VmRSS/ { print $2 }' /proc/$!/status
"#;

pub(super) fn serve(node: &Node) -> Vec<Row> {
    let kib: f64 = node.shell(START_SERVER, &[]).unwrap().parse().unwrap();
    let rows = ["/metrics", "/report.json", "/health/shop_web"].map(|path| {
        let request = measure(
            node,
            &format!("curl -so /dev/null http://127.0.0.1:9787{path}"),
        );
        let cost = Cost {
            mib: kib / 1024.0,
            ..request
        };
        (format!("serve: {path}"), cost)
    });
    node.shell("kill $(cat /run/serve.pid)", &[]).unwrap();
    rows.into()
}

pub(super) fn mcp(node: &Node) -> Vec<Row> {
    let calls = [
        ("run", json!({})),
        ("why", json!({"what": "shop_web"})),
        ("show", json!({"name": "shop_web"})),
        ("logs", json!({"name": "shop_web"})),
        ("timeline", json!({})),
        ("explain", json!({"text": "no suitable node"})),
        ("preflight", json!({"change": "drain", "target": "node2"})),
    ];
    calls
        .map(|(tool, arguments)| (format!("mcp: {tool}"), call(node, tool, &arguments)))
        .into()
}

/// The time of one call, and the memory of a server that gets only this one.
fn call(node: &Node, tool: &str, arguments: &Value) -> Cost {
    let words = [
        "time",
        "-qo",
        super::USAGE_FILE,
        "-f",
        super::USAGE_FORMAT,
        "swarm-doctor",
        "mcp",
    ];
    let mut command = node.command(&words).unwrap().into_std();
    let mut server = command
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let mut input = server.stdin.take().unwrap();
    let mut answers = BufReader::new(server.stdout.take().unwrap()).lines();

    let client = json!({"protocolVersion": "2025-06-18", "capabilities": {}, "clientInfo": {"name": "speed", "version": "1"}});
    writeln!(
        input,
        "{}",
        json!({"jsonrpc": "2.0", "id": 1, "method": "initialize", "params": client})
    )
    .unwrap();
    answers.next().unwrap().unwrap();
    writeln!(
        input,
        "{}",
        json!({"jsonrpc": "2.0", "method": "notifications/initialized"})
    )
    .unwrap();

    let began = Instant::now();
    let params = json!({"name": tool, "arguments": arguments});
    writeln!(
        input,
        "{}",
        json!({"jsonrpc": "2.0", "id": 2, "method": "tools/call", "params": params})
    )
    .unwrap();
    let answer: Value = serde_json::from_str(&answers.next().unwrap().unwrap()).unwrap();
    let seconds = began.elapsed().as_secs_f64();
    assert!(
        answer["result"].is_object() && answer["result"]["isError"] != true,
        "{tool}: {answer}"
    );

    drop(input);
    server.wait().unwrap();
    Cost::of_last(node, seconds, 0)
}
