//! `GET /tasks`.

use super::or_default;
use super::template::Template;
use super::values::{parse_cidr_address, parse_timestamp};
use crate::cluster::service::{Task, TaskAttachment};
use crate::{ContainerId, NetworkId, NodeId, ServiceId, TaskId, TaskState};
use serde::Deserialize;
use std::sync::LazyLock;
use swarm_rows::{Row, embedded};

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct TaskAnswer {
    #[serde(rename = "ID")]
    id: TaskId,
    #[serde(rename = "ServiceID", default, deserialize_with = "or_default")]
    service: ServiceId,
    #[serde(rename = "NodeID", default, deserialize_with = "or_default")]
    node: NodeId,
    #[serde(default, deserialize_with = "or_default")]
    slot: u64,
    #[serde(default, deserialize_with = "or_default")]
    created_at: String,
    #[serde(default)]
    spec: Template,
    #[serde(default, deserialize_with = "or_default")]
    status: TaskStatus,
    #[serde(default, deserialize_with = "or_default")]
    desired_state: TaskState,
    #[serde(default, deserialize_with = "or_default")]
    networks_attachments: Vec<Attachment>,
    #[serde(default, deserialize_with = "or_default")]
    job_iteration: JobIteration,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct JobIteration {
    pub(super) index: u64,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct TaskStatus {
    #[serde(default, deserialize_with = "or_default")]
    state: TaskState,
    #[serde(default, deserialize_with = "or_default")]
    message: String,
    #[serde(default, deserialize_with = "or_default")]
    err: String,
    #[serde(default, deserialize_with = "or_default")]
    timestamp: String,
    #[serde(default)]
    container_status: Option<ContainerStatus>,
}

#[derive(Deserialize)]
struct ContainerStatus {
    #[serde(rename = "ContainerID", default, deserialize_with = "or_default")]
    id: ContainerId,
    #[serde(rename = "ExitCode", default, deserialize_with = "or_default")]
    exit_code: i64,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Attachment {
    #[serde(default, deserialize_with = "or_default")]
    network: AttachedNetwork,
    #[serde(default, deserialize_with = "or_default")]
    addresses: Vec<String>,
}

#[derive(Default, Deserialize)]
struct AttachedNetwork {
    #[serde(rename = "ID", default, deserialize_with = "or_default")]
    id: NetworkId,
    #[serde(rename = "Spec", default, deserialize_with = "or_default")]
    spec: NetworkSpec,
}

#[derive(Default, Deserialize)]
struct NetworkSpec {
    #[serde(rename = "Ingress", default, deserialize_with = "or_default")]
    ingress: bool,
}

#[derive(Deserialize)]
struct TaskWords {
    /// Matches the status messages that say why a task cannot run.
    blocked: Row,
}

static WORDS: LazyLock<TaskWords> =
    LazyLock::new(|| embedded(include_str!("../../words/tasks.toml")));

/// Why a task does not run. Some reasons appear only in the status message.
fn task_error(status: &TaskStatus) -> String {
    if status.err.is_empty() && WORDS.blocked.matches(&status.message) {
        status.message.clone()
    } else {
        status.err.clone()
    }
}

impl From<Attachment> for TaskAttachment {
    fn from(answer: Attachment) -> Self {
        Self {
            network: answer.network.id,
            ingress: answer.network.spec.ingress,
            addresses: answer
                .addresses
                .iter()
                .filter_map(|addr| parse_cidr_address(addr))
                .collect(),
        }
    }
}

pub(crate) fn parse_tasks(answers: Vec<TaskAnswer>) -> Vec<Task> {
    let mut tasks: Vec<_> = answers.into_iter().map(convert_task).collect();
    tasks.sort_by(|a, b| a.id.cmp(&b.id));
    tasks
}

fn convert_task(answer: TaskAnswer) -> Task {
    let attachments: Vec<TaskAttachment> = answer
        .networks_attachments
        .into_iter()
        .map(TaskAttachment::from)
        .collect();
    let error = task_error(&answer.status);
    // A status without a container ID describes no container, so its exit code means nothing.
    let container = answer
        .status
        .container_status
        .filter(|container| !container.id.as_str().is_empty());

    Task {
        id: answer.id,
        job_iteration: answer.job_iteration.index,
        service: answer.service,
        node: Some(answer.node).filter(|node| !node.as_str().is_empty()),
        slot: answer.slot,
        state: answer.status.state,
        desired: answer.desired_state,
        error,
        message: answer.status.message,
        exit_code: container.as_ref().map(|container| container.exit_code),
        container: container.map(|container| container.id),
        created: parse_timestamp(&answer.created_at),
        since: parse_timestamp(&answer.status.timestamp),
        unplaced_template: answer.spec.unplaced_digest(),
        image: answer.spec.image,
        reserved: answer.spec.reserved,
        stop_grace: answer.spec.stop_grace.map(super::services::seconds),
        template: answer.spec.digest,
        addresses: attachments
            .iter()
            .flat_map(|attachment| attachment.addresses.iter().copied())
            .collect(),
        attachments,
    }
}
