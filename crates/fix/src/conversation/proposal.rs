//! Works out what each node would do, and shows it.

use super::{Conversation, Reply};
use crate::job::Job;
use crate::lasting::Expiry;
use crate::session::Place;
use crate::work::{HostSteps, Work};
use crate::{Level, Plan, show};
use swarm_checks::forecast::Forecast;
use swarm_facts::Snapshot;
use swarm_model::remedies::trade_offs::trade_offs;
use swarm_model::{CheckContext, Effect, Remedy, Risk, Step, Target};
use swarm_terminal::text::sentence;

/// What is done about one cause, in order.
pub(super) struct Proposal {
    pub(super) jobs: Vec<Job>,
    /// What the user does after the last job.
    pub(super) steps_after: Vec<Step>,
    pub(super) level: Level,
    pub(super) expiries: Vec<Expiry>,
    /// Those that the edit of the stack file prevents.
    pub(super) averted: Vec<Expiry>,
    /// What the user has to know, beside the notes of each node.
    pub(super) notes: Vec<String>,
}

impl Proposal {
    pub(super) fn cycles_engine(&self) -> bool {
        self.jobs.iter().any(|job| job.preview.cycles_engine)
    }

    /// Adds repairs and edits to the last job, if that is on the same node.
    pub(super) fn add(&mut self, place: &Place, work: Work) {
        match self.jobs.last_mut() {
            Some(last)
                if last.is_at(place) && work.host.is_none() && self.steps_after.is_empty() =>
            {
                last.work.repairs.extend(work.repairs);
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
    /// The node that can make the repairs of a step, unless a person has to.
    pub(super) fn place_of(&self, step: &Step) -> Option<&Place> {
        let repairs = step.repairs();
        if self
            .cause
            .finding
            .remedy
            .as_ref()?
            .risk()
            .max(step.effect().risk())
            == Risk::Destructive
        {
            return None;
        }
        let target = if repairs.first()?.service().is_some() {
            &Target::AnyManager
        } else {
            step.target()
        };
        self.swarm
            .find(target)
            .or_else(|| self.swarm.find(step.target()))
    }

    /// The node of a plan that changes a host, or the members of the swarm. Its steps are applied together or not at all.
    pub(super) fn host_of(&self, plan: &Plan) -> Option<&Place> {
        let node = plan.here.first()?.target();
        let is_whole = matches!(node, Target::Node(_))
            && plan
                .here
                .iter()
                .all(|step| !step.is_manual() && step.target() == node);
        (is_whole && plan.here.iter().any(|step| self.place_of(step).is_none()))
            .then(|| self.swarm.find(node))?
    }

    pub(super) async fn propose(&self, plan: &Plan) -> Reply<Proposal> {
        let (jobs, steps_after, expiries, averted, notes) = Default::default();
        let mut proposal = Proposal {
            jobs,
            steps_after,
            level: Level::Safe,
            expiries,
            averted,
            notes,
        };
        match self.host_of(plan) {
            Some(place) => self.add_host_steps(&mut proposal, plan, place),
            None => self.add_repairs(&mut proposal, &plan.here).await?,
        }
        Ok(proposal)
    }

    /// Plans the jobs, with their safeguards and the edits of the stack file. Returns the facts for the forecast.
    pub(super) async fn prepare(&self, proposal: &mut Proposal) -> Reply<Snapshot> {
        let facts = self
            .session
            .prepare_safely(&mut proposal.jobs, self.swarm, self.context)
            .await?;
        self.make_lasting(proposal).await?;

        for job in &mut proposal.jobs {
            if !job.work.stack_edits.is_empty() {
                job.prepare(self.session, self.context).await?;
            }
            self.withhold(job.preview.changes.iter_mut().chain(&mut job.preview.diff));
            if job.work.host.is_none() && job.preview.is_disruptive {
                proposal.level = proposal.level.max(Level::Disruptive);
            }
        }
        Ok(facts)
    }

    fn add_host_steps(&self, proposal: &mut Proposal, plan: &Plan, place: &Place) {
        proposal.level = plan.level();
        let host = HostSteps {
            check: plan.finding.check.to_string(),
            object: plan.finding.object.clone(),
            may_disrupt: plan.level() > Level::Safe,
            steps: plan.here.clone(),
        };
        proposal.add(
            place,
            Work {
                host: Some(host),
                ..Work::default()
            },
        );
    }

    async fn add_repairs(&self, proposal: &mut Proposal, steps: &[Step]) -> Reply {
        for step in steps {
            let Some(place) = self.place_of(step) else {
                // The verification takes the place of a look afterwards.
                let follows_job = !proposal.jobs.is_empty() && proposal.steps_after.is_empty();
                if !follows_job || step.effect() != Effect::Reads {
                    proposal.steps_after.push(step.clone());
                }
                continue;
            };

            let mut repairs = Vec::new();
            for repair in step.repairs() {
                repairs.push(self.answered(repair).await?);
            }
            proposal.add(
                place,
                Work {
                    repairs,
                    ..Work::default()
                },
            );
            proposal.level = proposal.level.max(Level::of(step));
        }
        Ok(())
    }

    pub(super) fn withhold<'l>(&self, lines: impl Iterator<Item = &'l mut String>) {
        let withheld = swarm_facts::hidden::withheld_on(&[&self.swarm.snapshot]);
        lines.for_each(|line| *line = withheld.mask(line));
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

        let by_hand = |step: &Step| self.indented(&format!("By hand: {}", step.text()));
        for job in &proposal.jobs {
            job.steps_before.iter().for_each(by_hand);
            show::changes(console, &job.node, &job.preview.changes, &job.preview.diff);
        }
        proposal.steps_after.iter().for_each(by_hand);

        let services = proposal.jobs.iter().flat_map(|job| &job.preview.services);
        let restarting: Vec<&str> = services
            .filter(|diff| diff.restarts)
            .map(|diff| diff.service.as_str())
            .collect();
        if !restarting.is_empty() {
            self.indented(&format!(
                "Restarts: the tasks of {}.",
                restarting.join(", ")
            ));
        }
        let has_loss = forecast
            .losses
            .iter()
            .any(|loss| !loss.matters_only_unattended());
        let level = if has_loss {
            Level::Destructive
        } else {
            proposal.level
        };
        let undo = if plan.is_final() {
            " It cannot be undone."
        } else {
            ""
        };
        self.indented(
            format!(
                "Risk: {}. {}{undo}",
                level.as_str(),
                self.impact(remedy, plan)
            )
            .trim_end(),
        );
        let of_nodes = proposal.jobs.iter().flat_map(|job| &job.preview.notes);
        of_nodes
            .chain(&proposal.notes)
            .for_each(|note| self.indented(note));

        let open = plan.open_steps();
        if !open.is_empty() {
            self.indented("Then, by hand:");
            console.write(|writer| swarm_terminal::steps(writer, 0, &open));
        }
        if open.is_empty() && !plan.is_final() || !proposal.expiries.is_empty() {
            show::duration(console, &proposal.expiries);
        }
    }

    /// The impact that a remedy states is that of its first way.
    fn impact(&self, remedy: &Remedy, plan: &Plan) -> String {
        if plan.here.first() == remedy.steps.first() || plan.lost_managers().is_some() {
            return sentence(&remedy.impact);
        }
        let ctx = CheckContext::new(&self.swarm.snapshot);
        let warning = plan
            .here
            .iter()
            .map(Step::effect)
            .max()
            .and_then(Effect::warning)
            .map(str::to_owned);
        Vec::from_iter(
            warning
                .into_iter()
                .chain(plan.here.iter().flat_map(|step| trade_offs(step, &ctx))),
        )
        .join(" ")
    }
}
