//! What the command line allows, and the question at the terminal.

use crate::context::FixContext;
use crate::error::{FixError, Result};
use crate::signals::Interrupts;
use std::io::IsTerminal as _;
use swarm_facts::NodeName;
use swarm_options::Level;
use swarm_terminal::Console;

/// Separates the name in `--confirm` from the digest of the change.
pub(super) const DIGEST_MARK: char = ':';

/// The options that give consent in advance.
#[derive(Clone, Copy)]
pub struct Permission<'a> {
    /// `--yes`.
    pub yes: bool,
    /// The level in `--fix=LEVEL`.
    pub level: Option<Level>,
    /// `--confirm`.
    pub confirm: &'a [String],
}

impl Permission<'_> {
    /// The highest level that may be applied.
    pub(super) fn limit(&self) -> Level {
        // At a terminal the user confirms each fix, so every level is offered. Unattended, only safe fixes are the default.
        self.level.unwrap_or(if self.yes {
            Level::Safe
        } else {
            Level::Destructive
        })
    }

    /// The highest level at which a fix of this check is worth planning. A `--confirm` for one change needs no level beside it.
    pub(super) fn limit_for(&self, check: &str) -> Level {
        let names_change = self.names_for(check).any(|name| name.contains(DIGEST_MARK));
        match self.level {
            None if names_change => self.limit().max(Level::Disruptive),
            _ => self.limit(),
        }
    }

    /// What follows `ID=` in each `--confirm` with this ID.
    pub(super) fn names_for<'s>(&'s self, id: &'s str) -> impl Iterator<Item = &'s str> {
        let pairs = self
            .confirm
            .iter()
            .filter_map(|argument| argument.split_once('='));
        pairs.filter_map(move |(named, name)| (named == id).then_some(name))
    }
}

/// Fails if a confirmation is needed and there is no terminal. `hint` says how a script agrees instead.
pub(crate) fn ensure_terminal(hint: &str) -> Result<()> {
    if std::io::stdin().is_terminal() {
        return Ok(());
    }
    Err(FixError::Refused(format!(
        "standard input is not a terminal, so nothing can be confirmed. Nothing was changed; {hint}"
    )))
}

/// Fails unless a person agrees. `hint` says how a script agrees instead.
pub(crate) async fn ask_at_terminal(
    action: &str,
    node: &NodeName,
    name: Option<&str>,
    hint: &str,
    context: &FixContext<'_>,
    console: &Console,
) -> Result<()> {
    ensure_terminal(hint)?;
    if ask_yes_or_no(console, &context.interrupts, action, node, name).await? {
        Ok(())
    } else {
        Err(FixError::Declined)
    }
}

/// Asks until the answer is clear, and returns whether it is yes. If `name` is given, the user has to type it in place of `y`.
pub(crate) async fn ask_yes_or_no(
    console: &Console,
    interrupts: &Interrupts,
    action: &str,
    here: &NodeName,
    name: Option<&str>,
) -> Result<bool> {
    let question = match name {
        Some(name) => format!("{action} on {here}? Type {name} to confirm [n]"),
        None => format!("{action} on {here}? [y/n]"),
    };

    loop {
        let answer = tokio::select! {
            answer = console.ask(&question) => answer,
            signal = interrupts.wait() => return Err(FixError::Interrupted(signal)),
        };
        match (answer.as_deref(), name) {
            (Some(answer), Some(name)) if answer == name => return Ok(true),
            (Some("y" | "yes"), None) => return Ok(true),
            // No answer means that the input has ended.
            (Some("n" | "no" | "q" | "quit") | None, _) => return Ok(false),
            _ => {}
        }
    }
}
