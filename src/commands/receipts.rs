//! `undo` and `history`, which work on the receipts of earlier fixes.

use super::output::stdout_console;
use super::runtime::block_on;
use crate::cli::{Confirmation, Receipts, Source};
use std::io::{self, IsTerminal as _};
use swarm_terminal::MessageKind;
use swarm_terminal::error::ExpectedError;
use swarm_terminal::exit::ExitCode;

pub(super) fn undo(
    receipt: Option<&str>,
    source: &Source,
    receipts: &Receipts,
    confirmation: &Confirmation,
) -> Result<ExitCode, ExpectedError> {
    let console = stdout_console();
    let ended = block_on(swarm_fix::undo(
        receipt,
        source,
        receipts,
        confirmation,
        &console,
    ))?;

    if !ended.summary.is_empty() {
        console.say(MessageKind::Plain, &ended.summary);
    }
    Ok(ended.exit.unwrap_or(ExitCode::Healthy))
}

pub(super) fn print_history(receipts: &Receipts) -> Result<ExitCode, ExpectedError> {
    let (lines, are_all_readable) = swarm_fix::history(receipts)?;

    // Lines are wrapped only on a terminal, so that `grep` sees each receipt whole.
    let console = stdout_console();
    if io::stdout().is_terminal() {
        for line in &lines {
            console.say(MessageKind::Plain, line);
        }
    } else {
        console.lines(&lines);
    }

    if are_all_readable {
        Ok(ExitCode::Healthy)
    } else {
        Ok(ExitCode::Refused)
    }
}
