use super::{compose, subject};
use swarm_facts::stack::{Compose, StackService};
use swarm_model::apps::stack_app::mounted;
use swarm_model::apps::workload::base_name;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings};

check! {
    /// Prometheus collects metrics from the VIP of several tasks.
    ///
    /// ## Why it matters
    /// The VIP leads each request to another task. Prometheus takes all answers for those of one target: counters jump, rates are
    /// wrong, and of a node exporter on each node only one node is seen at a time.
    ///
    /// ## How to fix it
    /// Let Prometheus find each task: `dns_sd_configs` with `tasks.NAME`, or `dockerswarm_sd_configs`.
    ///
    /// ## When it is wrong
    /// All tasks give the same metrics.
    ///
    /// Source: Prometheus docs, `dns_sd_config`; Docker docs, "Use swarm mode networking" (tasks.NAME).
    "stack/target-behind-vip": Warning, "metrics of several tasks are collected from their VIP";
    healthy "metrics are collected from each task";
    needs Stack;
    for each Cluster: run
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let stack = ctx.snapshot.stack.get()?;
    let compose = compose(stack)?;
    let is_prometheus = |service: &&StackService| {
        service
            .image
            .as_ref()
            .is_some_and(|image| base_name(&image.value) == "prometheus")
    };
    for service in compose.services.iter().filter(is_prometheus) {
        for file in mounted(stack, service) {
            for (number, text) in (1..).zip(file.text.0.lines()) {
                let Some((host, port, behind)) = target(text, compose) else {
                    continue;
                };
                let (name, target) = (&service.name.value, &behind.name.value);
                let summary = format!(
                    "{name} collects metrics from {host}:{port}, the VIP of {target}: each scrape reaches a different task"
                );
                out.report(
                    subject(behind),
                    summary,
                    Evidence::line(file, number, text.trim()),
                )
                .remedy(edit!(
                    "stack/scrape-tasks",
                    &file.path,
                    target,
                    host,
                    port
                ));
            }
        }
    }
    Ok(())
}

/// The host and port of a static target that is the VIP of several tasks, with their service.
fn target<'a>(line: &'a str, compose: &'a Compose) -> Option<(&'a str, &'a str, &'a StackService)> {
    let line = line.trim();
    let line = line.strip_prefix("- ").unwrap_or(line).trim_start();
    // Other keys name single servers, such as the address of an exporter that probes others.
    let value = match line.split_once(": ") {
        Some(("targets", value)) => value,
        Some(_) => return None,
        None => line,
    };
    let is_separator = |char: char| char.is_whitespace() || "[],'\"".contains(char);
    value.split(is_separator).find_map(|word| {
        let (host, port) = word.split_once(':')?;
        let is_port = !port.is_empty() && port.chars().all(|char| char.is_ascii_digit());
        let behind = compose.services.iter().find(|service| {
            service.is_called(host) && !service.dnsrr && service.has_several_tasks()
        });
        if !is_port {
            return None;
        }
        Some((host, port, behind?))
    })
}
