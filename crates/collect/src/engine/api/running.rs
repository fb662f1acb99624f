//! The list of running containers, which a run requests once: engine 29 asks containerd for the image of each, at about 10 ms apiece.

use super::filters;
use crate::Session;
use serde::de::DeserializeOwned;
use serde_json::Value;
use swarm_facts::GapReason;

const PATH: &str = "/containers/json";
const TASK_LABEL: &str = "com.docker.swarm.task.id";

/// Lists all running containers. `T` needs only the fields that the caller uses.
pub(crate) async fn list_containers<T: DeserializeOwned>(
    session: &Session,
) -> Result<Vec<T>, GapReason> {
    let answer = session
        .running
        .get_or_init(|| async { session.engine().await?.json(PATH).await })
        .await;
    serde_json::from_slice(answer.as_ref().map_err(GapReason::clone)?).map_err(|error| {
        GapReason::Malformed {
            line: 0,
            what: format!("GET {PATH}: {error}"),
        }
    })
}

/// Lists the containers of tasks, as JSON.
pub(super) async fn list_task_containers(session: &Session) -> Result<Vec<u8>, GapReason> {
    // With hundreds of plain containers the full list may time out, so ask for a filtered one halfway to the deadline.
    let filtered = async {
        tokio::time::sleep(session.options.request_deadline / 2).await;
        session
            .engine()
            .await?
            .json(&format!("{PATH}?{}", filters(&[("label", &[TASK_LABEL])])))
            .await
    };
    let mut listed = tokio::select! {
        listed = list_containers::<Value>(session) => listed?,
        answer = filtered => return answer,
    };

    listed.retain(|container| container["Labels"].get(TASK_LABEL).is_some());
    Ok(Value::Array(listed).to_string().into_bytes())
}
