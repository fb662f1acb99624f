//! What a step does to the swarm. Its risk, the consent that `--fix` needs and the warning beside it all follow from this.

use serde::{Deserialize, Serialize};

/// The worst that a step does when it works as intended, from the mildest to the gravest.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Effect {
    /// Changes nothing.
    Reads,
    /// Changes a setting or a file without affecting running tasks.
    Configures,
    /// The effect depends on what the operator finds and decides, or a user's rule does not state it.
    #[default]
    Varies,
    /// Changes a setting of the host or the engine on which something else may rely.
    ChangesSettings,
    /// An engine or a node comes back, and tasks start there.
    StartsTasks,
    /// Changes an address, a route or a device that traffic may be using.
    ChangesTraffic,
    /// Swarm replaces the tasks of a service.
    RestartsTasks,
    /// The engine of a node restarts, with all its tasks.
    RestartsEngine,
    /// A service can reach, read or change more than before, or more can reach it.
    GrantsAccess,
    /// A node is drained or rebooted.
    EmptiesNode,
    /// Removes something that can be recreated, such as a network, an image or the entry of a node.
    RemovesObject,
    /// All ports of the routing mesh are closed for a while.
    UnpublishesPorts,
    /// A node loses its role or its identity in the swarm, or the swarm is made again.
    ResetsMembership,
    /// Deletes or overwrites data.
    LosesData,
}

impl Effect {
    /// The risk of a step with this effect.
    pub fn risk(self) -> Risk {
        match self {
            Self::Reads | Self::Configures => Risk::Safe,
            Self::Varies => Risk::Manual,
            Self::ChangesSettings
            | Self::StartsTasks
            | Self::ChangesTraffic
            | Self::RestartsTasks
            | Self::RestartsEngine
            | Self::GrantsAccess
            | Self::EmptiesNode
            | Self::RemovesObject => Risk::Disruptive,
            Self::UnpublishesPorts | Self::ResetsMembership | Self::LosesData => Risk::Destructive,
        }
    }

    /// Whether the step is so risky that one fact is not enough to recommend it. A pasted text is one fact at most, so it
    /// never justifies such a step.
    pub fn needs_two_facts(self) -> bool {
        self >= Self::EmptiesNode
    }

    /// A sentence that warns of the effect. `None` if it is harmless or unknown.
    pub fn warning(self) -> Option<&'static str> {
        Some(match self {
            Self::Reads | Self::Configures | Self::Varies => return None,
            Self::ChangesSettings => "Check that nothing relies on the present setting.",
            Self::StartsTasks => "Swarm may start tasks on the node.",
            Self::ChangesTraffic => "This can interrupt open connections.",
            Self::RestartsTasks => "This may restart the service's tasks.",
            Self::RestartsEngine => {
                "This restarts all tasks on the node. On a manager, the others need a quorum without it."
            }
            Self::GrantsAccess => "This widens access, so check that it is intended.",
            Self::EmptiesNode => "This stops all tasks on the node.",
            Self::RemovesObject => "Whatever still uses the removed object stops working.",
            Self::UnpublishesPorts => "This closes all published ports for a while.",
            Self::ResetsMembership => {
                "This can delete the swarm state of the node, and stops its tasks."
            }
            Self::LosesData => "This can delete data for good.",
        })
    }
}

/// How much a remedy puts at stake. One scale for reports, `--fix` and JSON; it follows from [`Effect`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Risk {
    /// Running tasks are not affected.
    Safe,
    /// The risk depends on what a person finds and decides.
    Manual,
    /// Tasks or an engine restart, or traffic or access changes.
    Disruptive,
    /// Membership, quorum or state can be lost.
    Destructive,
}

impl Risk {
    /// The name used in reports, options and JSON.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Safe => "safe",
            Self::Disruptive => "disruptive",
            Self::Destructive => "destructive",
            Self::Manual => "manual",
        }
    }
}
