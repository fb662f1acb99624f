//! Starting, stopping and reloading dockerd through the service manager of the host.

use super::{Change, Operation, Planned, Reversal};
use crate::error::{FixError, Result};
use crate::system::ServiceManager;
use crate::{FixContext, Level};
use serde::{Deserialize, Serialize};
use std::path::Path;
use std::time::Duration;

/// The time limit of the service manager.
const COMMAND_TIMEOUT: Duration = Duration::from_secs(120);
/// How long dockerd may take to answer after its start.
const START_TIMEOUT: Duration = Duration::from_secs(60);

/// What is done to dockerd.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Action {
    /// It reads its configuration again.
    Reload,
    /// It is started if it does not run.
    Start,
    /// It is stopped and started.
    Restart,
    /// It is stopped.
    Stop,
}

/// An action with the command that carries it out on this host.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct EngineAction {
    pub(super) action: Action,
    /// The program and its arguments; empty where no program is run.
    pub(super) argv: Vec<String>,
}

impl EngineAction {
    /// False for a reload, and for the start of an engine that runs already.
    pub(super) fn runs_a_command(&self) -> bool {
        !self.argv.is_empty()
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

pub(super) fn plan(planned: &mut Planned, action: Action, context: &FixContext<'_>) -> Result<()> {
    let runs = context.system.engine_pid().is_some();
    // A running engine needs no program to be reloaded, and none to stay started.
    let argv =
        if runs && matches!(action, Action::Reload | Action::Start) || action == Action::Reload {
            Vec::new()
        } else {
            argv(action, context)?
        };
    planned.push(Operation::Engine(EngineAction { action, argv }));
    Ok(())
}

/// Plans to start dockerd after a planned stop.
pub(super) fn plan_start_after_stop(planned: &mut Planned, context: &FixContext<'_>) -> Result<()> {
    let argv = argv(Action::Start, context)?;
    planned.push(Operation::Engine(EngineAction {
        action: Action::Start,
        argv,
    }));
    Ok(())
}

/// The command for an action on this host.
pub(super) fn argv(action: Action, context: &FixContext<'_>) -> Result<Vec<String>> {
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
            .run(&argv(Action::Start, context)?, COMMAND_TIMEOUT)?;
    }
    answers(context).await
}

/// Restarts dockerd, and waits until it answers.
pub(super) async fn restart(context: &FixContext<'_>) -> Result<()> {
    context.system.reset_start_limit();
    context
        .system
        .run(&argv(Action::Restart, context)?, COMMAND_TIMEOUT)?;
    answers(context).await
}

/// Whether dockerd runs, or systemd may start it at any moment: at a connection to its socket, or after it has exited.
fn may_run(context: &FixContext<'_>) -> bool {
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
    if !may_run(context) {
        return Ok(());
    }
    context
        .system
        .run(&argv(Action::Stop, context)?, COMMAND_TIMEOUT)
        .map(drop)
}

async fn answers(context: &FixContext<'_>) -> Result<()> {
    let deadline = context.system.uptime() + START_TIMEOUT;
    let mut seen = false;
    loop {
        let Err(error) = context.system.ping().await else {
            return Ok(());
        };
        let runs = context.system.engine_pid().is_some();
        // An engine that ran and is gone exited by itself.
        if context.system.uptime() >= deadline || (seen && !runs) {
            return Err(FixError::Failed(format!(
                "dockerd was started, but {error}"
            )));
        }
        seen |= runs;
        context.system.sleep(Duration::from_millis(200)).await;
    }
}

impl Change for EngineAction {
    fn describe(&self) -> String {
        match (self.action, self.argv.is_empty()) {
            (Action::Reload, _) => "reload dockerd: SIGHUP".into(),
            (action, true) => format!("{} dockerd (it runs already)", action.verb()),
            (action, false) => format!("{} dockerd: {}", action.verb(), self.argv.join(" ")),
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

    /// An engine that ran before runs afterwards. What it has read it keeps: the old configuration may be the one that
    /// stopped it.
    fn reversal(&self) -> Reversal {
        match self.action {
            Action::Reload | Action::Start => Reversal::Unneeded,
            Action::Restart | Action::Stop => Reversal::RevertLast,
        }
    }

    fn settles_within(&self) -> Duration {
        Duration::from_secs(if self.action == Action::Reload {
            15
        } else {
            90
        })
    }

    async fn apply(&self, _saved: &Path, context: &FixContext<'_>) -> Result<()> {
        match (self.action, context.system.engine_pid()) {
            (Action::Reload, Some(pid)) => return context.system.reload_engine(pid),
            // An engine that does not run reads its configuration when it starts.
            (Action::Reload, None) => return Ok(()),
            (Action::Stop, _) if !may_run(context) => return Ok(()),
            (Action::Start, Some(_)) => {}
            _ => {
                if self.action != Action::Stop {
                    context.system.reset_start_limit();
                }
                let argv = if self.argv.is_empty() {
                    &argv(self.action, context)?
                } else {
                    &self.argv
                };
                context.system.run(argv, COMMAND_TIMEOUT)?;
            }
        }
        if self.action == Action::Stop {
            Ok(())
        } else {
            answers(context).await
        }
    }

    async fn is_applied(&self, context: &FixContext<'_>) -> Result<bool> {
        let runs = context.system.engine_pid().is_some();
        Ok(match self.action {
            Action::Stop => !runs,
            Action::Reload => true,
            Action::Start | Action::Restart => runs && context.system.ping().await.is_ok(),
        })
    }

    async fn revert(&self, _saved: &Path, context: &FixContext<'_>) -> Result<()> {
        start(context).await
    }
}
