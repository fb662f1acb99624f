//! Measures the resources that this node's tasks use, and their limits.

mod backlog;
mod cgroup;
mod processes;

pub(crate) use processes::tmpfs_mount_points;

use crate::workloads::connections::request;
use crate::workloads::netns::Process;
use crate::{Artifact, ArtifactLocation, Session, spawn_detached};
use cgroup::{Cgroup, Throttling};
use std::time::{Duration, Instant};
use swarm_facts::container::Container;
use swarm_facts::usage::Usage;
use swarm_facts::{GapReason, artifact};

/// The most tasks that are read.
const MAX_TASKS: usize = 256;
/// The most tasks whose processes and connections are listed.
const MAX_LISTED: usize = 32;
/// How long a task that may be throttled is watched: four periods of the scheduler.
const THROTTLING_WINDOW: Duration = Duration::from_millis(420);

pub(crate) async fn collect_usage(session: &Session) -> Vec<Artifact> {
    let place =
        ArtifactLocation::of::<artifact::Usage>("the control groups and processes of the tasks");
    vec![match measure(session).await {
        Ok(usages) => place.collected_as_json(&usages),
        Err(why) => place.unavailable(why),
    }]
}

#[derive(Clone, Copy, PartialEq)]
enum Detail {
    GaugesOnly,
    WithProcessesAndConnections,
}

/// A task with the first reading of its counters.
struct Watched {
    container: Container,
    cgroup: Cgroup,
    /// `None` if the task has no CPU limit.
    before: Option<Throttling>,
    /// How many connections a full accept queue had dropped.
    overflows: u64,
    /// The usage at the start, for a task that may be gone by the second reading.
    early_usage: Option<Usage>,
}

impl Watched {
    /// `None` for a task that has ended, or that has no control group.
    fn start(container: Container) -> Result<Option<Self>, GapReason> {
        let process = match Process::open(&container) {
            Ok(process) => process,
            Err(why @ GapReason::Denied { .. }) => return Err(why),
            Err(_) => return Ok(None),
        };
        let Some(cgroup) = Cgroup::find(&process, &container.id) else {
            return Ok(None);
        };

        // On the host's network the counter covers all programs of the node, so it says nothing about the task.
        let is_on_host = container
            .attachments
            .iter()
            .any(|network| network.name == "host");
        let overflows = if is_on_host {
            0
        } else {
            backlog::count_overflows(&process)
        };
        Ok(Some(Self {
            before: cgroup.throttling(),
            overflows,
            early_usage: None,
            cgroup,
            container,
        }))
    }

    /// Whether the task is worth watching for a while. A throttled thread counts as runnable, so a task without one is idle.
    fn may_be_throttled(&self) -> bool {
        self.before.is_some_and(Throttling::is_frequent)
            && processes::has_runnable_thread(&self.cgroup.pids())
    }

    fn read(&self, detail: Detail) -> Option<Usage> {
        let is_listed = detail == Detail::WithProcessesAndConnections;
        let process = Process::open(&self.container).ok()?;
        let pids = self.cgroup.pids();
        let cpu = self
            .before
            .and_then(|before| Some(self.cgroup.throttling()?.since(before)));
        let limited = [
            cpu,
            self.cgroup.memory(),
            self.cgroup.processes(),
            processes::measure_open_files(&pids),
        ];

        Some(Usage {
            gauges: limited
                .into_iter()
                .flatten()
                .chain(processes::measure_tmpfs_mounts(&process))
                .collect(),
            // Earlier drops count only if more were dropped since the first reading, or if connections still wait.
            is_overloaded: self.overflows > 0
                && (backlog::count_overflows(&process) > self.overflows
                    || backlog::is_queued(&process)),
            stopped: processes::stopped_pids(&pids),
            processes: if is_listed {
                processes::count_by_name(&pids)
            } else {
                Vec::new()
            },
            connections: if is_listed {
                processes::count_connections(&process)
            } else {
                Vec::new()
            },
            container: self.container.id.clone(),
            service: self.container.service_name.clone(),
            // Reads fail once a process has ended, which is no gap to report.
            unread: if process.has_ended() {
                None
            } else {
                process.failure().or_else(|| self.cgroup.denial())
            },
        })
    }
}

async fn measure(session: &Session) -> Result<Vec<Usage>, GapReason> {
    if let Some(why) = session.off_node_gap() {
        return Err(why);
    }

    let containers = session
        .fact::<artifact::Containers>()
        .await
        .get()
        .map_err(|gap| gap.why)?
        .value
        .clone();
    let watched = spawn_detached(move || start_watching(containers)).await?;

    // The user's requests run between the two readings.
    let began = Instant::now();
    let may_have_failed = request::may_have_failed(session).await;
    let focus = session.options.focus.clone();
    spawn_detached(move || {
        if watched.iter().any(Watched::may_be_throttled) {
            std::thread::sleep(THROTTLING_WINDOW.saturating_sub(began.elapsed()));
        }
        Ok(read_usages(watched, focus.as_deref(), may_have_failed))
    })
    .await
}

fn start_watching(containers: Vec<Container>) -> Result<Vec<Watched>, GapReason> {
    let running = containers
        .into_iter()
        .filter(|container| container.pid != 0);
    let mut watched = Vec::new();
    for container in running.take(MAX_TASKS) {
        watched.extend(Watched::start(container)?);
    }

    // The health check of an overloaded task may end it while the request is still waiting, so read it now as well.
    for task in watched.iter_mut().filter(|task| task.overflows > 0) {
        task.early_usage = task.read(Detail::GaugesOnly);
    }
    Ok(watched)
}

fn read_usages(watched: Vec<Watched>, focus: Option<&str>, may_have_failed: bool) -> Vec<Usage> {
    let mut usages = Vec::new();
    let mut listed = 0;
    for task in watched {
        let is_asked = focus
            .is_some_and(|name| swarm_facts::service::is_meant(name, &task.container.service_name));
        let detail = if (may_have_failed || is_asked) && listed < MAX_LISTED {
            listed += 1;
            Detail::WithProcessesAndConnections
        } else {
            Detail::GaugesOnly
        };
        usages.extend(task.read(detail).or(task.early_usage));
    }
    usages
}
