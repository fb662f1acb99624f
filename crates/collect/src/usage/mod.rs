//! What the tasks of this node use, beside their limits.

mod backlog;
mod cgroup;
mod processes;

use crate::connections::request;
use crate::netns::Process;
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

pub(super) async fn usage(session: &Session) -> Vec<Artifact> {
    let place =
        ArtifactLocation::of::<artifact::Usage>("the control groups and processes of the tasks");
    vec![match measure(session).await {
        Ok(all) => place.collected_as_json(&all),
        Err(why) => place.unavailable(why),
    }]
}

/// A task with the first reading of its counters.
struct Watched {
    container: Container,
    cgroup: Cgroup,
    before: Option<Throttling>,
    overflows: u64,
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
        // On the network of the host, the counter is that of all programs of the node.
        let is_on_host = container
            .attachments
            .iter()
            .any(|network| network.name == "host");
        let overflows = if is_on_host {
            0
        } else {
            backlog::overflows(&process)
        };
        Ok(Some(Self {
            before: cgroup.throttling(),
            overflows,
            cgroup,
            container,
        }))
    }

    fn read(&self, is_listed: bool) -> Option<Usage> {
        let (process, pids) = (Process::open(&self.container).ok()?, self.cgroup.pids());
        let cpu = self
            .before
            .and_then(|before| Some(self.cgroup.throttling()?.since(before)));
        let limited = [
            cpu,
            self.cgroup.memory(),
            self.cgroup.processes(),
            processes::open_files(&pids),
        ];
        Some(Usage {
            gauges: limited
                .into_iter()
                .flatten()
                .chain(processes::spaces(&process))
                .collect(),
            is_overloaded: self.overflows > 0
                && (backlog::overflows(&process) > self.overflows || backlog::is_queued(&process)),
            stopped: processes::stopped(&pids),
            processes: if is_listed {
                processes::by_name(&pids)
            } else {
                Vec::new()
            },
            connections: if is_listed {
                processes::connections(&process)
            } else {
                Vec::new()
            },
            container: self.container.id.clone(),
            service: self.container.service_name.clone(),
            unread: if process.has_ended() {
                None
            } else {
                process.failure().or_else(|| self.cgroup.denial())
            },
        })
    }
}

async fn measure(session: &Session) -> Result<Vec<Usage>, GapReason> {
    if let Some(why) = session.elsewhere() {
        return Err(why);
    }
    let containers = session
        .fact::<artifact::Containers>()
        .await
        .get()
        .map_err(|gap| gap.why)?
        .value
        .clone();
    let running = containers
        .into_iter()
        .filter(|container| container.pid != 0)
        .take(MAX_TASKS);
    let (watched, early) = spawn_detached(move || {
        let watched: Vec<Watched> = running
            .filter_map(|task| Watched::start(task).transpose())
            .collect::<Result<_, _>>()?;
        // The health check of an overloaded task may end it while the request is still waiting.
        let early: Vec<Option<Usage>> = watched
            .iter()
            .map(|task| (task.overflows > 0).then(|| task.read(false))?)
            .collect();
        Ok((watched, early))
    })
    .await?;
    let began = Instant::now();
    let (may_fail, focus) = (
        request::may_have_failed(session).await,
        session.options.focus.clone(),
    );
    spawn_detached(move || {
        // A throttled thread counts as runnable, so an idle task costs no wait.
        let may_be_throttled = |task: &Watched| {
            task.before.is_some_and(Throttling::is_frequent)
                && processes::any_runs(&task.cgroup.pids())
        };
        if watched.iter().any(may_be_throttled) {
            std::thread::sleep(THROTTLING_WINDOW.saturating_sub(began.elapsed()));
        }
        let (mut all, mut listed) = (Vec::new(), 0);
        for (task, early) in watched.iter().zip(early) {
            let is_asked = focus.as_ref().is_some_and(|name| {
                swarm_facts::service::is_meant(name, &task.container.service_name)
            });
            let is_listed = (may_fail || is_asked) && listed < MAX_LISTED;
            listed += usize::from(is_listed);
            all.extend(task.read(is_listed).or(early));
        }
        Ok(all)
    })
    .await
}
