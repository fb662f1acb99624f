//! Reads an application's settings from swarm configs, if no running container shows them.

use crate::engine::swarm_config::read_config;
use crate::{Session, join_all};
use std::collections::BTreeMap;
use swarm_facts::app::{App, Program, Settings};
use swarm_facts::service::Service;
use swarm_facts::{GapReason, ServiceId, artifact};

/// The most services whose configs are read.
const MAX_SERVICES: usize = 32;
/// The most configs of one service.
const MAX_FILES: usize = 4;

/// Reads the settings of services that run a known program, but not on this node. A worker cannot list services, so it finds none.
pub(super) async fn read_remote_settings(
    session: &Session,
    local_apps: &[App],
) -> BTreeMap<ServiceId, Settings> {
    let services = session.fact::<artifact::Services>().await;
    let Ok(services) = services.get() else {
        return BTreeMap::new();
    };

    let reads = services
        .iter()
        .filter(|service| !service.configs.is_empty() && !runs_locally(service, local_apps))
        .filter_map(|service| {
            let program = Program::of_service(service, &session.options.apps)?;
            Some(read_settings(session, service, program))
        })
        .take(MAX_SERVICES);
    join_all(reads).await.into_iter().flatten().collect()
}

fn runs_locally(service: &Service, local_apps: &[App]) -> bool {
    local_apps
        .iter()
        .any(|app| app.running && app.service == service.id)
}

async fn read_settings(
    session: &Session,
    service: &Service,
    program: &Program,
) -> Option<(ServiceId, Settings)> {
    let files = service
        .configs
        .iter()
        .filter(|file| program.reads(&file.path));

    let mut settings = Settings::default();
    for file in files.take(MAX_FILES) {
        let (path, text) = read_config(session, file).await?;
        settings.add_file(&path, &text, &|name| program.wants(name));
    }
    (!settings.files.is_empty()).then(|| (service.id.clone(), settings))
}

/// A config is mounted only while its container runs, so an exited container shows an empty file. This reads the real text.
pub(super) async fn read_unmounted_config(
    session: &Session,
    app: &App,
    path: &str,
) -> Result<Option<String>, GapReason> {
    let services = session.fact::<artifact::Services>().await;
    let needs_manager = || GapReason::Undecidable {
        what: "only a manager can read the config of a task that ended".into(),
    };
    let services = services.get().map_err(|_| needs_manager())?;

    let service = services.iter().find(|service| service.id == app.service);
    let file = service.and_then(|service| service.configs.iter().find(|file| file.path == path));
    let Some(file) = file else {
        // The file is not a config, so it really is empty.
        return Ok(Some(String::new()));
    };

    let (_, text) = read_config(session, file).await.ok_or_else(needs_manager)?;
    Ok(Some(text))
}
