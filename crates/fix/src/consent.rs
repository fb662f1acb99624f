//! Decides whether a plan may be applied, from the command line and from the answer at the terminal.

use crate::context::FixContext;
use crate::error::{FixError, Result};
use crate::signals::Interrupts;
use std::io::IsTerminal as _;
use swarm_facts::NodeName;
use swarm_options::Level;
use swarm_terminal::Console;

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

/// Whether the command line allows a plan.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Consent {
    Given,
    /// The plan is not allowed, for this reason.
    Withheld(String),
    /// The user has to be asked.
    Asked {
        /// For a destructive plan, the name to type instead of `y`.
        name: Option<String>,
    },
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

    /// Whether a plan of this level may be applied.
    ///
    /// With `--yes`, a destructive plan also needs `--confirm ID=NAME`. ID is `confirm_id` (a check, receipt or command), and NAME
    /// is this node or its cluster. `level_option`, such as `--fix=`, is only quoted in the refusal.
    pub(super) fn consent(
        &self,
        level: Level,
        confirm_id: &str,
        here: &NodeName,
        cluster: Option<&str>,
        level_option: &str,
    ) -> Consent {
        let word = level.as_str();
        if level > self.limit() {
            return Consent::Withheld(format!("it is {word}; allow it with {level_option}{word}"));
        }
        if !self.yes {
            return Consent::Asked {
                name: (level == Level::Destructive).then(|| here.to_string()),
            };
        }

        let accepted_names = [Some(here.as_str()), cluster];
        let is_confirmed = self
            .confirm
            .iter()
            .filter_map(|argument| argument.split_once('='))
            .any(|(id, name)| id == confirm_id && accepted_names.contains(&Some(name)));
        if level < Level::Destructive || is_confirmed {
            Consent::Given
        } else {
            Consent::Withheld(format!(
                "it is destructive; confirm with --confirm {confirm_id}={here}"
            ))
        }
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
    name: Option<&str>,
    hint: &str,
    context: &FixContext<'_>,
    console: &Console,
) -> Result<()> {
    ensure_terminal(hint)?;
    if ask_yes_or_no(console, &context.interrupts, action, &context.here, name).await? {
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

#[cfg(test)]
mod tests {
    use super::{Consent, Level, Permission};

    #[test]
    fn a_destructive_plan_needs_its_level_and_its_name() {
        let consent = |yes, level, confirm: &[&str]| {
            let confirm: Vec<String> = confirm.iter().map(|text| (*text).to_owned()).collect();
            let permission = Permission {
                yes,
                level,
                confirm: &confirm,
            };
            permission.consent(
                Level::Destructive,
                "a/b",
                &"node1".into(),
                Some("c1"),
                "--fix=",
            )
        };
        assert!(matches!(
            consent(true, None, &["a/b=node1"]),
            Consent::Withheld(_)
        ));
        assert!(matches!(
            consent(true, Some(Level::Disruptive), &["a/b=node1"]),
            Consent::Withheld(_)
        ));
        assert!(matches!(
            consent(true, Some(Level::Destructive), &["a/c=node1"]),
            Consent::Withheld(_)
        ));
        assert_eq!(
            consent(true, Some(Level::Destructive), &["a/b=node1"]),
            Consent::Given
        );
        assert_eq!(
            consent(true, Some(Level::Destructive), &["a/b=c1"]),
            Consent::Given
        );
        assert_eq!(
            consent(false, None, &[]),
            Consent::Asked {
                name: Some("node1".into())
            }
        );
    }
}
