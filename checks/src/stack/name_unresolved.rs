use super::{compose, file_and_line, if_deployable, line, members, subject};
use swarm_facts::Sourced;
use swarm_facts::app::Setting;
use swarm_facts::stack::{Compose, Kind, Stack, StackService};
use swarm_model::apps::configured_hosts::hosts_in;
use swarm_model::apps::stack_app::Member;
use swarm_model::apps::traefik::only_stores_settings;
use swarm_model::{CheckContext, CheckResult, Confidence, Findings};

check! {
    /// A service of the stack is configured with a name that it will not resolve.
    ///
    /// ## Why it matters
    /// The name of a service resolves only on the networks that the service is attached to. Two services of one stack that
    /// share no network do not find each other, and `tasks.NAME` resolves only where NAME is the name of a service. A
    /// clustered program waits without end for a member whose name nothing has. A log driver runs in the engine, outside of all
    /// networks of the stack, and resolves no service at all.
    ///
    /// ## How to fix it
    /// Attach both services to one network, or correct the name.
    ///
    /// ## When it is wrong
    /// A host outside the swarm has the same name.
    ///
    /// Source: Docker docs, "Use swarm mode networking"; portainer/portainer#1891;
    /// docker-archive/for-aws#133.
    "stack/name-unresolved": Error, "a service is configured with a name that it will not resolve";
    healthy "every service resolves the names of the services it is configured with";
    needs Stack;
    it predicts;
    for each Cluster: run
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let stack = ctx.snapshot.stack.get()?;
    let compose = compose(stack)?;
    for service in &compose.services {
        let networks = networks(service);
        if networks.contains(&"host") || only_stores_settings(service.command.iter()) {
            continue;
        }
        let Some((place, host, number, problem)) =
            configured(service)
                .into_iter()
                .find_map(|(place, host, number)| {
                    Some((place, host, number, problem(service, host, compose)?))
                })
        else {
            continue;
        };
        let name = &service.name.value;
        let file = file_and_line(stack, number);
        let (what, remedy) = match problem {
            Problem::Apart(other) => {
                let theirs = self::networks(other).join(", ");
                let other = &other.name.value;
                (
                    format!("but they share no network: {other} is on {theirs}"),
                    edit!("stack/share-network", &file, name, other),
                )
            }
            Problem::NoService(meant) => {
                let remedy = match meant {
                    Some(meant) => {
                        edit!(
                            "stack/tasks-of-meant-service",
                            &file,
                            name,
                            host,
                            meant = meant.name.value
                        )
                    }
                    None => edit!("stack/tasks-of-a-service", &file, name, host),
                };
                (
                    "but no service on its networks has that name".to_owned(),
                    remedy,
                )
            }
        };
        let summary = format!("{name} connects to {host} ({place}), {what}");
        let finding = out.report(subject(service), summary, line(stack, number));
        finding.remedy(remedy);
        // On an external network, a service of another stack may have the name.
        if !is_closed(service, compose) {
            finding
                .confidence(Confidence::Medium)
                .severity(if_deployable(stack));
        }
    }
    compose
        .services
        .iter()
        .for_each(|service| log_server(stack, service, compose, out));
    members(stack, compose, out)
        .iter()
        .for_each(|member| absent_peer(member, compose, out));
    Ok(())
}

/// A log driver that sends to a service: the engine connects, and it asks the DNS servers of its node.
fn log_server(
    stack: &Sourced<Stack>,
    service: &StackService,
    compose: &Compose,
    out: &mut Findings<'_>,
) {
    let Some(server) = &service.log_server else {
        return;
    };
    let Some(other) = compose
        .services
        .iter()
        .find(|other| other.is_called(&server.value.host))
    else {
        return;
    };
    let (name, host) = (&service.name.value, &server.value.host);
    let port = other.ports.first().and_then(|port| port.value.published);
    let text = match port {
        Some(port) => {
            format!(
                "write 127.0.0.1 instead of {host}, with the port that {host} publishes ({port})"
            )
        }
        None => format!("write 127.0.0.1 instead of {host}, and publish the port of {host}"),
    };
    let summary = format!(
        "the log driver of {name} sends to {host}, but the engine cannot resolve service names: the tasks of {name} do not start, \
         or their messages are lost"
    );
    out.report(subject(service), summary, line(stack, server.line))
        .confidence(Confidence::Medium)
        .remedy(edit!(
            "stack/log-to-published-port",
            &file_and_line(stack, server.line),
            name,
            edit = text
        ));
}

/// A member of its cluster, or of the cluster that it needs, whose name no service of the stack has.
fn absent_peer(member: &Member<'_>, compose: &Compose, out: &mut Findings<'_>) {
    let (service, name) = (member.service, member.name());
    if !is_closed(service, compose) || networks(service).contains(&"host") {
        return;
    }
    let is_absent = |host: &&String| {
        let is_plain =
            !host.contains(['.', ':', '$', '{', '*']) && !host.eq_ignore_ascii_case("localhost");
        is_plain
            && !host.is_empty()
            && !compose.services.iter().any(|other| answers_to(other, host))
    };
    let Some(host) = member.config.peers.iter().find(is_absent) else {
        return;
    };
    let names_it = |setting: &&Setting| setting.value.contains(host.as_str());
    let Some(setting) = member.settings.entries.iter().find(names_it) else {
        return;
    };
    let summary = format!(
        "{name} is configured with {host} ({setting}), but no service in the stack has that name"
    );
    out.report(subject(service), summary, member.evidence(setting))
        .confidence(Confidence::Medium)
        .remedy(edit!(
            "stack/correct-name",
            &member.file_of(setting),
            host,
            name,
            setting = setting.name
        ));
}

/// Whether a service, or a task of it, has the name.
fn answers_to(service: &StackService, name: &str) -> bool {
    let is_hostname = |hostname: &str| match (hostname.split_once("{{"), hostname.rsplit_once("}}"))
    {
        (Some((before, _)), Some((_, after))) => name.starts_with(before) && name.ends_with(after),
        _ => hostname == name,
    };
    service.is_called(name)
        || service
            .hostname
            .as_ref()
            .is_some_and(|hostname| is_hostname(&hostname.value))
        || name.ends_with(&format!("_{}", service.name.value))
        || service.hosts.iter().any(|host| host == name)
}

/// Why a name does not resolve.
enum Problem<'a> {
    /// The service with this name is on other networks.
    Apart(&'a StackService),
    /// No service has the name behind `tasks.`; the service that is probably meant.
    NoService(Option<&'a StackService>),
}

/// The hosts in the environment and the command, with their place and line.
fn configured(service: &StackService) -> Vec<(&str, &str, u32)> {
    let env = service.env.iter().flat_map(|(variable, value)| {
        hosts_in(variable, &value.value)
            .into_iter()
            .map(move |host| (variable.as_str(), host, value.line))
    });
    let command = service.command.iter().filter(|word| word.contains("://"));
    let command = command
        .flat_map(|word| hosts_in("", word))
        .map(|host| ("command", host, service.name.line));
    env.chain(command).collect()
}

fn problem<'a>(service: &StackService, host: &str, compose: &'a Compose) -> Option<Problem<'a>> {
    let tasks = host.strip_prefix("tasks.");
    let name = tasks.unwrap_or(host);
    let answers = |other: &&StackService| {
        other.is_called(name)
            || other
                .hostname
                .as_ref()
                .is_some_and(|hostname| hostname.value == name)
    };
    let mut found = compose.services.iter().filter(answers).peekable();
    if let Some(first) = found.peek().copied() {
        let found: Vec<_> = found.collect();
        let reaches = |client: &StackService| {
            let own = networks(client);
            found
                .iter()
                .any(|other| networks(other).iter().any(|network| own.contains(network)))
        };
        // A service without a network may only write the configuration of another one.
        let mut readers = compose
            .services
            .iter()
            .filter(|other| shares_volume(service, other));
        let only_writes = service.networks().next().is_none() && readers.any(reaches);
        let apart = !reaches(service) && !only_writes;
        return apart.then_some(Problem::Apart(first));
    }
    // The full name of a service has that of its stack before it.
    let is_full = compose
        .services
        .iter()
        .any(|other| name.ends_with(&format!("_{}", other.name.value)));
    if tasks.is_none() || is_full || name.contains(['.', '$', '{']) || !is_closed(service, compose)
    {
        return None;
    }
    let alike =
        |other: &&StackService| other.name.value.contains(name) || name.contains(&other.name.value);
    Some(Problem::NoService(compose.services.iter().find(alike)))
}

fn shares_volume(one: &StackService, other: &StackService) -> bool {
    let mut volumes = one
        .mounts
        .iter()
        .map(|mount| &mount.value)
        .filter(|it| !it.bind && !it.source.is_empty());
    volumes.any(|volume| {
        other
            .mounts
            .iter()
            .any(|mount| mount.value.source == volume.source)
    })
}

/// Whether only services of this stack are on its networks.
fn is_closed(service: &StackService, compose: &Compose) -> bool {
    let external = |key: &&str| {
        compose.resources.iter().any(|resource| {
            resource.kind == Kind::Network && resource.external && resource.key.value == **key
        })
    };
    !networks(service).iter().any(external)
}

fn networks(service: &StackService) -> Vec<&str> {
    let named: Vec<&str> = service.networks().collect();
    if named.is_empty() {
        vec!["default"]
    } else {
        named
    }
}
