use super::{compose, subject};
use swarm_catalogue::programs::{CachingProxy, PROGRAMS, has};
use swarm_facts::stack::{Compose, StackService};
use swarm_model::apps::stack_app::mounted;
use swarm_model::apps::workload::base_name;
use swarm_model::{CheckContext, CheckResult, Confidence, Evidence, Findings};

check! {
    /// A proxy connects to the addresses that tasks had when it started.
    ///
    /// ## Why it matters
    /// nginx and HAProxy resolve the names in their configuration once, when they start. `tasks.NAME`, and the name of a service with
    /// `endpoint_mode: dnsrr`, stand for the addresses of its tasks, and each update or restart gives a task another one. The proxy
    /// then answers 502 or 503 until it is restarted, or reaches a task of another service that has the address now.
    ///
    /// ## How to fix it
    /// Let the proxy ask the embedded DNS server again: `resolver 127.0.0.11` with the upstream in a variable for nginx, a `resolvers`
    /// section for HAProxy. Or use the name of a service with a VIP, which stays.
    ///
    /// ## When it is wrong
    /// Something reloads the proxy after each update.
    ///
    /// Source: nginx docs, `resolver` and `proxy_pass`; HAProxy docs, `init-addr` and "Server IP address resolution using DNS".
    "stack/address-cached": Warning, "a proxy keeps the addresses that tasks had when it started";
    healthy "no proxy of the stack keeps the addresses of tasks";
    needs Stack;
    for each Cluster: run
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let stack = ctx.snapshot.stack.get()?;
    let compose = compose(stack)?;
    for service in &compose.services {
        let image = service
            .image
            .as_ref()
            .map_or("", |image| base_name(&image.value));
        let Some(proxy) = PROGRAMS
            .caching_proxies
            .iter()
            .find(|it| has(&it.images, image))
        else {
            continue;
        };
        let found = mounted(stack, service).find_map(|file| {
            let mut lines = (1..).zip(file.text.0.lines());
            let (number, host, tasks) = lines.find_map(|(number, line)| {
                let (host, tasks) = kept(line, proxy, compose)?;
                Some((number, host, tasks))
            })?;
            (!proxy.for_whole_file || !file.text.0.contains(&proxy.again))
                .then_some((file, number, host, tasks))
        });
        let Some((file, number, host, tasks)) = found else {
            continue;
        };
        let name = &service.name.value;
        let summary = format!(
            "{name} resolves {host} only at startup, but the task addresses change with each update of {}",
            tasks.name.value
        );
        let shown = Evidence::line(
            file,
            number,
            file.text.line(number).unwrap_or_default().trim(),
        );
        out.report(subject(service), summary, shown)
            .confidence(Confidence::Medium)
            .remedy(edit!(
                "stack/resolve-again",
                &file.path,
                name,
                host,
                edit = proxy.fix.replace("NAME", host)
            ));
    }
    Ok(())
}

/// The host in a line that stands for the addresses of tasks, with their service.
fn kept<'a>(
    line: &'a str,
    proxy: &CachingProxy,
    compose: &'a Compose,
) -> Option<(&'a str, &'a StackService)> {
    let (directive, rest) = line.trim().split_once(char::is_whitespace)?;
    if !has(&proxy.directives, directive) || rest.contains('$') || rest.contains(&proxy.again) {
        return None;
    }
    let words = rest
        .split([' ', ';', '/'])
        .map(|word| word.split(':').next().unwrap_or_default());
    words.into_iter().find_map(|host| {
        let of_tasks = host.strip_prefix("tasks.");
        let tasks = compose.services.iter().find(|service| match of_tasks {
            Some(name) => service.is_called(name),
            None => service.dnsrr && service.is_called(host),
        });
        Some((host, tasks?))
    })
}
