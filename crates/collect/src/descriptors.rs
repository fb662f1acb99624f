//! Without file descriptors, a file seems to be missing and dockerd seems to be dead. So no collector runs if they may run out.

use nix::sys::resource::{Resource, getrlimit, setrlimit};
use std::sync::LazyLock;
use swarm_facts::GapReason;

/// The collectors of a small swarm need about 48 at once.
const MIN_DESCRIPTORS: u64 = 64;
const USUAL_DESCRIPTORS: u64 = 1024;

/// The limit of this process, after it has been raised to the usual one if that is allowed.
static LIMIT: LazyLock<Option<u64>> = LazyLock::new(|| {
    let (soft, hard) = getrlimit(Resource::RLIMIT_NOFILE).ok()?;
    let raised = soft.max(hard.min(USUAL_DESCRIPTORS));
    Some(setrlimit(Resource::RLIMIT_NOFILE, raised, hard).map_or(soft, |()| raised))
});

/// The gap of every fact, if the process may open too few files.
pub(crate) fn shortage() -> Option<GapReason> {
    let limit = LIMIT.filter(|limit| *limit < MIN_DESCRIPTORS)?;
    let what = format!(
        "this process may open only {limit} files, and needs {MIN_DESCRIPTORS}; raise `ulimit -n`"
    );
    Some(GapReason::Undecidable { what })
}
