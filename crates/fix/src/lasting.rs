//! How long a fix lasts, and what would make it last.

use crate::ops::{items, text};
use crate::spec::ServiceSpec;
use crate::spec::diff::{Form, ServiceDiff};
use crate::stack_file;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use swarm_facts::service::base_name;
use swarm_model::{Effect, Step, Target};

/// What can undo a fix.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Until {
    Deploy,
    Reboot,
}

/// One reason why a fix is temporary.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Expiry {
    pub(crate) until: Until,
    /// What makes it last, as an imperative.
    pub(crate) advice: String,
    /// The text to paste.
    pub(crate) lines: Vec<String>,
}

/// Who writes the specification of a service.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Owner {
    /// No tool that the doctor knows of.
    Nobody,
    /// `docker stack deploy`.
    Stack {
        /// The name of the stack.
        name: String,
        /// Whether Portainer runs in the swarm. It does not mark its stacks.
        has_portainer: bool,
    },
    /// Dokploy.
    Dokploy,
    /// CapRover.
    CapRover,
}

impl Owner {
    /// The owner of a specification, by the engine's lists of services and networks.
    pub(crate) fn find(spec: &ServiceSpec, services: &Value, networks: &Value) -> Self {
        let is_on = |name: &str| {
            let network = items(networks).find(|network| network["Name"] == name);
            network.is_some_and(|network| spec.is_on_network(text(&network["Id"])))
        };
        let others: Vec<ServiceSpec> = items(services).map(ServiceSpec::current).collect();
        let mut images = others.iter().map(|other| base_name(other.image()));
        match spec.label("com.docker.stack.namespace") {
            _ if is_on("dokploy-network") => Self::Dokploy,
            Some(name) => Self::Stack {
                name: name.to_owned(),
                has_portainer: images.any(|image| image.starts_with("portainer")),
            },
            None if is_on("captain-overlay-network")
                || spec.label("com.caprover.managed") == Some("true") =>
            {
                Self::CapRover
            }
            // An application that has lost the network is still Dokploy's.
            None if others.iter().any(|other| other.name() == "dokploy") => Self::Dokploy,
            None => Self::Nobody,
        }
    }
}

impl Expiry {
    pub(crate) fn at_reboot(advice: impl Into<String>, lines: Vec<String>) -> Self {
        Self {
            until: Until::Reboot,
            advice: advice.into(),
            lines,
        }
    }

    /// `None` if no deployment would undo these changes.
    pub(crate) fn of_service(diff: &ServiceDiff) -> Option<Self> {
        let (service, first) = (&diff.service, diff.settings.first()?);
        let is_variable = first.key[0] == "environment";
        let (place, lines) = match &diff.owner {
            Owner::Nobody => return None,
            Owner::Dokploy if is_variable => ("Dokploy, under Environment".to_owned(), Vec::new()),
            Owner::Dokploy => (
                "Dokploy, under Advanced or in its compose file".to_owned(),
                Vec::new(),
            ),
            Owner::CapRover if is_variable => {
                ("CapRover, under App Configs".to_owned(), Vec::new())
            }
            Owner::CapRover => (
                "CapRover, under App Configs or in its Service Update Override".to_owned(),
                Vec::new(),
            ),
            Owner::Stack {
                name,
                has_portainer,
            } => {
                let panel = if *has_portainer {
                    " (in Portainer: its stack editor, or Git)"
                } else {
                    ""
                };
                (
                    format!("the file of the stack {name}{panel}"),
                    stack_file::snippet(diff, name),
                )
            }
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
            until: Until::Deploy,
            advice,
            lines,
        })
    }

    /// What is left for the user on this node.
    pub(crate) fn step(&self, node: Target) -> Step {
        Step::manual(node, Effect::Configures, self.advice.clone(), None)
    }
}

/// Such as "until the next deploy". `None` for a fix that lasts.
pub(crate) fn limit(expiries: &[Expiry]) -> Option<&'static str> {
    match [Until::Deploy, Until::Reboot]
        .map(|event| expiries.iter().any(|expiry| expiry.until == event))
    {
        [false, false] => None,
        [true, false] => Some("until the next deploy"),
        [false, true] => Some("until the next reboot"),
        [true, true] => Some("until the next deploy or reboot"),
    }
}
