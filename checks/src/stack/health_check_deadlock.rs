use super::{compose, file_and_line, line, subject};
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
    for service in &compose(stack)?.services {
        let Some(test) = &service.health_test else {
            continue;
        };
        let name = &service.name.value;
        // The hosts file of a task has its hostname and `extra_hosts`.
        let in_hosts_file = |host: &String| {
            service.hosts.contains(host)
                || service
                    .hostname
                    .as_ref()
                    .is_some_and(|own| own.value == *host)
        };
        let mut names = std::iter::once(name)
            .chain(&service.aliases)
            .filter(|host| !in_hosts_file(host));
        let Some(host) = names.find(|host| connects_to(&test.value, host)) else {
            continue;
        };
        let summary = format!(
            "{name} never becomes healthy: its health check connects to {host}, a name that exists only while a task is healthy"
        );
        out.report(subject(service), summary, line(stack, test.line))
            .remedy(edit!(
                "stack/health-check-at-loopback",
                &file_and_line(stack, test.line),
                name,
                host
            ));
    }
    Ok(())
}

/// Whether a command connects to a host. A bare word may be the name of a program, so a host stands in a URL, before a port
/// or behind an option for it.
fn connects_to(command: &str, host: &str) -> bool {
    let words: Vec<&str> = command.split_whitespace().collect();
    let has_port = |word: &str| {
        word.split(':')
            .skip(1)
            .any(|rest| rest.starts_with(|char: char| char.is_ascii_digit()))
    };
    words.iter().enumerate().any(|(at, word)| {
        let before = at
            .checked_sub(1)
            .and_then(|at| words.get(at))
            .copied()
            .unwrap_or_default();
        let is_host = word.contains("://")
            || has_port(word)
            || word.starts_with("--host=")
            || matches!(
                before,
                "-h" | "--host" | "-host" | "nc" | "-z" | "ping" | "nslookup"
            );
        let word = word.split('?').next().unwrap_or_default();
        contains_host(word, &format!("tasks.{host}")) || (is_host && contains_host(word, host))
    })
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
