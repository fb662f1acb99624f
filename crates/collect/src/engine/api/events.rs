//! The past events of the engine, for the timeline.

use super::{Artifact, ArtifactLocation, Session};
use serde::Deserialize;
use std::collections::BTreeMap;
use swarm_facts::events::{Event, Events, KEPT};
use swarm_facts::{GapReason, Timestamp, artifact};

/// The attributes that are kept, each with `.old` and `.new`.
const CHANGES: [&str; 5] = ["state", "availability", "role", "updatestate", "replicas"];

/// The engine keeps [`KEPT`] events. From this number on, it may have dropped older ones, perhaps for those of our own requests.
const NEARLY_FULL: usize = KEPT - 16;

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
pub(crate) async fn collect_events(session: &Session) -> Vec<Artifact> {
    let place = ArtifactLocation::of::<artifact::Events>("GET /events");
    // An engine answers only once its own clock has reached `until`, so a remote engine could keep us waiting.
    if let Some(why) = session.api_only_gap() {
        return vec![place.unavailable(why)];
    }

    // `since=1` is the first second of 1970, and so asks for all events that the engine still has.
    let path = format!(
        "/events?since=1&until={}.{:09}",
        session.taken.as_second(),
        session.taken.subsec_nanosecond()
    );
    let answer = async { session.engine().await?.body(&path).await };
    vec![match answer.await {
        Ok(body) => place.collected_as_json(&parse_events(&body)),
        // No check reads the events, so a failure must not count as inconclusive.
        Err(why) => place.unavailable(GapReason::NotAsked {
            reason: why.to_string(),
        }),
    }]
}

fn parse_events(body: &[u8]) -> Events {
    let messages: Vec<Message> = serde_json::Deserializer::from_slice(body)
        .into_iter()
        .map_while(Result::ok)
        .collect();

    let may_lack_older_events = messages.len() >= NEARLY_FULL;
    let from = if may_lack_older_events {
        messages.first().and_then(time_of)
    } else {
        None
    };
    Events {
        from,
        events: messages.into_iter().filter_map(to_event).collect(),
    }
}

fn time_of(message: &Message) -> Option<Timestamp> {
    Timestamp::from_nanosecond(message.nanoseconds.into()).ok()
}

/// Keeps only the events of nodes and services, and the OOM kills of tasks.
fn to_event(message: Message) -> Option<Event> {
    let at = time_of(&message)?;
    let mut changes = message.actor.attributes.unwrap_or_default();
    let id = match (message.r#type.as_str(), message.action.as_str()) {
        ("node" | "service", _) => message.actor.id,
        ("container", "oom") => changes.remove("com.docker.swarm.task.id")?,
        _ => return None,
    };

    // The attributes of a container include its labels, which may have any name, so none of them counts as a change.
    let is_of_container = message.r#type == "container";
    changes.retain(|name, _| !is_of_container && is_change(name));
    Some(Event {
        at,
        kind: message.r#type,
        action: message.action,
        id,
        changes,
    })
}

fn is_change(attribute: &str) -> bool {
    match attribute.rsplit_once('.') {
        Some((name, "old" | "new")) => CHANGES.contains(&name),
        _ => false,
    }
}
