//! Collects the facts of a swarm, and hands them to the checks.
//!
//! Begin with [`examine`]. It takes the options of `swarm-doctor run`, and returns the parsed facts (a `Snapshot`) and what the
//! checks make of them (a `Diagnosis`). The facts come from one of three places:
//!
//! - this host, or one behind an `ssh://` address: [`this_host`];
//! - every node of the swarm: [`gather`] and [`all_nodes`], which build on [`fleet`];
//! - saved bundles: [`offline`].
//!
//! [`examination`] does the same for `why` and `show`. [`request`] turns the command line into the options of the collectors.
//! The crate `swarm-doctor` has an example.

#![warn(missing_docs)]

pub mod fleet;
mod matrix;
mod question;
pub mod request;
pub mod sudo;
mod urls;
pub mod version;

use crate::fleet::{Additions, Login};
use std::path::Path;
use std::sync::LazyLock;
use swarm_catalogue::ErrorSource;
use swarm_diagnosis::judge::{Diagnosis, ExaminedHost};
use swarm_diagnosis::policy::Policy;
use swarm_facts::Snapshot;
use swarm_model::Check;
use swarm_model::engine::regressions::REGRESSIONS;
use swarm_options::{Run, Source};
use swarm_terminal::error::ExpectedError;

pub use crate::fleet::collect;
pub use crate::request::ExtraFacts;
pub use matrix::matrix;
pub use question::{examination, examination_by, scope_for_question};
pub use swarm_diagnosis::{diagnose, diagnose_by, diagnose_hosts, offline, read_hosts};
pub use urls::{masking_listed, request_listed, requesting};

// For programs that were written against earlier releases.
#[doc(hidden)]
pub use self::{
    ExtraFacts as Asked, diagnose_hosts as together, read_hosts as members,
    scope_for_question as asking,
};

/// How many reasons an error lists if no node could be examined.
const MAX_LISTED: usize = 5;

/// Collects and judges the facts that the options name: saved bundles, all nodes, or one host.
///
/// # Errors
/// If the options cannot be used, or no facts can be had at all. A fact that cannot be read is no error: the checks that need it
/// are reported as incomplete.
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
        let additions = Additions {
            hosts: &[],
            policy: Some(policy),
        };
        return all_nodes(gather_with(&run, additions).await?, policy);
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
    let source = requesting(&run.source, policy);
    let member = live(&source, run.save.as_deref(), policy, asked).await?;
    Ok(swarm_diagnosis::diagnose_host(member, further, policy))
}

/// Whether this host alone is examined as it is now, rather than a bundle, another host or the files of another system.
pub fn is_live(run: &Run) -> bool {
    let is_one_host = run.bundle.is_empty() && !run.fleet.all_nodes;
    let is_without_ssh = || matches!(Login::of(&run.source), Ok(None));
    is_one_host && run.source.root == Path::new("/") && is_without_ssh()
}

/// Collects the facts of all nodes.
pub async fn gather(run: &Run) -> Result<fleet::Gathered, ExpectedError> {
    gather_with(run, Additions::default()).await
}

/// Collects the facts of all nodes, with these additions.
#[doc(hidden)]
pub async fn gather_with(
    run: &Run,
    additions: Additions<'_>,
) -> Result<fleet::Gathered, ExpectedError> {
    let progress = run.output.wants_progress();
    let wanted = fleet::Wanted {
        save: run.save.as_deref(),
        progress,
        ..fleet::Wanted::default()
    };
    fleet::gather_with(
        &run.source,
        &run.fleet,
        ExtraFacts::with_clocks(),
        wanted,
        additions,
    )
    .await
}

/// Collects the facts of one host. With `save`, it also writes them as a bundle.
pub async fn live(
    source: &Source,
    save: Option<&Path>,
    policy: &Policy,
    asked: ExtraFacts,
) -> Result<ExaminedHost, ExpectedError> {
    // The embedded tables are parsed in the background. If no thread can be started, each is parsed on its first use.
    let _ = std::thread::Builder::new().spawn(parse_tables);

    let bundle = collect(source, policy, asked).await?;
    if let Some(path) = save {
        swarm_bundle::write(&bundle, path)?;
    }
    Ok(ExaminedHost::collected(bundle))
}

/// Parses the embedded tables that every run needs, while the collectors wait for the engine.
fn parse_tables() {
    ErrorSource::Sign.rows();
    ErrorSource::EngineLog.rows();
    LazyLock::force(&REGRESSIONS);
}

/// Judges the gathered nodes as one swarm. Nodes that could not be examined make the diagnosis incomplete.
pub fn all_nodes(
    gathered: fleet::Gathered,
    policy: &Policy,
) -> Result<(Snapshot, Diagnosis), ExpectedError> {
    let fleet::Gathered {
        members, missing, ..
    } = gathered;
    let (snapshot, mut diagnosis) =
        diagnose_hosts(members, policy).ok_or_else(|| no_node_examined_error(&missing))?;
    fleet::report(&mut diagnosis, &missing);
    Ok((snapshot, diagnosis))
}

/// The error of a run that has reached none of the nodes.
#[doc(hidden)]
pub fn no_node_examined_error(missing: &[fleet::Missing]) -> ExpectedError {
    let reasons: Vec<String> = missing
        .iter()
        .take(MAX_LISTED)
        .map(ToString::to_string)
        .collect();
    ExpectedError::usage(format!("no node could be examined: {}", reasons.join("; ")))
}
