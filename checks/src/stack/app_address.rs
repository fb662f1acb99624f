mod nifi_listener;
mod requirement;

use super::{
    file_and_line, is_on_host_network, known_members, parsed_compose, quote_stack_line, subject_of,
};
use requirement::{check_requirement, proposed_hostname};
use swarm_facts::app::{Addressing, HostSetting, Malformed, Setting, version};
use swarm_facts::host_name;
use swarm_facts::stack::Compose;
use swarm_model::apps::stack_app::Member;
use swarm_model::remedies::app_naming::{replace_host, with_host, with_wildcard};
use swarm_model::{CheckContext, CheckResult, Confidence, Findings, Remedy, Severity};

check! {
    /// A clustered program is configured with an address at which its peers do not reach it.
    ///
    /// ## Why it matters
    /// NiFi, ZooKeeper, Kafka and similar programs bind a name and advertise it to their peers. In a stack the name of a
    /// service resolves to its VIP, which no task holds. Binding it fails, and a connection to it reaches a random task. A
    /// wildcard or `localhost` leads each peer to itself. Members with the same identity replace one another. A `hostname`
    /// that is the name of its service resolves to the VIP and to the task, alternately. A program that picks its own
    /// address may pick its ingress address. If peers learn a program's address from its connection, the program must not
    /// connect through a VIP. A NiFi that binds loopback or its hostname does not answer at its published port.
    ///
    /// ## How to fix it
    /// Use one service for each member, or a template such as `{{.Task.Slot}}`. Give each member a unique `hostname` that is not the
    /// name of the service, and use that name in every setting that binds or advertises.
    ///
    /// ## When it is wrong
    /// With `endpoint_mode: dnsrr` the name of a service resolves to its tasks, and nothing is reported for one task.
    ///
    /// Source: moby#30963; NiFi `NiFiProperties.java`; elastic/elasticsearch#49916; redis/redis#6218;
    /// rabbitmq/rabbitmq-server#1454; docker-library/cassandra#168.
    "stack/app-address": Error, "a clustered program is configured with a wrong address";
    healthy "every clustered program is configured with an address that its peers reach";
    needs Stack;
    it predicts;
    for each Cluster: run
}

/// What is wrong with a host that a member binds or advertises.
#[derive(Clone, Copy)]
enum Mistake {
    BindsVip,
    AdvertisesLocalAddress,
    FixedAddress,
    AdvertisesSharedName,
}

/// A "member" is a service that runs a known clustered program, and `member.several` says that it has several tasks.
/// For each one, this checks its hostname, its values, its addresses, the program's own requirements, and its identity.
fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let stack = ctx.snapshot.stack.get()?;
    let compose = parsed_compose(stack)?;
    let members = known_members(stack, compose, out);

    for (index, member) in members.iter().enumerate() {
        check_hostname(member, out);
        if member.program.name == "nifi" {
            nifi_listener::check_mounted_properties(member, out);
        }
        for malformed in &member.config.malformed {
            report_malformed_value(member, malformed, out);
        }
        check_addresses(member, compose, out);
        for requirement in &member.config.requirements {
            check_requirement(requirement, member, &members, compose, out);
        }

        if let Some(setting) = &member.config.identity {
            check_identity_of_replicas(member, setting, out);
            let twin = members
                .iter()
                .take(index)
                .find(|other| share_identity(member, other, setting));
            if let Some(twin) = twin {
                report_shared_identity(member, twin, setting, out);
            }
        }
    }
    Ok(())
}

/// An invalid value, such as one with a second `=` before it.
fn report_malformed_value(member: &Member<'_>, malformed: &Malformed, out: &mut Findings<'_>) {
    let Malformed {
        setting,
        why,
        meant,
        advice,
    } = malformed;
    let name = &setting.name;
    let value = &setting.value;
    // `meant` is the value that the author probably intended, if that can be guessed.
    let summary = match meant {
        Some(_) => {
            format!(
                "{} is configured with {name}={value}, which is not a valid value",
                member.name()
            )
        }
        None => format!("{} {why} ({setting})", member.name()),
    };
    out.report(
        subject_of(member.service),
        summary,
        member.evidence(setting),
    )
    .remedy(edit!(
        "stack/correct-setting",
        &member.file_of(setting),
        name,
        edit = advice
    ));
}

/// Reports only the first problem: a client cannot connect, a client is redirected to itself, or there is a [`Mistake`].
fn check_addresses(member: &Member<'_>, compose: &Compose, out: &mut Findings<'_>) {
    let service = member.service;
    let name = member.name();
    if let Some((host, client)) = find_client_of_loopback_listener(member, compose) {
        let summary = format!(
            "{client} connects to {name}, which listens only on {} inside its container ({})",
            host.host, host.setting
        );

        out.report(subject_of(service), summary, member.evidence(&host.setting))
            .remedy(edit!(
                "stack/listen-by-setting",
                &member.file_of(&host.setting),
                name,
                setting = host.setting.name,
                value = replace_host(&host.setting.value, &host.host, "0.0.0.0")
            ));
        return;
    }

    // For a member with peers, `find_mistake` judges the advertised address. A single listed peer may be the member itself.
    let is_standalone = !member.several && member.config.peers.len() < 2;
    if let Some((host, client)) = find_client_redirected_to_itself(member, compose)
        && is_standalone
    {
        let summary = format!(
            "{name} advertises {} ({}): {client} is redirected there and connects to itself",
            host.host, host.setting
        );

        out.report(subject_of(service), summary, member.evidence(&host.setting))
            .remedy(edit!(
                "stack/advertise-service-name",
                &member.file_of(&host.setting),
                name,
                setting = host.setting.name,
                value = replace_host(&host.setting.value, &host.host, name)
            ));
        return;
    }

    if let Some((host, mistake)) = find_mistake(member) {
        out.report(
            subject_of(service),
            summarize(mistake, host, name),
            member.evidence(&host.setting),
        )
        .with(quote_stack_line(member.stack, service.name.line))
        .remedy(correct_host(member, host));
    } else if member.program.name == "nifi" && !is_on_host_network(service, compose) {
        nifi_listener::check(member, out);
    }
}

fn bound_hosts<'m>(member: &'m Member<'_>) -> impl Iterator<Item = &'m HostSetting> {
    member
        .config
        .endpoints
        .iter()
        .filter_map(|endpoint| endpoint.bind.as_ref())
}

fn hosts_advertised_to_peers<'m>(member: &'m Member<'_>) -> impl Iterator<Item = &'m HostSetting> {
    let has_peers = member.config.clustered || member.several;
    let endpoints = if has_peers {
        &member.config.endpoints[..]
    } else {
        &[]
    };
    endpoints
        .iter()
        .filter_map(|endpoint| endpoint.advertise.as_ref())
}

fn is_loopback(host: &HostSetting) -> bool {
    host_name::is_loopback(&host.host)
}

fn is_loopback_or_wildcard(host: &HostSetting) -> bool {
    is_loopback(host) || matches!(host.host.as_str(), "0.0.0.0" | "::")
}

/// A name of the service resolves to its VIP, unless it has none (`dnsrr`) or the name is also the task's hostname.
fn resolves_to_own_vip(host: &str, member: &Member<'_>) -> bool {
    let service = member.service;
    let is_hostname = service
        .hostname
        .as_ref()
        .is_some_and(|hostname| host_name::is_same(&hostname.value, host));
    !service.dnsrr && service.is_called(host) && !is_hostname
}

fn find_mistake<'m>(member: &'m Member<'_>) -> Option<(&'m HostSetting, Mistake)> {
    let service = member.service;
    if let Some(host) = bound_hosts(member).find(|host| resolves_to_own_vip(&host.host, member)) {
        return Some((host, Mistake::BindsVip));
    }
    if let Some(host) = hosts_advertised_to_peers(member).find(|host| is_loopback_or_wildcard(host))
    {
        return Some((host, Mistake::AdvertisesLocalAddress));
    }

    for host in bound_hosts(member).chain(hosts_advertised_to_peers(member)) {
        if service
            .fixed_addresses
            .iter()
            .any(|address| address.value == host.host)
        {
            return Some((host, Mistake::FixedAddress));
        }
    }

    // A name is shared only if there are several tasks. The hosts that ZooKeeper advertises are the other servers of its
    // list, and not its own entry.
    if !member.several || member.program.name == "zookeeper" {
        return None;
    }
    let host = hosts_advertised_to_peers(member)
        .find(|host| service.is_called(host.host.strip_prefix("tasks.").unwrap_or(&host.host)))?;
    Some((host, Mistake::AdvertisesSharedName))
}

fn summarize(mistake: Mistake, host: &HostSetting, name: &str) -> String {
    let (lead, consequence) = match mistake {
        Mistake::BindsVip => (
            format!("{name} is configured to listen on"),
            "but that name resolves to the VIP, which the task cannot bind",
        ),
        Mistake::AdvertisesLocalAddress => (
            format!("{name} is configured to advertise"),
            "so its peers connect to themselves instead",
        ),
        Mistake::FixedAddress => (
            format!("{name} is configured with"),
            "but swarm ignores fixed addresses and assigns another one",
        ),
        Mistake::AdvertisesSharedName => (
            format!("all tasks of {name} are configured to advertise"),
            "but that name reaches a random task",
        ),
    };
    format!("{lead} {} ({}), {consequence}", host.host, host.setting)
}

/// Proposes the correction that the program accepts: a wildcard, an option that finds its IP address, or a unique hostname.
fn correct_host(member: &Member<'_>, host: &HostSetting) -> Remedy {
    let name = member.name();
    let file = member.file_of(&host.setting);
    let setting = &host.setting.name;

    // No other ZooKeeper reads a server's own entry in its list, so that entry may be a wildcard.
    if member.program.name == "zookeeper" {
        let entry = &host.setting.value;
        let wild = replace_host(entry, &host.host, "0.0.0.0");
        return edit!("stack/listen-for-peers", &file, name, setting, entry, wild);
    }

    let is_bound = bound_hosts(member).any(|bound| bound.setting == host.setting);
    // Such a program accepts a hostname only in what it advertises, so it has to bind the wildcard.
    if member.config.addressing == Addressing::AdvertisedNames && is_bound {
        return edit!(
            "stack/listen-urls",
            &file,
            name,
            setting,
            value = with_wildcard(host),
            program = member.program.title
        );
    }
    // Only a program that accepts no hostname at all has this option.
    if let Some(option) = member.config.addressing.option() {
        return edit!("stack/find-own-address", &file, name, option);
    }

    // All settings with the same host have to change.
    let hostname = proposed_hostname(member);
    let mut changes: Vec<String> = Vec::new();
    for other in bound_hosts(member)
        .chain(hosts_advertised_to_peers(member))
        .filter(|other| other.host == host.host)
    {
        let change = format!("{}={}", other.setting.name, with_host(other, &hostname));
        if !changes.contains(&change) {
            changes.push(change);
        }
    }
    edit!(
        "stack/unique-hostname-in-settings",
        &file,
        name,
        settings = changes.join(" and "),
        hostname
    )
}

/// Finds another service of the stack that is configured with `MEMBER:PORT`.
fn find_client<'m>(member: &Member<'_>, compose: &'m Compose, port: u16) -> Option<&'m str> {
    let name = member.name();
    let address = format!("{name}:{port}");
    for other in compose
        .services
        .iter()
        .filter(|other| other.name.value != name)
    {
        let values = other.env.values().map(|value| &value.value);
        if values
            .chain(&other.command)
            .any(|text| contains_address(text, &address))
        {
            return Some(&other.name.value);
        }
    }
    None
}

/// `db:80` is neither in `mydb:80` nor in `db:8080`.
fn contains_address(text: &str, address: &str) -> bool {
    text.match_indices(address).any(|(start, _)| {
        let has_longer_name = text[..start]
            .ends_with(|char: char| char.is_ascii_alphanumeric() || "-_.".contains(char));
        let has_longer_port =
            text[start + address.len()..].starts_with(|char: char| char.is_ascii_digit());
        !has_longer_name && !has_longer_port
    })
}

/// Finds a client of a port for which the member advertises a loopback or wildcard address.
fn find_client_redirected_to_itself<'m>(
    member: &'m Member<'_>,
    compose: &'m Compose,
) -> Option<(&'m HostSetting, &'m str)> {
    member.config.endpoints.iter().find_map(|endpoint| {
        let host = endpoint
            .advertise
            .as_ref()
            .filter(|host| is_loopback_or_wildcard(host))?;
        Some((host, find_client(member, compose, endpoint.port?)?))
    })
}

/// Finds a client of a port on which the member listens only at a loopback address.
fn find_client_of_loopback_listener<'m>(
    member: &'m Member<'_>,
    compose: &'m Compose,
) -> Option<(&'m HostSetting, &'m str)> {
    member.config.endpoints.iter().find_map(|endpoint| {
        let host = endpoint.bind.as_ref().filter(|host| is_loopback(host))?;
        let on_same_port = member
            .config
            .endpoints
            .iter()
            .filter(|other| other.port == endpoint.port);
        let is_only_on_loopback = on_same_port
            .filter_map(|other| other.bind.as_ref())
            .all(is_loopback);
        if !is_only_on_loopback {
            return None;
        }
        Some((host, find_client(member, compose, endpoint.port?)?))
    })
}

/// Swarm expands a template such as `{{.Task.Slot}}` for each task, so the value may differ between tasks.
fn has_template(value: &str) -> bool {
    value.contains("{{")
}

/// Reports a service whose tasks form a cluster and all get the same identity, such as a broker ID.
fn check_identity_of_replicas(member: &Member<'_>, setting: &Setting, out: &mut Findings<'_>) {
    let service = member.service;
    let name = member.name();
    let clustered = member.config.clustered && member.several;
    if !clustered || has_template(&setting.value) {
        return;
    }

    let summary = format!(
        "all tasks of {name} are configured with {}={}",
        setting.name, setting.value
    );
    out.report(subject_of(service), summary, member.evidence(setting))
        .remedy(edit!(
            "stack/identity-for-each-task",
            &member.file_of(setting),
            name,
            edit = advise_unique_identity(member, setting)
        ));
}

fn advise_unique_identity(member: &Member<'_>, setting: &Setting) -> String {
    let is_number = setting.value.parse::<u32>().is_ok();
    let advice = if member.service.global {
        // The tasks of a global service have no slot number.
        "define one service for each member, with a unique value".to_owned()
    } else if is_number {
        format!("set {}: \"{{{{.Task.Slot}}}}\"", setting.name)
    } else {
        format!(
            "set {}: \"{}-{{{{.Task.Slot}}}}\"",
            setting.name, setting.value
        )
    };

    // A list of quorum voters, such as Kafka's, repeats the numeric IDs, so it has to change too.
    let voters = member
        .settings
        .entries
        .iter()
        .find(|entry| entry.name.to_uppercase().contains("QUORUM"));
    match voters {
        Some(voters) if is_number => format!("{advice}, and list each of them in {}", voters.name),
        _ => advice,
    }
}

/// Whether two members of one cluster have the same identity, and so replace each other.
fn share_identity(member: &Member<'_>, other: &Member<'_>, setting: &Setting) -> bool {
    // Without a list of peers, nothing shows that the two belong to different clusters.
    let in_same_cluster = member.config.peers.is_empty()
        || other.config.peers.is_empty()
        || member
            .config
            .peers
            .iter()
            .any(|peer| other.config.peers.contains(peer));
    let has_same_identity =
        other.config.identity.as_ref().is_some_and(|identity| {
            identity.name == setting.name && identity.value == setting.value
        });
    let clustered = member.config.clustered && other.config.clustered;

    member.program.name == other.program.name
        && clustered
        && has_same_identity
        && in_same_cluster
        && !has_template(&setting.value)
}

fn report_shared_identity(
    member: &Member<'_>,
    twin: &Member<'_>,
    setting: &Setting,
    out: &mut Findings<'_>,
) {
    let summary = format!(
        "{} and {} are both configured with {}={}",
        twin.name(),
        member.name(),
        setting.name,
        setting.value
    );
    let twin_setting = twin.config.identity.as_ref().unwrap_or(setting);
    out.report(
        subject_of(member.service),
        summary,
        member.evidence(setting),
    )
    .with(twin.evidence(twin_setting))
    .remedy(edit!(
        "stack/unique-identity",
        &member.file_of(setting),
        name = member.name(),
        setting = setting.name
    ));
}

/// The severity of a hostname that equals the service name, and so resolves to both the VIP and the task.
/// With a single task, both addresses lead to that task as long as the VIP works, so this is at most a warning.
fn severity_of_service_name(member: &Member<'_>) -> Option<Severity> {
    if member.program.name != "zookeeper" {
        return Some(Severity::Info);
    }
    // The documentation of the ZooKeeper image uses the service name as the hostname. But ensembles of 3.4
    // failed to form with such hostnames (31z4/zookeeper-docker#35).
    let version = version(&member.service.image.as_ref()?.value)?;
    (version < (3, 5)).then_some(Severity::Warning)
}

/// Reports a hostname that several tasks share, or that is also the name of the service.
fn check_hostname(member: &Member<'_>, out: &mut Findings<'_>) {
    let stack = member.stack;
    let service = member.service;
    let name = member.name();
    let Some(hostname) = &service.hostname else {
        return;
    };
    let is_shared = member.several && !has_template(&hostname.value);
    let binds_service_name = host_name::is_same(&hostname.value, name)
        && !service.dnsrr
        && bound_hosts(member).any(|host| host_name::is_same(&host.host, name));
    let evidence = quote_stack_line(stack, hostname.line);

    let finding = if is_shared {
        let summary = format!("all tasks of {name} have the hostname {}", hostname.value);
        out.report(subject_of(service), summary, evidence)
    } else if binds_service_name && let Some(severity) = severity_of_service_name(member) {
        let summary = format!(
            "the hostname of {name} is also its service name, so peers resolve it to the VIP or to the task at random"
        );
        out.report(subject_of(service), summary, evidence)
            .severity(severity)
            .confidence(Confidence::Medium)
    } else {
        return;
    };

    finding.remedy(edit!(
        "stack/unique-hostname",
        &file_and_line(stack, hostname.line),
        name,
        hostname = proposed_hostname(member)
    ));
}
