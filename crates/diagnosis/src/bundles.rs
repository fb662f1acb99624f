//! From the bundles of one or more nodes to their diagnosis.

use crate::judge::{Diagnosis, Member, Profile, judge, judge_each, judge_swarm};
use crate::policy::Policy;
use crate::timeline::{self, Timeline};
use std::panic::resume_unwind;
use std::path::PathBuf;
use std::sync::{Mutex, PoisonError, mpsc};
use std::thread;
use swarm_facts::bundle::{Bundle, Manifest};
use swarm_facts::{Snapshot, parallel};
use swarm_model::Check;
use swarm_terminal::error::ExpectedError;

/// Examines bundles: one node as if swarm-doctor ran there, several as one swarm.
pub fn offline(paths: &[PathBuf], policy: &Policy) -> Result<(Snapshot, Diagnosis), ExpectedError> {
    let (first, profiles) = skim(paths)?;
    let judged = match first {
        Some(bundle) => together(vec![Member::of(bundle)], policy),
        None => {
            // The names of all nodes are known now. The bundles are read again, to have few of them in memory at a time.
            let checks = policy.catalogue.checks();
            let extracts = Mutex::default();
            let read = |judge: &mut dyn FnMut(_)| {
                each(paths, &mut |bundle| judge(Noted(bundle, &extracts)))
            };
            let judged = judge_each(checks, profiles, read, policy)?;
            let extracts = extracts
                .into_inner()
                .unwrap_or_else(PoisonError::into_inner);
            let timeline = Timeline::recent(&extracts.iter().collect::<Vec<_>>());
            judged.map(|(snapshot, diagnosis)| {
                (
                    snapshot,
                    Diagnosis {
                        timeline,
                        ..diagnosis
                    },
                )
            })
        }
    };
    judged.ok_or_else(|| ExpectedError::usage("the bundle contains no node"))
}

/// A bundle that leaves its part of the timeline behind when it is parsed.
struct Noted<'a>(Bundle, &'a Mutex<Vec<Snapshot>>);

impl From<Noted<'_>> for Member {
    fn from(Noted(bundle, extracts): Noted<'_>) -> Self {
        let member = Self::of(bundle);
        let extract = timeline::extract(&member.snapshot);
        extracts
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .push(extract);
        member
    }
}

/// The bundle of a node that is alone, which is judged without a second reading; otherwise the profiles of all nodes.
fn skim(paths: &[PathBuf]) -> Result<(Option<Bundle>, Vec<Profile>), ExpectedError> {
    let (sender, bundles) = mpsc::sync_channel(4);
    thread::scope(|scope| {
        let reader = scope.spawn(move || {
            paths.iter().try_for_each(|path| {
                swarm_bundle::skim(path, &mut |bundle| drop(sender.send(bundle)))
            })
        });
        let (mut first, mut profiles) = (None, Vec::new());
        for bundle in bundles {
            match first.take() {
                None if profiles.is_empty() => first = Some(bundle),
                before => {
                    profiles.extend(before.into_iter().chain([bundle]).map(Profile::of_bundle))
                }
            }
        }
        reader
            .join()
            .unwrap_or_else(|panic| resume_unwind(panic))
            .map(|()| (first, profiles))
    })
}

/// Reads the nodes in these bundles, one after the other.
fn each(paths: &[PathBuf], each: &mut dyn FnMut(Bundle)) -> Result<(), ExpectedError> {
    paths
        .iter()
        .try_for_each(|path| swarm_bundle::each(path, each))
}

/// Judges nodes together; `None` where there are none.
pub fn together(mut members: Vec<Member>, policy: &Policy) -> Option<(Snapshot, Diagnosis)> {
    if members.len() == 1 {
        return Some(alone(members.pop()?, None, policy));
    }
    let timeline = Timeline::recent(
        &members
            .iter()
            .map(|member| &member.snapshot)
            .collect::<Vec<_>>(),
    );
    let (snapshot, diagnosis) = judge_swarm(policy.catalogue.checks(), members, policy)?;
    Some((
        snapshot,
        Diagnosis {
            timeline,
            ..diagnosis
        },
    ))
}

/// Judges one node, with a further check that brings its own facts.
pub fn alone(
    member: Member,
    further: Option<&dyn Check>,
    policy: &Policy,
) -> (Snapshot, Diagnosis) {
    let Member { snapshot, manifest } = member;
    let checks = || {
        further
            .into_iter()
            .chain(policy.catalogue.checks().map(|check| check as &dyn Check))
    };
    let (diagnosis, timeline) = parallel::both(
        || judge(checks(), &snapshot, &manifest, policy),
        || Timeline::recent(&[&snapshot]),
    );
    (
        snapshot,
        Diagnosis {
            timeline,
            ..diagnosis
        },
    )
}

/// The nodes in these bundles. The bytes of each are dropped before the next is read, to bound the memory.
pub fn members(paths: &[PathBuf]) -> Result<Vec<Member>, ExpectedError> {
    let mut members = Vec::new();
    each(paths, &mut |bundle| members.push(Member::of(bundle)))?;
    Ok(members)
}

/// Judges a bundle. The same bundle always gives the same diagnosis.
///
/// It may quote any value in the bundle. For one from `collect`, use [`together`] with [`Member::collected`].
pub fn diagnose(bundle: &Bundle) -> Diagnosis {
    diagnose_by(bundle, &Policy::default())
}

/// Judges a bundle by a policy.
pub fn diagnose_by(bundle: &Bundle, policy: &Policy) -> Diagnosis {
    judged(
        &swarm_facts::Snapshot::from_bundle(bundle),
        &bundle.manifest,
        policy,
    )
}

/// Judges the facts of one node.
pub fn judged(snapshot: &Snapshot, manifest: &Manifest, policy: &Policy) -> Diagnosis {
    judge(policy.catalogue.checks(), snapshot, manifest, policy)
}
