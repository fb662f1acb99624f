//! Steps that can lose membership, state or data. They need two independent facts, and a pasted text is one at most.

use checks::Step;

/// Parts of such commands.
const DESTRUCTIVE: [&str; 14] = [
    "swarm-doctor restore",
    "swarm leave",
    "force-new-cluster",
    "node rm",
    "node demote",
    "availability drain",
    "service rm",
    "stack rm",
    "network rm",
    "volume rm",
    " prune",
    "rm -r",
    "rm -f",
    "mkfs",
];

/// Whether a command, or a text that quotes one, is destructive.
pub fn is_destructive(text: &str) -> bool {
    DESTRUCTIVE.iter().any(|part| text.contains(part))
}

pub(super) fn is_destructive_step(step: &Step) -> bool {
    matches!(step, Step::RenewCertificate { .. } | Step::Join { .. })
        || step.commands().iter().chain([&step.text()]).any(|text| is_destructive(text))
}
