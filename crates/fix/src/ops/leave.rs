//! Leaving a swarm.

use super::membership::{CERTIFICATE, DOCKER_STATE, SETTLE_TIMEOUT, local_state};
use super::state_copy::{live_state_copy, plan_backup, restore};
use super::{Operation, PlannedOperations, Procedure, engine};
use crate::api::swarm_state;
use crate::context::FixContext;
use crate::error::{FixError, Result};
use crate::stop_servers::{Scope, stop_servers};
use crate::task_database::TASK_DATABASE;
use hyper::Method;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::path::{Path, PathBuf};
use std::time::Duration;
use swarm_facts::swarm::GOSSIP_PORT;
use swarm_options::Level;

/// How long an engine that left may hold the gossip port before it is restarted.
const PORT_RELEASE_TIMEOUT: Duration = Duration::from_secs(60);

/// Leaves the swarm.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Leave {
    force: bool,
    state: PathBuf,
}

/// Makes a stopped engine start outside its swarm, but keeps the rest of its swarm state.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Forget {
    state: PathBuf,
}

pub(super) async fn plan_leave(
    planned: &mut PlannedOperations,
    force: bool,
    context: &FixContext<'_>,
) -> Result<()> {
    let info = context.get("/info").await?;
    let state = swarm_state(&info);
    // A manager's state is copied while dockerd is stopped. A worker has no raft log, so its dockerd can keep running.
    if context.system.is_directory(&state.join("raft")) {
        let while_stopped = None;
        plan_backup(planned, &info, while_stopped, context)?;
    } else {
        // A rollback has to stop dockerd, so refuse now if this host has no command for that.
        engine::command_for(engine::Action::Stop, context)?;
        planned.push(live_state_copy(&info));
    }

    planned.notes.push(format!(
        "dockerd is restarted if it fails to leave in time, or still holds {GOSSIP_PORT}/tcp {} s later.",
        PORT_RELEASE_TIMEOUT.as_secs()
    ));
    planned.push(Operation::Leave(Leave { force, state }));
    Ok(())
}

pub(super) fn forget_swarm(info: &Value) -> Operation {
    Operation::Forget(Forget {
        state: swarm_state(info),
    })
}

/// Waits until the engine has released the gossip port after leaving. An engine that joins again before that has no swarm
/// networks.
async fn wait_for_gossip_port(context: &FixContext<'_>) -> Result<()> {
    let deadline = context.system.uptime() + PORT_RELEASE_TIMEOUT;
    while context.system.uptime() < deadline {
        if context.system.can_bind(GOSSIP_PORT).is_ok() {
            return Ok(());
        }
        context.ensure_not_interrupted().await?;
        context.system.sleep(Duration::from_millis(100)).await;
    }

    // Older engines never close the port if their last gossip message takes over a second (libnetwork, `clusterLeave`).
    engine::restart(context).await?;
    context.system.can_bind(GOSSIP_PORT).map_err(|error| {
        FixError::Failed(format!(
            "{GOSSIP_PORT}/tcp is still in use after a restart of dockerd ({error}); find the program with: ss -ltnp"
        ))
    })
}

impl Leave {
    fn has_raft_log(&self, context: &FixContext<'_>) -> bool {
        context.system.is_directory(&self.state.join("raft"))
    }

    /// Leaves by deleting the files that make a worker a member, of which the receipt has a copy. The engine's own leave gives up
    /// after 15 s if a task hangs, as tasks do on a node whose gossip cannot start (moby `noderunner.go`).
    async fn leave_while_stopped(&self, context: &FixContext<'_>) -> Result<()> {
        engine::stop(context)?;
        for file in [
            DOCKER_STATE,
            "state.json",
            CERTIFICATE,
            "certificates/swarm-node.key",
            "certificates/swarm-root-ca.crt",
            TASK_DATABASE,
        ] {
            let path = self.state.join(file);
            let exists = context.system.size(&path).is_some();
            if exists {
                context.system.remove_file(&path)?;
            }
        }
        engine::start(context).await
    }
}

impl Procedure for Leave {
    fn describe(&self) -> String {
        if self.force {
            "docker swarm leave --force".into()
        } else {
            "docker swarm leave".into()
        }
    }

    fn describe_revert(&self) -> String {
        format!("restore {} and restart dockerd", self.state.display())
    }

    fn level(&self) -> Level {
        Level::Destructive
    }

    fn settles_within(&self) -> Duration {
        SETTLE_TIMEOUT
    }

    fn needs_engine(&self) -> bool {
        true
    }

    async fn apply(&self, _receipt_dir: &Path, context: &FixContext<'_>) -> Result<()> {
        stop_servers(Scope::Tasks, context).await;
        let path = format!("/swarm/leave?force={}", self.force);
        match context.change(Method::POST, &path, &Value::Null).await {
            Ok(()) => wait_for_gossip_port(context).await,
            // Deleting the files works only for a worker, which is a node without a raft log.
            Err(error) if error.is_engine_timeout() && !self.has_raft_log(context) => {
                self.leave_while_stopped(context).await
            }
            Err(error) => Err(error),
        }
    }

    async fn is_applied(&self, context: &FixContext<'_>) -> Result<bool> {
        Ok(local_state(context).await? == "inactive")
    }

    async fn revert(&self, receipt_dir: &Path, context: &FixContext<'_>) -> Result<()> {
        restore(&self.state, receipt_dir, context).await
    }
}

impl Procedure for Forget {
    fn describe(&self) -> String {
        format!("remove {}", self.state.join(DOCKER_STATE).display())
    }

    fn describe_revert(&self) -> String {
        format!("restore {} and restart dockerd", self.state.display())
    }

    fn level(&self) -> Level {
        Level::Destructive
    }

    fn settles_within(&self) -> Duration {
        Duration::from_secs(5)
    }

    async fn apply(&self, _receipt_dir: &Path, context: &FixContext<'_>) -> Result<()> {
        context.system.remove_file(&self.state.join(DOCKER_STATE))
    }

    async fn is_applied(&self, _context: &FixContext<'_>) -> Result<bool> {
        // The file is not checked, because the engine writes it again as soon as a later operation puts it in a swarm.
        Ok(true)
    }

    async fn revert(&self, receipt_dir: &Path, context: &FixContext<'_>) -> Result<()> {
        restore(&self.state, receipt_dir, context).await
    }
}
