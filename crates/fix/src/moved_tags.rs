//! Finds the services whose image tag has moved in its registry. Without a digest, each new task pulls the tag again.

use crate::api::{items, text};
use crate::context::{FixContext, MovedTags};
use crate::error::{FixError, Result};
use futures_util::future::join_all;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use swarm_facts::GapReason;
use swarm_forecast::Impact;

const CONCURRENT_LOOKUPS: usize = 50;
const MAX_LOOKUPS: usize = 200;
const REGISTRY_TIMEOUT: Duration = Duration::from_secs(3);

/// The image that a service runs on this host.
struct RunningImage<'a> {
    service: &'a str,
    name: &'a str,
    id: &'a str,
}

impl RunningImage<'_> {
    fn key(&self) -> (String, String) {
        (self.name.to_owned(), self.id.to_owned())
    }
}

/// Adds an impact for each service with a moved tag whose task on this host is replaced by the other `impacts`.
pub(crate) async fn add_impacts(impacts: &mut Vec<Impact>, context: &FixContext<'_>) {
    let restarts_engine = impacts.contains(&Impact::RestartEngine);
    let updated: Vec<String> = impacts
        .iter()
        .filter_map(|impact| match impact {
            Impact::UpdateService(update) if update.replaces_tasks => Some(update.service.clone()),
            _ => None,
        })
        .collect();

    if !restarts_engine && updated.is_empty() {
        return;
    }
    // A request would start a stopped engine through its socket.
    if context.system.engine_pid().is_none() {
        return;
    }

    // If the containers cannot be listed, the forecast is already unknown.
    let Ok(containers) = context.get("/containers/json").await else {
        return;
    };
    let mut images = images_without_digest(&containers);
    images.retain(|image| restarts_engine || updated.iter().any(|name| name == image.service));

    let (within_limit, over_limit) = images.split_at(images.len().min(MAX_LOOKUPS));
    for image in over_limit {
        impacts.push(Impact::PullUnknownImage {
            service: image.service.to_owned(),
            why: format!("only the tags of {MAX_LOOKUPS} services are looked up"),
        });
    }

    look_up_new_tags(within_limit, context).await;
    let answers = context.moved_tags.borrow();
    impacts.extend(
        within_limit
            .iter()
            .filter_map(|image| impact_of_pull(image, &answers)),
    );
}

/// Each tag is asked once in a run, because registries count the requests.
async fn look_up_new_tags(images: &[RunningImage<'_>], context: &FixContext<'_>) {
    let mut tags = BTreeSet::from_iter(images.iter().map(RunningImage::key));
    tags.retain(|tag| !context.moved_tags.borrow().contains_key(tag));

    for batch in Vec::from_iter(tags).chunks(CONCURRENT_LOOKUPS) {
        let answers = join_all(
            batch
                .iter()
                .map(|(name, id)| has_tag_moved(name, id, context)),
        )
        .await;
        let answers = answers
            .into_iter()
            .map(|answer| answer.map_err(|error| error.to_string()));
        context
            .moved_tags
            .borrow_mut()
            .extend(batch.iter().cloned().zip(answers));
    }
}

/// One image for each service that names only a tag, sorted by service.
fn images_without_digest(containers: &Value) -> Vec<RunningImage<'_>> {
    let mut images = BTreeMap::new();
    for container in items(containers) {
        let name = text(&container["Image"]);
        let has_digest = name.contains('@');
        if let Some(service) = container["Labels"]["com.docker.swarm.service.name"].as_str()
            && !has_digest
        {
            let id = text(&container["ImageID"]);
            images.insert(service, RunningImage { service, name, id });
        }
    }
    images.into_values().collect()
}

fn impact_of_pull(image: &RunningImage<'_>, answers: &MovedTags) -> Option<Impact> {
    let service = image.service.to_owned();
    match answers.get(&image.key())? {
        Ok(has_moved) => has_moved.then_some(Impact::PullOtherImage(service)),
        Err(why) => Some(Impact::PullUnknownImage {
            service,
            why: why.clone(),
        }),
    }
}

/// Whether the registry now offers another image under `name` than the local image `id`. The engine makes the request.
async fn has_tag_moved(name: &str, id: &str, context: &FixContext<'_>) -> Result<bool> {
    // The name and the ID go into request paths unescaped, so an image with any other character in them is not looked up.
    let is_safe_in_path = |letter: char| letter.is_ascii_alphanumeric() || "/:._-".contains(letter);
    if !name.chars().chain(id.chars()).all(is_safe_in_path) {
        return Ok(false);
    }

    let image = context.get(&format!("/images/{id}/json")).await?;
    let digests: Vec<&str> = items(&image["RepoDigests"]).map(text).collect();
    // Without a local digest, there is nothing to compare with the registry's answer.
    if digests.is_empty() {
        return Ok(false);
    }

    let path = format!("/distribution/{name}/json");
    let offered = match tokio::time::timeout(REGISTRY_TIMEOUT, context.get(&path)).await {
        Ok(Ok(offered)) => offered,
        // No registry is expected to know an image that was built or loaded here.
        _ if !was_pulled(&image, name) => return Ok(false),
        // If the task's own pull fails too, it starts from the image that is here.
        Ok(Err(error)) if fails_for_tasks_too(&error) => return Ok(false),
        Ok(Err(error)) => return Err(error),
        Err(_) => {
            let seconds = REGISTRY_TIMEOUT.as_secs();
            return Err(FixError::Failed(format!("no answer within {seconds} s")));
        }
    };

    let digest = text(&offered["Descriptor"]["digest"]);
    Ok(!digests.iter().any(|local| local.ends_with(digest)))
}

/// Whether an image came from a registry. Having a digest does not prove that: the containerd store also gives one to an image
/// that was built or loaded here, but that digest equals the image's ID.
fn was_pulled(image: &Value, name: &str) -> bool {
    let id = text(&image["Id"]);
    let has_registry_digest =
        items(&image["RepoDigests"]).any(|digest| !text(digest).ends_with(id));
    // `registry.example.com/app` and `localhost:5000/app` begin with a host, and `team/app` does not.
    let names_registry = name
        .split_once('/')
        .is_some_and(|(host, _)| host.contains(['.', ':']));
    // Newer engines record the repositories that an image was pulled from.
    let has_record_of_pull = image["Identity"]["Pull"].is_array();

    has_registry_digest || names_registry || has_record_of_pull
}

/// Whether a task's pull would fail in the same way as our lookup. A refused login does not count, because a task may have
/// credentials that we lack. Nor does a busy registry, which may answer the next request.
fn fails_for_tasks_too(error: &FixError) -> bool {
    let FixError::Api {
        why: GapReason::Refused { status, what },
        ..
    } = error
    else {
        return false;
    };
    let lacks_credentials =
        matches!(status, 401 | 403) || what.contains("no basic auth credentials");
    // The engine reports most errors of a registry as 500, with that registry's status in the text.
    let is_busy = matches!(status, 429 | 502..=504)
        || [
            "toomanyrequests",
            "429 Too Many",
            "unexpected HTTP status: 5",
        ]
        .iter()
        .any(|words| what.contains(words));
    !lacks_credentials && !is_busy
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_busy_registry_may_serve_the_next_task() {
        for (status, what, fails_too) in [
            (404, "manifest unknown", true),
            (500, "dial tcp: lookup registry.test: no such host", true),
            (401, "unauthorized", false),
            (429, "", false),
            (
                500,
                "toomanyrequests: You have reached your pull rate limit",
                false,
            ),
            (
                500,
                "received unexpected HTTP status: 503 Service Unavailable",
                false,
            ),
        ] {
            let why = GapReason::Refused {
                status,
                what: what.into(),
            };
            let error = FixError::Api {
                request: String::new(),
                why,
            };
            assert_eq!(fails_for_tasks_too(&error), fails_too, "{what}");
        }
    }
}
