//! Remedies for a stack file that is not deployed yet.

use crate::{Effect, Remedy, Step, Target};

/// The impact of a remedy before the deployment.
pub const NOTHING_RUNS: &str = "Nothing is deployed yet. Running tasks are not affected.";

/// An edit of a file on this host.
pub fn edit_of(file: &str, title: impl Into<String>, text: impl Into<String>) -> Remedy {
    let text = format!("in {file}: {}", text.into());
    manual(title, Step::manual(Target::Described("this host"), Effect::Configures, text, None))
}

/// A remedy of one step that changes nothing in the swarm.
pub fn manual(title: impl Into<String>, step: Step) -> Remedy {
    Remedy::new(title.into(), NOTHING_RUNS, vec![step])
}
