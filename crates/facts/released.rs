//! What only programs that were written against release f96f04d3 use.

use crate::engine::{EngineAction, EngineService};

fn action_named(word: &str) -> Option<EngineAction> {
    use EngineAction::{Reload, Restart, Start, Status, Stop};
    [Start, Stop, Restart, Reload, Status].into_iter().find(|action| action.to_string() == word)
}

/// `start`, `stop`, `restart` or `reload`. Any other word asks for the status.
impl<T: AsRef<str> + ?Sized> From<&T> for EngineAction {
    fn from(word: &T) -> Self {
        action_named(word.as_ref()).unwrap_or(Self::Status)
    }
}

impl EngineService {
    /// A shell command for this service manager. One that calls `systemctl` for the engine's units is translated; any other stays.
    pub fn instead_of(&self, command: &str) -> String {
        let is_own = |unit: &&str| matches!(*unit, "docker" | "docker.socket");
        let action = match command.split(' ').collect::<Vec<_>>()[..] {
            ["systemctl", word, ref units @ ..] if units.contains(&"docker") && units.iter().all(is_own) => {
                action_named(word)
            }
            _ => None,
        };
        action.map_or_else(|| command.to_owned(), |action| self.command(action))
    }
}
