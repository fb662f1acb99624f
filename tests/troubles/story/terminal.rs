//! An operator at a terminal, who agrees to the first plan and declines all others.

use std::io::Write as _;
use std::process::Stdio;
use std::thread::sleep;
use std::time::{Duration, Instant};
use swarm_lab::{Node, slowed};

const SCREEN: &str = "/run/screen";
const TIME_LIMIT: Duration = Duration::from_secs(300);
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Runs a command to its end, and returns all that it has shown.
pub(super) fn converse(node: &Node, command: &str, token: Option<&str>) -> String {
    node.write_file(SCREEN, "").unwrap();
    let mut script = node
        .command(&["script", "-qefc", command, SCREEN])
        .unwrap()
        .into_std();
    script
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .stderr(Stdio::null());
    let mut script = script.spawn().unwrap();
    let mut keys = script.stdin.take().unwrap();

    let path = format!("/proc/{}/root{SCREEN}", node.pid1().unwrap());
    let screen = || String::from_utf8_lossy(&std::fs::read(&path).unwrap()).replace('\r', "");
    let deadline = Instant::now() + slowed(TIME_LIMIT);
    let (mut answered_up_to, mut has_agreed) = (0, false);

    while script.try_wait().unwrap().is_none() {
        let shown = screen();
        assert!(
            Instant::now() < deadline,
            "the conversation does not end:\n{shown}"
        );

        if let Some(answer) = answer_to(&shown[answered_up_to..], token, &mut has_agreed) {
            writeln!(keys, "{answer}").unwrap();
            answered_up_to = shown.len();
        }
        sleep(POLL_INTERVAL);
    }
    screen()
}

/// What the operator types, if the screen ends with a question.
fn answer_to(shown: &str, token: Option<&str>, has_agreed: &mut bool) -> Option<String> {
    let question = shown.lines().last()?.trim_end();
    if question.ends_with("`:") {
        return Some(token.unwrap_or_default().to_owned());
    }
    if !question.ends_with("/q/?]") && !question.ends_with("/n/q]") {
        return None;
    }

    // The doctor asks about the same plan again if a further loss has appeared.
    if *has_agreed && !shown.contains("Not applied yet:") {
        return Some("n".into());
    }
    if question.starts_with("Which way?") {
        return Some("1".into());
    }
    if question.contains("over ssh?") {
        return Some("y".into());
    }

    *has_agreed = true;
    let name = question
        .split_once("Type ")
        .and_then(|(_, rest)| rest.split_once(" to confirm"));
    Some(name.map_or("y", |(name, _)| name).to_owned())
}
