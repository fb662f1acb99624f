//! What to do about a finding. Checks describe it; nothing in this crate carries it out.

use crate::{Change, Effect, Step, Str};
use std::net::IpAddr;
use swarm_catalogue::Risk;
pub use swarm_catalogue::quote::{shell_line, shell_quote};
use swarm_facts::NodeName;

/// A proposed change, with its steps.
#[derive(Clone, Debug, PartialEq)]
pub struct Remedy {
    /// An imperative, such as "Open 4789/udp on node2".
    pub title: Str,
    /// A cached copy of [`Self::risk()`], which is up to date in a finished diagnosis. Code that changes the steps must call the method.
    pub risk: Risk,
    /// What it breaks or exposes, in a sentence or two.
    pub impact: Str,
    /// What following the steps would lose on this swarm.
    pub losses: Vec<StatedLoss>,
    pub steps: Vec<Step>,
    /// The values of an alternative that moves the swarm. `--fix` applies it on request.
    pub relocation: Option<Relocation>,
    /// An alternative that begins with a question. Reports leave it out, and `--fix` offers it at a terminal.
    pub asked_way: Option<Box<Step>>,
    /// Where the value comes from that its main steps put in.
    #[doc(hidden)]
    pub basis: Basis,
    /// The same remedy with other values. Reports leave them out, and `--fix` offers them at a terminal.
    #[doc(hidden)]
    pub choices: Vec<Choice>,
}

/// What a check knows about the value that its remedy puts in.
#[doc(hidden)]
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Basis {
    /// No more than the steps show.
    #[default]
    Steps,
    /// It is the address that a program has to bind, so that a port works which is published already.
    PublishedPort,
    /// It fits the facts, and only the operator knows whether it is meant.
    Guess {
        /// One word, which the operator has to type.
        value: String,
        /// What is at stake, as a sentence without its full stop.
        doubt: String,
    },
}

/// A remedy that the operator gets by typing a value.
#[doc(hidden)]
#[derive(Clone, Debug, PartialEq)]
pub struct Choice {
    pub value: String,
    /// What it does, as an imperative.
    pub purpose: String,
    pub remedy: Remedy,
}

/// Something that a remedy would lose. Reports print it above the commands.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize)]
pub struct StatedLoss {
    /// The service, container or node that it happens to.
    pub object: String,
    /// A sentence without its full stop.
    pub summary: String,
    /// Commands that avoid it, to run before the steps.
    pub commands: Vec<String>,
    /// Whether only an alternative of the remedy has it.
    pub in_alternative: bool,
}

impl std::fmt::Display for StatedLoss {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let way = if self.in_alternative {
            " with the alternative"
        } else {
            ""
        };
        write!(f, "Loss{way}: {}.", self.summary)
    }
}

impl Remedy {
    /// Creates a remedy, and derives its risk from the steps.
    pub fn new(title: impl Into<Str>, impact: impl Into<Str>, steps: Vec<Step>) -> Self {
        Self {
            title: title.into(),
            risk: Risk::Safe,
            impact: impact.into(),
            steps: Vec::new(),
            losses: Vec::new(),
            relocation: None,
            asked_way: None,
            basis: Basis::Steps,
            choices: Vec::new(),
        }
        .then(steps)
    }

    /// The most serious effect of the steps. Alternatives do not count, because they have their own risk.
    pub fn effect(&self) -> Effect {
        self.steps
            .iter()
            .filter(|step| !step.is_alternative)
            .map(|step| step.effect)
            .max()
            .unwrap_or_default()
    }

    /// The losses of its steps, without those that only an alternative has.
    pub fn losses_of_main_steps(&self) -> impl Iterator<Item = &StatedLoss> {
        self.losses.iter().filter(|loss| !loss.in_alternative)
    }

    /// The risk of following its steps.
    pub fn risk(&self) -> Risk {
        self.effect().risk()
    }

    /// Adds commands that a check computes to the first step.
    pub fn with_commands(self, more: impl IntoIterator<Item: Into<Change>>) -> Self {
        self.with_first_step(|step| step.with_commands(more))
    }

    /// Gives the first step the changes that `--fix` makes once the operator has decided.
    pub fn deciding(self, changes: impl IntoIterator<Item = Change>) -> Self {
        self.with_first_step(|step| step.deciding(changes))
    }

    fn with_first_step(mut self, edit: impl FnOnce(Step) -> Step) -> Self {
        if let Some(first) = self.steps.first_mut().filter(|step| !step.is_automatic()) {
            *first = edit(first.clone());
        }
        self
    }

    /// Adds steps that a check computes, or that `--fix` can apply.
    pub fn then(mut self, more: impl IntoIterator<Item = Step>) -> Self {
        self.steps.extend(more);
        self.risk = self.risk();
        self
    }

    /// Says that only the operator knows whether this value is meant.
    #[doc(hidden)]
    pub fn guessing(mut self, value: impl ToString, doubt: String) -> Self {
        self.warn(&format!("This is a guess: {doubt}."));
        let value = value.to_string();
        self.basis = Basis::Guess { value, doubt };
        self
    }

    /// Offers a remedy that guesses another value. `purpose` is an imperative.
    #[doc(hidden)]
    pub fn offer(&mut self, purpose: String, remedy: Self) {
        if let Basis::Guess { value, .. } = &remedy.basis {
            self.choices.push(Choice {
                value: value.clone(),
                purpose,
                remedy,
            });
        }
    }

    /// Adds a sentence to its impact, unless it has that sentence.
    pub fn warn(&mut self, sentence: &str) {
        if self.impact.contains(sentence) {
            return;
        }

        let needs_full_stop = !self.impact.is_empty() && !self.impact.ends_with('.');
        let stop = if needs_full_stop { "." } else { "" };
        let impact = format!("{}{stop} {sentence}", self.impact);
        self.impact = impact.trim_start().to_owned().into();
    }

    /// Makes all steps manual if the remedy `is_doubtful`, so that `--fix` takes it for a decision.
    pub fn not_automatic(self, is_doubtful: bool) -> Self {
        if is_doubtful {
            self.needs_consent()
        } else {
            self
        }
    }

    /// The same remedy, each of whose steps a person has to agree to.
    #[doc(hidden)]
    pub fn needs_consent(self) -> Self {
        Self {
            steps: self.steps.into_iter().map(Step::needs_consent).collect(),
            basis: match self.basis {
                Basis::PublishedPort => Basis::Steps,
                other => other,
            },
            ..self
        }
    }

    /// Marks a remedy that is based only on a program's own output. A person has to agree to it, and if it would widen access, it
    /// becomes advice without commands.
    pub fn on_claim(self) -> Self {
        let mut remedy = self.needs_consent();
        if remedy
            .steps
            .iter()
            .any(|step| step.effect == Effect::GrantsAccess)
        {
            remedy.steps = remedy
                .steps
                .into_iter()
                .map(Step::without_commands)
                .collect();
            remedy.choices.clear();
            remedy.warn(
                "Only the program's own output asks for this, and its clients may be able to write there, so no command is given.",
            );
        }
        remedy
    }
}

/// A command that connects to a TCP port. Many servers have no `nc`.
pub fn try_port(host: impl ToString, port: u16) -> String {
    format!(
        "timeout 3 bash -c ': </dev/tcp/$0/$1' {} {port} && echo open",
        shell_quote(&host.to_string())
    )
}

/// A move of the only manager to the address that its host has now.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Relocation {
    pub manager: NodeName,
    pub old: IpAddr,
    pub new: IpAddr,
}
