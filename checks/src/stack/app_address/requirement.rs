//! A part of `stack/app-address`: checks what a clustered program requires of its network and hostname.
//!
//! A [`Member`] is a service that runs such a program, and `member.several` says that it has several tasks. Each kind of
//! [`Requirement`] has one function here. A name with `{{` is a template, whose value is known only when a task starts.

use crate::stack::{file_and_line, quote_stack_line, stack_file_names, subject_of};
use swarm_facts::app::{Origin, Requirement, Setting};
use swarm_facts::stack::{Compose, Kind};
use swarm_model::apps::stack_app::Member;
use swarm_model::remedies::app_naming::{replace_host, unique_name};
use swarm_model::{Confidence, Findings, Severity};

/// Proposes a unique hostname for the tasks of the service. Keeps the present one if it is suitable.
pub(super) fn proposed_hostname(member: &Member<'_>) -> String {
    let service = member.service;
    let several = member.several;
    let name = &service.name.value;
    let is_unique_to_task = |hostname: &str| !several || hostname.contains("{{");
    match &service.hostname {
        Some(hostname) if hostname.value != *name && is_unique_to_task(&hostname.value) => {
            hostname.value.clone()
        }
        _ => unique_name(name, several, service.global),
    }
}

pub(super) fn check_requirement(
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
            check_single_network(member, setting, how, fix, *certain, out);
        }
        Requirement::OwnInterface { setting, fix, .. } => {
            check_advertised_interface(member, setting, fix, out)
        }
        Requirement::DirectConnection { setting, host, fix } => {
            let behind_vip = compose
                .services
                .iter()
                .any(|other| other.name.value == *host && !other.dnsrr);
            // The wrong address does harm only if a Redis Sentinel passes it on to clients.
            let sentinel = members.iter().find(|other| other.config.is_sentinel);
            if let Some(sentinel) = sentinel
                && behind_vip
            {
                report_connection_through_vip(member, sentinel, setting, host, fix, out);
            }
        }
        Requirement::Listener {
            setting,
            name,
            listens,
            advertises,
        } => {
            check_listener_port(member, setting, name, *listens, *advertises, out);
        }
        Requirement::OwnEntry { setting, hosts } => check_own_entry(member, setting, hosts, out),
        Requirement::EachPeer { setting, host } => check_peer_discovery(member, setting, host, out),
        Requirement::Multicast { setting, fix, .. } => check_multicast(member, setting, fix, out),
        Requirement::StableHostname { data } => check_stable_hostname(member, data, out),
        Requirement::TaskName { setting } => check_task_name(member, setting, out),
        Requirement::Listed {
            setting,
            names,
            own,
        } => check_initial_members(member, setting, names, own, out),
        Requirement::FirstMember { setting } => check_single_bootstrap(member, setting, out),
        Requirement::CommonId { setting } => check_cluster_id(member, members, setting, out),
        Requirement::NodeName { setting, names, .. } => {
            check_node_name(member, members, setting, names, out)
        }
        Requirement::ChosenAddress { fix, folder } => check_bind_address(member, fix, folder, out),
        Requirement::FullHostname { setting } => check_full_hostname(member, setting, out),
    }
}

/// A program that picks its own address may pick the wrong one if it has several networks.
/// `how` says how it picks the address, and follows "because it" in the summary. `certain` says that it always picks the
/// address on the ingress network if it has one.
fn check_single_network(
    member: &Member<'_>,
    setting: &Setting,
    how: &str,
    fix: &str,
    certain: bool,
    out: &mut Findings<'_>,
) {
    let service = member.service;
    let name = member.name();
    let network_count = service.networks().count();
    let published = service.ports.iter().find(|port| port.value.ingress);
    let (line_number, why) = match published {
        Some(port) => (
            port.line,
            "a published port adds the ingress network".to_owned(),
        ),
        None if network_count > 1 => (
            service.name.line,
            format!("it is attached to {network_count} networks"),
        ),
        None => return,
    };

    let summary = format!("peers may not reach {name} because it {how} ({setting}) and {why}");
    let finding = out.report(subject_of(service), summary, member.evidence(setting));
    finding
        .with(quote_stack_line(member.stack, line_number))
        .confidence(Confidence::Medium);
    if !certain {
        finding.severity(Severity::Warning);
    }
    finding.remedy(edit!(
        "stack/advertise-address",
        &stack_file_names(member.stack),
        name,
        fix
    ));
}

/// A program that advertises the address of its default route gets that of `docker_gwbridge`.
fn check_advertised_interface(
    member: &Member<'_>,
    setting: &Setting,
    fix: &str,
    out: &mut Findings<'_>,
) {
    let service = member.service;
    let name = member.name();
    // A single task without peers has no other member to advertise its address to.
    if !member.several && member.config.peers.is_empty() {
        return;
    }

    let summary = format!(
        "other nodes cannot reach {name} because it advertises its address on docker_gwbridge, which has the default route ({setting})"
    );
    out.report(subject_of(service), summary, member.evidence(setting))
        .confidence(Confidence::Medium)
        .remedy(edit!(
            "stack/advertise-address",
            &stack_file_names(member.stack),
            name,
            fix
        ));
}

/// Peers that take a member's address from its connection see the load balancer, if the connection passes a VIP.
fn report_connection_through_vip(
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
    out.report(
        subject_of(member.service),
        summary,
        member.evidence(setting),
    )
    .with(quote_stack_line(member.stack, sentinel.service.name.line))
    .remedy(edit!(
        "stack/announce-address",
        &stack_file_names(member.stack),
        name,
        fix,
        host,
        sentinel = sentinel.name()
    ));
}

/// The published port that a listener advertises must not lead to another listener. For example, a Kafka listener binds 9094
/// (`listens`) and advertises 19094 (`advertises`), but the stack publishes `19094:9092`.
fn check_listener_port(
    member: &Member<'_>,
    setting: &Setting,
    listener: &str,
    listens: u16,
    advertises: u16,
    out: &mut Findings<'_>,
) {
    let service = member.service;
    let name = member.name();
    let misrouted = service.ports.iter().find(|port| {
        port.value.published == Some(advertises)
            && port.value.target != listens
            && port.value.target != advertises
    });
    let Some(port) = misrouted else { return };
    let target = port.value.target;
    // Clients are not misled if the listener behind the published port advertises that port too.
    if has_listener(member, target, advertises) {
        return;
    }

    let summary = format!(
        "clients of {name} reach the wrong listener: published port {advertises} leads to {target}, but {listener} listens on {listens} \
         ({})",
        setting.name
    );
    out.report(
        subject_of(service),
        summary,
        quote_stack_line(member.stack, port.line),
    )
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

fn has_listener(member: &Member<'_>, bound_port: u16, advertised_port: u16) -> bool {
    member
        .config
        .requirements
        .iter()
        .any(|requirement| match requirement {
            Requirement::Listener {
                listens,
                advertises,
                ..
            } => *listens == bound_port && *advertises == advertised_port,
            _ => false,
        })
}

/// A member has to find its own address in the list of servers.
fn check_own_entry(
    member: &Member<'_>,
    setting: &Setting,
    hosts: &[String],
    out: &mut Findings<'_>,
) {
    let service = member.service;
    let name = member.name();
    // Without a VIP, the service name resolves to the task itself.
    if service.dnsrr {
        return;
    }
    let Some(own) = hosts.iter().find(|host| service.is_called(host)) else {
        return;
    };
    // A listed hostname resolves to the task's own address, so the member finds itself there.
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
    out.report(subject_of(service), summary, member.evidence(setting))
        .with(quote_stack_line(member.stack, service.name.line))
        .remedy(edit!(
            "stack/hostname-for-own-address",
            &stack_file_names(member.stack),
            name,
            own
        ));
}

/// A program that discovers its peers by looking up its own service name gets only the VIP, instead of each peer's address.
fn check_peer_discovery(
    member: &Member<'_>,
    setting: &Setting,
    host: &str,
    out: &mut Findings<'_>,
) {
    let service = member.service;
    let name = member.name();
    if !member.several || service.dnsrr || !service.is_called(host) {
        return;
    }

    let summary = format!(
        "{name} finds only one task, possibly itself, because it looks for peers at its own VIP, {host} ({setting})"
    );
    let value = replace_host(&setting.value, host, &format!("tasks.{host}"));
    out.report(subject_of(service), summary, member.evidence(setting))
        .confidence(Confidence::Medium)
        .remedy(edit!(
            "stack/discover-tasks",
            &member.file_of(setting),
            name,
            setting = setting.name,
            value
        ));
}

fn check_multicast(member: &Member<'_>, setting: &Setting, fix: &str, out: &mut Findings<'_>) {
    let service = member.service;
    let name = member.name();
    // Hazelcast may get its discovery settings from a mounted file.
    let has_files =
        !service.mounts.is_empty() || service.uses.iter().any(|(kind, _)| *kind == Kind::Config);
    let may_be_configured_elsewhere =
        member.program.name == "hazelcast" && matches!(setting.origin, Origin::Unset) && has_files;
    if !member.several || may_be_configured_elsewhere {
        return;
    }

    let summary = format!(
        "{name} looks for its peers by multicast ({setting}), which overlay networks do not carry"
    );
    out.report(subject_of(service), summary, member.evidence(setting))
        .confidence(Confidence::Medium)
        .remedy(edit!(
            "stack/configure-discovery",
            &stack_file_names(member.stack),
            name,
            fix = fix.replace("NAME", name)
        ));
}

/// A program that stores its data under its hostname needs one that outlives the container.
fn check_stable_hostname(member: &Member<'_>, data_folder: &str, out: &mut Findings<'_>) {
    let service = member.service;
    let name = member.name();
    let mount = service
        .mounts
        .iter()
        .find(|mount| mount.value.target.starts_with(data_folder));
    if service.hostname.is_some() {
        return;
    }
    // Without a mount, the data does not outlive the container anyway.
    let Some(mount) = mount else { return };

    let summary = format!(
        "{name} stores its data in {} under its hostname, which changes with every new container",
        mount.value.target
    );
    out.report(
        subject_of(service),
        summary,
        quote_stack_line(member.stack, mount.line),
    )
    .severity(Severity::Warning)
    .remedy(edit!(
        "stack/fixed-hostname",
        &stack_file_names(member.stack),
        name,
        hostname = proposed_hostname(member)
    ));
}

/// A lookup of a peer's address gives the name of its task, so the hostname has to be that name.
fn check_task_name(member: &Member<'_>, setting: &Setting, out: &mut Findings<'_>) {
    let service = member.service;
    let name = member.name();
    let is_named_after_task = service
        .hostname
        .as_ref()
        .is_some_and(|hostname| hostname.value.contains(".Task.Name"));
    if is_named_after_task || !member.several {
        return;
    }

    let hostname = proposed_hostname(member);
    let summary = format!(
        "{name} derives the names of its peers from their addresses ({setting}), which gives names of tasks and not their \
         hostnames"
    );
    out.report(subject_of(service), summary, member.evidence(setting))
        .remedy(edit!(
            "stack/list-by-hostnames",
            &member.file_of(setting),
            name,
            first = hostname.replace("{{.Task.Slot}}", "1"),
            hostname
        ));
}

/// Some programs exit if they have several private addresses and none is configured. `folder` is where the program reads
/// its configuration files, which may set the address.
fn check_bind_address(member: &Member<'_>, fix: &str, folder: &str, out: &mut Findings<'_>) {
    let service = member.service;
    let name = member.name();
    let may_be_configured_elsewhere = service
        .mounts
        .iter()
        .any(|mount| mount.value.target.starts_with(folder))
        || !member.settings.files.is_empty();
    // On the host network the task has the addresses of its node, which the stack file does not show.
    let is_on_host_network = service.networks().any(|network| network == "host");
    if may_be_configured_elsewhere || is_on_host_network {
        return;
    }

    let summary = format!(
        "{name} exits because its task has several private addresses and none is configured"
    );
    out.report(
        subject_of(service),
        summary,
        quote_stack_line(member.stack, service.name.line),
    )
    .remedy(edit!(
        "stack/bind-address",
        &stack_file_names(member.stack),
        name,
        fix
    ));
}

/// Long node names need a hostname with a domain.
fn check_full_hostname(member: &Member<'_>, setting: &Setting, out: &mut Findings<'_>) {
    let service = member.service;
    let name = member.name();
    let problem = match &service.hostname {
        Some(hostname) if hostname.value.contains('.') => return,
        Some(hostname) => format!("its hostname {} has no domain", hostname.value),
        None => "its hostname is the container id, without a domain".to_owned(),
    };

    let summary = format!("{name} uses long node names ({setting}), and {problem}");
    out.report(subject_of(service), summary, member.evidence(setting))
        .remedy(edit!(
            "stack/use-short-node-names",
            &stack_file_names(member.stack),
            name,
            setting = setting.name,
            hostname = proposed_hostname(member)
        ));
}

/// Without a configured cluster ID, each server generates a different one.
fn check_cluster_id(
    member: &Member<'_>,
    members: &[Member<'_>],
    setting: &Setting,
    out: &mut Findings<'_>,
) {
    let members_without_id: Vec<&str> = members
        .iter()
        .filter(|other| lacks_cluster_id(other))
        .map(Member::name)
        .collect();
    // Report the cluster once, at its first member.
    if members_without_id.first() != Some(&member.name()) {
        return;
    }

    let summary = format!(
        "the controllers {} share no cluster ID ({setting}), so they cannot elect a leader",
        members_without_id.join(", ")
    );
    out.report(
        subject_of(member.service),
        summary,
        quote_stack_line(member.stack, member.service.name.line),
    )
    .remedy(edit!(
        "stack/cluster-id",
        &stack_file_names(member.stack),
        without = members_without_id.join(", "),
        setting = setting.name
    ));
}

/// A member has the requirement `CommonId` only if its settings give no cluster ID.
fn lacks_cluster_id(member: &Member<'_>) -> bool {
    member
        .config
        .requirements
        .iter()
        .any(|requirement| matches!(requirement, Requirement::CommonId { .. }))
}

/// The configured node name, or else the hostname.
fn node_name_of(member: &Member<'_>) -> Option<String> {
    for requirement in &member.config.requirements {
        if let Requirement::NodeName {
            own: Some(name), ..
        } = requirement
        {
            return Some(name.clone());
        }
    }
    Some(member.service.hostname.as_ref()?.value.clone())
}

/// The nodes that create the cluster have to be listed by their node names, and not by the names of their services.
/// `names` is that list. Nothing is reported if it has the name of some node, or if a template may produce a match.
fn check_node_name(
    member: &Member<'_>,
    members: &[Member<'_>],
    setting: &Setting,
    names: &[String],
    out: &mut Findings<'_>,
) {
    let service = member.service;
    let name = member.name();
    let node_names: Vec<String> = members
        .iter()
        .filter(|other| other.program.name == member.program.name)
        .filter_map(node_name_of)
        .collect();
    let may_match = node_names
        .iter()
        .any(|node_name| node_name.contains("{{") || names.contains(node_name));
    let has_template = names.iter().any(|listed| listed.contains("{{"));
    let lists_service_name = names.iter().any(|listed| listed == name);
    if may_match || has_template || !lists_service_name {
        return;
    }

    let summary = format!(
        "{name} waits for a node called {} ({setting}), but its node name is the container ID",
        names.join(", ")
    );
    let finding = out.report(subject_of(service), summary, member.evidence(setting));
    finding
        .with(quote_stack_line(member.stack, service.name.line))
        .confidence(Confidence::Medium);
    finding.remedy(edit!(
        "stack/set-node-name",
        &stack_file_names(member.stack),
        name
    ));
}

/// A member's own name has to be in the list of the initial members.
fn check_initial_members(
    member: &Member<'_>,
    setting: &Setting,
    names: &[String],
    own: &Setting,
    out: &mut Findings<'_>,
) {
    // A name with a template or a variable is known only when the task starts.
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
    out.report(subject_of(member.service), summary, member.evidence(own))
        .with(member.evidence(setting))
        .remedy(edit!(
            "stack/name-from-list",
            &member.file_of(own),
            name,
            own = own.name,
            setting = setting.name
        ));
}

/// `setting` makes a task create a new cluster, so only one task may have it.
fn check_single_bootstrap(member: &Member<'_>, setting: &Setting, out: &mut Findings<'_>) {
    if !member.several {
        return;
    }

    let name = member.name();
    let summary = format!("each task of {name} creates a cluster of its own ({setting})");
    out.report(
        subject_of(member.service),
        summary,
        member.evidence(setting),
    )
    .remedy(edit!(
        "stack/one-founder",
        &member.file_of(setting),
        name,
        setting = setting.name
    ));
}
