//! The pipeline: collect, parse, judge.

use crate::cli::{self, Run, Source};
use crate::error::ExpectedError;
use crate::fleet::{self, Login};
use crate::judge::{Diagnosis, Member, Profile, judge, judge_each, judge_swarm};
use crate::matrix::Matrix;
use crate::policy::Policy;
use crate::timeline::{self, Timeline};
use checks::Check;
use checks::catalogue::Place;
use facts::Snapshot;
use facts::bundle::{Bundle, Manifest};
use std::panic::resume_unwind;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError, mpsc};
use std::thread;
use std::time::Duration;

pub use crate::fleet::collect;
pub use crate::request::Asked;

/// How long the matrix captures packets, unless --listen is given.
const MATRIX_LISTENS: Duration = Duration::from_secs(30);
/// How many reasons are named where no node was examined.
const NAMED: usize = 5;

/// Examines the bundles or the host that the options name.
pub async fn examine(
    run: &Run,
    policy: &Policy,
    asked: Asked,
) -> Result<(Snapshot, Diagnosis), ExpectedError> {
    if !run.bundle.is_empty() {
        return offline(&run.bundle, policy);
    }
    if run.fleet.all_nodes {
        return all_nodes(gather(run).await?, policy);
    }
    this_host(run, policy, asked, None).await
}

/// Examines one host, with a further check that brings its own facts.
pub(crate) async fn this_host(
    run: &Run,
    policy: &Policy,
    asked: Asked,
    further: Option<&dyn Check>,
) -> Result<(Snapshot, Diagnosis), ExpectedError> {
    let Member { snapshot, manifest } = live(&run.source, run.save.as_deref(), policy, asked).await?;
    let checks = further.into_iter().chain(policy.catalogue.checks().map(|check| check as &dyn Check));
    let diagnosis =
        Diagnosis { timeline: Timeline::recent(&[&snapshot]), ..judge(checks, &snapshot, &manifest, policy) };
    Ok((snapshot, diagnosis))
}

/// Whether this host alone is examined as it is now, rather than a bundle, another host or the files of another system.
pub(crate) fn is_live(run: &Run) -> bool {
    let is_one_host = run.bundle.is_empty() && !run.fleet.all_nodes;
    is_one_host && run.source.root == Path::new("/") && matches!(Login::of(&run.source), Ok(None))
}

/// The facts of all nodes.
pub(crate) async fn gather(run: &Run) -> Result<fleet::Gathered, ExpectedError> {
    let progress = run.output.wants_progress();
    let wanted = fleet::Wanted { save: run.save.as_deref(), progress, ..fleet::Wanted::default() };
    fleet::gather(&run.source, &run.fleet, Asked { clocks: true, ..Asked::default() }, wanted).await
}

/// The facts of this host. They are saved where a path is given.
pub(crate) async fn live(
    source: &Source,
    save: Option<&Path>,
    policy: &Policy,
    asked: Asked,
) -> Result<Member, ExpectedError> {
    // All checks would wait for these rows, and now only the engine is waited for. Without a thread they are read later.
    drop(std::thread::Builder::new().spawn(|| [Place::Sign, Place::EngineLog].map(Place::rows)));
    let bundle = collect(source, policy, asked).await?;
    if let Some(path) = save {
        crate::bundle::write(&bundle, path)?;
    }
    Ok(Member::collected(bundle))
}

/// Examines bundles: one node as if swarm-doctor ran there, several as one swarm.
pub fn offline(paths: &[PathBuf], policy: &Policy) -> Result<(Snapshot, Diagnosis), ExpectedError> {
    let (first, profiles) = skim(paths)?;
    let judged = match first {
        Some(bundle) => together(vec![Member::of(bundle)], policy),
        None => {
            // The names of all nodes are known now. The bundles are read again, to have few of them in memory at a time.
            let checks = policy.catalogue.checks();
            let extracts = Mutex::default();
            let read = |judge: &mut dyn FnMut(_)| each(paths, &mut |bundle| judge(Noted(bundle, &extracts)));
            let judged = judge_each(checks, profiles, read, policy)?;
            let extracts = extracts.into_inner().unwrap_or_else(PoisonError::into_inner);
            let timeline = Timeline::recent(&extracts.iter().collect::<Vec<_>>());
            judged.map(|(snapshot, diagnosis)| (snapshot, Diagnosis { timeline, ..diagnosis }))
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
        extracts.lock().unwrap_or_else(PoisonError::into_inner).push(extract);
        member
    }
}

/// The bundle of a node that is alone, which is judged without a second reading; otherwise the profiles of all nodes.
fn skim(paths: &[PathBuf]) -> Result<(Option<Bundle>, Vec<Profile>), ExpectedError> {
    let (sender, bundles) = mpsc::sync_channel(4);
    thread::scope(|scope| {
        let reader = scope.spawn(move || {
            paths
                .iter()
                .try_for_each(|path| crate::bundle::skim(path, &mut |bundle| drop(sender.send(bundle))))
        });
        let (mut first, mut profiles) = (None, Vec::new());
        for bundle in bundles {
            match first.take() {
                None if profiles.is_empty() => first = Some(bundle),
                before => profiles.extend(before.into_iter().chain([bundle]).map(Profile::of_bundle)),
            }
        }
        reader.join().unwrap_or_else(|panic| resume_unwind(panic)).map(|()| (first, profiles))
    })
}

/// Reads the nodes in these bundles, one after the other.
fn each(paths: &[PathBuf], each: &mut dyn FnMut(Bundle)) -> Result<(), ExpectedError> {
    paths.iter().try_for_each(|path| crate::bundle::each(path, each))
}

/// Judges the nodes that were examined; those that were not are an incomplete check.
pub(crate) fn all_nodes(
    gathered: fleet::Gathered,
    policy: &Policy,
) -> Result<(Snapshot, Diagnosis), ExpectedError> {
    let fleet::Gathered { members, missing, .. } = gathered;
    let (snapshot, mut diagnosis) = together(members, policy).ok_or_else(|| {
        let reasons: Vec<String> = missing.iter().take(NAMED).map(ToString::to_string).collect();
        ExpectedError::usage(format!("no node could be examined: {}", reasons.join("; ")))
    })?;
    fleet::report(&mut diagnosis, &missing);
    Ok((snapshot, diagnosis))
}

/// Judges nodes together; `None` where there are none.
pub fn together(mut members: Vec<Member>, policy: &Policy) -> Option<(Snapshot, Diagnosis)> {
    let timeline = Timeline::recent(&members.iter().map(|member| &member.snapshot).collect::<Vec<_>>());
    let (snapshot, diagnosis) = if members.len() == 1 {
        let Member { snapshot, manifest } = members.pop()?;
        let diagnosis = judged(&snapshot, &manifest, policy);
        (snapshot, diagnosis)
    } else {
        judge_swarm(policy.catalogue.checks(), members, policy)?
    };
    Some((snapshot, Diagnosis { timeline, ..diagnosis }))
}

/// The nodes in these bundles. The bytes of each are dropped before the next is read, to bound the memory.
pub fn members(paths: &[PathBuf]) -> Result<Vec<Member>, ExpectedError> {
    let mut members = Vec::new();
    each(paths, &mut |bundle| members.push(Member::of(bundle)))?;
    Ok(members)
}

/// The paths between the nodes that the options name.
pub async fn matrix(matrix: &cli::Matrix) -> Result<Vec<Matrix>, ExpectedError> {
    if !matrix.bundle.is_empty() {
        return Ok(matrices(members(&matrix.bundle)?));
    }
    let listen = matrix.source.listen.or(Some(MATRIX_LISTENS));
    let asked = Asked { clocks: true, ..Asked::default() };
    let source = cli::Source { listen, ..matrix.source.clone() };
    if matrix.fleet.all_nodes {
        let progress = matrix.output.format == cli::Layout::Table;
        let wanted = fleet::Wanted { progress, ..fleet::Wanted::default() };
        let fleet::Gathered { members, missing, .. } =
            fleet::gather(&source, &matrix.fleet, asked, wanted).await?;
        let mut all = matrices(members);
        all.extend(missing.iter().map(fleet::Missing::matrix));
        return Ok(all);
    }
    let bundle = collect(&source, &Policy::default(), asked).await?;
    Ok(vec![Matrix::of(&facts::Snapshot::of(&bundle), bundle.manifest.took_ms)])
}

/// The paths between these nodes.
fn matrices(mut members: Vec<Member>) -> Vec<Matrix> {
    if members.len() < 2 {
        let one = |member: &Member| Matrix::of(&member.snapshot, member.manifest.took_ms);
        return members.iter().map(one).collect();
    }
    let names = crate::judge::names(&members.iter().map(Profile::of).collect::<Vec<_>>());
    members.sort_by(|one, other| one.manifest.host.cmp(&other.manifest.host));
    let one = |member: &Member| Matrix::of(&member.snapshot, member.manifest.took_ms).named(&names);
    members.iter().map(one).collect()
}

/// Judges a bundle. The same bundle always gives the same diagnosis.
///
/// It may quote any value in the bundle. For one from [`collect`], use [`together`] with [`Member::collected`].
pub fn diagnose(bundle: &Bundle) -> Diagnosis {
    diagnose_by(bundle, &Policy::default())
}

/// Judges a bundle by a policy.
pub fn diagnose_by(bundle: &Bundle, policy: &Policy) -> Diagnosis {
    judged(&facts::Snapshot::of(bundle), &bundle.manifest, policy)
}

pub(crate) fn judged(snapshot: &Snapshot, manifest: &Manifest, policy: &Policy) -> Diagnosis {
    judge(policy.catalogue.checks(), snapshot, manifest, policy)
}
