//! Settings in the configs of the swarm, where no running container shows them.

use crate::Session;
use crate::join_all;
use crate::swarm_config::config;
use std::collections::BTreeMap;
use swarm_facts::app::{App, Program, Settings};
use swarm_facts::{GapReason, ServiceId, artifact};

/// The most services whose configs are read.
const MAX_SERVICES: usize = 32;
/// The most configs of one service.
const MAX_FILES: usize = 4;

/// The settings of the services that run a known program and have no running container `here`; none on a worker.
pub(super) async fn elsewhere(session: &Session, here: &[App]) -> BTreeMap<ServiceId, Settings> {
    let services = session.fact::<artifact::Services>().await;
    let Ok(services) = services.get() else {
        return BTreeMap::new();
    };
    let is_shown = |service: &ServiceId| {
        here.iter()
            .any(|app| app.running && app.service == *service)
    };
    let others = services
        .iter()
        .filter(|service| !service.configs.is_empty() && !is_shown(&service.id));
    let known = others.filter_map(|it| Some((it, Program::of_service(it, &session.options.apps)?)));
    let read = known
        .take(MAX_SERVICES)
        .map(|(service, program)| async move {
            let mut settings = Settings::default();
            for file in service
                .configs
                .iter()
                .filter(|config| program.reads(&config.path))
                .take(MAX_FILES)
            {
                let (path, text) = config(session, file).await?;
                settings.add_file(&path, &text, &|name| program.wants(name));
            }
            (!settings.files.is_empty()).then(|| (service.id.clone(), settings))
        });
    join_all(read).await.into_iter().flatten().collect()
}

/// The text behind an empty file of a container that ended: a config is mounted only while its container runs.
pub(super) async fn unmounted(
    session: &Session,
    app: &App,
    path: &str,
) -> Result<Option<String>, GapReason> {
    let services = session.fact::<artifact::Services>().await;
    let unseen = || GapReason::Undecidable {
        what: "only a manager can read the config of a task that ended".into(),
    };
    let services = services.get().map_err(|_| unseen())?;
    let service = services.iter().find(|service| service.id == app.service);
    match service.and_then(|service| service.configs.iter().find(|file| file.path == path)) {
        Some(file) => config(session, file)
            .await
            .map(|(_, text)| Some(text))
            .ok_or_else(unseen),
        None => Ok(Some(String::new())),
    }
}
