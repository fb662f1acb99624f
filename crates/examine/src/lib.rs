//! Collects the facts of a swarm, has them judged, and looks closer where the findings want it.
//!
//! Every command builds an [`Inquiry`], and calls [`Inquiry::examine`]. The facts come from one of three places:
//!
//! - this host, or one behind an `ssh://` address;
//! - several nodes of the swarm, through [`fleet`];
//! - saved bundles.
//!
//! [`examine`] does that for the options of `swarm-doctor run`; the crate `swarm-doctor` has an example.

#![warn(missing_docs)]

pub mod fleet;
mod inquiry;
mod looks;
mod matrix;
mod record;
pub mod request;
pub mod sudo;
pub mod version;

use swarm_diagnosis::judge::Diagnosis;
use swarm_diagnosis::policy::Policy;
use swarm_facts::Snapshot;
use swarm_options::Run;
use swarm_terminal::error::ExpectedError;

pub use inquiry::{Examined, Inquiry, Receipts};
pub use looks::{Logins, Looks};
pub use matrix::matrix;
pub use record::Record;
pub use request::ExtraFacts;
pub use swarm_diagnosis::{diagnose, diagnose_by, diagnose_hosts, offline, read_hosts};

/// Examines what the options of `run` name: saved bundles, all nodes, or one host.
///
/// # Errors
/// If the options cannot be used, or no facts can be had at all. A fact that cannot be read is no error: the checks that need it
/// are reported as incomplete.
pub async fn examine(
    run: &Run,
    policy: &Policy,
    asked: ExtraFacts,
) -> Result<(Snapshot, Diagnosis), ExpectedError> {
    let inquiry = Inquiry {
        asked,
        ..Inquiry::of_run(run)
    };
    let Examined { examination, .. } = inquiry.examine(policy).await?;
    Ok((examination.snapshot, examination.diagnosis))
}
