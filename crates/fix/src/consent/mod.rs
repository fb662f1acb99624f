//! Gives each change one of three kinds of consent. A terminal and `--yes` obey the same answer.

mod steps;

use swarm_forecast::{Forecast, Loss};
use swarm_model::{CheckContext, Finding, Step};
use swarm_options::Level;

/// Everything that the doctor can do to a host or a swarm.
pub enum Purpose<'a> {
    /// Steps of a remedy.
    Remedy(Situation<'a>),
    /// The revert of a receipt, whose operations have this level.
    Undo(Level),
    /// The move of the only manager to another address, or the rest of an unfinished one.
    Move,
    /// A later part of a move or a rejoin, to which the user has agreed as a whole. Its operations have this level.
    LaterPart(Level),
    /// A backup takes the place of the swarm state.
    Restore,
    /// dockerd stops for a backup.
    Stop,
}

/// Some steps, the problem that they are for, and the facts around it.
pub struct Situation<'a> {
    pub(crate) finding: &'a Finding,
    /// All steps that are applied.
    pub(crate) steps: &'a [Step],
    /// The level that their effects need.
    pub(crate) level: Level,
    /// Whether the problem is an error. If it is only a warning, the present settings work.
    pub(crate) is_error: bool,
    pub(crate) ctx: &'a CheckContext<'a>,
}

pub(crate) enum RequiredConsent {
    /// The facts prove that nothing else changes. `--fix --yes` or a `y` allows it.
    Proven,
    /// It puts in the one value that the facts give, and restarts only what is broken. `--fix=disruptive --yes` or a `y` allows it.
    Restoring,
    /// It needs a typed answer, or a `--confirm` for exactly this change.
    Decision {
        /// Below this level, an unattended run skips the change without offering it.
        level: Level,
        /// What is at stake, beside the losses of the forecast.
        questions: Vec<Loss>,
    },
}

/// The consent that a change needs. Any loss or unknown in its forecast makes it a decision.
pub(crate) fn consent_for(purpose: &Purpose<'_>, forecast: &Forecast) -> RequiredConsent {
    let consent = match purpose {
        Purpose::Remedy(situation) => for_remedy(situation),
        // It brings a problem back, and so stops something that works.
        Purpose::Undo(level) => RequiredConsent::decision(*level),
        Purpose::LaterPart(level) => RequiredConsent::decision(*level),
        Purpose::Stop => RequiredConsent::decision(Level::Disruptive),
        Purpose::Move | Purpose::Restore => RequiredConsent::decision(Level::Destructive),
    };
    if forecast.losses.is_empty() {
        consent
    } else {
        consent.and(RequiredConsent::decision(Level::Safe))
    }
}

fn for_remedy(situation: &Situation<'_>) -> RequiredConsent {
    let least = match situation.level {
        Level::Safe => RequiredConsent::Proven,
        Level::Disruptive => RequiredConsent::Restoring,
        // It is a decision as a whole, and its remedy says why.
        Level::Destructive => return RequiredConsent::decision(Level::Destructive),
    };
    let of_steps = situation.steps.iter();
    of_steps
        .map(|step| steps::for_step(step, situation))
        .fold(least, RequiredConsent::and)
}

impl RequiredConsent {
    fn decision(level: Level) -> Self {
        Self::Decision {
            level,
            questions: Vec::new(),
        }
    }

    pub(crate) fn level(&self) -> Level {
        match self {
            Self::Proven => Level::Safe,
            Self::Restoring => Level::Disruptive,
            Self::Decision { level, .. } => *level,
        }
    }

    pub(crate) fn questions(&self) -> &[Loss] {
        match self {
            Self::Decision { questions, .. } => questions,
            Self::Proven | Self::Restoring => &[],
        }
    }

    /// The consent to two changes together.
    fn and(self, other: Self) -> Self {
        match (&self, &other) {
            (Self::Proven, _) => other,
            (_, Self::Proven) | (Self::Restoring, Self::Restoring) => self,
            _ => Self::Decision {
                level: self.level().max(other.level()),
                questions: [self.questions(), other.questions()].concat(),
            },
        }
    }
}
