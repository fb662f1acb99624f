//! Answers `--fix` in a terminal. The operator knows the settings of the site, does not know the fault, and types no other command.

use anyhow::{Context, Result};
use std::io::{Read as _, Write as _};
use std::process::Stdio;
use swarm_lab::Node;

const ANSWERS: [(&str, &str); 6] = [
    ("Is /home/admin/blue.yml the file of the stack shop", "y"),
    ("Apply this fix", "y"),
    ("Value of SMTP_HOST", "mail.example"),
    ("Value of API_TOKEN", "made-up"),
    ("Image for", "lab/busybox:1"),
    ("Which node", "node2"),
];

/// Runs the command to its end, and returns all that the terminal has shown.
pub(super) fn converse(node: &Node, command: &str) -> Result<String> {
    let command = format!("stty cols 80 rows 24; NO_COLOR=1 TERM=dumb exec {command}");
    let mut terminal = node
        .operator(&["timeout", "400", "script", "-qec", &command, "/dev/null"])?
        .into_std();
    let mut terminal = terminal
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()?;
    let (mut keys, mut output) = terminal
        .stdin
        .take()
        .zip(terminal.stdout.take())
        .context("no pipes")?;
    let (mut screen, mut answered, mut buffer) = (String::new(), 0, vec![0; 1 << 16]);
    while let length @ 1.. = output.read(&mut buffer)? {
        screen += &String::from_utf8_lossy(&buffer[..length]).replace('\r', "");
        if ["] ", "]: ", "): "]
            .iter()
            .any(|prompt| screen.ends_with(prompt))
        {
            writeln!(keys, "{}", answer(&screen[answered..]))?;
            answered = screen.len();
        }
    }
    terminal.wait()?;
    Ok(screen)
}

fn answer(screen: &str) -> &'static str {
    match screen.lines().last().unwrap_or_default() {
        // The first way that needs no other command.
        question if question.starts_with("Which way") => {
            if screen.contains("1) by hand") {
                "2"
            } else {
                "1"
            }
        }
        question => ANSWERS
            .iter()
            .find(|(start, _)| question.starts_with(start))
            .map_or("n", |(_, answer)| answer),
    }
}
