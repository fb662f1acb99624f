use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Subject, Target};

check! {
    /// The managers store more than 20 old tasks for each slot.
    ///
    /// ## Why it matters
    /// Old tasks are in the raft snapshot and in the memory of each manager. A crash loop of a large service then fills both,
    /// and lists exceed the message limit of 4 MiB.
    ///
    /// ## How to fix it
    /// Run `docker swarm update --task-history-limit 5`.
    ///
    /// ## When it is wrong
    /// You can ignore this finding if the swarm has few services.
    ///
    /// Source: swarmkit `manager/orchestrator/taskreaper`; Docker docs "docker swarm update".
    "posture/task-history-long": Info, "the managers store many old tasks";
    healthy "the managers store few old tasks";
    needs Swarm;
    for each Cluster: run
}

/// The longest task history that is not reported.
const MAX_TASKS_PER_SLOT: i64 = 20;

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let cluster = ctx.snapshot.cluster.get()?;
    if let Some(limit) = cluster
        .task_history
        .filter(|limit| *limit > MAX_TASKS_PER_SLOT)
    {
        let summary = format!("the managers store {limit} old tasks for each slot");
        let shown = format!("Orchestration.TaskHistoryRetentionLimit: {limit}");
        out.report(Subject::Cluster, summary, Evidence::value(cluster, shown))
            .remedy(remedy!("posture/shorten-task-history", Target::AnyManager));
    }
    Ok(())
}
