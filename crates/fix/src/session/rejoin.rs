//! Lets one worker leave and join again after its manager has moved to another address.
//!
//! The worker gets a new entry in the node list. Safeguards, which are extra jobs that prevent a forecast loss, hand its labels
//! and the constraints that name its ID over to that entry.

use super::moved::SCRIPT_HINT;
use super::secrets::invitation_from;
use super::{Job, ReachableNode, Session, Swarm};
use crate::comparison::StateBeforeFix;
use crate::context::FixContext;
use crate::decision::{Approval, ConsentTerms, PlanForecast, Purpose};
use crate::error::{FixError, Result};
use crate::journal::Outcome;
use crate::lasting::RevertReason;
use crate::node_changes::{Inputs, NodeChanges, Rejoin};
use crate::permission::ask_at_terminal;
use crate::sequence::{FixDescription, ShownChanges};
use crate::show;
use crate::waiting::PollTimer;
use std::time::Duration;
use swarm_facts::NodeName;
use swarm_facts::swarm::{Node, NodeState};
use swarm_forecast::Impact;
use swarm_model::tasks::local_data::rejoined_entry;
use swarm_model::{Change, CheckContext, Step};
use swarm_options::Level;
use swarm_terminal::MessageKind;

/// How long the managers may take to notice that a node has left or joined.
const TURN_TIMEOUT: Duration = Duration::from_secs(60);

impl Session<'_> {
    pub(super) async fn rejoin(
        &self,
        old: &Node,
        manager: &ReachableNode,
        check: &str,
        swarm: &Swarm,
        context: &mut FixContext<'_>,
    ) -> Result<StateBeforeFix> {
        let title = format!("Let {} join again", old.name);
        let mut comparison = StateBeforeFix::default();

        // An earlier run may have been interrupted after the join, before it removed the old entry.
        let has_joined = rejoined_entry(old, &CheckContext::new(&swarm.snapshot)).is_some();
        if !has_joined && let Some(place) = swarm.find(&(&old.name).into()) {
            self.console.say(
                MessageKind::Plain,
                &format!("... {} leaves and joins again", old.name),
            );
            let inputs = Inputs::from(invitation_from(manager, false, context).await?);
            // This host may be the worker.
            inputs.clone().give_to(context);
            let work = NodeChanges {
                further_impacts: vec![Impact::HandOver],
                rejoin: Some(Rejoin {
                    id: old.id.to_string(),
                    availability: old.availability.to_string(),
                }),
                inputs,
                ..NodeChanges::default()
            };
            let job = Job::new(place.clone(), work);
            comparison = self.carry_out(job, check, &title, swarm, context).await?;
        }

        let removal = Change::RemoveNode {
            id: old.id.to_string(),
            manager: false,
            waits: true,
        };
        let steps = [Step::new(&manager.0, removal.clone())];
        if !self.wait_for_turn(&steps, context).await? {
            let why = "it has joined, but the manager does not list it as Ready";
            return Err(FixError::Failed(why.into()));
        }

        // The safeguards of the removal move the labels and the constraints to the new entry.
        let job = Job::new(manager.clone(), NodeChanges::of(vec![removal]));
        self.carry_out(job, check, &title, swarm, context).await?;
        Ok(comparison)
    }

    /// Waits until the node list shows what these steps rely on. Returns whether it does.
    pub(crate) async fn wait_for_turn(
        &self,
        steps: &[Step],
        context: &FixContext<'_>,
    ) -> Result<bool> {
        let deadline = context.system.uptime() + TURN_TIMEOUT;
        let mut waiting = PollTimer::begin(context, self.console);
        while context.system.uptime() < deadline {
            let facts = self.survey(context).await?;
            let why = match facts.nodes.peek() {
                Some(nodes) => steps.iter().find_map(|step| awaited(step, nodes)),
                None => Some("no manager lists the nodes".into()),
            };
            let Some(why) = why else {
                return Ok(true);
            };
            waiting.pause(Duration::from_millis(500), &why).await?;
        }
        Ok(false)
    }

    /// Applies a part of a move. The user has agreed to the move, so only a further loss needs an answer.
    async fn carry_out(
        &self,
        job: Job,
        check: &str,
        title: &str,
        swarm: &Swarm,
        context: &FixContext<'_>,
    ) -> Result<StateBeforeFix> {
        let node = job.node.clone();
        let mut jobs = vec![job];
        let facts = self
            .prepare_with_safeguards(&mut jobs, swarm, context)
            .await?;
        let assessment =
            PlanForecast::of_jobs(&jobs, &facts).assess(&Purpose::LaterPart(Level::Disruptive));
        show::forecast(self.console, assessment.forecast());
        self.show_safeguards(&jobs);

        let ask = async |name: Option<&str>| self.confirm_loss(&node, name, context).await;
        let terms = ConsentTerms {
            is_asked_for: true,
            ..ConsentTerms::new(self.permission, check, context)
        };
        let clearance = assessment.decide(&terms, ask).await?;

        for job in &mut jobs {
            self.apply_and_close(job, check, title, &clearance, context)
                .await?;
        }
        Ok(StateBeforeFix::of_jobs(&jobs, facts, clearance.accepted()))
    }

    /// Asks the user to accept a loss by typing the `name` of the object at risk. `None` means that no loss is forecast.
    async fn confirm_loss(
        &self,
        node: &NodeName,
        name: Option<&str>,
        context: &FixContext<'_>,
    ) -> Result<()> {
        if name.is_none() {
            return Ok(());
        }
        ask_at_terminal(
            "Go on with the move",
            node,
            name,
            SCRIPT_HINT,
            context,
            self.console,
        )
        .await
    }

    pub(super) fn show_safeguards(&self, jobs: &[Job]) {
        for preview in jobs
            .iter()
            .filter(|job| job.work.is_safeguard)
            .map(|job| &job.preview)
        {
            self.console.lines(&preview.changes);
            for note in &preview.notes {
                self.console.say(MessageKind::Plain, note);
            }
            show::to_make_it_last(
                self.console,
                &Vec::from_iter(preview.services.iter().filter_map(RevertReason::of_service)),
            );
        }
    }

    /// Applies a job and closes its receipt without verifying it. A finished part of a move is never rolled back, because the
    /// swarm did not work before the move.
    pub(super) async fn apply_and_close(
        &self,
        job: &mut Job,
        check: &str,
        title: &str,
        clearance: &Approval,
        context: &FixContext<'_>,
    ) -> Result<()> {
        let shown = ShownChanges {
            changes: job.preview.changes.clone(),
            ..ShownChanges::default()
        };
        let heading = FixDescription {
            check: check.to_owned(),
            title: title.to_owned(),
            subject: job.node.to_string(),
            is_shared: true,
            shown,
        };

        job.apply(heading, clearance, self, context).await?;
        job.close(Ok(Outcome::DoneHere), self, context).await?;
        self.interrupts.clear_duties();
        Ok(())
    }
}

/// What the node list has yet to show before this step.
fn awaited(step: &Step, nodes: &[Node]) -> Option<String> {
    match &step.change {
        Change::Leave { .. } => {
            let mut entries = nodes.iter().filter(|node| step.on.is(&node.name));
            let is_in_raft = entries.any(|node| node.manager.is_some());
            is_in_raft.then(|| format!("{} is still listed as a manager", step.on))
        }
        // The labels of the old entry can only be handed over once the new one is there.
        Change::RemoveNode { id, .. } => {
            let old = nodes.iter().find(|node| node.id.as_str() == id)?;
            let has_new_entry = nodes.iter().any(|node| {
                node.name == old.name && node.id != old.id && node.state == NodeState::Ready
            });
            let is_replaced = has_new_entry && old.state == NodeState::Down;
            (!is_replaced).then(|| format!("the old entry of {} is not yet Down", old.name))
        }
        _ => None,
    }
}
