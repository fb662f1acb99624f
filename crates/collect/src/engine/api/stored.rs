//! The secrets and configs that a swarm has, with which a stack is compared before it is deployed.

use crate::Session;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The secrets and configs of a swarm. A list that could not be read is `None`.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct StoredObjects {
    pub(crate) secrets: Option<Vec<String>>,
    /// The content of each config in base64, by its name.
    pub(crate) configs: Option<BTreeMap<String, String>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Listed {
    spec: Spec,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Spec {
    name: String,
    #[serde(default)]
    data: String,
}

impl StoredObjects {
    /// Asks the session's engine.
    pub async fn list(session: &Session) -> Self {
        let (secrets, configs) = tokio::join!(
            list_contents(session, "/secrets"),
            list_contents(session, "/configs")
        );
        Self {
            secrets: secrets.map(|secrets| secrets.into_keys().collect()),
            configs,
        }
    }
}

async fn list_contents(session: &Session, path: &str) -> Option<BTreeMap<String, String>> {
    super::ensure_manager(session, "managers list secrets and configs")
        .await
        .ok()?;
    let listed: Vec<Listed> = session.engine().await.ok()?.read(path).await.ok()?;
    Some(
        listed
            .into_iter()
            .map(|object| (object.spec.name, object.spec.data))
            .collect(),
    )
}
