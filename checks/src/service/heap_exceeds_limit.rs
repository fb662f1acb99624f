use swarm_model::apps::workload::java_heap;
use swarm_model::{
    CheckContext, CheckResult, Evidence, Findings, Remedy, ServiceChange, Step, Subject, Target,
};

check! {
    /// The Java heap of a service is as large as its memory limit.
    ///
    /// ## Why it matters
    /// A Java program needs memory besides its heap. When the heap grows to the limit, the kernel's OOM killer kills the
    /// program (exit code 137), and swarm restarts the task.
    ///
    /// ## How to fix it
    /// Raise the memory limit to about one and a half times the heap, or lower the heap.
    ///
    /// ## When it is wrong
    /// The start script of the image ignores the variable.
    ///
    /// Source: the Java manual, `-Xmx`; Docker docs, "Resource constraints".
    "service/heap-exceeds-limit": Warning, "the Java heap is as large as the memory limit";
    healthy "every Java heap is smaller than the memory limit of its service";
    needs Services;
    for each Cluster: run
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let services = ctx.snapshot.services.get()?;
    for service in services.iter() {
        let env = service
            .env
            .iter()
            .map(|(name, value)| (name.as_str(), value.as_str()));
        let limit = service.limits.memory_bytes;
        let Some((variable, heap)) = java_heap(env) else {
            continue;
        };
        let is_unlimited = limit <= 0;
        if is_unlimited || heap < limit {
            continue;
        }

        let summary = format!(
            "the Java heap of {} may grow to {} MiB ({variable}), but its memory limit is {} MiB",
            service.name,
            to_mib(heap),
            to_mib(limit)
        );
        let shown = format!(
            "{}: {variable}={}, memory limit {limit} bytes",
            service.name,
            service
                .env
                .get(variable)
                .map(String::as_str)
                .unwrap_or_default()
        );
        out.report(
            Subject::Service(service.name.clone()),
            summary,
            Evidence::value(services, shown),
        )
        .remedy(raise_limit(&service.name, heap));
    }
    Ok(())
}

fn raise_limit(service: &str, heap: i64) -> Remedy {
    let update = Step::update(
        service,
        "raise the memory limit to one and a half times the heap",
        [ServiceChange::MemoryLimit(to_mib(heap) * 3 / 2)],
    );
    remedy!("service/fit-heap", Target::AnyManager, service).then([update])
}

fn to_mib(bytes: i64) -> i64 {
    bytes >> 20
}
