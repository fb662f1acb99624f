//! The operations of a fix. Each has a file that plans it and implements [`Procedure`] for it.

mod address;
mod attachment;
mod before_undo;
mod boot_address;
mod boot_rules;
mod config;
mod container;
mod daemon_json;
pub(crate) mod engine;
mod engine_flag;
mod file;
mod firewall;
mod firewall_program;
mod folder;
mod gateway_bridge;
mod gossip;
mod impacts;
mod ingress;
mod join;
mod json;
mod leave;
mod lost_managers;
mod membership;
mod mesh_ports;
mod module;
mod network;
mod new_cluster;
mod nft;
mod node_label;
mod nodes;
mod of_change;
mod opening;
mod planned;
mod raft_compare;
mod restore;
mod restored_swarm;
mod revival;
mod rollout;
mod rule_store;
mod saved;
mod service;
mod service_plan;
mod state_copy;
mod sysctl;
mod unit;
mod unlock;
mod unversioned;

pub(super) use address::is_held_by_other_host;
pub(super) use before_undo::{check_undo, undo_notes};
pub(super) use engine::{start as start_engine, stop as stop_engine};
pub(super) use new_cluster::settle as settle_new_cluster;
pub use planned::PlannedOperations;
pub(super) use revival::RestorePlanner;
pub(super) use state_copy::STATE_COPY_DIR;
pub(super) use unversioned::Unversioned;

use crate::context::FixContext;
use crate::error::Result;
use serde::{Deserialize, Serialize};
use std::path::Path;
use std::time::Duration;
use swarm_options::Level;

/// How an operation is rolled back.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Reversal {
    /// [`Procedure::revert`] does it.
    Revert,
    /// [`Procedure::revert`] does it once all others are rolled back.
    RevertLast,
    /// Nothing has to be rolled back.
    Unneeded,
    /// The operation is final once it has taken effect, for this reason. [`Procedure::revert`] is called only if it has not.
    Impossible(&'static str),
}

/// One change of the host or of the swarm.
pub(super) trait Procedure {
    /// Says exactly what is run or changed.
    fn describe(&self) -> String;

    fn describe_revert(&self) -> String;

    /// The risk of applying or reverting the change.
    fn level(&self) -> Level;

    fn reversal(&self) -> Reversal {
        Reversal::Revert
    }

    /// How long the effect may take to show.
    fn settles_within(&self) -> Duration;

    /// Whether the change needs an engine that answers.
    fn needs_engine(&self) -> bool {
        false
    }

    /// Saves the old state beside the journal.
    fn save(&mut self, _receipt_dir: &Path, _context: &FixContext<'_>) -> Result<()> {
        Ok(())
    }

    async fn apply(&self, receipt_dir: &Path, context: &FixContext<'_>) -> Result<()>;

    /// Whether the system is in the state that the change aims at.
    async fn is_applied(&self, context: &FixContext<'_>) -> Result<bool>;

    /// Reverts the change as far as it was applied. Calling it again changes nothing.
    async fn revert(&self, receipt_dir: &Path, context: &FixContext<'_>) -> Result<()>;
}

/// Defines [`Operation`], which forwards each method of [`Procedure`] to its variant.
macro_rules! operations {
    ($($kind:ident($type:ty)),+ $(,)?) => {
        /// One operation, as it is planned and as the journal records it.
        #[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
        #[serde(tag = "kind", rename_all = "kebab-case")]
        pub(super) enum Operation {
            $(
                #[doc = concat!("See [`", stringify!($type), "`].")]
                $kind($type)
            ),+
        }

        impl Operation {
            pub(super) fn describe(&self) -> String {
                match self { $(Self::$kind(change) => change.describe()),+ }
            }

            pub(super) fn describe_revert(&self) -> String {
                match self { $(Self::$kind(change) => change.describe_revert()),+ }
            }

            pub(super) fn level(&self) -> Level {
                match self { $(Self::$kind(change) => change.level()),+ }
            }

            pub(super) fn reversal(&self) -> Reversal {
                match self { $(Self::$kind(change) => change.reversal()),+ }
            }

            pub(super) fn settles_within(&self) -> Duration {
                match self { $(Self::$kind(change) => change.settles_within()),+ }
            }

            pub(super) fn needs_engine(&self) -> bool {
                match self { $(Self::$kind(change) => change.needs_engine()),+ }
            }

            pub(super) fn save(&mut self, receipt_dir: &Path, context: &FixContext<'_>) -> Result<()> {
                match self { $(Self::$kind(change) => change.save(receipt_dir, context)),+ }
            }

            pub(super) async fn apply(&self, receipt_dir: &Path, context: &FixContext<'_>) -> Result<()> {
                match self { $(Self::$kind(change) => change.apply(receipt_dir, context).await),+ }
            }

            pub(super) async fn is_applied(&self, context: &FixContext<'_>) -> Result<bool> {
                match self { $(Self::$kind(change) => change.is_applied(context).await),+ }
            }

            pub(super) async fn revert(&self, receipt_dir: &Path, context: &FixContext<'_>) -> Result<()> {
                match self { $(Self::$kind(change) => change.revert(receipt_dir, context).await),+ }
            }
        }
    };
}

operations! {
    File(file::FileEdit),
    Sysctl(sysctl::SysctlEdit),
    Module(module::ModuleLoad),
    Firewall(firewall::FirewallEdit),
    Engine(engine::EngineAction),
    Unit(unit::UnitChange),
    Address(address::AddressAdd),
    ProfileAddress(boot_address::ProfileAddress),
    Service(service::ServiceEdit),
    Config(config::ConfigSwap),
    Container(container::ContainerStart),
    Attachment(attachment::Attachment),
    Folder(folder::FolderCreate),
    NodeLabel(node_label::NodeLabel),
    MeshPorts(mesh_ports::MeshPorts),
    GatewayBridge(gateway_bridge::GatewayBridge),
    NetworkRemove(network::NetworkRemove),
    IngressRemove(ingress::IngressRemove),
    IngressCreate(ingress::IngressCreate),
    Availability(nodes::Availability),
    NodeRemove(nodes::NodeRemove),
    Demote(nodes::Demote),
    Unlock(unlock::Unlock),
    StateCopy(state_copy::StateCopy),
    Forget(leave::Forget),
    Leave(leave::Leave),
    Join(join::Join),
    Init(join::Init),
    NewCluster(new_cluster::NewCluster),
    StateInstall(restore::StateInstall),
    Revive(restore::Revive),
    Unversioned(Unversioned),
}

impl Operation {
    /// Whether applying or reverting it may stop dockerd, and plain containers with it.
    pub(super) fn may_stop_engine(&self) -> bool {
        // Leaving restarts dockerd if it hangs, and an operation from an old journal may restore the swarm state.
        self.cycles_engine() || matches!(self, Self::Leave(_) | Self::Unversioned(_))
    }

    /// What is still not as it was before the operation, although it is reverted.
    pub(super) async fn remains_after_revert(
        &self,
        is_undo: bool,
        context: &FixContext<'_>,
    ) -> Result<Option<String>> {
        match self {
            Self::Service(edit) => edit.remains_after_revert(context).await,
            // An undo has said that it unloads only a module that is not in use.
            Self::Module(load) if !is_undo && load.is_applied(context).await? => Ok(Some(format!(
                "the kernel module {} stays loaded, because it is in use",
                load.name
            ))),
            _ => Ok(None),
        }
    }

    /// What applying or reverting it may wait long for.
    pub(super) fn awaited(&self) -> Option<String> {
        Some(match self {
            Self::Service(service::ServiceEdit { name, .. })
            | Self::MeshPorts(mesh_ports::MeshPorts { name, .. }) => {
                format!("the new tasks of {name}")
            }
            Self::IngressRemove(_) | Self::IngressCreate(_) => {
                "the nodes to release the old network".into()
            }
            Self::NewCluster(_) | Self::Revive(_) => "a leader".into(),
            Self::Leave(_) => "dockerd to leave the swarm".into(),
            Self::Join(_) => "the manager to accept this node".into(),
            Self::Engine(_) => "dockerd to answer".into(),
            _ => return None,
        })
    }

    /// Whether the operation has given the manager an address that its workers do not know.
    pub(super) fn is_move(&self) -> bool {
        matches!(self, Self::Revive(revive) if revive.moved)
    }

    /// Whether the operation stops or starts dockerd or its swarm component, so that the tasks of this node have to start again.
    pub(super) fn cycles_engine(&self) -> bool {
        match self {
            Self::Engine(action) => action.runs_a_command(),
            Self::NewCluster(_) => true,
            _ => false,
        }
    }
}

fn to_argv(words: &[&str]) -> Vec<String> {
    words.iter().map(|word| (*word).to_owned()).collect()
}

/// Formats a command as it would be typed in a shell.
fn command_line(argv: &[String]) -> String {
    let words: Vec<_> = argv
        .iter()
        .map(|word| swarm_model::shell_quote(word))
        .collect();
    words.join(" ")
}
