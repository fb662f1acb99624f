//! Whether a problem of paths is that of single paths, or of the node at which all of them begin.

use crate::Subject;
use swarm_facts::{Host, NodeName};

/// The paths of each finding, with the first of them: all together if the problem is on `all` paths, else each alone.
pub fn grouped<T>(paths: &[T], all: bool) -> impl Iterator<Item = (&T, &[T])> {
    paths
        .chunks(if all { usize::MAX } else { 1 })
        .filter_map(|group| Some((group.first()?, group)))
}

/// The subject of such a finding, and its other end in words.
pub fn ends(host: &Host, to: &NodeName, all: bool) -> (Subject, String) {
    if all {
        (host.into(), "every other node".to_owned())
    } else {
        (Subject::link(host, to.clone()), to.to_string())
    }
}
