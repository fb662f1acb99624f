//! Restore drills: a swarm is backed up, loses all its managers, and is restored. Only `docker` and real requests judge the result.

mod oracle;
mod steps;

use super::parts::Random;
use std::fmt;
use std::path::PathBuf;

/// What a drill runs.
pub struct Programs {
    /// The doctor that takes the backup.
    pub backup: PathBuf,
    /// The doctor that restores it.
    pub restore: PathBuf,
    /// The engine, if not the standard one.
    pub engine: Option<String>,
}

/// A circumstance of a drill.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Feature {
    /// The swarm has three managers, and the one that joined last takes the backup.
    ThreeManagers,
    /// A client creates configs during the backup.
    Busy,
    /// Raft takes a snapshot every 20 entries.
    Snapshots,
    /// Autolock is on.
    Autolock,
    /// The join tokens were rotated, and the unlock key if there is one.
    RotatedKeys,
    /// The root CA was rotated.
    RotatedCa,
    /// dockerd has the flag `--data-root`.
    DataRoot,
    /// `swarm/` is a mount point.
    MountPoint,
    /// The restore runs on a host with another address.
    OtherAddress,
    /// dockerd is down when the restore starts.
    EngineDown,
}

/// The last change before the backup.
#[derive(Clone, Copy, Debug)]
pub enum LastChange {
    /// A secret is created.
    NewSecret,
    /// A config is removed.
    RemovedConfig,
    /// A node gets a label.
    NodeLabel,
    /// A service gets a variable.
    ServiceUpdate,
}

/// One drill.
pub struct Drill {
    /// Its circumstances.
    pub features: Vec<Feature>,
    /// The change that a backup is most likely to miss.
    pub last_change: LastChange,
}

impl Drill {
    /// Each feature has a chance of one in two.
    pub fn random(seed: u64, number: u64) -> Self {
        use {Feature::*, LastChange::*};
        let mut random = Random::new(seed, number);
        let mut features = vec![
            ThreeManagers,
            Busy,
            Snapshots,
            Autolock,
            RotatedKeys,
            RotatedCa,
            DataRoot,
            MountPoint,
            OtherAddress,
            EngineDown,
        ];
        features.retain(|_| *random.pick(&[true, false]));
        Self {
            features,
            last_change: *random.pick(&[NewSecret, RemovedConfig, NodeLabel, ServiceUpdate]),
        }
    }

    fn has(&self, feature: Feature) -> bool {
        self.features.contains(&feature)
    }
}

impl fmt::Display for Drill {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for feature in &self.features {
            write!(f, "{feature:?} ")?;
        }
        write!(f, "| {:?}", self.last_change)
    }
}
