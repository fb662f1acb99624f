//! A command that an operator runs at a terminal of a node.

use anyhow::{Context, Result};
use std::io::{Read as _, Write as _};
use std::process::{Child, ChildStdin, Stdio};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::thread;
use std::time::Duration;
use swarm_lab::Node;

/// After this time a command is ended.
const COMMAND_LIMIT: Duration = Duration::from_secs(400);

pub(super) struct Terminal {
    process: Child,
    keys: ChildStdin,
    output: Receiver<String>,
    screen: String,
    /// The length of the screen when the last line was typed.
    answered: usize,
}

impl Terminal {
    pub(super) fn start(node: &Node, command: &str) -> Result<Self> {
        let command = format!("stty cols 80 rows 24; NO_COLOR=1 TERM=dumb exec {command}");
        let limit = COMMAND_LIMIT.as_secs().to_string();
        let mut process = node
            .operator(&["timeout", &limit, "script", "-qec", &command, "/dev/null"])?
            .into_std()
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()?;
        let keys = process.stdin.take().context("no pipe for the keys")?;
        let mut pipe = process.stdout.take().context("no pipe for the screen")?;

        let (sender, output) = mpsc::channel();
        thread::spawn(move || {
            let mut buffer = vec![0; 1 << 16];
            while let Ok(length @ 1..) = pipe.read(&mut buffer) {
                drop(sender.send(String::from_utf8_lossy(&buffer[..length]).replace('\r', "")));
            }
        });
        Ok(Self {
            process,
            keys,
            output,
            screen: String::new(),
            answered: 0,
        })
    }

    /// Waits for more output. Returns false once the command has ended.
    pub(super) fn read(&mut self) -> bool {
        self.output.recv().map(|text| self.screen += &text).is_ok()
    }

    /// Reads until nothing has come for this time. Returns false once the command has ended.
    pub(super) fn read_until_quiet(&mut self, pause: Duration) -> bool {
        loop {
            match self.output.recv_timeout(pause) {
                Ok(text) => self.screen += &text,
                Err(error) => return error == RecvTimeoutError::Timeout,
            }
        }
    }

    /// All that it has shown.
    pub(super) fn screen(&self) -> &str {
        &self.screen
    }

    /// What it has shown since the last line was typed.
    pub(super) fn unanswered(&self) -> &str {
        &self.screen[self.answered..]
    }

    pub(super) fn type_line(&mut self, line: &str) -> Result<()> {
        self.answered = self.screen.len();
        Ok(writeln!(self.keys, "{line}")?)
    }

    /// Waits for the end of the command, and returns the screen and the exit code.
    pub(super) fn close(mut self) -> Result<(String, Option<i32>)> {
        let exit_code = self.process.wait()?.code();
        Ok((self.screen, exit_code))
    }
}
