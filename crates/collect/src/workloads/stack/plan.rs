//! Makes the plan of a release, and takes the looks that it needs: at tags, at images and at host names.

use super::{LOOKUP_TIMEOUT, StackFile, parse_stack, read_regular_file, shell_variables};
use crate::network::lookup;
use crate::{Session, join_all, join_at_most};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Duration;
use swarm_facts::parse::Shell;
use swarm_facts::plan::{Entrance, Plan, Tasks};
use swarm_facts::release::{Deployed, Draft, Tags};
use swarm_facts::stack::{Surroundings, is_image_reference};
use tokio::time::{Instant, timeout, timeout_at};

const PARALLEL_REQUESTS: usize = 8;
/// The time for all registries together, and likewise for all images.
const ANSWER_TIME: Duration = Duration::from_secs(3);
const MAX_REMOVED_SITES: usize = 16;
/// A few of the names that stay show at which addresses visitors reach the swarm.
const MAX_KEPT_SITES: usize = 4;

pub(super) async fn make_plan(
    session: &Session,
    file: &StackFile,
    texts: &[String],
    deployed: &Deployed,
    surroundings: &mut Surroundings,
) -> Option<Plan> {
    // Unlike the stored variables, these include what docker takes for one inside a password.
    let variables = shell_variables(&parse_stack(texts, &BTreeMap::new()));
    let shell = Shell {
        directory: &surroundings.directory,
        variables: &variables,
        variable: &|name| std::env::var(name).ok(),
        file: &|path| String::from_utf8(read_regular_file(path)?).ok(),
    };
    let texts = Vec::from_iter(texts.iter().map(String::as_str));
    let draft = Draft::new(&texts, &shell, file.name.as_deref(), &file.path, deployed)?;
    let plan = draft.plan(&resolve_tags(session, draft.pinned_tags()).await);

    (surroundings.image_volumes, surroundings.sites) = tokio::join!(
        list_image_volumes(session, &plan, &draft),
        resolve_sites(&plan, &draft)
    );
    Some(plan)
}

/// Asks the engine about each image, at `/KIND/IMAGE/json`.
async fn inspect_images<'a>(
    session: &Session,
    kind: &str,
    images: BTreeSet<&'a str>,
) -> BTreeMap<&'a str, Result<Value, String>> {
    // Facts that came over ssh leave this session without an engine.
    if session.options.stored_objects.is_some() {
        return BTreeMap::new();
    }
    let deadline = Instant::now() + ANSWER_TIME;
    let inspect = async |image: &'a str| {
        let path = format!("/{kind}/{image}/json");
        let answer = timeout_at(deadline, async {
            session.engine().await?.read(&path).await
        });
        let answer = match answer.await {
            Ok(answer) => answer.map_err(|why| why.to_string()),
            Err(_) => Err(format!("no answer within {} s", ANSWER_TIME.as_secs())),
        };
        (image, answer)
    };
    let is_safe_in_path =
        |image: &&str| is_image_reference(image) && !image.contains(['?', '#', '%', '*']);
    let requests = images.into_iter().filter(is_safe_in_path).map(inspect);
    join_at_most(PARALLEL_REQUESTS, requests)
        .await
        .into_iter()
        .collect()
}

async fn resolve_tags(session: &Session, tags: BTreeSet<&str>) -> Tags {
    let digest_in = |answer: Value| {
        let digest = answer["Descriptor"]["digest"].as_str().map(str::to_owned);
        digest.ok_or_else(|| "the registry names no digest".to_owned())
    };
    let answers = inspect_images(session, "distribution", tags)
        .await
        .into_iter();
    answers
        .map(|(tag, answer)| (tag.to_owned(), answer.and_then(digest_in)))
        .collect()
}

async fn list_image_volumes(
    session: &Session,
    plan: &Plan,
    draft: &Draft<'_>,
) -> Vec<(String, Vec<String>)> {
    let replaced = plan
        .services
        .iter()
        .filter(|it| matches!(it.tasks, Tasks::Restart | Tasks::MayMove));
    let replaced =
        Vec::from_iter(replaced.filter_map(|it| Some((&it.name, draft.present_image(&it.name)?))));
    let images = replaced.iter().map(|(_, image)| *image).collect();
    let inspected = inspect_images(session, "images", images).await;

    let volumes = replaced.into_iter().filter_map(|(service, image)| {
        let declared = inspected.get(image)?.as_ref().ok()?["Config"]["Volumes"].as_object();
        let paths = declared.into_iter().flat_map(|paths| paths.keys().cloned());
        Some((service.clone(), paths.collect()))
    });
    volumes.collect()
}

async fn resolve_sites(plan: &Plan, draft: &Draft<'_>) -> Vec<(String, Vec<IpAddr>)> {
    let removed = plan.removed.iter().filter_map(|it| match &it.entrance {
        Entrance::Site(site) => Some(site.clone()),
        Entrance::Port(_) => None,
    });
    let mut names = BTreeSet::from_iter(removed.take(MAX_REMOVED_SITES));
    if !names.is_empty() {
        names.extend(draft.sites().take(MAX_KEPT_SITES));
    }
    let lookups = names.into_iter().map(async |name| {
        let addresses = timeout(LOOKUP_TIMEOUT, lookup::addresses_of(&name)).await;
        Some((name, addresses.ok()?.ok()?))
    });
    join_all(lookups).await.into_iter().flatten().collect()
}
