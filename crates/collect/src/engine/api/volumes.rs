//! The named local volumes of this node, which show where the data of a service is.

use super::{Artifact, ArtifactLocation, Session};
use serde::Deserialize;
use std::time::Duration;
use swarm_facts::connection::Client;
use swarm_facts::volume::Volume;
use swarm_facts::{SignedDuration, TaskState, Timestamp, artifact};

/// The engine also asks each volume plugin, which may hang.
const LIST_TIMEOUT: Duration = Duration::from_millis(500);
const RECENT_FAILURE: SignedDuration = SignedDuration::from_mins(2);
/// An anonymous volume is named by this many hexadecimal digits.
const ANONYMOUS_NAME_LENGTH: usize = 64;

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct List {
    volumes: Option<Vec<VolumeSummary>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct VolumeSummary {
    name: String,
    driver: String,
    created_at: Option<Timestamp>,
}

/// `docker volume ls`, if a task logs errors, waits for a node or keeps crashing. It only adds detail to a finding, so a failure leaves no gap.
pub(crate) async fn collect_volumes(session: &Session, clients: &[Client]) -> Option<Artifact> {
    let volumes = tokio::time::timeout(
        session.detail_timeout(LIST_TIMEOUT),
        list_if_needed(session, clients),
    )
    .await
    .ok()??;
    Some(ArtifactLocation::of::<artifact::Volumes>("GET /volumes").collected_as_json(&volumes))
}

fn has_errors(client: &Client) -> bool {
    let stalled_after_error = client.silent_since.is_some() && !client.errors.is_empty();
    client.present_errors().next().is_some() || stalled_after_error
}

async fn has_pending_or_failed_task(session: &Session) -> bool {
    let tasks = session.fact::<artifact::Tasks>().await;
    let now = Timestamp::now();
    tasks.items().iter().any(|task| {
        let has_just_failed = task.state == TaskState::Failed
            && task
                .since
                .is_some_and(|since| now.duration_since(since) < RECENT_FAILURE);
        task.state == TaskState::Pending || has_just_failed
    })
}

async fn list_if_needed(session: &Session, clients: &[Client]) -> Option<Vec<Volume>> {
    let is_needed = clients.iter().any(has_errors) || has_pending_or_failed_task(session).await;
    if !is_needed {
        return None;
    }

    let list: List = session.engine().await.ok()?.read("/volumes").await.ok()?;
    let mut volumes = Vec::new();
    for VolumeSummary {
        name,
        driver,
        created_at,
    } in list.volumes.unwrap_or_default()
    {
        let is_anonymous = name.len() == ANONYMOUS_NAME_LENGTH;
        if driver == "local" && !is_anonymous {
            volumes.push(Volume {
                name,
                created: created_at,
            });
        }
    }
    volumes.sort_by(|a, b| a.name.cmp(&b.name));
    Some(volumes)
}
