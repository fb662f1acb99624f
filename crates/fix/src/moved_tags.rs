//! Finds the services whose image tag has moved in its registry. Without a digest, each new task pulls the tag again.

use crate::FixContext;
use crate::error::Result;
use crate::ops::{items, text};
use futures_util::future::join_all;
use std::collections::BTreeMap;
use std::time::Duration;
use swarm_checks::forecast::Impact;

/// The most services whose registry is asked about their tag.
const MAX_TAGS: usize = 100;
const REGISTRY_TIMEOUT: Duration = Duration::from_secs(3);

/// Adds an impact for each such service that has a task on this host, if the impacts replace that task.
pub(crate) async fn add_impacts(impacts: &mut Vec<Impact>, context: &FixContext<'_>) {
    let restarts = impacts.contains(&Impact::RestartEngine);
    let updated: Vec<&str> = impacts
        .iter()
        .filter_map(|impact| match impact {
            Impact::UpdateService(update) if update.replaces_tasks => Some(update.service.as_str()),
            _ => None,
        })
        .collect();

    // A request would start a stopped engine through its socket.
    if !restarts && updated.is_empty() || context.system.engine_pid().is_none() {
        return;
    }

    let moved = moved_tags(|service| restarts || updated.contains(&service), context).await;
    impacts.extend(moved.unwrap_or_default());
}

async fn moved_tags(
    is_replaced: impl Fn(&str) -> bool,
    context: &FixContext<'_>,
) -> Result<Vec<Impact>> {
    let listed = context.get("/containers/json").await?;
    let mut images = BTreeMap::new();
    for container in items(&listed) {
        let name = text(&container["Image"]);
        if let Some(service) = container["Labels"]["com.docker.swarm.service.name"].as_str()
            && !name.contains('@')
            && is_replaced(service)
        {
            images.insert(service, (name, text(&container["ImageID"])));
        }
    }

    let questions = images
        .into_iter()
        .take(MAX_TAGS)
        .map(async |(service, (name, id))| {
            let answer =
                tokio::time::timeout(REGISTRY_TIMEOUT, has_tag_moved(name, id, context)).await;
            matches!(answer, Ok(Ok(true))).then(|| Impact::PullOtherImage(service.to_owned()))
        });
    Ok(join_all(questions).await.into_iter().flatten().collect())
}

/// Asks the registry through the engine. An image that was built or loaded here has no digest to compare.
async fn has_tag_moved(name: &str, id: &str, context: &FixContext<'_>) -> Result<bool> {
    let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "/:._-".contains(letter);
    if !name.chars().chain(id.chars()).all(is_plain) {
        return Ok(false);
    }

    let image = context.get(&format!("/images/{id}/json")).await?;
    let pulled: Vec<&str> = items(&image["RepoDigests"]).map(text).collect();
    if pulled.is_empty() {
        return Ok(false);
    }

    let offered = context.get(&format!("/distribution/{name}/json")).await?;
    let digest = text(&offered["Descriptor"]["digest"]);
    Ok(!pulled.iter().any(|own| own.ends_with(digest)))
}
