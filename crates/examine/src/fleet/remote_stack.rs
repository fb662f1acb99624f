//! The preflight of a stack over ssh: its files are on this host, and the swarm is on the other.

use super::login::{Login, TIMEOUT};
use crate::request::{ExtraFacts, options};
use swarm_collect::{Endpoint, Session, StoredObjects};
use swarm_facts::FactGroup;
use swarm_facts::bundle::Bundle;
use swarm_options::Source;
use swarm_terminal::error::ExpectedError;

/// Adds the stack to the facts that came over ssh. `engine` is that of the host, if the account reaches it without sudo.
pub(super) async fn add_stack(
    bundle: &mut Bundle,
    login: &Login,
    engine: Option<Endpoint>,
    asked: ExtraFacts,
) -> Result<(), ExpectedError> {
    // `unix://` is a placeholder, which the local session never connects to.
    let local = Source {
        host: Some("unix://".to_owned()),
        ..Source::default()
    };
    let mut options = options(&local, asked)?;
    options.api_only = true;
    if let Some(engine) = engine {
        options.endpoint = engine;
    } else {
        let command = ["collect", "--file", "-", "--api-only", "--stored-objects"];
        let keep_program = false;
        let answer = login.run(&command, TIMEOUT, keep_program).await?;
        // Without a valid answer, the checks that need the swarm's lists are unknown.
        options.stored_objects = Some(serde_json::from_slice(&answer.bytes).unwrap_or_default());
    }

    // The other host does not have the stack's files, so any entries for them are replaced by those that are read here.
    bundle
        .manifest
        .entries
        .retain(|entry| entry.need != FactGroup::Stack);
    let session = Session::open(options).await;
    for artifact in session.artifacts(FactGroup::Stack).await {
        bundle.put(artifact.entry.clone(), artifact.content.clone());
    }
    Ok(())
}

/// Lists what the swarm has. The other host runs this on behalf of `add_stack`.
pub async fn stored_objects_as_json(source: &Source) -> Result<String, ExpectedError> {
    let session = Session::open(options(source, ExtraFacts::default())?).await;
    Ok(serde_json::json!(StoredObjects::list(&session).await).to_string())
}
