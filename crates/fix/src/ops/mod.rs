//! The operations of a fix: one file each, with how it is planned, shown, applied, checked and reverted.

mod address;
mod aftermath;
mod attachment;
mod before_undo;
mod boot_address;
mod boot_rules;
mod config;
mod container;
mod daemon_json;
mod engine;
mod file;
mod firewall;
mod folder;
mod gateway_bridge;
mod gossip;
mod impacts;
mod ingress;
mod json;
mod lost_managers;
mod membership;
mod mesh_ports;
mod module;
mod new_cluster;
mod node_label;
mod nodes;
mod opening;
mod raft_compare;
mod repairs;
mod restore;
mod restored_swarm;
mod revival;
mod saved;
mod service;
mod sysctl;
mod unit;
mod unversioned;

pub(super) use aftermath::show_aftermath;
pub(super) use before_undo::{check_undo, undo_notes};
pub(super) use engine::{start as start_engine, stop as stop_engine};
pub(super) use membership::{COPY, TASKS};
pub(super) use new_cluster::settle as settle_new_cluster;
pub(super) use revival::Revival;
pub(super) use unversioned::Unversioned;

use super::error::{FixError, Result};
use super::journal::Receipt;
use super::lasting::Expiry;
use super::{FixContext, Level};
use crate::spec::diff::ServiceDiff;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::path::{Path, PathBuf};
use std::time::Duration;
use swarm_checks::forecast::{Impact, Pin};
use swarm_model::Step;

/// How an operation is rolled back.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Reversal {
    /// [`Change::revert`] does it.
    Revert,
    /// [`Change::revert`] does it once all others are rolled back.
    RevertLast,
    /// Nothing has to be rolled back.
    Unneeded,
    /// It cannot be rolled back once it took effect, and why. [`Change::revert`] is called only where it did not.
    Impossible(&'static str),
}

/// One change of the host or of the swarm.
pub(super) trait Change {
    /// What is run, exactly.
    fn describe(&self) -> String;
    /// What reverting it does.
    fn describe_revert(&self) -> String;
    /// How much applying or reverting it may affect.
    fn level(&self) -> Level;
    /// How it is rolled back.
    fn reversal(&self) -> Reversal {
        Reversal::Revert
    }
    /// How long its effect may take to show.
    fn settles_within(&self) -> Duration;
    /// Whether it needs an engine that answers.
    fn needs_engine(&self) -> bool {
        false
    }
    /// Saves the state that it replaces beside the journal.
    fn save(&mut self, _receipt: &Receipt<'_>, _context: &FixContext<'_>) -> Result<()> {
        Ok(())
    }
    /// Applies it. `saved` is the directory of the receipt.
    async fn apply(&self, saved: &Path, context: &FixContext<'_>) -> Result<()>;
    /// Whether the system is in the state that it is for.
    async fn is_applied(&self, context: &FixContext<'_>) -> Result<bool>;
    /// Reverts it as far as it was applied; a second time changes nothing.
    async fn revert(&self, saved: &Path, context: &FixContext<'_>) -> Result<()>;
}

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

            pub(super) fn save(&mut self, receipt: &Receipt<'_>, context: &FixContext<'_>) -> Result<()> {
                match self { $(Self::$kind(change) => change.save(receipt, context)),+ }
            }

            pub(super) async fn apply(&self, saved: &Path, context: &FixContext<'_>) -> Result<()> {
                match self { $(Self::$kind(change) => change.apply(saved, context).await),+ }
            }

            pub(super) async fn is_applied(&self, context: &FixContext<'_>) -> Result<bool> {
                match self { $(Self::$kind(change) => change.is_applied(context).await),+ }
            }

            pub(super) async fn revert(&self, saved: &Path, context: &FixContext<'_>) -> Result<()> {
                match self { $(Self::$kind(change) => change.revert(saved, context).await),+ }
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
    IngressRemove(ingress::IngressRemove),
    IngressCreate(ingress::IngressCreate),
    Availability(nodes::Availability),
    NodeRemove(nodes::NodeRemove),
    Demote(nodes::Demote),
    Unlock(membership::Unlock),
    StateCopy(membership::StateCopy),
    Forget(membership::Forget),
    Leave(membership::Leave),
    Join(membership::Join),
    Init(membership::Init),
    NewCluster(new_cluster::NewCluster),
    StateInstall(restore::StateInstall),
    Revive(restore::Revive),
    Unversioned(Unversioned),
}

impl Operation {
    /// Whether applying or reverting it may stop dockerd, and plain containers with it.
    pub(super) fn may_stop_engine(&self) -> bool {
        self.cycles_engine() || matches!(self, Self::Leave(_) | Self::Unversioned(_))
    }

    /// Whether it has given the manager an address that its workers do not know.
    pub(super) fn is_move(&self) -> bool {
        matches!(self, Self::Revive(revive) if revive.moved)
    }

    /// Whether it stops or starts dockerd or its swarm component, so that the tasks of this node have to start again.
    pub(super) fn cycles_engine(&self) -> bool {
        match self {
            Self::Engine(action) => action.runs_a_command(),
            Self::NewCluster(_) => true,
            _ => false,
        }
    }
}

/// The operations of a plan, in order.
#[derive(Default)]
pub struct Planned {
    pub(super) operations: Vec<Operation>,
    /// What a person has to know before they are allowed.
    pub(super) notes: Vec<String>,
    /// The pins that no operation has made yet.
    pins: Vec<Pin>,
    /// What the forecast has to know beyond the operations.
    pub(super) further_impacts: Vec<Impact>,
    /// What they change in services.
    pub(super) services: Vec<ServiceDiff>,
    /// Why they do not last, apart from those changes.
    pub(super) expiries: Vec<Expiry>,
    /// The changed lines of what is no file.
    other_diffs: Vec<String>,
}

impl Planned {
    /// The operations that these steps need on this host as it is now.
    pub(super) async fn new(steps: &[Step], context: &FixContext<'_>) -> Result<Self> {
        let mut planned = Self::default();
        for step in steps {
            planned.step(step, context).await?;
        }
        Ok(planned)
    }

    /// An empty plan. An edit of one of these services takes its pin along.
    pub(super) fn with_pins(pins: Vec<Pin>) -> Self {
        Self {
            pins,
            ..Self::default()
        }
    }

    /// Pins the services that no edit has pinned, before any other operation stops their tasks.
    pub(super) async fn put_other_pins_first(&mut self, context: &FixContext<'_>) -> Result<()> {
        let later = std::mem::take(&mut self.operations);
        for pin in self.pins.clone() {
            service::plan(self, &pin.service, &[], context).await?;
        }
        self.operations.extend(later);
        Ok(())
    }

    /// Identifies the operations, with the state before and after each.
    pub(super) fn digest(&self) -> String {
        swarm_os::sha256::of(serde_json::json!(self.operations).to_string())
    }

    /// Whether the host is already as the steps want it.
    pub fn is_empty(&self) -> bool {
        self.operations.is_empty()
    }

    /// Whether the last operation has taken effect. It may replace what an earlier one did, as a start replaces a stop.
    ///
    /// # Errors
    /// Where the host cannot be read.
    pub async fn has_taken_effect(&self, context: &FixContext<'_>) -> Result<bool> {
        match self.operations.last() {
            Some(last) => last.is_applied(context).await,
            None => Ok(true),
        }
    }

    /// Refuses if a copy of the swarm state would not fit among the receipts.
    pub(super) fn ensure_room(&self, receipts: &Path, context: &FixContext<'_>) -> Result<()> {
        for operation in &self.operations {
            if let Operation::StateCopy(copy) = operation {
                context.system.ensure_room_for_copy(&copy.from, receipts)?;
            }
        }
        Ok(())
    }

    /// The changed lines of files and configs, with so many unchanged ones around them.
    pub(super) fn diff(&self, around: usize) -> Vec<String> {
        self.files()
            .flat_map(|edit| edit.diff(around))
            .chain(self.other_diffs.clone())
            .collect()
    }

    /// One line for each changed setting of a service, and for each other operation.
    pub(super) fn changes(&self) -> Vec<String> {
        let mut lines = Vec::new();
        for operation in &self.operations {
            let is_its = |diff: &&ServiceDiff| matches!(operation, Operation::Service(edit) if edit.name == diff.service);
            match self.services.iter().find(is_its) {
                Some(diff) if diff.settings.is_empty() => {
                    lines.push(format!("replace the tasks of {}", diff.service))
                }
                Some(diff) => lines.extend(
                    diff.settings
                        .iter()
                        .map(|setting| format!("{} {setting}", diff.service)),
                ),
                None => lines.push(operation.describe()),
            }
        }
        lines
    }

    /// The changes of files among them.
    pub(super) fn files(&self) -> impl Iterator<Item = &file::FileEdit> {
        self.operations
            .iter()
            .filter_map(|operation| match operation {
                Operation::File(edit) => Some(edit),
                _ => None,
            })
    }

    pub(super) async fn step(&mut self, step: &Step, context: &FixContext<'_>) -> Result<()> {
        match step {
            Step::EditJson {
                file,
                pointer,
                to,
                rejected,
                ..
            } => file::plan_edit(
                self,
                Path::new(file),
                pointer,
                to.as_deref(),
                *rejected,
                context,
            ),
            Step::RepairJson { file, repairs, .. } => {
                file::plan_repair(self, Path::new(file), repairs, context)
            }
            Step::SetSysctl { key, to, .. } => sysctl::plan(self, key, to, context),
            Step::LoadModule { module, .. } => module::plan(self, module, context),
            Step::ChangeFirewall { changes, .. } => firewall::plan(self, changes, context),
            Step::ReloadEngine { .. } => engine::plan(self, engine::Action::Reload, context),
            Step::StartEngine { .. } => engine::plan(self, engine::Action::Start, context),
            Step::RestartEngine { .. } => engine::plan(self, engine::Action::Restart, context),
            Step::StartUnit { unit, .. } => unit::plan(self, unit::Action::Start, unit, context),
            Step::EnableUnit { unit, .. } => unit::plan(self, unit::Action::Enable, unit, context),
            Step::AddAddress {
                device,
                addr,
                prefix,
                as_source,
                ..
            } => {
                let add = address::AddressAdd {
                    device: device.clone(),
                    addr: *addr,
                    prefix: *prefix,
                    as_source: *as_source,
                };
                address::plan(self, add, context).await
            }
            Step::UpdateService {
                service, changes, ..
            } => service::plan(self, service, changes, context).await,
            Step::CreateIngress { .. } => {
                self.operations
                    .push(Operation::IngressCreate(ingress::IngressCreate::default()));
                Ok(())
            }
            Step::CreateGatewayBridge { subnet, .. } => {
                gateway_bridge::plan(self, subnet, context).await
            }
            Step::RecreateIngress { subnet, .. } => ingress::plan(self, subnet, context).await,
            Step::ActivateNode { id, .. } => nodes::plan_activate(self, id, context).await,
            Step::RemoveNode { id, manager, .. } => nodes::plan_remove(self, id, *manager),
            Step::DemoteManager { id: Some(id), .. } => nodes::plan_demote(self, id),
            Step::Unlock { .. } => membership::plan_unlock(self, context),
            Step::Leave { force, .. } => membership::plan_leave(self, *force, context).await,
            Step::Join {
                advertise, manager, ..
            } => {
                membership::plan_join(self, advertise.as_deref(), *manager, "active", context).await
            }
            Step::Init { advertise, .. } => membership::plan_init(self, advertise, context).await,
            Step::ForceNewCluster { .. } => new_cluster::plan(self, context).await,
            Step::RenewCertificate { .. } => new_cluster::plan_renewal(self, context).await,
            Step::Manual(_) | Step::Alternative(_) if !step.repairs().is_empty() => {
                for repair in step.repairs() {
                    self.repair(&repair, context).await?;
                }
                Ok(())
            }
            Step::DemoteManager { id: None, .. }
            | Step::Manual { .. }
            | Step::Alternative { .. } => Err(FixError::Refused(format!(
                "only a person can do this: {}",
                step.text()
            ))),
        }
    }

    fn push(&mut self, operation: Operation) {
        self.operations.push(operation);
    }
}

/// Where an engine stores its swarm state.
pub(super) fn swarm_state(info: &Value) -> PathBuf {
    Path::new(info["DockerRootDir"].as_str().unwrap_or("/var/lib/docker")).join("swarm")
}

/// An id or a name as part of a path of the API: it must not lead to another path.
pub(super) fn path_segment(id: &str) -> Result<&str> {
    let fits = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
    if !id.is_empty() && !id.starts_with('.') && id.bytes().all(fits) {
        Ok(id)
    } else {
        Err(FixError::Refused(format!(
            "{id:?} is not a valid id or name"
        )))
    }
}

/// A string of an answer; empty where it is none.
pub(super) fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

/// The items of an answer; none where it is no list.
pub(super) fn items(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}
