//! The part of `--via swarm` that runs on each node.
//!
//! A service cannot ask for the host's pid namespace (moby#24862). So its task has the engine start a second container of the same
//! image in the host's namespaces. That container collects the facts, and the task copies its output to its own log.

use super::free_cpu::wait_for_free_cpu;
use super::label::{Labels, PARENT, RUN, UNTIL, is_stale};
use super::lines;
use crate::request::{ExtraFacts, collect, options};
use bollard::errors::Error;
use bollard::models::{ContainerCreateBody, HostConfig, HostConfigLogConfig};
use bollard::query_parameters::{
    CreateContainerOptionsBuilder, RemoveContainerOptionsBuilder, StartContainerOptions,
    WaitContainerOptions,
};
use futures_util::TryStreamExt;
use serde::Deserialize;
use std::io::{self, Write as _};
use std::time::Duration;
use swarm_collect::{Engine, filters};
use swarm_diagnosis::policy::Policy;
use swarm_facts::GapReason;
use swarm_options::{Collect, Relay};
use swarm_terminal::error::ExpectedError;
use swarm_terminal::exit::ExitCode;
use tokio::signal::unix::{SignalKind, signal};

/// What the second container may do: enter the namespaces of the host, read what root reads there, and probe.
const CAPABILITIES: [&str; 6] = [
    "SYS_ADMIN",
    "SYS_PTRACE",
    "SYS_CHROOT",
    "NET_ADMIN",
    "NET_RAW",
    "DAC_READ_SEARCH",
];
/// The capability to read the kernel log. A node that is itself a container may lack it, and then cannot grant it.
const OPTIONAL_CAPABILITY: &str = "SYSLOG";
/// The variable with the id of the task.
pub(super) const TASK: &str = "SWARM_DOCTOR_TASK";
/// Timeout of one request to the engine.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct ListedContainer {
    id: String,
    /// The image by its id, which needs no registry.
    #[serde(rename = "ImageID", default)]
    image_id: String,
    #[serde(default)]
    labels: Labels,
}

/// Runs the second container, and copies its output. Fails if that container fails.
pub async fn relay(relay: &Relay) -> Result<ExitCode, ExpectedError> {
    let failed = |why: GapReason| ExpectedError::usage(format!("the engine of this node: {why}"));
    let mut sigterm = signal(SignalKind::terminate())
        .map_err(|error| ExpectedError::usage(format!("cannot handle SIGTERM: {error}")))?;
    let mut options = options(&relay.collect()?.source, ExtraFacts::default())?;
    options.request_deadline = REQUEST_TIMEOUT;

    // At most half of the time is spent waiting, so that the rest is left for collecting.
    tokio::select! {
        () = wait_for_free_cpu(relay.node_timeout / 2) => {}
        _ = sigterm.recv() => return Ok(ExitCode::Terminated),
    }

    let engine = Engine::connect(&options).await.map_err(failed)?;
    remove_leftovers(&engine).await;
    let container = Container::start(&engine, relay).await.map_err(failed)?;
    let outcome = tokio::select! {
        outcome = container.wait_and_copy_output(relay.node_timeout) => outcome.map_err(failed),
        // The service was removed.
        _ = sigterm.recv() => Ok(ExitCode::Terminated),
    };

    // If this fails, the next run removes the container.
    let _ = container.remove().await;
    outcome
}

/// Removes the containers that earlier runs left on this node. A failure here must not keep the node from being examined.
async fn remove_leftovers(engine: &Engine) {
    for container in list_containers_with_label(engine, RUN)
        .await
        .unwrap_or_default()
    {
        if is_stale(&container.labels) || is_orphan(engine, &container).await {
            let leftover = Container {
                engine,
                id: container.id,
            };
            let _ = leftover.remove().await;
        }
    }
}

/// Whether the task that would remove the container has ended, as it does when its engine is killed.
async fn is_orphan(engine: &Engine, container: &ListedContainer) -> bool {
    // Only a container that a task has started has this label.
    let Some(parent) = container.labels.get(PARENT) else {
        return false;
    };
    // Without `all=true`, the engine lists only running containers.
    let path = format!("/containers/json?{}", filters(&[("id", &[parent])]));
    engine
        .read::<Vec<ListedContainer>>(&path)
        .await
        .is_ok_and(|running| running.is_empty())
}

async fn list_containers_with_label(
    engine: &Engine,
    label: &str,
) -> Result<Vec<ListedContainer>, GapReason> {
    let filter = filters(&[("label", &[label])]);
    engine
        .read(&format!("/containers/json?all=true&{filter}"))
        .await
}

/// The container in the namespaces of the host.
struct Container<'a> {
    engine: &'a Engine,
    id: String,
}

impl<'a> Container<'a> {
    async fn start(engine: &'a Engine, relay: &Relay) -> Result<Self, GapReason> {
        let mut capabilities = CAPABILITIES.to_vec();
        capabilities.push(OPTIONAL_CAPABILITY);

        match Self::start_with(engine, relay, &capabilities).await {
            Err(GapReason::Refused { status: 400, .. }) => {
                // The engine may have refused the optional capability, so try without it.
                Self::start_with(engine, relay, &CAPABILITIES).await
            }
            outcome => outcome,
        }
    }

    async fn start_with(
        engine: &'a Engine,
        relay: &Relay,
        capabilities: &[&str],
    ) -> Result<Self, GapReason> {
        let task = std::env::var(TASK).unwrap_or_default();
        let parent =
            list_containers_with_label(engine, &format!("com.docker.swarm.task.id={task}")).await?;
        // The task's own container supplies the image for the second one.
        let [parent] = parent.as_slice() else {
            return Err(GapReason::Undecidable {
                what: format!("it lists no container of task {task:?}"),
            });
        };

        let name = CreateContainerOptionsBuilder::new()
            .name(&format!("swarm-doctor-{}", relay.run))
            .build();
        let body = container_request(relay, parent, capabilities);
        let created = engine
            .call(REQUEST_TIMEOUT, |client| {
                client.create_container(Some(name), body)
            })
            .await?;

        let container = Self {
            engine,
            id: created.id,
        };
        let started = engine.call(REQUEST_TIMEOUT, |client| {
            client.start_container(&container.id, None::<StartContainerOptions>)
        });
        if let Err(why) = started.await {
            let _ = container.remove().await;
            return Err(why);
        }
        Ok(container)
    }

    async fn wait_and_copy_output(&self, limit: Duration) -> Result<ExitCode, GapReason> {
        let exit = self.engine.call(limit, |client| async {
            let mut responses = client.wait_container(&self.id, None::<WaitContainerOptions>);
            match responses.try_next().await {
                // bollard reports a nonzero exit code of the container as this error.
                Err(Error::DockerContainerWaitError { .. }) => Ok(ExitCode::Usage),
                response => response.map(|_| ExitCode::Healthy),
            }
        });
        let code = exit.await?;

        let log = self.engine.container_log(&self.id, None).await?;
        let mut out = io::stdout().lock();
        // If the reader has gone, nobody needs the output.
        let _ = out.write_all(log.as_bytes()).and_then(|()| out.flush());
        Ok(code)
    }

    async fn remove(&self) -> Result<(), GapReason> {
        let options = RemoveContainerOptionsBuilder::new()
            .force(true)
            .v(true)
            .build();
        self.engine
            .call(REQUEST_TIMEOUT, |client| {
                client.remove_container(&self.id, Some(options))
            })
            .await
    }
}

fn container_request(
    relay: &Relay,
    parent: &ListedContainer,
    capabilities: &[&str],
) -> ContainerCreateBody {
    let program = std::env::current_exe().unwrap_or_else(|_| "/swarm-doctor".into());
    let words = std::iter::once("collect-host".to_owned()).chain(relay.words.iter().cloned());
    let labels = [
        (RUN, relay.run.clone()),
        (UNTIL, relay.until.to_string()),
        (PARENT, parent.id.clone()),
    ];

    ContainerCreateBody {
        image: Some(parent.image_id.clone()),
        entrypoint: Some(vec![program.to_string_lossy().into_owned()]),
        cmd: Some(words.collect()),
        user: Some("0".to_owned()),
        labels: Some(labels.map(|(name, value)| (name.to_owned(), value)).into()),
        host_config: Some(HostConfig {
            pid_mode: Some("host".to_owned()),
            network_mode: Some("host".to_owned()),
            userns_mode: Some("host".to_owned()),
            cap_drop: Some(vec!["ALL".to_owned()]),
            cap_add: Some(capabilities.iter().map(ToString::to_string).collect()),
            security_opt: Some(vec![
                "apparmor=unconfined".to_owned(),
                "seccomp=unconfined".to_owned(),
            ]),
            log_config: Some(HostConfigLogConfig {
                typ: Some("json-file".to_owned()),
                config: None,
            }),
            readonly_rootfs: Some(true),
            ..HostConfig::default()
        }),
        ..ContainerCreateBody::default()
    }
}

/// Collects and writes the bundle as lines.
pub async fn collect_as_lines(request: &Collect) -> Result<ExitCode, ExpectedError> {
    let asked = ExtraFacts {
        clocks: request.clocks,
        ..ExtraFacts::default()
    };
    let mut bundle = collect(&request.source, &Policy::default(), asked).await?;
    if let Some(lines) = request.log_lines {
        swarm_bundle::shorten_logs(&mut bundle, lines);
    }
    // This drops the artifacts that exceed the size limits of a bundle.
    swarm_bundle::fit(&mut bundle);

    let mut packed = Vec::new();
    let failed =
        |error: io::Error| ExpectedError::usage(format!("cannot write the bundle: {error}"));
    swarm_bundle::send_to(&swarm_bundle::without_secrets(&bundle), &mut packed).map_err(failed)?;
    lines::write(&packed, &mut io::stdout().lock()).map_err(failed)?;
    Ok(ExitCode::Healthy)
}
