//! The plan of a release: how a stack file differs from what is deployed.
//!
//! It is made while the secret values are still at hand, so that a new password is a change. It holds only their harmless parts.

use super::stack::Kind;
use crate::workload::Part;
use serde::{Deserialize, Serialize};

/// Stands for the name of a stack that is not known.
pub(crate) const UNNAMED: &str = "NAME";

/// What `docker stack deploy` would do.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Plan {
    /// The name of the stack. `None` if none was given, and no single deployed stack fits the file.
    pub stack: Option<String>,
    /// Whether only its services suggest that name. The file may then be meant for a second copy of the stack.
    pub is_guessed: bool,
    /// The deployed stacks that fit the file, if several do. The plan is then empty.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub candidates: Vec<String>,
    /// The services of the file, and then those that are left over.
    pub services: Vec<ServicePlan>,
    /// The networks, secrets and configs that are new, or that exist with other settings.
    pub objects: Vec<ObjectPlan>,
    /// The host names and ports at which no service answers afterwards.
    pub removed: Vec<RemovedEntrance>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Action {
    Create,
    Update,
    Keep,
    /// It is no longer in the file. Only `--prune` removes it.
    LeftOver,
}

/// What becomes of the tasks of a deployed service.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Tasks {
    #[default]
    Stay,
    /// Those whose node no longer fits are replaced.
    MayMove,
    Restart,
    /// Each deploy runs a job again.
    RunAgain,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServicePlan {
    /// Its name in the swarm.
    pub name: String,
    pub action: Action,
    pub tasks: Tasks,
    pub changes: Vec<PlannedChange>,
    /// The keys of the file that the deploy drops.
    pub dropped: Vec<String>,
    /// What could not be compared, each as a clause.
    pub unknown: Vec<String>,
    /// Whether a command or a fix has changed it since the last deploy.
    pub has_drifted: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ObjectPlan {
    pub kind: Kind,
    pub name: String,
    pub action: Action,
    pub changes: Vec<PlannedChange>,
    /// The keys that differ, and that a deploy does not apply to an existing object.
    pub dropped: Vec<String>,
}

/// A [difference](crate::workload::Difference), with asterisks for what may be a secret.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlannedChange {
    pub part: Part,
    /// The keys in a stack file that lead to it.
    pub path: Vec<String>,
    pub old: Option<String>,
    pub new: Option<String>,
    /// Whether it brings back the value from before the last update.
    pub undoes_update: bool,
}

/// A way for visitors to reach a service.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Entrance {
    /// A host name in the labels for a proxy.
    Site(String),
    /// A published port, such as `8080/tcp`.
    Port(String),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RemovedEntrance {
    pub service: String,
    pub entrance: Entrance,
    /// Whether the service keeps none of its present entrances, so that all its visitors are affected.
    pub is_last: bool,
}

impl Plan {
    /// The name of a service in the file.
    pub fn key_of<'a>(&self, service: &'a str) -> &'a str {
        let stack = self.stack.as_deref().unwrap_or(UNNAMED);
        let rest = service.strip_prefix(stack);
        rest.and_then(|rest| rest.strip_prefix('_'))
            .unwrap_or(service)
    }

    /// Adds the configs whose files have another content. The managers refuse that change.
    #[must_use]
    pub fn with_changed_configs(mut self, names: &[String]) -> Self {
        self.objects
            .retain(|it| it.kind != Kind::Config || !names.contains(&it.name));
        let content = PlannedChange {
            part: Part::Config,
            path: vec!["file".to_owned()],
            old: Some("the deployed content".to_owned()),
            new: Some("another one".to_owned()),
            undoes_update: false,
        };
        self.objects.extend(names.iter().map(|name| ObjectPlan {
            kind: Kind::Config,
            name: name.clone(),
            action: Action::Update,
            changes: vec![content.clone()],
            dropped: Vec::new(),
        }));
        self
    }

    pub fn count(&self, action: Action) -> usize {
        let services = self.services.iter().map(|service| service.action);
        let all = services.chain(self.objects.iter().map(|object| object.action));
        all.filter(|other| *other == action).count()
    }
}
