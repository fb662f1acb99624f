//! Finds the services whose image tag has moved in its registry. Without a digest, each new task pulls the tag again.

use crate::FixContext;
use crate::error::{FixError, Result};
use crate::ops::{items, text};
use futures_util::future::join_all;
use serde_json::Value;
use std::collections::BTreeMap;
use std::time::Duration;
use swarm_checks::forecast::Impact;
use swarm_facts::GapReason;

const QUESTIONS_AT_ONCE: usize = 50;
const MAX_QUESTIONS: usize = 200;
const REGISTRY_TIMEOUT: Duration = Duration::from_secs(3);

/// Adds an impact for each such service that has a task on this host, if the impacts replace that task.
pub(crate) async fn add_impacts(impacts: &mut Vec<Impact>, context: &FixContext<'_>) {
    let restarts = impacts.contains(&Impact::RestartEngine);
    let updated: Vec<String> = impacts
        .iter()
        .filter_map(|impact| match impact {
            Impact::UpdateService(update) if update.replaces_tasks => Some(update.service.clone()),
            _ => None,
        })
        .collect();

    // A request would start a stopped engine through its socket.
    if !restarts && updated.is_empty() || context.system.engine_pid().is_none() {
        return;
    }

    // The forecast counts containers that cannot be listed as unknown already.
    let Ok(containers) = context.get("/containers/json").await else {
        return;
    };
    let mut images = BTreeMap::new();
    for container in items(&containers) {
        let name = text(&container["Image"]);
        if let Some(service) = container["Labels"]["com.docker.swarm.service.name"].as_str()
            && !name.contains('@')
            && (restarts || updated.iter().any(|name| name == service))
        {
            images.insert(service, (name, text(&container["ImageID"])));
        }
    }

    let images: Vec<_> = images.into_iter().collect();
    let (asked, unasked) = images.split_at(images.len().min(MAX_QUESTIONS));
    for (service, _) in unasked {
        impacts.push(Impact::PullUnknownImage {
            service: (*service).to_owned(),
            why: format!("only the tags of {MAX_QUESTIONS} services are looked up"),
        });
    }

    for batch in asked.chunks(QUESTIONS_AT_ONCE) {
        let questions = batch
            .iter()
            .map(|(service, (name, id))| impact_of_pull(service, name, id, context));
        impacts.extend(join_all(questions).await.into_iter().flatten());
    }
}

async fn impact_of_pull(
    service: &str,
    name: &str,
    id: &str,
    context: &FixContext<'_>,
) -> Option<Impact> {
    let service = service.to_owned();
    match has_tag_moved(name, id, context).await {
        Ok(has_moved) => has_moved.then_some(Impact::PullOtherImage(service)),
        Err(error) => Some(Impact::PullUnknownImage {
            service,
            why: error.to_string(),
        }),
    }
}

/// Asks the registry through the engine.
async fn has_tag_moved(name: &str, id: &str, context: &FixContext<'_>) -> Result<bool> {
    let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "/:._-".contains(letter);
    if !name.chars().chain(id.chars()).all(is_plain) {
        return Ok(false);
    }

    let image = context.get(&format!("/images/{id}/json")).await?;
    let digests: Vec<&str> = items(&image["RepoDigests"]).map(text).collect();
    if digests.is_empty() {
        return Ok(false);
    }

    let question = format!("/distribution/{name}/json");
    let offered = match tokio::time::timeout(REGISTRY_TIMEOUT, context.get(&question)).await {
        Ok(Ok(offered)) => offered,
        _ if !was_pulled(&image, name) => return Ok(false),
        // A task that cannot pull its tag either starts from the image that is here.
        Ok(Err(error)) if fails_for_tasks_too(&error) => return Ok(false),
        Ok(Err(error)) => return Err(error),
        Err(_) => {
            let seconds = REGISTRY_TIMEOUT.as_secs();
            return Err(FixError::Failed(format!("no answer within {seconds} s")));
        }
    };
    let digest = text(&offered["Descriptor"]["digest"]);
    Ok(!digests.iter().any(|own| own.ends_with(digest)))
}

/// The containerd store gives a digest also to an image that was built or loaded here. That digest is the image's ID.
fn was_pulled(image: &Value, name: &str) -> bool {
    let id = text(&image["Id"]);
    let has_foreign_digest = items(&image["RepoDigests"]).any(|digest| !text(digest).ends_with(id));
    let names_registry = name
        .split_once('/')
        .is_some_and(|(host, _)| host.contains(['.', ':']));

    has_foreign_digest || names_registry || image["Identity"]["Pull"].is_array()
}

/// The engine has answered, and not for the lack of credentials, which a task may have.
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
    !lacks_credentials
}
