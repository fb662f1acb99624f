//! Works out what each node would do, and shows it.

use super::job::Job;
use super::{Conversation, Reply};
use crate::lasting::Expiry;
use crate::session::Place;
use crate::work::{HostSteps, Work};
use crate::{Level, Plan, show};
use swarm_facts::NodeName;
use swarm_model::remedies::local_data::{LocalData, Safeguard};
use swarm_model::remedies::trade_offs::trade_offs;
use swarm_model::{CheckContext, Effect, Remedy, Repair, Risk, Step, Subject, Target};
use swarm_terminal::text::sentence;

/// What is done about one cause, in order.
pub(super) struct Proposal {
    pub(super) parts: Vec<Part>,
    pub(super) level: Level,
    pub(super) expiries: Vec<Expiry>,
    /// Those that the edit of the stack file prevents.
    pub(super) averted: Vec<Expiry>,
    /// What the user has to know, beside the notes of each node.
    pub(super) notes: Vec<String>,
}

pub(super) enum Part {
    ByHand(Vec<Step>),
    Job(Box<Job>),
}

impl Proposal {
    pub(super) fn jobs(&self) -> impl DoubleEndedIterator<Item = &Job> {
        self.parts.iter().filter_map(|part| {
            if let Part::Job(job) = part {
                Some(&**job)
            } else {
                None
            }
        })
    }

    /// Adds repairs and edits to the last job, if that is on the same node.
    pub(super) fn add(&mut self, place: &Place, work: Work) {
        match self.parts.last_mut() {
            Some(Part::Job(last)) if last.is_at(place) && work.host.is_none() => {
                last.work.repairs.extend(work.repairs);
                last.work.stack_edits.extend(work.stack_edits);
            }
            _ => self
                .parts
                .push(Part::Job(Box::new(Job::new(place.clone(), work)))),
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
        let (parts, expiries, averted, notes) = Default::default();
        let mut proposal = Proposal {
            parts,
            level: Level::Safe,
            expiries,
            averted,
            notes,
        };
        match self.host_of(plan) {
            Some(place) => self.add_host_steps(&mut proposal, plan, place),
            None => self.add_repairs(&mut proposal, &plan.here).await?,
        }
        self.prepare(&mut proposal, |_| true).await?;
        self.make_lasting(&mut proposal).await?;
        self.prepare(&mut proposal, |work| !work.stack_edits.is_empty())
            .await?;
        if proposal
            .jobs()
            .any(|job| job.work.host.is_none() && job.preview.is_disruptive)
        {
            proposal.level = proposal.level.max(Level::Disruptive);
        }
        Ok(proposal)
    }

    fn add_host_steps(&self, proposal: &mut Proposal, plan: &Plan, place: &Place) {
        if plan
            .here
            .iter()
            .any(|step| step.effect() == Effect::RestartsEngine)
        {
            self.add_pins(proposal, &place.0);
        }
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

    /// Pins the services that have their data on a node whose tasks will all restart.
    fn add_pins(&self, proposal: &mut Proposal, node: &NodeName) {
        let ctx = CheckContext::new(&self.swarm.snapshot);
        let (Some(services), Some(manager)) = (
            ctx.snapshot.services.peek(),
            self.swarm.find(&Target::AnyManager),
        ) else {
            let warning = "A task that is not pinned may restart on another node, without its local data. With --all-nodes, the fix pins it.";
            return proposal.notes.push(warning.to_owned());
        };
        let at_risk = services.iter().filter(|service| {
            LocalData::find(service, &ctx).is_some_and(|data| {
                data.is_on(node)
                    && data.safeguard(&service.placement.constraints, &ctx) != Safeguard::NotNeeded
            })
        });
        let pins = Vec::from_iter(at_risk.map(|service| service.name.clone()));
        if !pins.is_empty() {
            proposal.add(
                manager,
                Work {
                    pins,
                    ..Work::default()
                },
            );
        }
    }

    async fn add_repairs(&self, proposal: &mut Proposal, steps: &[Step]) -> Reply {
        for step in steps {
            let place = self.place_of(step);
            let mut repairs = Vec::new();
            if place.is_some() {
                for repair in step.repairs().into_iter() {
                    repairs.push(self.answered(repair).await?);
                }
            }
            match (place, proposal.parts.last_mut()) {
                (Some(place), _) => {
                    if step.effect() == Effect::RestartsEngine {
                        self.add_pins(proposal, &place.0);
                    }
                    proposal.notes.extend(
                        repairs
                            .iter()
                            .filter_map(|repair| self.data_left_behind(repair)),
                    );
                    proposal.add(
                        place,
                        Work {
                            repairs,
                            ..Work::default()
                        },
                    );
                    proposal.level = proposal.level.max(Level::of(step));
                }
                (None, Some(Part::ByHand(earlier))) => earlier.push(step.clone()),
                // The verification takes the place of a look afterwards.
                (None, Some(Part::Job(_))) if step.effect() == Effect::Reads => {}
                (None, _) => proposal.parts.push(Part::ByHand(vec![step.clone()])),
            }
        }
        Ok(())
    }

    /// A warning where a label leads the service to a node without its data.
    fn data_left_behind(&self, repair: &Repair) -> Option<String> {
        let (Repair::LabelNode { node, .. }, Subject::Service(name)) =
            (repair, &self.cause.finding.subject)
        else {
            return None;
        };
        let ctx = CheckContext::new(&self.swarm.snapshot);
        let data = LocalData::find(ctx.service_meant(name)?, &ctx)?;
        (!data.is_on(&node.as_str().into()))
            .then(|| format!("{data}, and will start on {node} without that data."))
    }

    async fn prepare(&self, proposal: &mut Proposal, is_due: fn(&Work) -> bool) -> Reply {
        for part in &mut proposal.parts {
            if let Part::Job(job) = part
                && is_due(&job.work)
            {
                job.prepare(self).await?;
                self.withhold(job.preview.changes.iter_mut().chain(&mut job.preview.diff));
            }
        }
        Ok(())
    }

    pub(super) fn withhold<'l>(&self, lines: impl Iterator<Item = &'l mut String>) {
        let withheld = swarm_facts::hidden::withheld_on(&[&self.swarm.snapshot]);
        lines.for_each(|line| *line = withheld.mask(line));
    }

    pub(super) fn show(&self, proposal: &Proposal, remedy: &Remedy, plan: &Plan) {
        let console = self.session.console;
        for part in &proposal.parts {
            match part {
                Part::ByHand(steps) => steps
                    .iter()
                    .for_each(|step| self.indented(&format!("By hand: {}", step.text()))),
                Part::Job(job) => {
                    show::changes(console, &job.node, &job.preview.changes, &job.preview.diff)
                }
            }
        }
        let services = proposal.jobs().flat_map(|job| &job.preview.services);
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
        let undo = if plan.is_final() {
            " It cannot be undone."
        } else {
            ""
        };
        self.indented(
            format!(
                "Risk: {}. {}{undo}",
                proposal.level.as_str(),
                self.impact(remedy, plan)
            )
            .trim_end(),
        );
        let of_nodes = proposal
            .jobs()
            .flat_map(|job| job.preview.decisions.iter().chain(&job.preview.notes));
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
