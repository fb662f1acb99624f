//! How a member of a swarm leaves it to join another.

use crate::remedies::BACKUP;
use crate::{Change, Remedy, Target};
use swarm_facts::Host;
use swarm_facts::swarm::LocalState;

/// Leaves the swarm in the way that fits the host's role. A sole manager is advised to stay, because its swarm would end with it.
pub fn leave_first(host: &Host) -> Remedy {
    let name = &host.name;
    let swarm = host.info.get().ok().map(|info| &info.value.swarm);
    let is_manager = swarm.is_some_and(|swarm| swarm.control_available);
    if is_manager && swarm.is_some_and(|swarm| swarm.managers.len() <= 1) {
        return remedy!("shared/keep-swarm", name.clone(), shell_backup = BACKUP);
    }

    let mut steps = Vec::new();
    if is_manager {
        steps.push(step!(
            "shared/demote-before-leaving",
            Target::OtherManager,
            name
        ));
    }

    // The engine needs `--force` if its swarm component is not running. A demoted manager refuses until it has become a worker.
    let leave = Change::Leave { force: false };
    let leave = if swarm.is_some_and(|swarm| swarm.state != LocalState::Active) {
        Change::Leave { force: true }
    } else if is_manager {
        leave.wrapped(super::with_retries)
    } else {
        leave
    };
    steps.push(step!("shared/leave-and-repeat", name).with_commands([leave]));
    remedy!("shared/leave-present-swarm", host, name).then(steps)
}
