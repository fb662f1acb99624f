//! The past events of the engine, for the timeline.

use super::{Artifact, ArtifactLocation, Session};
use serde::Deserialize;
use std::collections::BTreeMap;
use swarm_facts::events::{Event, Events, KEPT};
use swarm_facts::{GapReason, Timestamp, artifact};

/// The attributes that are kept, each with `.old` and `.new`.
const CHANGES: [&str; 5] = ["state", "availability", "role", "updatestate", "replicas"];

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Message {
    r#type: String,
    action: String,
    actor: Actor,
    #[serde(rename = "timeNano")]
    nanoseconds: i64,
}

#[derive(Deserialize)]
struct Actor {
    #[serde(rename = "ID")]
    id: String,
    #[serde(rename = "Attributes")]
    attributes: Option<BTreeMap<String, String>>,
}

/// `docker events`, up to the start of this run.
pub(crate) async fn events(session: &Session) -> Vec<Artifact> {
    let place = ArtifactLocation::of::<artifact::Events>("GET /events");
    // An engine answers once its own clock has reached `until`.
    if let Some(why) = session.remote() {
        return vec![place.unavailable(why)];
    }
    let path = format!(
        "/events?since=1&until={}.{:09}",
        session.taken.as_second(),
        session.taken.subsec_nanosecond()
    );
    let answer = async { session.engine().await?.body(&path).await };
    vec![match answer.await {
        Ok(body) => place.collected_as_json(&kept(&body)),
        // No check reads them, so they leave nothing open.
        Err(why) => place.unavailable(GapReason::NotAsked {
            reason: why.to_string(),
        }),
    }]
}

fn kept(body: &[u8]) -> Events {
    let messages: Vec<Message> = serde_json::Deserializer::from_slice(body)
        .into_iter()
        .map_while(Result::ok)
        .collect();
    let time = |message: &Message| Timestamp::from_nanosecond(message.nanoseconds.into()).ok();
    // The doctor's own requests may have pushed some out.
    let from = if messages.len() >= KEPT - 16 {
        messages.first().and_then(time)
    } else {
        None
    };
    let event = |message: Message| {
        let at = time(&message)?;
        let mut changes = message.actor.attributes.unwrap_or_default();
        let id = match (message.r#type.as_str(), message.action.as_str()) {
            ("node" | "service", _) => message.actor.id,
            ("container", "oom") => changes.remove("com.docker.swarm.task.id")?,
            _ => return None,
        };
        let is_change = |name: &str| {
            name.strip_suffix(".new")
                .or(name.strip_suffix(".old"))
                .is_some_and(|it| CHANGES.contains(&it))
        };
        changes.retain(|name, _| message.r#type != "container" && is_change(name));
        Some(Event {
            at,
            kind: message.r#type,
            action: message.action,
            id,
            changes,
        })
    };
    Events {
        from,
        events: messages.into_iter().filter_map(event).collect(),
    }
}
