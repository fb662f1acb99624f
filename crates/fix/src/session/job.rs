//! A job is the part of a fix that one node applies and records in one receipt (its journal for a rollback).
//! The node is either this host or reached over ssh.

use super::{Mode, ReachableNode, Session};
use crate::after_new_cluster::show_advice;
use crate::backup::relocate;
use crate::context::FixContext;
use crate::decision::Approval;
use crate::error::{Expected, Result};
use crate::journal::Outcome;
use crate::node_changes::NodeChanges;
use crate::ops::PlannedOperations;
use crate::order::Order;
use crate::preview::{Preview, Undo};
use crate::restart;
use crate::run;
use crate::sequence::FixDescription;
use std::path::Path;
use swarm_examine::fleet::Reach;
use swarm_facts::NodeName;
use swarm_model::Change;
use swarm_model::Step;
use swarm_model::remedy::Relocation;
use swarm_terminal::MessageKind;

pub(crate) struct Job {
    pub(crate) node: NodeName,
    reach: Reach,
    pub(crate) work: NodeChanges,
    /// The manual steps before this job.
    pub(crate) steps_before: Vec<Step>,
    pub(crate) preview: Preview,
    /// The operations behind the preview, if the job is on this host. A remote node plans its own again when it applies the
    /// job, and compares their digest with that of the preview.
    pub(crate) planned: PlannedOperations,
    /// The ID of its receipt, once it is applied.
    pub(crate) receipt: Option<String>,
}

impl Job {
    pub(crate) fn new((node, reach): ReachableNode, work: NodeChanges) -> Self {
        Self {
            node,
            reach,
            work,
            steps_before: Vec::new(),
            preview: Preview::default(),
            planned: PlannedOperations::default(),
            receipt: None,
        }
    }

    /// Whether the job runs on this node. This host and a host behind ssh are different nodes, even if they share a name.
    pub(crate) fn is_at(&self, (node, reach): &ReachableNode) -> bool {
        let is_local = |reach: &Reach| matches!(reach, Reach::Here);
        self.node == *node && is_local(&self.reach) == is_local(reach)
    }

    pub(crate) async fn prepare(
        &mut self,
        session: &Session<'_>,
        context: &FixContext<'_>,
    ) -> Result<()> {
        self.preview = match &self.reach {
            Reach::Here => {
                self.planned = session.plan_here(&self.work, context).await?;
                Preview::new(&self.planned, context).await?
            }
            Reach::Ssh(login) => {
                self.work.inputs.take_from(context, &self.work.changes)?;
                Order::Preview(self.work.clone()).send(login).await?
            }
        };
        Ok(())
    }

    pub(crate) async fn apply(
        &mut self,
        heading: FixDescription,
        clearance: &Approval,
        session: &Session<'_>,
        context: &FixContext<'_>,
    ) -> Result<()> {
        // A recording cannot be changed, so it switches to the facts that were recorded after the repair.
        if let Mode::Recorded(replay) = session.mode {
            for operation in &self.planned.operations {
                run::announce(operation, session.console);
            }
            replay.skip_to_after_repair();
            return Ok(());
        }

        self.receipt = Some(match &self.reach {
            Reach::Here => {
                let cleared = clearance.admit(std::mem::take(&mut self.planned))?;
                session.executor(context)?.apply(&cleared, heading).await?
            }
            Reach::Ssh(login) => {
                session.console.say(
                    MessageKind::Plain,
                    &format!("... applying it on {}", self.node),
                );
                let duty = format!("roll the fix back on {}", self.node);
                context.interrupts.add_duty(duty);
                Order::Apply {
                    work: self.work.clone(),
                    digest: self.preview.digest.clone(),
                    clearance: clearance.clone(),
                    heading: Box::new(heading),
                }
                .send(login)
                .await?
            }
        });
        Ok(())
    }

    /// Moves the swarm of this job's manager to another address. The backup stays on that node.
    pub(crate) async fn relocate(
        self,
        relocation: &Relocation,
        backup: &Path,
        clearance: &Approval,
        session: &Session<'_>,
        context: &FixContext<'_>,
    ) -> Expected<()> {
        let (addresses, backup) = ([relocation.old, relocation.new], backup.to_owned());
        match self.reach {
            Reach::Here => {
                let cleared = clearance.admit(self.planned)?;
                let (source, fixing) = (&session.run_options.source, session.fix_options);
                relocate(
                    addresses,
                    &cleared,
                    backup,
                    source,
                    fixing,
                    context,
                    session.console,
                )
                .await
            }
            Reach::Ssh(login) => {
                let doing = format!("... moving the swarm on {}", self.node);
                session.console.say(MessageKind::Plain, &doing);
                let order = Order::Move {
                    work: self.work,
                    clearance: clearance.clone(),
                    addresses,
                    backup,
                };
                Ok(order.send(&login).await?)
            }
        }
    }

    /// Closes the receipt, or rolls it back. `None` if the receipt stays open, or there is none.
    pub(crate) async fn close(
        &self,
        verified: Result<Outcome>,
        session: &Session<'_>,
        context: &FixContext<'_>,
    ) -> Result<Option<Outcome>> {
        let Some(id) = &self.receipt else {
            return Ok(None);
        };
        match &self.reach {
            Reach::Here => {
                session
                    .executor(context)?
                    .sequence()
                    .close(id, verified)
                    .await
            }
            Reach::Ssh(login) => {
                let is_interrupted = context.interrupts.caught().is_some();
                let order = Order::Close {
                    receipt: id.clone(),
                    outcome: verified.ok(),
                    is_interrupted,
                };
                let closed = order.send(login).await?;
                let mut changes = self.work.changes.iter();
                if changes.any(|change| matches!(change, Change::ForceNewCluster { .. })) {
                    let receipt = id.clone();
                    show_advice(
                        Order::WayBack { receipt }.send(login).await,
                        session.console,
                    );
                }
                Ok(closed)
            }
        }
    }

    /// The plain containers on the job's node that have finished their work after `since`.
    pub(crate) async fn finished_containers(
        &self,
        since: swarm_facts::Timestamp,
        context: &FixContext<'_>,
    ) -> Result<Vec<String>> {
        match &self.reach {
            Reach::Here => restart::finished_containers(since, context).await,
            Reach::Ssh(login) => Order::FinishedContainers(since).send(login).await,
        }
    }

    pub(crate) fn how_to_undo(&self, session: &Session<'_>) -> Option<String> {
        let id = self.receipt.as_ref()?;
        Some(match (self.preview.undo, &self.reach) {
            (Undo::Unneeded, _) => format!("Nothing to undo (receipt {id})."),
            (Undo::Impossible, _) => format!("It cannot be undone (receipt {id})."),
            (Undo::Possible, Reach::Here) => {
                format!("Undo: {}", session.fix_options.receipts.undo_command(id))
            }
            (Undo::Possible, Reach::Ssh(_)) => {
                format!("Undo on {}: swarm-doctor undo {id}", self.node)
            }
        })
    }
}
