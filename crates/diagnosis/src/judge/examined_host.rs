//! One examined host, parsed from its bundle.

use swarm_facts::Snapshot;
use swarm_facts::bundle::{Bundle, Manifest};

/// One of the hosts that are judged together.
#[derive(Clone, Debug)]
pub struct ExaminedHost {
    pub snapshot: Snapshot,
    pub manifest: Manifest,
}

impl ExaminedHost {
    /// Parses a host's bundle, and drops its bytes.
    pub fn of(bundle: Bundle) -> Self {
        let snapshot = swarm_facts::Snapshot::from_bundle(&bundle);
        Self {
            snapshot,
            manifest: bundle.manifest,
        }
    }

    /// Parses a bundle that was just collected. Checks see all its values, but reports withhold what a written bundle would.
    pub fn collected(bundle: Bundle) -> Self {
        let mut snapshot = Snapshot::from_bundle(&bundle);
        let manifest = bundle.manifest.clone();
        snapshot.withhold(swarm_bundle::withheld_words(bundle, &snapshot));
        Self { snapshot, manifest }
    }
}

impl From<Bundle> for ExaminedHost {
    fn from(bundle: Bundle) -> Self {
        Self::of(bundle)
    }
}
