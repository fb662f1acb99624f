use super::{image_of, parsed_compose, subject_of};
use swarm_catalogue::programs::{CachingProxy, PROGRAMS, contains_word};
use swarm_facts::stack::{Compose, StackService};
use swarm_model::apps::stack_app::readable_mounted_files;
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
    /// Make the proxy keep querying the embedded DNS server. For nginx, use `resolver 127.0.0.11` and put the upstream in a
    /// variable. For HAProxy, add a `resolvers` section. Or use the name of a service with a VIP, because the VIP does not
    /// change.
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

/// A line of a proxy's configuration with a host that resolves to the addresses of tasks.
struct CachedHost<'a> {
    line_number: u32,
    host: &'a str,
    backend: &'a StackService,
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let stack = ctx.snapshot.stack.get()?;
    let compose = parsed_compose(stack)?;

    for service in &compose.services {
        let image = base_name(image_of(service));
        let Some(proxy) = PROGRAMS
            .caching_proxies
            .iter()
            .find(|proxy| contains_word(&proxy.images, image))
        else {
            continue;
        };
        let found = readable_mounted_files(stack, service)
            .find_map(|file| Some((file, find_cached_host(&file.text.0, proxy, compose)?)));
        let Some((file, cached)) = found else {
            continue;
        };
        let CachedHost {
            line_number,
            host,
            backend,
        } = cached;

        let name = &service.name.value;
        let summary = format!(
            "{name} resolves {host} only at startup, but the task addresses change with each update of {}",
            backend.name.value
        );
        let evidence = Evidence::line(
            file,
            line_number,
            file.text.line(line_number).unwrap_or_default().trim(),
        );
        out.report(subject_of(service), summary, evidence)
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

fn find_cached_host<'a>(
    config: &'a str,
    proxy: &CachingProxy,
    compose: &'a Compose,
) -> Option<CachedHost<'a>> {
    // `proxy.again` is the keyword that makes the proxy resolve names again. In some proxies, one use covers the whole file.
    if proxy.for_whole_file && config.contains(&proxy.again) {
        return None;
    }

    for (line_number, line) in (1..).zip(config.lines()) {
        for host in hosts_resolved_once(line, proxy) {
            if let Some(backend) = service_with_task_addresses(host, compose) {
                return Some(CachedHost {
                    line_number,
                    host,
                    backend,
                });
            }
        }
    }
    None
}

fn hosts_resolved_once<'a>(line: &'a str, proxy: &CachingProxy) -> Vec<&'a str> {
    let Some((directive, rest)) = line.trim().split_once(char::is_whitespace) else {
        return Vec::new();
    };
    // A `$` marks a variable, which nginx resolves at run time.
    let is_resolved_again = rest.contains('$') || rest.contains(&proxy.again);
    if !contains_word(&proxy.directives, directive) || is_resolved_again {
        return Vec::new();
    }

    // Every word is a candidate: `http://tasks.api:80/v1;` gives `http`, `tasks.api` and `v1`.
    rest.split([' ', ';', '/'])
        .map(|word| word.split(':').next().unwrap_or_default())
        .collect()
}

/// `tasks.NAME`, and the name of a service without a VIP, resolve to the addresses of its tasks.
fn service_with_task_addresses<'a>(host: &str, compose: &'a Compose) -> Option<&'a StackService> {
    compose
        .services
        .iter()
        .find(|service| match host.strip_prefix("tasks.") {
            Some(name) => service.is_called(name),
            None => service.dnsrr && service.is_called(host),
        })
}
