use super::{as_pairs, file_and_line, parsed_compose, quote_stack_line, subject_of};
use swarm_model::apps::workload::java_heap;
use swarm_model::{CheckContext, CheckResult, Findings};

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
    "stack/heap-exceeds-limit": Warning, "the Java heap is as large as the memory limit";
    healthy "every Java heap of the stack is smaller than the memory limit";
    needs Stack;
    for each Cluster: run
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let stack = ctx.snapshot.stack.get()?;
    for service in &parsed_compose(stack)?.services {
        let Some((variable, heap)) = java_heap(as_pairs(&service.env)) else {
            continue;
        };
        let limit = service.limits.value.memory_bytes;
        let is_unlimited = limit <= 0;
        if is_unlimited || heap < limit {
            continue;
        }

        let name = &service.name.value;
        let mib = |bytes: i64| bytes >> 20;
        let summary = format!(
            "the Java heap of {name} may grow to {} MiB ({variable}), but its memory limit is {} MiB",
            mib(heap),
            mib(limit)
        );
        // The JVM needs memory besides its heap.
        let proposed_limit_mib = mib(heap) * 3 / 2;
        let line_number = service
            .env
            .get(variable)
            .map_or(service.name.line, |value| value.line);
        out.report(
            subject_of(service),
            summary,
            quote_stack_line(stack, line_number),
        )
        .with(quote_stack_line(stack, service.limits.line))
        .remedy(edit!(
            "stack/raise-memory-limit",
            &file_and_line(stack, service.limits.line),
            name,
            mib = proposed_limit_mib
        ));
    }
    Ok(())
}
