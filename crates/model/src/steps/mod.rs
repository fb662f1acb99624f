//! One step of a remedy: a change, its node and its consent.

mod address;
mod change;
mod file_edit;
mod known_error;
mod properties;
mod rule_chain;

pub use address::add_address;
pub use change::{Change, SYSCTL_FILE};
pub use file_edit::{FileEdit, LineEdit};
pub use known_error::KnownRemedy;
pub use properties::Properties;
pub use rule_chain::RuleChain;
pub use swarm_catalogue::{Command, Effect};

use crate::{Logged, Target};
use swarm_facts::engine::EngineAction;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Step {
    /// Where the change is made.
    pub on: Target,
    pub change: Change,
    pub consent: Consent,
    /// What to do, as an imperative.
    pub text: String,
    pub effect: Effect,
    /// It is another way, in place of the steps before it.
    pub is_alternative: bool,
    /// The values in the commands that were read from an error message or a log line. All others come from the engine's API or
    /// from the kernel.
    pub logged: Vec<Logged>,
}

/// What a check knows about who may make a change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Consent {
    /// `--fix` makes it. The change, the facts and the forecast say whether a yes is enough.
    ByFacts,
    /// `--fix` makes it, but only as the operator's decision.
    Decision,
    /// Only a person makes it.
    Manual,
}

impl Step {
    /// Each kind that a step has in JSON reports.
    pub const KINDS: &'static [&'static str] = Change::KINDS;

    /// A change that `--fix` can make.
    pub fn new(on: impl Into<Target>, change: Change) -> Self {
        Self::saying(on, change.text(), change)
    }

    /// The same, with the words of the check.
    pub fn saying(on: impl Into<Target>, text: impl Into<String>, change: Change) -> Self {
        Self {
            on: on.into(),
            consent: Consent::ByFacts,
            text: text.into(),
            effect: change.effect(),
            is_alternative: false,
            logged: Vec::new(),
            change,
        }
    }

    /// An instruction whose text is computed, or comes from the catalogue or a user's rule. Fixed text belongs in a table, for `step!`.
    pub fn manual(
        on: impl Into<Target>,
        effect: Effect,
        text: impl Into<String>,
        commands: impl IntoIterator<Item = String>,
    ) -> Self {
        Self {
            effect,
            ..Self::saying(on, text, Change::NONE)
        }
        .with_commands(commands)
    }

    pub fn set_sysctl(on: impl Into<Target>, key: &str, to: impl ToString) -> Self {
        let (key, to) = (key.to_owned(), to.to_string());
        Self::new(on, Change::SetSysctl { key, to })
    }

    pub fn reload_engine(on: impl Into<Target>) -> Self {
        Self::new(on, EngineAction::Reload.into())
    }

    pub fn start_engine(on: impl Into<Target>) -> Self {
        Self::new(on, EngineAction::Start.into())
    }

    pub fn restart_engine(on: impl Into<Target>) -> Self {
        Self::new(on, EngineAction::Restart.into())
    }

    /// Adds commands for a person.
    #[must_use]
    pub fn with_commands(self, more: impl IntoIterator<Item: Into<Change>>) -> Self {
        let change = self.change.then(more.into_iter().map(Into::into));
        // Whoever advises a rollback, `--fix` knows how to make it.
        let consent = match change {
            Change::RollBack { .. } => Consent::Decision,
            _ => Consent::Manual,
        };
        Self {
            change,
            consent,
            ..self
        }
    }

    /// Gives an instruction without commands the changes that `--fix` makes once the operator has decided.
    #[must_use]
    pub fn deciding(self, changes: impl IntoIterator<Item = Change>) -> Self {
        let is_only_advice = self.change == Change::NONE;
        let step = self.with_commands(changes);
        let consent = if is_only_advice && step.change != Change::NONE {
            Consent::Decision
        } else {
            step.consent
        };
        Self { consent, ..step }
    }

    /// The same change, if the facts do not prove it. An update of a service becomes a decision, and any other is left to a person.
    #[must_use]
    pub fn needs_consent(self) -> Self {
        let consent = match (self.consent, &self.change) {
            (Consent::ByFacts, Change::UpdateService { .. }) => Consent::Decision,
            (Consent::ByFacts, _) => Consent::Manual,
            (other, _) => other,
        };
        Self { consent, ..self }
    }

    /// Turns the step into an alternative to the steps before it.
    #[must_use]
    pub fn instead(self) -> Self {
        Self {
            text: format!("or {}", self.text),
            is_alternative: true,
            ..self.needs_consent()
        }
    }

    /// Raises the step's effect to at least `effect`.
    #[must_use]
    pub fn with_effect(self, effect: Effect) -> Self {
        Self {
            effect: self.effect.max(effect),
            ..self.needs_consent()
        }
    }

    /// Records which values in its commands were read from an error message or a log line.
    #[must_use]
    pub fn using(mut self, values: impl IntoIterator<Item = Logged>) -> Self {
        self.logged.extend(values);
        self.needs_consent()
    }

    /// Keeps the advice, and removes anything that could be pasted.
    #[must_use]
    pub fn without_commands(self) -> Self {
        Self {
            change: Change::NONE,
            consent: Consent::Manual,
            logged: Vec::new(),
            ..self
        }
    }

    /// Whether the facts call for the change, so that `--fix` proposes it by itself.
    pub fn is_automatic(&self) -> bool {
        self.consent == Consent::ByFacts
    }

    /// The changes that `--fix` can make apart from the other steps: a decision, or the update of a service.
    pub fn repairs(&self) -> &[Change] {
        match self.consent {
            Consent::Decision => self.change.parts(),
            Consent::ByFacts if self.change.service().is_some() => self.change.parts(),
            Consent::ByFacts | Consent::Manual => &[],
        }
    }

    /// Its kind in JSON reports.
    pub fn kind(&self) -> &'static str {
        if self.is_automatic() {
            self.change.kind()
        } else {
            Change::NONE.kind()
        }
    }

    /// The shell commands that carry out the step.
    pub fn commands(&self) -> Vec<String> {
        self.change.commands()
    }
}
