//! The doctor on real engines. If no engine can run here, each test prints why it is skipped.

#![expect(
    clippy::print_stdout,
    reason = "a test prints what it skips and its progress"
)]

mod all_nodes;
mod backup;
mod blind;
mod bundles;
mod container;
mod costs;
mod crash;
mod daemon_json;
mod decisions;
mod defaults;
mod deployment;
mod doctor;
mod engine_down;
mod faults;
mod fix_refused;
mod force_new_cluster;
mod gate;
mod harm;
mod healthy;
mod ingress_fix;
mod lasting;
mod looks;
mod mcp;
mod members;
mod merged;
mod moved;
mod new_service;
mod notify;
mod old_lines;
mod one_manager;
mod pipeline;
mod plain_yes;
mod plan;
mod quiet;
mod reports;
mod request;
mod second_try;
mod secrets;
mod stack_files;
mod stack_refusals;
mod terminal;
mod unchanged;
mod unprivileged;
mod vantages;
mod verdicts;
mod vip_without_ipvs;

/// Skips a test and prints the reason if no lab can run here.
macro_rules! needs_a_lab {
    () => {
        let why = swarm_lab::missing();
        if !why.is_empty() {
            swarm_harness::skip(&why.join(", "));
            return;
        }
    };
}
pub(crate) use needs_a_lab;

/// The engine for a comparison with today's Docker: that of `SWARM_LAB_ENGINE`, or else Debian's newest.
fn newest_engine() -> String {
    std::env::var("SWARM_LAB_ENGINE").unwrap_or_else(|_| "forky".to_owned())
}

/// How many files such a comparison generates.
fn generated_files() -> usize {
    match swarm_harness::sweep::Breadth::current() {
        swarm_harness::sweep::Breadth::All => 1_000,
        _ => 60,
    }
}
