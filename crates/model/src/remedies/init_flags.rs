//! The flags of `docker swarm init` that a re-created swarm needs to keep its addresses and ports.

use crate::remedy::shell_quote;
use swarm_facts::Host;
use swarm_facts::swarm::DATA_PATH_PORT;

const DEFAULT_LISTEN_ADDR: &str = "0.0.0.0:2377";

/// The addresses and ports that the node wrote down when its swarm was created or joined, as flags of
/// `docker swarm init`. Flags that are left out get their defaults.
///
/// Source: moby `daemon/cluster/swarm.go` (`Init`).
pub fn init_flags(host: &Host) -> String {
    let Some(state) = host
        .swarm_state
        .get()
        .ok()
        .and_then(|state| state.value.as_ref())
    else {
        return String::new();
    };

    let mut flags = vec![("advertise-addr", state.advertise_addr.clone())];
    if state.listen_addr != DEFAULT_LISTEN_ADDR {
        flags.push(("listen-addr", state.listen_addr.clone()));
    }
    flags.push(("data-path-addr", state.data_path_addr.clone()));
    // A stored 0 also means the default port.
    if !matches!(state.data_path_port, 0 | DATA_PATH_PORT) {
        flags.push(("data-path-port", state.data_path_port.to_string()));
    }

    flags
        .iter()
        .filter(|(_, value)| !value.is_empty())
        .map(|(name, value)| format!(" --{name} {}", shell_quote(value)))
        .collect()
}
