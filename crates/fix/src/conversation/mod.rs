//! The talk about one cause whose remedy is made of ordinary repairs and of steps by hand: ask, show, apply, verify.

mod nodes;
mod proposal;
mod questions;

pub(crate) use nodes::{Nodes, REMOTE_FIX_TIMEOUT, is_unique, query};

use crate::consent::Consent;
use crate::error::FixError;
use crate::journal::{Outcome, Shown};
use crate::order::Order;
use crate::plan::Verification;
use crate::session::{Session, Tally};
use crate::{Plan, Signal, show};
use proposal::{Job, Part, Proposal};
use std::collections::BTreeSet;
use std::time::Duration;
use swarm_diagnosis::judge::{Cause, Diagnosis};
use swarm_examine::fleet::Reach;
use swarm_facts::Snapshot;
use swarm_model::phrase::join_names;
use swarm_model::{Effect, Finding, Remedy, Repair, Severity, Step, Subject, Target};
use swarm_terminal::error::ExpectedError;
use swarm_terminal::writer::{Indent, Span};
use swarm_terminal::{MessageKind, risk_line};

/// How long the effect of a repair may take to show.
const REPAIR_TIMEOUT: Duration = Duration::from_secs(90);
/// The same for steps by hand. The user can ask again.
const MANUAL_TIMEOUT: Duration = Duration::from_secs(15);

pub(crate) struct Conversation<'a> {
    pub(crate) session: &'a Session<'a>,
    pub(crate) nodes: &'a Nodes<'a>,
    pub(crate) snapshot: &'a Snapshot,
    pub(crate) diagnosis: &'a Diagnosis,
    pub(crate) finding: &'a Finding,
}

/// How it has ended.
#[derive(PartialEq, Eq)]
pub(crate) enum Turn {
    /// The swarm may have changed.
    Tried,
    Left,
    Quit,
}

/// Why it does not go on.
enum Halt {
    Declined,
    Quit,
    Error(FixError),
}

type Reply<T = ()> = Result<T, Halt>;

impl From<FixError> for Halt {
    fn from(error: FixError) -> Self {
        Self::Error(error)
    }
}

impl From<Signal> for Halt {
    fn from(signal: Signal) -> Self {
        Self::Error(signal.into())
    }
}

impl Conversation<'_> {
    /// The plan of an unattended fix, which only updates services.
    fn unattended_plan(&self) -> Option<Plan> {
        let Target::Node(manager) = self.finding.remedy.as_ref()?.steps.first()?.target() else {
            return None;
        };
        let plan = Plan::of(self.finding, manager);
        (!plan.here.is_empty() && plan.here.iter().all(|step| self.place_of(step).is_some())).then_some(plan)
    }

    /// Whether there is anything to talk about. The fixes of hosts and of the swarm itself have their own dialogue.
    pub(crate) fn is_due(&self) -> bool {
        let Some(remedy) = &self.finding.remedy else { return false };
        if self.unattended_plan().is_some() {
            return true;
        }
        let mut plans = self.nodes.reach.iter().map(|(node, _)| Plan::of(self.finding, node));
        if self.session.permission.yes || plans.any(|plan| !plan.here.is_empty() || plan.too_weak.is_some()) {
            return false;
        }
        let cause = self.diagnosis.findings.iter().find(|cause| cause.finding.is_same_problem(self.finding));
        match cause.map_or(Severity::Info, Cause::severity) {
            Severity::Error => !remedy.steps.is_empty(),
            Severity::Warning => remedy.steps.iter().any(|step| self.place_of(step).is_some()),
            Severity::Info => false,
        }
    }

    pub(crate) async fn hold(&self, tally: &mut Tally) -> Result<Turn, ExpectedError> {
        let Some(remedy) = &self.finding.remedy else { return Ok(Turn::Left) };
        show::problem(self.session.console, self.finding, tally.tried.len());
        self.indented(&format!("Remedy: {}", remedy.title));
        let turn = match self.repair(remedy, tally).await {
            Ok(()) => Turn::Tried,
            Err(Halt::Declined) => Turn::Left,
            Err(Halt::Quit | Halt::Error(FixError::Interrupted(_))) => Turn::Quit,
            Err(Halt::Error(why)) => {
                self.session.console.say(MessageKind::Bad, &format!("Not applied: {why}"));
                Turn::Left
            }
        };
        match self.session.interrupts.caught() {
            Some(signal) => {
                let what = format!(
                    "interrupted by {signal}; finished fixes stay, and the same command continues with the rest"
                );
                Err(ExpectedError::interrupted(&what, signal.exit_code()))
            }
            None => Ok(turn),
        }
    }

    async fn repair(&self, remedy: &Remedy, tally: &mut Tally) -> Reply {
        let mut plan = match self.unattended_plan().filter(|_| self.session.permission.yes) {
            Some(plan) => plan,
            None => Plan {
                finding: self.finding.clone(),
                here: self.choose_way(remedy).await?,
                rest: Vec::new(),
                too_weak: None,
            },
        };
        let proposal = self.propose(&plan.here).await?;
        if proposal.jobs().next().is_none() {
            return self.by_hand(plan, remedy, tally).await;
        }
        self.show(&proposal, remedy, &plan.here);
        self.consent(&proposal).await?;

        let mut receipts = Vec::new();
        let outcome = self.apply(&proposal, &plan, &mut receipts, tally).await;
        if let Err(Halt::Error(why)) = &outcome {
            self.session.console.say(MessageKind::Bad, &format!("Failed: {why}"));
        }
        let is_closed = self.close(&receipts, outcome.is_ok()).await;
        let failing = match outcome {
            Ok(failing) if is_closed => failing,
            Err(halt @ (Halt::Declined | Halt::Quit)) => return Err(halt),
            _ => {
                tally.failed += 1;
                return Ok(());
            }
        };
        let result = match failing {
            Some(service) => format!("That cause is gone, but {service} does not work yet."),
            None => show::result(&plan, &proposal.expiries),
        };
        self.session.console.say(MessageKind::Good, &result);
        for (job, id) in receipts.iter().rev() {
            self.say(&match job.reach {
                Reach::Here => format!("Undo: {}", self.session.fixing.receipts.undo_command(id)),
                Reach::Ssh(_) => format!("Undo on {}: swarm-doctor undo {id}", job.node),
            });
            tally.undoable = (matches!(job.reach, Reach::Here) && receipts.len() == 1).then(|| id.clone());
        }
        show::to_make_it_last(self.session.console, &proposal.expiries);
        let node = receipts.first().map_or(Target::AnyManager, |(job, _)| job.node.clone().into());
        tally.note_expiries(&mut plan, &proposal.expiries, &node);
        tally.note_fixed(plan);
        Ok(())
    }

    async fn consent(&self, proposal: &Proposal) -> Reply {
        match self.session.permission.consent(
            proposal.level(),
            &self.finding.check,
            &self.nodes.context.here,
            None,
            "--fix=",
        ) {
            Consent::Given => Ok(()),
            Consent::Withheld(why) => Err(FixError::Refused(why).into()),
            Consent::Asked { .. } => {
                let nodes: BTreeSet<_> = proposal.jobs().map(|job| &job.node).collect();
                self.confirm(
                    &format!("Apply this fix on {}?", join_names(&Vec::from_iter(nodes))),
                    "to apply it",
                )
                .await
            }
        }
    }

    /// Applies and verifies. Returns the service that still fails for another reason, if one does.
    async fn apply<'p>(
        &self,
        proposal: &'p Proposal,
        plan: &Plan,
        receipts: &mut Vec<(&'p Job, String)>,
        tally: &Tally,
    ) -> Reply<Option<String>> {
        for part in &proposal.parts {
            self.nodes.context.ensure_not_interrupted().await?;
            match part {
                Part::ByHand(steps) => {
                    self.session.console.write(|writer| swarm_terminal::steps(writer, 0, steps));
                    self.confirm("Have you done that?", "when you have").await?;
                }
                Part::Job(job) => {
                    self.say(&format!("... applying it on {}", job.node));
                    let (check, subject) = plan.key();
                    let title = self.finding.remedy.iter().map(|remedy| remedy.title.to_string()).collect();
                    let shown =
                        Shown { changes: job.preview.changes.clone(), expiries: proposal.expiries.clone() };
                    let order = Order::Apply {
                        work: job.work.clone(),
                        digest: job.preview.digest.clone(),
                        check,
                        subject,
                        title,
                        shown,
                    };
                    receipts.push((job, self.nodes.send(&job.reach, order).await?));
                }
            }
        }
        let mut services: BTreeSet<&str> =
            proposal.jobs().flat_map(|job| &job.work.repairs).filter_map(Repair::service).collect();
        services.extend(self.subject_service());
        match self
            .session
            .verify(
                &plan.key(),
                &services,
                &tally.resolved,
                self.session.policy,
                REPAIR_TIMEOUT,
                self.nodes.context,
            )
            .await?
        {
            (Verification::Fixed, failing) => Ok(failing),
            (Verification::StillFound(why) | Verification::Unknown(why), _) => {
                Err(FixError::Failed(why).into())
            }
        }
    }

    /// Closes the receipts as fixed, or rolls them back. Returns whether all are fixed.
    async fn close(&self, receipts: &[(&Job, String)], is_fixed: bool) -> bool {
        let mut are_all_fixed = true;
        for (job, id) in receipts.iter().rev() {
            match self.nodes.send(&job.reach, Order::Close { receipt: id.clone(), is_fixed }).await {
                Ok(Outcome::Fixed) => continue,
                Ok(outcome) => self.say(&format!("{id}: {}", outcome.as_str())),
                Err(why) => self.say(&format!(
                    "{id} is still open: {why}. Run `swarm-doctor run --fix` on {}.",
                    job.node
                )),
            }
            are_all_fixed = false;
        }
        are_all_fixed
    }

    /// Shows the steps, waits for the user, and checks until the problem is gone or the user moves on.
    async fn by_hand(&self, mut plan: Plan, remedy: &Remedy, tally: &mut Tally) -> Reply {
        self.indented(&risk_line(remedy));
        self.session.console.write(|writer| swarm_terminal::steps(writer, 0, &remedy.steps));
        let services = BTreeSet::from_iter(self.subject_service());
        loop {
            self.confirm("Do that in another terminal. Check again now?", "when you are done").await?;
            match self
                .session
                .verify(
                    &plan.key(),
                    &services,
                    &tally.resolved,
                    self.session.policy,
                    MANUAL_TIMEOUT,
                    self.nodes.context,
                )
                .await?
                .0
            {
                Verification::Fixed => break,
                Verification::StillFound(why) | Verification::Unknown(why) => {
                    self.session.console.say(MessageKind::Bad, &format!("Not yet: {why}"))
                }
            }
        }
        self.session.console.say(MessageKind::Good, "That problem is gone.");
        let advice = format!(
            "make sure that your change for {} outlasts a reboot and the next deploy",
            self.finding.subject
        );
        plan.rest.extend(
            plan.here
                .first()
                .map(|step| Step::manual(step.target().clone(), Effect::Configures, advice, None)),
        );
        tally.note_fixed(plan);
        Ok(())
    }

    fn subject_service(&self) -> Option<&str> {
        if let Subject::Service(name) = &self.finding.subject { Some(name) } else { None }
    }

    fn say(&self, text: &str) {
        self.session.console.say(MessageKind::Plain, text);
    }

    fn indented(&self, text: &str) {
        self.session.console.write(|writer| writer.flow(Indent(2, 4), &[Span::plain(text)]));
    }
}
