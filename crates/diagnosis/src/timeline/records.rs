//! What the nodes have recorded, on one clock and under one name for each node.

use super::period::Period;
use super::signs::{self, Kind, Sign};
use super::{Proof, period};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use swarm_facts::events::Event;
use swarm_facts::service::{Service, Task};
use swarm_facts::swarm::Node;
use swarm_facts::{Fact, Host, SignedDuration, Snapshot, Timestamp};

/// The difference in milliseconds from which a clock is corrected. Less may be the delay of the probe.
const MIN_SKEW_MS: i64 = 500;

/// An examined node.
pub(super) struct NodeHistory<'a> {
    pub(super) host: &'a Host,
    pub(super) name: String,
    /// By how many milliseconds its clock is ahead; `None` where no other node has measured it.
    pub(super) ahead_ms: Option<i64>,
    /// In the order of time.
    pub(super) signs: Vec<Sign<'a>>,
    /// When dockerd wrote a line, in order.
    pub(super) written: Vec<Timestamp>,
}

pub(super) struct Records<'a> {
    pub(super) witnesses: Vec<NodeHistory<'a>>,
    pub(super) nodes: &'a [Node],
    pub(super) services: &'a [Service],
    pub(super) tasks: &'a [Task],
    /// The events of all engines, each once and in order.
    pub(super) events: Vec<Event>,
    /// The names of nodes by ID and by address, and of services by ID.
    names: BTreeMap<String, String>,
    /// The clock of the leader, which dates the objects of the swarm.
    leader_ahead_ms: Option<i64>,
}

impl<'a> Records<'a> {
    pub(super) fn new(snapshots: &[&'a Snapshot]) -> Self {
        let mut newest = snapshots.to_vec();
        newest.sort_by_key(|snapshot| std::cmp::Reverse(snapshot.taken));
        let nodes = listed(&newest, |it| &it.nodes);
        let services = listed(&newest, |it| &it.services);
        let mut hosts: Vec<&Host> = newest.iter().flat_map(|snapshot| &snapshot.hosts).collect();
        hosts.sort_by_cached_key(|host| (&host.name, host.own_id()));
        hosts.dedup_by_key(|host| (host.name.clone(), host.own_id()));
        let names = names(&hosts, nodes, services);
        let witnesses: Vec<_> = hosts
            .iter()
            .zip(clocks(&hosts))
            .map(|(host, ahead)| NodeHistory::new(host, ahead, &names))
            .collect();
        let leader = nodes.iter().find(|node| node.manager.as_ref().is_some_and(|it| it.leader));
        let leader = witnesses.iter().find(|it| leader.is_some_and(|node| node.name.as_str() == it.name));
        let leader_ahead_ms = leader.and_then(|it| it.ahead_ms);
        let mut events = Vec::new();
        for witness in &witnesses {
            for event in witness.host.events.get().iter().flat_map(|all| &all.value.events) {
                let ahead = if event.kind == "container" { witness.ahead_ms } else { leader_ahead_ms };
                events.push(Event { at: corrected(event.at, ahead), ..event.clone() });
            }
        }
        events.sort_by(|one, other| {
            (one.at, &one.id, &one.changes).cmp(&(other.at, &other.id, &other.changes))
        });
        events.dedup();
        Self {
            witnesses,
            nodes,
            services,
            tasks: listed(&newest, |it| &it.tasks),
            events,
            names,
            leader_ahead_ms,
        }
    }

    /// The name of a node or a service; its ID or address where it has none.
    pub(super) fn name(&self, key: &str) -> String {
        self.names.get(key).cloned().unwrap_or_else(|| key.to_owned())
    }

    /// The name of a service. One that was removed has only its ID, and so has one that a worker does not run.
    pub(super) fn service(&self, id: &str) -> String {
        self.names.get(id).cloned().unwrap_or_else(|| format!("service {id}"))
    }

    pub(super) fn witness(&self, name: &str) -> Option<&NodeHistory<'a>> {
        self.witnesses.iter().find(|witness| witness.name == name)
    }

    /// Whether the node is a manager now, or may be one.
    pub(super) fn may_manage(&self, name: &str) -> bool {
        self.nodes.iter().find(|node| node.name.as_str() == name).is_none_or(|node| node.manager.is_some())
    }

    /// A time that the managers wrote down.
    pub(super) fn of_leader(&self, at: Option<Timestamp>) -> Option<Timestamp> {
        Some(corrected(at?, self.leader_ahead_ms))
    }

    pub(super) fn node_of(&self, task: &Task) -> Option<String> {
        task.node.as_ref().map(|id| self.name(id.as_str()))
    }

    /// When a task entered its state; its node dates that.
    pub(super) fn since(&self, task: &Task) -> Option<Timestamp> {
        let witness = self.node_of(task).and_then(|name| self.witness(&name));
        Some(corrected(task.since?, witness.and_then(|it| it.ahead_ms)))
    }

    /// The events that set an attribute of a node or a service, each with the new value.
    pub(super) fn changes(&self, attribute: &str) -> impl Iterator<Item = (&Event, &str)> {
        let key = format!("{attribute}.new");
        self.events.iter().filter_map(move |event| Some((event, event.changes.get(&key)?.as_str())))
    }

    pub(super) fn proof(&self, event: &Event) -> Proof {
        let changes: Vec<_> = event.changes.iter().map(|(name, value)| format!("{name}={value}")).collect();
        let text = format!("{} {} {} {}", event.kind, event.action, self.name(&event.id), changes.join(" "));
        Proof { at: event.at, source: "docker events".into(), text: text.trim_end().to_owned() }
    }
}

impl<'a> NodeHistory<'a> {
    fn new(host: &'a Host, ahead_ms: Option<i64>, names: &BTreeMap<String, String>) -> Self {
        let log = host.log.get().ok().map(|log| &log.value);
        let mut signs = log.map(|log| signs::of(log, |at| corrected(at, ahead_ms))).unwrap_or_default();
        signs.sort_by_key(|sign| sign.at);
        let lines = log
            .iter()
            .flat_map(|log| &log.lines)
            .filter(|line| line.program == swarm_facts::log::Program::Engine);
        let mut written: Vec<_> = lines.filter_map(|line| Some(corrected(line.at?, ahead_ms))).collect();
        written.sort();
        let name = host.own_id().and_then(|id| names.get(id.as_str()).cloned());
        Self { host, name: name.unwrap_or_else(|| host.name.to_string()), ahead_ms, signs, written }
    }

    pub(super) fn within(&self, period: Period) -> &[Sign<'a>] {
        let from = self.signs.partition_point(|sign| sign.at < period.start);
        let signs = &self.signs[from..];
        &signs[..signs.partition_point(|sign| sign.at <= period.last())]
    }

    /// Whether dockerd wrote a line in this period.
    pub(super) fn wrote(&self, period: Period) -> bool {
        self.written
            .get(self.written.partition_point(|at| *at < period.start))
            .is_some_and(|at| period.has(*at))
    }

    /// What else went wrong on it in this period or shortly before.
    pub(super) fn troubles(&self, period: Period) -> Vec<String> {
        let near = self.within(Period { start: period::after(period.start, -30), end: period.end });
        let said = near.iter().filter_map(|sign| match sign.kind {
            Kind::Trouble => Some(sign.value.to_owned()),
            Kind::OutOfMemory if sign.value != "dockerd" => Some("it ran out of memory".to_owned()),
            _ => None,
        });
        said.collect::<BTreeSet<_>>().into_iter().collect()
    }

    pub(super) fn proof(&self, sign: &Sign<'_>) -> Proof {
        Proof { at: sign.at, source: format!("log of {}", self.name), text: sign.line.text() }
    }
}

/// A list of the first snapshot that has it.
fn listed<'a, T>(snapshots: &[&'a Snapshot], of: impl Fn(&'a Snapshot) -> &'a Fact<Vec<T>>) -> &'a [T] {
    snapshots.iter().find_map(|snapshot| of(snapshot).get().ok()).map_or(&[], |seen| &seen.value)
}

pub(super) fn corrected(at: Timestamp, ahead_ms: Option<i64>) -> Timestamp {
    at.saturating_sub(SignedDuration::from_millis(ahead_ms.unwrap_or(0))).unwrap_or(at)
}

fn address(host: &Host) -> Option<IpAddr> {
    host.info.get().ok()?.swarm.node_addr
}

/// By how much each clock is ahead of the median one, as the host that measured the most has it.
fn clocks(hosts: &[&Host]) -> Vec<Option<i64>> {
    let measured_by = |by: &&Host| -> Vec<Option<i64>> {
        let of = |host: &&Host| {
            if std::ptr::eq(*host, *by) {
                Some(0)
            } else {
                by.clocks.get().ok()?.iter().find(|clock| Some(clock.addr) == address(host))?.ahead_ms
            }
        };
        hosts.iter().map(of).collect()
    };
    let known =
        |host: &&&Host| host.clocks.get().map_or(0, |all| all.iter().filter_map(|it| it.ahead_ms).count());
    let ahead = hosts.iter().max_by_key(known).map(measured_by).unwrap_or_default();
    let mut sorted: Vec<i64> = ahead.iter().flatten().copied().collect();
    sorted.sort();
    let median = sorted.get(sorted.len().saturating_sub(1) / 2).copied().unwrap_or(0);
    let skew = |ahead: i64| {
        Some(ahead.saturating_sub(median)).filter(|it| it.saturating_abs() >= MIN_SKEW_MS).unwrap_or(0)
    };
    ahead.into_iter().map(|ahead| ahead.map(skew)).collect()
}

fn names(hosts: &[&Host], nodes: &[Node], services: &[Service]) -> BTreeMap<String, String> {
    let mut names = BTreeMap::new();
    for host in hosts {
        let keys = [host.own_id().map(|id| id.to_string()), address(host).map(|addr| addr.to_string())];
        names.extend(keys.into_iter().flatten().map(|key| (key, host.name.to_string())));
        let containers = host.containers.get().into_iter().flat_map(|all| &all.value);
        names.extend(containers.map(|it| (it.service.to_string(), it.service_name.clone())));
    }
    for node in nodes {
        let addresses = node.addr.into_iter().chain(node.manager.as_ref().and_then(|it| Some(it.addr?.ip())));
        let keys = addresses.map(|addr| addr.to_string()).chain([node.id.to_string()]);
        names.extend(keys.map(|key| (key, node.name.to_string())));
    }
    names.extend(services.iter().map(|service| (service.id.to_string(), service.name.clone())));
    names
}
