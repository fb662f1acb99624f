//! Models of the facts that several checks share. No check is here.

pub(crate) mod apps;
pub(crate) mod engine;
pub(crate) mod gossip;
pub(crate) mod links;
pub(crate) mod members;
pub(crate) mod networks;
pub(crate) mod tasks;
