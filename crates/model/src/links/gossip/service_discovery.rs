//! Compares the endpoints that the managers expect on a network with the records in one node's NetworkDB.
//!
//! NetworkDB is the table of endpoints that the nodes share by gossip. Changes need time to spread, so only *settled* tasks and
//! networks are compared: those that have been unchanged for [`PROPAGATION_GRACE`].

use crate::{CheckContext, Findings};
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::net::IpAddr;
use swarm_catalogue::engine_version::EngineVersion;
use swarm_facts::container::{Container, Netns};
use swarm_facts::network::{EndpointRecord, Network};
use swarm_facts::service::{Service, Task};
use swarm_facts::swarm::{Node, NodeState};
use swarm_facts::{Host, NodeId, SignedDuration, Sourced, TaskId, TaskState, Timestamp};

/// After this long, every node must know of a change. Gossip spreads it within seconds, and lost messages are repaired by the
/// bulk sync, which each node does with one other node every 30 s.
pub const PROPAGATION_GRACE: SignedDuration = SignedDuration::from_mins(1);

/// How far apart the manager and a node may have been examined to compare the node with the task list.
const MAX_EXAMINATION_SPREAD: SignedDuration = SignedDuration::from_secs(5);

/// Whether a node and the lists of the manager were examined at the same time.
pub fn taken_at_once(host: &Host, ctx: &CheckContext<'_>) -> bool {
    let apart = host.taken.as_second() - ctx.snapshot.taken.as_second();
    apart.abs() <= MAX_EXAMINATION_SPREAD.as_secs()
}

/// The tasks, services and nodes according to the managers.
pub struct Expected<'a> {
    pub tasks: &'a Sourced<Vec<Task>>,
    pub services: &'a Sourced<Vec<Service>>,
    taken: Timestamp,
    // These indexes exist because each of many hosts is compared with the same lists.
    services_by_id: HashMap<&'a swarm_facts::ServiceId, &'a Service>,
    ready: BTreeMap<&'a NodeId, &'a Node>,
    node_addresses: BTreeSet<IpAddr>,
}

/// The containers whose network namespace was examined, with their host. Reports a gap for each of the others.
pub fn examined_containers<'a>(
    ctx: &CheckContext<'a>,
    out: &mut Findings<'_>,
) -> Vec<(&'a Host, &'a Container, &'a Sourced<Netns>)> {
    let mut examined = Vec::new();
    for host in &ctx.snapshot.hosts {
        let Some(containers) = out.known(host, host.containers.get()) else {
            continue;
        };
        for container in &containers.value {
            if let Some(netns) = out.known(container, container.netns.get()) {
                examined.push((host, container, netns));
            }
        }
    }
    examined
}

impl<'a> Expected<'a> {
    pub fn of(ctx: &CheckContext<'a>) -> Result<Self, swarm_facts::Gap> {
        let snapshot = ctx.snapshot;
        let tasks = snapshot.tasks.get()?;
        let services = snapshot.services.get()?;
        let nodes = snapshot.nodes.get()?;

        let ready = nodes.iter().filter(|node| node.state == NodeState::Ready);
        Ok(Self {
            tasks,
            services,
            taken: snapshot.taken,
            services_by_id: services
                .iter()
                .map(|service| (&service.id, service))
                .collect(),
            ready: ready.map(|node| (&node.id, node)).collect(),
            node_addresses: nodes.iter().flat_map(listed_addresses).collect(),
        })
    }

    /// Whether the task list is at least as recent as the facts of this host.
    pub fn covers(&self, host: &Host) -> bool {
        host.taken.as_second() - self.taken.as_second() <= MAX_EXAMINATION_SPREAD.as_secs()
    }

    pub fn task(&self, id: &TaskId) -> Option<&'a Task> {
        let index = self.tasks.binary_search_by(|task| task.id.cmp(id)).ok()?;
        self.tasks.get(index)
    }

    pub fn service_of(&self, task: &Task) -> Option<&'a Service> {
        self.services_by_id.get(&task.service).copied()
    }

    /// The node, if it is Ready.
    pub fn ready_node(&self, id: Option<&NodeId>) -> Option<&'a Node> {
        self.ready.get(id?).copied()
    }

    /// The node with this address, if it is Ready.
    pub fn ready_node_at(&self, addr: IpAddr) -> Option<&'a Node> {
        self.ready
            .values()
            .copied()
            .find(|node| listed_addresses(node).any(|listed| listed == addr))
    }

    /// Whether a service and all its tasks have been unchanged for long enough when `host` was examined.
    pub fn is_settled(&self, service: &Service, host: &Host) -> bool {
        let mut tasks = self
            .tasks
            .value
            .iter()
            .filter(|task| task.service == service.id);
        has_propagated(service.updated, host) && tasks.all(|task| has_propagated(task.since, host))
    }

    /// The running tasks that every node has to know when `host` was examined.
    pub fn settled(&self, host: &Host) -> impl Iterator<Item = &'a Task> {
        self.tasks
            .value
            .iter()
            .filter(|task| self.has_settled(task, host))
    }

    /// The [settled](Self::settled) tasks that have an address on the network.
    pub fn running_on(&self, network: &Network, host: &Host) -> impl Iterator<Item = &'a Task> {
        self.tasks.value.iter().filter(|task| {
            let is_attached = task.attachments.iter().any(|attachment| {
                attachment.network == network.id && !attachment.addresses.is_empty()
            });
            is_attached && self.has_settled(task, host)
        })
    }

    fn has_settled(&self, task: &Task, host: &Host) -> bool {
        task.state == TaskState::Running
            && task.desired == TaskState::Running
            && has_propagated(task.since, host)
            && self.ready_node(task.node.as_ref()).is_some()
    }

    /// Whether a node in the node list has the address.
    pub fn lists_address(&self, addr: IpAddr) -> bool {
        self.node_addresses.contains(&addr)
    }

    /// The data path addresses in the records of live tasks. They may differ from the addresses in the node list.
    pub fn data_path_addresses(&self, records: &[EndpointRecord]) -> BTreeSet<IpAddr> {
        let mut addresses = BTreeSet::new();
        for record in records {
            let task = record.task().and_then(|id| self.task(&id));
            if task.is_some_and(is_live) {
                addresses.extend(record.host);
            }
        }
        addresses
    }
}

/// The addresses of a node in the node list, without `0.0.0.0` and loopback, which identify no node.
pub fn listed_addresses(node: &Node) -> impl Iterator<Item = IpAddr> {
    let manager = node
        .manager
        .as_ref()
        .and_then(|manager| manager.addr)
        .map(|addr| addr.ip());
    node.addr
        .into_iter()
        .chain(manager)
        .filter(|addr| !addr.is_unspecified() && !addr.is_loopback())
}

/// Whether the container of the task may still exist.
pub fn is_live(task: &Task) -> bool {
    !matches!(
        task.state,
        TaskState::Complete
            | TaskState::Shutdown
            | TaskState::Failed
            | TaskState::Rejected
            | TaskState::Remove
            | TaskState::Orphaned
    )
}

/// Whether a change was old enough to have reached `host` when that was examined.
fn has_propagated(changed: Option<Timestamp>, host: &Host) -> bool {
    seconds_lasted(changed, host) >= PROPAGATION_GRACE.as_secs()
}

/// How many seconds a state had lasted when `host` was examined, or 0 if its start is unknown.
pub fn seconds_lasted(since: Option<Timestamp>, host: &Host) -> i64 {
    since.map_or(0, |since| host.taken.as_second() - since.as_second())
}

/// The overlays of a node that have been in use there long enough, with their records.
pub fn settled_overlays<'a>(
    host: &Host,
    networks: &'a [Network],
) -> impl Iterator<Item = (&'a Network, &'a [EndpointRecord])> {
    // Before 17.04, the details of a network have no field `Services`.
    let lists_records = !crate::engine::tested::predates(host, EngineVersion(17, 4, 0));
    networks
        .iter()
        .filter(move |network| {
            lists_records && network.driver == "overlay" && has_propagated(network.created, host)
        })
        .filter_map(|network| Some((network, network.records.as_deref()?)))
}

/// The tasks by the name of their service.
pub fn by_service<'a>(
    tasks: impl IntoIterator<Item = &'a Task>,
    expected: &Expected<'a>,
) -> BTreeMap<&'a str, Vec<&'a Task>> {
    let mut services: BTreeMap<&str, Vec<&Task>> = BTreeMap::new();
    for task in tasks {
        if let Some(service) = expected.service_of(task) {
            services.entry(&service.name).or_default().push(task);
        }
    }
    services
}

/// Whether NetworkDB has a record of a task.
pub fn has_record(task: &Task, records: &[EndpointRecord]) -> bool {
    records.iter().any(|record| {
        record.task().as_ref() == Some(&task.id) || task.addresses.contains(&record.addr)
    })
}

/// An examined host that does not know a running task on one of its overlays yet, with that task's service.
pub fn find_unheard_task<'a>(ctx: &CheckContext<'a>) -> Option<(&'a Host, &'a Service)> {
    let expected = Expected::of(ctx).ok()?;
    let is_serving = |task: &&Task| {
        task.state == TaskState::Running
            && task.desired == TaskState::Running
            && expected.ready_node(task.node.as_ref()).is_some()
    };
    ctx.snapshot.hosts.iter().find_map(|host| {
        let networks = host.networks.items().iter();
        let mut joined = networks.filter(|it| !it.ingress && !it.endpoints.is_empty());
        joined.find_map(|network| {
            let records = network.records.as_deref()?;
            let mut tasks = expected.tasks.iter().filter(is_serving);
            let task = tasks.find(|task| {
                task.attachments.iter().any(|it| it.network == network.id)
                    && !has_record(task, records)
            })?;
            Some((host, expected.service_of(task)?))
        })
    })
}

/// Whether NetworkDB of this engine forgets the networks of a node that failed for a moment (moby#53141).
pub fn forgets_failed_nodes(version: &str) -> bool {
    let affected = EngineVersion(29, 0, 0)..=EngineVersion(29, 7, 2);
    EngineVersion::parse(version).is_some_and(|version| affected.contains(&version))
}

#[cfg(test)]
mod tests {
    use super::forgets_failed_nodes;

    #[test]
    fn the_versions_with_the_fault_are_recognised() {
        for version in ["29.0.0", "29.6.2", "29.7.2", "29.0.0-rc.1"] {
            assert!(forgets_failed_nodes(version), "{version}");
        }
        for version in ["28.5.2", "20.10.24+dfsg1", "29.8.0", "30.0.0", ""] {
            assert!(!forgets_failed_nodes(version), "{version}");
        }
    }
}
