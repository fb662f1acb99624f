//! How long a fix lasts, and what would make it last.

use crate::spec::diff::{Form, ServiceDiff};
use crate::stack_file;
use serde::{Deserialize, Serialize};
use swarm_model::{Effect, Step, Target};

pub use crate::spec::Owner;

/// The event that undoes a temporary fix.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum RevertingEvent {
    Deploy,
    Reboot,
}

/// One reason why a fix is temporary.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct RevertReason {
    pub(crate) until: RevertingEvent,
    /// How to make the fix last, as an imperative.
    pub(crate) advice: String,
    /// The text to paste.
    pub(crate) lines: Vec<String>,
}

impl RevertReason {
    pub(crate) fn at_reboot(advice: impl Into<String>, lines: Vec<String>) -> Self {
        Self {
            until: RevertingEvent::Reboot,
            advice: advice.into(),
            lines,
        }
    }

    /// `None` if no deployment would undo these changes.
    pub(crate) fn of_service(diff: &ServiceDiff) -> Option<Self> {
        let service = &diff.service;
        let first_setting = diff.settings.first()?;
        // The key of a variable is a path such as `["environment", "PORT"]`.
        let is_variable = first_setting.key[0] == "environment";
        // Dokploy and CapRover are deployment panels, and the advice names the page on which they keep the setting.
        let place = match &diff.owner {
            Owner::Nobody => return None,
            Owner::Dokploy if is_variable => "Dokploy, under Environment",
            Owner::Dokploy => "Dokploy, under Advanced or in its compose file",
            Owner::CapRover if is_variable => "CapRover, under App Configs",
            Owner::CapRover => "CapRover, under App Configs or in its Service Update Override",
            Owner::Stack {
                name,
                has_portainer,
            } => {
                let panel = if *has_portainer {
                    " (in Portainer: its stack editor, or Git)"
                } else {
                    ""
                };
                &format!("the file of the stack {name}{panel}")
            }
        };
        let lines = match &diff.owner {
            Owner::Stack { name, .. } => stack_file::snippet(diff, name),
            _ => Vec::new(),
        };

        let mut advice = format!("make the same change to {service} in {place}");
        if diff
            .settings
            .iter()
            .any(|setting| setting.form == Form::Secret)
        {
            advice += ", with the real value in place of the asterisks";
        }

        Some(Self {
            until: RevertingEvent::Deploy,
            advice,
            lines,
        })
    }

    /// The manual step that makes the fix last.
    pub(crate) fn step(&self, node: Target) -> Step {
        Step::manual(node, Effect::Configures, self.advice.clone(), None)
    }
}

/// Says how long a fix lasts, such as "until the next deploy". `None` for a permanent fix.
pub(crate) fn describe_duration(expiries: &[RevertReason]) -> Option<&'static str> {
    let ends_at = |event| expiries.iter().any(|expiry| expiry.until == event);
    match (
        ends_at(RevertingEvent::Deploy),
        ends_at(RevertingEvent::Reboot),
    ) {
        (false, false) => None,
        (true, false) => Some("until the next deploy"),
        (false, true) => Some("until the next reboot"),
        (true, true) => Some("until the next deploy or reboot"),
    }
}
