//! From the bundles of one or more nodes to their diagnosis.

use crate::Examination;
use crate::judge::{Diagnosis, ExaminedHost, HostSummary, judge_each, judge_swarm, run_checks};
use crate::policy::Policy;
use crate::timeline::{self, Timeline};
use std::panic::resume_unwind;
use std::path::PathBuf;
use std::sync::{Mutex, PoisonError, mpsc};
use std::thread;
use swarm_facts::bundle::{Bundle, Manifest};
use swarm_facts::{Snapshot, parallel};
use swarm_terminal::error::ExpectedError;

/// Examines bundles: one node as if swarm-doctor ran there, several as one swarm.
pub fn offline(paths: &[PathBuf], policy: &Policy) -> Result<(Snapshot, Diagnosis), ExpectedError> {
    let Examination {
        snapshot,
        diagnosis,
        ..
    } = Examination::of_bundles(paths, policy)?;
    Ok((snapshot, diagnosis))
}

impl Examination {
    /// Judges saved bundles [for a report](Self::for_report), with only a few of them in memory at once.
    ///
    /// # Errors
    /// If they cannot be read, or hold no node.
    pub fn of_bundles(paths: &[PathBuf], policy: &Policy) -> Result<Self, ExpectedError> {
        let no_node = || ExpectedError::usage("the bundle contains no node");
        let (manifest, profiles) = match skim(paths)?.ok_or_else(no_node)? {
            Contents::OneNode(bundle) => {
                return Self::for_report(vec![ExaminedHost::of(*bundle)], policy);
            }
            Contents::Several(manifest, profiles) => (*manifest, profiles),
        };
        let (snapshot, diagnosis) =
            judge_while_reading(paths, profiles, policy)?.ok_or_else(no_node)?;
        Ok(Self {
            snapshot,
            diagnosis,
            manifest,
            node_snapshots: Vec::new(),
        })
    }
}

/// Reads the bundles a second time, now that all node names are known, so that only a few are in memory at once.
fn judge_while_reading(
    paths: &[PathBuf],
    profiles: Vec<HostSummary>,
    policy: &Policy,
) -> Result<Option<(Snapshot, Diagnosis)>, ExpectedError> {
    let extracts = Mutex::default();
    let read = |judge: &mut dyn FnMut(_)| {
        for_each_bundle(paths, &mut |bundle| {
            judge(UnparsedMember {
                bundle,
                timeline_extracts: &extracts,
            })
        })
    };
    let Some((snapshot, mut diagnosis)) =
        judge_each(policy.catalogue.checks(), profiles, read, policy)?
    else {
        return Ok(None);
    };

    let extracts = extracts
        .into_inner()
        .unwrap_or_else(PoisonError::into_inner);
    diagnosis.timeline = Timeline::recent(&extracts.iter().collect::<Vec<_>>());
    Ok(Some((snapshot, diagnosis)))
}

/// A bundle that saves the facts for the timeline when it is parsed into a [`ExaminedHost`].
struct UnparsedMember<'a> {
    bundle: Bundle,
    timeline_extracts: &'a Mutex<Vec<Snapshot>>,
}

impl From<UnparsedMember<'_>> for ExaminedHost {
    fn from(unparsed: UnparsedMember<'_>) -> Self {
        let member = Self::of(unparsed.bundle);
        let extract = timeline::extract(&member.snapshot);
        unparsed
            .timeline_extracts
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .push(extract);
        member
    }
}

/// The result of a first pass over the bundles.
enum Contents {
    /// A single node, which can be judged without a second pass.
    OneNode(Box<Bundle>),
    /// The manifest of the first node, and the profile of each.
    Several(Box<Manifest>, Vec<HostSummary>),
}

/// Makes the first pass over the bundles. One thread reads them while this one parses them.
fn skim(paths: &[PathBuf]) -> Result<Option<Contents>, ExpectedError> {
    const MAX_WAITING_BUNDLES: usize = 4;
    let (sender, bundles) = mpsc::sync_channel(MAX_WAITING_BUNDLES);
    thread::scope(|scope| {
        let reader = scope.spawn(move || {
            let mut send = |bundle| {
                let _ = sender.send(bundle);
            };
            paths
                .iter()
                .try_for_each(|path| swarm_bundle::skim(path, &mut send))
        });

        let contents = collect_contents(bundles.into_iter());
        reader.join().unwrap_or_else(|panic| resume_unwind(panic))?;
        Ok(contents)
    })
}

fn collect_contents(mut bundles: impl Iterator<Item = Bundle>) -> Option<Contents> {
    let first = bundles.next()?;
    let Some(second) = bundles.next() else {
        return Some(Contents::OneNode(Box::new(first)));
    };

    let manifest = Box::new(first.manifest.clone());
    let bundles = [first, second].into_iter().chain(bundles);
    Some(Contents::Several(
        manifest,
        bundles.map(HostSummary::of_bundle).collect(),
    ))
}

/// Reads the nodes in these bundles, one after the other.
fn for_each_bundle(paths: &[PathBuf], visit: &mut dyn FnMut(Bundle)) -> Result<(), ExpectedError> {
    paths
        .iter()
        .try_for_each(|path| swarm_bundle::each(path, visit))
}

/// Judges nodes as one swarm. Returns `None` if there are none.
pub fn diagnose_hosts(
    mut members: Vec<ExaminedHost>,
    policy: &Policy,
) -> Option<(Snapshot, Diagnosis)> {
    if members.len() == 1 {
        return Some(diagnose_host(members.pop()?, policy));
    }

    let snapshots: Vec<_> = members.iter().map(|member| &member.snapshot).collect();
    let timeline = Timeline::recent(&snapshots);
    let (snapshot, mut diagnosis) = judge_swarm(policy.catalogue.checks(), members, policy)?;
    diagnosis.timeline = timeline;
    Some((snapshot, diagnosis))
}

fn diagnose_host(member: ExaminedHost, policy: &Policy) -> (Snapshot, Diagnosis) {
    let ExaminedHost { snapshot, manifest } = member;
    let (mut diagnosis, timeline) = parallel::both(
        || diagnose_snapshot(&snapshot, &manifest, policy),
        || Timeline::recent(&[&snapshot]),
    );
    diagnosis.timeline = timeline;
    (snapshot, diagnosis)
}

/// The nodes in these bundles. The bytes of each are dropped before the next is read, to bound the memory.
pub fn read_hosts(paths: &[PathBuf]) -> Result<Vec<ExaminedHost>, ExpectedError> {
    let mut members = Vec::new();
    for_each_bundle(paths, &mut |bundle| members.push(ExaminedHost::of(bundle)))?;
    Ok(members)
}

/// Judges a bundle. The same bundle always gives the same diagnosis.
///
/// The diagnosis may quote any value in the bundle. For a bundle that was just collected, and so still has the values that
/// a written one withholds, use [`diagnose_hosts`] with [`ExaminedHost::collected`].
pub fn diagnose(bundle: &Bundle) -> Diagnosis {
    diagnose_by(bundle, &Policy::default())
}

/// Judges a bundle by a policy.
pub fn diagnose_by(bundle: &Bundle, policy: &Policy) -> Diagnosis {
    diagnose_snapshot(
        &swarm_facts::Snapshot::from_bundle(bundle),
        &bundle.manifest,
        policy,
    )
}

/// Judges the facts of one node.
pub fn diagnose_snapshot(snapshot: &Snapshot, manifest: &Manifest, policy: &Policy) -> Diagnosis {
    run_checks(policy.catalogue.checks(), snapshot, manifest, policy)
}
