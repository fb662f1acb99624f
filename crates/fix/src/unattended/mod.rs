//! The conditions under which an operation may run without a person.
//!
//! A forecast without losses only says that no known objection applies. So each operation also needs a reason to be allowed.
//! `ops/conditions.rs` states it on the node that plans. The node that decides tests it here.

mod edit;
mod proven;
mod restart;
#[cfg(test)]
mod sample;

pub(crate) use edit::{Edit, ServiceEdit};
pub(crate) use proven::Proof;
pub(crate) use restart::Restart;

use serde::{Deserialize, Serialize};
use swarm_facts::{Host, NodeName, only};
use swarm_forecast::{Loss, LossKind};
use swarm_model::CheckContext;
use swarm_options::Level;

/// The kind of an operation, with what has to hold for it to run unattended.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum UnattendedRule {
    /// The facts prove that nothing else changes.
    Proven(Proof),
    /// A process starts, and gets what it got before.
    Restart(Restart),
    /// A value that has never worked gets the only other one that fits.
    Edit(Edit),
    /// Only the operator knows whether this is wanted. The text is what the doctor takes their intent to be.
    Decision(String),
}

/// The facts on which a condition is tested.
pub(crate) struct ConditionFacts<'a> {
    pub(crate) ctx: &'a CheckContext<'a>,
    /// Where the operation runs.
    pub(crate) node: &'a NodeName,
    /// Whether the problem is an error. If it is only a warning, the present settings work.
    pub(crate) is_broken: bool,
}

/// Why a condition does not hold.
#[derive(Debug, PartialEq)]
pub(crate) struct UnmetCondition {
    /// The service, container or node that it is about.
    object: String,
    /// A sentence without its full stop.
    summary: String,
}

impl UnattendedRule {
    pub(crate) fn level(&self) -> Level {
        match self {
            Self::Proven(_) => Level::Safe,
            Self::Restart(_) | Self::Edit(_) | Self::Decision(_) => Level::Disruptive,
        }
    }

    /// Returns `None` if the condition holds.
    pub(crate) fn doubt(&self, situation: &ConditionFacts<'_>) -> Option<UnmetCondition> {
        match self {
            Self::Proven(proof) => proof.doubt(situation),
            Self::Restart(restart) => restart.doubt(situation),
            Self::Edit(edit) => edit.doubt(situation),
            Self::Decision(intent) => Some(UnmetCondition::new(
                situation.node,
                format!("the fix assumes that {intent}"),
            )),
        }
    }
}

impl<'a> ConditionFacts<'a> {
    fn host(&self) -> Option<&'a Host> {
        let hosts = self.ctx.snapshot.hosts.iter();
        only(hosts.filter(|host| host.name == *self.node))
    }
}

impl UnmetCondition {
    fn new(object: impl ToString, summary: String) -> Self {
        Self {
            object: object.to_string(),
            summary,
        }
    }
}

impl From<UnmetCondition> for Loss {
    fn from(doubt: UnmetCondition) -> Self {
        Self::new(LossKind::Unproven, doubt.object, doubt.summary)
    }
}
