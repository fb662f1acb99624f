//! Describes one node's part in a fix, and plans and applies it on this host.

use crate::after_restart;
use crate::api::{items, text};
use crate::context::FixContext;
use crate::decision::Approved;
use crate::error::{FixError, Result};
use crate::journal::{self, Outcome, failures};
use crate::ops::{Operation, PlannedOperations};
use crate::sequence::{FixDescription, FixRunner};
use crate::spec::diff::ServiceDiff;
use serde::{Deserialize, Serialize};
use std::net::IpAddr;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use swarm_collect::Secret;
use swarm_forecast::{Impact, Pin};
use swarm_model::Change;
use swarm_terminal::Console;

/// The changes that are asked of one node. They can be sent to it over ssh.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct NodeChanges {
    /// Whether this work only prevents the losses of the work that follows.
    pub(crate) is_safeguard: bool,
    /// The receipts of earlier work for the same fix on this node. They stay open until the whole fix is verified.
    pub(crate) earlier_receipts: Vec<String>,
    /// The constraints that keep restarted tasks on the nodes with their data.
    pub(crate) pins: Vec<Pin>,
    /// The key that unlocks this manager after its restart.
    pub(crate) unlock_key: Option<String>,
    /// The impacts of what the caller does around these operations. The forecast has to include them.
    pub(crate) further_impacts: Vec<Impact>,
    pub(crate) changes: Vec<Change>,
    pub(crate) rejoin: Option<Rejoin>,
    pub(crate) stack_edits: Vec<(PathBuf, ServiceDiff)>,
    pub(crate) inputs: Inputs,
}

impl NodeChanges {
    pub(crate) fn of(changes: Vec<Change>) -> Self {
        Self {
            changes,
            ..Self::default()
        }
    }
}

/// A worker leaves its swarm, and joins that of the manager who has moved.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Rejoin {
    /// The worker's old node ID.
    pub(crate) id: String,
    pub(crate) availability: String,
}

/// The secrets and options of a run that another node needs for its changes.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct Inputs {
    token: Option<String>,
    manager_addr: Option<String>,
    key: Option<String>,
    lost_addresses: Vec<String>,
    departed: Vec<IpAddr>,
    advertise_addr: Option<String>,
}

impl Inputs {
    /// Adds what these changes need. A node gets no secret for which it has no use.
    pub(crate) fn take_from(&mut self, context: &FixContext<'_>, changes: &[Change]) -> Result<()> {
        let text = |secret: &Option<Secret>| secret.as_ref().map(|secret| secret.0.clone());
        for change in changes {
            match change {
                Change::Join { .. } => {
                    self.token = text(&context.token);
                    self.manager_addr.clone_from(&context.manager_addr);
                }
                Change::Unlock => self.key = text(&context.key),
                Change::ForceNewCluster { .. } if !context.bundles_to_compare.is_empty() => {
                    let why =
                        "the bundles of --compare are on this host, so run the fix on the manager";
                    return Err(FixError::Refused(why.into()));
                }
                Change::ForceNewCluster { .. } => {
                    self.lost_addresses.clone_from(&context.lost_addresses);
                    self.departed.clone_from(&context.departed);
                    self.advertise_addr.clone_from(&context.advertise_addr);
                }
                _ => {}
            }
        }
        Ok(())
    }

    pub(crate) fn give_to(self, context: &mut FixContext<'_>) {
        context.token = self.token.map(Secret);
        context.manager_addr = self.manager_addr;
        context.key = self.key.map(Secret);
        context.lost_addresses = self.lost_addresses;
        context.departed = self.departed;
        context.advertise_addr = self.advertise_addr;
    }
}

impl From<Invitation> for Inputs {
    fn from(Invitation { token, manager }: Invitation) -> Self {
        Self {
            token: Some(token),
            manager_addr: Some(manager),
            ..Self::default()
        }
    }
}

/// What a node needs to join a swarm.
#[derive(Serialize, Deserialize)]
pub(crate) struct Invitation {
    pub(crate) token: String,
    /// The address of the leader.
    pub(crate) manager: String,
}

impl Invitation {
    /// Asks the engine of this manager.
    pub(crate) async fn of_this_swarm(as_manager: bool, context: &FixContext<'_>) -> Result<Self> {
        let nodes = context.get("/nodes").await?;
        let leader = items(&nodes).find(|node| node["ManagerStatus"]["Leader"] == true);
        let role = if as_manager { "Manager" } else { "Worker" };
        Ok(Self {
            manager: leader
                .map_or("", |node| text(&node["ManagerStatus"]["Addr"]))
                .to_owned(),
            token: text(&context.get("/swarm").await?["JoinTokens"][role]).to_owned(),
        })
    }
}

/// Does work on this host, whichever node has asked for it. The caller holds the lock on the receipts.
pub(crate) struct LocalExecutor<'a> {
    pub(crate) context: &'a FixContext<'a>,
    pub(crate) receipts: &'a Path,
    pub(crate) console: &'a Console,
}

impl LocalExecutor<'_> {
    /// Turns work into operations and checks their preconditions, without changing anything.
    pub(crate) async fn plan(&self, work: &NodeChanges) -> Result<PlannedOperations> {
        let context = self.context;
        self.ensure_no_interrupted_fix(&work.earlier_receipts)?;
        if let Some(key) = &work.unlock_key {
            after_restart::keep_unlock_key(key, context).await?;
        }

        let mut planned = PlannedOperations::with_pins(work.pins.clone());
        planned.further_impacts.clone_from(&work.further_impacts);
        for change in &work.changes {
            planned.add(change, context).await?;
        }
        if let Some(rejoin) = &work.rejoin {
            planned
                .rejoin(&rejoin.id, &rejoin.availability, context)
                .await?;
        }
        for (path, diff) in &work.stack_edits {
            planned.write_stack_file(path, diff, context)?;
        }
        planned.add_service_updates(context).await?;

        let changes_availability = planned
            .operations
            .iter()
            .any(|operation| matches!(operation, Operation::Availability(_)));
        if changes_availability {
            planned.notes.extend(self.earlier_pins()?);
        }
        planned.ensure_room(self.receipts, context)?;

        // The forecast has to say if the same change has failed recently.
        if let Some(receipt) = failures::recent_failure_of(&planned, self.receipts, context)? {
            planned.further_impacts.push(Impact::Repeat { receipt });
        }
        Ok(planned)
    }

    fn ensure_no_interrupted_fix(&self, own_receipts: &[String]) -> Result<()> {
        for (id, record) in journal::records(self.receipts, self.context.system)? {
            let is_open = record?.outcome.is_none();
            if is_open && !own_receipts.contains(&id) {
                return Err(FixError::Refused(format!(
                    "the fix {id} was interrupted; first run `swarm-doctor run --fix` on {}",
                    self.context.here
                )));
            }
        }
        Ok(())
    }

    /// A note on each pin of an earlier fix, because a pin may be why a service waits for a drained node.
    fn earlier_pins(&self) -> Result<Vec<String>> {
        let mut notes = Vec::new();
        for (id, record) in journal::records(self.receipts, self.context.system)? {
            for step in record?.steps {
                if step.state == journal::StepState::Applied
                    && let Operation::Service(edit) = &step.operation
                    && let Some(service) = edit.pinned_service()
                {
                    notes.push(format!(
                        "An earlier fix has pinned {service} to its data (receipt {id})."
                    ));
                }
            }
        }
        Ok(notes)
    }

    /// Applies a plan, and returns the ID of its receipt, which stays open for the verification.
    pub(crate) async fn apply(
        &self,
        planned: &Approved<PlannedOperations>,
        heading: FixDescription,
    ) -> Result<String> {
        match self.sequence().begin(heading, planned).await? {
            ControlFlow::Continue(id) => Ok(id),
            ControlFlow::Break(failed) => Err(FixError::Failed(format!(
                "{}. {}",
                failed.error,
                describe_outcome(&failed.id, failed.outcome)
            ))),
        }
    }

    pub(crate) fn sequence(&self) -> FixRunner<'_> {
        FixRunner::new(self.context, self.receipts, self.console)
    }
}

/// Says what has become of the receipt of a failed fix.
pub(crate) fn describe_outcome(id: &str, outcome: Option<Outcome>) -> String {
    match outcome {
        Some(outcome) => format!("{id} is {}", outcome.as_str()),
        None => format!(
            "{id} was applied and cannot be rolled back; run swarm-doctor run --fix to check it"
        ),
    }
}
