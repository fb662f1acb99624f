//! What the nodes have recorded, on one clock and under one name for each node.

use super::clocks::{corrected, skews};
use super::period::Period;
use super::signs::{self, Sign, SignKind};
use super::{EpisodeRecord, period};
use std::collections::{BTreeMap, BTreeSet};
use swarm_facts::events::Event;
use swarm_facts::log::Program;
use swarm_facts::service::{Service, Task};
use swarm_facts::swarm::Node;
use swarm_facts::{Fact, Host, Snapshot, Timestamp};

/// A problem that a node logs this long before an episode is still named with it.
const TROUBLE_LOOKBACK_SECS: i64 = 30;

/// An examined node.
pub(super) struct NodeHistory<'a> {
    pub(super) host: &'a Host,
    pub(super) name: String,
    /// By how many milliseconds the node's clock is ahead. `None` if no other node has measured it.
    pub(super) ahead_ms: Option<i64>,
    /// The log lines with a known meaning, in the order of time.
    pub(super) signs: Vec<Sign<'a>>,
    /// When dockerd wrote a line, in order.
    pub(super) line_times: Vec<Timestamp>,
}

pub(super) struct Records<'a> {
    pub(super) histories: Vec<NodeHistory<'a>>,
    pub(super) nodes: &'a [Node],
    pub(super) services: &'a [Service],
    pub(super) tasks: &'a [Task],
    /// The events of all engines, each once and in order.
    pub(super) events: Vec<Event>,
    /// The names of nodes by ID and by address, and of services by ID.
    names: BTreeMap<String, String>,
    /// By how many milliseconds the leader's clock is ahead. The times of services and tasks come from that clock.
    leader_ahead_ms: Option<i64>,
}

impl<'a> Records<'a> {
    pub(super) fn new(snapshots: &[&'a Snapshot]) -> Self {
        let mut newest = snapshots.to_vec();
        newest.sort_by_key(|snapshot| std::cmp::Reverse(snapshot.taken));
        let nodes = first_list(newest.iter().map(|snapshot| &snapshot.nodes));
        let services = first_list(newest.iter().map(|snapshot| &snapshot.services));
        let tasks = first_list(newest.iter().map(|snapshot| &snapshot.tasks));
        let hosts = distinct_hosts(&newest);
        let names = collect_names(&hosts, nodes, services);

        let mut histories = Vec::new();
        for (host, ahead_ms) in hosts.iter().zip(skews(&hosts)) {
            histories.push(NodeHistory::new(host, ahead_ms, &names));
        }
        let leader_ahead_ms = leader_ahead_ms(nodes, &histories);
        let events = merged_events(&histories, leader_ahead_ms);
        Self {
            histories,
            nodes,
            services,
            tasks,
            events,
            names,
            leader_ahead_ms,
        }
    }

    /// The name of a node or a service. Falls back to `key`, which is an ID or an address.
    pub(super) fn name(&self, key: &str) -> String {
        self.names
            .get(key)
            .cloned()
            .unwrap_or_else(|| key.to_owned())
    }

    /// The name of a service. Only the ID is known of a removed service, or on a worker that does not run it.
    pub(super) fn service_name(&self, id: &str) -> String {
        self.names
            .get(id)
            .cloned()
            .unwrap_or_else(|| format!("service {id}"))
    }

    pub(super) fn history(&self, name: &str) -> Option<&NodeHistory<'a>> {
        self.histories.iter().find(|history| history.name == name)
    }

    /// Whether the node is a manager now, or may be one.
    pub(super) fn may_be_manager(&self, name: &str) -> bool {
        self.nodes
            .iter()
            .find(|node| node.name.as_str() == name)
            .is_none_or(|node| node.manager.is_some())
    }

    /// Converts a time from the leader's clock to the common clock.
    pub(super) fn correct_leader_time(&self, at: Option<Timestamp>) -> Option<Timestamp> {
        Some(corrected(at?, self.leader_ahead_ms))
    }

    pub(super) fn node_of(&self, task: &Task) -> Option<String> {
        task.node.as_ref().map(|id| self.name(id.as_str()))
    }

    /// When a task entered its state. That time comes from the clock of the task's node.
    pub(super) fn since(&self, task: &Task) -> Option<Timestamp> {
        let history = self.node_of(task).and_then(|name| self.history(&name));
        Some(corrected(
            task.since?,
            history.and_then(|history| history.ahead_ms),
        ))
    }

    /// The events that set an attribute of a node or a service, each with the new value.
    pub(super) fn changes(&self, attribute: &str) -> impl Iterator<Item = (&Event, &str)> {
        let key = format!("{attribute}.new");
        self.events
            .iter()
            .filter_map(move |event| Some((event, event.changes.get(&key)?.as_str())))
    }

    pub(super) fn proof(&self, event: &Event) -> EpisodeRecord {
        let changes: Vec<_> = event
            .changes
            .iter()
            .map(|(name, value)| format!("{name}={value}"))
            .collect();
        let text = format!(
            "{} {} {} {}",
            event.kind,
            event.action,
            self.name(&event.id),
            changes.join(" ")
        );
        EpisodeRecord {
            at: event.at,
            source: "docker events".into(),
            text: text.trim_end().to_owned(),
        }
    }
}

impl<'a> NodeHistory<'a> {
    fn new(host: &'a Host, ahead_ms: Option<i64>, names: &BTreeMap<String, String>) -> Self {
        let mut signs = Vec::new();
        let mut line_times = Vec::new();
        if let Ok(log) = host.log.get() {
            signs = signs::find(log, |at| corrected(at, ahead_ms));
            for line in &log.lines {
                if line.program == Program::Engine
                    && let Some(at) = line.at
                {
                    line_times.push(corrected(at, ahead_ms));
                }
            }
        }
        signs.sort_by_key(|sign| sign.at);
        line_times.sort();

        let name = host.own_id().and_then(|id| names.get(id.as_str()).cloned());
        Self {
            host,
            name: name.unwrap_or_else(|| host.name.to_string()),
            ahead_ms,
            signs,
            line_times,
        }
    }

    pub(super) fn signs_within(&self, period: Period) -> &[Sign<'a>] {
        let from = self.signs.partition_point(|sign| sign.at < period.start);
        let signs = &self.signs[from..];
        &signs[..signs.partition_point(|sign| sign.at <= period.last())]
    }

    /// Whether dockerd wrote a line in this period.
    pub(super) fn has_logged_in(&self, period: Period) -> bool {
        self.line_times
            .get(self.line_times.partition_point(|at| *at < period.start))
            .is_some_and(|at| period.contains(*at))
    }

    /// Other problems of the node in this period or shortly before.
    pub(super) fn troubles(&self, period: Period) -> Vec<String> {
        let near = self.signs_within(Period {
            start: period::after(period.start, -TROUBLE_LOOKBACK_SECS),
            end: period.end,
        });
        let troubles = near.iter().filter_map(|sign| match sign.kind {
            SignKind::Trouble => Some(sign.value.to_owned()),
            // A killed dockerd is an outage of its own.
            SignKind::OutOfMemory if sign.value != "dockerd" => {
                Some("it ran out of memory".to_owned())
            }
            _ => None,
        });
        troubles.collect::<BTreeSet<_>>().into_iter().collect()
    }

    pub(super) fn proof(&self, sign: &Sign<'_>) -> EpisodeRecord {
        EpisodeRecord {
            at: sign.at,
            source: format!("log of {}", self.name),
            text: sign.line.text(),
        }
    }
}

/// The first of these lists that was collected.
fn first_list<'a, T: 'a>(mut lists: impl Iterator<Item = &'a Fact<Vec<T>>>) -> &'a [T] {
    lists.find_map(Fact::peek).map_or(&[], Vec::as_slice)
}

/// Each node once, from the first snapshot that has it.
fn distinct_hosts<'a>(snapshots: &[&'a Snapshot]) -> Vec<&'a Host> {
    let mut hosts: Vec<&Host> = snapshots
        .iter()
        .flat_map(|snapshot| &snapshot.hosts)
        .collect();
    hosts.sort_by_cached_key(|host| (&host.name, host.own_id()));
    hosts.dedup_by_key(|host| (host.name.clone(), host.own_id()));
    hosts
}

fn leader_ahead_ms(nodes: &[Node], histories: &[NodeHistory<'_>]) -> Option<i64> {
    let leader = nodes.iter().find(|node| node.is_leader())?;
    histories
        .iter()
        .find(|history| history.name == leader.name.as_str())?
        .ahead_ms
}

/// The events of all nodes on the common clock, each once. The time of a container's event comes from its node's clock,
/// and that of any other event from the leader's.
fn merged_events(histories: &[NodeHistory<'_>], leader_ahead_ms: Option<i64>) -> Vec<Event> {
    let mut events = Vec::new();
    for history in histories {
        let Some(recorded) = history.host.events.peek() else {
            continue;
        };
        for event in &recorded.events {
            let ahead_ms = if event.kind == "container" {
                history.ahead_ms
            } else {
                leader_ahead_ms
            };
            events.push(Event {
                at: corrected(event.at, ahead_ms),
                ..event.clone()
            });
        }
    }

    events.sort_by(|one, other| {
        (one.at, &one.id, &one.changes).cmp(&(other.at, &other.id, &other.changes))
    });
    events.dedup();
    events
}

/// Names by ID and by address. The managers' lists are added last, so that they override what a host says.
fn collect_names(
    hosts: &[&Host],
    nodes: &[Node],
    services: &[Service],
) -> BTreeMap<String, String> {
    let mut names = BTreeMap::new();
    for host in hosts {
        if let Some(id) = host.own_id() {
            names.insert(id.to_string(), host.name.to_string());
        }
        if let Some(addr) = host.info.peek().and_then(|info| info.swarm.node_addr) {
            names.insert(addr.to_string(), host.name.to_string());
        }
        for container in host.containers.items() {
            names.insert(
                container.service.to_string(),
                container.service_name.clone(),
            );
        }
    }
    for node in nodes {
        names.insert(node.id.to_string(), node.name.to_string());
        for addr in node.addresses() {
            names.insert(addr.to_string(), node.name.to_string());
        }
    }
    for service in services {
        names.insert(service.id.to_string(), service.name.clone());
    }
    names
}
