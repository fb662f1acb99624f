//! The preflight of a stack over ssh: its files are on this host, and the swarm is on the other.

use super::login::{Login, TIMEOUT};
use crate::request::{ExtraFacts, options};
use swarm_collect::{Session, StoredObjects};
use swarm_facts::FactGroup;
use swarm_facts::bundle::Bundle;
use swarm_options::Source;
use swarm_terminal::error::ExpectedError;

/// Adds the stack to the facts that came over ssh.
pub(super) async fn add_stack(
    bundle: &mut Bundle,
    login: &Login,
    asked: ExtraFacts,
) -> Result<(), ExpectedError> {
    let command = ["collect", "--file", "-", "--api-only", "--stored-objects"];
    let keep_program = false;
    let answer = login.run(&command, TIMEOUT, keep_program).await?;

    // The local session only reads the files of the stack. `unix://` is a placeholder for the engine, which it never connects to.
    let local = Source {
        host: Some("unix://".to_owned()),
        ..Source::default()
    };
    let mut options = options(&local, asked)?;
    options.api_only = true;
    // If the other host sent no valid answer, the default marks the swarm's secrets and configs as unknown. The checks that need
    // them are then unknown too.
    let stored_objects: StoredObjects = serde_json::from_slice(&answer.bytes).unwrap_or_default();
    options.stored_objects = Some(stored_objects);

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

/// Lists the swarm's secrets and configs. The other host runs this on behalf of `add_stack`.
pub async fn stored_objects_as_json(source: &Source) -> Result<String, ExpectedError> {
    let session = Session::open(options(source, ExtraFacts::default())?).await;
    Ok(serde_json::json!(StoredObjects::list(&session).await).to_string())
}
