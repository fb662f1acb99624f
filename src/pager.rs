//! A long text on a terminal, page by page.

#![expect(
    clippy::disallowed_methods,
    reason = "a pager is a program, and it is started by no command that looks at a swarm"
)]

use std::io::{self, IsTerminal, Write};
use std::process::{Child, Command, Stdio};

/// Prints a text. If it is longer than the terminal, it goes through `PAGER`, or else `less`.
pub fn show(text: &[u8]) -> io::Result<()> {
    if overflows_terminal(text)
        && let Some(pager) = start_pager()
    {
        return feed_pager(pager, text);
    }

    let mut out = io::stdout().lock();
    out.write_all(text)?;
    out.flush()
}

fn overflows_terminal(text: &[u8]) -> bool {
    let lines = text.iter().filter(|byte| **byte == b'\n').count();
    let rows = terminal_size::terminal_size().map_or(0, |(_, rows)| usize::from(rows.0));
    io::stdout().is_terminal() && rows > 0 && lines >= rows
}

/// Returns `None` if `PAGER` is empty, or the pager is not installed.
fn start_pager() -> Option<Child> {
    let pager = std::env::var("PAGER").unwrap_or_else(|_| "less".to_owned());
    let mut words = pager.split_whitespace();

    let mut command = Command::new(words.next()?);
    command.args(words).stdin(Stdio::piped());
    if std::env::var_os("LESS").is_none() {
        // Quit if the text fits (F), show colours (R), and leave the text on the screen (X).
        command.env("LESS", "FRX");
    }
    command.spawn().ok()
}

fn feed_pager(mut pager: Child, text: &[u8]) -> io::Result<()> {
    let written = match pager.stdin.take() {
        Some(mut stdin) => stdin.write_all(text),
        None => Ok(()),
    };
    pager.wait()?;

    match written {
        // The user has quit the pager before the end of the text.
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(()),
        outcome => outcome,
    }
}
