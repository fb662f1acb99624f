use super::{file_and_line, parsed_compose, quote_stack_line, subject_of};
use swarm_facts::stack::StackService;
use swarm_model::apps::configured_hosts::contains_host;
use swarm_model::{CheckContext, CheckResult, Findings};

check! {
    /// The health check of a service connects to the service by its own name.
    ///
    /// ## Why it matters
    /// Swarm publishes the name of a service only while a task of it is healthy. A health check that needs the name never
    /// succeeds: each lookup ends with NXDOMAIN, and the engine kills the containers again and again. A start period does not
    /// help. With `docker compose` the same check works.
    ///
    /// ## How to fix it
    /// Let the health check connect to 127.0.0.1.
    ///
    /// ## When it is wrong
    /// The name is in the hosts file of the image.
    ///
    /// Source: moby#35451; moby `daemon/cluster/executor/container/controller.go`, `Start`.
    "stack/health-check-deadlock": Error, "a health check needs a name that exists only while the service is healthy";
    healthy "no health check of the stack needs the name of its own service";
    needs Stack;
    it predicts;
    for each Cluster: run
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let stack = ctx.snapshot.stack.get()?;
    for service in &parsed_compose(stack)?.services {
        let Some(test) = &service.health_test else {
            continue;
        };
        let name = &service.name.value;
        let mut names = std::iter::once(name)
            .chain(&service.aliases)
            .filter(|host| !is_in_hosts_file(host, service));
        let Some(host) = names.find(|host| connects_to(&test.value, host)) else {
            continue;
        };

        let summary = format!(
            "{name} never becomes healthy: its health check connects to {host}, a name that exists only while a task is healthy"
        );
        out.report(
            subject_of(service),
            summary,
            quote_stack_line(stack, test.line),
        )
        .remedy(edit!(
            "stack/health-check-at-loopback",
            &file_and_line(stack, test.line),
            name,
            host
        ));
    }
    Ok(())
}

/// The hosts file of a task has its hostname and `extra_hosts`, so these names resolve without DNS.
fn is_in_hosts_file(host: &String, service: &StackService) -> bool {
    service.hosts.contains(host)
        || service
            .hostname
            .as_ref()
            .is_some_and(|hostname| hostname.value == *host)
}

fn connects_to(command: &str, host: &str) -> bool {
    let mut previous = "";
    for word in command.split_whitespace() {
        // A name in the query of a URL, as in `/?from=db`, is not connected to.
        let without_query = word.split('?').next().unwrap_or_default();
        // `tasks.NAME` cannot be the name of a program, so it counts anywhere in the command.
        let names_tasks = contains_host(without_query, &format!("tasks.{host}"));
        if names_tasks || (is_address(word, previous) && contains_host(without_query, host)) {
            return true;
        }
        previous = word;
    }
    false
}

/// A bare word may be the name of a program. So a host counts only in a URL, before a port, or after a word that takes a host.
fn is_address(word: &str, previous: &str) -> bool {
    let has_port = word
        .split(':')
        .skip(1)
        .any(|rest| rest.starts_with(|char: char| char.is_ascii_digit()));
    let is_host_argument = matches!(
        previous,
        "-h" | "--host" | "-host" | "nc" | "-z" | "ping" | "nslookup"
    );
    word.contains("://") || has_port || word.starts_with("--host=") || is_host_argument
}

#[cfg(test)]
mod tests {
    use super::connects_to;

    #[test]
    fn a_host_is_no_program() {
        for command in [
            "CMD-SHELL curl -sf http://db:8083/connectors || exit 1",
            "CMD pg_isready -h db",
            "nc -z db 5432",
            "wget -q tasks.db/health",
        ] {
            assert!(connects_to(command, "db"), "{command}");
        }
        for command in [
            "CMD db --eval 1",
            "curl http://localhost/db",
            "pg_isready -U db",
            "CMD-SHELL curl http://127.0.0.1:80",
            "wget -q http://127.0.0.1/?from=db",
        ] {
            assert!(!connects_to(command, "db"), "{command}");
        }
    }
}
