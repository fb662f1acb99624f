//! What to do about a damaged file of the engine's state.

use super::rejoin::{demote, join_command, join_target, promote_again, remove_old_entry};
use crate::data_root::data_root_of;
use crate::links::local_addresses::uplink_address;
use crate::members::state_files::StateFile;
use crate::{CheckContext, Remedy, Step, Target};
use std::net::SocketAddr;
use swarm_facts::Host;

/// The remedy for a file that cannot be used.
pub fn replace_state_file(host: &Host, file: StateFile, ctx: &CheckContext<'_>) -> Remedy {
    match file {
        StateFile::Managers => write_managers(host, ctx),
        file if file.is_rebuilt() => move_file_aside(host, file),
        StateFile::DockerState => write_docker_state(host),
        StateFile::RaftEnd if !knows_other_manager(host, ctx) => repair_by_upgrade(host, ctx),
        StateFile::OtherRootCa => rejoin_from_other_swarm(host, ctx),
        _ if was_manager(host) => rejoin_as_manager(host, ctx),
        _ => rejoin_as_worker(host, ctx),
    }
}

fn knows_other_manager(host: &Host, ctx: &CheckContext<'_>) -> bool {
    join_target(&host.name, ctx).is_some()
}

fn swarm_folder(host: &Host) -> String {
    format!("{}/swarm", data_root_of(host))
}

fn restart_warning(host: &Host) -> String {
    format!("All tasks on {} restart.", host.name)
}

/// Moves the file aside, so that the engine re-creates it.
fn move_file_aside(host: &Host, file: StateFile) -> Remedy {
    let path = format!("{}/{}", data_root_of(host), file.path());
    let restart = restart_warning(host);
    let (outcome, impact) = match file {
        StateFile::Tasks => ("the managers send the node its tasks again", restart),
        StateFile::BuildCache => ("only the build cache is lost", restart),
        StateFile::Containerd => (
            "dockerd starts its containers from its own records",
            restart,
        ),
        StateFile::Networks => (
            "re-create any local networks that you made by hand. docker0, docker_gwbridge and the swarm's networks come back by themselves",
            format!("{restart} Local networks are lost."),
        ),
        // Of the files that the engine rebuilds, only the database of volumes is left.
        _ => (
            "the engine finds the local volumes by their directories; their driver options are lost",
            restart,
        ),
    };

    let file = file.path();
    let broken = format!("{path}.broken");
    remedy!(
        "shared/move-state-file-aside",
        host,
        file,
        impact,
        root = data_root_of(host),
        outcome,
        path,
        broken
    )
}

/// The file holds only a list of managers. One address is enough: the node learns the others from that manager.
fn write_managers(host: &Host, ctx: &CheckContext<'_>) -> Remedy {
    let file = StateFile::Managers.path();
    let path = format!("{}/{file}", data_root_of(host));
    let saved_state = host
        .swarm_state
        .get()
        .ok()
        .and_then(|state| state.value.as_ref());
    // `remote_addr` is the manager that the node joined through. The first manager has none, and uses its own address.
    let saved_addr = saved_state.and_then(|state| {
        [&state.remote_addr, &state.advertise_addr]
            .into_iter()
            .find_map(|addr| addr.parse().ok())
    });
    let manager = join_target(&host.name, ctx)
        .or(saved_addr)
        .map_or_else(|| "MANAGER:2377".to_owned(), |addr| addr.to_string());

    let line = format!(r#"[{{"addr":"{manager}"}}]"#);
    remedy!(
        "shared/write-managers",
        host,
        file,
        path,
        impact = restart_warning(host),
        manager,
        line
    )
}

/// A member needs its own address in the file; the other keys have defaults.
fn write_docker_state(host: &Host) -> Remedy {
    let file = StateFile::DockerState.path();
    let path = format!("{}/{file}", data_root_of(host));
    let swarm = swarm_folder(host);
    let uplink = uplink_address(host.interfaces.items());
    let addr = uplink.map_or_else(
        || "ADDRESS".to_owned(),
        |(_, address)| address.addr.to_string(),
    );
    remedy!(
        "shared/write-docker-state",
        host,
        file,
        path,
        swarm,
        addr,
        impact = restart_warning(host)
    )
}

/// For the only manager, which has no other copy of the log: a newer engine version repairs it, and a backup is the last resort.
fn repair_by_upgrade(host: &Host, ctx: &CheckContext<'_>) -> Remedy {
    let swarm = swarm_folder(host);
    let upgrade = step!(
        "shared/upgrade-to-repair-raft",
        host,
        root = data_root_of(host),
        swarm
    );

    let mut remedy = rejoin_as_manager(host, ctx);
    remedy.title = format!("Let a newer engine repair the raft log of {}", host.name).into();
    remedy.impact = format!(
        "The last change of the swarm is lost. {}",
        restart_warning(host)
    )
    .into();
    remedy.steps.insert(0, upgrade);
    remedy
}

/// The node gives up its identity and joins with a new one.
fn back_up_and_join(host: &Host, role: &str, through: Option<SocketAddr>) -> Step {
    let swarm = swarm_folder(host);
    let shell_join = join_command(None, through);
    step!(
        "shared/back-up-and-join",
        host,
        role,
        root = data_root_of(host),
        swarm,
        shell_join
    )
}

fn rejoin_as_worker(host: &Host, ctx: &CheckContext<'_>) -> Remedy {
    let join = back_up_and_join(host, "worker", join_target(&host.name, ctx));
    let remove = remove_old_entry(&host.name, ctx);
    remedy!("shared/rejoin-with-new-identity", host).then([join, remove])
}

/// Without another manager to join through, only a backup helps.
fn rejoin_as_manager(host: &Host, ctx: &CheckContext<'_>) -> Remedy {
    let swarm = swarm_folder(host);
    let through = join_target(&host.name, ctx);
    if through.is_none() {
        return remedy!("shared/restore-swarm-state", host, swarm);
    }

    let join = back_up_and_join(host, "manager", through);
    let remove = remove_old_entry(&host.name, ctx);
    let restore = step!("shared/restore-from-backup", host, swarm);
    remedy!("shared/rejoin-or-restore-manager", host).then([
        demote(&host.name, ctx),
        join,
        remove,
        restore,
    ])
}

/// The managers do not know the ID in the certificate, so the old entry is found by its hostname.
fn rejoin_from_other_swarm(host: &Host, ctx: &CheckContext<'_>) -> Remedy {
    let name = &host.name;
    let join = back_up_and_join(host, "worker", join_target(name, ctx));
    let remove = step!(
        "shared/remove-entry-if-listed",
        Target::AnyManager,
        name,
        line = format!(" {name} Down$")
    );

    // A worker that has lost its certificate issues itself that of a manager, so only the saved list shows the role.
    let mut managers = host.remembered_managers.peek().into_iter().flatten();
    let promote = if managers.any(|manager| Some(&manager.node_id) == host.own_id().as_ref()) {
        promote_again(name, name.as_str())
    } else {
        step!("shared/promote-if-wanted", Target::AnyManager, name)
    };
    remedy!("shared/rejoin-with-new-identity", host).then([join, remove, promote])
}

/// Whether the node was a manager: its certificate says so, or its engine reports an error about the raft log.
fn was_manager(host: &Host) -> bool {
    let has_raft_error = host
        .info
        .get()
        .is_ok_and(|info| info.swarm.error.contains("raft") || info.swarm.error.contains("WAL"));
    host.certified_manager().unwrap_or(false) || has_raft_error
}
