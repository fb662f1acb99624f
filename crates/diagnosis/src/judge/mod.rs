//! Runs the checks on a snapshot, and turns their findings into a diagnosis.

mod added;
mod config_drift;
mod examined_host;
mod gather;
mod header;
mod host_notes;
mod map;
mod mounted_secrets;
pub(crate) mod of_file;
mod outcome;
mod output;
mod particulars;
mod profile;
mod result;
mod runner;
mod scattered;
mod service_map;
mod shared;
mod sighting;
mod stages;
mod swarm;

use crate::policy::Policy;
use map::HostMeasurements;
use runner::run_all;
use stages::Case;
use swarm_facts::Snapshot;
use swarm_facts::bundle::Manifest;
use swarm_model::{Check, CheckContext};

pub use crate::policy::Extent;
pub use examined_host::ExaminedHost;
pub use header::{Header, PeerAnswers};
pub use map::{Link, Map, MapNode, Role};
pub use mounted_secrets::MountedSecrets;
pub use outcome::Outcome;
pub use output::ApplicationOutput;
pub use profile::{HostSummary, names};
pub use result::{Diagnosis, Ignored, NOT_EXAMINED, Status, Verdict};
pub use service_map::{Branch, MappedService, ServiceMap};
pub use sighting::{Requested, Sighting};
pub(crate) use stages::LIMITS_OF_API;
pub use stages::{NO_SWARM, NOT_SEEN};
pub use swarm::{judge_each, judge_swarm};
pub use swarm_model::conditions::Cause;

/// Runs the checks that the policy selects, and those that may find their causes.
pub fn run_checks<'a>(
    checks: impl IntoIterator<Item = &'a dyn Check>,
    snapshot: &Snapshot,
    manifest: &Manifest,
    policy: &Policy,
) -> Diagnosis {
    let ctx = CheckContext {
        thresholds: policy.thresholds,
        errors: policy.catalogue.errors,
        interest: policy.interest.clone(),
        stack_files: policy.stack_files(),
        ..CheckContext::new(snapshot)
    };
    let checks: Vec<&dyn Check> = checks
        .into_iter()
        .filter(|check| policy.selection.judges(check.meta()))
        .collect();

    // Several hosts are judged by `judge_swarm`.
    let host_count = 1;
    let mut paths = Vec::new();
    let mut measured = HostMeasurements::default();
    for host in &snapshot.hosts {
        paths.push(map::observe_host(host, &ctx, host_count, &mut measured));
    }
    let header = Header {
        peers: header::peers(snapshot, policy.thresholds),
        ..header::header(snapshot, manifest)
    };

    let results = run_all(&checks, &ctx);
    let case = Case {
        ctx: &ctx,
        header: &header,
        manifest,
        policy,
    };
    let diagnosis = case.conclude(results, measured, Map::of(snapshot, paths));

    // Freeing the index of thousands of tasks is slow, so leave that to another thread.
    let index = ctx.index;
    let _ = std::thread::Builder::new().spawn(move || drop(index));
    diagnosis
}
