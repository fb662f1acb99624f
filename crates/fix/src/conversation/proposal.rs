//! Works out what each node would do, and shows it.

use super::{Conversation, Reply};
use crate::lasting::Expiry;
use crate::ops::Planned;
use crate::order::{Order, Work};
use crate::preview::Preview;
use crate::{Level, show};
use swarm_examine::fleet::Reach;
use swarm_facts::NodeName;
use swarm_model::remedies::trade_offs::trade_offs;
use swarm_model::{CheckContext, Effect, Remedy, Repair, Risk, ServiceChange, Step, Target};
use swarm_terminal::text::sentence;

/// What is done about one cause, in order.
#[derive(Default)]
pub(super) struct Proposal {
    pub(super) parts: Vec<Part>,
    pub(super) expiries: Vec<Expiry>,
    /// Why the stack file is left alone.
    obstacles: Vec<String>,
    effect: Option<Effect>,
}

pub(super) enum Part {
    ByHand(Vec<Step>),
    Job(Box<Job>),
}

/// What one node does under one receipt.
pub(super) struct Job {
    pub(super) node: NodeName,
    pub(super) reach: Reach,
    pub(super) work: Work,
    pub(super) preview: Preview,
}

impl Proposal {
    pub(super) fn jobs(&self) -> impl Iterator<Item = &Job> {
        self.parts.iter().filter_map(|part| if let Part::Job(job) = part { Some(&**job) } else { None })
    }

    pub(super) fn level(&self) -> Level {
        let is_disruptive = self.effect.is_some_and(|effect| effect.risk() == Risk::Disruptive)
            || self.jobs().any(|job| job.preview.is_disruptive);
        if is_disruptive { Level::Disruptive } else { Level::Safe }
    }

    /// Adds to the last job if that is on the same node.
    fn add(&mut self, (node, reach): &(NodeName, Reach), work: Work) {
        match self.parts.last_mut() {
            Some(Part::Job(last))
                if last.node == *node
                    && matches!(last.reach, Reach::Here) == matches!(reach, Reach::Here) =>
            {
                last.work.repairs.extend(work.repairs);
                last.work.stack_edits.extend(work.stack_edits);
            }
            _ => self.parts.push(Part::Job(Box::new(Job {
                node: node.clone(),
                reach: reach.clone(),
                work,
                preview: Preview::default(),
            }))),
        }
    }
}

/// An order is a command line on its node, which other users can read.
fn has_secret(repair: &Repair) -> bool {
    match repair {
        Repair::SetVariable { name, .. } => swarm_redaction::is_secret(name),
        Repair::Update { changes, .. } => changes.iter().any(|change| {
            matches!(change, ServiceChange::Unprinted { .. })
                || change.text().is_some_and(|text| swarm_redaction::redact(text) != text)
        }),
        _ => false,
    }
}

impl Conversation<'_> {
    /// The node that can carry a step out, unless a person has to.
    pub(super) fn place_of(&self, step: &Step) -> Option<&(NodeName, Reach)> {
        let repairs = step.repairs();
        let is_destructive =
            self.finding.remedy.as_ref()?.risk().max(step.effect().risk()) == Risk::Destructive;
        let target = if repairs.first()?.service().is_some() { &Target::AnyManager } else { step.target() };
        let place = self
            .nodes
            .find(target, self.diagnosis)
            .or_else(|| self.nodes.find(step.target(), self.diagnosis))
            .filter(|_| !is_destructive)?;
        (matches!(place.1, Reach::Here) || !repairs.iter().any(has_secret)).then_some(place)
    }

    pub(super) async fn propose(&self, steps: &[Step]) -> Reply<Proposal> {
        let mut proposal = Proposal::default();
        for step in steps {
            let place = self.place_of(step);
            let mut repairs = Vec::new();
            for repair in step.repairs().into_iter().filter(|_| place.is_some()) {
                repairs.push(self.answered(repair).await?);
            }
            let place =
                place.filter(|(_, reach)| matches!(reach, Reach::Here) || !repairs.iter().any(has_secret));
            match (place, proposal.parts.last_mut()) {
                (Some(place), _) => {
                    proposal.add(place, Work { repairs, ..Work::default() });
                    proposal.effect = proposal.effect.max(Some(step.effect()));
                }
                (None, Some(Part::ByHand(earlier))) => earlier.push(step.clone()),
                // The verification takes the place of a look afterwards.
                (None, Some(Part::Job(_))) if step.effect() == Effect::Reads => {}
                (None, _) => proposal.parts.push(Part::ByHand(vec![step.clone()])),
            }
        }
        self.preview(&mut proposal, |_| true).await?;
        self.make_lasting(&mut proposal);
        self.preview(&mut proposal, |work| !work.stack_edits.is_empty()).await?;
        Ok(proposal)
    }

    async fn preview(&self, proposal: &mut Proposal, is_due: fn(&Work) -> bool) -> Reply {
        for part in &mut proposal.parts {
            if let Part::Job(job) = part
                && is_due(&job.work)
            {
                job.preview = self.nodes.send(&job.reach, Order::Preview(job.work.clone())).await?;
                self.withhold(job.preview.changes.iter_mut().chain(&mut job.preview.diff));
            }
        }
        Ok(())
    }

    /// Adds the edits of the stack file, and notes what stays temporary.
    fn make_lasting(&self, proposal: &mut Proposal) {
        let context = self.nodes.context;
        proposal.expiries = proposal.jobs().flat_map(|job| job.preview.expiries.clone()).collect();
        for diff in Vec::from_iter(proposal.jobs().flat_map(|job| job.preview.services.clone())) {
            let Some(mut expiry) = Expiry::of_service(&diff) else { continue };
            if let Some(path) = &self.session.stack_file {
                let Err(why) = Planned::default().write_stack_file(path, &diff, context) else {
                    let work = Work { stack_edits: vec![(path.clone(), diff)], ..Work::default() };
                    proposal.add(&(context.here.clone(), Reach::Here), work);
                    continue;
                };
                proposal.obstacles.push(format!("{why}."));
            }
            self.withhold(expiry.lines.iter_mut());
            proposal.expiries.push(expiry);
        }
    }

    fn withhold<'l>(&self, lines: impl Iterator<Item = &'l mut String>) {
        let withheld = swarm_facts::hidden::withheld_on(&[self.snapshot]);
        lines.for_each(|line| *line = withheld.mask(line));
    }

    pub(super) fn show(&self, proposal: &Proposal, remedy: &Remedy, way: &[Step]) {
        let console = self.session.console;
        for part in &proposal.parts {
            match part {
                Part::ByHand(steps) => {
                    steps.iter().for_each(|step| self.indented(&format!("By hand: {}", step.text())))
                }
                Part::Job(job) => show::changes(console, &job.node, &job.preview.changes, &job.preview.diff),
            }
        }
        let services = proposal.jobs().flat_map(|job| &job.preview.services);
        let restarting: Vec<&str> =
            services.filter(|diff| diff.restarts).map(|diff| diff.service.as_str()).collect();
        if !restarting.is_empty() {
            self.indented(&format!("Restarts: the tasks of {}.", restarting.join(", ")));
        }
        // The impact of a remedy is that of its first way.
        let impact = if way.first() == remedy.steps.first() {
            sentence(&remedy.impact)
        } else {
            let ctx = CheckContext::new(self.snapshot);
            let warning = proposal.effect.and_then(Effect::warning).map(str::to_owned);
            Vec::from_iter(warning.into_iter().chain(way.iter().flat_map(|step| trade_offs(step, &ctx))))
                .join(" ")
        };
        self.indented(format!("Risk: {}. {impact}", proposal.level().as_str()).trim_end());
        proposal
            .jobs()
            .flat_map(|job| &job.preview.notes)
            .chain(&proposal.obstacles)
            .for_each(|note| self.indented(note));
        show::duration(console, &proposal.expiries);
    }
}
