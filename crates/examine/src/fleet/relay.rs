//! What runs on each node for `--via swarm`. The task of the service sees a container; it lets its engine start a second
//! container of the same image in the host's namespaces, which collects, and passes its lines on. A service cannot ask for
//! the host's pid namespace itself (moby#24862).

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
/// For the kernel log. A node that is a container itself may not have it to give.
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

/// Runs the second container and passes its lines on; the exit code is its own.
pub async fn relay(relay: &Relay) -> Result<ExitCode, ExpectedError> {
    let failed = |why: GapReason| ExpectedError::usage(format!("the engine of this node: {why}"));
    let mut ended = signal(SignalKind::terminate())
        .map_err(|error| ExpectedError::usage(format!("cannot handle SIGTERM: {error}")))?;
    let mut options = options(&relay.collect()?.source, ExtraFacts::default())?;
    options.request_deadline = REQUEST_TIMEOUT;
    tokio::select! {
        () = wait_for_free_cpu(relay.node_timeout / 2) => {}
        _ = ended.recv() => return Ok(ExitCode::Terminated),
    }
    let engine = Engine::connect(&options).await.map_err(failed)?;
    sweep(&engine).await;
    let container = match Container::create(
        &engine,
        relay,
        &[&CAPABILITIES[..], &[OPTIONAL_CAPABILITY]].concat(),
    )
    .await
    {
        Err(GapReason::Refused { status: 400, .. }) => {
            Container::create(&engine, relay, &CAPABILITIES).await
        }
        created => created,
    };
    let container = container.map_err(failed)?;
    let passed = tokio::select! {
        passed = container.pass_on(relay.node_timeout) => passed.map_err(failed),
        // The service was removed.
        _ = ended.recv() => Ok(ExitCode::Terminated),
    };
    // Where this fails, the next run removes it.
    drop(container.remove().await);
    passed
}

/// Removes what earlier runs left on this node. Its failure is no reason not to examine the node.
async fn sweep(engine: &Engine) {
    for container in listed(engine, RUN).await.unwrap_or_default() {
        if is_stale(&container.labels) || is_orphan(engine, &container).await {
            drop(
                Container {
                    engine,
                    id: container.id,
                }
                .remove()
                .await,
            );
        }
    }
}

/// Whether the task that would remove the container has ended, as it does when its engine is killed.
async fn is_orphan(engine: &Engine, container: &ListedContainer) -> bool {
    let Some(parent) = container.labels.get(PARENT) else {
        return false;
    };
    let running = format!("/containers/json?{}", filters(&[("id", &[parent])]));
    engine
        .read::<Vec<ListedContainer>>(&running)
        .await
        .is_ok_and(|running| running.is_empty())
}

/// The containers with a label.
async fn listed(engine: &Engine, label: &str) -> Result<Vec<ListedContainer>, GapReason> {
    engine
        .read(&format!(
            "/containers/json?all=true&{}",
            filters(&[("label", &[label])])
        ))
        .await
}

/// The container in the namespaces of the host.
struct Container<'a> {
    engine: &'a Engine,
    id: String,
}

impl<'a> Container<'a> {
    async fn create(
        engine: &'a Engine,
        relay: &Relay,
        capabilities: &[&str],
    ) -> Result<Self, GapReason> {
        let task = std::env::var(TASK).unwrap_or_default();
        let own = listed(engine, &format!("com.docker.swarm.task.id={task}")).await?;
        let [own] = own.as_slice() else {
            return Err(GapReason::Undecidable {
                what: format!("it lists no container of task {task:?}"),
            });
        };
        let name = CreateContainerOptionsBuilder::new()
            .name(&format!("swarm-doctor-{}", relay.run))
            .build();
        let body = body(relay, own, capabilities);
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
            drop(container.remove().await);
            return Err(why);
        }
        Ok(container)
    }

    async fn pass_on(&self, limit: Duration) -> Result<ExitCode, GapReason> {
        let ended = self.engine.call(limit, |client| async {
            let mut ended = client.wait_container(&self.id, None::<WaitContainerOptions>);
            match ended.try_next().await {
                Err(Error::DockerContainerWaitError { .. }) => Ok(ExitCode::Usage),
                ended => ended.map(|_| ExitCode::Healthy),
            }
        });
        let code = ended.await?;
        let log = self.engine.container_log(&self.id, None).await?;
        let mut out = io::stdout().lock();
        // A reader that has gone needs no lines.
        drop(out.write_all(log.as_bytes()).and_then(|()| out.flush()));
        Ok(code)
    }

    async fn remove(&self) -> Result<(), GapReason> {
        let all = RemoveContainerOptionsBuilder::new()
            .force(true)
            .v(true)
            .build();
        self.engine
            .call(REQUEST_TIMEOUT, |client| {
                client.remove_container(&self.id, Some(all))
            })
            .await
    }
}

/// The container as the engine is asked for it.
fn body(relay: &Relay, parent: &ListedContainer, capabilities: &[&str]) -> ContainerCreateBody {
    let list = |words: &[&str]| Some(words.iter().map(|word| (*word).to_owned()).collect());
    let host = || Some("host".to_owned());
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
            pid_mode: host(),
            network_mode: host(),
            userns_mode: host(),
            cap_drop: list(&["ALL"]),
            cap_add: list(capabilities),
            security_opt: list(&["apparmor=unconfined", "seccomp=unconfined"]),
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
    swarm_bundle::fit(&mut bundle);
    let mut packed = Vec::new();
    let failed =
        |error: io::Error| ExpectedError::usage(format!("cannot write the bundle: {error}"));
    swarm_bundle::write_to(&bundle, &mut packed).map_err(failed)?;
    lines::write(&packed, &mut io::stdout().lock()).map_err(failed)?;
    Ok(ExitCode::Healthy)
}
