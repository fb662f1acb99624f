//! The lists from which the indexes are built.

use swarm_facts::Fact;

/// A list that was not collected is empty here. Checks read the fact itself first, to get its gap.
pub(crate) fn items_or_empty<T>(fact: &Fact<Vec<T>>) -> &[T] {
    match fact {
        Fact::Seen(list) => list,
        Fact::Unseen(_) => &[],
    }
}
