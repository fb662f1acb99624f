//! One cost of a change, and the step that would prevent it.

use serde::{Deserialize, Serialize};
use std::fmt;
use swarm_model::{Change, Finding, Look};

/// Something that a change loses, or may lose.
#[derive(Clone, Debug)]
pub struct Loss {
    pub kind: LossKind,
    /// The name of the service, container or node that it happens to.
    pub object: String,
    /// A sentence without its full stop.
    pub summary: String,
    /// Whether the facts are not enough to be sure that it happens.
    pub is_unknown: bool,
    /// Commands that avoid it, for the user to run first.
    pub commands: Vec<String>,
    /// A step that a fix can add to avoid it.
    pub prevention: Option<Prevention>,
    /// The finding that predicts it, if a check does.
    pub finding: Option<Box<Finding>>,
    /// What would show whether it happens, or how to prevent it.
    pub wanted: Option<Look>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LossKind {
    /// Swarm does not replace a task.
    Task,
    /// A new task would not start as the running one did.
    Start,
    /// A task moves to a node that may lack its image.
    Image,
    /// A plain container does not come back.
    Container,
    /// A published port moves to another node or gets another number, or a new network hides an address.
    Address,
    /// A task may start away from its volume or folder.
    LocalData,
    /// A new task gets an empty anonymous volume.
    AnonymousVolume,
    /// Something that works is stopped.
    Stop,
    /// A server loses the data that it holds in memory.
    Memory,
    /// A task loses the files that it has written outside its volumes.
    OwnFiles,
    /// Swarm stops a task that it has replaced, when the node of that task is back.
    ReplacedTask,
    /// Work that is meant to run once runs again.
    Rerun,
    /// A container starts with a mounted file that the running one has not read.
    ChangedFile,
    /// The managers have no quorum until this one is back.
    QuorumGap,
    /// The managers lose their quorum for good.
    Quorum,
    /// A manager waits for its unlock key.
    Locked,
    /// A node loses its labels, its ID or its place in the swarm.
    Membership,
    /// The swarm ends, with all its objects.
    Swarm,
    /// A setting takes effect that is not part of the plan.
    PendingSetting,
    /// A firewall lets more pass than the swarm's own traffic.
    Opening,
    /// Somebody's decision is undone.
    Decision,
    /// A label forbids unattended fixes.
    Forbidden,
    /// The facts do not prove that the change is wanted, so only a person can allow it.
    Unproven,
    /// The new value is a guess. It is the object of the loss.
    Guess,
    /// The same change has just failed.
    RepeatedFailure,
    /// dockerd is stopped, and refuses to start.
    EngineStaysDown,
    /// The new settings have an error that the present ones do not have.
    NewError,
}

/// A further step of a plan that prevents a loss.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Prevention {
    /// Keep a service on the node that has its data.
    Pin(Pin),
    /// Unlock the manager after its restart.
    Unlock,
    /// Let a manager make this change first.
    Change(Change),
}

/// A constraint that keeps a service with its data.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pin {
    /// The name of the service.
    pub service: String,
    /// Such as `node.hostname==node1`.
    pub constraint: String,
    /// A clause such as `db keeps its volume rows on node1`.
    pub reason: String,
}

impl Loss {
    pub fn new(kind: LossKind, object: impl ToString, summary: String) -> Self {
        Self {
            kind,
            object: object.to_string(),
            summary,
            is_unknown: false,
            commands: Vec::new(),
            prevention: None,
            finding: None,
            wanted: None,
        }
    }

    pub(crate) fn unknown(kind: LossKind, object: impl ToString, summary: String) -> Self {
        Self {
            is_unknown: true,
            ..Self::new(kind, object, summary)
        }
    }

    pub(crate) fn avoided_by(self, commands: impl Into<Vec<String>>) -> Self {
        Self {
            commands: commands.into(),
            ..self
        }
    }

    pub(crate) fn wanting(self, look: impl Into<Option<Look>>) -> Self {
        Self {
            wanted: look.into(),
            ..self
        }
    }

    pub(crate) fn prevented_by(self, prevention: Prevention) -> Self {
        Self {
            prevention: Some(prevention),
            ..self
        }
    }

    /// Whether the loss is so severe that no confirmation can accept it.
    pub fn is_fatal(&self) -> bool {
        !self.is_unknown && matches!(self.kind, LossKind::EngineStaysDown | LossKind::Quorum)
    }

    /// Whether it is only a reason to ask, and nothing is known to be lost.
    pub fn is_only_a_question(&self) -> bool {
        matches!(
            self.kind,
            LossKind::Forbidden | LossKind::Unproven | LossKind::Guess | LossKind::RepeatedFailure
        )
    }
}

impl fmt::Display for Loss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let label = match self.kind {
            _ if self.is_unknown => "Unknown",
            LossKind::Unproven | LossKind::Guess => "Your decision",
            LossKind::Forbidden | LossKind::RepeatedFailure => "Warning",
            _ => "Loss",
        };
        write!(f, "{label}: {}.", self.summary)
    }
}
