use swarm_facts::Host;
use swarm_facts::host::is_network_file_system;
use swarm_facts::swarm::LocalState;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Severity};

check! {
    /// The data root of the engine is on a network file system or in memory.
    ///
    /// ## Why it matters
    /// On NFS, CIFS or another network file system the engine cannot use its storage driver, locks do not work as it
    /// expects, and each raft write of a manager waits for the network. On tmpfs, the node loses its state at reboot and
    /// leaves the swarm without a trace. If it is a manager, the quorum loses a member.
    ///
    /// ## How to fix it
    /// Move the data root to a local disk: stop the engine, copy the directory with all attributes, set `data-root`, start it.
    ///
    /// ## When it is wrong
    /// You can ignore this finding on a node that is created again at each boot and joins as a worker.
    ///
    /// Source: Docker docs "Docker storage drivers", section "Supported backing filesystems".
    "host/data-root-file-system": Warning, "the engine's data root is on a network file system or in memory";
    healthy "the engine's data root is on a local disk";
    needs Disk, Info;
    it predicts;
    for each Host: run
}

const MEMORY_FILE_SYSTEMS: [&str; 2] = ["tmpfs", "ramfs"];

fn run(host: &Host, _: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let disk = host.disk.get()?;
    let Some(kind) = disk.file_system.as_deref() else {
        return Ok(());
    };
    let is_remote = is_network_file_system(kind);
    if !is_remote && !MEMORY_FILE_SYSTEMS.contains(&kind) {
        return Ok(());
    }

    let info = host.info.get()?;
    if info.swarm.state == LocalState::Inactive {
        return Ok(());
    }

    let is_manager = info.swarm.control_available;
    let effect = match (is_remote, is_manager) {
        (true, true) => "raft writes wait for the network, and locks may fail",
        (true, false) => "the storage driver and locks may fail",
        (false, true) => "this manager and its raft log are lost at reboot",
        (false, false) => "this node loses its swarm membership at reboot",
    };
    let summary = format!("{effect} because the data root {} is on {kind}", disk.path);

    let finding = out.report(
        host,
        summary,
        Evidence::value(disk, format!("{}: file system {kind}", disk.path)),
    );
    finding
        .severity(if is_remote && is_manager {
            Severity::Error
        } else {
            Severity::Warning
        })
        .remedy(remedy!("host/move-data-root-local", host, path = disk.path));
    Ok(())
}
