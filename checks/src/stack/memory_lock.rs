use super::{parsed_compose, quote_stack_line, stack_file_names, subject_of};
use swarm_model::{CheckContext, CheckResult, Confidence, Findings};

check! {
    /// Elasticsearch or OpenSearch has to lock its memory, and its service does not raise the limit `memlock`.
    ///
    /// ## Why it matters
    /// A container may lock only a few MiB. A node of a cluster then exits at its bootstrap check with "memory locking requested for
    /// elasticsearch process but memory is not locked".
    ///
    /// ## How to fix it
    /// Set `ulimits: {memlock: -1}`, or `bootstrap.memory_lock=false`.
    ///
    /// ## When it is wrong
    /// `default-ulimits` in daemon.json, or `LimitMEMLOCK` of the systemd unit, raises the limit on each node.
    ///
    /// Source: elastic/elasticsearch-docker#152; Elasticsearch `BootstrapChecks.java`.
    "stack/memory-lock": Warning, "a search engine locks more memory than its container may";
    healthy "every search engine of the stack may lock its memory";
    needs Stack;
    for each Cluster: run
}

const SETTING: &str = "bootstrap.memory_lock";

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let stack = ctx.snapshot.stack.get()?;
    for service in &parsed_compose(stack)?.services {
        let Some(lock) = service.env.get(SETTING).filter(|lock| lock.value == "true") else {
            continue;
        };
        // A single node logs a failed bootstrap check and starts anyway.
        let is_single = service
            .env
            .get("discovery.type")
            .is_some_and(|kind| kind.value == "single-node");
        if is_single || service.ulimits.iter().any(|limit| limit == "memlock") {
            continue;
        }

        let name = &service.name.value;
        let summary =
            format!("{name} has {SETTING}=true but no memlock ulimit, so it exits at startup");
        out.report(
            subject_of(service),
            summary,
            quote_stack_line(stack, lock.line),
        )
        .confidence(Confidence::Medium)
        .remedy(edit!(
            "stack/lock-memory",
            &stack_file_names(stack),
            name,
            setting = SETTING
        ));
    }
    Ok(())
}
