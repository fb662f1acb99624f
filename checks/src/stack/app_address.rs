use super::requirement::{proposed_hostname, unmet};
use super::{compose, file_and_line, line, members, subject};
use swarm_facts::app::{Addressing, HostSetting, Malformed, Setting, version};
use swarm_facts::stack::Compose;
use swarm_model::apps::stack_app::Member;
use swarm_model::remedies::app_naming::{replace_host, with_host, with_wildcard};
use swarm_model::{CheckContext, CheckResult, Confidence, Findings, Severity};

check! {
    /// A clustered program is configured with an address at which its peers do not reach it.
    ///
    /// ## Why it matters
    /// NiFi, ZooKeeper, Kafka and similar programs bind a name and advertise it to their peers. In a stack the name of
    /// a service resolves to its VIP, which no task holds: binding it fails, and of several tasks any answers there. A
    /// wildcard or `localhost` leads each peer to itself. Members with the same identity replace one another. A
    /// `hostname` that is the name of its service resolves to the VIP and to the task, alternately. A program that picks
    /// its address itself may pick that of the ingress network, and one whose peers take the address of its connection
    /// must not connect through a VIP.
    ///
    /// ## How to fix it
    /// One service for each member, or a template such as `{{.Task.Slot}}`, with a unique `hostname` that is not the name
    /// of the service, and that name in every setting that binds or advertises.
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

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let stack = ctx.snapshot.stack.get()?;
    let compose = compose(stack)?;
    let members = members(stack, compose, out);
    for (at, member) in members.iter().enumerate() {
        hostname(member, out);
        for wrong in &member.config.malformed {
            malformed(member, wrong, out);
        }
        addresses(member, compose, out);
        for requirement in &member.config.requirements {
            unmet(requirement, member, &members, compose, out);
        }
        if let Some(setting) = &member.config.identity {
            repeated(member, setting, out);
            let twin = members
                .iter()
                .take(at)
                .find(|other| are_twins(member, other, setting));
            if let Some(twin) = twin {
                shared(member, twin, setting, out);
            }
        }
    }
    Ok(())
}

/// An invalid value, such as one with a second `=` before it.
fn malformed(member: &Member<'_>, wrong: &Malformed, out: &mut Findings<'_>) {
    let Malformed {
        setting,
        why,
        meant,
        advice,
    } = wrong;
    let (name, value) = (&setting.name, &setting.value);
    let summary = match meant {
        Some(_) => {
            format!(
                "{} is configured with {name}={value}, which is not a valid value",
                member.name()
            )
        }
        None => format!("{} {why} ({setting})", member.name()),
    };
    out.report(subject(member.service), summary, member.evidence(setting))
        .remedy(edit!(
            "stack/correct-setting",
            &member.file_of(setting),
            name,
            edit = advice
        ));
}

/// An address to bind that is a VIP, or one to advertise that leads elsewhere.
fn addresses(member: &Member<'_>, compose: &Compose, out: &mut Findings<'_>) {
    let (service, name) = (member.service, member.name());
    let hostname = service
        .hostname
        .as_ref()
        .map(|hostname| hostname.value.as_str());
    let stands_for_service = |host: &HostSetting| {
        service.is_called(host.host.strip_prefix("tasks.").unwrap_or(&host.host))
    };
    let is_vip = |host: &&HostSetting| {
        !service.dnsrr && service.is_called(&host.host) && hostname != Some(host.host.as_str())
    };
    let leads_nowhere = |host: &&HostSetting| {
        matches!(
            host.host.as_str(),
            "localhost" | "127.0.0.1" | "0.0.0.0" | "::" | "::1"
        )
    };
    let is_fixed = |host: &&HostSetting| {
        service
            .fixed_addresses
            .iter()
            .any(|address| address.value == host.host)
    };
    let is_of_all = |host: &&HostSetting| member.several && stands_for_service(host);
    let bound = member
        .config
        .endpoints
        .iter()
        .filter_map(|endpoint| endpoint.bind.as_ref());
    let for_peers = if member.config.clustered || member.several {
        &member.config.endpoints[..]
    } else {
        &[]
    };
    let advertised = for_peers
        .iter()
        .filter_map(|endpoint| endpoint.advertise.as_ref());
    if let Some((host, client)) = shut_out(member, compose) {
        let summary = format!(
            "{client} connects to {name}, which listens only on {} inside its container ({})",
            host.host, host.setting
        );

        out.report(subject(service), summary, member.evidence(&host.setting))
            .remedy(edit!(
                "stack/listen-by-setting",
                &member.file_of(&host.setting),
                name,
                setting = host.setting.name,
                value = replace_host(&host.setting.value, &host.host, "0.0.0.0")
            ));
        return;
    }
    let alone = !member.several && member.config.peers.len() < 2;
    if let Some((host, client)) = misled_client(member, compose, leads_nowhere)
        && alone
    {
        let summary = format!(
            "{name} advertises {} ({}): {client} is redirected there and connects to itself",
            host.host, host.setting
        );

        out.report(subject(service), summary, member.evidence(&host.setting))
            .remedy(edit!(
                "stack/advertise-service-name",
                &member.file_of(&host.setting),
                name,
                setting = host.setting.name,
                value = replace_host(&host.setting.value, &host.host, name)
            ));
        return;
    }
    let of_all = if member.program.name == "zookeeper" {
        None
    } else {
        advertised.clone().find(is_of_all)
    };
    let (host, what, why) = if let Some(host) = bound.clone().find(is_vip) {
        (
            host,
            format!("{name} is configured to listen on"),
            "but that name resolves to the VIP, which the task cannot bind",
        )
    } else if let Some(host) = advertised.clone().find(leads_nowhere) {
        (
            host,
            format!("{name} is configured to advertise"),
            "so its peers connect to themselves instead",
        )
    } else if let Some(host) = bound.clone().chain(advertised.clone()).find(is_fixed) {
        (
            host,
            format!("{name} is configured with"),
            "but swarm ignores fixed addresses and assigns another one",
        )
    } else if let Some(host) = of_all {
        (
            host,
            format!("all tasks of {name} are configured to advertise"),
            "but that name reaches a random task",
        )
    } else {
        return;
    };
    let summary = format!("{what} {} ({}), {why}", host.host, host.setting);
    let finding = out.report(subject(service), summary, member.evidence(&host.setting));
    finding.with(line(member.stack, service.name.line));
    let file = member.file_of(&host.setting);
    if member.program.name == "zookeeper" {
        let (entry, wild) = (
            &host.setting.value,
            replace_host(&host.setting.value, &host.host, "0.0.0.0"),
        );

        finding.remedy(edit!(
            "stack/listen-for-peers",
            &file,
            name,
            setting = host.setting.name,
            entry,
            wild
        ));
        return;
    }
    if member.config.addressing == Addressing::AdvertisedNames
        && bound.clone().any(|it| it.setting == host.setting)
    {
        finding.remedy(edit!(
            "stack/listen-urls",
            &file,
            name,
            setting = host.setting.name,
            value = with_wildcard(host),
            program = member.program.title
        ));
        return;
    }
    if let Some(option) = member.config.addressing.option() {
        finding.remedy(edit!("stack/find-own-address", &file, name, option));
        return;
    }
    let hostname = proposed_hostname(member);
    // Other settings with the same host have to change as well.
    let mut set: Vec<String> = Vec::new();
    for other in bound
        .chain(advertised)
        .filter(|other| other.host == host.host)
    {
        let change = format!("{}={}", other.setting.name, with_host(other, &hostname));
        if !set.contains(&change) {
            set.push(change);
        }
    }

    finding.remedy(edit!(
        "stack/unique-hostname-in-settings",
        &file,
        name,
        settings = set.join(" and "),
        hostname
    ));
}

/// Another service of the stack that names this one with a port.
fn client<'m>(member: &Member<'_>, compose: &'m Compose, port: u16) -> Option<&'m str> {
    let name = member.name();
    let server = format!("{name}:{port}");
    let names_it = |text: &str| {
        text.match_indices(&server).any(|(at, _)| {
            let before = text[..at].chars().next_back();
            let after = text[at + server.len()..].chars().next();
            !before.is_some_and(|char| char.is_ascii_alphanumeric() || "-_.".contains(char))
                && !after.is_some_and(|char| char.is_ascii_digit())
        })
    };
    let others = compose
        .services
        .iter()
        .filter(|other| other.name.value != name);
    let client = others.into_iter().find(|other| {
        other.env.values().any(|value| names_it(&value.value))
            || other.command.iter().any(|word| names_it(word))
    });
    client.map(|client| client.name.value.as_str())
}

/// An address that leads nowhere and is advertised for a port that another service of the stack names, with that service.
fn misled_client<'m>(
    member: &'m Member<'_>,
    compose: &'m Compose,
    leads_nowhere: impl Fn(&&HostSetting) -> bool,
) -> Option<(&'m HostSetting, &'m str)> {
    member.config.endpoints.iter().find_map(|endpoint| {
        let host = endpoint
            .advertise
            .as_ref()
            .filter(|host| leads_nowhere(host))?;
        Some((host, client(member, compose, endpoint.port?)?))
    })
}

/// The loopback address where alone it listens at a port that another service of the stack names, with that service.
fn shut_out<'m>(
    member: &'m Member<'_>,
    compose: &'m Compose,
) -> Option<(&'m HostSetting, &'m str)> {
    let is_loopback =
        |host: &&HostSetting| matches!(host.host.as_str(), "localhost" | "127.0.0.1" | "::1");
    member.config.endpoints.iter().find_map(|endpoint| {
        let host = endpoint.bind.as_ref().filter(is_loopback)?;
        let same = member
            .config
            .endpoints
            .iter()
            .filter(|other| other.port == endpoint.port);
        let alone = same
            .filter_map(|other| other.bind.as_ref())
            .all(|host| is_loopback(&host));
        if !alone {
            return None;
        }
        Some((host, client(member, compose, endpoint.port?)?))
    })
}

/// Whether it is configured to listen at this host.
fn binds(member: &Member<'_>, host: &str) -> bool {
    let bound = member
        .config
        .endpoints
        .iter()
        .filter_map(|endpoint| endpoint.bind.as_ref());
    bound.into_iter().any(|it| it.host == host)
}

/// One identity for several tasks.
fn repeated(member: &Member<'_>, setting: &Setting, out: &mut Findings<'_>) {
    let (service, name) = (member.service, member.name());
    let clustered = member.config.clustered && member.several;
    if !clustered || setting.value.contains("{{") {
        return;
    }
    let number = setting.value.parse::<u32>().is_ok();
    let text = match (service.global, number) {
        (true, _) => "define one service for each member, with a unique value".to_owned(),
        (false, true) => format!("set {}: \"{{{{.Task.Slot}}}}\"", setting.name),
        (false, false) => format!(
            "set {}: \"{}-{{{{.Task.Slot}}}}\"",
            setting.name, setting.value
        ),
    };
    let voters = member
        .settings
        .entries
        .iter()
        .find(|entry| entry.name.to_uppercase().contains("QUORUM") && number);
    let text = match voters {
        Some(voters) => format!("{text}, and list each of them in {}", voters.name),
        None => text,
    };
    let summary = format!(
        "all tasks of {name} are configured with {}={}",
        setting.name, setting.value
    );
    out.report(subject(service), summary, member.evidence(setting))
        .remedy(edit!(
            "stack/identity-for-each-task",
            &member.file_of(setting),
            name,
            edit = text
        ));
}

/// Whether two members of one program replace each other.
fn are_twins(one: &Member<'_>, other: &Member<'_>, setting: &Setting) -> bool {
    let together = one.config.peers.is_empty()
        || other.config.peers.is_empty()
        || one
            .config
            .peers
            .iter()
            .any(|peer| other.config.peers.contains(peer));
    let same = other
        .config
        .identity
        .as_ref()
        .is_some_and(|it| it.name == setting.name && it.value == setting.value);
    let clustered = one.config.clustered && other.config.clustered;
    one.program.name == other.program.name
        && clustered
        && same
        && together
        && !setting.value.contains("{{")
}

fn shared(member: &Member<'_>, twin: &Member<'_>, setting: &Setting, out: &mut Findings<'_>) {
    let summary = format!(
        "{} and {} are both configured with {}={}",
        twin.name(),
        member.name(),
        setting.name,
        setting.value
    );
    let theirs = twin.config.identity.as_ref().unwrap_or(setting);
    out.report(subject(member.service), summary, member.evidence(setting))
        .with(twin.evidence(theirs))
        .remedy(edit!(
            "stack/unique-identity",
            &member.file_of(setting),
            name = member.name(),
            setting = setting.name
        ));
}

/// The severity of a hostname that is the name of its service with one task. Both answers lead to that task, as long as its
/// VIP works.
fn severity_of_service_name(member: &Member<'_>) -> Option<Severity> {
    if member.program.name != "zookeeper" {
        return Some(Severity::Info);
    }
    // The image documents such hostnames today. Ensembles of 3.4 failed to form with them (31z4/zookeeper-docker#35).
    let version = version(&member.service.image.as_ref()?.value)?;
    (version < (3, 5)).then_some(Severity::Warning)
}

/// A hostname that is the name of the service, or one for several tasks.
fn hostname(member: &Member<'_>, out: &mut Findings<'_>) {
    let (stack, service, name) = (member.stack, member.service, member.name());
    let Some(hostname) = &service.hostname else {
        return;
    };
    let shared = member.several && !hostname.value.contains("{{");
    let severity = if shared {
        None
    } else {
        severity_of_service_name(member)
    };
    let summary = if shared {
        format!("all tasks of {name} have the hostname {}", hostname.value)
    } else if hostname.value == *name && !service.dnsrr && binds(member, name) && severity.is_some()
    {
        let answer = "peers resolve it to the VIP or to the task at random";
        format!("the hostname of {name} is also its service name, so {answer}")
    } else {
        return;
    };
    let finding = out.report(subject(service), summary, line(stack, hostname.line));
    if let Some(severity) = severity {
        finding.severity(severity).confidence(Confidence::Medium);
    }

    finding.remedy(edit!(
        "stack/unique-hostname",
        &file_and_line(stack, hostname.line),
        name,
        hostname = proposed_hostname(member)
    ));
}
