//! The acceptance suite: the six troubles and the lost quorum, one story in each file.
//!
//! Each story breaks a default swarm, with VIPs and the routing mesh. `run` and the topic of the trouble have to name the
//! cause in their first answer, one `--fix` has to repair it, and a real client has to confirm that. Further forms of each
//! trouble end with the diagnosis.
//!
//! `cargo xtask troubles` runs the stories in a guest with IPVS. `--record` writes the recordings of `demo`, or those of
//! all nodes, which the laws judge.

#![expect(clippy::print_stdout, reason = "a story prints what the operator sees")]

mod story;

mod advertise;
mod healthy;
mod ingress;
mod live_restore;
mod nifi;
mod ports;
mod quorum;
mod vip;
