//! Examines containers, services and stacks: their logs, settings, connections and use of resources.

pub(crate) mod apps;
pub(crate) mod connections;
pub(crate) mod details;
pub(crate) mod netns;
pub(crate) mod stack;
pub(crate) mod usage;
