use super::{image_of, parsed_compose, subject_of};
use swarm_facts::stack::{Compose, StackService};
use swarm_model::apps::stack_app::readable_mounted_files;
use swarm_model::apps::workload::base_name;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings};

check! {
    /// Prometheus collects metrics from the VIP of several tasks.
    ///
    /// ## Why it matters
    /// The VIP sends each request to a different task, but Prometheus treats all answers as those of one target. Counters jump, rates
    /// are wrong, and a node exporter that runs on each node shows only one node at a time.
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
    let compose = parsed_compose(stack)?;

    let collectors = compose
        .services
        .iter()
        .filter(|service| base_name(image_of(service)) == "prometheus");
    for service in collectors {
        for file in readable_mounted_files(stack, service) {
            for (number, text) in (1..).zip(file.text.0.lines()) {
                let Some((host, port, scraped)) = find_vip_target(text, compose) else {
                    continue;
                };

                let name = &service.name.value;
                let target = &scraped.name.value;
                let summary = format!(
                    "{name} collects metrics from {host}:{port}, the VIP of {target}: each scrape reaches a different task"
                );
                out.report(
                    subject_of(scraped),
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
fn find_vip_target<'a>(
    line: &'a str,
    compose: &'a Compose,
) -> Option<(&'a str, &'a str, &'a StackService)> {
    let line = line.trim();
    let line = line.strip_prefix("- ").unwrap_or(line).trim_start();
    // A target is in `targets: [web:80]`, or is an item of a list, as in `- web:80`.
    // Other keys name single servers, such as the address of an exporter that probes others.
    let value = match line.split_once(": ") {
        Some(("targets", value)) => value,
        Some(_) => return None,
        None => line,
    };

    let is_separator = |char: char| char.is_whitespace() || "[],'\"".contains(char);
    for (host, port) in value
        .split(is_separator)
        .filter_map(|word| word.split_once(':'))
    {
        let is_port = !port.is_empty() && port.chars().all(|char| char.is_ascii_digit());
        if is_port && let Some(service) = find_balanced_service(host, compose) {
            return Some((host, port, service));
        }
    }
    None
}

fn find_balanced_service<'a>(host: &str, compose: &'a Compose) -> Option<&'a StackService> {
    compose
        .services
        .iter()
        .find(|service| service.is_called(host) && !service.dnsrr && service.has_several_tasks())
}
