use swarm_facts::Host;
use swarm_model::phrase::format_minute;
use swarm_model::{CheckContext, CheckResult, Confidence, Evidence, Findings};

check! {
    /// dockerd uses a large part of the memory of the node.
    ///
    /// ## Why it matters
    /// dockerd usually needs 100 to 500 MiB. A leak grows for days or weeks, mostly on the leader, until the kernel kills
    /// dockerd or a task. Known causes are clients that follow `docker service logs` and reconnect, a damaged network
    /// database, and tasks that keep restarting.
    ///
    /// ## How to fix it
    /// Restart the engine at a quiet time, and upgrade it. If memory use grows again within days, find out which clients
    /// call the engine, such as log collectors, monitoring or a user interface.
    ///
    /// ## When it is wrong
    /// This finding can be wrong on a node with thousands of containers.
    ///
    /// Source: moby#46068, moby#43072, moby#39916.
    "engine/memory-high": Warning, "dockerd uses a large part of the node's memory";
    healthy "dockerd uses little memory";
    needs EngineProcess, Memory;
    for each Host: run
}

const MIB: u64 = 1024 * 1024;
/// dockerd is reported only if it uses at least this much memory, and at least [`MIN_PERCENT`].
const MIN_BYTES: u64 = 2 * 1024 * MIB;
/// The smallest share of the host's memory that is reported.
const MIN_PERCENT: u64 = 20;

fn run(host: &Host, _: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let engine = host.engine.get()?;
    let memory = host.memory.get()?;
    let Some(process) = engine.running() else {
        return Ok(());
    };
    let Some(used) = process.memory_bytes else {
        return Ok(());
    };
    if used < MIN_BYTES || used.saturating_mul(100) < memory.total_bytes.saturating_mul(MIN_PERCENT)
    {
        return Ok(());
    }

    let pid = process.pid;
    let total = mib(memory.total_bytes);
    let summary = headline!(
        "dockerd (pid {pid}) on {} uses {} MiB of {total} MiB memory",
        host.name,
        mib(used)
    );
    let finding = out.report(
        host,
        summary,
        Evidence::value(engine, format!("pid {pid}: VmRSS {} MiB", mib(used))),
    );
    finding
        .with_all(
            process
                .started
                .map(|at| Evidence::value(engine, format!("started at {}", format_minute(at)))),
        )
        .with(Evidence::value(
            memory,
            format!(
                "{} MiB of {total} MiB available",
                mib(memory.available_bytes)
            ),
        ))
        .confidence(Confidence::Medium)
        .remedy(remedy!("engine/restart-for-memory", host));
    Ok(())
}

fn mib(bytes: u64) -> u64 {
    bytes / MIB
}
