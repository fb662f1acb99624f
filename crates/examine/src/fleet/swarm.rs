//! `--via swarm`: examines all nodes with a short-lived service, whose task runs once on each node.
//!
//! The bundles come back in the logs of its tasks. Swarm carries those over 2377/tcp, so 7946 and 4789 need not work.

use super::label::{Labels, OWNER, RUN, UNTIL, is_stale, owner_label, unix_time_after};
use super::lines;
use super::plan::Target;
use super::progress::Stage;
use super::registry_auth::read_credentials;
use super::relay::TASK;
use bollard::models::{
    Mount, MountType, NetworkAttachmentConfig, ServiceSpec, ServiceSpecMode, TaskSpec,
    TaskSpecContainerSpec, TaskSpecLogDriver, TaskSpecPlacement, TaskSpecRestartPolicy,
    TaskSpecRestartPolicyConditionEnum,
};
use serde::Deserialize;
use std::collections::{BTreeMap, HashMap};
use std::thread;
use std::time::{Duration, Instant};
use swarm_collect::{Engine, Options, filters};
use swarm_facts::bundle::Bundle;
use swarm_facts::swarm::{Node, NodeState};
use swarm_facts::{Availability, GapReason, NodeId, TaskState};
use swarm_terminal::error::{ExpectedError, notice};
use tokio::sync::Mutex;
use tokio::time::sleep;

/// Timeout of one request to the manager.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a list of tasks is reused before the manager is asked again.
const MAX_TASK_LIST_AGE: Duration = Duration::from_millis(150);
/// How often an incomplete log is read, because its last lines may still be on their way.
const MAX_LOG_READS: u32 = 5;
/// How long other runs leave the service alone after the nodes' timeout.
const CLEANUP_GRACE: Duration = Duration::from_secs(30);
/// Where the engine of each node listens.
const SOCKET: &str = "/var/run/docker.sock";
const RUN_ID_LENGTH: usize = 12;

/// The service that examines the nodes. It is removed when this is dropped.
pub(super) struct Service {
    engine: Engine,
    options: Options,
    id: String,
    timeout: Duration,
    /// The nodes on which Swarm starts no task, each with the reason.
    nodes_without_task: BTreeMap<NodeId, GapReason>,
    /// The last list of tasks and when it was read. All nodes share it.
    tasks: Mutex<Option<(Instant, Vec<Task>)>>,
}

/// What the service is to run, and where.
pub(super) struct Job<'a> {
    pub(super) image: &'a str,
    /// Whether the nodes get the login for the registry of the image.
    pub(super) registry_auth: bool,
    pub(super) timeout: Duration,
    /// The arguments of `collect` on each node.
    pub(super) arguments: &'a [String],
    /// The node list.
    pub(super) nodes: &'a [Node],
    /// The nodes that get a task.
    pub(super) targets: &'a [Target],
}

#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Task {
    #[serde(rename = "ID")]
    id: String,
    #[serde(rename = "NodeID", default)]
    node_id: String,
    status: Status,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct Status {
    state: TaskState,
    err: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct ListedService {
    #[serde(rename = "ID")]
    id: String,
    spec: Spec,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Spec {
    #[serde(default)]
    labels: Option<Labels>,
}

impl Service {
    /// Creates the service. Services that killed runs have left are removed first.
    pub(super) async fn create(options: &Options, job: &Job<'_>) -> Result<Self, ExpectedError> {
        let failed = |why: GapReason| {
            ExpectedError::usage(format!("cannot create the service for --via swarm: {why}"))
        };
        let options = Options {
            request_deadline: REQUEST_TIMEOUT,
            ..options.clone()
        };
        let engine = Engine::connect(&options).await.map_err(failed)?;
        let login = if job.registry_auth {
            Some(read_credentials(job.image).await?)
        } else {
            None
        };
        remove_leftovers(&engine).await.map_err(failed)?;

        let run = run_id();
        notice(&format!(
            "creating the service swarm-doctor-{run} (mode global, image {}, with the engine's socket) for {}; it is removed \
             at the end",
            job.image,
            match job.targets.len() {
                1 => "1 node".to_owned(),
                number => format!("{number} nodes"),
            }
        ));
        // This waits without giving way to a signal, which would otherwise end the run before it knows the service.
        let spec = service_spec(&run, job);
        let created = on_own_thread(&options, async |engine| {
            let create = engine.call(REQUEST_TIMEOUT, |client| client.create_service(spec, login));
            create.await
        });
        let id = created.map_err(failed)?.id.unwrap_or_default();

        let nodes_without_task = job
            .nodes
            .iter()
            .filter_map(|node| Some((node.id.clone(), why_no_task_starts(node)?)))
            .collect::<BTreeMap<_, _>>();
        Ok(Self {
            engine,
            options,
            id,
            timeout: job.timeout,
            nodes_without_task,
            tasks: Mutex::default(),
        })
    }

    /// The bundle that the task on a node sends.
    pub(super) async fn bundle(&self, target: &Target, stage: &Stage) -> Result<Bundle, GapReason> {
        let Some(node) = &target.id else {
            return Err(GapReason::Undecidable {
                what: "its node id is not known".into(),
            });
        };
        if let Some(why) = self.nodes_without_task.get(node) {
            return Err(why.clone());
        }

        stage.set("waiting for its task");
        let after_ms = u64::try_from(self.timeout.as_millis()).unwrap_or(u64::MAX);
        let mut state = TaskState::New;
        let receive = async {
            let task = self.wait_for_task(node, stage, &mut state).await;
            self.read_log(&task, stage).await
        };

        match tokio::time::timeout(self.timeout, receive).await {
            Ok(received) => received,
            // A task is `Preparing` while its node pulls the image.
            Err(_) if state == TaskState::Preparing => Err(GapReason::Undecidable {
                what: format!(
                    "its task did not start within {after_ms} ms; pull the image on that node, or raise --node-timeout"
                ),
            }),
            Err(_) => Err(GapReason::TimedOut { after_ms }),
        }
    }

    /// The task on a node, once it has ended. Until then, `state` has the last state in which it was seen.
    async fn wait_for_task(&self, node: &NodeId, stage: &Stage, state: &mut TaskState) -> Task {
        loop {
            if let Some(task) = self.find_task(node).await {
                state.clone_from(&task.status.state);
                if has_ended(state) {
                    return task;
                }
                if *state == TaskState::Running {
                    stage.set("collecting");
                }
            }
            sleep(MAX_TASK_LIST_AGE).await;
        }
    }

    async fn read_log(&self, task: &Task, stage: &Stage) -> Result<Bundle, GapReason> {
        stage.set("reading its log");

        let mut attempt = 1;
        loop {
            let why = match self.read_packed_bundle(task).await {
                Ok(packed) => return lines::unpack_bundle(&packed),
                Err(why) => why,
            };

            // The last lines of a completed task may still be on their way. A task that has failed sends no more.
            let may_get_more_lines = task.status.state == TaskState::Complete;
            if !may_get_more_lines || attempt == MAX_LOG_READS {
                return Err(why);
            }
            sleep(MAX_TASK_LIST_AGE * attempt).await;
            attempt += 1;
        }
    }

    async fn read_packed_bundle(&self, task: &Task) -> Result<Vec<u8>, GapReason> {
        let log = self
            .engine
            .task_log(&task.id, None, REQUEST_TIMEOUT)
            .await?;
        lines::read(&log).map_err(|damage| {
            explain_missing_bundle(&task.status, lines::last_message(&log), &damage)
        })
    }

    /// Finds the task on a node, and prefers one that has ended.
    async fn find_task(&self, node: &NodeId) -> Option<Task> {
        let mut tasks = self.tasks.lock().await;
        if tasks
            .as_ref()
            .is_none_or(|(at, _)| at.elapsed() >= MAX_TASK_LIST_AGE)
        {
            let of_service = filters(&[("service", &[&self.id])]);
            let listed = self.engine.read(&format!("/tasks?{of_service}")).await;
            // A failed request counts as an empty list, because the manager may still answer before the deadline.
            *tasks = Some((Instant::now(), listed.unwrap_or_default()));
        }

        let (_, tasks) = tasks.as_ref()?;
        let on_node = tasks.iter().filter(|task| task.node_id == node.as_str());
        on_node
            .max_by_key(|task| has_ended(&task.status.state))
            .cloned()
    }
}

impl Drop for Service {
    fn drop(&mut self) {
        let removed = on_own_thread(&self.options, async |engine| {
            let remove = engine.call(REQUEST_TIMEOUT, |client| client.delete_service(&self.id));
            remove.await
        });

        if let Err(why) = removed {
            notice(&format!(
                "the service {} could not be removed: {why}; the next run removes it",
                self.id
            ));
        }
    }
}

/// Makes a request to its end. After an interrupt nothing polls futures any more, so this has a thread and a runtime of its own.
fn on_own_thread<T: Send>(
    options: &Options,
    request: impl AsyncFnOnce(&Engine) -> Result<T, GapReason> + Send,
) -> Result<T, GapReason> {
    let run = || {
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build();
        let runtime = runtime.map_err(|error| GapReason::Undecidable {
            what: error.to_string(),
        })?;
        runtime.block_on(async { request(&Engine::connect(options).await?).await })
    };
    let panicked = |_| {
        Err(GapReason::Undecidable {
            what: "the thread panicked".into(),
        })
    };
    thread::scope(|scope| scope.spawn(run).join()).unwrap_or_else(panicked)
}

/// Removes the services of runs that are over.
async fn remove_leftovers(engine: &Engine) -> Result<(), GapReason> {
    let listed: Vec<ListedService> = engine
        .read(&format!("/services?{}", filters(&[("label", &[RUN])])))
        .await?;
    for service in listed
        .iter()
        .filter(|service| service.spec.labels.as_ref().is_some_and(is_stale))
    {
        notice(&format!(
            "removing the service {} that a killed run left",
            service.id
        ));
        engine
            .call(REQUEST_TIMEOUT, |client| client.delete_service(&service.id))
            .await?;
    }
    Ok(())
}

/// A global service runs on every node that no constraint excludes.
fn exclude_other_nodes(job: &Job<'_>) -> Vec<String> {
    let mut constraints = Vec::new();
    for node in job.nodes {
        let is_target = job
            .targets
            .iter()
            .any(|target| target.id.as_ref() == Some(&node.id));
        if !is_target {
            constraints.push(format!("node.id!={}", node.id.as_str()));
        }
    }
    constraints
}

fn service_spec(run: &str, job: &Job<'_>) -> ServiceSpec {
    let until = unix_time_after(job.timeout.saturating_add(CLEANUP_GRACE));
    let timeout = format!("{}ms", job.timeout.as_millis());
    let relay = [
        "relay",
        "--run",
        run,
        "--until",
        &until.to_string(),
        "--node-timeout",
        &timeout,
        "--",
    ];
    let mut words = relay.map(str::to_owned).to_vec();
    words.extend(job.arguments.iter().cloned());

    let labels = [
        (RUN, run.to_owned()),
        (UNTIL, until.to_string()),
        (OWNER, owner_label()),
    ];
    let socket = Mount {
        typ: Some(MountType::BIND),
        source: Some(SOCKET.to_owned()),
        target: Some(SOCKET.to_owned()),
        ..Mount::default()
    };
    let container = TaskSpecContainerSpec {
        image: Some(job.image.to_owned()),
        args: Some(words),
        user: Some("0".to_owned()),
        // Swarm replaces `{{.Task.ID}}`. The task finds its own container by that ID, because on the host's network the hostname
        // does not identify it.
        env: Some(vec![format!("{TASK}={{{{.Task.ID}}}}")]),
        mounts: Some(vec![socket]),
        ..TaskSpecContainerSpec::default()
    };

    let host = NetworkAttachmentConfig {
        target: Some("host".to_owned()),
        ..Default::default()
    };
    let never_restart = TaskSpecRestartPolicyConditionEnum::NONE;
    let task = TaskSpec {
        container_spec: Some(container),
        networks: Some(vec![host]),
        log_driver: Some(TaskSpecLogDriver {
            name: Some("json-file".to_owned()),
            options: None,
        }),
        restart_policy: Some(TaskSpecRestartPolicy {
            condition: Some(never_restart),
            ..Default::default()
        }),
        placement: Some(TaskSpecPlacement {
            constraints: Some(exclude_other_nodes(job)),
            ..Default::default()
        }),
        ..TaskSpec::default()
    };

    ServiceSpec {
        name: Some(format!("swarm-doctor-{run}")),
        labels: Some(labels.map(|(name, value)| (name.to_owned(), value)).into()),
        task_template: Some(task),
        // Not a global job: engine 20.10 keeps its tasks and containers when the service is removed.
        mode: Some(ServiceSpecMode {
            global: Some(HashMap::new()),
            ..Default::default()
        }),
        ..ServiceSpec::default()
    }
}

fn why_no_task_starts(node: &Node) -> Option<GapReason> {
    if node.state != NodeState::Ready {
        let what = format!("the managers list the node as {}", node.state.as_str());
        return Some(GapReason::Unreachable { what });
    }
    (node.availability != Availability::Active).then(|| GapReason::Undecidable {
        what: format!(
            "availability {}: Swarm starts no task there; --via ssh examines it",
            node.availability
        ),
    })
}

fn explain_missing_bundle(status: &Status, last_message: Option<&str>, damage: &str) -> GapReason {
    let Status { state, err } = status;
    if *state == TaskState::Complete {
        return lines::damaged_bundle(damage);
    }

    let what = match last_message {
        Some(message) => format!("its task ended as {state}: {err}: {message}"),
        None => format!("its task ended as {state}: {err}"),
    };
    GapReason::Undecidable { what }
}

fn has_ended(state: &TaskState) -> bool {
    use TaskState::{Complete, Failed, Orphaned, Rejected, Remove, Shutdown};
    matches!(
        state,
        Complete | Shutdown | Failed | Rejected | Remove | Orphaned
    )
}

/// An id that no other run has.
fn run_id() -> String {
    let digest = swarm_os::sha256::of(format!(
        "{} {:?}",
        owner_label(),
        std::time::SystemTime::now()
    ));
    digest.chars().take(RUN_ID_LENGTH).collect()
}
