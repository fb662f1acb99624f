//! Turns the steps that `--fix` applies (`plan.here`) into jobs, each for one node, and shows them to the user.
//!
//! Steps that change one host or its membership are applied together or not at all. Repairs, such as the update of a service, are
//! assigned step by step, and may alternate with manual steps.

use super::{Conversation, Reply};
use crate::lasting::RevertReason;
use crate::node_changes::NodeChanges;
use crate::plan::Plan;
use crate::session::{Job, ReachableNode};
use crate::show;
use swarm_facts::Snapshot;
use swarm_forecast::{Forecast, Impact};
use swarm_model::remedies::trade_offs::trade_offs;
use swarm_model::remedy::Basis;
use swarm_model::{Change, CheckContext, Effect, Remedy, Risk, Step, Target};
use swarm_options::Level;
use swarm_terminal::text::sentence;

/// The jobs and manual steps for one root cause, in order.
pub(super) struct Proposal {
    pub(super) jobs: Vec<Job>,
    /// The manual steps after the last job.
    pub(super) steps_after: Vec<Step>,
    pub(super) level: Level,
    /// The later events, such as a reboot or a deploy, that would undo the change.
    pub(super) expiries: Vec<RevertReason>,
    /// The expiries that the edit of the stack file prevents.
    pub(super) averted_expiries: Vec<RevertReason>,
    /// Notes about the whole proposal. Each job has its own notes too.
    pub(super) notes: Vec<String>,
}

impl Proposal {
    pub(super) fn cycles_engine(&self) -> bool {
        self.jobs.iter().any(|job| job.preview.cycles_engine)
    }

    /// Adds work as a new job. It joins the last job instead, if it is on the same node and no manual step lies between.
    pub(super) fn add(&mut self, place: &ReachableNode, work: NodeChanges) {
        match self.jobs.last_mut() {
            Some(last) if last.is_at(place) && self.steps_after.is_empty() => {
                last.work.changes.extend(work.changes);
                last.work.stack_edits.extend(work.stack_edits);
            }
            _ => {
                let mut job = Job::new(place.clone(), work);
                job.steps_before = std::mem::take(&mut self.steps_after);
                self.jobs.push(job);
            }
        }
    }
}

impl Conversation<'_> {
    /// The node that can make the repairs of a step. `None` if the step is left to the user, because it has no repairs, is
    /// destructive, or is for a node that this run cannot reach.
    pub(super) fn node_for_repairs(&self, step: &Step) -> Option<&ReachableNode> {
        let repairs = step.repairs();
        let remedy = self.cause.finding.remedy.as_ref()?;
        let is_destructive = remedy.risk().max(step.effect.risk()) == Risk::Destructive;
        if is_destructive {
            return None;
        }

        // Any manager can change a service. If no node is known as a manager, the node that the step names is used.
        let changes_service = repairs.first()?.service().is_some();
        let target = if changes_service {
            &Target::AnyManager
        } else {
            &step.on
        };
        self.swarm
            .find(target)
            .or_else(|| self.swarm.find(&step.on))
    }

    /// The node of a plan that changes a host, or the members of the swarm. Its steps are applied together or not at all.
    pub(super) fn node_for_host_steps(&self, plan: &Plan) -> Option<&ReachableNode> {
        let node = &plan.here.first()?.on;
        let is_automatic_on_one_node = matches!(node, Target::Node(_))
            && plan
                .here
                .iter()
                .all(|step| step.is_automatic() && &step.on == node);
        if !is_automatic_on_one_node {
            return None;
        }

        // A plan that has only repairs is assigned step by step instead, in `add_repairs`.
        let has_only_repairs = plan
            .here
            .iter()
            .all(|step| self.node_for_repairs(step).is_some());
        if has_only_repairs {
            return None;
        }
        self.swarm.find(node)
    }

    pub(super) async fn propose(&self, plan: &Plan) -> Reply<Proposal> {
        let mut proposal = Proposal {
            jobs: Vec::new(),
            steps_after: Vec::new(),
            level: Level::Safe,
            expiries: Vec::new(),
            averted_expiries: Vec::new(),
            notes: Vec::new(),
        };
        match self.node_for_host_steps(plan) {
            Some(place) => {
                proposal.level = plan.level();
                let changes = plan.here.iter().map(|step| step.change.clone()).collect();
                let mut work = NodeChanges::of(changes);
                // The removal of the old entry gives its labels to the new one.
                let next = self.swarm.next_part(plan);
                let mut next_steps = next.iter().flat_map(|part| &part.here);
                if next_steps.any(|step| matches!(step.change, Change::RemoveNode { .. })) {
                    work.further_impacts.push(Impact::HandOver);
                }
                proposal.add(place, work);
            }
            None => self.add_repairs(&mut proposal, &plan.here).await?,
        }
        Ok(proposal)
    }

    /// Plans the jobs, with their safeguards and the edits of the stack file. Returns the facts for the forecast.
    pub(super) async fn prepare(&self, proposal: &mut Proposal) -> Reply<Snapshot> {
        let facts = self
            .session
            .prepare_with_safeguards(&mut proposal.jobs, self.swarm, self.context)
            .await?;
        self.make_lasting(proposal).await?;

        for job in &mut proposal.jobs {
            // `make_lasting` has just added these edits, so the job has to be planned again.
            if !job.work.stack_edits.is_empty() {
                job.prepare(self.session, self.context).await?;
            }
            self.mask_secrets(job.preview.changes.iter_mut().chain(&mut job.preview.diff));
        }
        Ok(facts)
    }

    async fn add_repairs(&self, proposal: &mut Proposal, steps: &[Step]) -> Reply {
        for step in steps {
            let Some(place) = self.node_for_repairs(step) else {
                // A read-only step right after a job only checks the result, and our verification does that.
                let follows_job = !proposal.jobs.is_empty() && proposal.steps_after.is_empty();
                let only_checks_result = follows_job && step.effect == Effect::Reads;
                if !only_checks_result {
                    proposal.steps_after.push(step.clone());
                }
                continue;
            };

            let mut changes = Vec::new();
            for change in step.repairs() {
                changes.push(self.complete(change.clone()).await?);
            }
            proposal.add(place, NodeChanges::of(changes));
            proposal.level = proposal.level.max(Level::of(step));
        }
        Ok(())
    }

    pub(super) fn mask_secrets<'l>(&self, lines: impl Iterator<Item = &'l mut String>) {
        let withheld = swarm_facts::hidden::withheld_on(&[&self.swarm.snapshot]);
        for line in lines {
            *line = withheld.mask(line);
        }
    }

    pub(super) fn show(
        &self,
        proposal: &Proposal,
        forecast: &Forecast,
        remedy: &Remedy,
        plan: &Plan,
    ) {
        let console = self.session.console;
        show::forecast(console, forecast);
        self.show_changes(proposal);
        self.show_restarts(proposal);
        self.show_risk(proposal, forecast, remedy, plan);

        let job_notes = proposal.jobs.iter().flat_map(|job| &job.preview.notes);
        for note in job_notes.chain(&proposal.notes) {
            self.say_indented(note);
        }

        let manual_steps = plan.open_steps();
        if !manual_steps.is_empty() {
            let goes_on = self.swarm.next_part(plan).is_some();
            self.say_indented(if goes_on { "Then:" } else { "Then, by hand:" });
            console.write(|writer| swarm_report::steps(writer, 0, &manual_steps));
        }

        let is_complete_and_reversible = manual_steps.is_empty() && !plan.is_final();
        let is_temporary = !proposal.expiries.is_empty();
        if is_complete_and_reversible || is_temporary {
            show::duration(console, &proposal.expiries);
        }
    }

    fn show_changes(&self, proposal: &Proposal) {
        let console = self.session.console;
        for job in &proposal.jobs {
            self.show_manual_steps(&job.steps_before);
            show::changes(console, &job.node, &job.preview.changes, &job.preview.diff);
        }
        self.show_manual_steps(&proposal.steps_after);
    }

    fn show_manual_steps(&self, steps: &[Step]) {
        for step in steps {
            self.say_indented(&format!("By hand: {}", step.text));
        }
    }

    fn show_restarts(&self, proposal: &Proposal) {
        let services = proposal.jobs.iter().flat_map(|job| &job.preview.services);
        let restarting: Vec<&str> = services
            .filter(|diff| diff.restarts)
            .map(|diff| diff.service.as_str())
            .collect();
        if !restarting.is_empty() {
            self.say_indented(&format!(
                "Restarts: the tasks of {}.",
                restarting.join(", ")
            ));
        }
    }

    fn show_risk(&self, proposal: &Proposal, forecast: &Forecast, remedy: &Remedy, plan: &Plan) {
        let has_loss = forecast
            .losses
            .iter()
            .any(|loss| !loss.is_only_a_question());
        let undo = if plan.is_final() {
            " It cannot be undone."
        } else {
            ""
        };

        // A loss outweighs what the remedy says of itself.
        let line = if has_loss && proposal.level < Level::Destructive {
            format!("Risk: your decision, because of the loss above.{undo}")
        } else if matches!(remedy.basis, Basis::Guess { .. }) {
            format!("Risk: your decision, because the value is a guess.{undo}")
        } else if remedy.risk() == Risk::Safe && !forecast.losses.is_empty() {
            let impact = self.describe_impact(remedy, plan);
            format!("Risk: your decision, because of the doubt above. {impact}{undo}")
        } else {
            format!(
                "Risk: {}. {}{undo}",
                proposal.level.as_str(),
                self.describe_impact(remedy, plan)
            )
        };
        self.say_indented(line.trim_end());
    }

    /// A remedy states the impact of its main steps only, so that of an alternative or of a first part is derived from its steps.
    fn describe_impact(&self, remedy: &Remedy, plan: &Plan) -> String {
        let leaves_riskier_step = plan
            .open_steps()
            .iter()
            .any(|step| Level::of(step) > plan.level());
        let applies_main_steps = plan.here.first() == remedy.steps.first() && !leaves_riskier_step;
        // For a forced cluster, `Plan::of` has put the right impact into the remedy.
        let forces_cluster = plan.lost_managers().is_some();
        if applies_main_steps || forces_cluster {
            return sentence(&remedy.impact);
        }

        let ctx = CheckContext::new(&self.swarm.snapshot);
        let mut sentences = Vec::new();
        let worst_effect = plan.here.iter().map(|step| step.effect).max();
        if let Some(warning) = worst_effect.and_then(Effect::warning) {
            sentences.push(warning.to_owned());
        }
        for step in &plan.here {
            sentences.extend(trade_offs(step, &ctx));
        }
        sentences.join(" ")
    }
}
