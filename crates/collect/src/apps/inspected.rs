//! Containers as the engine inspects them: those that run a known program, and those that exited.

use crate::log_driver::{LogConfig, is_removed};
use crate::{Session, filters};
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};
use swarm_facts::app::{App, Exited, LABEL, Program, Settings, setting_names};
use swarm_facts::bundle::ArtifactStatus;
use swarm_facts::{ContainerId, FactGroup, GapReason, SignedDuration, Timestamp};

/// How long ago a container may have exited to show its service as it is now: a task is restarted within seconds, and
/// what exited before that may have been another version.
const MAX_CRASH_AGE: SignedDuration = SignedDuration::from_mins(1);
/// How long ago a container may have exited to be of interest at all.
const MAX_EXIT_AGE: SignedDuration = SignedDuration::from_mins(5);
/// The most characters of a health check's output.
const MAX_OUTPUT: usize = 400;
/// The most exited containers that are inspected.
const MAX_ENDED: usize = 16;

/// A container as the engine inspects it.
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

/// The containers that run a known program, and the last exited one of services without.
pub(super) async fn inspected(
    session: &Session,
    named: &BTreeMap<String, String>,
    exited: Vec<Inspected>,
) -> Result<Vec<(&'static Program, Inspected)>, GapReason> {
    let mut found = Vec::new();
    // The first one is the list, or the reason why there is none.
    let containers = session.artifacts(FactGroup::Containers).await;
    if let Some(ArtifactStatus::Failed { why }) = containers.first().map(|list| &list.entry.status)
    {
        return Err(why.clone());
    }
    let details = containers
        .iter()
        .skip(1)
        .filter_map(|container| container.content.as_ref());
    found.extend(details.filter_map(|it| serde_json::from_slice::<Inspected>(it).ok()));
    found.extend(
        exited
            .into_iter()
            .filter(|it| it.failed_lately(session.taken, named)),
    );
    let of = |inspected: Inspected| Some((inspected.program(named)?, inspected));
    let mut known: Vec<_> = found.into_iter().filter_map(of).collect();
    known.sort_by(|(_, a), (_, b)| a.name.cmp(&b.name));
    Ok(known)
}

/// The last exited container of each service, where that was within the last minutes.
pub(super) async fn exited(session: &Session) -> Result<Vec<Inspected>, GapReason> {
    #[derive(Deserialize)]
    #[serde(rename_all = "PascalCase")]
    struct ExitedContainer {
        id: String,
        #[serde(default)]
        created: i64,
        #[serde(default)]
        labels: BTreeMap<String, String>,
    }
    let ended = filters(&[
        ("label", &["com.docker.swarm.task.id"]),
        ("status", &["exited", "dead"]),
    ]);
    let engine = session.engine().await?;
    let mut listed: Vec<ExitedContainer> = engine
        .read(&format!("/containers/json?all=true&{ended}"))
        .await?;
    listed.sort_by(|a, b| (b.created, &b.id).cmp(&(a.created, &a.id)));
    let mut services = BTreeSet::new();
    listed.retain(|it| services.insert(it.labels.get("com.docker.swarm.service.id").cloned()));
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
    /// The most frequent output of the checks that failed at the end. The last one may have met a container that was stopping.
    fn failure(&self) -> Option<String> {
        let failed = self
            .log
            .as_ref()?
            .rsplit(|check| check.exit_code == 0)
            .next()?;
        let usual = failed
            .iter()
            .max_by_key(|check| failed.iter().filter(|it| it.output == check.output).count())?;
        Some(usual.output.trim().chars().take(MAX_OUTPUT).collect())
    }
}

impl Inspected {
    fn seconds_since_exit(&self, taken: Timestamp) -> Option<i64> {
        let finished: Timestamp = self.state.finished_at.parse().ok()?;
        Some(taken.as_second() - finished.as_second())
    }

    /// For how long it has run, where it runs.
    pub(super) fn running_seconds(&self, taken: Timestamp) -> Option<i64> {
        let started: Timestamp = self.state.started_at.parse().ok()?;
        if !self.state.running {
            return None;
        }
        Some(taken.as_second() - started.as_second())
    }

    /// Whether it failed just before. NiFi 2.x exits with 0 after a start that failed.
    fn failed_lately(&self, taken: Timestamp, named: &BTreeMap<String, String>) -> bool {
        let failed = self.state.exit_code != 0
            || self
                .program(named)
                .is_some_and(|program| program.name == "nifi");
        failed
            && self
                .seconds_since_exit(taken)
                .is_some_and(|it| it < MAX_CRASH_AGE.as_secs())
    }

    /// What is kept of it as an exited container.
    pub(super) fn exited(&self, lines: Vec<String>) -> Exited {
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
                .and_then(Health::failure)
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

    /// The program it runs: as the user or a label names it, or as its image shows.
    fn program(&self, named: &BTreeMap<String, String>) -> Option<&'static Program> {
        let named = named
            .get(self.label("com.docker.swarm.service.name"))
            .map(String::as_str);
        let named = named.or(Some(self.label(LABEL)).filter(|label| !label.is_empty()));
        if let Some(name) = named {
            return Program::named(name);
        }
        let targets = self
            .mounts
            .iter()
            .flatten()
            .map(|mount| mount.destination.as_str());
        let names = setting_names(self.env(), &self.command_line());
        Program::recognised(
            &self.config.image,
            names.iter().map(String::as_str),
            targets,
        )
    }

    /// The possible paths of the program's configuration.
    pub(super) fn paths(&self, program: &Program) -> Vec<String> {
        let targets = self
            .mounts
            .iter()
            .flatten()
            .map(|mount| mount.destination.as_str());
        let args = self.args.iter().flatten().map(String::as_str);
        let is_of = |path: &&str| {
            path.starts_with('/')
                && program
                    .file_names()
                    .any(|name| path.rsplit('/').next() == Some(name))
        };
        let home = self
            .env()
            .find(|(name, _)| *name == "NIFI_HOME")
            .map(|(_, home)| format!("{home}/conf/nifi.properties"));
        // What a server is given to read may be called anything.
        let ends = [
            ".properties",
            ".conf",
            ".cfg",
            ".cnf",
            ".yml",
            ".yaml",
            ".json",
        ];
        let is_settings =
            |arg: &&str| arg.starts_with('/') && ends.iter().any(|end| arg.ends_with(end));
        let given = args
            .clone()
            .filter(is_settings)
            .map(str::to_owned)
            .collect::<Vec<_>>();
        let mut paths: Vec<String> = targets
            .chain(args)
            .filter(is_of)
            .map(str::to_owned)
            .collect();
        paths.extend(given);
        if program.name == "nifi" {
            paths.extend(home);
        }
        paths.extend(program.files.iter().map(|path| (*path).to_owned()));
        let mut seen = BTreeSet::new();
        paths.retain(|path| seen.insert(path.clone()));
        paths
    }

    /// Whether a file is itself a mount, such as a config. A start script cannot replace it.
    pub(super) fn is_mounted(&self, path: &str) -> bool {
        self.mounts
            .iter()
            .flatten()
            .any(|mount| mount.destination == path)
    }

    pub(super) fn log_config(&self) -> &LogConfig {
        &self.host_config.log_config
    }

    /// What is kept of it.
    pub(super) fn app(&self, program: &Program) -> App {
        let networks = || {
            self.network_settings
                .networks
                .iter()
                .flatten()
                .map(|(_, settings)| settings)
        };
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
            aliases: networks()
                .flat_map(|it| it.aliases.iter().flatten())
                .cloned()
                .collect(),
            settings: Settings::from_env_and_args(self.env(), &self.command_line(), &|name| {
                program.wants(name)
            }),
            ..App::default()
        }
    }
}
