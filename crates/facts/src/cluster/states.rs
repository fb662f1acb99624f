//! The states of tasks, nodes and updates, as the engine names them.

use serde::{Deserialize, Serialize};
use std::fmt;

/// Declares an enum from lines of `Variant "name in the API" "documentation"`. An unknown name is kept in `Other`.
macro_rules! api_enum {
    ($(#[$doc:meta])* $name:ident { $($variant:ident $word:literal $text:literal,)* }) => {
        $(#[$doc])*
        #[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
        #[serde(from = "String", into = "String")]
        pub enum $name {
            $(#[doc = $text] $variant,)*
            /// A word that this version does not know.
            Other(Box<str>),
        }

        impl $name {
            /// The engine's word for it.
            pub fn as_str(&self) -> &str {
                match self {
                    $(Self::$variant => $word,)*
                    Self::Other(word) => word,
                }
            }
        }

        impl From<String> for $name {
            fn from(word: String) -> Self {
                match word.as_str() {
                    $($word => Self::$variant,)*
                    _ => Self::Other(word.into()),
                }
            }
        }

        impl From<$name> for String {
            fn from(value: $name) -> Self {
                value.as_str().to_owned()
            }
        }

        impl Default for $name {
            fn default() -> Self {
                Self::Other("".into())
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(self.as_str())
            }
        }
    };
}

api_enum! {
    /// The state of a task, or the one that the managers want it to have.
    TaskState {
        New "new" "It waits for its addresses.",
        Pending "pending" "It waits for a node.",
        Assigned "assigned" "The scheduler chose its node.",
        Accepted "accepted" "Its node knows of it.",
        Preparing "preparing" "Its node pulls the image and creates the container.",
        Ready "ready" "Its container is created.",
        Starting "starting" "Its container starts, or is not healthy yet.",
        Running "running" "Its container runs.",
        Complete "complete" "Its program exited with 0.",
        Shutdown "shutdown" "Swarm stopped it.",
        Failed "failed" "Its container did not start, or its program exited with an error.",
        Rejected "rejected" "Its node could not create the container.",
        Remove "remove" "Its service was removed or scaled down.",
        Orphaned "orphaned" "Its node has been down for a day.",
    }
}

api_enum! {
    /// Whether a node takes tasks.
    Availability {
        Active "active" "It takes new tasks.",
        Pause "pause" "It keeps its tasks, and takes no new ones.",
        Drain "drain" "It runs no task.",
    }
}

api_enum! {
    /// How far the last update of a service has come.
    UpdateState {
        Updating "updating" "Swarm replaces the tasks.",
        Paused "paused" "A new task failed, and swarm replaces no more.",
        Completed "completed" "All tasks were replaced.",
        RollingBack "rollback_started" "Swarm returns to the previous specification.",
        RollbackPaused "rollback_paused" "A task failed during that return.",
        RolledBack "rollback_completed" "It has returned.",
    }
}

impl UpdateState {
    /// Whether swarm is replacing tasks now.
    pub fn is_in_progress(&self) -> bool {
        matches!(self, Self::Updating | Self::RollingBack)
    }

    /// Whether swarm has stopped replacing tasks, because one failed.
    pub fn is_paused(&self) -> bool {
        matches!(self, Self::Paused | Self::RollbackPaused)
    }

    /// Whether the service returns, or has returned, to its previous specification.
    pub fn is_rollback(&self) -> bool {
        matches!(
            self,
            Self::RollingBack | Self::RollbackPaused | Self::RolledBack
        )
    }
}
