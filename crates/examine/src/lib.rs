//! The pipeline: collect, parse, judge.

#![warn(missing_docs)]

pub mod fleet;
mod question;
pub mod request;
pub mod sudo;
mod urls;
pub mod version;

use crate::fleet::Login;
use std::path::Path;
use std::sync::LazyLock;
use std::time::Duration;
use swarm_catalogue::ErrorSource;
use swarm_diagnosis::judge::{Diagnosis, Member, Profile};
use swarm_diagnosis::matrix::Matrix;
use swarm_diagnosis::policy::Policy;
use swarm_facts::Snapshot;
use swarm_model::Check;
use swarm_model::engine::regressions::REGRESSIONS;
use swarm_options::{Run, Source};
use swarm_terminal::error::ExpectedError;

pub use crate::fleet::collect;
pub use crate::request::ExtraFacts;
pub use question::{asking, examination, examination_by};
pub use swarm_diagnosis::{diagnose, diagnose_by, members, offline, together};
pub use urls::{masking_listed, request_listed, requesting};

// For programs that were written against earlier releases.
#[doc(hidden)]
pub use self::ExtraFacts as Asked;

/// How long the matrix captures packets, unless --listen is given.
const MATRIX_LISTENS: Duration = Duration::from_secs(30);
/// How many reasons are named where no node was examined.
const MAX_LISTED: usize = 5;

/// Examines the bundles or the host that the options name.
pub async fn examine(
    run: &Run,
    policy: &Policy,
    asked: ExtraFacts,
) -> Result<(Snapshot, Diagnosis), ExpectedError> {
    if !run.bundle.is_empty() {
        return offline(&run.bundle, policy);
    }
    if run.fleet.all_nodes {
        let run = Run {
            source: requesting(&run.source, policy),
            ..run.clone()
        };
        return all_nodes(gather(&run).await?, policy);
    }
    this_host(run, policy, asked, None).await
}

/// Examines one host, with a further check that brings its own facts.
pub async fn this_host(
    run: &Run,
    policy: &Policy,
    asked: ExtraFacts,
    further: Option<&dyn Check>,
) -> Result<(Snapshot, Diagnosis), ExpectedError> {
    let member = live(
        &requesting(&run.source, policy),
        run.save.as_deref(),
        policy,
        asked,
    )
    .await?;
    Ok(swarm_diagnosis::alone(member, further, policy))
}

/// Whether this host alone is examined as it is now, rather than a bundle, another host or the files of another system.
pub fn is_live(run: &Run) -> bool {
    let is_one_host = run.bundle.is_empty() && !run.fleet.all_nodes;
    is_one_host && run.source.root == Path::new("/") && matches!(Login::of(&run.source), Ok(None))
}

/// The facts of all nodes.
pub async fn gather(run: &Run) -> Result<fleet::Gathered, ExpectedError> {
    let progress = run.output.wants_progress();
    let wanted = fleet::Wanted {
        save: run.save.as_deref(),
        progress,
        ..fleet::Wanted::default()
    };
    fleet::gather(
        &run.source,
        &run.fleet,
        ExtraFacts {
            clocks: true,
            ..ExtraFacts::default()
        },
        wanted,
    )
    .await
}

/// The facts of this host. They are saved where a path is given.
pub async fn live(
    source: &Source,
    save: Option<&Path>,
    policy: &Policy,
    asked: ExtraFacts,
) -> Result<Member, ExpectedError> {
    // If no thread can be started, the first check that needs a table parses it.
    drop(std::thread::Builder::new().spawn(parse_tables));
    let bundle = collect(source, policy, asked).await?;
    if let Some(path) = save {
        swarm_bundle::write(&bundle, path)?;
    }
    Ok(Member::collected(bundle))
}

/// Parses the embedded tables that every run needs, while the collectors wait for the engine.
fn parse_tables() {
    ErrorSource::Sign.rows();
    ErrorSource::EngineLog.rows();
    LazyLock::force(&REGRESSIONS);
}

/// Judges the nodes that were examined; those that were not are an incomplete check.
pub fn all_nodes(
    gathered: fleet::Gathered,
    policy: &Policy,
) -> Result<(Snapshot, Diagnosis), ExpectedError> {
    let fleet::Gathered {
        members, missing, ..
    } = gathered;
    let (snapshot, mut diagnosis) =
        together(members, policy).ok_or_else(|| none_examined(&missing))?;
    fleet::report(&mut diagnosis, &missing);
    Ok((snapshot, diagnosis))
}

fn none_examined(missing: &[fleet::Missing]) -> ExpectedError {
    let reasons: Vec<String> = missing
        .iter()
        .take(MAX_LISTED)
        .map(ToString::to_string)
        .collect();
    ExpectedError::usage(format!("no node could be examined: {}", reasons.join("; ")))
}

/// The paths between the nodes that the options name.
pub async fn matrix(matrix: &swarm_options::Matrix) -> Result<Vec<Matrix>, ExpectedError> {
    if !matrix.bundle.is_empty() {
        return Ok(matrices(members(&matrix.bundle)?));
    }
    let listen = matrix.source.listen.or(Some(MATRIX_LISTENS));
    let asked = ExtraFacts {
        clocks: true,
        ..ExtraFacts::default()
    };
    let source = swarm_options::Source {
        listen,
        ..matrix.source.clone()
    };
    if matrix.fleet.all_nodes {
        let progress = matrix.output.format == swarm_options::Layout::Table;
        let wanted = fleet::Wanted {
            progress,
            ..fleet::Wanted::default()
        };
        let fleet::Gathered {
            members, missing, ..
        } = fleet::gather(&source, &matrix.fleet, asked, wanted).await?;
        let mut all = matrices(members);
        all.extend(missing.iter().map(fleet::Missing::matrix));
        return Ok(all);
    }
    let bundle = collect(&source, &Policy::default(), asked).await?;
    Ok(vec![Matrix::of(
        &swarm_facts::Snapshot::from_bundle(&bundle),
        bundle.manifest.took_ms,
    )])
}

/// The paths between these nodes.
fn matrices(mut members: Vec<Member>) -> Vec<Matrix> {
    if members.len() < 2 {
        let one = |member: &Member| Matrix::of(&member.snapshot, member.manifest.took_ms);
        return members.iter().map(one).collect();
    }
    let names = swarm_diagnosis::judge::names(&members.iter().map(Profile::of).collect::<Vec<_>>());
    members.sort_by(|one, other| one.manifest.host.cmp(&other.manifest.host));
    let one = |member: &Member| Matrix::of(&member.snapshot, member.manifest.took_ms).named(&names);
    members.iter().map(one).collect()
}
