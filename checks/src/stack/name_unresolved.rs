use super::{
    file_and_line, is_offline, known_members, network_keys, parsed_compose, quote_stack_line,
    subject_of,
};
use std::collections::BTreeMap;
use swarm_facts::Sourced;
use swarm_facts::app::Setting;
use swarm_facts::host_name::normalized;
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
    /// share no network do not find each other, and `tasks.NAME` resolves only if NAME is the name of a service. A
    /// clustered program keeps waiting for a member whose name does not exist. A log driver runs in the engine, outside of all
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

/// A host in the environment or the command of a service.
struct ConfiguredHost<'a> {
    /// The name of the variable, or "command".
    place: &'a str,
    host: &'a str,
    line_number: u32,
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let stack = ctx.snapshot.stack.get()?;
    let compose = parsed_compose(stack)?;

    let names = Names::of(compose);
    for service in &compose.services {
        check_configured_hosts(stack, service, &names, out);
    }
    for service in &compose.services {
        check_log_server(stack, service, compose, out);
    }
    for member in known_members(stack, compose, out) {
        check_peers(&member, compose, out);
    }
    Ok(())
}

/// Reports the first host that the service will not resolve.
fn check_configured_hosts(
    stack: &Sourced<Stack>,
    service: &StackService,
    names: &Names<'_>,
    out: &mut Findings<'_>,
) {
    let compose = names.compose;
    // A task on the host network asks the node's DNS servers, and Traefik's `storeconfig` only stores its options.
    if network_keys(service).contains(&"host") || only_stores_settings(service.command.iter()) {
        return;
    }
    let hosts = configured_hosts(service);
    let found = hosts
        .iter()
        .find_map(|configured| Some((configured, find_problem(service, configured.host, names)?)));
    let Some((configured, problem)) = found else {
        return;
    };
    let ConfiguredHost {
        place,
        host,
        line_number,
    } = *configured;

    let name = &service.name.value;
    let file = file_and_line(stack, line_number);
    let (reason, remedy) = match problem {
        Problem::NoSharedNetwork(other) => {
            let theirs = network_keys(other).join(", ");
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

    let summary = format!("{name} connects to {host} ({place}), {reason}");
    let finding = out.report(
        subject_of(service),
        summary,
        quote_stack_line(stack, line_number),
    );
    finding.remedy(remedy);
    // On an external network, a service of another stack may have the name.
    if !has_only_stack_networks(service, compose) {
        finding.confidence(Confidence::Medium);
        if is_offline(stack) {
            finding.severity(swarm_model::Severity::Warning);
        }
    }
}

/// A log driver runs in the engine, which asks the node's DNS servers and so cannot resolve a service.
fn check_log_server(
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

    let name = &service.name.value;
    let host = &server.value.host;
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
    out.report(
        subject_of(service),
        summary,
        quote_stack_line(stack, server.line),
    )
    .confidence(Confidence::Medium)
    .remedy(edit!(
        "stack/log-to-published-port",
        &file_and_line(stack, server.line),
        name,
        edit = text
    ));
}

/// Reports a peer of a clustered program if no service of the stack has that name.
fn check_peers(member: &Member<'_>, compose: &Compose, out: &mut Findings<'_>) {
    let service = member.service;
    let name = member.name();
    // On an external network or the host network, something outside the stack may have the name.
    if !has_only_stack_networks(service, compose) || network_keys(service).contains(&"host") {
        return;
    }

    let absent = member
        .config
        .peers
        .iter()
        .filter(|host| could_be_service_name(host))
        .find(|host| !compose.services.iter().any(|other| answers_to(other, host)));
    let Some(host) = absent else {
        return;
    };
    let names_host = |setting: &&Setting| setting.value.contains(host.as_str());
    let Some(setting) = member.settings.entries.iter().find(names_host) else {
        return;
    };

    let summary = format!(
        "{name} is configured with {host} ({setting}), but no service in the stack has that name"
    );
    out.report(subject_of(service), summary, member.evidence(setting))
        .confidence(Confidence::Medium)
        .remedy(edit!(
            "stack/correct-name",
            &member.file_of(setting),
            host,
            name,
            setting = setting.name
        ));
}

/// Rules out domain names, IP addresses, and values with a variable, a template or a redacted part.
fn could_be_service_name(host: &str) -> bool {
    !host.is_empty()
        && !host.contains(['.', ':', '$', '{', '*'])
        && !host.eq_ignore_ascii_case("localhost")
}

/// A template in the hostname matches any text.
fn matches_hostname(name: &str, hostname: &str) -> bool {
    match (hostname.split_once("{{"), hostname.rsplit_once("}}")) {
        (Some((before, _)), Some((_, after))) => name.starts_with(before) && name.ends_with(after),
        _ => hostname == name,
    }
}

/// Whether the name is the service's own, an alias, its hostname, its full name (`STACK_NAME`), or in its `extra_hosts`.
fn answers_to(service: &StackService, name: &str) -> bool {
    service.is_called(name)
        || service
            .hostname
            .as_ref()
            .is_some_and(|hostname| matches_hostname(name, &hostname.value))
        || name.ends_with(&format!("_{}", service.name.value))
        || service.hosts.iter().any(|host| host == name)
}

/// Why a name does not resolve.
enum Problem<'a> {
    /// The service with this name is on other networks.
    NoSharedNetwork(&'a StackService),
    /// No service has the name after `tasks.`. The value is the service that was probably meant.
    NoService(Option<&'a StackService>),
}

fn configured_hosts(service: &StackService) -> Vec<ConfiguredHost<'_>> {
    let mut hosts = Vec::new();
    for (variable, value) in &service.env {
        for host in hosts_in(variable, &value.value) {
            hosts.push(ConfiguredHost {
                place: variable,
                host,
                line_number: value.line,
            });
        }
    }
    for url in service.command.iter().filter(|word| word.contains("://")) {
        // A word of the command has no variable name, so only its URL can show a host.
        for host in hosts_in("", url) {
            hosts.push(ConfiguredHost {
                place: "command",
                host,
                line_number: service.name.line,
            });
        }
    }
    hosts
}

/// A name that a service of the stack has must be on a shared network. Any other name may be an outside host,
/// so it is a problem only in the form `tasks.NAME`.
fn find_problem<'a>(service: &StackService, host: &str, names: &Names<'a>) -> Option<Problem<'a>> {
    let compose = names.compose;
    let after_tasks_prefix = host.strip_prefix("tasks.");
    let name = after_tasks_prefix.unwrap_or(host);

    let servers = names
        .services
        .get(&normalized(name))
        .map_or(&[][..], Vec::as_slice);
    if let Some(first) = servers.first() {
        let is_fine =
            shares_network(service, servers) || writes_config_for_client(service, servers, compose);
        return if is_fine {
            None
        } else {
            Some(Problem::NoSharedNetwork(first))
        };
    }

    after_tasks_prefix?;
    // The full name of a service begins with the name of its stack.
    let is_full_name = compose
        .services
        .iter()
        .any(|other| name.ends_with(&format!("_{}", other.name.value)));
    // A name with a domain, a variable or a template cannot be judged, and another stack may share an external network.
    let may_exist = is_full_name
        || name.contains(['.', '$', '{'])
        || !has_only_stack_networks(service, compose);
    if may_exist {
        return None;
    }

    let has_similar_name =
        |other: &&StackService| other.name.value.contains(name) || name.contains(&other.name.value);
    Some(Problem::NoService(
        compose.services.iter().find(has_similar_name),
    ))
}

/// The services of a stack, by their names, aliases and hostnames.
struct Names<'a> {
    compose: &'a Compose,
    services: BTreeMap<String, Vec<&'a StackService>>,
}

impl<'a> Names<'a> {
    fn of(compose: &'a Compose) -> Self {
        let mut services = BTreeMap::<_, Vec<_>>::new();
        for service in &compose.services {
            let hostname = service.hostname.iter().map(|it| &it.value);
            for name in service
                .aliases
                .iter()
                .chain(hostname)
                .chain([&service.name.value])
            {
                services.entry(normalized(name)).or_default().push(service);
            }
        }
        Self { compose, services }
    }
}

fn shares_network(client: &StackService, servers: &[&StackService]) -> bool {
    let client_networks = network_keys(client);
    servers
        .iter()
        .flat_map(|server| network_keys(server))
        .any(|network| client_networks.contains(&network))
}

/// A service without a network may only be writing a configuration into a volume, for another service that does connect.
fn writes_config_for_client(
    service: &StackService,
    servers: &[&StackService],
    compose: &Compose,
) -> bool {
    service.networks().next().is_none()
        && compose
            .services
            .iter()
            .any(|reader| shares_volume(service, reader) && shares_network(reader, servers))
}

fn shares_volume(service: &StackService, other: &StackService) -> bool {
    let mut volumes = service
        .mounts
        .iter()
        .map(|mount| &mount.value)
        .filter(|mount| !mount.bind && !mount.source.is_empty());
    volumes.any(|volume| {
        other
            .mounts
            .iter()
            .any(|mount| mount.value.source == volume.source)
    })
}

/// Whether only services of this stack are on its networks.
fn has_only_stack_networks(service: &StackService, compose: &Compose) -> bool {
    !network_keys(service)
        .iter()
        .any(|key| is_external_network(key, compose))
}

fn is_external_network(key: &str, compose: &Compose) -> bool {
    compose.resources.iter().any(|resource| {
        resource.kind == Kind::Network && resource.external && resource.key.value == key
    })
}
