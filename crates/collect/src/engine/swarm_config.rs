//! Reads the content of a swarm config, which only a manager can do.

use crate::Session;
use base64::Engine as _;
use swarm_facts::service::ConfigFile;

/// The path and the text of a config, which the swarm limits to 1000 KiB. Callers store only what they parse from it.
pub(crate) async fn read_config(session: &Session, file: &ConfigFile) -> Option<(String, String)> {
    let engine = session.engine().await.ok()?;
    let config: serde_json::Value = engine.read(&format!("/configs/{}", file.name)).await.ok()?;
    let data = base64::engine::general_purpose::STANDARD
        .decode(config["Spec"]["Data"].as_str()?)
        .ok()?;
    Some((file.path.clone(), swarm_facts::encoding::decode(&data).0))
}
