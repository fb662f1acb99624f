//! Steps that a person carries out.

use super::{Effect, Repair, Step};
use crate::{Logged, Target};
use swarm_catalogue::Command;
use swarm_facts::engine::EngineAction;

/// What a person is asked to do on one node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Instruction {
    pub node: Target,
    pub effect: Effect,
    /// What to do, as an imperative.
    pub text: String,
    pub commands: Vec<Command>,
    /// The values in the commands that were read from an error message or a log line. All others come from the engine's API or
    /// from the kernel.
    pub logged: Vec<Logged>,
    /// Repairs that do the same as the commands.
    pub repairs: Vec<Repair>,
    /// The step that this one was before it came to need a person's consent. Its forecast stays the same.
    #[doc(hidden)]
    pub original: Option<Box<Step>>,
}

impl Instruction {
    pub(crate) fn add_repairs(&mut self, repairs: impl IntoIterator<Item = Repair>) {
        for repair in repairs {
            self.commands.extend(repair.command());
            self.repairs.push(repair);
        }
    }
}

impl Step {
    /// An instruction whose text is computed, or comes from the catalogue or a user's rule. Fixed text belongs in a table, for `step!`.
    pub fn manual(
        node: impl Into<Target>,
        effect: Effect,
        text: impl Into<String>,
        commands: impl IntoIterator<Item = String>,
    ) -> Self {
        let commands = commands.into_iter().map(Command::Shell).collect();
        Self::Manual(Instruction {
            node: node.into(),
            effect,
            text: text.into(),
            commands,
            logged: Vec::new(),
            repairs: Vec::new(),
            original: None,
        })
    }

    /// Turns the step into an alternative to the steps before it.
    pub fn instead(self) -> Self {
        let instruction = self.into_instruction();
        Self::Alternative(Instruction {
            text: format!("or {}", instruction.text),
            ..instruction
        })
    }

    /// The same change, as a decision that a person has to make.
    #[doc(hidden)]
    pub fn needs_consent(&self) -> Self {
        let change_nothing = |_: &mut Instruction| ();
        self.clone().edited(change_nothing)
    }

    /// Adds commands that a check computes.
    pub fn with_commands(self, more: impl IntoIterator<Item: Into<Command>>) -> Self {
        self.edited(|instruction| {
            instruction
                .commands
                .extend(more.into_iter().map(Into::into));
            // The repairs no longer cover all of the commands.
            instruction.repairs.clear();
        })
    }

    /// Adds repairs, with the commands that make them.
    pub fn with_repairs(self, repairs: impl IntoIterator<Item = Repair>) -> Self {
        self.edited(|instruction| instruction.add_repairs(repairs))
    }

    /// Declares the repairs that do the same as all its commands. It is for those that have no [`Repair::command`].
    pub fn with_offered_repairs(self, repairs: impl IntoIterator<Item = Repair>) -> Self {
        self.edited(|instruction| instruction.repairs.extend(repairs))
    }

    /// The repairs that carry out this step, if there are any.
    pub fn repairs(&self) -> Vec<Repair> {
        match self {
            Self::UpdateService {
                service, changes, ..
            } => {
                vec![Repair::Update {
                    service: service.clone(),
                    changes: changes.clone(),
                }]
            }
            Self::Manual(instruction) | Self::Alternative(instruction) => {
                match &instruction.commands[..] {
                    // The commands were removed, because they show a secret or rest only on a program's log. So offer no repair either.
                    [] => Vec::new(),
                    [Command::Rollback { service }] => vec![Repair::RollBack {
                        service: service.clone(),
                    }],
                    _ => instruction.repairs.clone(),
                }
            }
            _ => Vec::new(),
        }
    }

    /// Raises the step's effect to at least `effect`.
    pub fn with_effect(self, effect: Effect) -> Self {
        self.edited(|instruction| instruction.effect = instruction.effect.max(effect))
    }

    /// Records which values in its commands were read from an error message or a log line.
    pub fn using(self, values: impl IntoIterator<Item = Logged>) -> Self {
        self.edited(|instruction| instruction.logged.extend(values))
    }

    /// Keeps the advice, and removes anything that could be pasted.
    pub fn without_commands(self) -> Self {
        self.edited(|instruction| {
            instruction.commands.clear();
            instruction.logged.clear();
        })
    }

    pub fn is_manual(&self) -> bool {
        matches!(self, Self::Manual(_) | Self::Alternative(_))
    }

    pub fn is_alternative(&self) -> bool {
        matches!(self, Self::Alternative(_))
    }

    /// The values in its commands that were read from a message. A step that `--fix` applies has none.
    pub fn logged(&self) -> &[Logged] {
        match self {
            Self::Manual(instruction) | Self::Alternative(instruction) => &instruction.logged,
            _ => &[],
        }
    }

    /// Turns the step into an instruction, and edits that. An alternative stays an alternative.
    fn edited(self, edit: impl FnOnce(&mut Instruction)) -> Self {
        let is_alternative = self.is_alternative();
        let mut instruction = self.into_instruction();
        edit(&mut instruction);
        if is_alternative {
            Self::Alternative(instruction)
        } else {
            Self::Manual(instruction)
        }
    }

    fn into_instruction(self) -> Instruction {
        let commands = match self {
            Self::Manual(instruction) | Self::Alternative(instruction) => return instruction,
            Self::ReloadEngine { .. } => vec![EngineAction::Reload.into()],
            Self::StartEngine { .. } => vec![EngineAction::Start.into()],
            Self::RestartEngine { .. } => vec![EngineAction::Restart.into()],
            _ => self.commands().into_iter().map(Command::Shell).collect(),
        };
        Instruction {
            node: self.target().clone(),
            effect: self.effect(),
            text: self.text(),
            commands,
            logged: Vec::new(),
            repairs: self.repairs(),
            original: Some(Box::new(self)),
        }
    }
}
