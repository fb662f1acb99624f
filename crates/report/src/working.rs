//! What a healthy report shows: a line for each kind of thing that was seen to work, and what could not be tried.

use std::collections::BTreeSet;
use std::io;
use swarm_diagnosis::judge::{Diagnosis, Status};
use swarm_model::phrase::join_names;
use swarm_model::vitals::{Channel, Health, Part, Vital};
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
    // Outside a swarm, the checks of its settings pass for lack of anything to judge.
    if diagnosis.vitals.iter().next().is_none() {
        return Ok(());
    }
    let settings_title = if diagnosis.header.other_task_nodes > 0 {
        format!("Settings of {}", diagnosis.header.host)
    } else {
        "Settings".to_owned()
    };
    let lines = [
        ("Nodes", nodes(diagnosis)),
        ("Swarm ports", links(diagnosis)),
        (settings_title.as_str(), settings(diagnosis)),
        ("Services", services(diagnosis)),
        ("Names and VIPs", connections(diagnosis)),
        ("Published ports", ports(diagnosis)),
        ("Clusters", members(diagnosis)),
    ];
    let (works, open) = (
        writer.symbol(Symbol::Healthy),
        writer.symbol(Symbol::Unknown),
    );
    let lines = lines
        .into_iter()
        .map(|(title, items)| (Span::new(Style::Green, works), title, items));
    let all = lines.chain([(Span::plain(open), "Not tried", not_tried(diagnosis))]);
    for (symbol, title, items) in all.filter(|(_, _, items)| !items.is_empty()) {
        let title = Span::new(Style::Bold, format!(" {title}: "));
        writer.flow(
            Indent(2, 4),
            &[symbol, title, Span::plain(items.join("; "))],
        )?;
    }
    Ok(())
}

fn holding(diagnosis: &Diagnosis) -> impl Iterator<Item = &Part> {
    diagnosis
        .asked_vitals()
        .into_iter()
        .filter(|vital| vital.health == Health::Holds)
        .map(|vital| &vital.part)
}

/// Such as "2 of 3", for the vitals of one kind. `None` if none of them holds.
fn share(diagnosis: &Diagnosis, is_meant: impl Fn(&Part) -> bool) -> Option<String> {
    let all = diagnosis
        .asked_vitals()
        .into_iter()
        .filter(|vital| is_meant(&vital.part))
        .count();
    let good = holding(diagnosis).filter(|part| is_meant(part)).count();
    (good > 0).then(|| format!("{good} of {all}"))
}

fn nodes(diagnosis: &Diagnosis) -> Vec<String> {
    let ready =
        share(diagnosis, |part| matches!(part, Part::Node(_))).map(|share| format!("{share} up"));
    let leader = holding(diagnosis)
        .find(|part| **part == Part::Control)
        .map(Part::success);
    ready.into_iter().chain(leader).collect()
}

fn links(diagnosis: &Diagnosis) -> Vec<String> {
    let on = |wanted: Channel| {
        let share = share(
            diagnosis,
            |part| matches!(part, Part::Link { channel, .. } if *channel == wanted),
        )?;
        Some(format!("{} on {share} links", port_of(wanted, diagnosis)))
    };
    [
        Channel::Manager,
        Channel::GossipTcp,
        Channel::GossipUdp,
        Channel::Overlay,
    ]
    .into_iter()
    .filter_map(on)
    .collect()
}

fn port_of(channel: Channel, diagnosis: &Diagnosis) -> String {
    match channel {
        Channel::Overlay => format!("{}/udp", diagnosis.vitals.data_port()),
        other => other.to_string(),
    }
}

fn settings(diagnosis: &Diagnosis) -> Vec<String> {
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

fn services(diagnosis: &Diagnosis) -> Vec<String> {
    let share = share(diagnosis, |part| matches!(part, Part::Service(_)));
    Vec::from_iter(share.map(|share| format!("{share} with all tasks")))
}

fn connections(diagnosis: &Diagnosis) -> Vec<String> {
    let reached = holding(diagnosis).filter_map(|part| match part {
        Part::Route(to) | Part::Dependency(to) => Some(to.target.as_str()),
        Part::Site(site) => Some(site.host.as_str()),
        _ => None,
    });
    listed(reached, "clients reach ")
}

fn ports(diagnosis: &Diagnosis) -> Vec<String> {
    listed(
        holding(diagnosis).filter(|part| matches!(part, Part::Port { .. })),
        "",
    )
}

fn members(diagnosis: &Diagnosis) -> Vec<String> {
    let program_of = |part: &Part| match part {
        Part::Member { program, .. } => Some(*program),
        _ => None,
    };
    let programs: BTreeSet<&str> = holding(diagnosis).filter_map(program_of).collect();
    let in_service = |program| {
        Some(format!(
            "{program} in service in {} tasks",
            share(diagnosis, |part| program_of(part) == Some(program))?
        ))
    };
    programs.into_iter().filter_map(in_service).collect()
}

fn not_tried(diagnosis: &Diagnosis) -> Vec<String> {
    let untried = || {
        diagnosis
            .asked_vitals()
            .into_iter()
            .filter(|vital| vital.health == Health::NotTried && !vital.is_unused)
    };
    let channel_of = |vital: &Vital| match vital.part {
        Part::Link { channel, .. } => Some(channel),
        _ => None,
    };
    let channels: BTreeSet<Channel> = untried().filter_map(channel_of).collect();
    let to_peers = |wanted| {
        let peers = untried().filter_map(move |vital| match &vital.part {
            Part::Link { to, channel, .. } if *channel == wanted => Some(to),
            _ => None,
        });
        listed(peers, &format!("{} to ", port_of(wanted, diagnosis)))
    };
    let others = untried()
        .filter(|vital| channel_of(vital).is_none())
        .map(|vital| match &vital.part {
            Part::Node(node) => format!("whether {node} is Ready"),
            Part::Route(to) | Part::Dependency(to) => format!("{} from {}", to.target, to.client),
            other => other.to_string(),
        });
    // The only manager has no peer whose manager port it could try.
    let linked: BTreeSet<Channel> = diagnosis.vitals.iter().filter_map(channel_of).collect();
    let is_asked = diagnosis
        .verdicts
        .iter()
        .any(|verdict| verdict.check == "network/manager-port-blocked");
    let is_only_manager = is_asked && !linked.is_empty() && !linked.contains(&Channel::Manager);
    let own_port = is_only_manager.then(|| format!("{} from other nodes", Channel::Manager));
    own_port
        .into_iter()
        .chain(channels.into_iter().flat_map(to_peers))
        .chain(listed(others, ""))
        .collect()
}

/// One item that names the first few after a prefix, or no item.
fn listed(names: impl Iterator<Item = impl ToString>, prefix: &str) -> Vec<String> {
    let names: BTreeSet<String> = names.map(|name| name.to_string()).collect();
    Vec::from_iter(
        (!names.is_empty()).then(|| format!("{prefix}{}", join_names(&Vec::from_iter(&names)))),
    )
}
