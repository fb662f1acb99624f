//! Remedies for a join with the wrong token or the wrong address.

use crate::{Remedy, Target};

/// For a join through a host that is not a manager.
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
