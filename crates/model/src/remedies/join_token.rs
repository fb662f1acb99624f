//! Where a join token and a manager's address come from.

use crate::{Remedy, Target};

/// Names a manager in place of a host that is none.
pub fn name_a_manager() -> Remedy {
    remedy!(
        "shared/join-through-manager",
        Target::Described("a node of the swarm")
    )
}

/// Prints a token on a manager.
pub fn print_token() -> Remedy {
    remedy!(
        "shared/print-join-token",
        Target::Described("a manager of the swarm")
    )
}
