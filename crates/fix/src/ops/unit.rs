//! Starting a systemd unit, and enabling it for the next boot.

use super::{Operation, PlannedOperations, Procedure, Reversal};
use crate::context::FixContext;
use crate::error::{FixError, Result};
use crate::system::ServiceManager;
use serde::{Deserialize, Serialize};
use std::path::Path;
use std::time::Duration;
use swarm_options::Level;

const SYSTEMCTL_TIMEOUT: Duration = Duration::from_secs(120);

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Action {
    Start,
    Enable,
    /// Makes systemd read the files of its units again.
    ReadFiles,
}

/// Starts or enables a unit.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct UnitChange {
    pub(super) action: Action,
    unit: String,
}

pub(super) fn plan(
    planned: &mut PlannedOperations,
    action: Action,
    unit: &str,
    context: &FixContext<'_>,
) -> Result<()> {
    let change = UnitChange {
        action,
        unit: unit.to_owned(),
    };
    if !matches!(
        context.system.service_manager(),
        Some(ServiceManager::Systemd { .. })
    ) {
        return Err(FixError::Refused(format!(
            "systemd does not run on this host: {} {unit} yourself",
            change.verb()
        )));
    }

    planned.push(Operation::Unit(change));
    Ok(())
}

impl UnitChange {
    fn verb(&self) -> &'static str {
        match self.action {
            Action::Start => "start",
            Action::Enable => "enable",
            Action::ReadFiles => "daemon-reload",
        }
    }

    fn systemctl(&self, verb: &str, context: &FixContext<'_>) -> Result<()> {
        let argv = match self.action {
            Action::ReadFiles => super::to_argv(&["systemctl", verb]),
            Action::Start | Action::Enable => {
                super::to_argv(&["systemctl", verb, "--", &self.unit])
            }
        };
        context.system.run(&argv, SYSTEMCTL_TIMEOUT).map(drop)
    }
}

impl Procedure for UnitChange {
    fn describe(&self) -> String {
        match self.action {
            Action::ReadFiles => "systemctl daemon-reload".to_owned(),
            Action::Start | Action::Enable => format!("systemctl {} {}", self.verb(), self.unit),
        }
    }

    fn describe_revert(&self) -> String {
        match self.action {
            Action::ReadFiles => self.describe(),
            Action::Start | Action::Enable => format!("systemctl disable {}", self.unit),
        }
    }

    fn level(&self) -> Level {
        Level::Safe
    }

    /// A unit that was started keeps running, as the engine does.
    fn reversal(&self) -> Reversal {
        match self.action {
            Action::Start => Reversal::Unneeded,
            Action::Enable | Action::ReadFiles => Reversal::Revert,
        }
    }

    fn settles_within(&self) -> Duration {
        Duration::from_secs(30)
    }

    async fn apply(&self, _receipt_dir: &Path, context: &FixContext<'_>) -> Result<()> {
        self.systemctl(self.verb(), context)
    }

    async fn is_applied(&self, context: &FixContext<'_>) -> Result<bool> {
        let question = match self.action {
            Action::Start => "is-active",
            Action::Enable => "is-enabled",
            Action::ReadFiles => return Ok(true),
        };
        Ok(self.systemctl(question, context).is_ok())
    }

    async fn revert(&self, _receipt_dir: &Path, context: &FixContext<'_>) -> Result<()> {
        match self.action {
            Action::Start => Ok(()),
            Action::Enable => self.systemctl("disable", context),
            Action::ReadFiles => self.systemctl(self.verb(), context),
        }
    }
}
