//! A command in a row or in a remedy.

use crate::package_manager::PackageManager;
use serde::Deserialize;
use swarm_facts::engine::{EngineAction, EngineService};

/// One command. In a table it is a string, `{ engine = "restart" }` or `{ rollback = "{service}" }`.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(
    untagged,
    expecting = "a command line, or a table such as { engine = \"restart\" }"
)]
pub enum Command {
    /// A line for a shell.
    Shell(String),
    /// A request to whatever runs dockerd on the node.
    Engine {
        #[serde(rename = "engine")]
        action: EngineAction,
    },
    /// The engine's log, through a filter: `{ log = "tail" }`.
    Log {
        /// The command that the log is piped into.
        #[serde(rename = "log")]
        filter: String,
        /// The options of `journalctl` that shorten it, such as `--since -1h`.
        #[serde(default)]
        journal: Option<String>,
        /// The command that prints the log, if the node is known not to have it in the journal of `docker.service`.
        #[serde(skip)]
        reader: Option<String>,
    },
    /// The installation of packages with the node's own package manager: `{ install = "iptables" }`.
    Install {
        /// The package names on Debian.
        #[serde(rename = "install")]
        packages: String,
        /// The package names on Red Hat and its derivatives, if they differ.
        #[serde(default)]
        rpm: Option<String>,
        /// Whether the packages are installed already, but too old.
        #[serde(default)]
        upgrade: bool,
        /// The node's package manager, if the node was examined.
        #[serde(skip)]
        manager: PackageManager,
    },
    /// The return of a service to its previous specification.
    Rollback {
        /// The name of the service, quoted for the shell.
        #[serde(rename = "rollback")]
        service: String,
    },
    /// Another run of the doctor: `{ examine = "all-nodes" }`.
    Examine {
        #[serde(rename = "examine")]
        nodes: Examined,
    },
}

/// The nodes that a recommended run looks at.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Examined {
    /// The node of the step.
    ThisNode,
    /// The whole swarm.
    AllNodes,
    /// What has happened on all nodes.
    History,
    /// The whole swarm, in order to repair it.
    AllNodesToFix,
}

impl Command {
    /// The command line as the user would type it.
    pub fn line(&self) -> String {
        match self {
            Self::Shell(line) => line.clone(),
            Self::Engine { action } => EngineService::default().command(*action),
            Self::Log {
                filter,
                journal,
                reader,
            } => match (reader, journal) {
                (Some(reader), _) => format!("{reader} | {filter}"),
                (None, Some(options)) => format!("journalctl -u docker {options} | {filter}"),
                (None, None) => format!("journalctl -u docker | {filter}"),
            },
            Self::Install {
                packages,
                rpm,
                upgrade,
                manager,
            } => manager.line(*upgrade, packages, rpm.as_ref().unwrap_or(packages)),
            Self::Rollback { service } => format!("docker service rollback {service}"),
            Self::Examine {
                nodes: Examined::ThisNode,
            } => "sudo swarm-doctor run".to_owned(),
            Self::Examine {
                nodes: Examined::AllNodes,
            } => "swarm-doctor run --all-nodes".to_owned(),
            Self::Examine {
                nodes: Examined::History,
            } => "swarm-doctor timeline --all-nodes".to_owned(),
            Self::Examine {
                nodes: Examined::AllNodesToFix,
            } => "sudo swarm-doctor run --all-nodes --fix".to_owned(),
        }
    }

    /// Passes each template in the command through `fill`, which replaces its placeholders.
    pub fn filled(&self, fill: impl FnOnce(&str) -> String) -> Self {
        match self {
            Self::Shell(template) => Self::Shell(fill(template)),
            Self::Log {
                filter,
                journal,
                reader,
            } => Self::Log {
                filter: fill(filter),
                journal: journal.clone(),
                reader: reader.clone(),
            },
            Self::Engine { .. } | Self::Install { .. } | Self::Examine { .. } => self.clone(),
            Self::Rollback { service } => Self::Rollback {
                service: fill(service),
            },
        }
    }
}

impl From<String> for Command {
    fn from(line: String) -> Self {
        Self::Shell(line)
    }
}

impl From<&str> for Command {
    fn from(line: &str) -> Self {
        Self::Shell(line.to_owned())
    }
}

impl From<EngineAction> for Command {
    fn from(action: EngineAction) -> Self {
        Self::Engine { action }
    }
}
