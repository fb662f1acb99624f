//! The lists from which the indexes are built.

use swarm_facts::Fact;

/// Treats a list that was not collected as empty. A check reads the fact itself first, and so learns why the list is missing.
pub(crate) fn items_or_empty<T>(fact: &Fact<Vec<T>>) -> &[T] {
    match fact {
        Fact::Seen(list) => list,
        Fact::Unseen(_) => &[],
    }
}
