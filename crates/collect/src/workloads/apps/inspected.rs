//! Containers as the engine inspects them: those that run a known program, and those that exited.

use crate::engine::log_driver::{LogConfig, is_removed};
use crate::{Session, filters};
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};
use swarm_facts::app::{App, Exited, LABEL, Program, Settings, setting_names};
use swarm_facts::bundle::ArtifactStatus;
use swarm_facts::{ContainerId, FactGroup, GapReason, SignedDuration, Timestamp};

/// Swarm restarts a task within seconds, so an older crash may belong to an earlier version of the service.
const MAX_CRASH_AGE: SignedDuration = SignedDuration::from_mins(1);
/// Containers that exited earlier than this are ignored.
const MAX_EXIT_AGE: SignedDuration = SignedDuration::from_mins(5);
/// The most characters of a health check's output.
const MAX_OUTPUT: usize = 400;
/// The most exited containers that are inspected.
const MAX_ENDED: usize = 16;
const SETTINGS_EXTENSIONS: [&str; 7] = [
    ".properties",
    ".conf",
    ".cfg",
    ".cnf",
    ".yml",
    ".yaml",
    ".json",
];

/// The output of `docker inspect` for a container.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct Inspected {
    pub(super) id: ContainerId,
    #[serde(default)]
    name: String,
    #[serde(default)]
    path: String,
    #[serde(default)]
    args: Option<Vec<String>>,
    #[serde(default)]
    state: State,
    config: Config,
    #[serde(default)]
    host_config: HostConfig,
    #[serde(default)]
    mounts: Option<Vec<Mount>>,
    #[serde(default)]
    network_settings: NetworkSettings,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct State {
    running: bool,
    exit_code: i64,
    started_at: String,
    finished_at: String,
    #[serde(rename = "OOMKilled")]
    oom_killed: bool,
    health: Option<Health>,
}

/// The results of the last health checks, the oldest first.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct Health {
    log: Option<Vec<HealthResult>>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct HealthResult {
    exit_code: i64,
    output: String,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct Config {
    hostname: String,
    image: String,
    env: Option<Vec<String>>,
    labels: Option<BTreeMap<String, String>>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct HostConfig {
    log_config: LogConfig,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Mount {
    #[serde(default)]
    destination: String,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct NetworkSettings {
    ports: Option<BTreeMap<String, Option<Vec<Binding>>>>,
    networks: Option<BTreeMap<String, EndpointSettings>>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Binding {
    #[serde(rename = "HostPort")]
    port: String,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct EndpointSettings {
    #[serde(rename = "Aliases")]
    aliases: Option<Vec<String>>,
}

/// Finds the running and recently crashed containers that run a known program.
pub(super) async fn find_known_programs(
    session: &Session,
    program_by_service: &BTreeMap<String, String>,
    exited: Vec<Inspected>,
) -> Result<Vec<(&'static Program, Inspected)>, GapReason> {
    // The first artifact is the list of containers. Each of the others has the details of one container.
    let containers = session.artifacts(FactGroup::Containers).await;
    if let Some(ArtifactStatus::Failed { why }) = containers.first().map(|list| &list.entry.status)
    {
        return Err(why.clone());
    }

    let running = containers
        .iter()
        .skip(1)
        .filter_map(|container| container.content.as_ref())
        .filter_map(|json| serde_json::from_slice::<Inspected>(json).ok());
    let crashed = exited
        .into_iter()
        .filter(|container| container.failed_lately(session.taken, program_by_service));

    let mut known = Vec::new();
    for container in running.chain(crashed) {
        if let Some(program) = container.program(program_by_service) {
            known.push((program, container));
        }
    }
    known.sort_by(|(_, a), (_, b)| a.name.cmp(&b.name));
    Ok(known)
}

/// Inspects the last exited container of each service, if it exited within the last minutes.
pub(super) async fn inspect_recent_exits(session: &Session) -> Result<Vec<Inspected>, GapReason> {
    #[derive(Deserialize)]
    #[serde(rename_all = "PascalCase")]
    struct ExitedContainer {
        id: String,
        #[serde(default)]
        created: i64,
        #[serde(default)]
        labels: BTreeMap<String, String>,
    }

    let filter = filters(&[
        ("label", &["com.docker.swarm.task.id"]),
        ("status", &["exited", "dead"]),
    ]);
    let engine = session.engine().await?;
    let mut listed: Vec<ExitedContainer> = engine
        .read(&format!("/containers/json?all=true&{filter}"))
        .await?;

    // Keep only the newest container of each service.
    listed.sort_by(|a, b| (b.created, &b.id).cmp(&(a.created, &a.id)));
    let mut services = BTreeSet::new();
    listed.retain(|container| {
        services.insert(container.labels.get("com.docker.swarm.service.id").cloned())
    });

    let mut ended = Vec::new();
    for ExitedContainer { id, .. } in listed.into_iter().take(MAX_ENDED) {
        let inspected: Inspected = match session.inspect_as(&id).await {
            Err(why) if is_removed(&why) => continue,
            inspected => inspected?,
        };
        if inspected
            .seconds_since_exit(session.taken)
            .is_some_and(|age| age < MAX_EXIT_AGE.as_secs())
        {
            ended.push(inspected);
        }
    }
    Ok(ended)
}

impl Health {
    /// Returns the most frequent output among the trailing failed checks. The very last check may have run while the container was stopping.
    fn typical_failure(&self) -> Option<String> {
        // These are the checks after the last one that passed.
        let failed = self
            .log
            .as_ref()?
            .rsplit(|check| check.exit_code == 0)
            .next()?;
        let usual = failed.iter().max_by_key(|check| {
            failed
                .iter()
                .filter(|other| other.output == check.output)
                .count()
        })?;
        Some(swarm_redaction::shorten(usual.output.trim(), MAX_OUTPUT))
    }
}

impl Inspected {
    fn seconds_since_exit(&self, taken: Timestamp) -> Option<i64> {
        let finished: Timestamp = self.state.finished_at.parse().ok()?;
        Some(taken.as_second() - finished.as_second())
    }

    pub(super) fn running_seconds(&self, taken: Timestamp) -> Option<i64> {
        let started: Timestamp = self.state.started_at.parse().ok()?;
        if !self.state.running {
            return None;
        }
        Some(taken.as_second() - started.as_second())
    }

    /// NiFi 2.x exits with 0 after a failed start, so any exit of NiFi counts as a failure.
    fn failed_lately(
        &self,
        taken: Timestamp,
        program_by_service: &BTreeMap<String, String>,
    ) -> bool {
        let failed = self.state.exit_code != 0
            || self
                .program(program_by_service)
                .is_some_and(|program| program.name == "nifi");
        failed
            && self
                .seconds_since_exit(taken)
                .is_some_and(|age| age < MAX_CRASH_AGE.as_secs())
    }

    pub(super) fn to_exited(&self, lines: Vec<String>) -> Exited {
        Exited {
            name: self.name.trim_start_matches('/').to_owned(),
            task: self.label("com.docker.swarm.task.id").into(),
            service: self.label("com.docker.swarm.service.id").into(),
            exit_code: self.state.exit_code,
            oom_killed: self.state.oom_killed,
            lines,
            health: self
                .state
                .health
                .as_ref()
                .and_then(Health::typical_failure)
                .unwrap_or_default(),
        }
    }

    fn label(&self, name: &str) -> &str {
        self.config
            .labels
            .as_ref()
            .and_then(|labels| labels.get(name))
            .map(String::as_str)
            .unwrap_or_default()
    }

    fn env(&self) -> impl Iterator<Item = (&str, &str)> + Clone {
        self.config
            .env
            .iter()
            .flatten()
            .map(|variable| variable.split_once('=').unwrap_or((variable, "")))
    }

    fn command_line(&self) -> Vec<String> {
        std::iter::once(&self.path)
            .chain(self.args.iter().flatten())
            .cloned()
            .collect()
    }

    fn mount_points(&self) -> impl Iterator<Item = &str> + Clone {
        self.mounts
            .iter()
            .flatten()
            .map(|mount| mount.destination.as_str())
    }

    /// Identifies the container's program. The user's choice comes first, then a label, then a guess from the image and its settings.
    fn program(&self, program_by_service: &BTreeMap<String, String>) -> Option<&'static Program> {
        if let Some(name) = program_by_service.get(self.label("com.docker.swarm.service.name")) {
            return Program::named(name);
        }
        let label = self.label(LABEL);
        if !label.is_empty() {
            return Program::named(label);
        }

        let names = setting_names(self.env(), &self.command_line());
        Program::recognised(
            &self.config.image,
            names.iter().map(String::as_str),
            self.mount_points(),
        )
    }

    /// Lists the paths at which the program may have its configuration.
    pub(super) fn config_paths(&self, program: &Program) -> Vec<String> {
        let args = self.args.iter().flatten().map(String::as_str);
        let mut paths = Vec::new();
        // A mount or an argument counts if it has the name of one of the program's usual files.
        for path in self.mount_points().chain(args.clone()) {
            let file_name = path.rsplit('/').next();
            if path.starts_with('/') && program.file_names().any(|name| file_name == Some(name)) {
                paths.push(path.to_owned());
            }
        }

        // A file on the command line can have any name, so go by its extension.
        for arg in args {
            if arg.starts_with('/')
                && SETTINGS_EXTENSIONS
                    .iter()
                    .any(|extension| arg.ends_with(extension))
            {
                paths.push(arg.to_owned());
            }
        }

        if program.name == "nifi"
            && let Some((_, home)) = self.env().find(|(name, _)| *name == "NIFI_HOME")
        {
            paths.push(format!("{home}/conf/nifi.properties"));
        }
        paths.extend(program.files.iter().map(|path| (*path).to_owned()));

        let mut seen = BTreeSet::new();
        paths.retain(|path| seen.insert(path.clone()));
        paths
    }

    /// Whether a file is itself a mount, such as a config. A start script cannot replace it.
    pub(super) fn is_mounted(&self, path: &str) -> bool {
        self.mount_points().any(|mount_point| mount_point == path)
    }

    pub(super) fn log_config(&self) -> &LogConfig {
        &self.host_config.log_config
    }

    pub(super) fn to_app(&self, program: &Program) -> App {
        App {
            container: self.id.clone(),
            name: self.name.trim_start_matches('/').to_owned(),
            task: self.label("com.docker.swarm.task.id").into(),
            service: self.label("com.docker.swarm.service.id").into(),
            service_name: self.label("com.docker.swarm.service.name").to_owned(),
            program: program.name.to_owned(),
            image: self.config.image.clone(),
            hostname: self.config.hostname.clone(),
            running: self.state.running,
            exit_code: self.state.exit_code,
            published: self
                .network_settings
                .ports
                .iter()
                .flatten()
                .flat_map(|(_, bindings)| bindings.iter().flatten())
                .filter_map(|binding| binding.port.parse().ok())
                .collect(),
            aliases: self
                .network_settings
                .networks
                .iter()
                .flatten()
                .flat_map(|(_, endpoint)| endpoint.aliases.iter().flatten())
                .cloned()
                .collect(),
            settings: Settings::from_env_and_args(self.env(), &self.command_line(), &|name| {
                program.wants(name)
            }),
            ..App::default()
        }
    }
}
