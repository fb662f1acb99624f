//! Recorded swarms, and the causes that have to be found in them.

mod field;
mod host_logs;
mod inquiry;
mod intent;
mod merged;
mod nftables;
mod other_nodes;
mod reboots;
mod repairable;
mod requests;
mod rollout;
mod routes;
pub(crate) mod stories;
mod troubles;
mod twins;
mod worker_tasks;
