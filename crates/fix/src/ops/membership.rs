//! Reads what the engine knows about its membership in a swarm: its state, its addresses and its managers.

use super::address::is_local_only;
use crate::api::{items, swarm_state, text};
use crate::context::FixContext;
use crate::error::{FixError, Result};
use serde_json::Value;
use std::net::{IpAddr, SocketAddr};
use std::path::Path;
use std::time::Duration;

/// The file below the swarm state in which an engine records how it joined. Without it, the engine starts outside any swarm.
pub(super) const DOCKER_STATE: &str = "docker-state.json";
/// The certificate of the node, below the swarm state.
pub(super) const CERTIFICATE: &str = "certificates/swarm-node.crt";
pub(super) const SETTLE_TIMEOUT: Duration = Duration::from_secs(90);

/// The settings that the engine recorded when it created or joined its swarm. Null if there are none.
pub(super) fn recorded_settings(info: &Value, context: &FixContext<'_>) -> Value {
    read_json_file(&swarm_state(info).join(DOCKER_STATE), context)
}

/// Null if the file is missing or malformed.
pub(super) fn read_json_file(path: &Path, context: &FixContext<'_>) -> Value {
    let bytes = context.system.read(path).ok().flatten().unwrap_or_default();
    serde_json::from_slice(&bytes).unwrap_or_default()
}

/// The address in a recorded setting, if this host still has it.
pub(super) fn address_if_held<'a>(setting: &'a Value, context: &FixContext<'_>) -> Option<&'a str> {
    let text = setting.as_str()?;
    context.system.holds(address_of(text)?).then_some(text)
}

/// The managers other than this node that the engine lists or recorded, as address and port.
pub(super) fn known_managers(info: &Value, context: &FixContext<'_>) -> Vec<String> {
    let own_id = &info["Swarm"]["NodeID"];
    let mut addresses: Vec<String> = items(&info["Swarm"]["RemoteManagers"])
        .filter(|manager| manager["NodeID"] != *own_id)
        .filter_map(|manager| manager["Addr"].as_str().map(str::to_owned))
        .collect();

    // The engine keeps the managers that it knows in state.json, as `[{"node_id": ..., "addr": ...}]`.
    let remembered = read_json_file(&swarm_state(info).join("state.json"), context);
    for manager in items(&remembered) {
        if manager["node_id"] != *own_id
            && let Some(addr) = manager["addr"].as_str()
            && !addresses.iter().any(|known| known == addr)
        {
            addresses.push(addr.to_owned());
        }
    }
    addresses
}

/// Refuses an advertise address that no other node can reach.
pub(super) fn ensure_advertisable(advertise: &str, context: &FixContext<'_>) -> Result<()> {
    // The name of an interface is left for the engine to resolve.
    let Some(addr) = address_of(advertise) else {
        let name = advertise.split(':').next().unwrap_or_default();
        if context.system.interface_addresses(name).is_empty() {
            return Err(FixError::Refused(format!(
                "{advertise} is neither an address nor an interface of this host"
            )));
        }
        return Ok(());
    };
    if is_local_only(addr) {
        return Err(FixError::Refused(format!(
            "other nodes cannot reach the address {addr}"
        )));
    }
    if context.system.holds(addr) {
        Ok(())
    } else {
        Err(FixError::Refused(format!(
            "this host does not have the address {addr}"
        )))
    }
}

/// The address of `10.0.0.1`, `10.0.0.1:2377` or `[::1]:2377`; the name of an interface has none.
pub(super) fn address_of(text: &str) -> Option<IpAddr> {
    text.parse::<SocketAddr>()
        .map(|addr| addr.ip())
        .or_else(|_| text.parse())
        .ok()
}

pub(super) async fn local_state(context: &FixContext<'_>) -> Result<String> {
    Ok(text(&context.get("/info").await?["Swarm"]["LocalNodeState"]).to_owned())
}
