//! Finds the running Traefik instances, and checks the routes that services ask them for.

pub(super) mod proxy;
pub(super) mod references;
pub(super) mod remedy;
pub(super) mod tasks;
