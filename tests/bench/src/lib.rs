//! The fault bench: it injects each fault into a swarm of real engines. The doctor must report it as its first finding, and
//! must report nothing after the fault is undone.
//!
//! A fault is one file below `tests/live/faults/`; [`Fault`] is its format.

mod churn;
mod fault;
mod fix;
pub mod generated;
mod health;
mod printed;
mod record;
mod report;
mod run;
mod scale;
mod scene;
pub mod shop;
mod symptom;
mod table;
mod variables;

pub use churn::churn;
pub use fault::{Fault, Swarm, faults};
pub use fix::printed_confirmation;
pub use health::healthy;
pub use printed::HOST as HOST_COMMANDS;
pub use report::Report;
pub use run::{Bench, Outcome, Verdict};
pub use scale::{Cost, all_nodes_cost};
pub use table::table;
