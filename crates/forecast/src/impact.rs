//! What operations do, in the terms that a forecast needs.

use super::{RuleEdit, ServiceUpdate};
use serde::{Deserialize, Serialize};
use std::net::IpAddr;
use swarm_facts::host::Address;
use swarm_facts::swarm::Node;
use swarm_facts::{Host, NodeId, NodeName, Timestamp, only};
use swarm_model::{CheckContext, FirewallChange, KernelEffect, Look};

/// One effect of an operation. It can be serialized, because one node may make the plan and another decide on it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Impact {
    /// A change of the host that stops nothing and changes no filter, such as loading a module.
    Configure,
    /// The operation edits a file whose header says that a tool manages it.
    EditManagedFile { path: String },
    /// daemon.json gets this text.
    WriteDaemonJson(String),
    /// That text corrects an option for which dockerd refuses the whole file.
    CorrectOption,
    /// The next dockerd no longer gets `--live-restore`.
    RemoveLiveRestoreFlag,
    /// A firewall rule is added or deleted.
    EditFirewall(RuleEdit),
    /// The rules that lead published ports to their containers are written again.
    RestoreNat,
    /// A kernel parameter or module gets another state than this file gives it.
    OverrideSetting { name: String, path: String },
    /// With the planned daemon.json, dockerd finds none of its containers, because of this setting.
    HideState { setting: String },
    /// A container has outlived dockerd, and the start of dockerd stops it. `--rm` then deletes it.
    StopOrphan { name: String, is_deleted: bool },
    /// systemd stops this unit with dockerd.
    StopUnit(String),
    /// The kernel starts to forward IPv4 packets.
    EnableForwarding,
    /// The kernel no longer forwards IPv4 packets.
    DisableForwarding,
    /// dockerd reads daemon.json again, and applies the settings that need no restart.
    ReloadEngine,
    /// An interface of the host gains an address.
    AddAddress { device: String, address: Address },
    /// The host loses an address, by which the other nodes may know it.
    RemoveAddress,
    /// A firewall rule is deleted that has accepted one of these ports.
    ClosePorts(Vec<u16>),
    /// A dockerd that is down starts with this flag of its service.
    StartWithFlag { name: String, value: String },
    /// dockerd may stop, with all its containers, and start again.
    RestartEngine,
    /// dockerd starts, if it is down.
    StartEngine,
    /// This plain container starts with that dockerd, because of its restart policy.
    ResumeContainer(String),
    /// That dockerd uses a data root with which a member of a swarm has last started at this time.
    UseStateFrom(Timestamp),
    /// The host boots, so dockerd starts only if its unit is enabled.
    Boot,
    /// This manager's key is encrypted on disk, so a restart locks it. That can be seen even if the swarm has no leader.
    Lock,
    /// The manager is unlocked, with a key that is known to be right.
    Unlock,
    /// The plain containers that ran before are started again.
    StartContainers,
    /// dockerd starts this stopped container, because of its restart policy.
    WakeContainer(String),
    /// This service or plain container may be one-off work that was interrupted, and starts again with dockerd.
    RepeatWork(String),
    /// The node comes back, and does not know itself which tasks swarm gives it again.
    ResumeTasks,
    /// A manager comes back, and goes on with the update or rollback of this service at once.
    ResumeUpdate(String),
    /// A manager comes back, and may give the next task of this service to a node that lacks this data.
    Reschedule { service: String, data: String },
    /// The next task of this service gets a new anonymous volume at this path.
    LeaveVolume { service: String, path: String },
    /// A manager comes back, and replaces a task of this service on another node unless that node reaches it soon.
    AwaitTask(String),
    /// Swarm gives a new ingress network the next subnet of its pool.
    CreateIngress,
    /// This service or plain container starts with dockerd, and publishes a port on the address that daemon.json gives by then.
    PublishAgain(String),
    /// The last dockerd has published ports on this address, unless they named another.
    ForgetDefaultAddress(String),
    /// A new task of this service pulls another image, because its tag has moved in the registry.
    PullOtherImage(String),
    /// A new task of this service pulls its tag again, and the registry has not said whether that has moved.
    PullUnknownImage { service: String, why: String },
    /// A task of this service stops, and the worker's own records do not show that swarm always replaces it.
    LimitedRestart(String),
    /// The plain container with this name stops.
    StopContainer(String),
    /// A service gets another specification.
    UpdateService(ServiceUpdate),
    /// A node is set to `active`, `pause` or `drain`.
    SetAvailability { node: NodeId, to: String },
    /// A label of a node is set, or removed.
    LabelNode {
        node: NodeId,
        label: String,
        value: Option<String>,
    },
    /// A manager becomes a worker.
    Demote(NodeId),
    /// A worker becomes a manager.
    Promote(NodeId),
    /// An entry leaves the node list.
    RemoveNode(NodeId),
    /// The node leaves the swarm.
    Leave,
    /// The node joins with a new ID, and this availability.
    Join { availability: String },
    /// The new entry of the node gets the labels and the pins of the old one.
    HandOver,
    /// The node becomes the only manager. The list names the data that stays on the abandoned managers.
    ForceCluster(Vec<StrandedData>),
    /// A saved swarm state takes the place of the present one.
    ReplaceState,
    /// The only manager moves to another address, and its workers follow.
    Move,
    /// The operation repeats a change that has failed, as this receipt records.
    Repeat { receipt: String },
    /// The effect is not known, for this reason.
    Unknown(String),
}

impl Impact {
    /// The impact of a firewall command. `None` if its rule is not understood.
    pub fn of_firewall_change(change: &FirewallChange) -> Option<Self> {
        match change {
            FirewallChange::EngineNat { .. } => Some(Self::RestoreNat),
            _ => RuleEdit::new(change).map(Self::EditFirewall),
        }
    }

    pub fn of_new_address(device: &str, addr: IpAddr, prefix: u8) -> Self {
        Self::AddAddress {
            device: device.to_owned(),
            address: Address { addr, prefix },
        }
    }

    /// The impacts of setting a kernel parameter.
    pub fn of_sysctl(key: &str, value: &str) -> Vec<Self> {
        let mut impacts = vec![Self::Configure];
        if KernelEffect::is_forwarding(key) {
            impacts.push(if value.trim() == "0" {
                Self::DisableForwarding
            } else {
                Self::EnableForwarding
            });
        }
        impacts
    }
}

/// A mount of a task on a manager that does not answer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StrandedData {
    /// The name of the service.
    pub service: String,
    /// The volume or folder.
    pub source: String,
    /// The address of the manager.
    pub manager: String,
}

/// The machine on which an operation runs.
#[derive(Clone)]
pub struct Site<'a> {
    pub(crate) name: NodeName,
    /// Its own facts, if it was examined.
    pub(crate) host: Option<&'a Host>,
    /// Its entry in the node list, if a manager was examined.
    pub(crate) node: Option<&'a Node>,
}

impl<'a> Site<'a> {
    /// Looks up a host and its node entry by name. An ambiguous name matches nothing.
    pub fn named(name: &NodeName, ctx: &CheckContext<'a>) -> Self {
        let host = only(ctx.snapshot.hosts.iter().filter(|host| host.name == *name));
        let mut nodes = ctx.snapshot.nodes.items().iter();
        let node = match host.and_then(Host::own_id) {
            Some(id) => nodes.find(|node| node.id == id),
            None => only(nodes.filter(|node| node.name == *name)),
        };
        Self {
            name: name.clone(),
            host,
            node,
        }
    }

    pub fn of_node(node: &'a Node, ctx: &CheckContext<'a>) -> Self {
        let host = ctx
            .snapshot
            .hosts
            .iter()
            .find(|host| host.own_id().as_ref() == Some(&node.id));
        Self {
            name: node.name.clone(),
            host,
            node: Some(node),
        }
    }

    /// The look that this machine needs, unless it was examined.
    pub(crate) fn missing_look(&self) -> Option<Look> {
        self.host.is_none().then(|| Look::Node(self.name.clone()))
    }

    /// Whether dockerd was seen to be down, so that a restart stops nothing.
    pub(crate) fn is_engine_down(&self) -> bool {
        let Some(host) = self.host else { return false };
        host.info.peek().is_none()
            && host
                .engine
                .peek()
                .is_some_and(|engine| engine.running().is_none())
    }

    pub(crate) fn is_manager(&self) -> bool {
        match self.node {
            Some(node) => node.manager.is_some(),
            None => self.host.is_some_and(|host| host.is_manager() == Ok(true)),
        }
    }
}
