//! Tasks as swarm stores them in the raft log and in a worker's database. We read these if no leader can be asked.

use super::Store;
use super::messages::Annotations;
use prost::Message;
use std::collections::BTreeMap;
use swarm_forecast::{Impact, StrandedData};
use swarm_model::tasks::local_data::LocalData;

// Values of swarmkit's enums for the state of a task, the restart condition, the mode of a port and the type of a mount.
const RUNNING: u64 = 512;
const COMPLETE: u64 = 576;
const SHUTDOWN: u64 = 640;
const RESTART_NEVER: u64 = 0;
const RESTART_ON_FAILURE: u64 = 1;
const PUBLISH_IN_MESH: u64 = 0;
const BIND: u64 = 0;
const VOLUME: u64 = 1;

#[derive(Clone, PartialEq, Message)]
pub(super) struct Task {
    #[prost(string, tag = 1)]
    pub(super) id: String,
    #[prost(message, required, tag = 3)]
    spec: TaskSpec,
    /// 0 for a global service.
    #[prost(uint64, tag = 5)]
    slot: u64,
    #[prost(string, tag = 6)]
    node_id: String,
    #[prost(message, required, tag = 8)]
    service: Annotations,
    #[prost(message, required, tag = 9)]
    status: TaskStatus,
    #[prost(uint64, tag = 10)]
    desired_state: u64,
    #[prost(message, required, tag = 12)]
    endpoint: Endpoint,
    /// Only the task of a job has it.
    #[prost(bytes = "vec", optional, tag = 16)]
    job_iteration: Option<Vec<u8>>,
}

#[derive(Clone, PartialEq, Message)]
struct Endpoint {
    #[prost(message, repeated, tag = 2)]
    ports: Vec<Port>,
}

#[derive(Clone, PartialEq, Message)]
struct Port {
    #[prost(uint64, tag = 5)]
    mode: u64,
}

#[derive(Clone, PartialEq, Message)]
struct TaskStatus {
    #[prost(uint64, tag = 2)]
    state: u64,
}

#[derive(Clone, PartialEq, Message)]
struct TaskSpec {
    #[prost(message, required, tag = 1)]
    container: ContainerSpec,
    #[prost(message, optional, tag = 4)]
    restart: Option<RestartPolicy>,
    #[prost(message, required, tag = 5)]
    placement: Placement,
}

#[derive(Clone, PartialEq, Message)]
struct Placement {
    #[prost(string, repeated, tag = 1)]
    constraints: Vec<String>,
}

#[derive(Clone, PartialEq, Message)]
struct RestartPolicy {
    #[prost(uint64, tag = 1)]
    condition: u64,
    #[prost(uint64, tag = 3)]
    max_attempts: u64,
}

#[derive(Clone, PartialEq, Message)]
struct ContainerSpec {
    #[prost(message, repeated, tag = 8)]
    mounts: Vec<Mount>,
    #[prost(message, optional, tag = 9)]
    stop_grace_period: Option<Span>,
}

/// `google.protobuf.Duration`, without its nanoseconds.
#[derive(Clone, PartialEq, Message)]
struct Span {
    #[prost(uint64, tag = 1)]
    seconds: u64,
}

#[derive(Clone, PartialEq, Message)]
struct Mount {
    #[prost(uint64, tag = 1)]
    kind: u64,
    #[prost(string, tag = 2)]
    source: String,
    #[prost(string, tag = 3)]
    target: String,
    #[prost(bool, tag = 4)]
    is_read_only: bool,
    #[prost(message, required, tag = 6)]
    volume: VolumeOptions,
}

#[derive(Clone, PartialEq, Message)]
struct VolumeOptions {
    #[prost(message, required, tag = 3)]
    driver: Driver,
}

#[derive(Clone, PartialEq, Message)]
struct Driver {
    #[prost(string, tag = 1)]
    name: String,
    #[prost(btree_map = "string, string", tag = 2)]
    options: BTreeMap<String, String>,
}

impl Task {
    fn is_replicated(&self) -> bool {
        self.slot > 0
    }

    /// The data that a successor of this task does not get, if it may start on another node.
    fn data_left_behind(&self, is_only_manager: bool) -> Option<String> {
        let names_node = |constraint: &String| match constraint
            .split_once("==")
            .map(|(key, value)| (key.trim(), value.trim()))
        {
            Some(("node.hostname" | "node.id", _)) => true,
            Some(("node.role", "manager")) => is_only_manager,
            _ => false,
        };
        if !self.is_replicated() || self.spec.placement.constraints.iter().any(names_node) {
            return None;
        }
        self.spec
            .container
            .mounts
            .iter()
            .find_map(Mount::local_data)
    }
}

impl Mount {
    fn is_anonymous(&self) -> bool {
        self.kind == VOLUME && self.source.is_empty() && !self.is_read_only
    }

    /// Describes the data that a task writes to its node's disks through this mount, if any.
    fn local_data(&self) -> Option<String> {
        if self.is_read_only {
            return None;
        }
        let kind = match self.kind {
            // An anonymous volume has no name, so it is described by its path in the container.
            VOLUME if self.is_anonymous() => {
                return Some(LocalData::Path(&self.target).to_string());
            }
            VOLUME => "volume",
            BIND => "bind",
            _ => return None,
        };

        let mount = swarm_facts::service::Mount {
            kind: kind.into(),
            source: self.source.clone(),
            driver: self.volume.driver.name.clone(),
            options: self.volume.driver.options.clone(),
            ..Default::default()
        };
        Some(LocalData::behind(&mount)?.to_string())
    }
}

impl Store {
    /// What is at stake when the node with this ID gets its tasks again.
    pub(super) fn impacts_of_return(&self, own_id: &str) -> Vec<Impact> {
        let mut impacts = Vec::from_iter(self.changing.values().cloned().map(Impact::ResumeUpdate));
        let has_other_nodes = self.node_addresses.len() > 1;
        for task in self.tasks.values() {
            let name = || task.service.name.clone();
            let is_here = task.node_id == own_id;
            let is_unfinished = task.status.state != COMPLETE;
            let is_wanted = is_unfinished && task.desired_state < SHUTDOWN;
            let may_start_here = is_wanted && (is_here || task.node_id.is_empty());

            let is_unfinished_job = task.job_iteration.is_some() && is_here && is_unfinished;
            // A migration in a stack file often has this policy.
            let policy = task.spec.restart.as_ref();
            let runs_until_success =
                policy.is_some_and(|policy| policy.condition == RESTART_ON_FAILURE);
            // The task of a global service gets no successor while its node is away.
            let is_interrupted =
                may_start_here || (is_here && is_unfinished && !task.is_replicated());
            if is_unfinished_job || (is_interrupted && runs_until_success) {
                impacts.push(Impact::RepeatWork(name()));
            }

            // The node of any task may be away, as after a power cut.
            if is_wanted
                && has_other_nodes
                && let Some(data) = task.data_left_behind(self.managers.len() == 1)
            {
                impacts.push(Impact::Reschedule {
                    service: name(),
                    data,
                });
            }

            if is_here && is_wanted {
                let mounts = task.spec.container.mounts.iter();
                impacts.extend(mounts.filter(|mount| mount.is_anonymous()).map(|mount| {
                    Impact::LeaveVolume {
                        service: name(),
                        path: mount.target.clone(),
                    }
                }));
            }

            // The managers have given its node up, which may reach this one once it is back.
            if !is_here && task.status.state == RUNNING && task.desired_state >= SHUTDOWN {
                impacts.push(Impact::Unknown(format!(
                    "swarm has replaced a task of {} on another node, which may still serve, and stops it as soon as that node is back",
                    name()
                )));
            }

            if is_wanted && !may_start_here {
                impacts.push(Impact::AwaitTask(name()));
            }

            let mut ports = task.endpoint.ports.iter();
            if ports.any(|port| may_start_here || (is_wanted && port.mode == PUBLISH_IN_MESH)) {
                impacts.push(Impact::PublishAgain(name()));
            }
        }
        impacts
    }

    /// The data of replicated tasks on each manager but the one with this node ID.
    pub(super) fn data_on_managers_except(&self, own_id: &str) -> Vec<StrandedData> {
        self.tasks
            .values()
            .filter(|task| {
                task.status.state == RUNNING && task.is_replicated() && task.node_id != own_id
            })
            .filter_map(|task| self.data_on_manager(task))
            .collect()
    }

    /// `None` if the task runs on a worker, or has no local data.
    fn data_on_manager(&self, task: &Task) -> Option<StrandedData> {
        let manager = self
            .managers
            .values()
            .find(|member| member.node_id == task.node_id)?;
        let mounts = &task.spec.container.mounts;
        Some(StrandedData {
            service: task.service.name.clone(),
            source: mounts.iter().find_map(Mount::local_data)?,
            manager: manager.addr.clone(),
        })
    }
}

/// Whether a worker's database shows that the restart policy of this task has no limit.
pub(crate) fn is_always_restarted(task_id: &str, database: &[u8]) -> bool {
    // Without a policy, swarm always restarts a task. 0 attempts means that there is no limit.
    find_spec(task_id, database).is_some_and(|spec| {
        spec.restart
            .is_none_or(|policy| policy.condition != RESTART_NEVER && policy.max_attempts == 0)
    })
}

/// The `stop_grace_period` of a task in seconds. The engine does not write it into the task's container.
pub(crate) fn stop_grace_seconds(task_id: &str, database: &[u8]) -> Option<u64> {
    Some(
        find_spec(task_id, database)?
            .container
            .stop_grace_period?
            .seconds,
    )
}

/// A record begins with the ID of its task, and the specification of a task never changes. So any copy of
/// the record will do, and the pages of the database need not be read.
fn find_spec(task_id: &str, database: &[u8]) -> Option<TaskSpec> {
    // prost encodes a bare string as field 1, which gives the same bytes as the ID at the start of a task.
    let encoded_id = task_id.to_owned().encode_to_vec();
    memchr::memmem::find_iter(database, &encoded_id)
        .find_map(|offset| spec_after_id(&database[offset + encoded_id.len()..]))
}

/// Skips field 2 of a task, and decodes field 3.
fn spec_after_id(record: &[u8]) -> Option<TaskSpec> {
    // In protocol buffers, these bytes introduce the length-delimited fields 2 and 3.
    const META_KEY: u8 = 0x12;
    const SPEC_KEY: u8 = 0x1a;

    let mut rest = record.strip_prefix(&[META_KEY])?;
    let length = prost::decode_length_delimiter(&mut rest).ok()?;
    let spec = rest.get(length..)?.strip_prefix(&[SPEC_KEY])?;
    TaskSpec::decode_length_delimited(spec).ok()
}
