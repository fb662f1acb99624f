//! A problem on all paths of a node is reported once, for that node. Otherwise each path gets its own finding.

use crate::{Headline, Subject};
use swarm_facts::{Host, NodeName};

/// Splits paths into one group for each finding. Yields the first path of each group, and the group.
pub fn group_paths<T>(paths: &[T], affects_all_peers: bool) -> impl Iterator<Item = (&T, &[T])> {
    let group_size = if affects_all_peers { usize::MAX } else { 1 };
    paths
        .chunks(group_size)
        .filter_map(|group| Some((group.first()?, group)))
}

/// The subject of a group's finding, and the words for the other end of its paths.
pub fn subject_and_peers(
    host: &Host,
    to: &NodeName,
    affects_all_peers: bool,
) -> (Subject, Headline) {
    if affects_all_peers {
        (host.into(), "every other node".into())
    } else {
        (Subject::link(host, to.clone()), Headline::name(to))
    }
}
