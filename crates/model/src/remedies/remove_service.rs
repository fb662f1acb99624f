//! The removal of a service that has to be created again.

use crate::remedy::shell_quote;

/// Saves the specification, which swarm deletes with the service, and removes the service only if that succeeded.
pub fn save_and_remove(service: &str) -> String {
    let name = shell_quote(service);
    let file = shell_quote(&format!("{service}.spec.json"));
    format!("docker service inspect {name} > {file} && docker service rm {name}")
}
