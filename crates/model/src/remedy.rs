//! What to do about a finding. Checks describe it; nothing in this crate carries it out.

use crate::{Command, Effect, Repair, Step, Str};
use std::net::IpAddr;
use swarm_catalogue::Risk;
pub use swarm_catalogue::quote::{shell_line, shell_quote};
use swarm_facts::NodeName;

/// A proposed change, with its steps.
#[derive(Clone, Debug, PartialEq)]
pub struct Remedy {
    /// An imperative.
    pub title: Str,
    /// What [`Self::risk()`] returns, in each remedy of a diagnosis. Code that changes the steps has to ask the method.
    pub risk: Risk,
    /// What it breaks or exposes, in a sentence or two.
    pub impact: Str,
    /// In order.
    pub steps: Vec<Step>,
    /// The values of an alternative that moves the swarm. `--fix` applies it on request.
    pub relocation: Option<Relocation>,
    /// Another way that reports leave out, because it begins with a question. `--fix` offers it at a terminal.
    pub asked_way: Option<Box<Step>>,
}

impl Remedy {
    /// One with the risk of its steps.
    pub fn new(title: impl Into<Str>, impact: impl Into<Str>, steps: Vec<Step>) -> Self {
        Self {
            title: title.into(),
            risk: Risk::Safe,
            impact: impact.into(),
            steps: Vec::new(),
            relocation: None,
            asked_way: None,
        }
        .then(steps)
    }

    /// The gravest effect of its steps. An alternative is another way, with a risk of its own.
    pub fn effect(&self) -> Effect {
        self.steps
            .iter()
            .filter(|step| !step.is_alternative())
            .map(Step::effect)
            .max()
            .unwrap_or_default()
    }

    /// The risk of following its steps.
    pub fn risk(&self) -> Risk {
        self.effect().risk()
    }

    /// Adds commands that a check computes to the first step.
    pub fn running(mut self, more: impl IntoIterator<Item = String>) -> Self {
        if let Some(Step::Manual(first)) = self.steps.first_mut() {
            first.commands.extend(more.into_iter().map(Command::Shell));
        }
        self
    }

    /// Declares the repairs that do the same as the commands of the first step.
    pub fn offering(mut self, repairs: impl IntoIterator<Item = Repair>) -> Self {
        if let Some(Step::Manual(first)) = self.steps.first_mut() {
            first.repairs.extend(repairs);
        }
        self
    }

    /// Adds steps that a check computes, or that `--fix` can apply.
    pub fn then(mut self, more: impl IntoIterator<Item = Step>) -> Self {
        self.steps.extend(more);
        self.risk = self.risk();
        self
    }

    /// Adds a sentence to its impact, unless it has that sentence.
    pub fn warn(&mut self, sentence: &str) {
        if !self.impact.contains(sentence) {
            self.impact = format!("{} {sentence}", self.impact)
                .trim_start()
                .to_owned()
                .into();
        }
    }

    /// The same remedy where `--fix` must not apply it unattended.
    pub fn not_automatic(self, is_doubtful: bool) -> Self {
        if is_doubtful {
            Self {
                steps: self.steps.iter().map(Step::by_hand).collect(),
                ..self
            }
        } else {
            self
        }
    }

    /// The same remedy where only the output of a program asks for it. A person has to agree to it, and if it would widen access, it is
    /// advice without commands.
    pub fn on_claim(self) -> Self {
        let mut remedy = self.not_automatic(true);
        if remedy
            .steps
            .iter()
            .any(|step| step.effect() == Effect::GrantsAccess)
        {
            remedy.steps = remedy
                .steps
                .into_iter()
                .map(Step::without_commands)
                .collect();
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
