//! API that is kept only for programs written against earlier releases.

use crate::bundle::Bundle;
use crate::node::engine::{EngineAction, EngineService};
use crate::{GapReason, Snapshot};

fn action_named(word: &str) -> Option<EngineAction> {
    use EngineAction::{Reload, Restart, Start, Status, Stop};
    [Start, Stop, Restart, Reload, Status]
        .into_iter()
        .find(|action| action.to_string() == word)
}

/// `start`, `stop`, `restart` or `reload`. Any other word asks for the status.
impl<T: AsRef<str> + ?Sized> From<&T> for EngineAction {
    fn from(word: &T) -> Self {
        action_named(word.as_ref()).unwrap_or(Self::Status)
    }
}

impl EngineService {
    /// Translates a `systemctl` command for the engine's units to this service manager. Any other command is returned unchanged.
    pub fn instead_of(&self, command: &str) -> String {
        let is_engine_unit = |unit: &&str| matches!(*unit, "docker" | "docker.socket");
        let action = match command.split(' ').collect::<Vec<_>>()[..] {
            ["systemctl", word, ref units @ ..]
                if units.contains(&"docker") && units.iter().all(is_engine_unit) =>
            {
                action_named(word)
            }
            _ => None,
        };
        action.map_or_else(|| command.to_owned(), |action| self.command(action))
    }
}

impl GapReason {
    #[doc(hidden)]
    pub fn leaves_open(&self) -> bool {
        self.is_inconclusive()
    }
}

impl Snapshot {
    #[doc(hidden)]
    pub fn of(bundle: &Bundle) -> Self {
        Self::from_bundle(bundle)
    }
}
