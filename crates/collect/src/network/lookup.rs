//! Resolves a name as the other programs of this node do.

use crate::concurrency::spawn_detached;
use std::net::IpAddr;
use swarm_facts::GapReason;

/// A lookup cannot be cancelled, so it runs on a detached thread.
pub(crate) async fn addresses_of(name: &str) -> Result<Vec<IpAddr>, String> {
    let name = name.to_owned();
    let lookup =
        move || Ok(swarm_os::name_service::addresses(&name).map_err(|error| error.to_string()));
    spawn_detached(lookup)
        .await
        .map_err(|why: GapReason| why.to_string())?
}
