//! Starting, stopping and reloading dockerd through the service manager of the host.

use super::{Operation, PlannedOperations, Procedure, Reversal};
use crate::context::FixContext;
use crate::error::{FixError, Result};
use crate::stop_servers::{Scope, stop_servers};
use crate::system::{ProcessSignal, ServiceManager};
use serde::{Deserialize, Serialize};
use std::path::Path;
use std::time::Duration;
use swarm_options::Level;

/// The time limit of the service manager.
const COMMAND_TIMEOUT: Duration = Duration::from_secs(120);
/// How long dockerd may take to answer after its start.
const START_TIMEOUT: Duration = Duration::from_secs(60);

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Action {
    /// Makes dockerd read its configuration again.
    Reload,
    /// Starts dockerd unless it is running.
    Start,
    Restart,
    Stop,
}

/// An action with the command that carries it out on this host.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct EngineAction {
    pub(super) action: Action,
    /// The program and its arguments. Empty if no program has to be run.
    pub(super) argv: Vec<String>,
}

impl EngineAction {
    /// False for a reload, and for the start of an engine that runs already.
    pub(super) fn runs_a_command(&self) -> bool {
        !self.argv.is_empty()
    }

    fn run_command(&self, context: &FixContext<'_>) -> Result<()> {
        // A start has no command if dockerd was still running when it was planned.
        let argv = if self.argv.is_empty() {
            &command_for(self.action, context)?
        } else {
            &self.argv
        };
        context.system.run(argv, COMMAND_TIMEOUT)?;
        Ok(())
    }
}

impl Action {
    fn verb(self) -> &'static str {
        match self {
            Self::Reload => "reload",
            Self::Start => "start",
            Self::Restart => "restart",
            Self::Stop => "stop",
        }
    }
}

pub(super) fn plan(
    planned: &mut PlannedOperations,
    action: Action,
    context: &FixContext<'_>,
) -> Result<()> {
    let is_running = context.system.engine_pid().is_some();
    let needs_command = match action {
        // A reload is only a signal.
        Action::Reload => false,
        Action::Start => !is_running,
        Action::Restart | Action::Stop => true,
    };

    let argv = if needs_command {
        command_for(action, context)?
    } else {
        Vec::new()
    };
    planned.push(Operation::Engine(EngineAction { action, argv }));
    Ok(())
}

/// Plans to start dockerd after a planned stop.
pub(super) fn plan_start_after_stop(
    planned: &mut PlannedOperations,
    context: &FixContext<'_>,
) -> Result<()> {
    let argv = command_for(Action::Start, context)?;
    planned.push(Operation::Engine(EngineAction {
        action: Action::Start,
        argv,
    }));
    Ok(())
}

/// The command for an action on this host.
pub(crate) fn command_for(action: Action, context: &FixContext<'_>) -> Result<Vec<String>> {
    let verb = action.verb();
    match context.system.service_manager() {
        Some(manager) => Ok(manager.argv(verb)),
        None => Err(FixError::Refused(format!(
            "neither systemd nor /etc/init.d/docker runs on this host: {verb} dockerd yourself, then run this again"
        ))),
    }
}

/// Starts dockerd if it does not run, and waits until it answers.
pub(crate) async fn start(context: &FixContext<'_>) -> Result<()> {
    if context.system.engine_pid().is_none() {
        context.system.reset_start_limit();
        context
            .system
            .run(&command_for(Action::Start, context)?, COMMAND_TIMEOUT)?;
    }
    wait_until_answering(context).await
}

/// Restarts dockerd, and waits until it answers.
pub(super) async fn restart(context: &FixContext<'_>) -> Result<()> {
    context.system.reset_start_limit();
    context
        .system
        .run(&command_for(Action::Restart, context)?, COMMAND_TIMEOUT)?;
    wait_until_answering(context).await
}

/// Whether dockerd runs, or may start at any moment because systemd listens on its socket.
fn runs_or_may_start(context: &FixContext<'_>) -> bool {
    context.system.engine_pid().is_some()
        || matches!(
            context.system.service_manager(),
            Some(ServiceManager::Systemd {
                has_socket: true,
                ..
            })
        )
}

/// Stops dockerd, so that it stays stopped.
pub(crate) fn stop(context: &FixContext<'_>) -> Result<()> {
    if !runs_or_may_start(context) {
        return Ok(());
    }
    context
        .system
        .run(&command_for(Action::Stop, context)?, COMMAND_TIMEOUT)
        .map(drop)
}

async fn wait_until_answering(context: &FixContext<'_>) -> Result<()> {
    let deadline = context.system.uptime() + START_TIMEOUT;
    let mut was_running = false;
    loop {
        let Err(error) = context.system.ping().await else {
            return Ok(());
        };

        let is_running = context.system.engine_pid().is_some();
        let has_exited = was_running && !is_running;
        if context.system.uptime() >= deadline || has_exited {
            return Err(FixError::Failed(format!(
                "dockerd was started, but {error}"
            )));
        }

        was_running |= is_running;
        context.system.sleep(Duration::from_millis(200)).await;
    }
}

impl Procedure for EngineAction {
    fn describe(&self) -> String {
        let verb = self.action.verb();
        if self.action == Action::Reload {
            "reload dockerd: SIGHUP".into()
        } else if self.runs_a_command() {
            format!("{verb} dockerd: {}", self.argv.join(" "))
        } else {
            format!("{verb} dockerd (it runs already)")
        }
    }

    fn describe_revert(&self) -> String {
        "start dockerd if it is not running".into()
    }

    fn level(&self) -> Level {
        if self.action == Action::Reload {
            Level::Safe
        } else {
            Level::Disruptive
        }
    }

    /// A rollback only makes sure that dockerd runs. It does not load the old configuration, which may be what stopped dockerd.
    fn reversal(&self) -> Reversal {
        match self.action {
            Action::Reload | Action::Start => Reversal::Unneeded,
            Action::Restart | Action::Stop => Reversal::RevertLast,
        }
    }

    fn settles_within(&self) -> Duration {
        match self.action {
            Action::Reload => Duration::from_secs(15),
            Action::Start | Action::Restart | Action::Stop => Duration::from_secs(90),
        }
    }

    async fn apply(&self, _receipt_dir: &Path, context: &FixContext<'_>) -> Result<()> {
        if matches!(self.action, Action::Restart | Action::Stop) {
            stop_servers(Scope::AllContainers, context).await;
        }
        match (self.action, context.system.engine_pid()) {
            (Action::Reload, Some(pid)) => context.system.signal(pid, ProcessSignal::SIGHUP),
            // An engine that is not running reads its configuration when it starts.
            (Action::Reload, None) => Ok(()),
            (Action::Stop, _) if runs_or_may_start(context) => self.run_command(context),
            (Action::Stop, _) => Ok(()),
            (Action::Start, Some(_)) => wait_until_answering(context).await,
            (Action::Start, None) | (Action::Restart, _) => {
                context.system.reset_start_limit();
                self.run_command(context)?;
                wait_until_answering(context).await
            }
        }
    }

    async fn is_applied(&self, context: &FixContext<'_>) -> Result<bool> {
        let is_running = context.system.engine_pid().is_some();
        Ok(match self.action {
            Action::Stop => !is_running,
            Action::Reload => true,
            Action::Start | Action::Restart => is_running && context.system.ping().await.is_ok(),
        })
    }

    async fn revert(&self, _receipt_dir: &Path, context: &FixContext<'_>) -> Result<()> {
        start(context).await
    }
}
