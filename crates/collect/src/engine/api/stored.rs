//! What a swarm has, with which a stack is compared before it is deployed.

use crate::Session;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use swarm_facts::release::Deployed;

/// The services, networks, secrets and configs of a swarm. The services have their secret values, so this is never stored.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct StoredObjects {
    /// `None` if the engine is no working manager.
    pub(crate) deployed: Option<Deployed>,
}

impl StoredObjects {
    /// Asks the session's engine.
    pub async fn list(session: &Session) -> Self {
        Self {
            deployed: list_all(session).await,
        }
    }

    pub(crate) fn secrets(&self) -> Option<Vec<String>> {
        let secrets = self.deployed.as_ref()?.secrets.as_ref()?;
        Some(contents(secrets).into_keys().collect())
    }

    /// The content of each config in base64, by its name.
    pub(crate) fn configs(&self) -> Option<BTreeMap<String, String>> {
        Some(contents(self.deployed.as_ref()?.configs.as_ref()?))
    }
}

fn contents(objects: &[Value]) -> BTreeMap<String, String> {
    let field =
        |object: &Value, key: &str| object["Spec"][key].as_str().unwrap_or_default().to_owned();
    objects
        .iter()
        .map(|it| (field(it, "Name"), field(it, "Data")))
        .collect()
}

async fn list_all(session: &Session) -> Option<Deployed> {
    super::ensure_manager(session, "managers list services")
        .await
        .ok()?;
    let engine = session.engine().await.ok()?;
    let list = async |path| engine.read::<Vec<Value>>(path).await.ok();
    let (services, networks, secrets, configs) = tokio::join!(
        list("/services"),
        list("/networks"),
        list("/secrets"),
        list("/configs")
    );
    let (services, mut networks) = (services?, networks?);

    // In a swarm, `host` and `bridge` have other IDs than those that a node lists.
    let attachments = services
        .iter()
        .filter_map(|it| it["Spec"]["TaskTemplate"]["Networks"].as_array());
    let mut unlisted =
        BTreeSet::from_iter(attachments.flatten().filter_map(|it| it["Target"].as_str()));
    for id in networks.iter().filter_map(|network| network["Id"].as_str()) {
        unlisted.remove(id);
    }
    for id in unlisted
        .into_iter()
        .filter(|id| id.bytes().all(|byte| byte.is_ascii_alphanumeric()))
    {
        networks.extend(engine.read(&format!("/networks/{id}")).await.ok());
    }
    Some(Deployed {
        services,
        networks,
        secrets,
        configs,
    })
}
