//! The one typed change of a step. Its printed commands, its forecast and the operations of `--fix` are all made from this value.

mod commands;
mod parse;
mod text;

use super::{Command, Effect, FileEdit, RuleChain};
use crate::{FirewallChange, FirewallPurpose, JsonRepair, ServiceChange};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use swarm_facts::engine::{EngineAction, EngineService};
use swarm_facts::service::{ConfigFile, PublishedPort};

pub use commands::SYSCTL_FILE;

const LIVE_RESTORE: &str = "/live-restore";

/// A change of a host or of the swarm. It is data, so that the node which finds a problem can hand it to the node which has to act.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "kebab-case")]
pub enum Change {
    /// Set or remove a key of a JSON file.
    EditJson {
        file: String,
        /// The key, as a JSON pointer.
        pointer: String,
        /// The new value as JSON, or none to remove the key.
        to: Option<String>,
        /// Whether the edit is needed because dockerd rejects the key or its value. `--fix` then lets dockerd confirm that first.
        rejected: bool,
    },
    /// Repair the syntax of a JSON file.
    RepairJson {
        file: String,
        /// The syntax errors, each with only one possible repair.
        repairs: Vec<JsonRepair>,
    },
    /// Remove `--live-restore` from the unit or the environment file that starts dockerd.
    RemoveLiveRestoreFlag,
    /// Set a kernel parameter, now and at every boot.
    SetSysctl {
        key: String,
        to: String,
    },
    /// Load a kernel module, now and at every boot.
    LoadModule {
        module: String,
    },
    /// Change firewall rules, in this order.
    Firewall {
        changes: Vec<FirewallChange>,
    },
    /// Let ufw forward new connections to a port of a container.
    AllowPort {
        protocol: String,
        port: u16,
    },
    /// Accept new connections to a port of a container, in front of the rule that drops them.
    AcceptPort {
        protocol: String,
        port: u16,
        /// Set if the rule opens only this one of the published ports that lead to `port`.
        only_published: Option<u16>,
        chain: RuleChain,
        /// The new rule, as arguments of the command.
        rule: Vec<String>,
    },
    /// A request to whatever runs dockerd.
    Engine {
        action: EngineAction,
        /// systemd, until [`with_fitted_remedy`](crate::with_fitted_remedy) fills in that of the node.
        service: EngineService,
    },
    /// Start a systemd unit that the engine needs.
    StartUnit {
        unit: String,
    },
    /// Make systemd start a unit at every boot.
    EnableUnit {
        unit: String,
    },
    /// Add an address to an interface.
    AddAddress {
        device: String,
        addr: IpAddr,
        prefix: u8,
        /// Whether packets to its subnet have to leave from it, and not from another address of the interface.
        as_source: bool,
    },
    CreateFolder {
        path: String,
    },
    /// Edit a file on the node that a container mounts.
    EditFile {
        path: String,
        edit: FileEdit,
    },
    StartContainer {
        name: String,
    },
    /// Attach a plain container to a network.
    ConnectContainer {
        name: String,
        network: String,
    },
    /// Create docker_gwbridge, for which the engine has found no subnet.
    CreateGatewayBridge {
        /// A subnet that no network or route of that node overlaps.
        subnet: String,
    },

    /// Change the specification of a service, in one update.
    UpdateService {
        service: String,
        changes: Vec<ServiceChange>,
    },
    /// Set a variable to a value that the user is asked for.
    SetVariable {
        service: String,
        name: String,
    },
    /// Set the image to one that the user is asked for.
    SetImage {
        service: String,
    },
    /// Give a service an edited copy of one of its configs, together with other changes.
    ReplaceConfig {
        service: String,
        config: ConfigFile,
        /// The name of the copy.
        copy: String,
        edit: FileEdit,
        changes: Vec<ServiceChange>,
    },
    RollBack {
        service: String,
    },
    RemoveService {
        service: String,
    },

    RemoveNetwork {
        name: String,
    },
    /// Create the ingress network.
    CreateIngress {
        name: String,
        /// Without one, swarm chooses.
        subnet: Option<String>,
        /// The options of the overlay driver.
        options: BTreeMap<String, String>,
    },
    /// Remove the ingress network and create it with another subnet.
    RecreateIngress {
        network: String,
        /// The new subnet.
        subnet: String,
        /// The services that publish ports through it, each with its published and target ports.
        published: Vec<(String, Vec<PublishedPort>)>,
    },

    SetAvailability {
        /// The node as the command names it.
        name: String,
        id: String,
        to: String,
    },
    /// Set a label of a node. The user is asked for the node, with `node` as the suggestion.
    LabelNode {
        node: String,
        label: String,
        value: String,
    },
    UnlabelNode {
        node: String,
        label: String,
    },
    Promote {
        node: String,
    },
    /// Demote a manager to worker. `--fix` needs its ID, because a hostname may stand for several nodes.
    Demote {
        name: String,
        id: Option<String>,
    },
    /// Remove an entry from the node list.
    RemoveNode {
        id: String,
        /// The entry is a manager and is demoted first.
        manager: bool,
        /// The node has just left, and the managers take some seconds to notice that.
        waits: bool,
    },

    /// Unlock the manager with its unlock key.
    Unlock,
    /// Re-create the cluster from the raft log of this manager (`--force-new-cluster`), without the other managers.
    ForceNewCluster {
        /// The managers that are removed from the cluster, as displayed.
        lost: Vec<String>,
        /// The address and port flags that the engine recorded when it joined the swarm, each with a leading space.
        flags: String,
    },
    /// Renew the expired certificate of the only manager of a swarm.
    RenewCertificate {
        /// The data root of its engine.
        root: String,
        /// The address and port flags that the engine recorded when the swarm was created, each with a leading space.
        flags: String,
    },
    /// Leave the swarm.
    Leave {
        /// Needed for a manager, and for a node that no manager lists.
        force: bool,
    },
    /// Join the swarm with a token.
    Join {
        /// The address to advertise; none keeps the previous one.
        advertise: Option<String>,
        /// Join as manager, not as worker.
        manager: bool,
        /// The manager through which it joins, if one is known.
        through: Option<SocketAddr>,
    },
    /// Create a swarm that advertises this address.
    Init {
        advertise: String,
    },

    /// These changes, one after the other. With none, a step is only advice.
    #[serde(skip)]
    Several(Vec<Change>),
    /// A command that only a person runs, with the changes of the swarm that it is known to make.
    #[serde(skip)]
    Written {
        command: Command,
        makes: Vec<Change>,
    },
}

impl Change {
    /// No change.
    pub const NONE: Self = Self::Several(Vec::new());

    /// Creates the ingress network with the defaults of swarm.
    pub fn create_ingress() -> Self {
        Self::CreateIngress {
            name: "ingress".into(),
            subnet: None,
            options: BTreeMap::new(),
        }
    }

    /// The single changes that it consists of.
    pub fn parts(&self) -> &[Self] {
        match self {
            Self::Several(parts) => parts,
            one => std::slice::from_ref(one),
        }
    }

    /// The typed changes that a single one stands for: itself, or those of a written command.
    pub fn meaning(&self) -> &[Self] {
        match self {
            Self::Written { makes, .. } => makes,
            typed => typed.parts(),
        }
    }

    pub(crate) fn parts_mut(&mut self) -> &mut [Self] {
        match self {
            Self::Several(parts) => parts,
            one => std::slice::from_mut(one),
        }
    }

    /// This change, and then those.
    #[must_use]
    pub fn then(self, more: impl IntoIterator<Item = Self>) -> Self {
        let mut parts = Vec::new();
        for change in std::iter::once(self).chain(more) {
            match change {
                Self::Several(several) => parts.extend(several),
                one => parts.push(one),
            }
        }
        match <[Self; 1]>::try_from(parts) {
            Ok([one]) => one,
            Err(parts) => Self::Several(parts),
        }
    }

    /// Puts more shell syntax around its command, such as a loop.
    #[must_use]
    pub fn wrapped(self, wrap: impl FnOnce(&str) -> String) -> Self {
        Self::Written {
            command: Command::Shell(wrap(&self.line())),
            makes: self.parts().to_vec(),
        }
    }

    /// The service whose specification it changes.
    pub fn service(&self) -> Option<&str> {
        match self {
            Self::UpdateService { service, .. }
            | Self::RollBack { service }
            | Self::SetVariable { service, .. }
            | Self::SetImage { service }
            | Self::ReplaceConfig { service, .. } => Some(service),
            _ => None,
        }
    }

    /// The updates that are made to that service, with a placeholder for a value that the user has yet to give.
    pub fn service_changes(&self) -> Vec<ServiceChange> {
        match self {
            Self::UpdateService { changes, .. } => changes.clone(),
            Self::SetVariable { name, .. } => vec![ServiceChange::variable(name, "VALUE")],
            Self::SetImage { .. } => vec![ServiceChange::Image("IMAGE".into())],
            Self::ReplaceConfig {
                config,
                copy,
                changes,
                ..
            } => [
                &crate::service_edit::swap_config(config, copy),
                &changes[..],
            ]
            .concat(),
            _ => Vec::new(),
        }
    }

    /// Whether it takes a node out of a swarm, or into one.
    pub fn is_of_membership(&self) -> bool {
        self.effect() == Effect::ResetsMembership
    }

    pub fn is_engine(&self, wanted: EngineAction) -> bool {
        matches!(self, Self::Engine { action, .. } if *action == wanted)
    }

    pub fn turns_live_restore_off(&self) -> bool {
        matches!(
            self,
            Self::EditJson { pointer, to: Some(to), rejected: false, .. }
                if pointer == LIVE_RESTORE && to == "false"
        )
    }

    /// Its effect on the swarm. Only the author of a written command knows that, and states it in the step.
    pub(super) fn effect(&self) -> Effect {
        match self {
            Self::EditJson { .. } if self.turns_live_restore_off() => Effect::Configures,
            Self::RemoveLiveRestoreFlag
            | Self::CreateIngress { .. }
            | Self::CreateFolder { .. }
            | Self::EditFile { .. }
            | Self::StartContainer { .. }
            | Self::LabelNode { .. }
            | Self::UnlabelNode { .. }
            | Self::Promote { .. } => Effect::Configures,
            Self::Firewall { changes } => {
                let effects = changes.iter().map(|change| match change.purpose() {
                    FirewallPurpose::SwarmPort => Effect::Configures,
                    FirewallPurpose::EngineNat => Effect::ChangesTraffic,
                    _ => Effect::GrantsAccess,
                });
                effects.max().unwrap_or(Effect::Configures)
            }
            Self::AllowPort { .. } | Self::AcceptPort { .. } | Self::ConnectContainer { .. } => {
                Effect::GrantsAccess
            }
            Self::Engine { action, .. } => match action {
                EngineAction::Status => Effect::Reads,
                EngineAction::Reload => Effect::Configures,
                EngineAction::Start => Effect::StartsTasks,
                EngineAction::Restart | EngineAction::Stop => Effect::RestartsEngine,
            },
            Self::EditJson { .. }
            | Self::RepairJson { .. }
            | Self::SetSysctl { .. }
            | Self::LoadModule { .. }
            | Self::EnableUnit { .. }
            | Self::CreateGatewayBridge { .. } => Effect::ChangesSettings,
            Self::SetAvailability { to, .. } if to == "drain" => Effect::EmptiesNode,
            Self::StartUnit { .. } | Self::SetAvailability { .. } | Self::Unlock => {
                Effect::StartsTasks
            }
            Self::AddAddress { .. } => Effect::ChangesTraffic,
            Self::UpdateService { changes, .. } => {
                let effects = changes.iter().map(ServiceChange::effect);
                effects.max().unwrap_or_default()
            }
            Self::SetVariable { .. }
            | Self::SetImage { .. }
            | Self::ReplaceConfig { .. }
            | Self::RollBack { .. } => Effect::RestartsTasks,
            Self::RemoveNode { .. } | Self::RemoveService { .. } | Self::RemoveNetwork { .. } => {
                Effect::RemovesObject
            }
            Self::RecreateIngress { .. } => Effect::UnpublishesPorts,
            Self::Demote { .. }
            | Self::Leave { .. }
            | Self::Join { .. }
            | Self::Init { .. }
            | Self::ForceNewCluster { .. }
            | Self::RenewCertificate { .. } => Effect::ResetsMembership,
            Self::Several(parts) => parts.iter().map(Self::effect).max().unwrap_or_default(),
            Self::Written { .. } => Effect::Varies,
        }
    }

    swarm_facts::words! {
        /// Its kind in JSON reports.
        pub(super) fn kind, const KINDS;
        Self::EditJson { .. } => "edit-json",
        Self::RepairJson { .. } => "repair-json",
        Self::RemoveLiveRestoreFlag => "remove-flag",
        Self::SetSysctl { .. } => "set-sysctl",
        Self::LoadModule { .. } => "load-module",
        Self::Firewall { .. } => "change-firewall",
        Self::Engine { action: EngineAction::Reload, .. } => "reload-engine",
        Self::Engine { action: EngineAction::Start, .. } => "start-engine",
        Self::Engine { action: EngineAction::Restart, .. } => "restart-engine",
        Self::StartUnit { .. } => "start-unit",
        Self::EnableUnit { .. } => "enable-unit",
        Self::SetAvailability { .. } => "activate-node",
        Self::RemoveNode { .. } => "remove-node",
        Self::UpdateService { .. } => "update-service",
        Self::CreateIngress { .. } => "create-ingress",
        Self::CreateGatewayBridge { .. } => "create-gateway-bridge",
        Self::RecreateIngress { .. } => "recreate-ingress",
        Self::Unlock => "unlock",
        Self::ForceNewCluster { .. } => "force-new-cluster",
        Self::RenewCertificate { .. } => "renew-certificate",
        Self::Demote { .. } => "demote-manager",
        Self::Leave { .. } => "leave",
        Self::Join { .. } => "join",
        Self::Init { .. } => "init",
        Self::AddAddress { .. } => "add-address",
        _ => "manual",
    }
}

/// A line for a shell that changes no service, node or membership.
impl From<String> for Change {
    fn from(line: String) -> Self {
        Self::Written {
            command: Command::Shell(line),
            makes: Vec::new(),
        }
    }
}

impl From<&str> for Change {
    fn from(line: &str) -> Self {
        line.to_owned().into()
    }
}

impl From<EngineAction> for Change {
    fn from(action: EngineAction) -> Self {
        Self::Engine {
            action,
            service: EngineService::default(),
        }
    }
}
