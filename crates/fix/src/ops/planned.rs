//! Turns the steps of a remedy into the operations that this host needs for them.

use super::service_plan::ServiceRequest;
use super::{
    Operation, address, engine, file, firewall, gateway_bridge, ingress, join, leave, module,
    new_cluster, nodes, sysctl, unit, unlock,
};
use crate::context::FixContext;
use crate::error::{FixError, Result};
use crate::lasting::RevertReason;
use crate::spec::diff::ServiceDiff;
use std::path::Path;
use swarm_forecast::{Impact, Pin};
use swarm_model::Step;

/// The operations of a plan, in order.
#[derive(Default)]
pub struct PlannedOperations {
    pub(crate) operations: Vec<Operation>,
    /// Notes that the user has to read before agreeing.
    pub(crate) notes: Vec<String>,
    /// The pins that no operation has made yet. A pin is a constraint that keeps a task on the node that has its data.
    pub(super) pins: Vec<Pin>,
    /// What the steps ask of services, until [`Self::add_service_updates`] has made operations of it.
    pub(super) service_requests: Vec<ServiceRequest>,
    /// Impacts for the forecast that belong to no single operation.
    pub(crate) further_impacts: Vec<Impact>,
    /// The changed settings of services.
    pub(crate) services: Vec<ServiceDiff>,
    /// The reasons why the operations do not last. Those for `services` are not included.
    pub(crate) expiries: Vec<RevertReason>,
    /// The changed lines of swarm configs.
    pub(super) other_diffs: Vec<String>,
}

impl PlannedOperations {
    /// The operations that these steps need on this host as it is now.
    pub(crate) async fn new(steps: &[Step], context: &FixContext<'_>) -> Result<Self> {
        let mut planned = Self::default();
        for step in steps {
            planned.add_step(step, context).await?;
        }
        planned.add_service_updates(context).await?;
        Ok(planned)
    }

    /// An empty plan. If it later edits a service that has one of these pins, the edit includes the pin.
    pub(crate) fn with_pins(pins: Vec<Pin>) -> Self {
        Self {
            pins,
            ..Self::default()
        }
    }

    /// Identifies the operations, with the state before and after each.
    pub(crate) fn digest(&self) -> String {
        swarm_os::sha256::of(serde_json::json!(self.operations).to_string())
    }

    /// Whether an operation starts dockerd, or restarts it.
    pub(crate) fn starts_engine(&self) -> bool {
        self.operations.iter().any(Operation::cycles_engine)
    }

    /// Whether the host is already as the steps want it.
    pub fn is_empty(&self) -> bool {
        self.operations.is_empty()
    }

    /// Whether the last operation has taken effect. It may replace what an earlier one did, as a start replaces a stop.
    ///
    /// # Errors
    /// If the host cannot be read.
    pub async fn has_taken_effect(&self, context: &FixContext<'_>) -> Result<bool> {
        match self.operations.last() {
            Some(last) => last.is_applied(context).await,
            None => Ok(true),
        }
    }

    /// Refuses if a copy of the swarm state would not fit among the receipts.
    pub(crate) fn ensure_room(&self, receipts: &Path, context: &FixContext<'_>) -> Result<()> {
        for operation in &self.operations {
            if let Operation::StateCopy(copy) = operation {
                context.system.ensure_room_for_copy(&copy.from, receipts)?;
            }
        }
        Ok(())
    }

    /// The changed lines of files and configs, with `context_lines` unchanged lines around them.
    pub(crate) fn diff(&self, context_lines: usize) -> Vec<String> {
        self.files()
            .flat_map(|edit| edit.diff(context_lines))
            .chain(self.other_diffs.clone())
            .collect()
    }

    /// One line for each changed setting of a service, and for each other operation.
    pub(crate) fn changes(&self) -> Vec<String> {
        let mut lines = Vec::new();
        for operation in &self.operations {
            let diff = match operation {
                Operation::Service(edit) => {
                    self.services.iter().find(|diff| diff.service == edit.name)
                }
                _ => None,
            };
            if let (Operation::Service(edit), Some(diff)) = (operation, diff)
                && diff.only_protects
                && diff.restarts
                && !diff.settings.is_empty()
            {
                lines.push(format!("replace the tasks of {}", edit.name));
            }
            match diff {
                // An edit that changes no setting only forces new tasks.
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

    pub(crate) fn files(&self) -> impl Iterator<Item = &file::FileEdit> {
        self.operations
            .iter()
            .filter_map(|operation| match operation {
                Operation::File(edit) => Some(edit),
                _ => None,
            })
    }

    /// Adds the operations for one step of a remedy.
    pub(crate) async fn add_step(&mut self, step: &Step, context: &FixContext<'_>) -> Result<()> {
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
            Step::RemoveLiveRestoreFlag { .. } => super::engine_flag::plan(self, context),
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
            } => self.request_update(service, changes, context).await,
            Step::CreateIngress { .. } => {
                self.push(Operation::IngressCreate(ingress::IngressCreate::default()));
                Ok(())
            }
            Step::CreateGatewayBridge { subnet, .. } => {
                gateway_bridge::plan(self, subnet, context).await
            }
            Step::RecreateIngress { subnet, .. } => ingress::plan(self, subnet, context).await,
            Step::ActivateNode { id, .. } => nodes::plan_activate(self, id, context).await,
            Step::RemoveNode { id, manager, .. } => nodes::plan_remove(self, id, *manager),
            Step::DemoteManager { id: Some(id), .. } => nodes::plan_demote(self, id),
            Step::Unlock { .. } => unlock::plan_unlock(self, context),
            Step::Leave { force, .. } => leave::plan_leave(self, *force, context).await,
            Step::Join {
                advertise, manager, ..
            } => {
                let availability = "active";
                join::plan_join(self, advertise.as_deref(), *manager, availability, context).await
            }
            Step::Init { advertise, .. } => join::plan_init(self, advertise, context).await,
            Step::ForceNewCluster { .. } => new_cluster::plan(self, context).await,
            Step::RenewCertificate { .. } => new_cluster::plan_renewal(self, context).await,
            // A step for the user can come with repairs, which are the changes that a fix can make in the user's place.
            Step::Manual(_) | Step::Alternative(_) if !step.repairs().is_empty() => {
                for repair in step.repairs() {
                    self.add_repair(&repair, context).await?;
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

    pub(super) fn push(&mut self, operation: Operation) {
        self.operations.push(operation);
    }
}
