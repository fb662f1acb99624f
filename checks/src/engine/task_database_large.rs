use swarm_facts::Host;
use swarm_facts::host::Disk;
use swarm_facts::swarm::LocalState;
use swarm_model::{CheckContext, CheckResult, Confidence, Evidence, Findings, Severity};

check! {
    /// The file in which the node stores its tasks, `swarm/worker/tasks.db`, has grown to hundreds of MiB.
    ///
    /// ## Why it matters
    /// The file is normally a few MiB. It grows while tasks keep restarting, and never shrinks. dockerd maps it into memory
    /// and reads it at every start. With a large file, the node stays Down after a restart, starts old tasks, or fails with
    /// "cannot allocate memory".
    ///
    /// ## How to fix it
    /// Stop the engine, move the file away, and start the engine. The managers send the node its tasks again. Then fix the
    /// service that restarts.
    ///
    /// ## When it is wrong
    /// The file may have grown long ago and now be mostly free pages. In that case it only wastes disk space.
    ///
    /// Source: swarmkit#2367, moby#34827, moby#39039.
    "engine/task-database-large": Warning, "the task database of the node is very large";
    healthy "the task database of the node is small";
    needs Disk, Info;
    explains TaskDatabase;
    it predicts;
    for each Host: run
}

/// The size in MiB at which engines on 32-bit nodes have failed (moby#39039).
const LARGE_MIB: u64 = 500;

fn run(host: &Host, _: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let disk = host.disk.get()?;
    let size_mib = disk.task_database_bytes.map(|bytes| bytes / (1024 * 1024));
    let Some(size) = size_mib.filter(|size| *size >= LARGE_MIB) else {
        return Ok(());
    };

    let path = format!("{}/{}", disk.path, Disk::TASK_DATABASE);
    // dockerd reads the file at each start, so a swarm state that is still `pending` suggests that the file already does harm.
    let info_if_pending = host
        .info
        .get()
        .ok()
        .filter(|info| info.swarm.state == LocalState::Pending);
    let effect = match info_if_pending {
        Some(_) => "the swarm component is still pending at startup",
        None => "the node may stay Down after a restart of dockerd",
    };
    let summary = headline!(
        "{effect} because tasks.db on {} has grown to {size} MiB",
        host.name
    );

    let finding = out.report(
        host,
        summary,
        Evidence::value(disk, format!("{path}: {size} MiB")),
    );
    if let Some(info) = info_if_pending {
        finding
            .with(Evidence::value(info, "LocalNodeState: pending"))
            .severity(Severity::Error)
            .confidence(Confidence::Medium);
    }
    finding.remedy(remedy!("engine/new-task-database", host, file = path));
    Ok(())
}
