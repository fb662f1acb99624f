//! The body of a healthy report: what was seen to work, and what could not be tried.
//!
//! The lines come from the vitals. A vital is the measured health of one `Component` of the swarm that users rely on, such as a
//! node, a link or a published port. Each `describe_` function returns the items of one line, or none to omit the line.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use swarm_diagnosis::judge::{Diagnosis, Status};
use swarm_model::phrase::join_names;
use swarm_model::vitals::{Channel, Component, Health};
use swarm_terminal::writer::{Indent, ReportWriter, Span, Style, Symbol};

/// The settings that break swarms most often, by their checks.
const SETTINGS: [(&str, &str); 4] = [
    ("engine/live-restore", "live-restore is off"),
    (
        "swarm/stale-advertise-addr",
        "the advertise address is current",
    ),
    ("network/ingress-missing", "the ingress network exists"),
    ("dns/vip-pinned-in-hosts", "no /etc/hosts pins a VIP"),
];

pub(super) fn write(writer: &mut ReportWriter<'_>, diagnosis: &Diagnosis) -> io::Result<()> {
    // A host outside a swarm has no vitals. Its checks of the settings pass only for lack of anything to judge, so they
    // must not be listed as working.
    if diagnosis.vitals.iter().next().is_none() {
        return Ok(());
    }

    let has_unexamined_nodes = diagnosis.header.other_task_nodes > 0;
    let settings_title = if has_unexamined_nodes {
        format!("Settings of {}", diagnosis.header.host)
    } else {
        "Settings".to_owned()
    };
    let lines = [
        ("Nodes", describe_nodes(diagnosis)),
        ("Swarm ports", describe_links(diagnosis)),
        (settings_title.as_str(), describe_settings(diagnosis)),
        ("Services", describe_services(diagnosis)),
        ("Names and VIPs", describe_connections(diagnosis)),
        ("Published ports", describe_ports(diagnosis)),
        ("Clusters", describe_clusters(diagnosis)),
    ];

    for (title, items) in lines {
        let symbol = Span::new(Style::Green, writer.symbol(Symbol::Healthy));
        write_line(writer, symbol, title, &items)?;
    }
    let symbol = Span::plain(writer.symbol(Symbol::Unknown));
    write_line(writer, symbol, "Not tried", &describe_untried(diagnosis))
}

fn write_line(
    writer: &mut ReportWriter<'_>,
    symbol: Span<'_>,
    title: &str,
    items: &[String],
) -> io::Result<()> {
    if items.is_empty() {
        return Ok(());
    }
    let title = Span::new(Style::Bold, format!(" {title}: "));
    writer.flow(
        Indent(2, 4),
        &[symbol, title, Span::plain(items.join("; "))],
    )
}

fn working_parts(diagnosis: &Diagnosis) -> impl Iterator<Item = &Component> {
    diagnosis
        .asked_vitals()
        .into_iter()
        .filter(|vital| vital.health == Health::Holds)
        .map(|vital| &vital.component)
}

/// Says how many of the matching parts work, such as "2 of 3". Returns `None` if none works.
fn working_share(diagnosis: &Diagnosis, is_match: impl Fn(&Component) -> bool) -> Option<String> {
    let total = diagnosis
        .asked_vitals()
        .into_iter()
        .filter(|vital| is_match(&vital.component))
        .count();
    let working = working_parts(diagnosis)
        .filter(|part| is_match(part))
        .count();
    (working > 0).then(|| format!("{working} of {total}"))
}

fn describe_nodes(diagnosis: &Diagnosis) -> Vec<String> {
    let ready = working_share(diagnosis, |part| matches!(part, Component::Node(_)))
        .map(|share| format!("{share} up"));
    let leader = working_parts(diagnosis)
        .find(|part| **part == Component::Control)
        .map(Component::success);
    ready.into_iter().chain(leader).collect()
}

fn describe_links(diagnosis: &Diagnosis) -> Vec<String> {
    let mut items = Vec::new();
    for channel in [
        Channel::Manager,
        Channel::GossipTcp,
        Channel::GossipUdp,
        Channel::Overlay,
    ] {
        if let Some(share) = working_share(diagnosis, |part| channel_of(part) == Some(channel)) {
            items.push(format!("{} on {share} links", port_of(channel, diagnosis)));
        }
    }
    items
}

fn channel_of(part: &Component) -> Option<Channel> {
    match part {
        Component::Link { channel, .. } => Some(*channel),
        _ => None,
    }
}

fn port_of(channel: Channel, diagnosis: &Diagnosis) -> String {
    match channel {
        Channel::Overlay => format!("{}/udp", diagnosis.vitals.data_port()),
        other => other.to_string(),
    }
}

fn describe_settings(diagnosis: &Diagnosis) -> Vec<String> {
    let has_passed = |id: &str| {
        diagnosis
            .verdicts
            .iter()
            .any(|verdict| verdict.check == id && verdict.status == Status::Healthy)
    };
    SETTINGS
        .iter()
        .filter(|(id, _)| has_passed(id))
        .map(|(_, words)| (*words).to_owned())
        .collect()
}

fn describe_services(diagnosis: &Diagnosis) -> Vec<String> {
    let share = working_share(diagnosis, |part| matches!(part, Component::Service(_)));
    Vec::from_iter(share.map(|share| format!("{share} with all tasks")))
}

fn describe_connections(diagnosis: &Diagnosis) -> Vec<String> {
    let reached = working_parts(diagnosis).filter_map(|part| match part {
        Component::Route(to) | Component::Dependency(to) => Some(to.target.as_str()),
        Component::Site(site) => Some(site.host.as_str()),
        _ => None,
    });
    list_names(reached, "clients reach ")
}

fn describe_ports(diagnosis: &Diagnosis) -> Vec<String> {
    list_names(
        working_parts(diagnosis).filter(|part| matches!(part, Component::Port { .. })),
        "",
    )
}

fn describe_clusters(diagnosis: &Diagnosis) -> Vec<String> {
    let program_of = |part: &Component| match part {
        Component::Member { program, .. } => Some(*program),
        _ => None,
    };
    let programs: BTreeSet<&str> = working_parts(diagnosis).filter_map(program_of).collect();

    let mut items = Vec::new();
    for program in programs {
        if let Some(share) = working_share(diagnosis, |part| program_of(part) == Some(program)) {
            items.push(format!("{program} in service in {share} tasks"));
        }
    }
    items
}

/// Lists what could not be tried. Parts that nothing seems to use are left out.
fn describe_untried(diagnosis: &Diagnosis) -> Vec<String> {
    let untried = diagnosis
        .asked_vitals()
        .into_iter()
        .filter(|vital| vital.health == Health::NotTried && !vital.is_unused);
    let mut peers_by_channel: BTreeMap<Channel, Vec<_>> = BTreeMap::new();
    let mut others = Vec::new();
    for vital in untried {
        match &vital.component {
            Component::Link { to, channel, .. } => {
                peers_by_channel.entry(*channel).or_default().push(to)
            }
            Component::Node(node) => others.push(format!("whether {node} is Ready")),
            Component::Route(to) | Component::Dependency(to) => {
                others.push(format!("{} from {}", to.target, to.client))
            }
            other => others.push(other.to_string()),
        }
    }

    let mut items = Vec::new();
    if is_manager_port_untested(diagnosis) {
        items.push(format!("{} from other nodes", Channel::Manager));
    }
    for (channel, peers) in peers_by_channel {
        let prefix = format!("{} to ", port_of(channel, diagnosis));
        items.extend(list_names(peers.iter(), &prefix));
    }
    if has_links_between_others(diagnosis) {
        items.push("the links between other nodes".to_owned());
    }
    items.extend(list_names(others.iter(), ""));
    items
}

/// A single node can try only its own links.
fn has_links_between_others(diagnosis: &Diagnosis) -> bool {
    let peers: BTreeSet<_> = diagnosis
        .asked_vitals()
        .into_iter()
        .filter_map(|vital| match &vital.component {
            Component::Link { to, .. } => Some(to),
            _ => None,
        })
        .collect();
    diagnosis.header.members.is_empty() && peers.len() > 1
}

/// Whether links to other nodes are known, but none to a manager port, although the check of that port was selected.
///
/// This happens on the only manager of a swarm, which has no peer whose manager port it could try.
fn is_manager_port_untested(diagnosis: &Diagnosis) -> bool {
    let channels: BTreeSet<Channel> = diagnosis
        .vitals
        .iter()
        .filter_map(|vital| channel_of(&vital.component))
        .collect();
    let is_check_selected = diagnosis
        .verdicts
        .iter()
        .any(|verdict| verdict.check == "network/manager-port-blocked");
    is_check_selected && !channels.is_empty() && !channels.contains(&Channel::Manager)
}

/// Returns one item that lists the first few names after `prefix`, or no item if there are no names.
fn list_names(names: impl Iterator<Item = impl ToString>, prefix: &str) -> Vec<String> {
    let names: BTreeSet<String> = names.map(|name| name.to_string()).collect();
    if names.is_empty() {
        return Vec::new();
    }
    vec![format!("{prefix}{}", join_names(&Vec::from_iter(&names)))]
}
