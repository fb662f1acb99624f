//! A worker is stranded if its managers have left their swarm and created another one.

use crate::CheckContext;
use std::net::SocketAddr;
use swarm_facts::Host;

/// For a stranded worker, an examined manager of the new swarm, and the address at which the worker knows it.
///
/// Each manager that the worker remembers has to be seen in another swarm, because its own swarm might otherwise still work.
pub fn successor_of_lost_swarm<'a>(
    worker: &Host,
    ctx: &CheckContext<'a>,
) -> Option<(&'a Host, SocketAddr)> {
    if worker.certified_manager() != Ok(false) {
        return None;
    }
    let lost_swarm = worker.swarm_id()?;
    let manager_of_other_swarm = |addr: SocketAddr| {
        let manager = ctx.snapshot.hosts.iter().find(|host| {
            let swarm = host.info.peek().map(|info| &info.swarm);
            swarm.is_some_and(|swarm| swarm.control_available && swarm.node_addr == Some(addr.ip()))
                && host.swarm_id().is_some_and(|id| id != lost_swarm)
        })?;
        Some((manager, addr))
    };

    let reported = worker
        .info
        .peek()
        .into_iter()
        .flat_map(|info| &info.swarm.managers);
    let remembered = worker.remembered_managers.peek().into_iter().flatten();
    let successors = reported
        .chain(remembered)
        .map(|manager| manager_of_other_swarm(manager.addr));
    successors.collect::<Option<Vec<_>>>()?.first().copied()
}
