//! What a clustered program requires of its network and hostname, and a stack does not give it.

use super::{file_and_line, files, line, subject};
use swarm_facts::app::{Origin, Requirement, Setting};
use swarm_facts::stack::{Compose, Kind};
use swarm_model::apps::stack_app::Member;
use swarm_model::remedies::app_naming::{replace_host, unique_name};
use swarm_model::{Confidence, Findings, Severity};

/// A unique hostname for the tasks of the service; one that is set and fits is kept.
pub(super) fn proposed_hostname(member: &Member<'_>) -> String {
    let (service, several) = (member.service, member.several);
    let name = &service.name.value;
    match &service.hostname {
        Some(own) if own.value != *name && (!several || own.value.contains("{{")) => {
            own.value.clone()
        }
        _ => unique_name(name, several, service.global),
    }
}

/// Reports a requirement that the stack does not meet.
pub(super) fn unmet(
    requirement: &Requirement,
    member: &Member<'_>,
    members: &[Member<'_>],
    compose: &Compose,
    out: &mut Findings<'_>,
) {
    match requirement {
        Requirement::OneNetwork {
            setting,
            how,
            fix,
            certain,
            ..
        } => {
            one_network(member, setting, how, fix, *certain, out);
        }
        Requirement::OwnInterface { setting, fix, .. } => own_interface(member, setting, fix, out),
        Requirement::DirectConnection { setting, host, fix } => {
            let behind_vip = compose
                .services
                .iter()
                .any(|other| other.name.value == *host && !other.dnsrr);
            let sentinel = members.iter().find(|other| other.config.is_sentinel);
            if let Some(sentinel) = sentinel
                && behind_vip
            {
                direct_connection(member, sentinel, setting, host, fix, out);
            }
        }
        Requirement::Listener {
            setting,
            name,
            listens,
            advertises,
        } => {
            listener(member, setting, name, *listens, *advertises, out);
        }
        Requirement::OwnEntry { setting, hosts } => own_entry(member, setting, hosts, out),
        Requirement::EachPeer { setting, host } => each_peer(member, setting, host, out),
        Requirement::Multicast { setting, fix, .. } => multicast(member, setting, fix, out),
        Requirement::StableHostname { data } => stable_hostname(member, data, out),
        Requirement::TaskName { setting } => task_name(member, setting, out),
        Requirement::Listed {
            setting,
            names,
            own,
        } => listed(member, setting, names, own, out),
        Requirement::FirstMember { setting } => first_member(member, setting, out),
        Requirement::CommonId { setting } => common_id(member, members, setting, out),
        Requirement::NodeName { setting, names, .. } => {
            node_name(member, members, setting, names, out)
        }
        Requirement::ChosenAddress { fix, folder } => chosen_address(member, fix, folder, out),
        Requirement::FullHostname { setting } => full_hostname(member, setting, out),
    }
}

/// It advertises an address that it picks, and it has several networks.
fn one_network(
    member: &Member<'_>,
    setting: &Setting,
    how: &str,
    fix: &str,
    certain: bool,
    out: &mut Findings<'_>,
) {
    let (service, name) = (member.service, member.name());
    let networks = service.networks().count();
    let published = service.ports.iter().find(|port| port.value.ingress);
    let (number, why) = match published {
        Some(port) => (
            port.line,
            "a published port adds the ingress network".to_owned(),
        ),
        None if networks > 1 => (
            service.name.line,
            format!("it is attached to {networks} networks"),
        ),
        None => return,
    };
    let summary = format!("peers may not reach {name} because it {how} ({setting}) and {why}");
    let finding = out.report(subject(service), summary, member.evidence(setting));
    finding
        .with(line(member.stack, number))
        .confidence(Confidence::Medium);
    if !certain {
        finding.severity(Severity::Warning);
    }
    finding.remedy(edit!(
        "stack/advertise-address",
        &files(member.stack),
        name,
        fix
    ));
}

/// It advertises the address of `docker_gwbridge`.
fn own_interface(member: &Member<'_>, setting: &Setting, fix: &str, out: &mut Findings<'_>) {
    let (service, name) = (member.service, member.name());
    if !member.several && member.config.peers.is_empty() {
        return;
    }
    let summary = format!(
        "other nodes cannot reach {name} because it advertises its address on docker_gwbridge, which has the default route ({setting})"
    );
    out.report(subject(service), summary, member.evidence(setting))
        .confidence(Confidence::Medium)
        .remedy(edit!(
            "stack/advertise-address",
            &files(member.stack),
            name,
            fix
        ));
}

/// Its peers take its address from a connection that passes a VIP.
fn direct_connection(
    member: &Member<'_>,
    sentinel: &Member<'_>,
    setting: &Setting,
    host: &str,
    fix: &str,
    out: &mut Findings<'_>,
) {
    let name = member.name();
    let summary = format!(
        "{name} connects to {host} through its VIP ({setting}): {host} sees the address of the load balancer, and {} reports \
         it to clients",
        sentinel.name()
    );
    out.report(subject(member.service), summary, member.evidence(setting))
        .with(line(member.stack, sentinel.service.name.line))
        .remedy(edit!(
            "stack/announce-address",
            &files(member.stack),
            name,
            fix,
            host,
            sentinel = sentinel.name()
        ));
}

/// The published port that it advertises leads to another of its listeners.
fn listener(
    member: &Member<'_>,
    setting: &Setting,
    listener: &str,
    listens: u16,
    advertises: u16,
    out: &mut Findings<'_>,
) {
    let (service, name) = (member.service, member.name());
    let wrong = service.ports.iter().find(|port| {
        port.value.published == Some(advertises)
            && port.value.target != listens
            && port.value.target != advertises
    });
    let Some(port) = wrong else { return };
    let target = port.value.target;
    let is_right = |other: &Requirement| matches!(other, Requirement::Listener { listens, advertises: port, .. } if *listens == target && *port == advertises);
    if member.config.requirements.iter().any(is_right) {
        return;
    }
    let summary = format!(
        "clients of {name} reach the wrong listener: published port {advertises} leads to {target}, but {listener} listens on {listens} \
         ({})",
        setting.name
    );
    out.report(subject(service), summary, line(member.stack, port.line))
        .with(member.evidence(setting))
        .remedy(edit!(
            "stack/publish-listener",
            &file_and_line(member.stack, port.line),
            listener,
            name,
            advertises,
            listens,
            target
        ));
}

/// A list of servers in which a member does not find its own address.
fn own_entry(member: &Member<'_>, setting: &Setting, hosts: &[String], out: &mut Findings<'_>) {
    let (service, name) = (member.service, member.name());
    if service.dnsrr {
        return;
    }
    let Some(own) = hosts.iter().find(|host| service.is_called(host)) else {
        return;
    };
    if service
        .hostname
        .as_ref()
        .is_some_and(|hostname| hosts.contains(&hostname.value))
    {
        return;
    }
    let summary = format!(
        "{name} lists itself as {own} ({setting}), which resolves to the service VIP instead of its own address"
    );
    out.report(subject(service), summary, member.evidence(setting))
        .with(line(member.stack, service.name.line))
        .remedy(edit!(
            "stack/hostname-for-own-address",
            &files(member.stack),
            name,
            own
        ));
}

/// It finds its peers at the VIP of its own service.
fn each_peer(member: &Member<'_>, setting: &Setting, host: &str, out: &mut Findings<'_>) {
    let (service, name) = (member.service, member.name());
    if !member.several || service.dnsrr || !service.is_called(host) {
        return;
    }
    let summary = format!(
        "{name} finds only one task, possibly itself, because it looks for peers at its own VIP, {host} ({setting})"
    );
    let value = replace_host(&setting.value, host, &format!("tasks.{host}"));
    out.report(subject(service), summary, member.evidence(setting))
        .confidence(Confidence::Medium)
        .remedy(edit!(
            "stack/discover-tasks",
            &member.file_of(setting),
            name,
            setting = setting.name,
            value
        ));
}

/// It looks for its peers by multicast.
fn multicast(member: &Member<'_>, setting: &Setting, fix: &str, out: &mut Findings<'_>) {
    let (service, name) = (member.service, member.name());
    // A file that is mounted may configure it.
    let by_file = matches!(setting.origin, Origin::Unset)
        && (!service.mounts.is_empty()
            || service.uses.iter().any(|(kind, _)| *kind == Kind::Config))
        && member.program.name == "hazelcast";
    if !member.several || by_file {
        return;
    }
    let summary = format!(
        "{name} looks for its peers by multicast ({setting}), which overlay networks do not carry"
    );
    out.report(subject(service), summary, member.evidence(setting))
        .confidence(Confidence::Medium)
        .remedy(edit!(
            "stack/configure-discovery",
            &files(member.stack),
            name,
            fix = fix.replace("NAME", name)
        ));
}

/// It stores its data under a hostname that changes with each container.
fn stable_hostname(member: &Member<'_>, data: &str, out: &mut Findings<'_>) {
    let (service, name) = (member.service, member.name());
    let mount = service
        .mounts
        .iter()
        .find(|mount| mount.value.target.starts_with(data));
    if service.hostname.is_some() {
        return;
    }
    let Some(mount) = mount else { return };
    let summary = format!(
        "{name} stores its data in {} under its hostname, which changes with every new container",
        mount.value.target
    );
    out.report(subject(service), summary, line(member.stack, mount.line))
        .severity(Severity::Warning)
        .remedy(edit!(
            "stack/fixed-hostname",
            &files(member.stack),
            name,
            hostname = proposed_hostname(member)
        ));
}

/// Its peers derive its name from its address.
fn task_name(member: &Member<'_>, setting: &Setting, out: &mut Findings<'_>) {
    let (service, name) = (member.service, member.name());
    let is_task = service
        .hostname
        .as_ref()
        .is_some_and(|hostname| hostname.value.contains(".Task.Name"));
    if is_task || !member.several {
        return;
    }
    let hostname = proposed_hostname(member);
    let summary = format!(
        "{name} derives the names of its peers from their addresses ({setting}), which gives names of tasks and not their \
         hostnames"
    );
    out.report(subject(service), summary, member.evidence(setting))
        .remedy(edit!(
            "stack/list-by-hostnames",
            &member.file_of(setting),
            name,
            first = hostname.replace("{{.Task.Slot}}", "1"),
            hostname
        ));
}

/// It exits because it has several private addresses.
fn chosen_address(member: &Member<'_>, fix: &str, folder: &str, out: &mut Findings<'_>) {
    let (service, name) = (member.service, member.name());
    let by_file = service
        .mounts
        .iter()
        .any(|mount| mount.value.target.starts_with(folder))
        || service.networks().any(|network| network == "host")
        || !member.settings.files.is_empty();
    if by_file {
        return;
    }
    let summary = format!(
        "{name} exits because its task has several private addresses and none is configured"
    );
    out.report(
        subject(service),
        summary,
        line(member.stack, service.name.line),
    )
    .remedy(edit!("stack/bind-address", &files(member.stack), name, fix));
}

/// It uses long node names, and its hostname has no domain.
fn full_hostname(member: &Member<'_>, setting: &Setting, out: &mut Findings<'_>) {
    let (service, name) = (member.service, member.name());
    let own = match &service.hostname {
        Some(hostname) if hostname.value.contains('.') => return,
        Some(hostname) => format!("its hostname {} has no domain", hostname.value),
        None => "its hostname is the container id, without a domain".to_owned(),
    };
    let summary = format!("{name} uses long node names ({setting}), and {own}");
    out.report(subject(service), summary, member.evidence(setting))
        .remedy(edit!(
            "stack/use-short-node-names",
            &files(member.stack),
            name,
            setting = setting.name,
            hostname = proposed_hostname(member)
        ));
}

/// Each server of its cluster generates an ID of its own.
fn common_id(
    member: &Member<'_>,
    members: &[Member<'_>],
    setting: &Setting,
    out: &mut Findings<'_>,
) {
    let lacks_id = |other: &&Member<'_>| {
        other
            .config
            .requirements
            .iter()
            .any(|it| matches!(it, Requirement::CommonId { .. }))
    };
    let without: Vec<&str> = members.iter().filter(lacks_id).map(Member::name).collect();
    // One report for the cluster.
    if without.first() != Some(&member.name()) {
        return;
    }
    let summary = format!(
        "the controllers {} share no cluster ID ({setting}), so they cannot elect a leader",
        without.join(", ")
    );
    out.report(
        subject(member.service),
        summary,
        line(member.stack, member.service.name.line),
    )
    .remedy(edit!(
        "stack/cluster-id",
        &files(member.stack),
        without = without.join(", "),
        setting = setting.name
    ));
}

/// The nodes that create its cluster are listed by names that no node has.
fn node_name(
    member: &Member<'_>,
    members: &[Member<'_>],
    setting: &Setting,
    names: &[String],
    out: &mut Findings<'_>,
) {
    let (service, name) = (member.service, member.name());
    let own = |other: &Member<'_>| -> Option<String> {
        let set = other.config.requirements.iter().find_map(|it| match it {
            Requirement::NodeName { own, .. } => own.clone(),
            _ => None,
        });
        set.or_else(|| Some(other.service.hostname.as_ref()?.value.clone()))
    };
    let known: Vec<String> = members
        .iter()
        .filter(|other| other.program.name == member.program.name)
        .filter_map(own)
        .collect();
    let may_match = known
        .iter()
        .any(|own| own.contains("{{") || names.contains(own));
    if names.is_empty()
        || may_match
        || names.iter().any(|name| name.contains("{{"))
        || !names.iter().any(|it| it == name)
    {
        return;
    }
    let summary = format!(
        "{name} waits for a node called {} ({setting}), but its node name is the container ID",
        names.join(", ")
    );
    let finding = out.report(subject(service), summary, member.evidence(setting));
    finding
        .with(line(member.stack, service.name.line))
        .confidence(Confidence::Medium);
    finding.remedy(edit!("stack/set-node-name", &files(member.stack), name));
}

/// Its own name is not in the list of the first members.
fn listed(
    member: &Member<'_>,
    setting: &Setting,
    names: &[String],
    own: &Setting,
    out: &mut Findings<'_>,
) {
    let has_template = names
        .iter()
        .chain([&own.value])
        .any(|name| name.contains(['{', '$']));
    if names.is_empty() || names.contains(&own.value) || has_template {
        return;
    }
    let name = member.name();
    let summary = format!(
        "{name} exits at its first start: it is called {} ({}), and {} lists {}",
        own.value,
        own.name,
        setting.name,
        names.join(", ")
    );
    out.report(subject(member.service), summary, member.evidence(own))
        .with(member.evidence(setting))
        .remedy(edit!(
            "stack/name-from-list",
            &member.file_of(own),
            name,
            own = own.name,
            setting = setting.name
        ));
}

/// Each of its tasks creates a separate cluster.
fn first_member(member: &Member<'_>, setting: &Setting, out: &mut Findings<'_>) {
    if !member.several {
        return;
    }
    let name = member.name();
    let summary = format!("each task of {name} creates a cluster of its own ({setting})");
    out.report(subject(member.service), summary, member.evidence(setting))
        .remedy(edit!(
            "stack/one-founder",
            &member.file_of(setting),
            name,
            setting = setting.name
        ));
}
