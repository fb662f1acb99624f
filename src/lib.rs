//! Finds the root cause when a Docker Swarm breaks.
//!
//! A run collects facts into a bundle, parses them into a snapshot, lets the checks judge that, and renders the diagnosis as a
//! report. Other programs can do the same through three modules:
//!
//! - [`examine`] collects and judges the facts of this node, of all nodes or of saved bundles;
//! - [`bundle`] reads and writes saved facts;
//! - [`report`] renders a diagnosis in each format.
//!
//! The names in the example below are promised, and all others may change; see `docs/compatibility.md`.
//! The program itself begins in [`cli`], which parses the command line, and [`commands`], which carries it out.
//!
//! # Example
//!
//! This examines the saved facts of a node whose firewall drops gossip. Without `bundle`, it would examine this host.
//!
//! ```
//! use swarm_doctor::cli::Run;
//! use swarm_doctor::examine::{ExtraFacts, examine};
//! use swarm_doctor::policy::Policy;
//! use swarm_doctor::report::{Format, Json};
//!
//! # #[tokio::main(flavor = "current_thread")]
//! # async fn main() -> Result<(), Box<dyn std::error::Error>> {
//! let run = Run {
//!     bundle: vec!["fixtures/demo.tar.zst".into()],
//!     ..Run::default()
//! };
//! let (_snapshot, diagnosis) = examine(&run, &Policy::default(), ExtraFacts::default()).await?;
//!
//! let root_cause = &diagnosis.findings[0].finding;
//! assert_eq!(root_cause.check, "host/firewall-drops-swarm");
//!
//! Json.render(&diagnosis, &mut std::io::stdout())?;
//! # Ok(())
//! # }
//! ```

pub mod cli;
pub mod commands;
pub mod debug_log;
pub mod pager;
pub mod preflight;
pub mod serve;
mod stack;
mod user_file;
pub mod watch;
pub mod what_if;
pub mod why;

pub use swarm_diagnosis::{demo, diff, explain, judge, matrix, policy, timeline};
pub use swarm_examine::{fleet, request};
pub use swarm_os::watchdog;
pub use swarm_rules::check_id;
pub use swarm_terminal::{error, exit};
pub use {
    swarm_bundle as bundle, swarm_collect as collect, swarm_examine as examine, swarm_fix as fix,
    swarm_report as report, swarm_rules as rules, swarm_terminal as terminal,
};
